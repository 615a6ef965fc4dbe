"""In dry-run mode, the operator reports what it would do and changes no machine, Node or Job.

Runs on virtual time.
"""

from dataclasses import replace
from datetime import timedelta

import pytest
from virtual.cluster import VirtualCluster
from virtual.drivers import redfish_slot_spec
from virtual.queries import is_off_and_idle, job_commands
from virtual.request_hooks import RequestHook, is_job_creation

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Group, GroupCondition, NodeReclaim
from homelab_autoscaler.controllers import setup
from homelab_autoscaler.lifecycle.dry_run import enforce_dry_run
from homelab_autoscaler.provider.errors import CallError
from homelab_autoscaler.provider.scale import Scaler
from homelab_autoscaler.provider.state.pool import PoolState
from homelab_autoscaler.runtime import ForbiddenError, MergePatch
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.keep_off import KeepOff

pytestmark = pytest.mark.faults
FORBIDDEN_PATHS = ("/nodes/node-", "/jobs", "/pods", "/eviction", "/configmaps")


@pytest.fixture
def cluster(monkeypatch):
    """A cluster with the operator in dry-run mode. The test fails if a controller even tries a forbidden write."""

    def fail_on_forbidden_write(request, body):
        try:
            enforce_dry_run(request, body)
        except ForbiddenError as error:
            raise AssertionError(error.message) from error

    monkeypatch.setattr(setup, "enforce_dry_run", fail_on_forbidden_write)
    with VirtualCluster() as running:
        restart_in_dry_run(running)
        yield running


def restart_in_dry_run(cluster):
    cluster.kill_operator()
    cluster.assembly = replace(cluster.assembly, dry_run=True)
    cluster.start()


def restart_in_normal_mode(cluster):
    cluster.kill_operator()
    cluster.assembly = replace(cluster.assembly, dry_run=False)
    cluster.start()


def dry_run_message(cluster, obj):
    found = cluster.condition(obj, "Waiting")
    return found.message if found is not None and found.reason == "DryRun" else ""


def forbidden_writes(cluster):
    """Return the operator's writes to Nodes, Jobs, pods and ConfigMaps."""
    return [
        write for write in cluster.operator.client.transport.writes if any(part in write for part in FORBIDDEN_PATHS)
    ]


@pytest.mark.exhaustive
def test_claim_stays_pending_in_dry_run_and_boots_afterwards(cluster):
    cluster.add_machine()
    claim = cluster.create_claim()
    window = claim.spec.deadline_at - cluster.time.now()
    cluster.run(2000)
    assert cluster.phase(claim) == "pending"
    text = f"would power on machine m for claim {claim.name}"
    assert dry_run_message(cluster, cluster.slot()).startswith(text)
    assert dry_run_message(cluster, cluster.refetch(claim)).startswith(text)
    assert cluster.reasons("m").count("DryRun") == 1
    assert cluster.condition(cluster.get(Group, "pool"), GroupCondition.FROZEN).reason == "DryRun"
    assert forbidden_writes(cluster) == []
    restart_in_normal_mode(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=window.total_seconds())
    assert cluster.refetch(claim).status.attempt == 1
    assert job_commands(cluster) == ["on"]
    assert cluster.condition(cluster.get(Group, "pool"), GroupCondition.FROZEN) is None


@pytest.mark.parametrize(
    ("adopts", "text"),
    [
        (False, "would drain node node-m and power off machine m because it has no claim"),
        (True, "would adopt the running machine m"),
    ],
)
@pytest.mark.matrix
def test_dry_run_leaves_running_machines_unchanged(cluster, adopts, text):
    cluster.apply_group(adoptRunningMachines=adopts)
    cluster.add_machine(on=True)
    cluster.create_pod("app")
    cluster.run(900)
    assert dry_run_message(cluster, cluster.slot()).startswith(text)
    assert cluster.power() == "up"
    assert not cluster.node().spec.unschedulable
    assert names.LABEL_NODE not in cluster.node().metadata.labels
    assert cluster.claims() == []
    assert forbidden_writes(cluster) == []
    for obj in (cluster.slot(), cluster.get(Group, "pool")):
        assert obj.metadata.finalizers == [], "no finalizer may block an uninstall"


