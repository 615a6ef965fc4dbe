"""Another device answers a standalone machine's probe. A request still starts the machine, and nothing is shut down."""

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.drivers import redfish_slot_spec
from virtual.wake_on_lan import network_card, wake_on_lan_slot_spec

from homelab_api.conditions import find_condition
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.slot.responder import Responder

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]

NAS = wake_on_lan_slot_spec()
CUSTOM_CHECK = {"activityCheck": {"ssh": ACTIVITY_CHECK["ssh"] | {"command": "is-idle"}}}
SLOTS = {
    "Wake-on-LAN": NAS,
    "minimum off time": NAS | {"minOffTime": "30s"},
    "BMC": redfish_slot_spec("m"),
    "custom check": NAS | CUSTOM_CHECK,
    "no check": NAS | {"activityCheck": None, "minOffTime": "30s"},
}
REQUESTS = {
    "on": lambda actor, slot: modes.set_on(actor, slot, None),
    "wake": modes.wake,
}


@pytest.fixture(autouse=True)
def card(cluster):
    with network_card(cluster, "m") as connected:
        cluster.restart()
        yield connected


def act(cluster, action):
    action(Actor(cluster.client, cluster.clock), cluster.slot())


def give_address_away(cluster):
    cluster.prober.replaced.add("m")
    cluster.scripts.wrong_host_keys.add("m")


def add_replaced_machine(cluster, slot, seconds=100):
    cluster.add_standalone_machine(slot=slot, stop_seconds=1)
    cluster.run(10)
    give_address_away(cluster)
    cluster.run(seconds)


def wait_for_startups(cluster, count=1):
    cluster.until("the startup", lambda: cluster.commands().count("on") == count, within=60)


def needs_human(cluster):
    condition = cluster.condition(cluster.slot(), "NeedsHuman")
    return condition.reason if condition else None


@pytest.mark.parametrize("request_name", REQUESTS)
@pytest.mark.parametrize("slot", SLOTS)
def test_request_starts_machine_once(cluster, card, slot, request_name):
    add_replaced_machine(cluster, SLOTS[slot])
    assert (cluster.commands(), card.packets) == ([], [])
    act(cluster, REQUESTS[request_name])
    wait_for_startups(cluster)
    cluster.run(150)
    card.packets.clear()
    cluster.run(300)
    assert (cluster.commands(), card.packets) == (["on"], [])
    assert needs_human(cluster) == (None if slot == "no check" else "WrongHostKey")


@pytest.mark.parametrize("seconds", [0, 900])
def test_machine_is_started_however_long_the_device_has_answered(cluster, seconds):
    add_replaced_machine(cluster, NAS, seconds)
    act(cluster, REQUESTS["on"])
    wait_for_startups(cluster)


@pytest.mark.parametrize("seconds", [0, 1, 2])
def test_restart_of_operator_loses_no_startup(cluster, seconds):
    add_replaced_machine(cluster, NAS)
    act(cluster, REQUESTS["on"])
    cluster.run(seconds)
    cluster.restart()
    wait_for_startups(cluster)


def test_each_new_request_starts_machine_again(cluster):
    add_replaced_machine(cluster, SLOTS["no check"])
    for count in (1, 2):
        act(cluster, REQUESTS["on"])
        wait_for_startups(cluster, count)
        cluster.run(100)
        act(cluster, modes.set_auto)
        cluster.press_power_button()
        cluster.run(100)
        assert cluster.power() == "off"


def test_startup_that_is_not_harmless_is_not_sent(cluster):
    add_replaced_machine(cluster, CUSTOM_CHECK)
    act(cluster, REQUESTS["on"])
    cluster.run(120)
    assert (cluster.commands(), needs_human(cluster)) == ([], "WrongHostKey")


def test_wrong_key_is_shown_with_its_fix_and_nothing_is_powered_off(cluster):
    add_replaced_machine(cluster, NAS, 1500)
    status = cluster.slot().status
    message = find_condition(status.conditions, "Ready").message
    assert (status.display_status, cluster.commands()) == ("Problem", [])
    assert "host key of 192.0.2.9 does not match" in message
    assert "DHCP" in message
    cluster.prober.replaced.clear()
    cluster.until("off", lambda: cluster.slot().status.display_status == "Off", within=60)


def test_problem_ends_when_the_key_is_correct_again(cluster):
    cluster.add_standalone_machine(slot=NAS)
    cluster.scripts.wrong_host_keys.add("m")
    act(cluster, REQUESTS["on"])
    cluster.until("the problem", lambda: needs_human(cluster), within=120)
    cluster.scripts.wrong_host_keys.clear()
    cluster.until("on", lambda: cluster.slot().status.display_status == "On", within=330)


@pytest.mark.parametrize("is_pressed", [False, True])
def test_healthy_machine_gets_no_additional_startup(cluster, card, is_pressed):
    cluster.add_standalone_machine(slot=NAS)
    cluster.run(10)
    cluster.press_power_button() if is_pressed else act(cluster, modes.wake)
    cluster.run(150)
    card.packets.clear()
    for action in (REQUESTS["on"], modes.set_auto, REQUESTS["on"]):
        act(cluster, action)
        cluster.run(60)
    assert (card.packets, cluster.slot().status.display_status) == ([], "On")
    assert Responder.read(cluster.slot()).requested_at is None
