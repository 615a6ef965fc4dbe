"""The display status follows what happens to a machine. Each test checks a whole sequence, on virtual time."""

from datetime import timedelta

import pytest
from virtual.queries import field_history, is_off_and_idle, operator_writes_to
from virtual.third_parties import add_foreign_lock

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.views.slot_summary import reported_reason

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]
CONTROL_PLANE_LABEL = {"node-role.kubernetes.io/control-plane": ""}
SCALE_UP = ["Off", "Starting", "On"]


def statuses(cluster):
    """Return every display status that was written, and check that the slot's history has the same ones."""
    written = field_history(cluster, Node, "m", "status.displayStatus")
    assert [change.to for change in cluster.slot().status.display_status_history] == written
    return written


def boot(cluster, **spec):
    cluster.add_machine(**spec)
    cluster.run(1)
    claim = cluster.claim_and_wait_until_ready()
    cluster.run(5)
    return claim


def patch_node(cluster, patch):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch(patch))
    cluster.run(5)


def freeze(cluster, seconds):
    now = cluster.time.now().replace(microsecond=0)
    value = Freeze(now + timedelta(seconds=seconds), now, "").serialize()
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: value})
    cluster.run(1)


def wait_until_off(cluster):
    cluster.until("off", lambda: is_off_and_idle(cluster))


@pytest.mark.parametrize("cordon", [True, False], ids=["cordoned", "only-tainted"])
def test_autoscaler_scale_down_shows_stopping_and_never_starting(cluster, cordon):
    claim = boot(cluster)
    taint = {"key": names.TAINT_TO_BE_DELETED, "effect": "NoSchedule", "value": "1"}
    patch_node(cluster, {"spec": {"unschedulable": cordon, "taints": [taint]}})
    assert cluster.slot().status.phase == ("booting" if cordon else "ready")
    cluster.create_pod("app")
    cluster.delete_claim(claim)
    wait_until_off(cluster)
    assert statuses(cluster) == [*SCALE_UP, "Stopping", "Off"]


@pytest.mark.parametrize(
    ("block", "status", "reason"),
    [
        (lambda cluster: freeze(cluster, 7200), "On", "is frozen until"),
        (lambda cluster: add_foreign_lock(cluster, "scale-up", 600), "On", "busy with another operation"),
        (lambda cluster: patch_node(cluster, {"metadata": {"labels": CONTROL_PLANE_LABEL}}), "Problem", "control"),
    ],
    ids=["freeze", "lock", "control-plane"],
)
def test_blocked_shutdown_shows_its_reason_and_causes_no_more_writes(cluster, block, status, reason):
    claim = boot(cluster)
    block(cluster)
    cluster.delete_claim(claim)
    cluster.run(10)
    writes = len(operator_writes_to(cluster, Node, "m"))
    cluster.run(240)
    assert statuses(cluster)[-1] == status
    assert reason in reported_reason(cluster.slot())
    assert len(operator_writes_to(cluster, Node, "m")) == writes


def test_machine_that_no_shutdown_job_reaches_does_not_show_off(cluster):
    claim = boot(cluster)
    cluster.set_power_script("off", "m", code=1, commands_sent=0)
    cluster.delete_claim(claim)
    cluster.until("paused", lambda: cluster.condition(cluster.slot(), "NeedsHuman"))
    assert statuses(cluster)[-1] == "Problem"
    assert "Off" not in statuses(cluster)[1:]


def test_statuses_of_an_earlier_version_are_replaced(cluster):
    cluster.add_machine()
    cluster.run(1)
    old = {"displayStatus": "KeptOn", "displayStatusHistory": [{"at": "2026-03-04T08:00:00Z", "to": "KeptOn"}]}
    cluster.client.patch_status(cluster.slot(), old)
    cluster.claim_and_wait_until_ready()
    cluster.run(5)
    assert [change.to for change in cluster.slot().status.display_status_history] == SCALE_UP
