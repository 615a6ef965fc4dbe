"""Schedule objects, and the steps by which users and the clock change them.

A slot follows its oldest ScheduledMachine that is not being deleted. For a slot without a schedule, `State.window` is
None.
"""

from __future__ import annotations

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ANNOTATION_OUTSIDE_WINDOW, FINALIZER, Mode
from homelab_api.v2alpha1 import Call, ClaimPhase, Reason
from slotmodel.fake_api import NAMESPACE, SLOT
from slotmodel.object_store import (
    BEFORE_CHANGE,
    GRACE_TICKS,
    NEXT_CHANGE,
    OLDEST,
    TICK,
    age_of,
    before_change,
    store,
    timestamp_ago,
)
from slotmodel.objects import claim
from slotmodel.schedule_clock import VALID_TIMEZONE, Dismissed, WindowState
from slotmodel.system_under_test import SETTINGS

KIND = "ScheduledMachine"
MAX_OVERRUN = GRACE_TICKS + round(SETTINGS.job_timeout / TICK)
"""Ticks a machine may stay on after its window: the grace period plus one shutdown. Drains take no time."""


def schedule(name="hours", mode=Mode.ALWAYS, claim=None, **spec):
    """Build a ScheduledMachine that was already reconciled in an open window, optionally with its claim."""
    ref = {"name": claim.name, "uid": claim.uid, "call": claim.body["spec"]["request"]["call"]} if claim else None
    return store(
        KIND,
        {
            "metadata": {
                "name": name,
                "namespace": NAMESPACE,
                "uid": name,
                "resourceVersion": "1",
                "generation": 1,
                "creationTimestamp": timestamp_ago(OLDEST),
                "finalizers": [FINALIZER],
            },
            "spec": {
                "slotRef": {"name": SLOT},
                "mode": str(mode),
                "schedule": {"enabled": True, "timezone": VALID_TIMEZONE},
                "killSwitch": False,
                "gracefulShutdownTimeout": f"{GRACE_TICKS * TICK}s",
                **spec,
            },
            "status": {"observedGeneration": 1, "nextCleanup": NEXT_CHANGE} | ({"claimRef": ref} if ref else {}),
        },
    )


def effective_schedule(state):
    """Return the ScheduledMachine that the slot follows, or None."""
    schedules = [entry for entry in state.all(KIND) if not entry.model.deleting]
    return max(schedules, key=lambda entry: entry.age, default=None)


def may_run(state):
    """Return whether the schedule allows the machine to run now."""
    machine = effective_schedule(state)
    if machine is None or not state.window.open:
        return False
    spec = machine.model.spec
    return spec.schedule.enabled and is_valid(spec) and not spec.kill_switch


def is_valid(spec):
    """Return whether the schedule is valid."""
    return spec.schedule.timezone == VALID_TIMEZONE


def should_claim(state):
    """Return whether the schedule itself should claim the machine now."""
    return may_run(state) and effective_schedule(state).model.spec.mode is Mode.ALWAYS


def is_forced(claim):
    """Return whether the claim was forced outside the window."""
    return claim.metadata.annotations.get(ANNOTATION_OUTSIDE_WINDOW) == "true"


def is_kill_switch_on(state):
    """Return whether the kill switch is on."""
    machine = effective_schedule(state)
    return machine is not None and machine.model.spec.kill_switch


def governed_claim(state):
    """Return the active claim that the schedule is responsible for ending, or None."""
    claims = (entry.model for entry in state.all("NodeClaim"))
    return next(
        (claim for claim in claims if claim.wants_machine and (is_kill_switch_on(state) or not is_forced(claim))), None
    )


def may_keep_claim(state):
    """Return whether a claim may continue. An invalid or missing schedule ends no claims."""
    machine = effective_schedule(state)
    if machine is None or may_run(state):
        return True
    spec = machine.model.spec
    return spec.schedule.enabled and not is_valid(spec) and not spec.kill_switch


