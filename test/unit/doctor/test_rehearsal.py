from datetime import timedelta

from lab.objects import NOW, Builders, instant

from homelab_api.core import Job
from homelab_autoscaler.doctor.rehearsal import Step, advice, going


def test_a_boot_that_needs_most_of_its_time_is_given_more():
    (text,) = advice([Step("it takes work", 400.0)], timedelta(seconds=730), {})
    assert "800s" in text


def test_a_quick_boot_needs_nothing():
    (text,) = advice([Step("the startup Job ended", 1.0), Step("it takes work", 90.0)], timedelta(seconds=730), {})
    assert "that is enough" in text
    assert not list(advice([], timedelta(seconds=730), {}))


def test_a_job_that_ends_in_the_second_of_the_withdrawal_is_told():
    job = Job.from_json(Builders.job().to_json() | {"status": {"completionTime": instant(0)}})
    assert going(Builders.claim(), [job], NOW + timedelta(seconds=0.1), None) == [Step("the shutdown Job ended", 0)]
