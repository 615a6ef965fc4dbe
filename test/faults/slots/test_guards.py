"""Every guard has a scenario that fails without it, and a new guard needs no other change to be reported."""

from contextlib import nullcontext
from dataclasses import replace
from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.drivers import redfish_slot_spec
from virtual.queries import job_commands
from virtual.request_hooks import RequestHook, is_job_creation

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Group, NodeClaim, NodeReclaim
from homelab_autoscaler.cli.commands import explain as cli_explain
from homelab_autoscaler.lifecycle import guards
from homelab_autoscaler.lifecycle.guard_types import Blocked
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.views.detail import MachineDetailReader
from homelab_autoscaler.views.machine import find_machine
from homelab_autoscaler.views.snapshot import read_pool_snapshot
from kube_sandbox.apiserver import Fault

pytestmark = pytest.mark.faults

GUARD_LISTS = {"startup": "STARTUP_GUARDS", "shutdown": "SHUTDOWN_GUARDS"}
HARDWARE_IDS = ("aaaaaaaa-1111-2222-3333-444444444444", "a" * 31 + "1")
FAST = {"boot_seconds": 2, "stop_seconds": 1}
WORKSTATION = {"killIfCommands": ["game"]}


def restart_with(cluster, *, dry_run=False, **settings):
    cluster.kill()
    cluster.settings = cluster.settings.model_copy(update=settings)
    cluster.assembly = replace(cluster.assembly, dry_run=dry_run)
    cluster.start()


def prepare(cluster, kind, **machine):
    """Add machine m. Return a function that requests its startup or its shutdown."""
    cluster.machine(**FAST, **machine)
    if kind == "startup":
        return cluster.claim
    claim = cluster.ready()
    return lambda: cluster.delete_claim(claim)


def job_writes(cluster, kind):
    return [write for write in cluster.writes() if write.resource == "jobs" and kind in write.name and write.after]


def created_jobs(cluster, kind):
    return [write.name for write in job_writes(cluster, kind) if write.verb == "create"]


def unsuspended_jobs(cluster, kind):
    """Return the names of the Jobs that were ever unsuspended, including those that were deleted right away."""
    return {write.name for write in job_writes(cluster, kind) if not write.after["spec"].get("suspend")}


def sets_phase_booting(_method, target, body):
    return "/nodeclaims/" in target and b'"booting"' in body


def expect_uncached_check_to_block(cluster, kind, request, change):
    """Make the change just before the uncached check, so that only that check can notice it."""
    hook = RequestHook(cluster, sets_phase_booting if kind == "startup" else is_job_creation, action=change)
    request()
    cluster.run(3)
    assert hook.triggered
    assert created_jobs(cluster, kind)[0] not in unsuspended_jobs(cluster, kind)


def waiting(cluster, obj):
    condition = cluster.condition(obj, "Waiting")
    return f"{condition.reason}: {condition.message}" if condition else ""


def in_seconds(cluster, seconds):
    return format_time(cluster.time.now() + timedelta(seconds=seconds))


def freeze_pool(cluster):
    cluster.annotate(cluster.get(Group, "pool"), {names.ANNOTATION_FREEZE: in_seconds(cluster, 3600)})


def patch_claim(cluster, body, **options):
    cluster.client.patch(NodeClaim, cluster.claims()[0].name, NAMESPACE, MergePatch(body), **options)


def label_node(cluster, key, value):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"labels": {key: value}}}))


def reclaimed(cluster, kind):
    """Without this guard, `no_longer_requested` blocks the Job too, but the event does not name the cause."""
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "reason": "game"}}
    request = prepare(cluster, kind, slot=WORKSTATION)
    expect_uncached_check_to_block(
        cluster, kind, request, lambda: cluster.client.create_json(NodeReclaim, body, NAMESPACE)
    )
    assert any("owner" in event.message for event in cluster.reported if event.reason.endswith("Deferred"))


def invalid_slot(cluster, kind):
    def give_node_to_another_namespace():
        if cluster.node() is None:
            cluster.client.create_json(CoreNode, {"metadata": {"name": "node-m"}}, None)
        label_node(cluster, names.LABEL_NAMESPACE, "other")

    expect_uncached_check_to_block(cluster, kind, prepare(cluster, kind), give_node_to_another_namespace)


def no_longer_requested(cluster, kind):
    def reverse_request():
        cluster.delete_claim(cluster.claims()[0]) if kind == "startup" else cluster.create_manual_claim("newer")

    expect_uncached_check_to_block(cluster, kind, prepare(cluster, kind), reverse_request)


