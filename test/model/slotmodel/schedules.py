"""Schedules of the slot: how they are made, what people and the clock do to them, and what must hold.

The slot follows one ScheduledMachine, the oldest that is not being deleted. A slot without any has no `Hours`, and
nothing here has anything to say about it.
"""

from __future__ import annotations

from homelab_api import names
from homelab_api.fivespot.v1alpha1 import ANNOTATION_OUTSIDE_WINDOW, FINALIZER, Mode
from homelab_api.v2alpha1 import Call, ClaimPhase, Reason
from slotmodel.hours import READABLE, Dismissed, Hours
from slotmodel.objects import claim
from slotmodel.product import SETTINGS
from slotmodel.stage import NAMESPACE, SLOT
from slotmodel.stored import AHEAD, BEFORE, GRACE, OLDEST, TICK, age_of, before_change, instant, store

KIND = "ScheduledMachine"
LONGEST = GRACE + round(SETTINGS.job_timeout / TICK)
"""Ticks that a machine may run on after its window: its grace, and one shutdown; drains take no time here."""


# --- objects ---------------------------------------------------------------------------------------------------------


def schedule(name="hours", mode=Mode.ALWAYS, claim=None, **spec):
    """A ScheduledMachine of the slot, in an open window, that the manager has seen; the machine serves by `claim`."""
    ref = {"name": claim.name, "uid": claim.uid, "call": claim.body["spec"]["call"]} if claim else None
    return store(
        KIND,
        {
            "metadata": {
                "name": name,
                "namespace": NAMESPACE,
                "uid": name,
                "resourceVersion": "1",
                "generation": 1,
                "creationTimestamp": instant(OLDEST),
                "finalizers": [FINALIZER],
            },
            "spec": {
                "slotRef": {"name": SLOT},
                "mode": str(mode),
                "schedule": {"enabled": True, "timezone": READABLE},
                "killSwitch": False,
                "gracefulShutdownTimeout": f"{GRACE * TICK}s",
                **spec,
            },
            "status": {"observedGeneration": 1, "nextCleanup": AHEAD} | ({"claimRef": ref} if ref else {}),
        },
    )


def followed(state):
    """The one that the slot follows, None if there is none."""
    standing = [entry for entry in state.all(KIND) if not entry.model.deleting]
    return max(standing, key=lambda entry: entry.age, default=None)


def serves(state):
    """Whether the machine may serve now."""
    machine = followed(state)
    spec = machine.model.spec if machine else None
    return spec is not None and state.hours.open and spec.schedule.enabled and readable(spec) and not spec.kill_switch


def readable(spec):
    """Whether a schedule can be understood."""
    return spec.schedule.timezone == READABLE


def wants(state):
    """Whether the schedule asks for the machine by itself."""
    return serves(state) and followed(state).model.spec.mode is Mode.ALWAYS


def outside(claim):
    """Whether a person wants the machine whatever its schedule says."""
    return claim.metadata.annotations.get(ANNOTATION_OUTSIDE_WINDOW) == "true"


def killed(state):
    """Whether the kill switch is on."""
    machine = followed(state)
    return machine is not None and machine.model.spec.kill_switch


def served(state):
    """The claim by which the machine serves and that its schedule has to end; None without one."""
    claims = (entry.model for entry in state.all("NodeClaim"))
    return next((claim for claim in claims if claim.wants_machine and (killed(state) or not outside(claim))), None)


def stands(state):
    """Whether a claim may go on: its machine may serve, or nobody knows since the schedule cannot be read."""
    machine = followed(state)
    spec = machine.model.spec if machine else None
    return spec is None or serves(state) or (spec.schedule.enabled and not readable(spec) and not spec.kill_switch)


def _runs_idle(state):
    """Whether the machine runs though neither its schedule nor a person, nor its owner, has a use for it."""
    until = state.find("Node", SLOT).body["metadata"]["annotations"].get(names.ANNOTATION_RETURN_UNTIL)
    kept = until is not None and age_of(until) <= 0
    claimed = any(outside(entry.model) and entry.model.wants_machine for entry in state.all("NodeClaim"))
    return state.power and not (stands(state) or kept or claimed or state.all("NodeReclaim"))


# --- steps -----------------------------------------------------------------------------------------------------------


def older(state, *, missed=False):
    """What is known of the hours after a tick; `missed`: the manager had no turn in it."""
    hours = state.hours
    if hours is None:
        return None
    if not state.all(KIND):
        return Hours(open=False)
    hours = hours._replace(idle=min(hours.idle + 1, LONGEST + 1) if _runs_idle(state) else 0)
    if served(state) is None or serves(state):
        return hours._replace(late=0, served=0, missed=0)
    hours = hours._replace(served=min(hours.served + 1, GRACE))
    if stands(state):
        return hours._replace(late=0, missed=0)
    return hours._replace(late=min(hours.late + 1, 2 * GRACE + 2), missed=min(hours.missed + missed, GRACE + 1))


def intents(state):
    """What people do to the schedule and with the slot."""
    for entry in state.all(KIND):
        if not entry.model.deleting:
            yield from _edits(state, entry)
    yield from _claims(state)


