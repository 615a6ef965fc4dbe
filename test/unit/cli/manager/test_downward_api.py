"""Tests that the manager passes its downward API environment variables to the controllers."""

from typer.testing import CliRunner

from homelab_autoscaler.cli.commands import manager
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.manager import run
from homelab_autoscaler.runtime import ClientConfig


def test_controllers_receive_manager_node_and_pod_names(monkeypatch):
    received = []

    def assemble(_manager, _settings, options):
        received.append((options.own_node, options.own_pod, options.jobs.priority_class))
        raise CommandError("far enough")

    monkeypatch.setattr(run, "setup_controllers", assemble)
    monkeypatch.setattr(run, "cluster_config", lambda *_: ClientConfig.for_url("http://nowhere.invalid"))
    for check in ("check_cluster", "check_free", "fetch_own_service_account"):
        monkeypatch.setattr(run, check, lambda *_: "")
    monkeypatch.setattr(run.CrdVersionChecker, "check", lambda _: None)
    monkeypatch.setattr(manager, "configure_logs", lambda *_: None)
    pod = {"POD_NAME": "manager-0", "POD_NAMESPACE": "own", "NODE_NAME": "desk"}
    result = CliRunner().invoke(manager.app, ["--health-address=", "--metrics-address="], env=pod)
    assert received == [("desk", "own/manager-0", "homelab-autoscaler-job")], result.exception
