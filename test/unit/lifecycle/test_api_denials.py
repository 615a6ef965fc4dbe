from datetime import timedelta

import pytest
from runtime_helpers import FakeClock

from homelab_api.core import CoreNode, Job, Pod
from homelab_api.core.devices import ResourceSlice
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle import api_denials
from homelab_autoscaler.lifecycle.api_denials import GLOBAL_KEY, ApiDenials, DenialKey
from homelab_autoscaler.runtime import errors
from homelab_autoscaler.runtime.client.request import RequestInfo
from homelab_autoscaler.runtime.errors import ForbiddenError

SLOT_KEY = DenialKey("lab", "m")
PATCH, LIST = RequestInfo("patch", CoreNode, "", "n"), RequestInfo("list", Pod, "")
WEBHOOK_DOWN = errors.InternalServerError("failed calling webhook", status=500)


def make_tracker():
    """Return a clock and a tracker whose retry delay starts at 1 s and is at most 300 s."""
    clock = FakeClock()
    return clock, ApiDenials(clock, 1.0, 300.0)


def deny_requests(denials, *requests):
    for request in requests:
        denials.observe(request, ForbiddenError("no"))


def denied_requests(denials):
    return [entry.request for entry in denials.visible_denials(SLOT_KEY)]


def test_accepted_request_does_not_clear_denial_of_similar_request():
    _, denials = make_tracker()
    with denials.tracking(SLOT_KEY, "slot"):
        deny_requests(
            denials,
            RequestInfo("list", Pod, ""),
            RequestInfo("patch", CoreNode, "", "m"),
            RequestInfo("create", Pod, "a", "app", "eviction"),
        )
        denials.observe(RequestInfo("list", Pod, "lab"), None)
        denials.observe(RequestInfo("patch", Node, "lab", "m"), None)
        denials.observe(RequestInfo("create", Pod, "b", "app", "eviction"), None)
    assert len(denied_requests(denials)) == 3
    with denials.tracking(SLOT_KEY, "slot"):
        denials.observe(RequestInfo("list", Pod, ""), None)
        denials.observe(RequestInfo("patch", CoreNode, "", "m"), None)
        denials.observe(RequestInfo("create", Pod, "a", "app", "eviction"), None)
    assert denied_requests(denials) == []


def test_rolled_back_denial_pauses_jobs_and_is_kept_during_retry():
    clock, denials = make_tracker()
    with denials.tracking(SLOT_KEY, "slot"):
        deny_requests(denials, RequestInfo("create", Job, "lab", "m-shutdown-1"))
        denials.record_rollback()
    assert denials.jobs_blocked_until(SLOT_KEY, clock.now()) is not None
    clock.step(301)
    assert denials.jobs_blocked_until(SLOT_KEY, clock.now()) is None
    with denials.tracking(SLOT_KEY, "slot"):
        denials.keep_blocking_denials()
    assert denied_requests(denials) == ["create Job m-shutdown-1"]
    with denials.tracking(SLOT_KEY, "slot"):
        deny_requests(denials, RequestInfo("create", Job, "lab", "m-shutdown-2"))
    assert denials.jobs_blocked_until(SLOT_KEY, clock.now()) is not None, "a repeated denial pauses Jobs immediately"
    clock.step(301)
    with denials.tracking(SLOT_KEY, "slot"):
        pass
    assert denied_requests(denials) == [], "the request is no longer needed"


def test_denied_node_patch_does_not_pause_jobs():
    clock, denials = make_tracker()
    with denials.tracking(SLOT_KEY, "slot"):
        deny_requests(denials, RequestInfo("patch", CoreNode, "", "node-m"))
    assert denials.jobs_blocked_until(SLOT_KEY, clock.now()) is None


def test_overdue_retry_of_other_controller_causes_no_busy_loop():
    clock, denials = make_tracker()
    with denials.tracking(SLOT_KEY, "operation"):
        deny_requests(denials, RequestInfo("patch", Node, "lab", "m"))
    clock.step(60)
    assert denials.next_retry_at(SLOT_KEY) == clock.now() + timedelta(seconds=1)
    with denials.tracking(SLOT_KEY, "slot"):
        deny_requests(denials, RequestInfo("list", Pod, ""))
        denials.record_rollback()
        assert denials.next_retry_at(SLOT_KEY) == clock.now() + timedelta(seconds=300)


def test_denial_that_is_never_retried_is_expired_by_other_controllers():
    clock, denials = make_tracker()
    with denials.tracking(SLOT_KEY, "operation"):
        deny_requests(denials, RequestInfo("patch", CoreNode, "", "node-m"))
    assert denials.next_retry_at(SLOT_KEY, "slot") is None
    assert denials.next_retry_at(SLOT_KEY, "operation") == denials.next_retry_at(SLOT_KEY)
    clock.step(300)
    with denials.tracking(SLOT_KEY, "slot"):
        pass
    assert denied_requests(denials), "its own controller may still retry"
    clock.step(2)
    with denials.tracking(SLOT_KEY, "slot"):
        pass
    assert denied_requests(denials) == []


