"""Boot deadlines and expiry of claims."""

import pytest

from homelab_autoscaler.claim.deadlines import (
    awaits_startup_retry,
    boot_window,
    is_expired,
    is_past_deadline,
    stuck_timeout,
)


@pytest.mark.parametrize(
    ("state", "can_be_overdue", "can_expire"),
    [
        ({"phase": "pending"}, True, True),
        ({"phase": "booting"}, True, True),
        ({"phase": "ready"}, False, True),
        ({"phase": "booting", "deleting": True}, False, False),
        ({"phase": "failed"}, False, False),
    ],
)
def test_deadline_and_expiry_apply_from_their_exact_time(make, state, can_be_overdue, can_expire):
    claim = make.claim(call="Manual", spec={"deadlineAt": make.at(0), "expiresAt": make.at(60)}, **state)
    assert [is_past_deadline(claim, make.at(at)) for at in (-1, 0, 1)] == [False, can_be_overdue, can_be_overdue]
    assert [is_expired(claim, make.at(at)) for at in (59, 60, 61)] == [False, can_expire, can_expire]


def test_long_startup_timeout_extends_the_boot_window_and_the_stuck_threshold(make, settings):
    """A Job timeout of 400 s instead of the default 300 s adds 100 s to both limits."""
    slow = make.slot(spec={"startupPodSpec": {"image": "power", "timeoutSeconds": 400}})
    assert [boot_window(make.claim(), slot, settings).total_seconds() for slot in (None, slow)] == [730, 830]
    assert [stuck_timeout(make.claim(), slot, settings).total_seconds() for slot in (None, slow)] == [1030, 1130]


def test_boot_can_be_retried_only_without_a_job_and_a_power_request(make):
    assert awaits_startup_retry(make.claim(phase="booting"))
    for status in ({"phase": "pending"}, {"jobName": "j"}, {"powerRequestedAt": make.now}):
        assert not awaits_startup_retry(make.claim(**{"phase": "booting", **status}))
