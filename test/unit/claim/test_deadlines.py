"""Boot deadlines of claims."""

import pytest

from homelab_autoscaler.claim.deadlines import awaits_startup_retry, boot_window, is_past_deadline, stuck_timeout


@pytest.mark.parametrize(
    ("state", "can_be_overdue"),
    [
        ({"phase": "pending"}, True),
        ({"phase": "booting"}, True),
        ({"phase": "ready"}, False),
        ({"phase": "booting", "deleting": True}, False),
        ({"phase": "failed"}, False),
    ],
)
def test_deadline_applies_from_its_exact_time(make, state, can_be_overdue):
    claim = make.claim(call="Manual", spec={"deadlineAt": make.at(0)}, **state)
    assert [is_past_deadline(claim, make.at(at)) for at in (-1, 0, 1)] == [False, can_be_overdue, can_be_overdue]


def test_long_startup_timeout_extends_the_boot_window_and_the_stuck_threshold(make, settings):
    """A Job timeout of 400 s instead of the default 300 s adds 100 s to both limits."""
    slow = make.slot(spec={"startupPodSpec": {"image": "power", "timeoutSeconds": 400}})
    assert [boot_window(make.claim(), slot, settings).total_seconds() for slot in (None, slow)] == [730, 830]
    assert [stuck_timeout(make.claim(), slot, settings).total_seconds() for slot in (None, slow)] == [1030, 1130]


def test_boot_can_be_retried_only_without_a_job_and_a_power_request(make):
    assert awaits_startup_retry(make.claim(phase="booting"))
    for status in ({"phase": "pending"}, {"jobName": "j"}, {"powerRequestedAt": make.now}):
        assert not awaits_startup_retry(make.claim(**{"phase": "booting", **status}))