def turned(state):
    """The window opens or closes: what was ahead is now, and what came after the last change came before this one."""
    is_open = not state.hours.open
    changed = []
    for entry in state.objects:
        body = entry.body
        if entry.kind == KIND:
            status = {name: instant() if told == AHEAD else told for name, told in body["status"].items()}
            started = status.get("shutdownStartedAt")
            if is_open or (started is not None and age_of(started) >= BEFORE):
                status = _before(status, "shutdownStartedAt")  # else a grace goes on, and its age counts
            changed.append(store(KIND, {**body, "status": status}))
        elif entry.kind == "NodeClaim":
            changed.append(store(entry.kind, {**body, "metadata": _before(body["metadata"], "deletionTimestamp")}))
        elif entry.kind == "Node" and body["status"].get("lastClaim"):
            last = _before(body["status"]["lastClaim"], "withdrawnAt")
            changed.append(store(entry.kind, {**body, "status": {**body["status"], "lastClaim": last}}))
    hours = state.hours._replace(open=is_open, dismissed=Dismissed.NO)
    after = state._replace(objects=_with(state, changed), hours=hours)
    return f"the window {'opens' if is_open else 'closes'}", _settled(after)


def _with(state, changed):
    """The objects with others in their place, at their versions: the clock writes nothing."""
    known = {entry.key: entry for entry in changed}
    return tuple(known.get(entry.key, entry) for entry in state.objects)


def _before(entry, name):
    if entry.get(name) is None:
        return entry
    return {**entry, name: before_change(entry[name])}


def _edits(state, entry):
    spec = entry.body["spec"]
    hours, killed = spec["schedule"], spec["killSwitch"]
    name = entry.name
    yield f"the kill switch of {name} is {'off' if killed else 'on'}", _edited(state, entry, killSwitch=not killed)
    flipped = {**hours, "enabled": not hours["enabled"]}
    switched = _edited(state, entry, schedule=flipped)
    if flipped["enabled"]:  # by hand, or by Git, which has it so
        switched = switched._replace(asked=state.asked - {"returned"})
    yield f"{name} is switched {'on' if flipped['enabled'] else 'off'}", switched
    other = {**hours, "timezone": "Nowhere" if hours["timezone"] == READABLE else READABLE}
    yield f"{name} is written {'un' * (other['timezone'] != READABLE)}readably", _edited(state, entry, schedule=other)
    yield f"{name} is written anew", _edited(state, entry)
    metadata = {**entry.body["metadata"], "deletionTimestamp": instant()}
    marked = store(KIND, {**entry.body, "metadata": metadata}) if metadata.get("finalizers") else entry.key
    yield f"{name} is deleted", _settled(state.put(marked))


def _edited(state, entry, **spec):
    metadata = {**entry.body["metadata"], "generation": entry.body["metadata"]["generation"] + 1}
    after = state.put(store(KIND, {**entry.body, "metadata": metadata, "spec": {**entry.body["spec"], **spec}}))
    hours = state.hours._replace(dismissed=Dismissed.NO) if entry is followed(state) else state.hours
    return _settled(after._replace(hours=hours))


def _settled(state):
    """With nothing late that may serve again."""
    return state._replace(hours=state.hours._replace(late=0, missed=0)) if stands(state) else state


def _claims(state):
    """Who claims the machine, as admission lets them, and who ends a claim."""
    live = [entry for entry in state.all("NodeClaim") if entry.model.active]
    for entry in live:
        if not entry.model.deleting:
            yield f"a hand ends claim {entry.name}", _ended(state, entry)
            if entry.model.phase is ClaimPhase.READY:
                yield f"the autoscaler ends claim {entry.name}", _ended(state, entry, Reason.NODE_DELETED)
    machine = followed(state)
    if live or killed(state):
        return
    if "a" not in state.made and (serves(state) or machine is None):
        yield "the autoscaler makes claim a", _claimed(state, "a", Call.INCREASE_SIZE)
    if "b" not in state.made:
        outside = {} if serves(state) or machine is None else {ANNOTATION_OUTSIDE_WINDOW: "true"}
        yield f"a hand makes claim b{' outside the window' * bool(outside)}", _claimed(state, "b", Call.MANUAL, outside)


def _claimed(state, name, call, annotations=None):
    made = claim(name, call=call, annotations=annotations)
    # A person who claims the machine has changed their mind about its schedule, too.
    hours = state.hours if call is not Call.MANUAL else state.hours._replace(dismissed=Dismissed.NO)
    return state.put(made)._replace(made=state.made | {name}, hours=hours)


def _ended(state, entry, reason=Reason.DELETED_BY_HAND):
    body, metadata = entry.body, entry.body["metadata"]
    told = {**metadata.get("annotations", {}), names.ANNOTATION_END_REASON: str(reason)}
    marked = {**body, "metadata": {**metadata, "annotations": told, "deletionTimestamp": instant()}}
    after = state.put(store("NodeClaim", marked) if metadata.get("finalizers") else entry.key)
    known = any(_knows(machine, entry) for machine in state.all(KIND))
    return dismissed(after, Dismissed.SURELY if known else Dismissed.PERHAPS)


def dismissed(state, how=Dismissed.PERHAPS):
    """After somebody took a claim away."""
    if state.hours is None or not serves(state):
        return state
    return state._replace(hours=state.hours._replace(dismissed=max(state.hours.dismissed, how)))


def _knows(machine, claim):
    """Whether the manager has seen both: if it finds an end and an edit at once, nobody can say which came later."""
    status = machine.body["status"]
    seen = status.get("observedGeneration") == machine.body["metadata"]["generation"]
    return seen and status.get("claimRef", {}).get("uid") == claim.uid