def frozen(cluster, kind):
    expect_uncached_check_to_block(cluster, kind, prepare(cluster, kind), lambda: freeze_pool(cluster))


def api_denied(cluster, kind):
    request = prepare(cluster, kind)
    denial = Fault(kind="error", code=403, verb="create", resource="/pods", subresource="", message="exceeded quota")
    cluster.plane.server.faults.add(denial)
    request()
    cluster.until(
        "the Job is deleted",
        lambda: any(w.verb == "delete" for w in cluster.writes() if w.resource == "jobs"),
        within=60,
    )
    cluster.run(2)
    assert len(created_jobs(cluster, kind)) == 1


def locked(cluster, kind):
    """A real run also fails to acquire the lock. Dry run acquires nothing, so it relies on the guard."""
    request = prepare(cluster, kind)
    restart_with(cluster, dry_run=True)
    lock = {
        names.ANNOTATION_LOCK: "firmware-update",
        names.ANNOTATION_LOCK_OWNER: "another-tool",
        names.ANNOTATION_LOCK_TIMESTAMP: in_seconds(cluster, 0),
        names.ANNOTATION_LOCK_TIMEOUT: "300",
    }
    cluster.annotate(cluster.slot(), lock)
    request()
    cluster.run(2)
    assert "another-tool" in waiting(cluster, cluster.slot())


def device_cooling_down(cluster, kind):
    request = prepare(cluster, kind, slot=redfish_slot_spec("m"))
    cluster.machine("n", slot=redfish_slot_spec("n"))
    other = cluster.claim("n")
    cluster.until("the other Job ends", lambda: any(job.finished for job in cluster.jobs() if other.name in job.name))
    before = unsuspended_jobs(cluster, kind)
    request()
    cluster.run(2)
    assert unsuspended_jobs(cluster, kind) == before
    cluster.until("the pause ends", lambda: unsuspended_jobs(cluster, kind) != before, within=10)


def claim_expired(cluster, kind):
    cluster.machine()
    expect_uncached_check_to_block(
        cluster,
        kind,
        lambda: cluster.claim(call=Call.MANUAL, expires_at=cluster.time.now() + timedelta(hours=1)),
        lambda: patch_claim(cluster, {"spec": {"expiresAt": in_seconds(cluster, -1)}}),
    )


def claim_not_admitted(cluster, kind):
    status = {"status": {"attempt": cluster.settings.max_attempts + 1}}
    request = prepare(cluster, kind)
    expect_uncached_check_to_block(cluster, kind, request, lambda: patch_claim(cluster, status, subresource="status"))


def schedule_closed(cluster, kind):
    """When the window closes, each released claim frees the circuit for a machine whose claim is not released yet."""
    for name in "abcd":
        cluster.machine(name, slot={"circuit": {"name": "garage", "maxBooting": 1}}, boot_seconds=80)
        cluster.schedule(name, name, schedule={"windows": [{"from": "08:00", "to": "09:01"}]})
    cluster.advance_to("09:01")
    cluster.run(20)
    assert len(unsuspended_jobs(cluster, kind)) == 1


def node_renamed(cluster, kind):
    cluster.ready(cluster.machine(says=HARDWARE_IDS, **FAST))
    cluster.rename_node("m", "node-new")
    cluster.call_in_loop(cluster.at("m").reboot)
    cluster.until("the old Node is not Ready", lambda: cluster.node().condition("Ready").status == "Unknown", within=90)
    cluster.create_manual_claim("newer")
    cluster.run(5)
    assert len(created_jobs(cluster, kind)) == 1


def startup_throttled(cluster, kind):
    for name in "ab":
        cluster.claim(cluster.machine(name, slot={"circuit": {"name": "garage", "maxBooting": 1}}))
    cluster.run(3)
    assert len(unsuspended_jobs(cluster, kind)) == 1


def adoptable(cluster, _kind):
    cluster.group(adoptRunningMachines=True)
    cluster.machine(on=True, **FAST)
    cluster.run(10)
    assert [claim.spec.call for claim in cluster.claims()] == [Call.ADOPT]


def never_used(cluster, kind):
    cluster.machine(on=True, **FAST)
    cluster.run(20)
    assert created_jobs(cluster, kind) == []


def expect_running_machine_to_stay_on(cluster, **machine):
    cluster.machine(on=True, **FAST, **machine)
    cluster.run(cluster.settings.never_used_wait + 10)
    assert created_jobs(cluster, "shutdown") == []


def powered_on_by_owner(cluster, _kind):
    expect_running_machine_to_stay_on(cluster, slot=WORKSTATION)


