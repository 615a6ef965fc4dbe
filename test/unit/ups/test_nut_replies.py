"""How the replies of a NUT server are interpreted, and which servers a Group may use."""

from pathlib import Path

import pytest

from homelab_api.v2alpha1 import NutServer
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.manager.ups import parse_ups_servers
from homelab_autoscaler.ups.nut import NutError, NutUps, find_allowed_ups, read_state
from homelab_autoscaler.ups.reading import Reading

SERVERS = parse_ups_servers(["ups.lan:3493=/secrets/0/nut", "[fd00::5]", "other.lan:13493=/secrets/2/other"])


def read(status, charge="50"):
    replies = iter([f'VAR rack ups.status "{status}"', f'VAR rack battery.charge "{charge}"'])
    return read_state(lambda _: next(replies), "rack")


def find(address, name="rack", secret=None):
    return find_allowed_ups(NutServer(address=address, name=name, secret_name=secret), SERVERS)


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        ("OL", ""),
        ("ALARM OL CHRG RB", ""),
        ("OL DISCHRG", "discharging"),
        ("OL DISCHRG LB", "discharging low_battery"),
        ("OL DISCHRG CAL", ""),
        ("BYPASS", ""),
        ("OL CAL", ""),
        ("OB CAL", ""),
        ("OL LB", "low_battery"),
        ("OB", "on_battery"),
        ("ob dischrg", "on_battery"),
        ("OL OB", "on_battery"),
        ("OB LB", "on_battery low_battery"),
        ("OB CAL LB", "on_battery low_battery"),
        ("LB", "on_battery low_battery"),
        ("FSD", "forced_shutdown"),
        ("FSD OL", "forced_shutdown"),
    ],
)
def test_status_flags_decide_the_reading(status, expected):
    assert read(status) == Reading(charge=50, **dict.fromkeys(expected.split(), True))


@pytest.mark.parametrize("status", ["", "WAIT", "OFF", "CAL", "NOBATT"])
def test_status_without_a_power_source_is_not_taken_for_mains(status):
    with pytest.raises(NutError, match="neither OL nor OB"):
        read(status)


@pytest.mark.parametrize(
    ("text", "charge"),
    [
        ("0", 0),
        ("100.0", 100),
        ("039.9", 39),
        (" 7", 7),
        *((odd, None) for odd in ("", "-1", "255", "nan", "1e1", "²")),
    ],
)
def test_charge_is_rounded_down_and_an_odd_value_does_not_hide_the_status(text, charge):
    assert read("OB", text) == Reading(on_battery=True, charge=charge)


def test_ups_without_a_charge_can_be_read():
    replies = iter(['VAR rack ups.status "OB"', "ERR VAR-NOT-SUPPORTED"])
    assert read_state(lambda _: next(replies), "rack") == Reading(on_battery=True)


@pytest.mark.parametrize("reply", ['VAR other ups.status "OB"', 'VAR rack ups.alarm "OB"', "VAR rack ups.status OB"])
def test_reply_to_another_request_is_invalid(reply):
    with pytest.raises(NutError, match="the reply is invalid"):
        read_state(lambda _: reply, "rack")


def test_address_matches_regardless_of_case_and_default_port():
    assert find("UPS.lan", secret="nut") == NutUps("ups.lan", 3493, "rack", Path("/secrets/0/nut"))
    assert find("ups.lan:3493") == NutUps("ups.lan", 3493, "rack")
    assert find("[fd00::5]:3493") == NutUps("fd00::5", 3493, "rack")


@pytest.mark.parametrize(
    ("address", "secret", "fix"),
    [
        ("evil.lan:3493", "nut", '{address: "evil.lan:3493"}'),
        ("ups.lan:22", None, '{address: "ups.lan:22"}'),
        ("other.lan:13493", "nut", '{address: "other.lan:13493", secretName: "nut"}'),
        ("[fd00::5]", "nut", '{address: "[fd00::5]", secretName: "nut"}'),
        ("ups.lan", "../2/other", 'secretName: "../2/other"}'),
    ],
)
def test_unlisted_address_or_secret_is_rejected_with_the_helm_value(address, secret, fix):
    failure = find(address, secret=secret)
    assert failure.reason == "ServerNotAllowed"
    assert f"{fix} to the Helm value ups.servers" in failure.message


@pytest.mark.parametrize("name", ["rack\n", "rack ups.status\nFSD rack", 'a"', ""])
def test_stored_name_cannot_add_a_request(name):
    assert find("ups.lan", name).message.startswith("spec.ups.nut.name: ")


@pytest.mark.parametrize("flag", ["user:hunter2@ups.lan", "ups.lan:65536", "ups.lan:0", "fd00::5", "=/secrets"])
def test_invalid_flag_is_rejected_without_showing_a_password(flag):
    with pytest.raises(UsageError, match=r"^--ups-server: ") as caught:
        parse_ups_servers([flag])
    assert "hunter2" not in str(caught.value)
