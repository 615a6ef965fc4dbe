"""What version 0.4.0 stored keeps its effect on the machines. `test/upgrade` runs that version itself."""

import json
from datetime import timedelta

import pytest
from virtual.queries import is_off_and_idle

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_OVERRIDE, ScheduledMachine
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, DisplayStatus, Group, Node, SlotCondition
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.errors import ActionError, MachineSkippedError
from homelab_autoscaler.formats.version import is_current
from homelab_autoscaler.runtime import InvalidError, MergePatch
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.power_test import PowerTest
from homelab_autoscaler.slot.remembered_node import RememberedNode, StorageReason
from homelab_autoscaler.slot.requests import Mode, current_mode
from homelab_autoscaler.slot.serial_boots import SerialBoots

ALL_DAY = {"windows": [{"from": "08:00", "to": "20:00"}]}
LONGHORN = {"reason": "StorageDriver", "detail": "it runs the driver driver.longhorn.io"}


def store_in_format_1(cluster, records, machine="m", *, keep=("remembered-node", "shutdown-sequence")):
    """Stop the operator, and replace the slot's records."""
    cluster.kill_operator()
    slot = cluster.slot(machine)
    removed = {key: None for key in slot.metadata.annotations if key.partition("/")[2] not in keep}
    texts = {name: value if isinstance(value, str) else json.dumps(value) for name, value in records.items()}
    cluster.annotate(slot, removed | {f"{names.GROUP}/{name}": text for name, text in texts.items()})


def in_minutes(cluster, minutes):
    return format_time(cluster.clock.now().replace(microsecond=0) + timedelta(minutes=minutes))


def alice(cluster):
    return Actor(cluster.client, cluster.clock, "alice")


@pytest.mark.parametrize("form", ["{until}", '{{"by":"bob","until":"{until}"}}'], ids=["time", "record"])
def test_kept_off_machine_stays_off_in_an_open_window_until_the_same_end(cluster, form):
    cluster.add_machine(boot_seconds=3)
    store_in_format_1(cluster, {"keep-off": form.format(until=in_minutes(cluster, 5))})
    cluster.apply_schedule(schedule=ALL_DAY)
    cluster.start()
    cluster.run(290)
    assert cluster.commands() == []
    cluster.until("on", lambda: cluster.commands() == ["on"], within=30)


def test_command_does_not_change_a_slot_that_is_not_converted_yet(cluster):
    cluster.add_machine()
    store_in_format_1(cluster, {"keep-off": "true"})
    with pytest.raises(ActionError, match="Upgrade the operator"):
        modes.set_auto(alice(cluster), cluster.slot())


@pytest.mark.parametrize("is_on", [False, True], ids=["off and requested", "on and not requested"])
def test_paused_slot_gets_no_command_until_a_user_sets_its_mode(cluster, is_on):
    cluster.add_machine(on=is_on, boot_seconds=3, slot={"paused": True})
    cluster.apply_schedule(schedule={"windows": [{"from": "01:00", "to": "02:00"}]} if is_on else ALL_DAY)
    cluster.run(5)
    with pytest.raises(MachineSkippedError, match="is paused"):
        modes.set_on(alice(cluster), cluster.slot(), None, for_pool=True)
    cluster.run(900)
    assert cluster.commands() == []
    assert "until you set its mode" in cluster.condition(cluster.slot(), SlotCondition.NEEDS_HUMAN).message
    modes.set_auto(alice(cluster), cluster.slot())
    cluster.restart()
    cluster.until("command", lambda: cluster.commands() == ["off" if is_on else "on"], within=900)


@pytest.mark.parametrize(("kind", "spec"), [(Node, {"paused": True}), (Group, {"bootSpacing": "30s"})])
def test_retired_field_cannot_be_set_on_an_existing_object(cluster, kind, spec):
    cluster.add_machine("pool")
    with pytest.raises(InvalidError, match="is retired"):
        cluster.client.patch(kind, "pool", "lab", MergePatch({"spec": spec}))


def boot_together(cluster, machines):
    """Request the machines. Return how many get a power-on before the first is ready."""
    for machine in machines:
        modes.set_on(alice(cluster), cluster.slot(machine), None)
    cluster.run(40)
    started = sum(cluster.power(machine) != "off" for machine in machines)
    cluster.until("on", lambda: all(cluster.slot(m).status.display_status is DisplayStatus.ON for m in machines))
    return started


