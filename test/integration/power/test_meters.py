"""What a meter shows reaches the manager in the Job's last words, in one unit whatever the make."""

import pytest
from partners.http import FirstShelly, HomeAssistant, Shelly, Tasmota

from homelab_autoscaler.power import run
from homelab_autoscaler.power.driver import Exit
from homelab_autoscaler.power.meter import Reading
from homelab_autoscaler.power.order import PowerOrder, Step, Way


def reading(desk, plug, way, timeout=300, **changes):
    tools = desk.tools(plug.secrets)
    code, text = run.carry_out(PowerOrder(way, (Step("plug", {**plug.settings(), **changes}),), timeout), tools)
    assert code is Exit.DONE, text
    return Reading.of(run.last_words(code, text * 100, tools))


@pytest.mark.parametrize(("kind", "total"), [(FirstShelly, 2.0), (Shelly, 1.5), (Tasmota, 3100), (HomeAssistant, 1250)])
def test_every_job_carries_the_total_and_a_question_the_watts(desk, tmp_path, kind, total):
    with kind(tmp_path) as plug:
        assert reading(desk, plug, Way.ON) == Reading(None, total)
        assert reading(desk, plug, Way.ASK) == Reading(60, total)


def test_a_meter_that_fails_spoils_no_end(desk, tmp_path):
    with HomeAssistant(tmp_path) as plug:
        assert reading(desk, plug, Way.ON, energyEntity="sensor.nobody") == Reading()


@pytest.mark.parametrize("nonsense", [float("nan"), float("inf"), -1.0, 1e11, 1e300])
def test_what_no_meter_shows_is_left_out(nonsense):
    assert Reading.of("on: so" + Reading(nonsense, 7).tail()) == Reading(None, 7)


def test_meter_is_not_read_when_less_than_45_seconds_remain(desk, tmp_path):
    with Shelly(tmp_path) as plug:
        desk.clock.monotonic = lambda: 100
        assert reading(desk, plug, Way.ASK, timeout=54) == reading(desk, plug, Way.ASK, timeout=55) == Reading()
        assert reading(desk, plug, Way.ASK, timeout=56) == Reading(0, 1.5)


def test_termination_message_is_cut_to_400_printable_characters_and_keeps_the_reading(desk):
    tools = desk.tools({})
    tools.meter = Reading(60)
    assert run.last_words(Exit.DONE, "\a" + "x" * 500, tools) == "done:  " + "x" * 378 + " [meter 60.0 W]"


@pytest.mark.parametrize("watts", ["nan", "-inf"])
@pytest.mark.parametrize("kind", [FirstShelly, Shelly, Tasmota, HomeAssistant])
def test_running_machine_keeps_its_power_when_the_meter_reports_no_finite_number(
    desk, tmp_path, monkeypatch, kind, watts
):
    with kind(tmp_path) as plug:
        plug.machine.on = True
        monkeypatch.setattr(type(plug.machine), "watts", watts)
        assert desk.switch(plug, Way.OFF, idleBelowWatts=8) is not Exit.DONE
        assert plug.machine.on
