"""A claim's timers do not run while another controller has cordoned its Node, or during a freeze."""

from datetime import timedelta

import pytest
from virtual.queries import job_commands

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.freeze import Freeze

pytestmark = pytest.mark.faults

STARTUP_TAINT = {"key": "example.com/starting", "effect": "NoSchedule"}


def set_cordon(cluster, *, cordoned):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"spec": {"unschedulable": cordoned}}))


def skip_ahead(cluster, **duration):
    """Restart the operator with a clock that is ahead by this much, which is far cheaper than simulating that time."""
    cluster.restart().clock.now = lambda: cluster.time.now() + timedelta(**duration)


def boot_into_upgrade(cluster, boot_seconds=20, *, operator_is_down=False):
    """Boot a machine. Before its startup taint is removed, cordon it and start a pod, as an upgrade tool does."""
    cluster.apply_group(nodeReadinessTaints=[STARTUP_TAINT])
    cluster.add_machine(taints=(STARTUP_TAINT,), boot_seconds=boot_seconds)
    claim = cluster.create_claim()
    cluster.until("the Node registers", cluster.node)
    cluster.run(10)
    if operator_is_down:
        cluster.kill_operator()
    set_cordon(cluster, cordoned=True)
    cluster.create_pod("upgrade")
    cluster.run(20)
    cluster.set_taints()
    return claim


def paused_reasons(cluster, claim):
    conditions = (cluster.condition(obj, "StartupPaused") for obj in (cluster.slot(), cluster.refetch(claim)))
    return [condition.reason for condition in conditions if condition]


def finish_upgrade(cluster, claim):
    assert (cluster.phase(claim), job_commands(cluster)) == ("booting", ["on"]), cluster.describe()
    assert paused_reasons(cluster, claim) == ["NodeCordoned"] * 2
    set_cordon(cluster, cordoned=False)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=30)
    cluster.run(1)
    assert paused_reasons(cluster, claim) == []


@pytest.mark.exhaustive
@pytest.mark.parametrize(("reboot_seconds", "operator_is_down"), [(600, True), (3, False)])
def test_pause_survives_reboot(cluster, reboot_seconds, operator_is_down):
    claim = boot_into_upgrade(cluster, operator_is_down=operator_is_down)
    cluster.run(700)
    cluster.set_behaviour("m", boot_seconds=reboot_seconds)
    cluster.call_in_loop(cluster.simulated_machine("m").reboot)
    cluster.run(reboot_seconds / 2)
    cluster.restart()
    cluster.run(reboot_seconds / 2 + 30)
    cluster.set_taints()
    finish_upgrade(cluster, claim)


@pytest.mark.exhaustive
def test_claim_fails_if_cordoned_node_does_not_come_back(cluster):
    claim = boot_into_upgrade(cluster)
    cluster.call_in_loop(cluster.simulated_machine("m").crash)
    cluster.run(cluster.settings.boot_window())
    assert cluster.phase(claim) == "booting"
    cluster.until("failed", lambda: cluster.reason(claim) == "ReadinessGateTimeout", within=400, step=10)


@pytest.mark.slow
def test_pause_ends_after_24_hours(cluster):
    claim = boot_into_upgrade(cluster)
    skip_ahead(cluster, hours=23, minutes=58)
    cluster.run(90)
    assert paused_reasons(cluster, claim) == ["NodeCordoned"] * 2
    cluster.run(60)
    assert paused_reasons(cluster, claim) == []
    # The restart in `skip_ahead` gives a Node with pods one boot window to recover.
    cluster.until("failed", lambda: cluster.reason(claim) == "ReadinessGateTimeout", within=640, step=10)


@pytest.mark.exhaustive
def test_timers_resume_when_node_is_uncordoned_but_still_unusable(cluster):
    claim = boot_into_upgrade(cluster)
    cluster.set_taints(STARTUP_TAINT)
    cluster.run(800)
    set_cordon(cluster, cordoned=False)
    cluster.run(2)
    remaining = cluster.refetch(claim).spec.deadline_at - cluster.time.now()
    assert timedelta(minutes=11) < remaining < timedelta(minutes=12)
    cluster.until("failed", lambda: cluster.reason(claim) == "ReadinessGateTimeout", within=260, step=10)


@pytest.mark.exhaustive
def test_claim_keeps_its_time_through_weeks_of_pause(cluster):
    cluster.add_machine(boot_seconds=5)
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: "no end"})
    claim = cluster.create_claim()
    cluster.run(5)
    for days in (8, 30):
        skip_ahead(cluster, days=days)
        cluster.run(5)
        assert cluster.phase(claim) == "pending"
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: None})
    skip_ahead(cluster, days=60)
    cluster.run(1)
    remaining = cluster.refetch(claim).spec.deadline_at - cluster.operator.clock.now()
    assert remaining.total_seconds() == pytest.approx(cluster.settings.boot_window(), abs=3)
    assert cluster.phase(claim) == "booting"
