"""Tests that each entry of the driver catalog agrees with the driver's class and with the slot's fields."""

import pkgutil

import pytest
from pydantic.alias_generators import to_snake

from homelab_api.driver_catalog import (
    DRIVERS,
    PROBE_DRIVERS,
    SHUTDOWN_DRIVERS,
    STARTUP_DRIVERS,
    TWO_WAY_DRIVERS,
)
from homelab_api.drivers import GracefulShutdownSettings, Relay
from homelab_api.schema import SchemaFrom
from homelab_api.v2alpha1.power import PowerOff, PowerOn, PowerStep, SlotPower, delayed_stop_seconds
from homelab_autoscaler.power import drivers
from homelab_autoscaler.power.driver import Driver
from homelab_autoscaler.power.drivers import driver_class
from homelab_autoscaler.power.request import DriverStep


def test_every_driver_module_is_in_the_catalog():
    modules = {module.name for module in pkgutil.iter_modules(drivers.__path__)}
    assert modules == {to_snake(name) for name in DRIVERS} | {"home_assistant"}  # It is a kind of plug.


@pytest.mark.parametrize("name", DRIVERS)
def test_declared_capabilities_match_the_driver_class(name):
    declared = DRIVERS[name]
    driver = driver_class(name)
    assert declared.powers_on == (driver.power_on is not Driver.power_on)
    assert declared.powers_off == (driver.power_off is not Driver.power_off)
    assert declared.two_way == (driver.force_off is not Driver.force_off)
    assert declared.two_way == issubclass(driver.model, GracefulShutdownSettings)
    assert declared.relay == issubclass(driver.model, Relay)


def test_every_driver_that_can_report_power_off_is_probed():
    # A driver that contacts the machine itself cannot tell a machine that is off from an unreachable one.
    with_own_device = {name for name in DRIVERS if not driver_class(name).no_response_means_off}
    assert set(PROBE_DRIVERS) == with_own_device - {"wakeOnLan"}


def test_probe_prefers_any_other_device_to_a_relay():
    is_relay = [DRIVERS[name].relay for name in PROBE_DRIVERS]
    assert is_relay == sorted(is_relay)


@pytest.mark.parametrize(
    ("model", "expected"),
    [
        (PowerOn, STARTUP_DRIVERS),
        (PowerOff, SHUTDOWN_DRIVERS),
        (PowerStep, SHUTDOWN_DRIVERS),
        (SlotPower, TWO_WAY_DRIVERS),
    ],
)
def test_slot_has_a_field_for_each_declared_driver(model, expected):
    driver_fields = {
        field.alias
        for field in model.model_fields.values()
        if any(isinstance(marker, SchemaFrom) for marker in field.metadata)
    }
    assert driver_fields == set(expected)


@pytest.mark.parametrize("name", DRIVERS)
def test_every_secret_in_the_settings_is_mounted(name):
    fields = driver_class(name).model.model_fields.values()
    settings = {field.alias: "example" for field in fields if "secret" in field.alias.lower()}
    assert dict(DriverStep(name, settings).secrets()) == settings, "end the field's name with secret_name"


@pytest.mark.parametrize(
    ("power", "seconds"),
    [
        (None, 0),
        ({"ipmi": {}}, 0),
        ({"amt": {"hardAfterSeconds": 900}}, 0),  # The Job itself forces power off.
        ({"proxmox": {"hardAfterSeconds": 900}}, 1200),
        ({"shutdown": {"proxmox": {}}}, 300),
        ({"startup": {"proxmox": {}}, "shutdown": {"ssh": {}}}, 0),
        ({"shutdown": {"sequence": [{"proxmox": {"hardAfterSeconds": 60}}, {"mqtt": {}}]}}, 360),
        ({"shutdown": {"sequence": [{"talos": {}}, {"snmp": {"profile": "apc"}}]}}, 0),
        ({"shutdown": {"sequence": [{"ssh": {}}, {"snmp": {"profile": "custom"}}]}}, 7200),
    ],
)
def test_delayed_stop_is_the_longest_delay_of_the_shutdown_devices(power, seconds):
    assert delayed_stop_seconds(power and SlotPower.model_validate(power)) == seconds


def test_bmc_of_a_power_host_may_stop_it_after_45_minutes():
    assert delayed_stop_seconds(None, "ppc64le") == 2700
