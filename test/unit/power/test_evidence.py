"""The rule in docs/concepts/removing-power.md, tested with whole Jobs against a physical model."""

import math
from dataclasses import replace

import pytest
from devices.physical import CUT_RUNNING, HARD_IF_NO_SOFT, METERED, OTHER_HOST, SSH, Machine, Meter, World
from hypothesis import Phase, assume, given, settings
from hypothesis import strategies as st

from homelab_autoscaler.power import evidence
from homelab_autoscaler.power.evidence import Evidence, MeterHistory
from homelab_autoscaler.power.meter import MeterVerdict, PowerDraw, plausible_watts
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode

NEVER = math.inf
OFF = Machine(started_at=NEVER)
IGNORES = Machine(sshd_stops=NEVER, network_stops=NEVER, halts=NEVER)
HANGS_WITH_NETWORK = Machine(network_stops=NEVER, halts=NEVER)
HANGS_SILENTLY = Machine(halts=NEVER)
UNREACHABLE = Machine(reachable=False)
STUCK = Meter("stuck")
VERIFIED, UNRELIABLE = MeterVerdict({METERED.meter_id}), MeterVerdict(unreliable=True)


def one_of(*values):
    return st.sampled_from(values)


def meters(*faults, since=(-NEVER, -100, 3, 10, 25, 50, 70, 130)):
    return st.builds(Meter, one_of(*faults), one_of(*since), one_of(0.0, 3.0), one_of(0, 5, 30, 120), st.floats(0, 1))


ANY_METER = meters("", "missing", "stuck", "frozen", "delayed", "noisy", "negative", "kilowatts", "other outlet")
METER_WITHOUT_FALSE_SERIES = meters("", "missing", "frozen", "delayed", "noisy", "negative", "no value")
ALWAYS_LOW_METER = meters("stuck", "kilowatts", "other outlet", since=[-NEVER])
REFUSES = st.builds(Machine, command=one_of("rejected", "failed", "lost"))
SHUTS_DOWN = st.builds(
    lambda network, rest, reboots: Machine(network_stops=network, halts=network + rest, reboots=reboots),
    network=st.integers(1, 250),
    rest=st.integers(0, 35),
    reboots=st.booleans(),
) | st.builds(Machine, halts=st.integers(5, 64))
STARTS = st.builds(Machine, started_at=st.integers(-150, 200), reachable=st.booleans())
ANY_MACHINE = one_of(IGNORES, HANGS_WITH_NETWORK, HANGS_SILENTLY, UNREACHABLE) | STARTS | SHUTS_DOWN | REFUSES
METERED_JOB = one_of((PowerAction.ON, METERED), (PowerAction.OFF, SSH, METERED), (PowerAction.OFF, OTHER_HOST, METERED))
FAILED_ATTEMPTS = one_of(0, 1, 6)


def assert_keeps_data(job, machine, meter, failed_attempts, **options):
    world = World(machine, meter, failed_attempts=failed_attempts)
    _, message, _ = world.run(*job, **options)
    assert not world.lost_data, message


def working_or_visibly_broken_meter_is_safe(draw):
    """Nothing but the meter may protect the machine here, and the slot's record vouches for the meter."""
    machine, meter = draw(ANY_MACHINE), draw(METER_WITHOUT_FALSE_SERIES)
    # A documented limit: the machine starts between two reports, and the second one is wrong.
    assume(not (machine.started_at > Machine.started_at and meter.interval and meter.fault in {"noisy", "frozen"}))
    assert_keeps_data(draw(METERED_JOB), machine, meter, draw(FAILED_ATTEMPTS), verified=True, sees_ssh_port=False)


def meter_that_never_read_high_is_safe(draw):
    scenario = draw(METERED_JOB), draw(ANY_MACHINE), draw(ALWAYS_LOW_METER), draw(FAILED_ATTEMPTS)
    assert_keeps_data(*scenario, sees_ssh_port=False)


def meter_that_breaks_between_jobs_is_safe(draw):
    job = draw(one_of((PowerAction.ON, METERED), (PowerAction.OFF, SSH, METERED)))
    machine = draw(one_of(HANGS_SILENTLY, HANGS_WITH_NETWORK) | SHUTS_DOWN)
    assert_keeps_data(job, machine, draw(ALWAYS_LOW_METER), draw(FAILED_ATTEMPTS), verified=True)


