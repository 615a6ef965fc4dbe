"""Tests of how simulated machines and their faults appear as Nodes and pods, on a manual clock."""

import pytest

from homelab_simulation.machines.spec import Behaviour, MachineSpec, Power
from homelab_simulation.testing import MachineWorld
from kube_sandbox.apimachinery.resources import EVENTS, LEASES, NODE_LEASE_NAMESPACE, NODES, PODS, path
from kube_sandbox.cluster.simulators import SimulatorOptions
from kube_sandbox.kubelet.node_agent import NodeSpec
from kube_sandbox.kubelet.runtime import EXIT_CODE, READY_SECONDS, RUN_SECONDS, STOP_SECONDS
from kube_sandbox.testing.world import run_scenario

CILIUM = {"key": "node.cilium.io/agent-not-ready", "value": "true", "effect": "NoExecute"}


def run(scenario, *machines, **options):
    simulators = SimulatorOptions(host_node=False, **options)
    run_scenario(scenario, MachineWorld(*(machines or (machine(),)), simulators=simulators))


def machine(name="m1", *, node=None, initially_on=True, **behaviour):
    quick = {"boot_seconds": 10.0, "firmware_delay": 0.0, **behaviour}
    return MachineSpec(name, node, Behaviour(**quick), initially_on=initially_on)


def condition(found, kind="Ready"):
    return next((item for item in found["status"].get("conditions", []) if item["type"] == kind), {"status": "absent"})


def taints(found):
    return sorted((item["key"].rpartition("/")[2], item["effect"]) for item in found["spec"].get("taints", []))


async def wait_for_ready_status(world, status, name="m1", within=120.0):
    async def check():
        found = await world.get(NODES, name)
        return found if condition(found)["status"] == status else None

    return await world.eventually(check, f"node {name} is Ready={status}", within=within, step=0.25)


async def is_missing(world, resource, name, namespace="default"):
    answer = await world.admin.request("GET", path(resource, namespace, name))
    return answer.status == 404


async def wait_for_pod_phase(world, phase, name="p", within=60.0):
    async def check():
        found = await world.get(PODS, name)
        return found if found["status"]["phase"] == phase else None

    return await world.eventually(check, f"pod {name} is {phase}", within=within)


async def wait_for_pod_deletion(world, name="p", within=60.0):
    await world.eventually(lambda: is_missing(world, PODS, name), f"pod {name} is gone", within=within)


def pod(name="p", annotations=None, **spec):
    meta = {"name": name, "annotations": annotations or {}, "labels": {"app": "x"}}
    return {"metadata": meta, "spec": {"containers": [{"name": "c", "image": "x"}], **spec}}


def test_a_booted_machine_becomes_a_ready_node_with_a_lease():
    async def scenario(world):
        await world.advance(9)
        assert await is_missing(world, NODES, "m1")
        found = await wait_for_ready_status(world, "True")
        assert taints(found) == []
        assert found["status"]["allocatable"]["cpu"] == "4"
        lease = await world.get(LEASES, "m1", NODE_LEASE_NAMESPACE)
        assert lease["spec"]["holderIdentity"] == "m1"
        assert lease["metadata"]["ownerReferences"][0]["uid"] == found["metadata"]["uid"]
        await world.advance(11)
        again = await world.get(LEASES, "m1", NODE_LEASE_NAMESPACE)
        assert again["spec"]["renewTime"] > lease["spec"]["renewTime"]

    run(scenario)


def test_node_registers_with_configured_labels_taints_and_capacity():
    spec = NodeSpec(
        "blade.lan",
        labels={"disk": "ssd"},
        provider_id="metal://blade",
        taints=({"key": "mine", "effect": "NoSchedule"},),
        capacity={"cpu": "8", "memory": "32Gi", "pods": "20"},
    )

    async def scenario(world):
        found = await wait_for_ready_status(world, "True", "blade.lan")
        assert found["metadata"]["labels"]["disk"] == "ssd"
        assert found["metadata"]["labels"]["kubernetes.io/hostname"] == "blade.lan"
        assert found["spec"]["providerID"] == "metal://blade"
        assert taints(found) == [("mine", "NoSchedule")]
        assert found["status"]["capacity"] == {"cpu": "8", "memory": "32Gi", "pods": "20"}

    run(scenario, machine(node=spec))


