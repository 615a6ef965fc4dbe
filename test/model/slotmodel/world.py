"""The operator's environment: machine, kubelet, Kubernetes controllers, users and time.

A step is a (label, state) pair. `default_step` returns what happens next without interference. `intents` and `faults`
yield the alternatives.
"""

from __future__ import annotations

from homelab_api import names
from slotmodel import invariants, owner, schedules
from slotmodel.fake_api import NAMESPACE, NODE, SLOT
from slotmodel.object_store import TICK, age_of, store, timestamp_ago
from slotmodel.objects import claim, is_ready, node, with_ready
from slotmodel.state import STALE_LEADER_TICKS
from slotmodel.system_under_test import JOB_TTL, NODE_LAG, SETTINGS, SILENT_AFTER

COMPONENTS = ("gc", "jobs", "pods", "kubelet", "nodes")
"""Components that can stall: garbage collector, Job controller, scripts, kubelet, node lifecycle controller."""
OUTCOMES = ("works", "lies", "fails", "works, then fails")
"""Script results. "works" sends the power command. "lies" reports success without sending it."""


class InvariantViolation(Exception):  # noqa: N818 - a result
    """An invariant is violated."""

    def __init__(self, rule, label):
        super().__init__(rule)
        self.rule = rule
        self.label = label


def default_step(state):
    """Return the environment's next step, or None if it has nothing to do."""
    for part, step in (("gc", _gc), ("jobs", _jobs), ("pods", _pods), ("kubelet", _kubelet), ("nodes", _nodes)):
        if part not in state.frozen:
            found = step(state)
            if found is not None:
                return found
    return None


def _gc(state):
    if "pods" in state.frozen:
        return None  # The node that runs the pod is not responding.
    jobs = {entry.uid for entry in state.all("Job")}
    for pod in state.all("Pod"):
        orphan = not pod.body["job"]
        over = "result" in pod.body if orphan else pod.body["job"] not in jobs
        if over or "deletionTimestamp" in pod.body["metadata"]:
            return f"pod {pod.name} is gone", state.put(pod.key)
    return None


def _jobs(state):
    pods = {pod.body["job"]: pod for pod in state.all("Pod")}
    for job in state.all("Job"):
        model = job.model
        pod = pods.get(job.uid)
        if model.suspended and (pod is not None or "startTime" in job.body["status"]):
            stopped = store("Job", {**job.body, "status": {}})
            return f"Job {job.name} is suspended: its pod goes", state.put(stopped, *([pod.key] if pod else []))
        if model.suspended or model.finished:
            continue
        started = job.body["status"].get("startTime")
        if started is None:
            after = store("Job", {**job.body, "status": {"startTime": timestamp_ago()}})
            return f"Job {job.name} starts a pod", state.put(after, _pod(job))
        if pod is not None and "result" in pod.body:
            status = {**job.body["status"], **_ended(pod.body["result"])}
            return f"Job {job.name} ends: {pod.body['result']}", state.put(
                store("Job", {**job.body, "status": status}), pod.key
            )
        if age_of(started) >= SETTINGS.job_timeout / TICK:
            status = {**job.body["status"], **_ended("DeadlineExceeded")}
            changes = [store("Job", {**job.body, "status": status}), *([_terminating(pod)] if pod else [])]
            return f"Job {job.name} times out", state.put(*changes)
        if pod is None:
            status = {**job.body["status"], **_ended("Failed")}
            return f"Job {job.name} lost its pod", state.put(store("Job", {**job.body, "status": status}))
    return None


def _pod(job):
    return store(
        "Pod",
        {
            "metadata": {
                "name": f"{job.name}-pod",
                "namespace": NAMESPACE,
                "uid": f"{job.uid}-pod",
                "resourceVersion": "1",
                "labels": {
                    "controller-uid": job.uid,
                    names.LABEL_NODE: SLOT,
                    names.LABEL_JOB_TYPE: invariants.job_type(job.model),
                },
                "ownerReferences": [job.model.owner_reference(controller=True).to_json()],
            },
            "status": {"phase": "Running", "containerStatuses": [{"name": "power", "state": {"running": {}}}]},
            "job": job.uid,
            "owner": invariants.owner_uid(job.model),
            "by hand": not _is_unsuspended_by_operator(job),
        },
    )


