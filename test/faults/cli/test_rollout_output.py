"""What `doctor`, `explain` and `status` report about rollouts on a kept Node."""

import re

import pytest
from virtual.cluster import NAMESPACE
from virtual.daemon_sets import LONGHORN_MANAGER, DaemonSet
from virtual.kept_nodes import boots, sleeping_pool

from homelab_api.v2alpha1 import Group
from homelab_autoscaler.doctor.rollouts import check_rollouts
from homelab_autoscaler.doctor.state import DoctorState, DoctorTarget, read_kept_workloads


def doctor(cluster):
    groups, slots = (cluster.get(Group, "pool"),), (cluster.slot(),)
    workloads = read_kept_workloads(cluster.client, groups, slots)
    target, now = DoctorTarget((NAMESPACE,)), cluster.time.now()
    schedules = tuple(filter(None, [cluster.scheduled_machine("hours")]))
    state = DoctorState(
        target, groups, slots, nodes=(cluster.node(),), at=now, workloads=workloads, schedules=schedules
    )
    return [(finding.status, f"{finding.message} {finding.fix}") for finding in check_rollouts(state)]


def test_blocked_rollout_is_explained_until_it_wakes_the_machine(cluster, cli):
    cluster.apply_group(nodeObjects="Keep", wakeForRollouts=False)
    cluster.add_machine(boot_seconds=10, stop_seconds=1, announce_shutdown=True)
    DaemonSet(cluster, "intolerant", tolerations=[])
    claim = cluster.claim_and_wait_until_ready()
    assert [status for status, _ in doctor(cluster)] == ["PASS"]
    cluster.delete_claim(claim)
    cluster.run(70)
    agent = DaemonSet(cluster)
    cluster.run(3)
    (_, wait), (_, counting) = doctor(cluster)
    assert "DaemonSet lab/agent waits for machine m, which is in a pool with" in wait
    assert "in every upgrade: lab/agent. Before such an upgrade, run `homelab-autoscaler claim --pool pool" in counting
    pod = f"pod/{agent.pods()['node-m']['metadata']['name']}"
    assert "spec.wakeForRollouts: false" in cli("explain", pod)
    cluster.apply_group(wakeForRollouts=True)
    cluster.run(3)
    assert "waits for machine m, which is being woken" in cli("explain", pod)
    assert "requested by a rollout (DaemonSet lab/agent)" in cli("status")
    cluster.run(20)
    assert "It stays on until the rollout has ended" in cli("explain", "m")


@pytest.mark.exhaustive
@pytest.mark.parametrize("is_upgraded", [False, True])
@pytest.mark.parametrize("blockers", [["keep-off"], ["window"], ["keep-off", "window"]], ids="+".join)
def test_advice_powers_on_a_machine_that_no_rollout_wakes(cluster, cli, blockers, is_upgraded):
    agent = sleeping_pool(cluster, pool={}, **(LONGHORN_MANAGER if is_upgraded else {}))
    if "keep-off" in blockers:
        cli("keep-off", "m")
    if "window" in blockers:
        cluster.apply_schedule(schedule={"windows": [{"from": "20:00", "to": "21:00"}]})
    if is_upgraded:
        agent.set_image("v2")
    cluster.run(60)
    assert boots(cluster) == 0
    ((_, advice),) = doctor(cluster)
    for command in re.findall("`homelab-autoscaler (.*?)`", advice):
        cli(*command.split())
    cluster.run(30)
    assert (cluster.power(), len(agent.images())) == ("up", 1)


@pytest.mark.exhaustive
def test_old_pod_that_the_daemon_set_does_not_count_is_reported_after_a_failed_boot(cluster):
    agent = sleeping_pool(cluster, **LONGHORN_MANAGER)
    cluster.make_unbootable("m")
    agent.set_image("v2")
    cluster.run(1500)
    assert "DaemonSet lab/agent waits for machine m" in doctor(cluster)[0][1]