@pytest.mark.exhaustive
def test_deleted_claim_keeps_machine_on_until_dry_run_ends(cluster):
    restart_in_normal_mode(cluster)
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    restart_in_dry_run(cluster)
    cluster.delete_claim(claim)
    cluster.run(900)
    assert dry_run_message(cluster, cluster.slot()) == (
        f"would drain node node-m and power off machine m because claim {claim.name} is being deleted; "
        "the operator is in dry-run mode"
    )
    assert cluster.power() == "up"
    assert forbidden_writes(cluster) == []
    restart_in_normal_mode(cluster)
    cluster.until("off", lambda: cluster.power() == "off", within=600)


@pytest.mark.exhaustive
def test_dry_run_neither_fails_nor_continues_boot_in_progress(cluster):
    restart_in_normal_mode(cluster)
    cluster.add_machine()
    claim = cluster.create_claim()
    cluster.run(20)
    restart_in_dry_run(cluster)
    before = cluster.phase(claim)
    cluster.run(1200)  # Longer than the deadline and the limit for a stuck boot.
    assert cluster.phase(claim) == before
    assert forbidden_writes(cluster) == []
    restart_in_normal_mode(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=900)
    assert job_commands(cluster) == ["on"]


def test_dry_run_reports_reclaim_without_evicting(cluster):
    cluster.add_machine(on=True, slot={"killIfCommands": ["game"]})
    body = {"metadata": {"name": "m", "namespace": "lab"}, "spec": {"slotRef": {"name": "m"}, "reason": "game"}}
    cluster.client.create_json(NodeReclaim, body, "lab")
    cluster.run(60)
    assert dry_run_message(cluster, cluster.slot()).startswith("would remove the pods from machine m")
    assert forbidden_writes(cluster) == []


def test_dry_run_rejects_autoscaler_requests_and_names_the_machines(cluster):
    restart_in_normal_mode(cluster)
    cluster.apply_group(minSize=0)
    for name in ("m", "n", "o"):
        cluster.add_machine(name, boot_seconds=2)
    cluster.claim_and_wait_until_ready("m")
    restart_in_dry_run(cluster)
    cluster.create_claim("n")
    cluster.run(1)
    operator = cluster.operator
    pool = PoolState(operator.client, operator.cache, operator.clock, cluster.settings, "lab", dry_run=True)
    scaler, view = Scaler(operator.client, pool, operator.clock, cluster.settings), pool.view("pool")
    assert (view.min_size, view.target, view.max_size) == (2, 2, 3)
    with pytest.raises(CallError, match="would claim and power on o; the operator is in dry-run mode"):
        scaler.increase("pool", 1)
    with pytest.raises(CallError, match="would release n; the operator is in dry-run mode"):
        scaler.decrease("pool", -1)
    assert sorted(claim.slot_name for claim in cluster.claims() if claim.wants_machine) == ["m", "n"]


def test_dry_run_reports_every_guard_that_delays_the_operation(cluster):
    cluster.add_machine()
    claim = cluster.create_claim()
    metadata = {"annotations": {Freeze.annotation: "nonsense"}}
    cluster.client.patch(Group, "pool", "lab", MergePatch({"metadata": metadata}))
    lock = {
        names.ANNOTATION_LOCK: "firmware-update",
        names.ANNOTATION_LOCK_OWNER: "another-tool",
        names.ANNOTATION_LOCK_TIMESTAMP: format_time(cluster.time.now()),
    }
    cluster.annotate(cluster.slot(), lock)
    cluster.run(2)
    message = dry_run_message(cluster, cluster.refetch(claim))
    assert message.startswith(f"would power on machine m for claim {claim.name} (delayed: pool pool is frozen")
    assert "another-tool" in message
    assert "attempt limit" not in message


@pytest.mark.slow
def test_dry_run_reports_adoption_of_running_workstation(cluster):
    cluster.apply_group(adoptRunningMachines=True)
    cluster.add_machine(on=True, slot={"killIfCommands": ["game"]}, boot_seconds=2, stop_seconds=1)
    cluster.run(10)
    assert "adoptRunningMachines" in cluster.condition(cluster.slot(), "Waiting").message
    restart_in_normal_mode(cluster)
    cluster.run(10)
    assert [claim.spec.request.call for claim in cluster.claims()] == [Call.ADOPT]