@pytest.mark.matrix
@pytest.mark.slow
@pytest.mark.parametrize("circuit", [None, {"name": "desk", "maxBooting": 2}], ids=["no circuit", "earlier circuit"])
def test_pool_with_boot_spacing_boots_one_machine_at_a_time_until_its_slots_get_a_circuit(cluster, circuit):
    cluster.kill_operator()
    cluster.apply_group("rack", bootSpacing="30s")
    for machine in "abcd":
        cluster.add_machine(machine, group="rack", slot={"circuit": circuit})
    cluster.start()
    assert boot_together(cluster, "ab") == 1
    for machine in "cd":
        cluster.client.patch(Node, machine, "lab", MergePatch({"spec": {"circuit": {"name": "new", "maxBooting": 2}}}))
    assert boot_together(cluster, "cd") == 2


def test_boot_limit_does_not_return_after_a_user_has_removed_it(cluster):
    cluster.apply_group("rack", bootSpacing="30s")
    cluster.run(5)
    assert SerialBoots.read(cluster.get(Group, "rack")) is not None
    cluster.annotate(cluster.get(Group, "rack"), {SerialBoots.annotation: None})
    cluster.restart()
    cluster.run(5)
    assert SerialBoots.read(cluster.get(Group, "rack")) is None


def test_skipped_window_wakes_the_machine_at_the_same_time(cluster):
    cluster.add_machine(boot_seconds=3)
    store_in_format_1(cluster, {})
    cluster.apply_schedule(schedule=ALL_DAY)
    skip = MergePatch({"status": {"skipUntil": in_minutes(cluster, 5)}})
    cluster.client.patch(ScheduledMachine, "hours", "lab", skip, subresource="status")
    cluster.start()
    cluster.run(290)
    assert cluster.commands() == []
    cluster.until("on", lambda: cluster.commands() == ["on"], within=30)


@pytest.mark.parametrize(("reason", "skips"), [("DeletedByHand", True), ("NodeDeleted", True), ("Expired", False)])
def test_window_is_skipped_if_its_claim_was_deleted_while_the_old_operator_was_down(cluster, reason, skips):
    cluster.add_machine(boot_seconds=3)
    cluster.apply_schedule(schedule=ALL_DAY)
    cluster.until("on", lambda: cluster.slot().status.display_status is DisplayStatus.ON)
    (claim,) = cluster.claims()
    power_on = {"state": "OnByOperator", "since": in_minutes(cluster, 0)}
    store_in_format_1(cluster, {"power-on-record": power_on, "pending-shutdown": {"claimUid": claim.uid}})
    cluster.delete_claim(claim, reason)
    cluster.start()
    cluster.run(120)
    assert cluster.commands() == (["on", "off"] if skips else ["on"])
    override = cluster.scheduled_machine().metadata.annotations.get(ANNOTATION_OVERRIDE)
    assert override == ("2026-03-04T20:00:00Z/off" if skips else None)


@pytest.mark.parametrize(
    "restores", [{"untested": True}, {"previousClaimSource": "Adopt"}], ids=["untested", "adopted"]
)
def test_machine_that_a_running_power_test_has_powered_off_boots_and_stays_on(cluster, restores):
    cluster.add_machine(boot_seconds=20)
    store_in_format_1(cluster, {"power-test": {"until": in_minutes(cluster, 55), **restores}})
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: in_minutes(cluster, 1)})  # Delays the boot.
    cluster.start()
    cluster.until("converted", lambda: is_current(cluster.slot()))
    last_write_of_the_command = json.dumps({"until": in_minutes(cluster, 0), **restores})
    cluster.annotate(cluster.slot(), {PowerTest.annotation: last_write_of_the_command})
    cluster.run(1000)
    assert (cluster.commands(), cluster.slot().status.display_status) == (["on"], DisplayStatus.ON)
    assert current_mode(cluster.slot(), cluster.clock.now()) == (Mode.AUTO, None)


