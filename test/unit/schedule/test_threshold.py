"""How the value of a PrometheusSpotSchedule becomes its answer."""

from datetime import UTC, datetime, timedelta

import pytest

from homelab_api.spotschedules.v1alpha1 import PrometheusSpotSchedule
from homelab_autoscaler.schedule.shipped.answer import status_patch
from homelab_autoscaler.schedule.shipped.threshold import evaluate_value, find_spec_error

START = datetime(2026, 3, 4, tzinfo=UTC)


def schedule(status=None, **spec):
    spec = {"query": "q", "activeWhen": "Above", "threshold": "10", **spec}
    return PrometheusSpotSchedule.from_json(
        {"metadata": {"resourceVersion": "1"}, "spec": spec, "status": status or {}}
    )


def answers(values, status=None, **spec):
    """Evaluate one value per minute, keeping only the status in between. Return 1 or 0 for each value."""
    result = ""
    for minute, value in enumerate(values):
        current, now = schedule(status, **spec), START + timedelta(minutes=minute)
        answer, _ = evaluate_value(current.spec, current.status, value, now)
        status = status_patch(current, answer, now)
        result += str(int(status["active"]))
    return result


@pytest.mark.parametrize(
    ("spec", "values", "expected"),
    [
        ({}, [9, 10, 11, 10], "0010"),
        ({"activeWhen": "Below"}, [11, 10, 9, 10], "0010"),
        ({"hysteresis": "2"}, [9, 11, 9, 8, 9, 10, 11], "0110001"),
        ({"activeWhen": "Below", "hysteresis": "2"}, [11, 9, 11, 12, 11, 9], "011001"),
        ({"activeWhen": "Below", "threshold": "0.1", "hysteresis": "0.2"}, [0, 0.29, 0.3], "110"),
        ({"activeWhen": "Below", "threshold": "-5"}, [-4, -6], "01"),
        ({"minOnTime": "3m"}, [11, 0, 0, 0, 11], "11101"),
        ({"minOnTime": "3m"}, [11, 0, 11, 11, 0], "11110"),
        ({"minOffTime": "3m"}, [11, 0, 11, 11, 11], "10001"),
        ({"minOffTime": "3m"}, [0, 11], "01"),
        ({"minOnTime": "2m", "hysteresis": "2"}, [11, 0, 9], "111"),
    ],
)
def test_answer_follows_threshold_hysteresis_and_minimum_times(spec, values, expected):
    assert answers(values, **spec) == expected


def test_transition_time_in_the_future_does_not_prolong_the_minimum_time():
    assert answers([0, 0, 0], {"active": True, "lastTransitionTime": "2099-01-01T00:00:00Z"}, minOnTime="2m") == "110"


@pytest.mark.parametrize(("field", "value"), [("threshold", "NaN"), ("hysteresis", "1e9"), ("minOnTime", "soon")])
def test_stored_invalid_value_is_named(field, value):
    error = find_spec_error(schedule(**{field: value}).spec)
    assert error.startswith(f"spec.{field}: ")
    assert f'"{value}"' in error