def _is_unsuspended_by_operator(job):
    """Return whether the operator, and not a user, unsuspended the Job."""
    template = job.body["spec"].get("template")
    return template is None or names.ANNOTATION_RELEASED in template["metadata"]["annotations"]


def _terminating(pod):
    metadata = {**pod.body["metadata"], "deletionTimestamp": timestamp_ago()}
    return store("Pod", {**pod.body, "metadata": metadata})


def _ended(result):
    if result == "Complete":
        return {"completionTime": timestamp_ago(), "conditions": [{"type": "Complete", "status": "True"}]}
    reason = {"reason": "DeadlineExceeded"} if result == "DeadlineExceeded" else {}
    # The Job controller counts the failed or stopped pod in the same update that ends the Job.
    return {
        "failed": 1,
        "conditions": [{"type": "Failed", "status": "True", "lastTransitionTime": timestamp_ago(), **reason}],
    }


def _pods(state):
    for pod in state.all("Pod"):
        if "result" not in pod.body:
            return run_script(state, pod, "works")
    return None


def run_script(state, pod, outcome):
    """Return the step in which a pod's script finishes with `outcome`."""
    kind = pod.body["metadata"]["labels"][names.LABEL_JOB_TYPE]
    label = f"pod {pod.name} runs: {outcome}"
    after = state.put(store("Pod", {**pod.body, "result": "Failed" if outcome.endswith("fails") else "Complete"}))
    if kind == names.JOB_TYPE_RECLAIM:
        return label, after  # A reclaim Job removes the machine from the cluster and does not change its power state.
    if outcome.startswith("works"):
        on = kind == names.JOB_TYPE_STARTUP
        if pod.body["by hand"]:
            after = after._replace(meddled=True)  # Equivalent to a user pressing the power button.
        else:
            broken = invariants.check_power_command(state, pod)
            if broken:
                raise InvariantViolation(broken, label)
            after = after._replace(stopped=() if on else (pod.body["owner"], 0))
        after = set_power(after, on=on)
    elif outcome == "lies" and kind == names.JOB_TYPE_SHUTDOWN:
        after = after._replace(lied=True)
    return label, after


def set_power(state, *, on):
    """Set the machine's real power state."""
    if state.power == on:
        return state
    return state._replace(power=on, silent=0, at_work=state.at_work and on)


def _kubelet(state):
    if not state.power:
        return None
    present = state.find("CoreNode", NODE)
    if present is None:
        return "the node registers", state.put(node())
    if not is_ready(present):
        return "the node is ready", state.put(with_ready(present, "True"))
    return None


def _nodes(state):
    present = state.find("CoreNode", NODE)
    if present is not None and is_ready(present) and not state.power and state.silent >= NODE_LAG:
        return "the node turns Unknown", state.put(with_ready(present, "Unknown"))
    return None


def tick(state, *, missed=False):
    """Advance time by one tick. `missed` means that the operator did not run first."""
    broken = invariants.check_tick(state, missed=missed)
    if broken:
        raise InvariantViolation(broken, "time passes")
    objects = []
    for entry in state.objects:
        later = entry.older
        if later.kind == "Job" and "jobs" not in state.frozen and _end_age(later) >= JOB_TTL:
            continue
        objects.append(later)
    present = state.find("CoreNode", NODE)
    # The observation controller clears the heartbeat memory as soon as the Node is Ready or gone.
    memory = state.memory if present is not None and not is_ready(present) else ()
    if memory:
        same, age, changed, unknown = memory
        same = same and not state.power
        memory = (same, min(SILENT_AFTER, age + 1) if same else 0, same and changed, unknown)
    suspended = state.suspended.older() if state.suspended else None
    requester, ago = state.stopped or ("", 0)
    return "time passes", state._replace(
        objects=tuple(objects),
        silent=0 if state.power else min(2, state.silent + 1),
        hours=schedules.after_tick(state, missed=missed),
        memory=memory,
        suspended=suspended,
        stopped=(requester, ago + 1) if state.stopped and ago + 1 < SETTINGS.off_settle / TICK else (),
        rival=None if state.rival_age + 1 >= STALE_LEADER_TICKS else state.rival,
        rival_age=state.rival_age + 1 if state.rival is not None and state.rival_age + 1 < STALE_LEADER_TICKS else 0,
    )


