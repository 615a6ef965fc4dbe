"""What `doctor`, `explain` and `status` report about rollouts on a kept Node."""

from virtual.cluster import NAMESPACE
from virtual.daemon_sets import DaemonSet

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
    assert "in every upgrade: lab/agent. Before such an upgrade, run `homelab-autoscaler on --pool pool" in counting
    pod = f"pod/{agent.pods()['node-m']['metadata']['name']}"
    assert "spec.wakeForRollouts: false" in cli("explain", pod)
    cluster.apply_group(wakeForRollouts=True)
    cluster.run(3)
    assert "waits for machine m, which is being woken" in cli("explain", pod)
    assert "requested by a rollout (DaemonSet lab/agent)" in cli("status")
    cluster.run(20)
    assert "Requests: a rollout (DaemonSet lab/agent), until Wed 04 Mar" in cli("explain", "m")