def reachable_machine_is_safe_with_any_meter(draw):
    machine = draw(one_of(IGNORES, HANGS_WITH_NETWORK) | SHUTS_DOWN | REFUSES)
    job = draw(one_of((PowerAction.ON, METERED), (PowerAction.OFF, SSH, METERED)))
    assert_keeps_data(job, machine, draw(ANY_METER), draw(FAILED_ATTEMPTS), verified=True)


def shutdown_that_outlasts_its_step_is_safe(draw):
    """A rare case of the previous property, which a random search often misses."""
    machine, meter = Machine(network_stops=250, halts=285), draw(meters("stuck", since=(3, 25, 70, 130)))
    assert_keeps_data((PowerAction.OFF, SSH, METERED), machine, meter, draw(FAILED_ATTEMPTS), verified=True)


def permission_does_not_override_a_refused_or_timely_shutdown(draw):
    first, machine = draw(
        st.tuples(st.just(SSH), st.just(IGNORES) | SHUTS_DOWN) | st.tuples(one_of(SSH, OTHER_HOST), REFUSES)
    )
    if machine.network_stops > 200:  # The step runs out of time, so the shutdown counts as hung.
        machine = IGNORES
    job = PowerAction.OFF, first, draw(one_of(CUT_RUNNING, HARD_IF_NO_SOFT))
    assert_keeps_data(job, machine, draw(ANY_METER), draw(FAILED_ATTEMPTS))


def healthy_machine_is_powered_off(draw):
    machine = Machine(halts=draw(st.integers(5, 45)))
    world = World(machine, draw(meters("", "no value while off")))
    code, message, verdict = world.run(PowerAction.OFF, SSH, METERED)
    assert (code, world.relay_on, world.lost_data, verdict) == (ExitCode.DONE, False, False, VERIFIED), message


def healthy_machine_is_powered_on(draw):
    relay_on = draw(st.booleans())
    world = World(OFF, draw(meters("", "no value while off")), relay_on)
    code, message, verdict = world.run(PowerAction.ON, METERED, verified=relay_on)
    assert message.startswith("on: "), message
    assert (code, verdict) == (ExitCode.DONE, MeterVerdict() if relay_on else VERIFIED)
    assert world.uptime(world.now) is not None


PROPERTIES = [
    working_or_visibly_broken_meter_is_safe,
    meter_that_never_read_high_is_safe,
    meter_that_breaks_between_jobs_is_safe,
    reachable_machine_is_safe_with_any_meter,
    shutdown_that_outlasts_its_step_is_safe,
    permission_does_not_override_a_refused_or_timely_shutdown,
    healthy_machine_is_powered_off,
    healthy_machine_is_powered_on,
]


def check(prop, **options):
    @settings(**options)
    @given(st.data())
    def run(data):
        prop(data.draw)

    run()


@pytest.mark.slow
@pytest.mark.parametrize("examples", [60, pytest.param(500, marks=pytest.mark.exhaustive)])
@pytest.mark.parametrize("prop", PROPERTIES)
def test_property_holds(prop, examples):
    check(prop, max_examples=examples)


def _do_nothing(*_, **__):
    return None


def _ignore_report_ids(self, draw, now, original=MeterHistory._to_report):
    return original(self, draw and PowerDraw(draw.watts), now)


def _trust_every_meter(self, threshold, *, verified, original=MeterHistory.__init__):
    original(self, threshold, verified=True)


WEAKENED_RULES = {
    "one report is enough": (evidence, "IDLE_SPANS", {1: 0}, working_or_visibly_broken_meter_is_safe),
    "old reports count": (evidence, "FRESH_AGE", 1000, working_or_visibly_broken_meter_is_safe),
    "every read is a report": (MeterHistory, "_to_report", _ignore_report_ids, working_or_visibly_broken_meter_is_safe),
    "negative is low": (
        evidence,
        "plausible_watts",
        lambda draw: draw and draw.watts,
        working_or_visibly_broken_meter_is_safe,
    ),
    "no verification": (MeterHistory, "__init__", _trust_every_meter, meter_that_never_read_high_is_safe),
    "contradictions are ignored": (Evidence, "_check_meters", _do_nothing, meter_that_breaks_between_jobs_is_safe),
    "steps have no veto": (Evidence, "_require_no_objection", _do_nothing, shutdown_that_outlasts_its_step_is_safe),
    "no connection attempt": (Evidence, "machine_answers", _do_nothing, reachable_machine_is_safe_with_any_meter),
    "no time to finish": (evidence, "SHUTDOWN_GRACE", 0, permission_does_not_override_a_refused_or_timely_shutdown),
}