def test_node_becomes_unknown_forty_seconds_after_power_loss():
    async def scenario(world):
        await wait_for_ready_status(world, "True")
        await world.advance(5)
        world.fleet["m1"].cut_power()
        await world.advance(29)
        assert condition(await world.get(NODES, "m1"))["status"] == "True"
        found = await wait_for_ready_status(world, "Unknown", within=15)
        ready = condition(found)
        assert (ready["reason"], ready["message"]) == ("NodeStatusUnknown", "Kubelet stopped posting node status.")
        assert condition(found, "MemoryPressure")["status"] == "Unknown"

        async def tainted():
            return taints(await world.get(NODES, "m1")) == [("unreachable", "NoExecute"), ("unreachable", "NoSchedule")]

        await world.eventually(tainted, "the node is tainted")

    run(scenario)


@pytest.mark.exhaustive
def test_node_is_ready_and_untainted_after_power_returns():
    async def scenario(world):
        before = await wait_for_ready_status(world, "True")
        world.fleet["m1"].cut_power()
        await wait_for_ready_status(world, "Unknown")
        world.fleet["m1"].command("on", "test")
        after = await wait_for_ready_status(world, "True")

        async def has_no_taints():
            return taints(await world.get(NODES, "m1")) == []

        await world.eventually(has_no_taints, "the taints are gone")
        assert after["metadata"]["uid"] == before["metadata"]["uid"]
        assert after["status"]["nodeInfo"]["bootID"] != before["status"]["nodeInfo"]["bootID"]
        assert "Rebooted" in [event["reason"] for event in await world.items(EVENTS)]

    run(scenario)


def test_short_reboot_does_not_make_node_unknown():
    async def scenario(world):
        await wait_for_ready_status(world, "True")
        world.fleet["m1"].reboot()
        for _ in range(30):
            await world.advance(1)
            assert condition(await world.get(NODES, "m1"))["status"] in ("True", "False")
        await wait_for_ready_status(world, "True")

    run(scenario)


def test_an_unchanged_status_is_reported_every_five_minutes():
    async def scenario(world):
        before = condition(await wait_for_ready_status(world, "True"))["lastHeartbeatTime"]
        await world.advance(240)
        assert condition(await world.get(NODES, "m1"))["lastHeartbeatTime"] == before
        await world.advance(80)
        assert condition(await world.get(NODES, "m1"))["lastHeartbeatTime"] > before

    run(scenario)


@pytest.mark.exhaustive
def test_a_hung_kubelet_makes_its_node_unknown_although_the_machine_is_on():
    async def scenario(world):
        await wait_for_ready_status(world, "True")
        simulated = world.fleet["m1"]
        simulated.set_behaviour(simulated.behaviour.with_changes({"kubelet_hung": True}))
        await wait_for_ready_status(world, "Unknown")
        assert simulated.power is Power.UP
        simulated.set_behaviour(simulated.behaviour.with_changes({"kubelet_hung": False}))
        await wait_for_ready_status(world, "True")

    run(scenario)


@pytest.mark.exhaustive
@pytest.mark.parametrize("skew", [-86_400.0, 86_400.0])
def test_clock_skew_does_not_make_node_unknown(skew):
    async def scenario(world):
        found = await wait_for_ready_status(world, "True")
        assert condition(found)["lastHeartbeatTime"][:10] != "2026-01-01"
        for _ in range(12):
            await world.advance(10)
            assert condition(await world.get(NODES, "m1"))["status"] == "True"
        world.fleet["m1"].cut_power()
        await wait_for_ready_status(world, "Unknown", within=60)

    run(scenario, machine(clock_skew=skew))


