"""What a transcript shows of a reply, and how it stays short."""

import io
import itertools

import pytest

from homelab_autoscaler.power.redaction import Redactor
from homelab_autoscaler.power.transcript import MAX_TRANSCRIPT_LENGTH, Transcript


class Recording(Transcript):
    def __init__(self):
        redactor = Redactor()
        redactor.add_secret("password", b"calvin")
        super().__init__(redactor, itertools.count().__next__)
        self.output = io.StringIO()
        self.start(self.output)

    def entries(self):
        self.stop()
        return [line.partition("s ")[2] for line in self.output.getvalue().splitlines()[2:]]


def rendered(data, method=Recording.received):
    transcript = Recording()
    method(transcript, data=data)
    return transcript.entries()[0][2:]


def test_reply_shows_its_structure_and_the_values_that_explain_a_power_state():
    reply = {"PowerState": "On", "Hostname": "nas", "relay": "OFF", "fw": "1.4.2", "meters": [{"w": 4.5, "ok": None}]}
    expected = '{PowerState: "On", Hostname: "...", relay: "OFF", fw: "1.4.2", meters: [{w: 4.5, ok: null}]}'
    assert rendered(reply) == expected


@pytest.mark.parametrize(
    "field",
    ["pass", "Password1", "wifi_sta", "psk", "key", "apiKey", "access_token", "Set-Cookie", "pin", "SSId", "latitude"],
)
def test_nothing_below_a_field_that_names_a_secret_is_shown(field):
    assert rendered({field: {"state": "sunshine", "number": 4711}}) == f"{{{field}: [redacted]}}"


@pytest.mark.parametrize(
    "reply",
    [
        {"unexpected": "sunshine"},
        {"unexpected": "4711"},
        {"message": "new password: sunshine"},
        {"message": "token = sunshine"},
        [{"Name": "WifiPassword", "Value": "sunshine"}],
        {"name": "pin", "value": "4711", "default": 4711},
        {"id": "text-wifi_password", "state": "sunshine"},
        {"id": "text-1", "name_id": "text/WiFi Password", "value": "sunshine"},
        {"entity_id": "input_text.wifi_password", "state": "sunshine"},
        {"default": "sunshine"},
        {"Location": "/login?next=sunshine"},
        {"entity_picture": "/api/camera_proxy/camera.door?token=sunshine"},
        {"state": "cal", "status": "vin"},
        {"cal": 1, "vin": 2},
        {"calvin": True},
    ],
)
def test_secret_in_another_field_is_not_shown(reply):
    assert not [part for part in ("sunshine", "4711", "cal", "vin") if part in rendered(reply)]


def test_settings_are_shown_without_a_password_that_the_user_wrote_into_them():
    settings = {
        "broker": "mqtt://me:sunshine@nas:1883",
        "command": "ipmitool -P sunshine",
        "body": "sunshine",
    }
    assert rendered(settings, Recording.note) == '{broker: "mqtt://nas:1883", command: "...", body: "..."}'


def test_settings_show_the_login_type_and_the_outlet_in_a_query():
    settings = {"auth": "basic", "version": "v2c", "path": "/api/bmc?opt=set&node1=0&p=sunshine"}
    expected = '{auth: "basic", version: "v2c", path: {path: "/api/bmc", query: {opt: "set", node1: "0", p: "..."}}}'
    assert rendered(settings, Recording.note) == expected


def test_reading_is_shown_although_its_entity_sounds_like_a_secret():
    assert '"4.5"' in rendered({"entity_id": "sensor.wifi_plug_power", "state": "4.5"})


def test_setting_is_withheld_only_if_it_contains_a_whole_password():
    transcript = Recording()
    transcript.start_step("mqtt", {"stateTopic": "zigbee2mqtt/calv/0x00158d01", "queryTopic": "get/calvin"})
    (entry,) = transcript.entries()
    assert entry == '* driver mqtt {stateTopic: "zigbee2mqtt/calv/[redacted]", queryTopic: "[withheld]"}'


def test_field_that_the_slot_names_is_shown():
    transcript = Recording()
    transcript.start_step("http", {"status": {"field": "nodes.0.first"}})
    transcript.received(data={"first": "asleep", "second": "asleep"})
    assert transcript.entries()[1] == '< {first: "asleep", second: "..."}'


def test_large_reply_loses_its_deepest_levels_first():
    vendor_data = {f"Disk{n}": {"Details": {"Fields": {f"Value{m}": m for m in range(50)}}} for n in range(20)}
    text = rendered({"Oem": vendor_data, "Actions": {"Reset": {"AllowableValues": ["On"]}}, "PowerState": "Off"})
    assert text.endswith('Actions: {Reset: {AllowableValues: ["On"]}}, PowerState: "Off"}')


@pytest.mark.timeout(30)
def test_huge_values_are_shortened():
    reply = {"target": f"http://{'@' * 200_000}\n"} | {f"message{number}": "word " * 60 for number in range(120)}
    assert len(rendered(reply)) < 8000


def test_repeated_polls_are_counted_and_every_change_is_shown():
    transcript = Recording()
    for state in ("on", "on", "on", "off", "on", "on"):
        for path, reply in (("/state", state), ("/meter", 5)):
            transcript.sent(path)
            transcript.received(reply)
    assert transcript.entries() == [
        *("> /state", "< on", "> /meter", "< 5", "* repeated entries left out: 8"),
        *("> /state", "< off", "* repeated entries left out: 2"),
        *("> /state", "< on", "* repeated entries left out: 6"),
    ]


def test_transcript_ends_at_its_size_limit():
    transcript = Recording()
    for number in range(400):
        transcript.received(number, "unchangeable " * 20)
    assert transcript.entries()[-1] == "* the transcript has reached its size limit"
    assert len(transcript.output.getvalue()) < MAX_TRANSCRIPT_LENGTH + 1000