def _end_age(job):
    status = job.body["status"]
    for entry in status.get("conditions", ()):
        if entry["type"] == "Complete":
            return age_of(status["completionTime"])
        if entry["type"] == "Failed":
            return age_of(entry["lastTransitionTime"])
    return -1


def _has_work(state, part):
    """Return whether stalling or resuming the component would have an effect now."""
    if part == "jobs":
        return _jobs(state) is not None or any(_end_age(job.older) >= JOB_TTL for job in state.all("Job"))
    if part == "pods":
        # Pods are not removed while their node is unresponsive.
        return _pods(state) is not None or _gc(state) is not None
    return {"gc": _gc, "kubelet": _kubelet, "nodes": _nodes}[part](state) is not None


def intents(state):
    """Yield the window change and the user actions on claims, schedules and reclaims."""
    if state.all(schedules.KIND):
        yield schedules.toggle_window(state)
    for label, after in _claims(state) if state.hours is None else schedules.intents(state):
        # A claim or schedule change ends the owner's exclusive use of the machine.
        yield label, after._replace(at_work=False)
    yield from owner.intents(state)


def _claims(state):
    for name in ("a", "b"):
        found = state.find("NodeClaim", name)
        if found is None:
            if name not in state.made and (name == "a" or "a" in state.made):
                yield f"claim {name} is made", state.put(claim(name))._replace(made=state.made | {name})
        elif not found.model.deleting and found.model.active:
            yield f"claim {name} is deleted", _deleted(state, found)


def _deleted(state, found):
    metadata = found.body["metadata"]
    if not metadata.get("finalizers"):
        return state.put(found.key)
    return state.put(store("NodeClaim", {**found.body, "metadata": {**metadata, "deletionTimestamp": timestamp_ago()}}))


def faults(state):
    """Yield the possible failures of the environment."""
    for part in COMPONENTS:
        if part not in state.frozen and _has_work(state, part):
            yield f"{part} get no turn", state._replace(frozen=state.frozen | {part})
    for pod in state.all("Pod"):
        if "result" not in pod.body:
            for outcome in OUTCOMES[1:]:
                yield run_script(state, pod, outcome)
    yield from deletions(state)
    present = state.find("CoreNode", NODE)
    if present is not None and is_ready(present) and state.power:
        not_ready = state.put(with_ready(present, "False"))
        yield "the kubelet is alive but not ready", not_ready._replace(frozen=state.frozen | {"kubelet"})
        status_unknown = state.put(with_ready(present, "Unknown", "NodeStatusNeverUpdated"))
        yield (
            "the node's status is lost, and its kubelet's refused",
            status_unknown._replace(frozen=state.frozen | {"kubelet"}),
        )
    yield "somebody presses the power button", set_power(state, on=not state.power)._replace(meddled=True)
    yield tick(state, missed=True)


def deletions(state):
    """Yield Job deletions, except for a Job that is the only record of a recent power-off."""
    known = names.ANNOTATION_SHUTDOWN_LEDGER in state.find("Node", SLOT).body["metadata"]["annotations"]
    for job in state.all("Job"):
        if known or not state.stopped or invariants.job_type(job.model) == names.JOB_TYPE_STARTUP:
            yield f"somebody deletes Job {job.name}", state.put(job.key)


def recoveries(state):
    """Yield the steps in which a stalled component resumes. They spend no budget."""
    for part in sorted(state.frozen):
        after = state._replace(frozen=state.frozen - {part})
        if _has_work(after, part):
            yield f"{part} get their turn", after
