from datetime import timedelta

import pytest

from homelab_api.core import CoreNode, Job, Pod
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.api_denials import GLOBAL_KEY, ApiDenials, SlotKey
from homelab_autoscaler.runtime import errors
from homelab_autoscaler.runtime.client.hooks import RequestInfo
from homelab_autoscaler.runtime.errors import ForbiddenError
from homelab_autoscaler.runtime.testing import FakeClock

PLACE = SlotKey("lab", "m")
PATCH, LIST = RequestInfo("patch", CoreNode, "", "n"), RequestInfo("list", Pod, "")
WEBHOOK_DOWN = errors.InternalServerError("failed calling webhook", status=500)


def register():
    clock = FakeClock()
    return clock, ApiDenials(clock, 1.0, 300.0)


def refused(refusals, *asked):
    for one in asked:
        refusals.observe(one, ForbiddenError("no"))


def whats(refusals):
    return [entry.request for entry in refusals.for_slot(PLACE)]


@pytest.mark.requirement("FIELD-170")
def test_a_request_that_passes_ends_its_own_refusal_and_none_of_a_namesake():
    _, refusals = register()
    with refusals.tracking(PLACE, "slot"):
        refused(
            refusals,
            RequestInfo("list", Pod, ""),
            RequestInfo("patch", CoreNode, "", "m"),
            RequestInfo("create", Pod, "a", "app", "eviction"),
        )
        refusals.observe(RequestInfo("list", Pod, "lab"), None)
        refusals.observe(RequestInfo("patch", Node, "lab", "m"), None)
        refusals.observe(RequestInfo("create", Pod, "b", "app", "eviction"), None)
    assert len(whats(refusals)) == 3
    with refusals.tracking(PLACE, "slot"):
        refusals.observe(RequestInfo("list", Pod, ""), None)
        refusals.observe(RequestInfo("patch", CoreNode, "", "m"), None)
        refusals.observe(RequestInfo("create", Pod, "a", "app", "eviction"), None)
    assert whats(refusals) == []


def test_what_was_taken_back_rests_and_is_kept_while_it_is_worked_towards_again():
    clock, refusals = register()
    with refusals.tracking(PLACE, "slot"):
        refused(refusals, RequestInfo("create", Job, "lab", "m-shutdown-1"))
        refusals.record_rollback()
    assert refusals.jobs_blocked_until(PLACE, clock.now()) is not None
    clock.step(301)
    assert refusals.jobs_blocked_until(PLACE, clock.now()) is None
    with refusals.tracking(PLACE, "slot"):
        refusals.keep_blocking_denials()
    assert whats(refusals) == ["create Job m-shutdown-1"]
    with refusals.tracking(PLACE, "slot"):
        refused(refusals, RequestInfo("create", Job, "lab", "m-shutdown-2"))
    assert refusals.jobs_blocked_until(PLACE, clock.now()) is not None, "it rests from its first word on now"
    clock.step(301)
    with refusals.tracking(PLACE, "slot"):
        pass
    assert whats(refusals) == [], "nobody has any need of it"


def test_a_refusal_that_keeps_nothing_from_being_tried_does_not_rest():
    clock, refusals = register()
    with refusals.tracking(PLACE, "slot"):
        refused(refusals, RequestInfo("patch", CoreNode, "", "node-m"))
    assert refusals.jobs_blocked_until(PLACE, clock.now()) is None


@pytest.mark.requirement("FIELD-140")
def test_a_refusal_whose_next_try_is_due_and_for_another_pass_to_make_brings_nobody_back_at_once():
    clock, refusals = register()
    with refusals.tracking(PLACE, "operation"):
        refused(refusals, RequestInfo("patch", Node, "lab", "m"))
    clock.step(60)
    assert refusals.next_retry_at(PLACE) == clock.now() + timedelta(seconds=1)
    with refusals.tracking(PLACE, "slot"):
        refused(refusals, RequestInfo("list", Pod, ""))
        refusals.record_rollback()
        assert refusals.next_retry_at(PLACE) == clock.now() + timedelta(seconds=300)


@pytest.mark.requirement("FIELD-164")
def test_what_no_pass_comes_to_try_again_is_forgotten_by_the_passes_of_others():
    clock, refusals = register()
    with refusals.tracking(PLACE, "operation"):
        refused(refusals, RequestInfo("patch", CoreNode, "", "node-m"))
    assert refusals.next_retry_at(PLACE, "slot") is None
    assert refusals.next_retry_at(PLACE, "operation") == refusals.next_retry_at(PLACE)
    clock.step(300)
    with refusals.tracking(PLACE, "slot"):
        pass
    assert whats(refusals), "whose it is may come yet"
    clock.step(2)
    with refusals.tracking(PLACE, "slot"):
        pass
    assert whats(refusals) == []


def retry_delay(clock, refusals):
    return (refusals.next_retry_at(PLACE) - clock.now()).total_seconds()


