"""Bursts and floods of pending pods."""

from types import SimpleNamespace

import pytest
from virtual.cli import run_cli
from virtual.pending_pods import CAPACITY, create_pending_pod
from virtual.people import set_on, wait_for_power

from homelab_api.core import Pod
from homelab_api.v2alpha1 import Group, GroupCondition
from homelab_autoscaler.demand import plan
from homelab_autoscaler.demand.pod_fit import choice
from homelab_autoscaler.runtime import Result


def add_pool(cluster, **cpus):
    """Add machines with these numbers of CPUs. Smaller ones are cheaper."""
    cluster.apply_group(wakeOnDemand={"pods": "All", "idleTimeout": "2m"})
    for name, count in cpus.items():
        slot = {"nodeCapacity": CAPACITY | {"cpu": str(count)}, "pricing": {"hourlyRate": str(count)}}
        cluster.add_machine(name, slot=slot, boot_seconds=20)
    cluster.run(2)


def requested(cluster):
    return sorted(claim.slot_name for claim in cluster.claims() if claim.wants_machine)


def test_single_pod_does_not_wait_for_the_whole_batch_window(cluster):
    add_pool(cluster, m=4)
    create_pending_pod(cluster.client, "p")
    cluster.run(cluster.settings.wake_batch_window / 2)
    assert requested(cluster) == ["m"]


def test_pods_that_arrive_one_after_another_get_one_plan(cluster):
    add_pool(cluster, small=2, large=4)
    for number in range(4):
        create_pending_pod(cluster.client, f"p{number}")
        cluster.run(0.1)
    cluster.run(2)
    assert requested(cluster) == ["large"]


def test_pods_that_keep_arriving_do_not_postpone_the_boot(cluster):
    add_pool(cluster, m=4)
    for number in range(7):
        create_pending_pod(cluster.client, f"p{number}", cpu="100m")
        cluster.run(0.1)
    assert requested(cluster) == ["m"]


@pytest.mark.slow
def test_pods_above_the_limit_are_told_so_and_are_served_later(cluster, monkeypatch):
    monkeypatch.setattr(choice, "MAX_PODS", 2)
    add_pool(cluster, a=4, b=4, c=4)
    for name in ("oldest", "old", "new"):
        create_pending_pod(cluster.client, name, cpu="3")
        cluster.run(1.5)

    def readiness():
        return cluster.condition(cluster.get(Group, "pool"), GroupCondition.WAKE_ON_DEMAND_READY)

    cluster.run(3)
    message = "more than 2 pods are pending, so the oldest are served first"
    assert len(requested(cluster)) == 2
    assert (readiness().status, readiness().reason, readiness().message) == ("True", "TooManyPendingPods", message)
    assert [event.name for event in cluster.reported if message in event.message] == ["new"]
    assert message in run_cli(cluster, "explain pod/new")
    cluster.until("the pod runs", lambda: cluster.get(Pod, "new").status.phase == "Running", 120)
    assert readiness().reason == "Watching"


@pytest.mark.slow
@pytest.mark.parametrize("command", ["off m", "auto m", "reclaim m --yes"])
def test_commands_and_power_offs_need_no_plan(cluster, monkeypatch, command):
    add_pool(cluster, m=4, other=4)
    cluster.operator.reconcilers["wake"] = SimpleNamespace(reconcile=lambda _: Result())  # Its plan never ends.
    planning = []
    monkeypatch.setattr(plan, "choose_machines", lambda *_, **__: planning.append(None) or choice.Choice())
    create_pending_pod(cluster.client, "p", nodeSelector={"kubernetes.io/hostname": "node-other"})
    set_on(cluster)
    run_cli(cluster, command)
    if "reclaim" in command:
        cluster.until("the node is cordoned", lambda: cluster.node().spec.unschedulable, 5)
    else:
        wait_for_power(cluster, "off", 300)
    assert planning == []