def retry_delay(clock, denials):
    return (denials.next_retry_at(SLOT_KEY) - clock.now()).total_seconds()


@pytest.mark.parametrize(
    ("api_request", "error", "reason"),
    [
        (PATCH, errors.DeniedError("no"), "AdmissionDenied"),
        (PATCH, ForbiddenError("exceeded quota: jobs"), "QuotaExceeded"),
        (PATCH, ForbiddenError("failed quota: cpu"), "QuotaExceeded"),
        (PATCH, ForbiddenError("no", details={"causes": [{"reason": "NamespaceTerminating"}]}), "NamespaceTerminating"),
        (PATCH, errors.InvalidError("no"), "Invalid"),
        (PATCH, errors.BadRequestError("no"), "BadRequest"),
        (PATCH, errors.ConflictError("no"), None),
        (PATCH, errors.UnavailableError("no", status=503), None),
        (LIST, ForbiddenError("no"), "Forbidden"),
        (LIST, errors.KindNotServedError("no"), "KindNotServed"),
        (LIST, errors.BadRequestError("no"), None),
        (RequestInfo("list", ResourceSlice, ""), errors.KindNotServedError("no"), None),
    ],
)
def test_only_permanent_errors_are_reported_and_each_has_its_reason(api_request, error, reason):
    _, denials = make_tracker()
    denials.observe(api_request, error)
    assert [entry.reason for entry in denials.visible_denials(GLOBAL_KEY)] == ([reason] if reason else [])


def test_retry_delay_doubles_up_to_the_limit_and_the_message_keeps_the_first_time():
    clock, denials = make_tracker()
    first = clock.now()
    delays = []
    clock.step(0.5)
    with denials.tracking(SLOT_KEY, "slot"):
        for _ in range(10):
            deny_requests(denials, PATCH)
            delays.append(retry_delay(clock, denials))
            clock.step(1)
        text = (
            f'request "patch Node n" has been denied since {first:%Y-%m-%dT%H:%M:%SZ}: no. If a permission is missing, '
            "restore the operator's RBAC roles with `helm upgrade` or Kustomize"
        )
        assert delays == [1, 2, 4, 8, 16, 32, 64, 128, 256, 300]
        assert denials.summary(SLOT_KEY) == text
        deny_requests(denials, RequestInfo("create", Pod, "lab", "app", "eviction"))
    assert denials.summary(SLOT_KEY) == f"{text} (and 1 more)"
    assert denied_requests(denials)[1] == "create Pod/eviction app"
    assert denials.summary(GLOBAL_KEY) == ""
    clock.step(1)
    assert retry_delay(clock, denials) == 298, "a retry that is due now is not scheduled again"


@pytest.mark.parametrize(
    ("seconds", "expected"), [(29, []), (30, ["WebhookUnreachable"]), (31, ["WebhookUnreachable"])]
)
def test_unreachable_webhook_is_reported_after_30_seconds(seconds, expected):
    clock, denials = make_tracker()
    denials.observe(PATCH, WEBHOOK_DOWN)
    clock.step(seconds)
    denials.observe(PATCH, WEBHOOK_DOWN)
    assert [entry.reason for entry in denials.visible_denials(GLOBAL_KEY)] == expected


@pytest.mark.parametrize(
    ("seconds", "is_warmed_up", "watch_denials"),
    [(59, False, 1), (60, True, 1), (90, True, 1), (91, True, 0), (92, True, 0)],
)
def test_start_up_lasts_60_seconds_and_a_denied_watch_expires_90_seconds_after_its_retry(
    seconds, is_warmed_up, watch_denials
):
    clock, denials = make_tracker()
    denials.observe_watch_error(Pod, ForbiddenError("no"))
    for error in (errors.InvalidError("no"), errors.TransportError("no"), OSError()):
        denials.observe_watch_error(Job, error)
    with denials.tracking(SLOT_KEY, "slot"):
        deny_requests(denials, PATCH)
    clock.step(seconds)
    assert denials.is_warmed_up == is_warmed_up
    assert denied_requests(denials) == ["patch Node n"]
    assert [entry.request for entry in denials.visible_denials(GLOBAL_KEY)] == ["watch pods"] * watch_denials