def _runs_idle(state):
    """Return whether the machine is on although no schedule, user or owner needs it."""
    until = state.find("Node", SLOT).body["metadata"]["annotations"].get(names.ANNOTATION_RETURN_UNTIL)
    in_return_grace = until is not None and age_of(until) <= 0
    claimed = any(is_forced(entry.model) and entry.model.wants_machine for entry in state.all("NodeClaim"))
    return state.power and not (may_keep_claim(state) or in_return_grace or claimed or state.all("NodeReclaim"))


def after_tick(state, *, missed=False):
    """Return the window state one tick later. `missed` means that the operator did not run in this tick."""
    window = state.window
    if window is None:
        return None
    if not state.all(KIND):
        return WindowState(open=False)
    window = window._replace(idle=min(window.idle + 1, MAX_OVERRUN + 1) if _runs_idle(state) else 0)
    if governed_claim(state) is None or may_run(state):
        return window._replace(late=0, grace_used=0, missed=0)
    window = window._replace(grace_used=min(window.grace_used + 1, GRACE_TICKS))
    if may_keep_claim(state):
        return window._replace(late=0, missed=0)
    return window._replace(
        late=min(window.late + 1, 2 * GRACE_TICKS + 2), missed=min(window.missed + missed, GRACE_TICKS + 1)
    )


def intents(state):
    """Yield the user actions on schedules and claims."""
    for entry in state.all(KIND):
        if not entry.model.deleting:
            yield from _edits(state, entry)
    yield from _claim_intents(state)


def toggle_window(state):
    """Return the step that opens or closes the window, with timestamps shifted accordingly."""
    is_open = not state.window.open
    changed = []
    for entry in state.objects:
        body = entry.body
        if entry.kind == KIND:
            status = {
                name: timestamp_ago() if value == NEXT_CHANGE else value for name, value in body["status"].items()
            }
            started = status.get("shutdownStartedAt")
            if is_open or (started is not None and age_of(started) >= BEFORE_CHANGE):
                # Otherwise a grace period is running and its exact age matters.
                status = _shift_before_change(status, "shutdownStartedAt")
            changed.append(store(KIND, {**body, "status": status}))
        elif entry.kind == "NodeClaim":
            changed.append(
                store(entry.kind, {**body, "metadata": _shift_before_change(body["metadata"], "deletionTimestamp")})
            )
        elif entry.kind == "Node" and body["status"].get("lastClaim"):
            last = _shift_before_change(body["status"]["lastClaim"], "scaledDownAt")
            changed.append(store(entry.kind, {**body, "status": {**body["status"], "lastClaim": last}}))
    window = state.window._replace(open=is_open, dismissed=Dismissed.NO)
    after = state._replace(objects=_replace_objects(state, changed), window=window)
    return f"the window {'opens' if is_open else 'closes'}", _reset_lateness(after)


def _replace_objects(state, changed):
    """Replace objects without changing their resourceVersion, because the clock does not write."""
    known = {entry.key: entry for entry in changed}
    return tuple(known.get(entry.key, entry) for entry in state.objects)


def _shift_before_change(entry, name):
    if entry.get(name) is None:
        return entry
    return {**entry, name: before_change(entry[name])}


def _edits(state, entry):
    spec = entry.body["spec"]
    schedule_spec = spec["schedule"]
    name = entry.name
    kill_switch = not spec["killSwitch"]
    switched = _edited(state, entry, killSwitch=kill_switch)
    yield f"{name} gets killSwitch={kill_switch}", switched._replace(powered_on_by_user=False)
    enabled = not schedule_spec["enabled"]
    toggled = _edited(state, entry, schedule={**schedule_spec, "enabled": enabled})
    if enabled:  # Enabled manually or by a GitOps sync.
        toggled = toggled._replace(history=state.history - {"returned"})
    yield f"{name} gets enabled={enabled}", toggled
    timezone = "Nowhere" if schedule_spec["timezone"] == VALID_TIMEZONE else VALID_TIMEZONE
    yield f"{name} gets timezone={timezone}", _edited(state, entry, schedule={**schedule_spec, "timezone": timezone})
    yield f"{name} is edited without effect", _edited(state, entry)
    metadata = {**entry.body["metadata"], "deletionTimestamp": timestamp_ago()}
    deleting = store(KIND, {**entry.body, "metadata": metadata}) if metadata.get("finalizers") else entry.key
    yield f"{name} is deleted", _reset_lateness(state.put(deleting))