def test_node_registers_only_once_join_is_allowed():
    async def scenario(world):
        await world.advance(300)
        simulated = world.fleet["m1"]
        assert simulated.power is Power.UP
        assert await is_missing(world, NODES, "m1")
        simulated.set_behaviour(simulated.behaviour.with_changes({"join_refused": False}))
        await wait_for_ready_status(world, "True")

    run(scenario, machine(join_refused=True))


def test_startup_taint_is_removed_after_delay():
    async def scenario(world):
        found = await wait_for_ready_status(world, "True")
        assert ("agent-not-ready", "NoExecute") in taints(found)

        async def has_no_taints():
            return taints(await world.get(NODES, "m1")) == []

        await world.eventually(has_no_taints, "the taint is gone", within=20)

    run(scenario, machine(startup_taints=(CILIUM,), startup_taints_clear=10.0))


@pytest.mark.exhaustive
def test_stuck_startup_taint_stays_until_fault_is_cleared():
    async def scenario(world):
        await wait_for_ready_status(world, "True")
        await world.advance(900)
        assert taints(await world.get(NODES, "m1")) == [("agent-not-ready", "NoExecute")]
        simulated = world.fleet["m1"]
        simulated.set_behaviour(simulated.behaviour.with_changes({"startup_taints_clear": 0}))

        async def has_no_taints():
            return taints(await world.get(NODES, "m1")) == []

        await world.eventually(has_no_taints, "the taint is gone", within=20)

    run(scenario, machine(startup_taints=(CILIUM,), startup_taints_clear=None))


def test_deleted_node_and_lease_return_only_after_reboot():
    async def scenario(world):
        await wait_for_ready_status(world, "True")
        await world.admin.delete(path(NODES, name="m1"))
        await world.eventually(lambda: is_missing(world, LEASES, "m1", NODE_LEASE_NAMESPACE), "the Lease is collected")
        await world.advance(300)
        assert await is_missing(world, NODES, "m1")
        assert await is_missing(world, LEASES, "m1", NODE_LEASE_NAMESPACE)
        world.fleet["m1"].reboot()
        await wait_for_ready_status(world, "True")
        assert not await is_missing(world, LEASES, "m1", NODE_LEASE_NAMESPACE)

    run(scenario)


def test_existing_node_object_is_reused_unchanged():
    async def scenario(world):
        old = {
            "metadata": {"name": "m1", "labels": {"old": "yes"}},
            "spec": {"unschedulable": True, "providerID": "x://1"},
        }
        await world.create(NODES, old)
        world.fleet["m1"].command("on", "test")
        found = await wait_for_ready_status(world, "True")
        assert found["metadata"]["labels"]["old"] == "yes"
        assert found["spec"]["unschedulable"] is True
        assert found["spec"]["providerID"] == "x://1"

        async def tainted():
            return taints(await world.get(NODES, "m1")) == [("unschedulable", "NoSchedule")]

        await world.eventually(tainted, "only the cordon is left")

    run(scenario, machine(initially_on=False, node=NodeSpec("m1", provider_id="x://2")))


def test_graceful_shutdown_reports_not_ready_before_power_off():
    async def scenario(world):
        await wait_for_ready_status(world, "True")
        world.fleet["m1"].command("off", "test")
        found = await wait_for_ready_status(world, "False", within=3)
        assert condition(found)["message"] == "node is shutting down"
        assert world.fleet["m1"].is_on
        await world.advance(10)
        assert not world.fleet["m1"].is_on

    run(scenario, machine(announce_shutdown=True))


@pytest.mark.exhaustive
def test_pending_pod_runs_once_node_is_ready():
    async def scenario(world):
        await world.create(PODS, pod())

        async def is_unschedulable():
            return condition(await world.get(PODS, "p"), "PodScheduled")["status"] == "False"

        await world.eventually(is_unschedulable, "the pod is unschedulable", within=5)
        found = condition(await world.get(PODS, "p"), "PodScheduled")
        assert (found["reason"], found["message"]) == ("Unschedulable", "no nodes available to schedule pods")
        found = await wait_for_pod_phase(world, "Running")
        assert found["spec"]["nodeName"] == "m1"

        async def ready():
            return condition(await world.get(PODS, "p"))["status"] == "True"

        await world.eventually(ready, "the pod is ready")

    run(scenario)


