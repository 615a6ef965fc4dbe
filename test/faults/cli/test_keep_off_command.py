"""`keep-off`, and the confirmation of an `unclaim` that a pod would undo."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from virtual.cluster import NAMESPACE
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core.apps import Deployment
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.actions import pods
from homelab_autoscaler.cli.commands import claim as claim_commands
from homelab_autoscaler.cli.commands.doctor import run_checks
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.doctor.finding import CheckOutcome
from homelab_autoscaler.doctor.state import DoctorTarget, read_doctor_state
from homelab_autoscaler.runtime import ForbiddenError
from homelab_autoscaler.slot.keep_off import KeepOff

pytestmark = pytest.mark.faults


@pytest.fixture(autouse=True)
def _machine(cluster):
    cluster.apply_group(wakeOnDemand={})
    cluster.add_machine(slot={"nodeCapacity": CAPACITY}, boot_seconds=3, stop_seconds=1)
    cluster.run(1)


def deploy(cluster):
    labels = {"app": "ollama"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "app"}]}}
    body = {"metadata": {"name": "ollama"}, "spec": {"selector": {"matchLabels": labels}, "template": template}}
    cluster.client.create_json(Deployment, body, NAMESPACE)
    cluster.run(5)


def test_keep_off_is_shown_until_it_is_undone(cluster, cli):
    assert "m is kept off until" in cli("keep-off", "--pool", "pool", "--for", "2h")
    record = KeepOff.read(cluster.slot())
    shown = f"kept off by {record.by} until 2026-03-04T11:00"
    assert shown in cli("status", "-o", "wide")
    explanation = cli("explain", "m")
    assert all(text in explanation for text in (shown, "The keep-off ends", "keep-off m --undo"))
    state = read_doctor_state(cluster.client, cluster.clock, DoctorTarget((NAMESPACE,)))
    assert [entry.status for entry in run_checks(state) if "kept off" in entry.message] == [CheckOutcome.PASS]
    assert cli("keep-off", "m", "--undo") == "m is no longer kept off"
    assert "kept off" not in cli("status", "-o", "wide")


@pytest.mark.parametrize(
    ("is_terminal", "arguments", "answers", "is_released", "is_kept_off"),
    [
        (False, (), "", True, False),
        (True, ("--yes",), "", True, False),
        (True, (), "y\n", False, True),
        (True, (), "n\ny\n", True, False),
        (True, (), "n\nn\n", False, False),
    ],
)
def test_unclaim_names_the_waking_pod_and_offers_keep_off(
    cluster, cli, monkeypatch, is_terminal, arguments, answers, is_released, is_kept_off
):
    claim = cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    deploy(cluster)
    monkeypatch.setattr(claim_commands, "sys", SimpleNamespace(stdin=SimpleNamespace(isatty=lambda: is_terminal)))
    with nullcontext() if is_released or is_kept_off else pytest.raises(CommandError, match="canceled"):
        assert "Warning: pod lab/ollama-" in cli("unclaim", "m", *arguments, answers=answers)
    assert (cluster.refetch(claim).deleting, bool(KeepOff.read(cluster.slot()))) == (is_released, is_kept_off)


def test_unclaim_names_the_pod_that_waits_for_the_boot(cluster, cli):
    create_pending_pod(cluster.client, "waiting")
    cluster.until("claimed", cluster.claims)
    assert "pod lab/waiting needs m" in cli("unclaim", "m")


def test_unclaim_names_no_pod_that_is_not_replaced(cluster, cli):
    cluster.claim_and_wait_until_ready(call=Call.WAKE_ON_DEMAND)
    cluster.create_pod("bare")
    cluster.run(3)
    assert "Warning" not in cli("unclaim", "m")


def test_unclaim_takes_the_pod_from_the_claim_if_pods_cannot_be_listed(cluster, cli, monkeypatch):
    def deny(*_):
        raise ForbiddenError("denied", status=403)

    cluster.claim_and_wait_until_ready(call=Call.WAKE_ON_DEMAND)
    deploy(cluster)
    monkeypatch.setattr(pods, "read_cluster_view", deny)
    assert "Warning: pod lab/ollama-" in cli("unclaim", "m")
