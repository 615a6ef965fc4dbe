"""What the Deployment tells the manager of itself reaches the controllers."""

from typer.testing import CliRunner

from homelab_autoscaler.cli.commands import manager
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.manager import run
from homelab_autoscaler.runtime import ClientConfig


def test_the_controllers_know_the_managers_node_and_pod(monkeypatch):
    told = []

    def assemble(_manager, _settings, options):
        told.append((options.own_node, options.own_pod))
        raise CommandError("far enough")

    monkeypatch.setattr(run, "setup_controllers", assemble)
    monkeypatch.setattr(run, "cluster_config", lambda *_: ClientConfig.for_url("http://nowhere.invalid"))
    for asks in ("check_cluster", "check_free", "manager_user"):
        monkeypatch.setattr(run, asks, lambda *_: "")
    monkeypatch.setattr(run.SchemaGuard, "check", lambda _: None)
    monkeypatch.setattr(manager, "configure_logs", lambda *_: None)
    pod = {"POD_NAME": "manager-0", "POD_NAMESPACE": "own", "NODE_NAME": "desk"}
    ended = CliRunner().invoke(manager.app, ["--health-address=", "--metrics-address="], env=pod)
    assert told == [("desk", "own/manager-0")], ended.exception