def test_pods_are_spread_and_unschedulable_pod_reports_reason():
    async def scenario(world):
        await wait_for_ready_status(world, "True")
        await wait_for_ready_status(world, "True", "m2")
        big = {"resources": {"requests": {"cpu": "3"}}}
        for name in ("a", "b", "c"):
            await world.create(PODS, pod(name, containers=[{"name": "c", "image": "x", **big}]))
        await wait_for_pod_phase(world, "Running", "a")
        await wait_for_pod_phase(world, "Running", "b")
        nodes = {(await world.get(PODS, name))["spec"]["nodeName"] for name in ("a", "b")}
        assert nodes == {"m1", "m2"}
        found = condition(await world.get(PODS, "c"), "PodScheduled")
        assert found["message"] == "0/2 nodes are available: 2 Insufficient cpu."
        await world.admin.delete(path(PODS, "default", "a"))
        await wait_for_pod_phase(world, "Running", "c")

    run(scenario, machine(), machine("m2"))


def test_a_cordoned_node_takes_no_new_pods():
    async def scenario(world):
        await wait_for_ready_status(world, "True")
        await world.admin.patch(path(NODES, name="m1"), {"spec": {"unschedulable": True}})
        await world.create(PODS, pod())

        async def is_unschedulable():
            return condition(await world.get(PODS, "p"), "PodScheduled")["status"] == "False"

        await world.eventually(is_unschedulable, "the pod is unschedulable", within=5)
        await world.admin.patch(path(NODES, name="m1"), {"spec": {"unschedulable": None}})
        await wait_for_pod_phase(world, "Running")

    run(scenario)


@pytest.mark.exhaustive
def test_pod_exits_after_configured_run_time():
    async def scenario(world):
        spec = pod(annotations={RUN_SECONDS: "30", EXIT_CODE: "3"}, restartPolicy="Never")
        await world.create(PODS, spec)
        await wait_for_pod_phase(world, "Running")
        found = await wait_for_pod_phase(world, "Failed")
        assert found["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"] == 3

    run(scenario)


@pytest.mark.exhaustive
def test_exited_pod_is_restarted_by_default():
    async def scenario(world):
        await world.create(PODS, pod(annotations={RUN_SECONDS: "5", EXIT_CODE: "1"}))

        async def restarted():
            statuses = (await world.get(PODS, "p"))["status"].get("containerStatuses") or [{"restartCount": 0}]
            return statuses[0]["restartCount"] >= 3

        await world.eventually(restarted, "three restarts", within=120)
        assert (await world.get(PODS, "p"))["status"]["phase"] == "Running"

    run(scenario)


@pytest.mark.exhaustive
def test_pod_can_be_configured_to_stay_unready():
    async def scenario(world):
        await world.create(PODS, pod(annotations={READY_SECONDS: "-1"}))
        await wait_for_pod_phase(world, "Running")
        await world.advance(300)
        assert condition(await world.get(PODS, "p"))["status"] == "False"

    run(scenario)


@pytest.mark.exhaustive
def test_deleted_pod_is_removed_after_containers_stop():
    async def scenario(world):
        await world.create(PODS, pod(annotations={STOP_SECONDS: "12"}))
        await wait_for_pod_phase(world, "Running")
        await world.admin.delete(path(PODS, "default", "p"))
        await world.advance(11)
        assert not await is_missing(world, PODS, "p")
        await wait_for_pod_deletion(world, within=2)

    run(scenario)