def mass_failure(cluster, _kind):
    claims = [cluster.claim(cluster.machine(name, **FAST)) for name in "abc"]
    cluster.until("ready", lambda: all(cluster.phase(claim) == "ready" for claim in claims))
    for name in "abc":
        cluster.call_in_loop(cluster.at(name).cut_power)
    cluster.until("suspect", lambda: cluster.condition(cluster.get(Group, "pool"), "PoolSuspect"), step=10)
    expect_running_machine_to_stay_on(cluster)


def return_grace(cluster, kind):
    cluster.machine(on=True, **FAST)
    cluster.annotate(cluster.slot(), {names.ANNOTATION_RETURN_UNTIL: in_seconds(cluster, 300)})
    cluster.run(cluster.settings.never_used_wait + 10)
    assert created_jobs(cluster, kind) == []


def never_booted(cluster, kind):
    restart_with(cluster, off_settle=5)
    cluster.machine(slot=redfish_slot_spec("m"), dead=True)
    cluster.script("off", "m", sends=0, code=15, seconds=2, says="unreachable")
    claim = cluster.claim()
    cluster.until("the startup Job ends", lambda: any(job.finished for job in cluster.jobs()))
    cluster.delete_claim(claim)
    cluster.until("the shutdown Job runs", lambda: unsuspended_jobs(cluster, kind), step=0.1, within=10)
    # Keep the claim from ending, as a slow claim controller would.
    cluster.intercept_requests(
        lambda method, target: (503, b"{}") if method == "PATCH" and "/nodeclaims/" in target else None
    )
    cluster.run(20)
    assert len(created_jobs(cluster, kind)) == 1


def wrong_machine(cluster, kind):
    cluster.ready(cluster.machine("b", says=HARDWARE_IDS, **FAST))
    cluster.machine()
    cluster.rename_node("b", "node-m")
    cluster.call_in_loop(cluster.at("b").reboot)
    cluster.until("WrongMachine", lambda: cluster.condition(cluster.slot(), "WrongMachine"), within=120)
    cluster.run(5)
    assert created_jobs(cluster, kind) == []
    assert cluster.condition(cluster.slot(), "NeedsHuman")


def protected_node(cluster, kind):
    request = prepare(cluster, kind)
    label_node(cluster, "node-role.kubernetes.io/control-plane", "")
    request()
    cluster.run(3)
    assert created_jobs(cluster, kind) == []


def flapping(cluster, kind):
    restart_with(cluster, flapping_limit=1, off_settle=60)
    prepare(cluster, kind)()
    cluster.until("the claim is gone", lambda: not cluster.claims(), step=5)
    cluster.delete_claim(cluster.ready())
    cluster.run(cluster.settings.off_settle + 5)
    assert job_commands(cluster) == ["on", "off", "on"]


def attempts_exhausted(cluster, kind):
    restart_with(cluster, max_attempts=1, off_settle=5)
    cluster.script("off", "m", sends=0, code=1)
    prepare(cluster, kind)()
    cluster.run(30)
    assert len(created_jobs(cluster, kind)) == 1


SCENARIOS = {
    guards.reclaimed: reclaimed,
    guards.invalid_slot: invalid_slot,
    guards.no_longer_requested: no_longer_requested,
    guards.frozen: frozen,
    guards.api_denied: api_denied,
    guards.locked: locked,
    guards.device_cooling_down: device_cooling_down,
    guards.claim_expired: claim_expired,
    guards.claim_not_admitted: claim_not_admitted,
    guards.schedule_closed: schedule_closed,
    guards.node_renamed: node_renamed,
    guards.startup_throttled: startup_throttled,
    guards.adoptable: adoptable,
    guards.never_used: never_used,
    guards.powered_on_by_owner: powered_on_by_owner,
    guards.mass_failure: mass_failure,
    guards.return_grace: return_grace,
    guards.never_booted: never_booted,
    guards.wrong_machine: wrong_machine,
    guards.protected_node: protected_node,
    guards.flapping: flapping,
    guards.attempts_exhausted: attempts_exhausted,
}
"""A scenario takes a cluster and "startup" or "shutdown". It runs once for each list that contains its guard."""

LIST_ENTRIES = [
    pytest.param(kind, guard, id=f"{kind}-{guard.__name__}")
    for kind, name in GUARD_LISTS.items()
    for guard in getattr(guards, name)
]


def run_scenario(scenario, kind):
    with VirtualCluster() as cluster:
        cluster.start()
        scenario(cluster, kind)


