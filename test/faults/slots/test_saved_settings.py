"""Modes, freezes and schedule overrides of objects that a GitOps tool prunes and creates again, or replaces."""

from contextlib import contextmanager
from datetime import datetime, timedelta

import pytest
from harness import gitops
from harness.faults import plans
from harness.faults.campaign import run_clean, run_plans
from harness.scenarios.gitops import GITOPS_SCENARIOS
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE
from virtual.operator import pause_watch_events

from homelab_api import names
from homelab_api.core import ConfigMap
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.actions import schedules
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.actions.script_requests import ScriptRequest
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.saved.entry import RETENTION, Subject
from homelab_autoscaler.slot.power_test import needs_retest, passed_test_annotation
from homelab_autoscaler.slot.requests import Mode, StoredRequests, current_mode

exhaustive = pytest.mark.exhaustive
DAY = RETENTION.total_seconds()


@pytest.fixture
def cluster(cluster):
    """The machine "m" is off."""
    cluster.add_machine(boot_seconds=10)
    cluster.run(5)
    return cluster


def run(cluster, command):
    output = run_cli(cluster, f"{command} -n {NAMESPACE}")
    assert "Error" not in output
    cluster.run(2)


def pool(cluster):
    return cluster.get(Group, "pool")


def mode(cluster):
    return current_mode(cluster.slot(), cluster.clock.now())[0]


def saved(cluster):
    return cluster.client.list(ConfigMap, NAMESPACE).items


def user(cluster):
    return Actor(cluster.client, cluster.clock, "alice")


def request_machine(cluster):
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "10:00"}]})


def prune(cluster, *objects):
    for obj in objects:
        gitops.prune(cluster.client, obj)
    cluster.until("they are gone", lambda: all(gitops.is_gone(cluster.client, obj) for obj in objects), within=60)


def recreate(cluster, *objects):
    prune(cluster, *objects)
    for obj in objects:
        gitops.create(cluster.client, obj)
        cluster.run(5)


def replace(cluster, *objects):
    for obj in objects:
        gitops.replace(cluster.client, obj)
    cluster.run(5)


@contextmanager
def operator_down(cluster):
    cluster.kill_operator()
    yield
    cluster.start()
    cluster.run(5)


both_ways = pytest.mark.parametrize("sync", [recreate, replace])


@both_ways
def test_off_survives_until_its_end(cluster, sync):
    run(cluster, "off m --for 4m")
    request_machine(cluster)
    sync(cluster, cluster.slot())
    cluster.run(180)
    assert (mode(cluster), cluster.commands()) == (Mode.OFF, [])
    cluster.until("the machine boots", lambda: cluster.commands() == ["on"], within=120)


@both_ways
def test_on_survives_until_its_end_and_is_not_turned_into_an_adoption(cluster, sync):
    run(cluster, "on m --for 6m --wait")
    sync(cluster, cluster.slot())
    cluster.run(240)
    assert (mode(cluster), cluster.commands(), cluster.node().spec.unschedulable) == (Mode.ON, ["on"], False)
    cluster.until("the machine powers off", lambda: cluster.commands() == ["on", "off"], within=240)


@pytest.mark.parametrize("order", [1, pytest.param(-1, marks=exhaustive)])
@both_ways
def test_freeze_and_mode_survive_when_pool_and_slot_are_synced_together(cluster, sync, order):
    run(cluster, "freeze pool --for 4m")
    run(cluster, "on m")
    sync(cluster, *(cluster.slot(), pool(cluster))[::order])
    cluster.run(180)
    assert cluster.commands() == []
    cluster.until("the machine boots", lambda: cluster.commands() == ["on"], within=120)


@both_ways
def test_skipped_window_stays_skipped(cluster, sync):
    cluster.apply_schedule(schedule={"windows": [{"from": "09:02", "to": "09:20"}]})
    cluster.run(2)
    schedules.skip(user(cluster), cluster.scheduled_machine())
    cluster.advance_to("09:03")
    sync(cluster, cluster.scheduled_machine())
    cluster.run(60)
    assert cluster.commands() == []


