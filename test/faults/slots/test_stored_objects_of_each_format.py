"""Converts the objects that each release really wrote. `make test-upgrade RECORD=FORMAT` records them."""

import contextlib
import json
from datetime import datetime, timedelta
from pathlib import Path

import pytest

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_OVERRIDE, ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_api.v2alpha1.history import History
from homelab_autoscaler.controllers import conversion
from homelab_autoscaler.formats.conversions import convert_group, convert_machine
from homelab_autoscaler.formats.stored import StoredMachine, annotations_of
from homelab_autoscaler.formats.version import FORMAT, is_current
from homelab_autoscaler.history.update import current_history
from homelab_autoscaler.runtime import ForbiddenError
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.boot.record import Origin
from homelab_autoscaler.slot.device_conflicts import find_former_conflict
from homelab_autoscaler.slot.power_test import has_passed_test
from homelab_autoscaler.slot.record import record_types
from homelab_autoscaler.slot.remembered_node import RememberedNode, StorageReason
from homelab_autoscaler.slot.requests import Mode, StoredRequests, current_mode
from homelab_autoscaler.slot.serial_boots import SerialBoots
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress
from homelab_autoscaler.slot.unreadable import why_unreadable
from homelab_autoscaler.views.energy import EnergyPeriod, slot_energy
from kube_sandbox.apiserver.store import Key

STORED = Path(__file__).parents[2] / "upgrade" / "stored"
KNOWN_KEYS = {*record_types(), *(value for key, value in vars(names).items() if key.startswith("ANNOTATION_"))}


class Recording:
    """The objects of one release, and the result of converting them."""

    def __init__(self, number):
        body = json.loads((STORED / f"format-{number}.json").read_text())
        self.number, self.items = number, body["items"]
        self.now = datetime.fromisoformat(body["capturedAt"]).replace(microsecond=0)
        slots = self.of(Node)
        self.old = {slot["metadata"]["name"]: self._machine(slot) for slot in slots}
        self.new = {name: convert_machine(machine, self.now) for name, machine in self.old.items()}
        self.groups = {
            group["metadata"]["name"]: convert_group(group, [m.slot for m in self.old.values() if m.group is group])
            for group in self.of(Group)
        }

    def of(self, kind):
        info = kind.resource
        return [obj for obj in self.items if (obj["apiVersion"], obj["kind"]) == (info.api_version, info.kind)]

    def _machine(self, slot):
        def related(kind):
            return [obj for obj in self.of(kind) if obj["spec"]["slotRef"]["name"] == slot["metadata"]["name"]]

        def named(objects, name):
            return next((obj for obj in objects if obj["metadata"]["name"] == name), {})

        group = named(self.of(Group), slot["metadata"]["labels"][names.LABEL_GROUP])
        node = named((obj for obj in self.items if obj["apiVersion"] == "v1"), slot["spec"].get("kubernetesNodeName"))
        return StoredMachine(slot, related(NodeClaim), related(ScheduledMachine), group, node)

    def slot(self, name):
        return Node.from_json(self.new[name].slot)


@pytest.fixture(scope="module", params=range(1, FORMAT), ids="format-{}".format)
def recording(request):
    return Recording(request.param)


def test_every_object_is_read_whole(recording):
    objects = [Group.from_json(group) for group in recording.groups.values()]
    for name, machine in recording.new.items():
        assert is_current(recording.slot(name))
        objects += [recording.slot(name), *map(NodeClaim.from_json, machine.claims)]
    for obj in objects:
        assert (why_unreadable(obj), obj.spec.unsupported_reason) == ("", "")
        assert {key for key in obj.metadata.annotations if key.startswith(names.GROUP)} <= KNOWN_KEYS, obj.name
        assert not [path for record in record_types().values() for path in record.unknown_keys(obj)], obj.name
        assert f"{names.GROUP}/group" not in obj.metadata.finalizers


def test_histories_and_specs_are_intact(recording):
    for name, old in recording.old.items():
        before, after = old.slot["status"], recording.slot(name).status
        times = [datetime.fromisoformat(entry["at"]) for entry in before["displayStatusHistory"]]
        assert [entry.at for entry in after.display_status_history] == times
        assert len(after.recent_transitions) == len(before["recentTransitions"])
        assert recording.new[name].slot["status"].get("energy") == before.get("energy")
        assert recording.new[name].slot["spec"] == old.slot["spec"]


def test_first_history_has_all_energy_and_each_boot_of_the_status(recording):
    lag = timedelta(seconds=2)
    for name in recording.new:
        slot = recording.slot(name)
        history = current_history(History(), slot, None, recording.now)
        usage = slot_energy(slot, None, recording.now).periods[EnergyPeriod.MONTH]
        assert sum(month.on_seconds for month in history.months) == round((usage.on_hours or 0) * 3600), name
        assert sum(month.joules for month in history.months) == pytest.approx((usage.kwh or 0) * 3.6e6, abs=1), name
        for change in slot.status.display_status_history:
            is_in_boot = any(row.start - lag <= change.at <= (row.until or change.at) + lag for row in history.boots)
            assert is_in_boot or change.to != "On", (name, change)


