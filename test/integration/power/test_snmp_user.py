"""Version 3 of SNMP, whose users have passwords."""

import pytest
from partners.snmp import Pdu

from homelab_autoscaler.power.driver import Exit
from homelab_autoscaler.power.order import Way


@pytest.fixture
def unit(tmp_path):
    with Pdu(tmp_path) as unit:
        yield unit


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore::DeprecationWarning")  # the library's own, at its import
def test_a_user_with_passwords_switches(desk, unit):
    assert desk.switch(unit, Way.ON, unit.user) is Exit.DONE, desk.said
    assert "went on" in desk.said[-1]
    assert desk.switch(unit, Way.ON, unit.user) is Exit.DONE, desk.said
    assert "on already" in desk.said[-1]
    assert desk.switch(unit, Way.ON, {**unit.user, "authPassword": "an0ther-secret"}) is Exit.CREDENTIALS, desk.said
    assert desk.switch(unit, Way.ON, {**unit.user, "username": "nobody"}) is Exit.CREDENTIALS, desk.said
