from datetime import timedelta

import pytest

from homelab_api.core import CoreNode, Job, Pod
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.refusals import EVERYWHERE, Place, Refusals
from homelab_autoscaler.runtime import errors
from homelab_autoscaler.runtime.client.told import Asked
from homelab_autoscaler.runtime.errors import ForbiddenError
from homelab_autoscaler.runtime.testing import FakeClock

PLACE = Place("lab", "m")
PATCH, LIST = Asked("patch", CoreNode, "", "n"), Asked("list", Pod, "")
WEBHOOK_DOWN = errors.InternalServerError("failed calling webhook", status=500)


def register():
    clock = FakeClock()
    return clock, Refusals(clock, 1.0, 300.0)


def refused(refusals, *asked):
    for one in asked:
        refusals.heard(one, ForbiddenError("no"))


def whats(refusals):
    return [entry.what for entry in refusals.of(PLACE)]


@pytest.mark.requirement("FIELD-170")
def test_a_request_that_passes_ends_its_own_refusal_and_none_of_a_namesake():
    _, refusals = register()
    with refusals.about(PLACE, "slot"):
        refused(
            refusals,
            Asked("list", Pod, ""),
            Asked("patch", CoreNode, "", "m"),
            Asked("create", Pod, "a", "app", "eviction"),
        )
        refusals.heard(Asked("list", Pod, "lab"), None)
        refusals.heard(Asked("patch", Node, "lab", "m"), None)
        refusals.heard(Asked("create", Pod, "b", "app", "eviction"), None)
    assert len(whats(refusals)) == 3
    with refusals.about(PLACE, "slot"):
        refusals.heard(Asked("list", Pod, ""), None)
        refusals.heard(Asked("patch", CoreNode, "", "m"), None)
        refusals.heard(Asked("create", Pod, "a", "app", "eviction"), None)
    assert whats(refusals) == []


def test_what_was_taken_back_rests_and_is_kept_while_it_is_worked_towards_again():
    clock, refusals = register()
    with refusals.about(PLACE, "slot"):
        refused(refusals, Asked("create", Job, "lab", "m-shutdown-1"))
        refusals.taken_back()
    assert refusals.resting(PLACE, clock.now()) is not None
    clock.step(301)
    assert refusals.resting(PLACE, clock.now()) is None
    with refusals.about(PLACE, "slot"):
        refusals.worked_towards()
    assert whats(refusals) == ["create Job m-shutdown-1"]
    with refusals.about(PLACE, "slot"):
        refused(refusals, Asked("create", Job, "lab", "m-shutdown-2"))
    assert refusals.resting(PLACE, clock.now()) is not None, "it rests from its first word on now"
    clock.step(301)
    with refusals.about(PLACE, "slot"):
        pass
    assert whats(refusals) == [], "nobody has any need of it"


def test_a_refusal_that_keeps_nothing_from_being_tried_does_not_rest():
    clock, refusals = register()
    with refusals.about(PLACE, "slot"):
        refused(refusals, Asked("patch", CoreNode, "", "node-m"))
    assert refusals.resting(PLACE, clock.now()) is None


@pytest.mark.requirement("FIELD-140")
def test_a_refusal_whose_next_try_is_due_and_for_another_pass_to_make_brings_nobody_back_at_once():
    clock, refusals = register()
    with refusals.about(PLACE, "operation"):
        refused(refusals, Asked("patch", Node, "lab", "m"))
    clock.step(60)
    assert refusals.again_at(PLACE) == clock.now() + timedelta(seconds=1)
    with refusals.about(PLACE, "slot"):
        refused(refusals, Asked("list", Pod, ""))
        refusals.taken_back()
        assert refusals.again_at(PLACE) == clock.now() + timedelta(seconds=300)


@pytest.mark.requirement("FIELD-164")
def test_what_no_pass_comes_to_try_again_is_forgotten_by_the_passes_of_others():
    clock, refusals = register()
    with refusals.about(PLACE, "operation"):
        refused(refusals, Asked("patch", CoreNode, "", "node-m"))
    assert refusals.again_at(PLACE, "slot") is None
    assert refusals.again_at(PLACE, "operation") == refusals.again_at(PLACE)
    clock.step(300)
    with refusals.about(PLACE, "slot"):
        pass
    assert whats(refusals), "whose it is may come yet"
    clock.step(2)
    with refusals.about(PLACE, "slot"):
        pass
    assert whats(refusals) == []


def retry_delay(clock, refusals):
    return (refusals.again_at(PLACE) - clock.now()).total_seconds()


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
    refusals.heard(asked, error)
    assert [entry.reason for entry in refusals.of(EVERYWHERE)] == ([reason] if reason else [])


