from datetime import timedelta

from homelab_autoscaler.doctor.rehearsal import Step, advice


def test_a_boot_that_needs_most_of_its_time_is_given_more():
    (text,) = advice([Step("it takes work", 400.0)], timedelta(seconds=730), {})
    assert "800s" in text


def test_a_quick_boot_needs_nothing():
    (text,) = advice([Step("the startup Job ended", 1.0), Step("it takes work", 90.0)], timedelta(seconds=730), {})
    assert "that is enough" in text
    assert not list(advice([], timedelta(seconds=730), {}))