@pytest.mark.parametrize(
    ("before", "meanwhile", "expected"),
    [
        ("auto m", "off m", Mode.OFF),
        ("off m", "auto m", Mode.AUTO),
        pytest.param("off m", "on m", Mode.ON, marks=exhaustive),
        pytest.param("on m", "off m", Mode.OFF, marks=exhaustive),
    ],
)
@pytest.mark.parametrize("is_after_creation", [False, True])
def test_latest_command_wins_while_the_operator_is_down(cluster, before, meanwhile, expected, is_after_creation):
    run(cluster, before)
    slot = cluster.slot()
    if is_after_creation:
        prune(cluster, slot)
        with operator_down(cluster):
            gitops.create(cluster.client, slot)
            run(cluster, meanwhile)
    else:
        with operator_down(cluster):
            run(cluster, meanwhile)
            gitops.prune(cluster.client, slot)
        gitops.create(cluster.client, slot)
    cluster.run(5)
    assert (mode(cluster), StoredRequests.read(cluster.slot()).auto) == (expected, None)


@pytest.mark.parametrize("is_after_creation", [False, True])
def test_unfreeze_is_not_undone(cluster, is_after_creation):
    run(cluster, "freeze pool --for 1h")
    run(cluster, "on m")
    group = pool(cluster)
    with operator_down(cluster):
        if not is_after_creation:
            run(cluster, "unfreeze pool")
        gitops.prune(cluster.client, group)
    with operator_down(cluster):
        gitops.create(cluster.client, group)
        if is_after_creation:
            run(cluster, "unfreeze pool")
    cluster.until("the machine boots", lambda: cluster.commands() == ["on"], within=60)


def test_following_a_replaced_schedule_is_not_undone(cluster):
    cluster.apply_schedule(schedule={"windows": [{"from": "09:01", "to": "09:20"}]})
    cluster.run(2)
    schedules.skip(user(cluster), cluster.scheduled_machine())
    cluster.run(2)
    with operator_down(cluster):
        replace(cluster, cluster.scheduled_machine())
        schedules.follow(user(cluster), cluster.scheduled_machine())
    cluster.until("the machine boots", lambda: cluster.commands() == ["on"], within=120)


def test_deleting_the_claim_before_the_prune_ends_on(cluster):
    run(cluster, "on m --wait")
    slot = cluster.slot()
    with operator_down(cluster):
        cluster.client.delete(NodeClaim, cluster.claims()[0].name, NAMESPACE)
        cluster.run(2)
        gitops.prune(cluster.client, slot)
    gitops.create(cluster.client, slot)
    cluster.run(5)
    assert mode(cluster) is Mode.AUTO


def test_claim_that_is_deleted_with_its_slot_does_not_end_on(cluster):
    run(cluster, "on m --wait")
    slot = cluster.slot()
    with operator_down(cluster):
        gitops.prune(cluster.client, slot)
        cluster.client.delete(NodeClaim, cluster.claims()[0].name, NAMESPACE)
    gitops.create(cluster.client, slot)
    cluster.run(5)
    assert mode(cluster) is Mode.ON


@pytest.mark.parametrize(
    ("own", "expected"),
    [
        ('{"on":{}}', Mode.ON),
        pytest.param('{"untested":true}', Mode.OFF, marks=exhaustive),
        pytest.param('{"scripts":{"abcd":{}}}', Mode.OFF, marks=exhaustive),
    ],
)
def test_only_a_mode_in_the_manifest_replaces_the_saved_mode(cluster, own, expected):
    run(cluster, "off m")
    prune(cluster, slot := cluster.slot())
    gitops.create(cluster.client, slot, {StoredRequests.annotation: own})
    cluster.run(5)
    assert mode(cluster) is expected


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        ("off m", "on --pool pool", Mode.OFF),
        ("off --pool pool", "auto --pool pool", Mode.AUTO),
        pytest.param("off m", "auto --pool pool", Mode.OFF, marks=exhaustive),
        pytest.param("off --pool pool", "on --pool pool", Mode.OFF, marks=exhaustive),
        pytest.param("on m", "off --pool pool", Mode.ON, marks=exhaustive),
    ],
)
def test_command_for_the_pool_respects_the_saved_mode(cluster, before, after, expected):
    run(cluster, before)
    with operator_down(cluster):
        replace(cluster, cluster.slot())
        run(cluster, after)
    assert mode(cluster) is expected


@pytest.mark.parametrize(("command", "is_kept"), [("auto m", False), ("auto --pool pool", True)])
def test_only_auto_for_the_machine_ends_the_saved_wait_for_a_power_test(cluster, command, is_kept):
    cluster.annotate(cluster.slot(), StoredRequests(untested=True).to_annotation())
    cluster.run(2)
    with operator_down(cluster):
        replace(cluster, cluster.slot())
        run(cluster, command)
    assert StoredRequests.read(cluster.slot()).untested is is_kept