@pytest.mark.parametrize(
    ("asked", "error", "reason"),
    [
        (PATCH, errors.DeniedError("no"), "AdmissionDenied"),
        (PATCH, ForbiddenError("exceeded quota: jobs"), "QuotaExceeded"),
        (PATCH, ForbiddenError("failed quota: cpu"), "QuotaExceeded"),
        (PATCH, ForbiddenError("no", details={"causes": [{"reason": "NamespaceTerminating"}]}), "NamespaceTerminating"),
        (PATCH, errors.InvalidError("no"), "Invalid"),
        (PATCH, errors.BadRequestError("no"), "NotUnderstood"),
        (PATCH, errors.ConflictError("no"), None),
        (PATCH, errors.UnavailableError("no", status=503), None),
        (LIST, ForbiddenError("no"), "Forbidden"),
        (LIST, errors.KindNotServedError("no"), "KindNotServed"),
        (LIST, errors.BadRequestError("no"), None),
    ],
)
def test_only_permanent_errors_are_reported_and_each_has_its_reason(asked, error, reason):
    _, refusals = register()
    refusals.observe(asked, error)
    assert [entry.reason for entry in refusals.for_slot(GLOBAL_KEY)] == ([reason] if reason else [])


def test_retry_delay_doubles_up_to_the_limit_and_the_message_keeps_the_first_time():
    clock, refusals = register()
    first, delays = clock.now(), []
    clock.step(0.5)
    with refusals.tracking(PLACE, "slot"):
        for _ in range(10):
            refused(refusals, PATCH)
            delays.append(retry_delay(clock, refusals))
            clock.step(1)
        text = f"patch Node n is refused since {first:%Y-%m-%dT%H:%M:%SZ}: no"
        assert (delays, refusals.summary(PLACE)) == ([1, 2, 4, 8, 16, 32, 64, 128, 256, 300], text)
        refused(refusals, RequestInfo("create", Pod, "lab", "app", "eviction"))
    assert refusals.summary(PLACE) == f"{text} (and 1 more)"
    assert (whats(refusals)[1], refusals.summary(GLOBAL_KEY)) == ("create Pod/eviction app", "")
    clock.step(1)
    assert retry_delay(clock, refusals) == 298, "a retry that is due now is not scheduled again"


@pytest.mark.parametrize(
    ("seconds", "expected"), [(29, []), (30, ["WebhookUnreachable"]), (31, ["WebhookUnreachable"])]
)
def test_unreachable_webhook_is_reported_after_30_seconds(seconds, expected):
    clock, refusals = register()
    refusals.observe(PATCH, WEBHOOK_DOWN)
    clock.step(seconds)
    refusals.observe(PATCH, WEBHOOK_DOWN)
    assert [entry.reason for entry in refusals.for_slot(GLOBAL_KEY)] == expected


@pytest.mark.parametrize(
    ("seconds", "settled", "reported"), [(59, False, 1), (60, True, 1), (90, True, 1), (91, True, 0), (92, True, 0)]
)
def test_start_up_lasts_60_seconds_and_a_denied_watch_expires_90_seconds_after_its_retry(seconds, settled, reported):
    clock, refusals = register()
    refusals.observe_watch_error(Pod, ForbiddenError("no"))
    for error in (errors.InvalidError("no"), errors.TransportError("no"), OSError()):
        refusals.observe_watch_error(Job, error)
    with refusals.tracking(PLACE, "slot"):
        refused(refusals, PATCH)
    clock.step(seconds)
    assert (refusals.is_warmed_up, whats(refusals)) == (settled, ["patch Node n"])
    assert [entry.request for entry in refusals.for_slot(GLOBAL_KEY)] == ["watch pods"] * reported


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
    clock, refusals = register()
    with refusals.tracking(PLACE, "slot"):
        refused(refusals, denied)
        if rolled_back:
            refusals.record_rollback()
        clock.step(seconds)
        refusals.observe(accepted, None)
    assert len(whats(refusals)) == (0 if cleared else 1)


def test_denied_job_pods_pause_jobs_and_stay_one_denial_until_a_pod_is_created():
    clock, refusals = register()
    with refusals.tracking(PLACE, "operation"):
        refused(refusals, PATCH)
    for job in ("first", "second"):
        refusals.record_pod_denied(PLACE, job, "x" * 700)
    until = clock.now() + timedelta(seconds=300)
    assert (refusals.jobs_blocked_until(PLACE, clock.now()), refusals.jobs_blocked_until(PLACE, until)) == (until, None)
    assert len(refusals.for_slot(PLACE)[0].message) == 600
    clock.step(300)
    with refusals.tracking(PLACE, "slot"):
        refusals.keep_pod_denial()
    assert whats(refusals) == ["create Pod of Job first", "patch Node n"]
    refusals.record_pod_created(PLACE)
    assert whats(refusals) == ["patch Node n"]


def test_denied_job_unsuspend_pauses_jobs_and_outlasts_a_failed_reconcile():
    clock, refusals = register()
    with refusals.tracking(PLACE, "slot"):
        refused(refusals, RequestInfo("patch", Job, "lab", "job"))
    assert refusals.jobs_blocked_until(PLACE, clock.now()) == clock.now() + timedelta(seconds=300)
    clock.step(300)
    with pytest.raises(TimeoutError), refusals.tracking(PLACE, "slot"):
        raise TimeoutError
    assert whats(refusals) == ["patch Job job"]
    with refusals.tracking(PLACE, "slot"):
        pass
    assert whats(refusals) == []