def _edited(state, entry, **spec):
    metadata = {**entry.body["metadata"], "generation": entry.body["metadata"]["generation"] + 1}
    after = state.put(store(KIND, {**entry.body, "metadata": metadata, "spec": {**entry.body["spec"], **spec}}))
    window = state.window._replace(dismissed=Dismissed.NO) if entry is effective_schedule(state) else state.window
    return _reset_lateness(after._replace(window=window))


def _reset_lateness(state):
    """Reset the lateness counters if the claim may continue."""
    return state._replace(window=state.window._replace(late=0, missed=0)) if may_keep_claim(state) else state


def _claim_intents(state):
    """Yield the claim deletions, and the claim creations that the webhook would allow."""
    active_claims = [entry for entry in state.all("NodeClaim") if entry.model.active]
    for entry in active_claims:
        if not entry.model.deleting:
            yield f"a user ends claim {entry.name}", _ended(state, entry)._replace(powered_on_by_user=False)
            if entry.model.phase is ClaimPhase.READY:
                yield f"the autoscaler ends claim {entry.name}", _ended(state, entry, Reason.NODE_DELETED)
    machine = effective_schedule(state)
    if active_claims or is_kill_switch_on(state):
        return
    is_allowed = may_run(state) or machine is None
    if "a" not in state.created_names and is_allowed:
        yield "the autoscaler creates claim a", _claimed(state, "a", Call.INCREASE_SIZE)
    if "b" not in state.created_names:
        if is_allowed:
            yield "a user creates claim b", _claimed(state, "b", Call.MANUAL)
        else:
            forced = {ANNOTATION_OUTSIDE_WINDOW: "true"}
            yield "a user creates claim b outside the window", _claimed(state, "b", Call.MANUAL, forced)


def _claimed(state, name, call, annotations=None):
    new_claim = claim(name, call=call, annotations=annotations)
    # A manual claim cancels an earlier skip of this window.
    window = state.window if call is not Call.MANUAL else state.window._replace(dismissed=Dismissed.NO)
    return state.put(new_claim)._replace(created_names=state.created_names | {name}, window=window)


def _ended(state, entry, reason=Reason.DELETED_BY_HAND):
    body, metadata = entry.body, entry.body["metadata"]
    annotations = {**metadata.get("annotations", {}), names.ANNOTATION_END_REASON: str(reason)}
    deleting = {**body, "metadata": {**metadata, "annotations": annotations, "deletionTimestamp": timestamp_ago()}}
    after = state.put(store("NodeClaim", deleting) if metadata.get("finalizers") else entry.key)
    if reason is not Reason.DELETED_BY_HAND:
        return with_dismissal(after)  # The schedule claims the machine or skips the window.
    known = any(_has_observed(machine, entry) for machine in state.all(KIND))
    return with_dismissal(after, Dismissed.SURELY if known else Dismissed.PERHAPS)


def with_dismissal(state, certainty=Dismissed.PERHAPS):
    """Record that a user ended the claim during an open window."""
    if state.window is None or not may_run(state):
        return state
    return state._replace(window=state.window._replace(dismissed=max(state.window.dismissed, certainty)))


def _has_observed(machine, claim):
    """Return whether the operator has seen both the claim and the current spec.

    If it finds a deletion and an edit together, it cannot tell which came last.
    """
    status = machine.body["status"]
    seen = status.get("observedGeneration") == machine.body["metadata"]["generation"]
    return seen and status.get("claimRef", {}).get("uid") == claim.uid
