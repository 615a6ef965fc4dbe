"""A person asks whether a machine is on: its own device answers, through a Job where a Job would switch it."""

import pytest

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.slow]


def test_a_device_is_asked_by_name_of_its_slot_and_nothing_is_switched(sandbox_alone, wait_until):
    stand = sandbox_alone
    stand.declare_pool(machines=1)
    stand.start_manager()
    stand.until_phase("rack-1", "off")
    wait_until(lambda: stand.cli("power", "status").stdout.startswith("rack-1: NotAsked"))
    asked = stand.cli("power", "status", "rack-1").stdout
    assert asked == "rack-1: off: redfish: the machine is off, as its device says\n"
    assert stand.commands("rack-1") == []

    stand.cli("claim", "rack-1")
    stand.until_phase("rack-1", "ready")
    assert "the machine is on, as its device says" in stand.cli("power", "status", "rack-1").stdout
    wait_until(lambda: "DeviceSaysOn" in stand.cli("power", "status").stdout)
    assert stand.commands("rack-1") == ["on"]

    unknown = stand.cli("power", "status", "rack-9", check=False)
    assert unknown.returncode == 1
    assert "rack-9" in unknown.stderr
    stand.assert_healthy()