def test_startup_settings_that_change_with_the_sync_need_a_new_power_test(cluster):
    cluster.annotate(cluster.slot(), passed_test_annotation(cluster.slot()))
    cluster.run(2)
    prune(cluster, cluster.slot())
    cluster.client.create_json(Node, cluster.slot_body("m", startupPodSpec={"image": "typo"}), NAMESPACE)
    cluster.run(2)
    assert needs_retest(cluster.slot())


@pytest.mark.parametrize(
    "value", ['{"off":{"forcedAt":"2026-03-04T09:00:00Z","newer":1}}', '{"newer":1', '{"paused":true}']
)
def test_unknown_keys_a_damaged_value_and_a_pause_survive(cluster, value):
    with operator_down(cluster):
        cluster.annotate(cluster.slot(), {StoredRequests.annotation: value})
        gitops.prune(cluster.client, slot := cluster.slot())
    gitops.create(cluster.client, slot)
    request_machine(cluster)
    cluster.run(10)
    without_force = value.replace('"forcedAt":"2026-03-04T09:00:00Z",', "")
    assert (cluster.slot().metadata.annotations[StoredRequests.annotation], cluster.commands()) == (without_force, [])


def test_applied_claim_does_not_replace_the_saved_off(cluster):
    run(cluster, "off m")
    with operator_down(cluster):
        replace(cluster, cluster.slot())
        cluster.create_manual_claim("mine")
        ScriptRequest(user(cluster), cluster.slot()).renew()
    cluster.run(60)
    assert (mode(cluster), cluster.commands()) == (Mode.OFF, [])


def test_mode_that_ended_while_the_slot_was_gone_powers_nothing_on(cluster):
    run(cluster, "freeze pool --for 1m")
    run(cluster, "on m --for 1m")
    prune(cluster, slot := cluster.slot())
    cluster.run(90)
    gitops.create(cluster.client, slot)
    cluster.run(30)
    assert (mode(cluster), cluster.commands()) == (Mode.AUTO, [])


def test_forced_off_does_not_force_a_later_boot(cluster):
    run(cluster, "freeze pool --for 2m")
    cluster.press_power_button()
    cluster.until("the node is ready", cluster.node)
    run(cluster, "off m --force")
    prune(cluster, slot := cluster.slot())
    cluster.create_pod("database")
    cluster.create_pdb("database", {"app": "database"})
    gitops.create(cluster.client, slot)
    cluster.run(300)
    assert (mode(cluster), cluster.power()) == (Mode.OFF, "up")
    assert "database" in [pod.name for pod in cluster.pods()]


@both_ways
def test_running_script_keeps_its_machine_on(cluster, sync):
    script = ScriptRequest(user(cluster), cluster.slot())
    script.renew()
    cluster.until("ready", lambda: any(claim.phase == "ready" for claim in cluster.claims()))
    sync(cluster, cluster.slot())
    for attempt in range(40):
        try:
            script.renew()
        except ActionError:
            assert attempt == 0
        cluster.run(10)
    assert cluster.commands() == ["on"]
    script.finish()
    cluster.until("the machine powers off", lambda: cluster.commands() == ["on", "off"], within=180)


@pytest.mark.parametrize("request_name", ["untested", pytest.param("adopted", marks=exhaustive)])
@both_ways
def test_adoption_and_wait_for_a_power_test_survive(cluster, sync, request_name):
    cluster.apply_group(adoptRunningMachines=False)
    cluster.add_machine("new", on=True)
    cluster.annotate(cluster.slot("new"), StoredRequests(**{request_name: True}).to_annotation())
    cluster.run(30)
    sync(cluster, cluster.slot("new"))
    cluster.run(180)
    assert cluster.commands("new") == []


@pytest.mark.parametrize("stale_kind", [Node, Group, ScheduledMachine])
def test_stale_cache_does_not_boot_a_machine_whose_object_was_just_replaced(cluster, stale_kind):
    cluster.apply_schedule(schedule={"windows": [{"from": "09:01", "to": "09:20"}]})
    cluster.run(2)
    obj = {Node: cluster.slot(), Group: pool(cluster), ScheduledMachine: cluster.scheduled_machine()}[stale_kind]
    with pause_watch_events(cluster.operator, stale_kind):
        replace(cluster, obj)
        cluster.run(120)
        assert cluster.commands() == []
    cluster.until("the machine boots", lambda: cluster.commands() == ["on"], within=120)