@pytest.mark.exhaustive
def test_pod_is_killed_after_grace_period():
    async def scenario(world):
        await world.create(PODS, pod(annotations={STOP_SECONDS: "600"}, terminationGracePeriodSeconds=20))
        await wait_for_pod_phase(world, "Running")
        await world.admin.delete(path(PODS, "default", "p"))
        await world.advance(19)
        assert not await is_missing(world, PODS, "p")
        await wait_for_pod_deletion(world, within=2)

    run(scenario)


@pytest.mark.exhaustive
def test_shortened_grace_period_applies_immediately():
    async def scenario(world):
        await world.create(PODS, pod(annotations={STOP_SECONDS: "600"}, terminationGracePeriodSeconds=300))
        await wait_for_pod_phase(world, "Running")
        await world.admin.delete(path(PODS, "default", "p"))
        await world.advance(5)
        await world.admin.delete(path(PODS, "default", "p"), {"gracePeriodSeconds": 1})
        await wait_for_pod_deletion(world, within=2)

    run(scenario)


@pytest.mark.exhaustive
def test_pods_on_dead_node_are_evicted_and_remain_until_node_is_deleted():
    async def scenario(world):
        await world.create(PODS, pod("patient"))
        short_toleration = [
            {
                "key": "node.kubernetes.io/unreachable",
                "operator": "Exists",
                "effect": "NoExecute",
                "tolerationSeconds": 10,
            }
        ]
        await world.create(PODS, pod("hasty", tolerations=short_toleration))
        await wait_for_pod_phase(world, "Running", "patient")
        await wait_for_pod_phase(world, "Running", "hasty")
        await world.advance(5)
        world.fleet["m1"].cut_power()
        await wait_for_ready_status(world, "Unknown")

        async def is_deleting():
            return "deletionTimestamp" in (await world.get(PODS, "hasty"))["metadata"]

        await world.eventually(is_deleting, "the hasty pod is evicted", within=15)
        found = await world.get(PODS, "hasty")
        assert condition(found, "DisruptionTarget")["reason"] == "DeletionByTaintManager"
        assert "deletionTimestamp" not in (await world.get(PODS, "patient"))["metadata"]
        assert condition(await world.get(PODS, "patient"))["reason"] == "NodeNotReady"
        await world.advance(310)  # The default toleration lasts 300 seconds.
        assert "deletionTimestamp" in (await world.get(PODS, "patient"))["metadata"]
        await world.admin.delete(path(NODES, name="m1"))
        await wait_for_pod_deletion(world, "hasty", within=60)
        await wait_for_pod_deletion(world, "patient", within=5)

    run(scenario)


@pytest.mark.slow
def test_untolerated_no_execute_taint_evicts_pod_immediately():
    async def scenario(world):
        await world.create(PODS, pod())
        await world.create(PODS, pod("q", tolerations=[{"operator": "Exists"}]))
        await wait_for_pod_phase(world, "Running")
        await wait_for_pod_phase(world, "Running", "q")
        taint = {"key": "infra.homecluster.dev/reclaimed", "effect": "NoExecute"}
        await world.admin.patch(path(NODES, name="m1"), {"spec": {"taints": [taint]}})
        await wait_for_pod_deletion(world, within=5)
        assert (await world.get(PODS, "q"))["status"]["phase"] == "Running"

    run(scenario)


@pytest.mark.exhaustive
def test_pods_follow_restart_policy_after_reboot():
    async def scenario(world):
        await world.create(PODS, pod("again"))
        await world.create(PODS, pod("once", restartPolicy="Never"))
        await wait_for_pod_phase(world, "Running", "again")
        await wait_for_pod_phase(world, "Running", "once")
        world.fleet["m1"].reboot()
        found = await wait_for_pod_phase(world, "Failed", "once")
        assert found["status"]["containerStatuses"][0]["state"]["terminated"]["reason"] == "ContainerStatusUnknown"

        async def restarted():
            return (await world.get(PODS, "again"))["status"]["containerStatuses"][0]["restartCount"] == 1

        await world.eventually(restarted, "the pod was started again")
        await wait_for_pod_phase(world, "Running", "again")

    run(scenario)