def test_each_mode_keeps_its_end(recording):
    _, end = current_mode(recording.slot("off-until"), recording.now)
    expected = {
        **dict.fromkeys(("on", "shed-on", "booting", "on-outside-window"), (Mode.ON, None)),
        **dict.fromkeys(("on-until", "shed-on-until", "on-by-pool"), (Mode.ON, end)),
        **dict.fromkeys(("off", "standalone-in-use"), (Mode.OFF, None)),
        **dict.fromkeys(("adopted", "untested", "keep-for", "scheduled", "draining", "host"), (Mode.AUTO, None)),
    }
    assert end > recording.now
    assert {name: current_mode(recording.slot(name), recording.now) for name in expected} == expected


def test_requests_and_facts_keep_their_meaning(recording):
    def slots_with(predicate):
        return {name for name in recording.new if predicate(recording.slot(name))}

    assert slots_with(lambda slot: StoredRequests.read(slot).untested) == {"untested"}
    assert slots_with(lambda slot: StoredRequests.read(slot).adopted) >= {"adopted", "shed-adopted"}
    assert slots_with(lambda slot: Boot.read(slot).was_shed) == {"shed-on", "shed-on-until", "shed-adopted"}
    assert Boot.read(recording.slot("adopted")).kept_since is None
    assert slots_with(has_passed_test) == {"tested"}
    assert slots_with(find_former_conflict) >= {"device-orphan"}
    assert RememberedNode.read(recording.slot("identity")).system_uuid
    for name in ("longhorn-off", "longhorn-stopping"):
        assert RememberedNode.read(recording.slot(name)).local_storage.reason is StorageReason.DRIVER


def test_boots_and_shutdowns_continue_where_they_were(recording):
    booting, kept = (Boot.read(recording.slot(name)) for name in ("booting", "keep-for"))
    assert booting.startup.claim_uid
    assert booting.startup.until > recording.now
    assert (kept.origin, kept.id) == (Origin.OUTSIDE, recording.old["keep-for"].node["status"]["nodeInfo"]["bootID"])
    assert kept.kept_since <= recording.now
    assert ShutdownProgress.read(recording.slot("draining")).drain_started_at < recording.now
    assert not Boot.read(recording.slot("draining")).command.may_take_effect
    assert Boot.read(recording.slot("shutdown-sent")).command.succeeded


def test_removed_fields_of_format_1_keep_their_effect():
    recording = Recording(1)
    paused = {name for name in recording.new if StoredRequests.read(recording.slot(name)).paused}
    assert paused == {"paused-off", "paused-on"}
    spaced = recording.old["spaced-waiting"].group["metadata"]["name"]
    assert {name for name, group in recording.groups.items() if SerialBoots.read(Group.from_json(group))} == {spaced}
    (old,), (new,) = recording.old["skip-until"].schedules, recording.new["skip-until"].schedules
    assert annotations_of(new)[ANNOTATION_OVERRIDE] == f"{old['status']['skipUntil']}/off"


def stored_parts(obj):
    return annotations_of(obj), obj["spec"], obj["status"]


@pytest.mark.slow
@pytest.mark.parametrize("number", range(1, FORMAT))
def test_conversion_that_is_interrupted_after_every_write_gives_the_same_result(cluster, number):
    recording = Recording(number)
    cluster.kill_operator()
    cluster.clock.skew = recording.now - cluster.time.now()
    for obj in recording.items:
        group, _, _ = obj["apiVersion"].rpartition("/")
        namespace = "lab" if "namespace" in obj["metadata"] else ""
        body = obj | {"metadata": obj["metadata"] | ({"namespace": namespace} if namespace else {})}
        cluster.plane.server.store.put(f"{group}/{obj['kind'].lower()}s", Key(namespace, obj["metadata"]["name"]), body)
    writes = []

    def allow_one_write(method, _target):
        writes.extend([method] if method != "GET" else [])
        return (403, b"{}") if len(writes) > 1 else None

    cluster.intercept_requests(allow_one_write)
    operator = cluster.start()
    for name, expected in recording.new.items():
        for _ in range(12):
            writes.clear()
            operator.sync_caches()
            with contextlib.suppress(ForbiddenError):
                conversion.convert_machine(operator.dependencies, operator.dependencies.snapshots.read("lab", name))
            if is_current(cluster.slot(name)):
                break
        for kind, objects in (
            (Node, [expected.slot]),
            (NodeClaim, expected.claims),
            (ScheduledMachine, expected.schedules),
        ):
            for obj in objects:
                assert stored_parts(cluster.client.get_json(kind, obj["metadata"]["name"], "lab")) == stored_parts(obj)