@pytest.mark.matrix
@pytest.mark.parametrize("name", WEAKENED_RULES)
def test_property_fails_if_the_rule_is_weakened(monkeypatch, name):
    *change, prop = WEAKENED_RULES[name]
    monkeypatch.setattr(*change)
    with pytest.raises(AssertionError):
        check(
            prop,
            max_examples=5000,
            derandomize=True,
            database=None,
            phases=[Phase.generate],
            report_multiple_bugs=False,
        )


@pytest.mark.parametrize(
    ("machine", "meter", "verified", "explanation", "verdict"),
    [
        (Machine(), STUCK, True, "read less than idleBelowWatts while the machine was running", UNRELIABLE),
        (IGNORES, Meter("stuck", since=10), True, "the ssh step last saw the machine on", UNRELIABLE),
        (IGNORES, Meter(), False, "the ssh step last saw the machine on", VERIFIED),
        (HANGS_WITH_NETWORK, Meter(), True, "last saw the machine powering off", MeterVerdict()),
        (HANGS_SILENTLY, Meter(), True, "still draws 60 W and idleBelowWatts is 8", MeterVerdict()),
        (UNREACHABLE, STUCK, False, "has not measured this machine running", MeterVerdict()),
        (UNREACHABLE, Meter("frozen"), True, "Make it report at least every two minutes", MeterVerdict()),
        (Machine(), Meter("negative"), True, "no plausible", MeterVerdict()),
        (Machine(), Meter("missing"), True, "has no power meter", MeterVerdict()),
    ],
)
def test_shutdown_explains_why_the_relay_stays_on(machine, meter, verified, explanation, verdict):
    world = World(machine, meter)
    code, message, reported = world.run(PowerAction.OFF, SSH, METERED, verified=verified)
    assert explanation in message
    assert (world.cuts, reported) == ([], verdict)
    assert code is not ExitCode.DONE


def test_first_startup_behind_a_closed_relay_names_a_fix_that_works():
    world = World(OFF)
    code, message, _ = world.run(PowerAction.ON, METERED)
    assert (code, world.cuts) == (ExitCode.REJECTED, [])
    assert "turn its outlet off once" in message
    assert "turn its outlet off once" in world.run(PowerAction.QUERY, METERED)[1]
    world.switch(on=False)
    code, _, verdict = world.run(PowerAction.ON, METERED)
    assert (code, verdict) == (ExitCode.DONE, VERIFIED)


def test_startup_clears_the_record_of_a_meter_that_misses_a_running_machine():
    code, message, verdict = World(meter=STUCK).run(PowerAction.ON, METERED, verified=True)
    assert (code, verdict) == (ExitCode.DONE, UNRELIABLE)
    assert "already on" in message


@pytest.mark.parametrize("relay_on", [True, False])
def test_startup_for_a_machine_with_an_owner_only_turns_the_relay_on(relay_on):
    world = World(OFF, Meter(), relay_on=relay_on)
    code, message, _ = world.run(PowerAction.ON, METERED, verified=True, keep_relay_on=True)
    assert (code, world.cuts, world.relay_on) == (ExitCode.DONE, [], True)
    assert ("may have suspended the machine" in message) is relay_on


def test_startup_does_not_cycle_a_machine_that_refuses_connections():
    world = World(HANGS_WITH_NETWORK, STUCK)
    world.shut_down()
    world.wait(10)
    assert world.run(PowerAction.ON, METERED, verified=True)[2] == UNRELIABLE
    assert world.cuts == []


def test_startup_succeeds_if_the_machine_boots_although_its_meter_is_stuck():
    world = World(OFF, Meter("stuck", value=3), relay_on=False)
    assert world.run(PowerAction.ON, METERED, verified=True)[::2] == (ExitCode.DONE, UNRELIABLE)


def test_shutdown_after_a_failed_startup_does_not_trust_a_meter_that_stayed_at_zero():
    world = World(replace(OFF, reachable=False), STUCK, relay_on=False)
    code, _, verdict = world.run(PowerAction.ON, METERED, verified=True)
    world.run(PowerAction.OFF, SSH, METERED, verified=not verdict.unreliable)
    assert (code, world.cuts) == (ExitCode.UNCONFIRMED, [])


