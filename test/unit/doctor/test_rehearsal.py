from datetime import timedelta

from harness.builders import NOW, Builders, timestamp_at

from homelab_api.core import Job
from homelab_autoscaler.doctor.power_cycle import PowerCycleStep, recommendations, shutdown_steps


def test_a_boot_that_needs_most_of_its_time_is_given_more():
    (text,) = recommendations([PowerCycleStep("it takes work", 400.0)], timedelta(seconds=730), {})
    assert "800s" in text


def test_a_quick_boot_needs_nothing():
    (text,) = recommendations(
        [PowerCycleStep("the startup Job ended", 1.0), PowerCycleStep("it takes work", 90.0)],
        timedelta(seconds=730),
        {},
    )
    assert "that is enough" in text
    assert not list(recommendations([], timedelta(seconds=730), {}))


def test_a_job_that_ends_in_the_second_of_the_withdrawal_is_told():
    job = Job.from_json(Builders.job().to_json() | {"status": {"completionTime": timestamp_at(0)}})
    assert shutdown_steps(Builders.claim(), [job], NOW + timedelta(seconds=0.1), None) == [
        PowerCycleStep("the shutdown Job ended", 0)
    ]