def test_retry_delay_doubles_up_to_the_limit_and_the_message_keeps_the_first_time():
    clock, refusals = register()
    first, delays = clock.now(), []
    clock.step(0.5)
    with refusals.about(PLACE, "slot"):
        for _ in range(10):
            refused(refusals, PATCH)
            delays.append(retry_delay(clock, refusals))
            clock.step(1)
        text = f"patch Node n is refused since {first:%Y-%m-%dT%H:%M:%SZ}: no"
        assert (delays, refusals.text(PLACE)) == ([1, 2, 4, 8, 16, 32, 64, 128, 256, 300], text)
        refused(refusals, Asked("create", Pod, "lab", "app", "eviction"))
    assert refusals.text(PLACE) == f"{text} (and 1 more)"
    assert (whats(refusals)[1], refusals.text(EVERYWHERE)) == ("create Pod/eviction app", "")
    clock.step(1)
    assert retry_delay(clock, refusals) == 298, "a retry that is due now is not scheduled again"


@pytest.mark.parametrize(
    ("seconds", "expected"), [(29, []), (30, ["WebhookUnreachable"]), (31, ["WebhookUnreachable"])]
)
def test_unreachable_webhook_is_reported_after_30_seconds(seconds, expected):
    clock, refusals = register()
    refusals.heard(PATCH, WEBHOOK_DOWN)
    clock.step(seconds)
    refusals.heard(PATCH, WEBHOOK_DOWN)
    assert [entry.reason for entry in refusals.of(EVERYWHERE)] == expected


@pytest.mark.parametrize(
    ("seconds", "settled", "reported"), [(59, False, 1), (60, True, 1), (90, True, 1), (91, True, 0), (92, True, 0)]
)
def test_start_up_lasts_60_seconds_and_a_denied_watch_expires_90_seconds_after_its_retry(seconds, settled, reported):
    clock, refusals = register()
    refusals.watch_failed(Pod, ForbiddenError("no"))
    for error in (errors.InvalidError("no"), errors.TransportError("no"), OSError()):
        refusals.watch_failed(Job, error)
    with refusals.about(PLACE, "slot"):
        refused(refusals, PATCH)
    clock.step(seconds)
    assert (refusals.settled, whats(refusals)) == (settled, ["patch Node n"])
    assert [entry.what for entry in refusals.of(EVERYWHERE)] == ["watch pods"] * reported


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
        (Asked("patch", Job, "lab", "a"), True, 0, Asked("patch", Job, "lab", "b"), True),
        (Asked("create", Pod, "lab", "a"), False, 0, Asked("create", Pod, "lab", "b"), True),
        (Asked("create", Pod, "lab", "a", "eviction"), False, 0, Asked("create", Pod, "lab", "b", "eviction"), False),
    ],
)
def test_accepted_request_clears_only_an_equivalent_denial(denied, rolled_back, seconds, accepted, cleared):
    clock, refusals = register()
    with refusals.about(PLACE, "slot"):
        refused(refusals, denied)
        if rolled_back:
            refusals.taken_back()
        clock.step(seconds)
        refusals.heard(accepted, None)
    assert len(whats(refusals)) == (0 if cleared else 1)


def test_denied_job_pods_pause_jobs_and_stay_one_denial_until_a_pod_is_created():
    clock, refusals = register()
    with refusals.about(PLACE, "operation"):
        refused(refusals, PATCH)
    for job in ("first", "second"):
        refusals.pod_refused(PLACE, job, "x" * 700)
    until = clock.now() + timedelta(seconds=300)
    assert (refusals.resting(PLACE, clock.now()), refusals.resting(PLACE, until)) == (until, None)
    assert len(refusals.of(PLACE)[0].words) == 600
    clock.step(300)
    with refusals.about(PLACE, "slot"):
        refusals.pod_awaited()
    assert whats(refusals) == ["create Pod of Job first", "patch Node n"]
    refusals.pod_made(PLACE)
    assert whats(refusals) == ["patch Node n"]


def test_denied_job_unsuspend_pauses_jobs_and_outlasts_a_failed_reconcile():
    clock, refusals = register()
    with refusals.about(PLACE, "slot"):
        refused(refusals, Asked("patch", Job, "lab", "job"))
    assert refusals.resting(PLACE, clock.now()) == clock.now() + timedelta(seconds=300)
    clock.step(300)
    with pytest.raises(TimeoutError), refusals.about(PLACE, "slot"):
        raise TimeoutError
    assert whats(refusals) == ["patch Job job"]
    with refusals.about(PLACE, "slot"):
        pass
    assert whats(refusals) == []