@pytest.mark.exhaustive
def test_drain_gets_its_full_timeout_after_dry_run(cluster):
    restart_in_normal_mode(cluster)
    cluster.apply_group(drain={"timeout": "60s", "onTimeout": "Force"})
    claim = start_claim(cluster)
    cluster.create_pod("app")
    cluster.create_pdb("app", {"app": "app"})
    cluster.delete_claim(claim)
    cluster.run(30)
    restart_in_dry_run(cluster)
    cluster.run(100)
    restart_in_normal_mode(cluster)
    cluster.run(55)
    assert (cluster.power(), [pod.deleting for pod in cluster.pods() if pod.name == "app"]) == ("up", [False])
    cluster.until("off", lambda: cluster.power() == "off", within=120)


# Each situation is prepared with a real operator. It returns a phrase of the report, and a check of the real run.

FAST = {"boot_seconds": 2, "stop_seconds": 1}
WORKSTATION = {"killIfCommands": ["game"]}
OPEN_WINDOW = {"windows": [{"from": "08:00", "to": "11:00"}]}


def start_claim(cluster, slot=None, **request):
    cluster.add_machine(slot=slot, **FAST)
    return cluster.claim_and_wait_until_ready(**request)


def start_expiring_claim(cluster):
    return start_claim(cluster, call=Call.MANUAL, expires_at=cluster.time.now() + timedelta(seconds=30))


def ready_calls(cluster):
    return [claim.spec.request.call for claim in cluster.claims() if claim.phase == "ready"]


def press_button_while_operator_is_down(cluster, slot=None):
    cluster.add_machine(slot=slot, **FAST)
    cluster.run(5)
    cluster.kill_operator()
    cluster.call_in_loop(cluster.simulated_machine("m").press_button)


def window_opens(cluster):
    cluster.add_machine(**FAST)
    cluster.kill_operator()
    cluster.apply_schedule(schedule=OPEN_WINDOW)
    return "would claim machine m for a schedule", lambda: ready_calls(cluster) == [Call.SCHEDULE]


def schedule_is_disabled(cluster):
    cluster.add_machine(**FAST)
    cluster.apply_schedule(schedule=OPEN_WINDOW, gracefulShutdownTimeout="10s")
    cluster.until("ready", lambda: ready_calls(cluster))
    cluster.kill_operator()
    cluster.apply_schedule(schedule={"enabled": False})
    return "is disabled) and may then power off machine m", lambda: is_off_and_idle(cluster)


def schedule_is_deleted(cluster):
    cluster.add_machine(**FAST)
    cluster.apply_schedule(schedule=OPEN_WINDOW)
    cluster.until("ready", lambda: ready_calls(cluster))
    cluster.kill_operator()
    cluster.client.delete(type(cluster.scheduled_machine()), "hours", "lab")
    return "is being deleted) and may then power off", lambda: is_off_and_idle(cluster)


def claim_expires(cluster):
    start_expiring_claim(cluster)
    return "(it has expired) and may then power off machine m", lambda: is_off_and_idle(cluster)


def claim_expires_in_window(cluster):
    start_expiring_claim(cluster)
    cluster.apply_schedule(schedule=OPEN_WINDOW)
    return (
        "(it has expired); would claim machine m for a schedule",
        lambda: ready_calls(cluster) == [Call.SCHEDULE] and job_commands(cluster) == ["on"],
    )


def slot_is_deleted(cluster):
    start_claim(cluster)
    cluster.kill_operator()
    cluster.client.delete(type(cluster.slot()), "m", "lab")
    return "(slot m is being deleted) and may then power off machine m", lambda: cluster.power() == "off"


def machine_is_kept_off(cluster):
    start_claim(cluster)
    cluster.kill_operator()
    cluster.annotate(cluster.slot(), KeepOff().to_annotation())
    return "until further notice) and may then power off machine m", lambda: is_off_and_idle(cluster)


def running_machine_is_claimed(cluster):
    cluster.kill_operator()
    cluster.add_machine(on=True, **FAST)
    cluster.create_claim()
    return "would check that machine m is ready", lambda: ready_calls(cluster) and not job_commands(cluster)


def startup_job_is_suspended(cluster):
    cluster.add_machine(**FAST)
    RequestHook(cluster, is_job_creation, kills_operator=True)
    cluster.create_claim()
    cluster.run(1)
    return "would power on machine m", lambda: ready_calls(cluster)