def test_setting_survives_when_a_user_removes_the_finalizer_while_the_operator_is_down(cluster):
    run(cluster, "off m")
    slot = cluster.slot()
    with operator_down(cluster):
        cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"metadata": {"finalizers": None}}))
        recreate(cluster, slot)
    assert mode(cluster) is Mode.OFF


def age_entry(cluster, seconds):
    """Move the deletion into the past while the operator is down. Simulating a day of heartbeats takes long."""
    (entry,) = saved(cluster)
    deleted_at = datetime.fromisoformat(entry.data["deletedAt"]) - timedelta(seconds=seconds)
    cluster.client.patch(ConfigMap, entry.name, NAMESPACE, MergePatch({"data": {"deletedAt": deleted_at.isoformat()}}))


@pytest.mark.parametrize(("age", "expected"), [(DAY - 60, Mode.OFF), (DAY, Mode.AUTO)])
def test_setting_applies_to_a_slot_that_is_created_within_a_day(cluster, age, expected):
    run(cluster, "off m")
    prune(cluster, slot := cluster.slot())
    with operator_down(cluster):
        age_entry(cluster, age)
        gitops.create(cluster.client, slot)
        cluster.run(120)
    assert (mode(cluster), len(saved(cluster))) == (expected, expected is Mode.OFF)


@pytest.mark.parametrize("has_finalizer", [True, False])
def test_entry_is_deleted_a_day_after_its_object(cluster, has_finalizer):
    run(cluster, "off m")
    with operator_down(cluster):
        if not has_finalizer:
            cluster.client.patch(Node, "m", NAMESPACE, MergePatch({"metadata": {"finalizers": None}}))
        cluster.client.delete(Node, "m", NAMESPACE)
    with operator_down(cluster):
        age_entry(cluster, DAY - 60)
    assert saved(cluster)
    cluster.run(60)
    assert not saved(cluster)


def test_frozen_pool_without_slots_has_no_finalizer_that_blocks_an_uninstall(cluster):
    run(cluster, "freeze pool --for 1h")
    prune(cluster, cluster.slot())
    assert pool(cluster).metadata.finalizers == []
    recreate(cluster, pool(cluster))
    assert cluster.condition(pool(cluster), "Frozen").status == "True"


def test_idle_operator_writes_nothing_while_settings_are_saved(cluster):
    run(cluster, "off m")
    run(cluster, "freeze pool --for 1h")
    cluster.run(60)
    writes = cluster.operator.client.transport.writes
    writes.clear()
    cluster.run(660)
    assert writes == []


@pytest.mark.parametrize(
    ("kind", "change", "is_recreated", "problem"),
    [
        (Node, {"data": {"deletedAt": "soon"}}, True, "is damaged"),
        (Group, {"metadata": {"annotations": {names.ANNOTATION_FORMAT: "99"}}}, False, "Upgrade the operator"),
        pytest.param(Node, {"data": {"annotations": "[]"}}, False, "is damaged", marks=exhaustive),
        pytest.param(Group, {"data": {"name": "other"}}, True, "is damaged", marks=exhaustive),
    ],
)
def test_unusable_entry_freezes_its_machines_until_it_is_deleted(cluster, kind, change, is_recreated, problem):
    run(cluster, "off m --for 1m" if kind is Node else "freeze pool --for 1m")
    obj = cluster.slot() if kind is Node else pool(cluster)
    name = Subject.of(obj).config_map_name
    with operator_down(cluster):
        damaged = cluster.client.patch(ConfigMap, name, NAMESPACE, MergePatch(change))
        request_machine(cluster)
        cluster.run(60)
    if is_recreated:
        recreate(cluster, cluster.get(kind, obj.name))
    cluster.run(60)
    assert (cluster.commands(), cluster.get(ConfigMap, name)) == ([], damaged)
    message = cluster.condition(cluster.slot(), "NeedsHuman").message
    assert problem in message
    assert f"kubectl -n {NAMESPACE} delete configmap {name}" in message

    cluster.client.delete(ConfigMap, name, NAMESPACE)
    cluster.until("the machine boots", lambda: cluster.commands() == ["on"], within=90)


@exhaustive
@pytest.mark.timeout(300)
@pytest.mark.parametrize("name", [scenario.name for scenario in GITOPS_SCENARIOS])
def test_crash_at_a_write_of_the_saved_settings_changes_no_result(name):
    clean = run_clean(name)
    selected = [plan for plan in plans.kills({name: clean}) if "save" in str(plan) or "configmaps" in str(plan)]
    assert selected
    assert clean.problems == []
    assert [str(result) for result in run_plans(selected, clean) if result.problems] == []