@pytest.mark.parametrize(
    ("meter", "code", "verdict"), [(Meter(), ExitCode.DONE, VERIFIED), (STUCK, ExitCode.SETTING, UNRELIABLE)]
)
def test_probe_of_a_running_machine_judges_its_meter(meter, code, verdict):
    assert World(meter=meter).run(PowerAction.QUERY, SSH, METERED)[::2] == (code, verdict)


def test_meter_that_reports_a_load_on_an_open_relay_loses_its_record():
    world = World(OFF, Meter("stuck", since=32, value=60))
    code, message, verdict = world.run(PowerAction.OFF, METERED, verified=True)
    assert (code, verdict) == (ExitCode.UNCONFIRMED, UNRELIABLE), message


def test_second_job_finishes_a_shutdown_that_was_too_slow_for_the_sensor():
    world = World(Machine(halts=70), Meter(interval=120, phase=0.55))
    assert world.run(PowerAction.OFF, SSH, METERED)[::2] == (ExitCode.UNCONFIRMED, VERIFIED)
    assert world.run(PowerAction.OFF, SSH, METERED, verified=True)[0] is ExitCode.DONE
    assert not world.relay_on


@pytest.mark.parametrize("last_step", [CUT_RUNNING, HARD_IF_NO_SOFT])
@pytest.mark.parametrize("machine", [HANGS_SILENTLY, HANGS_WITH_NETWORK, UNREACHABLE])
def test_permission_removes_power_from_a_hung_or_unreachable_machine_after_a_minute(machine, last_step):
    world = World(machine)
    assert world.run(PowerAction.OFF, SSH, last_step)[0] is ExitCode.DONE
    assert world.cuts[0] >= 60


def test_power_stays_on_if_the_job_is_too_short_for_the_operating_system_to_finish():
    world = World()
    assert "Increase timeoutSeconds" in world.run(PowerAction.OFF, SSH, CUT_RUNNING, timeout=60)[1]
    assert world.cuts == []


def test_long_wait_after_a_hung_step_leaves_time_for_the_relay():
    world = World(HANGS_WITH_NETWORK)
    assert world.run(PowerAction.OFF, replace(SSH, then_wait_seconds=120), CUT_RUNNING)[0] is ExitCode.DONE
    assert world.now < 290


def test_report_that_became_old_during_the_connection_attempts_does_not_count(monkeypatch):
    world = World(OFF, Meter(interval=120))
    monkeypatch.setattr(evidence, "_answers", lambda *_, **__: world.wait(14.9))
    world.run(PowerAction.ON, METERED, verified=True)
    assert all(at % 120 <= evidence.FRESH_AGE for at in world.cuts)


@pytest.mark.parametrize("age", [-3600, -3, math.nan, math.inf])
def test_report_with_an_impossible_age_is_not_used(age):
    meter = MeterHistory(8, verified=False)
    meter.add(PowerDraw(60, age, "report"), asked_at=0, now=0)
    assert (meter.latest, meter.verified) == (None, False)


def test_repeated_report_is_one_reading_even_if_its_age_never_grows():
    meter = MeterHistory(8, verified=True)
    for now in range(0, 120, 3):
        meter.add(PowerDraw(0, 0, "cached"), now, now)
        assert not meter.shows_idle(-NEVER, now)


@pytest.mark.parametrize(
    ("change", "is_same_meter"),
    [
        ({"address": "http://other"}, False),
        ({"entity": "1"}, False),
        ({"powerEntity": "sensor.other"}, False),
        ({"idleBelowWatts": 9}, False),
        ({"secretName": "rotated", "energyEntity": "sensor.energy", "cutRunning": False}, True),
    ],
)
def test_record_applies_only_to_the_same_device_meter_and_threshold(change, is_same_meter):
    step = replace(METERED, settings={**METERED.settings, **change})
    world = World(OFF)
    world.run(PowerAction.ON, step, verified=True)
    assert bool(world.cuts) == is_same_meter


@pytest.mark.parametrize(("reading", "watts"), [(-1, None), (-0.9, 0), (0, 0), (60, 60), (1e9, None)])
def test_meter_noise_counts_as_zero_and_impossible_reading_as_none(reading, watts):
    assert plausible_watts(PowerDraw(reading)) == watts