def owner_powers_on(cluster):
    press_button_while_operator_is_down(cluster, WORKSTATION)
    return "leave machine m on", lambda: cluster.get(NodeReclaim, "m") and job_commands(cluster) == []


def user_powers_on(cluster):
    cluster.apply_group(manualPowerOn={"keepFor": "2h"})
    press_button_while_operator_is_down(cluster)
    return "keep machine m on for manualPowerOn.keepFor", lambda: any(c.spec.expires_at for c in cluster.claims())


def frozen_pool_adopts(cluster):
    cluster.kill_operator()
    cluster.apply_group(adoptRunningMachines=True)
    end = format_time(cluster.time.now() + timedelta(seconds=90))
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: end})
    cluster.add_machine(on=True, slot=WORKSTATION, **FAST)
    return "(adoptRunningMachines) (delayed: pool pool is frozen", lambda: ready_calls(cluster) == [Call.ADOPT]


def owner_returns_machine(cluster):
    start_claim(cluster, WORKSTATION)
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "reason": "game"}}
    cluster.client.create_json(NodeReclaim, body, "lab")
    cluster.run(20)
    cluster.kill_operator()
    cluster.client.delete(NodeReclaim, "m", "lab")
    return "would end the reclaim and may then power off machine m", lambda: cluster.get(NodeReclaim, "m") is None


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "prepare",
    [
        window_opens,
        claim_expires_in_window,
        claim_expires,
        schedule_is_disabled,
        schedule_is_deleted,
        slot_is_deleted,
        machine_is_kept_off,
        running_machine_is_claimed,
        startup_job_is_suspended,
        owner_powers_on,
        user_powers_on,
        frozen_pool_adopts,
        owner_returns_machine,
    ],
)
def test_dry_run_changes_no_claim_and_reports_the_next_step(cluster, prepare):
    def claim_states():
        return [(claim.uid, claim.phase, claim.deleting, claim.committed) for claim in cluster.claims()]

    restart_in_normal_mode(cluster)
    phrase, has_happened = prepare(cluster)
    restart_in_dry_run(cluster)
    before = claim_states()
    cluster.run(80)
    assert phrase in dry_run_message(cluster, cluster.slot())
    assert claim_states() == before
    assert not has_happened()
    restart_in_normal_mode(cluster)
    cluster.until("the reported action", has_happened, within=300)


def test_dry_run_reports_reclaim_of_woken_machine_whose_node_is_not_ready(cluster):
    restart_in_normal_mode(cluster)
    cluster.apply_group(nodeObjects="Keep")
    cluster.delete_claim(start_claim(cluster, WORKSTATION))
    cluster.until("off", lambda: is_off_and_idle(cluster, expect_node_deleted=False), step=10)
    restart_in_dry_run(cluster)
    cluster.press_power_button()
    cluster.until("the kubelet has started", lambda: cluster.node().condition("Ready").status == "False")
    assert "leave machine m on" in dry_run_message(cluster, cluster.slot())


def test_dry_run_reports_reclaim_of_woken_machine_whose_node_stayed_ready(cluster):
    restart_in_normal_mode(cluster)
    slot = {**WORKSTATION, **redfish_slot_spec("m", sleep="keepNode")}
    cluster.add_machine(slot=slot, boot_seconds=3, stop_seconds=3, suspends=True)
    cluster.delete_claim(cluster.claim_and_wait_until_ready())
    cluster.until("asleep", lambda: sum(job.succeeded for job in cluster.jobs()) == 2, step=0.5)
    cluster.run(2)
    cluster.kill_operator()
    cluster.press_power_button()
    cluster.run(15)
    restart_in_dry_run(cluster)
    cluster.run(1)
    assert "leave machine m on" in dry_run_message(cluster, cluster.slot())


def test_dry_run_reports_no_shutdown_of_lost_machine(cluster):
    restart_in_normal_mode(cluster)
    claim = start_claim(cluster)
    cluster.press_power_button()
    RequestHook(cluster, lambda _method, _target, body: b'"failed"' in body, kills_operator=True)
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", step=60)
    restart_in_dry_run(cluster)
    cluster.run(1)
    assert dry_run_message(cluster, cluster.slot()) == ""