@pytest.mark.parametrize(
    ("denied", "rolled_back", "seconds", "accepted", "cleared"),
    [
        (PATCH._replace(dry_run=True), False, 0, PATCH, True),
        (PATCH, False, 0, PATCH._replace(dry_run=True), False),
        (PATCH, False, 0, PATCH._replace(name="other"), False),
        (PATCH, True, 299, PATCH, False),
        (PATCH, True, 300, PATCH, True),
        (PATCH, True, 301, PATCH, True),
        (LIST, True, 0, LIST, True),
        (RequestInfo("patch", Job, "lab", "a"), True, 0, RequestInfo("patch", Job, "lab", "b"), True),
        (RequestInfo("create", Pod, "lab", "a"), False, 0, RequestInfo("create", Pod, "lab", "b"), True),
        (
            RequestInfo("create", Pod, "lab", "a", "eviction"),
            False,
            0,
            RequestInfo("create", Pod, "lab", "b", "eviction"),
            False,
        ),
    ],
)
def test_accepted_request_clears_only_an_equivalent_denial(denied, rolled_back, seconds, accepted, cleared):
    """A denial is cleared by an equivalent request. After a rollback, a Node patch counts only from 300 s on."""
    clock, denials = make_tracker()
    with denials.tracking(SLOT_KEY, "slot"):
        deny_requests(denials, denied)
        if rolled_back:
            denials.record_rollback()
        clock.step(seconds)
        denials.observe(accepted, None)
    assert len(denied_requests(denials)) == (0 if cleared else 1)


def test_denied_job_pods_pause_jobs_and_stay_one_denial_until_a_pod_is_created():
    clock, denials = make_tracker()
    with denials.tracking(SLOT_KEY, "operation"):
        deny_requests(denials, PATCH)
    for job in ("first", "second"):
        denials.record_pod_denied(SLOT_KEY, job, "x" * 700)
    until = clock.now() + timedelta(seconds=300)
    assert denials.jobs_blocked_until(SLOT_KEY, clock.now()) == until
    assert denials.jobs_blocked_until(SLOT_KEY, until) is None
    assert len(denials.visible_denials(SLOT_KEY)[0].message) == 600, "the message is truncated"
    clock.step(300)
    with denials.tracking(SLOT_KEY, "slot"):
        denials.keep_pod_denial()
    assert denied_requests(denials) == ["create Pod of a power Job", "patch Node n"]
    denials.record_pod_created(SLOT_KEY)
    assert denied_requests(denials) == ["patch Node n"]


def test_denied_job_unsuspend_pauses_jobs_and_outlasts_a_failed_reconcile():
    clock, denials = make_tracker()
    with denials.tracking(SLOT_KEY, "slot"):
        deny_requests(denials, RequestInfo("patch", Job, "lab", "job"))
    assert denials.jobs_blocked_until(SLOT_KEY, clock.now()) == clock.now() + timedelta(seconds=300)
    clock.step(300)
    with pytest.raises(TimeoutError), denials.tracking(SLOT_KEY, "slot"):
        raise TimeoutError
    assert denied_requests(denials) == ["patch Job job"]
    with denials.tracking(SLOT_KEY, "slot"):
        pass
    assert denied_requests(denials) == []


def fail_write(clock, denials, times, pause, error=errors.ConflictError, request=PATCH):
    """Fail the request in several reconciles, and return the retry delay of the last one."""
    for _ in range(times):
        clock.step(pause)
        with denials.tracking(SLOT_KEY, "slot"):
            api_denials.observe_failing_writes(request, error("no"))
            delay = api_denials.retry_delay(0.5)
    return delay


@pytest.mark.parametrize("error", [errors.ConflictError, errors.PatchTestError, errors.InternalServerError])
@pytest.mark.parametrize(
    ("api_request", "times", "pause", "delay"),
    [(PATCH, 30, 1, 0.5), (PATCH, 31, 1, 1), (PATCH, 9, 60, 0.5), (PATCH, 20, 60, 60), (LIST, 20, 60, 0.5)],
)
def test_write_backs_off_and_is_reported_once_it_has_failed_often_and_long(error, api_request, times, pause, delay):
    clock, denials = make_tracker()
    assert fail_write(clock, denials, times, pause, error, api_request) == delay
    assert denied_requests(denials) == (["patch Node n"] if delay >= 1 else [])


@pytest.mark.parametrize(
    ("controller", "succeeds", "pause", "is_reported"),
    [("claim", False, 5, True), ("claim", True, 5, False), ("slot", False, 5, False), ("claim", False, 601, False)],
)
def test_failures_are_forgotten_if_the_write_succeeds_or_is_not_repeated(controller, succeeds, pause, is_reported):
    clock, denials = make_tracker()
    fail_write(clock, denials, times=9, pause=5)
    with denials.tracking(SLOT_KEY, controller):
        denials.observe(PATCH if succeeds else LIST, None)
    fail_write(clock, denials, times=1, pause=pause)
    assert bool(denied_requests(denials)) is is_reported


def test_denial_without_an_object_outlasts_a_throttled_reconcile_and_then_expires():
    clock, denials = make_tracker()
    with denials.tracking(GLOBAL_KEY, "idle"):
        deny_requests(denials, PATCH)
    clock.step(5)
    with denials.tracking(GLOBAL_KEY, "idle"):
        pass
    assert "patch Node n" in denials.summary(GLOBAL_KEY)
    clock.step(90)
    assert denials.summary(GLOBAL_KEY) == ""
