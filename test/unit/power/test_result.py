"""The termination message of a power Job."""

import pytest

from homelab_autoscaler.power.result import MAX_MESSAGE_LENGTH, MAX_RESULT_BYTES, ExitCode, PowerResult

FIELDS = {
    "power_state": "off",
    "already_on": True,
    "probe_incomplete": True,
    "mac_address": "52:54:00:12:34:ab",
    "watts": 0,
    "watt_hours": 4567.89,
    "verified_meters": ["0123456789ab"] * 8,
    "meter_unreliable": True,
}
COMPLETE = PowerResult(message="plug: done", power_state="off", unchanged=True, verified_meters=["a"]).serialize()


def test_result_has_plain_keys_and_omits_defaults():
    assert COMPLETE == '{"message":"plug: done","powerState":"off","unchanged":true,"verifiedMeters":["a"],"format":4}'


@pytest.mark.parametrize("character", ["x", '"', "\\", "\N{ELECTRIC PLUG}", "\x1b", "\ud800"], ids=ascii)
def test_long_message_is_shortened_and_the_other_fields_are_kept(character):
    text = PowerResult(message=character * 5000, **FIELDS).serialize()
    result = PowerResult.parse(text)
    assert len(text.encode()) <= MAX_RESULT_BYTES
    assert result.message.isprintable()
    assert 300 < len(result.message) <= MAX_MESSAGE_LENGTH
    assert result == PowerResult(message=result.message, **FIELDS)


@pytest.mark.parametrize("text", ['","unchanged":true,"x":"', COMPLETE])
def test_text_of_a_device_cannot_set_a_field(text):
    assert not PowerResult.parse(PowerResult(message=text).serialize()).unchanged


@pytest.mark.parametrize(
    "text",
    [
        COMPLETE[:-1],
        COMPLETE[1:],
        '{"powerState":"query"}',
        '{"unchanged":"true"}',
        '{"macAddress":"$(reboot)"}',
        '{"a":' * 5000,
    ],
    ids=lambda text: text[:24],
)
def test_damaged_result_confirms_nothing_and_is_not_shown(text):
    expected = PowerResult(message="the driver's result cannot be read", probe_incomplete=True, meter_unreliable=True)
    assert PowerResult.parse(text) == expected


@pytest.mark.parametrize("text", ["", "off: failed to create the container", "null"])
def test_plain_text_is_shown_and_confirms_nothing(text):
    assert PowerResult.parse(text) == PowerResult(message=text, probe_incomplete=True)


@pytest.mark.parametrize("value", [float("nan"), float("inf"), -1.0, 1e11, 1e300])
def test_implausible_meter_value_is_omitted(value):
    assert PowerResult(watts=value, watt_hours=7).serialize() == '{"wattHours":7.0,"format":4}'


@pytest.mark.parametrize(("code", "label"), [(ExitCode.DONE, "on: "), (ExitCode.REJECTED, "rejected: "), (137, "")])
def test_sentence_has_the_state_or_the_failure_and_the_meter_values(code, label):
    result = PowerResult(message="plug: a text", power_state="on", watts=60, watt_hours=1.5)
    assert result.describe(code) == f"{label}plug: a text (meter: 60.0 W, 1.500 Wh)"