@pytest.mark.requirement("CHANGE-16")
def test_every_guard_has_scenario():
    assert set(SCENARIOS) == {*guards.STARTUP_GUARDS, *guards.SHUTDOWN_GUARDS}


@pytest.mark.parametrize(("kind", "guard"), LIST_ENTRIES)
def test_scenario_passes_with_all_guards(kind, guard):
    run_scenario(SCENARIOS[guard], kind)


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "guard"), LIST_ENTRIES)
def test_scenario_fails_without_its_guard(kind, guard, monkeypatch):
    scenario, name = SCENARIOS[guard], GUARD_LISTS[kind]
    monkeypatch.setattr(guards, name, tuple(other for other in getattr(guards, name) if other is not guard))
    with pytest.raises(AssertionError):
        run_scenario(scenario, kind)


def on_battery(inputs):
    """An example of a new guard."""
    is_on_battery = "example.org/on-battery" in inputs.snapshot.slot.metadata.annotations
    return Blocked("OnBattery", "the UPS is on battery") if is_on_battery else None


def set_on_battery(cluster, value="true"):
    cluster.annotate(cluster.slot(), {"example.org/on-battery": value})


@pytest.fixture(params=GUARD_LISTS)
def kind(request, monkeypatch):
    """The operation whose list has `on_battery` as an additional guard."""
    name = GUARD_LISTS[request.param]
    monkeypatch.setattr(guards, name, (*getattr(guards, name), on_battery))
    return request.param


@pytest.mark.requirement("CHANGE-16")
def test_new_guard_is_shown_in_conditions_explain_web_ui_and_dry_run(cluster, kind, monkeypatch, capsys):
    request = prepare(cluster, kind)
    set_on_battery(cluster)
    request()
    cluster.run(3)
    assert created_jobs(cluster, kind) == []
    assert waiting(cluster, cluster.slot()) == "OnBattery: the UPS is on battery"
    assert waiting(cluster, cluster.claims()[0]) == "OnBattery: the UPS is on battery"

    monkeypatch.setenv("COLUMNS", "200")
    monkeypatch.setattr(cli_explain, "connected", lambda *_: nullcontext((cluster.client, NAMESPACE, cluster.clock)))
    cli_explain.explain("m")
    assert "is blocked: the UPS is on battery" in capsys.readouterr().out

    pool = replace(read_pool_snapshot(cluster.client, NAMESPACE, cluster.clock), unread=frozenset())
    reader = MachineDetailReader(cluster.client, cluster.clock, cluster.settings, ScheduleStateCache(), ())
    facts = reader.read(find_machine(pool, NAMESPACE, "m"), pool).facts
    assert any("is blocked: the UPS is on battery" in line.text for line in facts)

    restart_with(cluster, dry_run=True)
    cluster.run(2)
    assert "(but not yet: the UPS is on battery)" in waiting(cluster, cluster.slot())


def test_new_guard_blocks_uncached_check_until_it_passes(cluster, kind):
    expect_uncached_check_to_block(cluster, kind, prepare(cluster, kind), lambda: set_on_battery(cluster))
    assert unsuspended_jobs(cluster, kind) == set()
    set_on_battery(cluster, None)
    cluster.run(10)
    assert job_commands(cluster) == (["on"] if kind == "startup" else ["on", "off"])


def test_frozen_pool_adopts_running_workstation_afterwards_and_keeps_its_pods(cluster):
    cluster.group(adoptRunningMachines=True)
    freeze_pool(cluster)
    cluster.machine(on=True, slot=WORKSTATION, **FAST)
    cluster.until("the Node registers", cluster.node, within=10)
    cluster.pod("app")
    cluster.run(90)
    assert (cluster.get(NodeReclaim, "m"), cluster.claims()) == (None, [])
    cluster.annotate(cluster.get(Group, "pool"), {names.ANNOTATION_FREEZE: None})
    cluster.run(10)
    assert [claim.spec.call for claim in cluster.claims()] == [Call.ADOPT]
    assert [(pod.name, pod.deleting) for pod in cluster.pods()] == [("app", False)]


def test_dry_run_predicts_adoption_of_running_workstation(cluster):
    restart_with(cluster, dry_run=True)
    cluster.group(adoptRunningMachines=True)
    cluster.machine(on=True, slot=WORKSTATION, **FAST)
    cluster.run(10)
    assert "adoptRunningMachines" in waiting(cluster, cluster.slot())
    restart_with(cluster, dry_run=False)
    cluster.run(10)
    assert [claim.spec.call for claim in cluster.claims()] == [Call.ADOPT]
