"""The state of the Home Assistant devices, and the flags of the command."""

import json
import re

import pytest
from harness.builders import Builders, timestamp_at

from homelab_autoscaler.cli.__main__ import main
from homelab_autoscaler.home_assistant.commands import Command, reject_action_on_all_switches
from homelab_autoscaler.home_assistant.devices import Control, DeviceReader, HomeAssistantDevice
from homelab_autoscaler.home_assistant.discovery import Topics, device_messages
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.requests import Off, On, StoredRequests, UserRequest
from homelab_autoscaler.views.snapshot import PoolSnapshot


def read(slot, *, at=0, reader=None, **objects):
    snapshot = PoolSnapshot(groups=(Builders.group(),), slots=(slot,), at=Builders.at(at), **objects)
    return (reader or DeviceReader(Settings(), list(Control))).read(snapshot)["machine_lab_worker-01"]


def test_ids_are_valid_in_discovery_topics_and_do_not_collide():
    long = "x" * 251
    places = [("a", "b.c"), ("a", "b-c"), ("a-b", "c"), ("a", "b.c.status"), ("a", f"{long}.a"), ("a", f"{long}-a")]
    slots = [Builders.slot(metadata={"namespace": namespace, "name": name}) for namespace, name in places]
    devices = [
        HomeAssistantDevice(target, {"status": None}, {})
        for target in (*slots, Builders.slot("p"), Builders.group("p"))
    ]
    clusters = [Topics(name, "homeassistant", "uid") for name in ("home", "home-machine")]
    messages = [device_messages(topics, device, None) for topics in clusters for device in devices]
    assert len({topic for entry in messages for topic in entry}) == 2 * len(messages)
    configs = {topic: json.loads(entry[topic]) for entry in messages for topic in entry if topic.endswith("/config")}
    assert all(re.fullmatch(r"homeassistant/device/[\w-]+/[\w-]+/config", topic) for topic in configs)
    assert len({config["components"]["status"]["unique_id"] for config in configs.values()}) == len(messages)
    assert sum(map(clusters[0].describes_own_device, configs)) == len(devices)


def components(device):
    topics = Topics("a", "b", "uid")
    return json.loads(device_messages(topics, device, None)[topics.config(device.id)])["components"]


def slot_with(record):
    return Builders.slot(metadata={"annotations": {StoredRequests.annotation: record.serialize()}})


def test_every_control_has_a_category():
    entities = components(HomeAssistantDevice(Builders.slot(), {}, dict.fromkeys(Control, ""))).values()
    assert [entity.get("entity_category") for entity in entities if "command_topic" in entity] == ["config"] * len(
        Control
    )


@pytest.mark.parametrize(
    ("payloads", "rejected"),
    [
        ({"mode": b"off", "reclaim": b"OFF", "freeze": b"OFF"}, ["reclaim", "freeze"]),
        ({"reclaim": b"ON", "freeze": b"OFF"}, []),
        ({"mode": b"on", "wake-for": b"1m", "reclaim": b"ON"}, []),
    ],
)
def test_commands_are_rejected_only_if_both_kinds_of_switch_get_the_same(payloads, rejected):
    device = read(Builders.slot())
    commands = [Command.parse(device, Control(key), payloads[key], retained=False, received_at=0) for key in payloads]
    assert [command.control for command in reject_action_on_all_switches(commands) if command.problem] == rejected


@pytest.mark.parametrize(
    ("record", "mode", "until"),
    [
        (StoredRequests(on=On()), "on", None),
        (StoredRequests(on=On(Builders.at(1))), "on", timestamp_at(1)),
        (StoredRequests(off=Off(Builders.at(1))), "off", timestamp_at(1)),
        (StoredRequests(on=On(Builders.at(0))), "auto", None),
        (StoredRequests(adopted=True, scripts={"backup": UserRequest()}), "auto", None),
    ],
)
def test_mode_shows_only_the_users_setting_until_it_ends(record, mode, until):
    device = read(slot_with(record))
    assert (device.controls, device.sensors["mode_until"]) == ({"mode": mode, "wake": "", "wake-for": "0"}, until)


@pytest.mark.parametrize(
    ("offers_off", "record", "options"),
    [
        (True, StoredRequests(off=Off()), ["on", "off", "auto"]),
        (False, StoredRequests(), ["on", "auto"]),
        (False, StoredRequests(off=Off()), ["off"]),
    ],
)
def test_mode_offers_only_what_is_permitted(offers_off, record, options):
    device = read(slot_with(record), reader=DeviceReader(Settings(), [Control.MODE], offers_off=offers_off))
    assert components(device)["mode"]["options"] == options


def test_energy_is_the_same_after_a_restart_and_decreases_only_with_a_new_slot():
    def slot(joules, state="on", version="1", uid="first"):
        interval = {
            "from": timestamp_at(0),
            "state": state,
            "watts": 100 if state == "on" else 0,
            "source": "estimated",
        }
        energy = {"since": timestamp_at(0), "openInterval": interval, "totalJoules": joules}
        metadata = {"uid": uid, "resourceVersion": version}
        return Builders.slot(spec={"watts": {"idle": 100}}, status={"energy": energy}, metadata=metadata)

    reader = DeviceReader(Settings(), ())
    assert read(slot(3_600_000), at=3605, reader=reader).sensors["energy"] == 1.1
    assert read(slot(3_600_000), at=3605).sensors["energy"] == 1.1
    assert read(slot(3_700_000, "off", "2"), at=3605, reader=reader).sensors["energy"] == 1.1
    assert read(slot(0, "off", "3", "second"), at=3605, reader=reader).sensors["energy"] == 0


def test_reason_fits_the_limit_of_home_assistant():
    condition = {"type": "Ready", "status": "False", "reason": "R", "message": "x" * 900}
    conditions = [{**condition, "lastTransitionTime": timestamp_at(0)}]
    slot = Builders.slot(status={"displayStatus": "Problem", "conditions": conditions})
    assert len(read(slot).sensors["reason"]) == 255


@pytest.mark.parametrize(
    "flag",
    [
        "--broker=mqtt://user:s3cret@host",
        "--broker=http://host",
        "--broker=mqtt://host:99999",
        "--cluster-name=a/#",
        "--discovery-prefix=+",
        "--freeze-duration=0s",
        "--freeze-duration=169h",
        "--freeze-duration=soon",
        "--control=power",
    ],
)
def test_invalid_flag_is_named_and_a_password_is_not_repeated(flag, capsys):
    assert main(["home-assistant", "--broker=mqtt://host", flag]) == 2
    message = capsys.readouterr().err
    assert flag.partition("=")[0] in message
    assert "s3cret" not in message