@pytest.mark.slow
def test_running_keep_for_ends_at_the_same_time(cluster):
    cluster.apply_group(manualPowerOn={"keepFor": "30m"})
    cluster.add_machine(on=True, create_slot=False)
    cluster.run(60)
    cluster.kill_operator()
    cluster.client.create_json(Node, cluster.slot_body("m"), "lab")
    cluster.run(1200)
    store_in_format_1(cluster, {"power-on-record": {"state": "OnByUser", "since": in_minutes(cluster, -20)}})
    cluster.start()
    cluster.run(590)
    assert cluster.commands() == []
    cluster.until("off", lambda: cluster.commands() == ["off"], within=60)


@pytest.mark.slow
def test_records_that_version_0_5_has_ignored_do_not_change_its_mode_but_keep_the_node(cluster):
    cluster.add_machine(boot_seconds=3)
    claim = cluster.claim_and_wait_until_ready()
    leftovers = {"keep-off": "true", "power-on-record": {"state": "ShutDown"}, "local-storage": LONGHORN}
    store_in_format_1(cluster, leftovers, keep=("boot", "remembered-node"))
    cluster.start()
    cluster.run(60)
    assert current_mode(cluster.slot(), cluster.clock.now()) == (Mode.AUTO, None)
    assert (cluster.phase(claim), cluster.commands()) == ("ready", ["on"])
    assert RememberedNode.read(cluster.slot()).local_storage.reason is StorageReason.DRIVER
    cluster.delete_claim(claim)
    cluster.until("off and idle", lambda: is_off_and_idle(cluster, expect_node_deleted=False))
    cluster.run(300)
    assert cluster.node() is not None


def test_keep_off_outlasts_a_conversion_with_a_clock_that_is_ahead(cluster):
    cluster.add_machine()
    store_in_format_1(cluster, {"keep-off": in_minutes(cluster, 30)})
    cluster.clock.skew = timedelta(hours=1)
    cluster.start()
    cluster.run(5)
    assert current_mode(cluster.slot(), cluster.time.now())[0] is Mode.OFF


def test_skip_does_not_shorten_an_override(cluster):
    cluster.add_machine()
    store_in_format_1(cluster, {})
    cluster.apply_schedule(schedule=ALL_DAY)
    cluster.annotate(cluster.scheduled_machine(), {ANNOTATION_OVERRIDE: f"{in_minutes(cluster, 60)}/off"})
    skip = MergePatch({"status": {"skipUntil": in_minutes(cluster, 1)}})
    cluster.client.patch(ScheduledMachine, "hours", "lab", skip, subresource="status")
    cluster.start()
    cluster.run(120)
    assert cluster.commands() == []


@pytest.mark.slow
@pytest.mark.parametrize("is_exempt", [False, True])
def test_claim_still_ends_with_the_window_unless_it_was_exempt(cluster, is_exempt):
    cluster.add_machine(boot_seconds=3)
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "09:05"}]}, mode="OnDemand")
    claim = cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    power_on = {"state": "OnByOperator", "since": in_minutes(cluster, 0)}
    store_in_format_1(cluster, {"power-on-record": power_on, "pending-shutdown": {"claimUid": claim.uid}})
    exemption = {"5spot.finos.org/outside-window": "true"} if is_exempt else {}
    cluster.annotate(claim, {f"{names.GROUP}/request-id": "1f", **exemption})
    cluster.start()
    cluster.advance_to("09:04")
    assert cluster.commands() == ["on"]
    cluster.advance_to("09:15")
    assert cluster.commands() == (["on"] if is_exempt else ["on", "off"])


@pytest.mark.parametrize("is_exempt", [False, True])
def test_claim_that_a_power_cut_ended_wakes_the_machine_in_a_closed_window_only_if_it_was_exempt(cluster, is_exempt):
    cluster.add_machine()
    cluster.apply_schedule(schedule={"windows": [{"from": "01:00", "to": "02:00"}]})
    cluster.run(5)
    shed = {"claimUid": "gone", "call": "Manual", "expiresAt": None, "outsideWindow": is_exempt}
    store_in_format_1(cluster, {"shed-claim": shed})
    cluster.start()
    cluster.run(30)
    assert cluster.commands() == (["on"] if is_exempt else [])
