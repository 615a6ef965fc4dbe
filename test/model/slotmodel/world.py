"""The operator's environment: machine, kubelet, Kubernetes controllers, users and time.

A step is a (label, state) pair. `default_step` returns what happens next without interference. `intents` and `faults`
yield the alternatives.
"""

from __future__ import annotations

from homelab_api import names
from homelab_autoscaler.slot.shutdown_record import ShutdownRecord
from slotmodel import invariants, opt_in, owner, schedules, workload
from slotmodel.fake_api import NAMESPACE, NODE, SLOT, WORKLOAD
from slotmodel.object_store import TICK, age_of, store, timestamp_ago
from slotmodel.objects import claim, is_cordoned_by_user, is_ready, is_reported, node, with_cordon, with_ready
from slotmodel.state import CLAIM_NAMES, STALE_LEADER_TICKS, PowerOff
from slotmodel.system_under_test import HEARTBEAT_TIMEOUT_TICKS, JOB_TTL, NODE_LAG, SETTINGS

COMPONENTS = ("gc", "jobs", "images", "pods", "kubelet", "nodes")
"""What can stall: garbage collector, Job controller, image pulls, scripts, kubelet, node lifecycle controller."""
TICK_LABEL = "time passes"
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
    for component, step in (
        ("gc", _collect_garbage),
        ("jobs", _run_job_controller),
        ("images", _start_containers),
        ("pods", _run_pods),
        ("kubelet", _run_kubelet),
        ("nodes", _run_node_controller),
    ):
        if component not in state.stalled:
            found = step(state)
            if found is not None:
                return found
    return None


def _collect_garbage(state):
    if "pods" in state.stalled:
        return None  # The node that runs the pod is not responding.
    jobs = {entry.uid for entry in state.all("Job")}
    for pod in state.all("Pod"):
        orphan = not pod.body["job"]
        is_garbage = "result" in pod.body if orphan else pod.body["job"] not in jobs
        if is_garbage or "deletionTimestamp" in pod.body["metadata"]:
            return f"pod {pod.name} is gone", state.put(pod.key)
    return None


def _run_job_controller(state):
    pods = {pod.body["job"]: pod for pod in state.all("Pod")}
    for job in state.all("Job"):
        model = job.model
        pod = pods.get(job.uid)
        if model.suspended and (pod is not None or "startTime" in job.body["status"]):
            reset_job = store("Job", {**job.body, "status": {}})
            return f"Job {job.name} is suspended: its pod is deleted", state.put(reset_job, *([pod.key] if pod else []))
        if model.suspended or model.finished:
            continue
        started = job.body["status"].get("startTime")
        if started is None:
            after = store("Job", {**job.body, "status": {"startTime": timestamp_ago()}})
            return f"Job {job.name} starts a pod", state.put(after, _pod(job, is_pulling="images" in state.stalled))
        if pod is not None and "result" in pod.body:
            status = {**job.body["status"], **_final_job_status(pod.body["result"])}
            return f"Job {job.name} ends: {pod.body['result']}", state.put(
                store("Job", {**job.body, "status": status}), pod.key
            )
        if age_of(started) >= SETTINGS.job_timeout / TICK:
            status = {**job.body["status"], **_final_job_status("DeadlineExceeded")}
            changes = [store("Job", {**job.body, "status": status}), *([_terminating(pod)] if pod else [])]
            return f"Job {job.name} times out", state.put(*changes)
        if pod is None:
            status = {**job.body["status"], **_final_job_status("Failed")}
            return f"Job {job.name} lost its pod", state.put(store("Job", {**job.body, "status": status}))
    return None


_PULLING = {"phase": "Pending", "containerStatuses": [{"name": "power", "state": {"waiting": {}}}]}
_RUNNING = {"phase": "Running", "containerStatuses": [{"name": "power", "state": {"running": {}}}]}


def _pod(job, *, is_pulling):
    """Build the pod of a Job. The top-level keys other than `metadata` and `status` exist only in the model."""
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
            "status": _PULLING if is_pulling else _RUNNING,
            "job": job.uid,
            "owner": invariants.owner_uid(job.model),
            "unsuspended by user": not _is_unsuspended_by_operator(job),
        },
    )


def _is_unsuspended_by_operator(job):
    """Return whether the operator, and not a user, unsuspended the Job."""
    template = job.body["spec"].get("template")
    return template is None or names.ANNOTATION_UNSUSPEND_TOKEN in template["metadata"]["annotations"]


def _terminating(pod):
    metadata = {**pod.body["metadata"], "deletionTimestamp": timestamp_ago()}
    return store("Pod", {**pod.body, "metadata": metadata})


def _final_job_status(result):
    if result == "Complete":
        return {"completionTime": timestamp_ago(), "conditions": [{"type": "Complete", "status": "True"}]}
    reason = {"reason": "DeadlineExceeded"} if result == "DeadlineExceeded" else {}
    # The Job controller counts the failed or stopped pod in the same update that ends the Job.
    return {
        "failed": 1,
        "conditions": [{"type": "Failed", "status": "True", "lastTransitionTime": timestamp_ago(), **reason}],
    }


def _start_containers(state):
    pod = next((pod for pod in state.all("Pod") if pod.body["status"] == _PULLING), None)
    return pod and (f"pod {pod.name} has its image", state.put(store("Pod", {**pod.body, "status": _RUNNING})))


def _running_pods(state):
    return [pod for pod in state.all("Pod") if pod.body["status"] == _RUNNING and "result" not in pod.body]


def _run_pods(state):
    return next((run_script(state, pod, "works") for pod in _running_pods(state)), None)


def run_script(state, pod, outcome):
    """Return the step in which a pod's script finishes with `outcome`."""
    job_type = pod.body["metadata"]["labels"][names.LABEL_JOB_TYPE]
    label = f"pod {pod.name} runs: {outcome}"
    after = state.put(store("Pod", {**pod.body, "result": "Failed" if outcome.endswith("fails") else "Complete"}))
    if job_type == names.JOB_TYPE_RECLAIM:
        return label, after  # A reclaim Job removes the machine from the cluster and does not change its power state.
    if outcome.startswith("works"):
        on = job_type == names.JOB_TYPE_STARTUP
        if pod.body["unsuspended by user"]:
            after = after._replace(manually_switched=True)  # Equivalent to a user pressing the power button.
        else:
            violation = invariants.check_power_command(state, pod)
            if violation:
                raise InvariantViolation(violation, label)
            after = after._replace(recent_power_off=None if on else PowerOff(pod.body["owner"], ticks_ago=0))
        after = set_power(after, on=on)
    elif outcome == "lies" and job_type == names.JOB_TYPE_SHUTDOWN:
        after = after._replace(false_shutdown=True)
    return label, after


def set_power(state, *, on):
    """Set the machine's real power state."""
    if state.power == on:
        return state
    stopped = state.put(*(pod.key for pod in state.all(WORKLOAD)))
    return stopped._replace(power=on, is_new_boot=on, ticks_since_heartbeat=0, powered_on_by_user=False)


def _run_kubelet(state):
    if not state.power:
        return None
    core_node, reported = state.find("CoreNode", NODE), state._replace(is_new_boot=False)
    if core_node is None:
        return "the node registers", reported.put(node(_unused_boot_id(state)))
    if state.is_new_boot:
        status = node(_unused_boot_id(state)).body["status"]
        return "the node is ready again", reported.put(store("CoreNode", {**core_node.body, "status": status}))
    if not is_ready(core_node):
        return "the node is ready", state.put(with_ready(core_node, "True"))
    return None


def _unused_boot_id(state):
    seen = (*state.objects, *(state.paused.view if state.paused else ()))
    return next(name for name in map("boot-{}".format, range(2, 9)) if not any(name in entry.text for entry in seen))


def _run_node_controller(state):
    core_node = state.find("CoreNode", NODE)
    if core_node is not None and is_reported(core_node) and not state.power and state.ticks_since_heartbeat >= NODE_LAG:
        return "the node turns Unknown", state.put(with_ready(core_node, "Unknown"))
    return None


def tick(state, *, missed=False):
    """Advance time by one tick. `missed` means that the operator did not run first."""
    violation = invariants.check_tick(state, missed=missed)
    if violation:
        raise InvariantViolation(violation, TICK_LABEL)
    objects = []
    for entry in state.objects:
        later = entry.older
        if later.kind == "Job" and "jobs" not in state.stalled and _end_age(later) >= JOB_TTL:
            continue
        objects.append(later)
    core_node = state.find("CoreNode", NODE)
    # The observation controller clears the heartbeat memory as soon as the Node is Ready or gone.
    heartbeat_memory = state.heartbeat_memory if core_node is not None and not is_ready(core_node) else ()
    stale_leader_age = state.stale_leader_age + 1
    has_stale_leader = state.stale_leader is not None and stale_leader_age < STALE_LEADER_TICKS
    return TICK_LABEL, state._replace(
        objects=tuple(objects),
        ticks_since_heartbeat=0 if state.power else min(2, state.ticks_since_heartbeat + 1),
        window=schedules.after_tick(state, missed=missed),
        heartbeat_memory=_age_heartbeat_memory(heartbeat_memory, is_on=state.power) if heartbeat_memory else (),
        paused=state.paused.older() if state.paused else None,
        recent_power_off=_age_power_off(state.recent_power_off),
        stale_leader=state.stale_leader if has_stale_leader else None,
        stale_leader_age=stale_leader_age if has_stale_leader else 0,
    )


def _age_heartbeat_memory(heartbeat_memory, *, is_on):
    """Return the heartbeat memory one tick later. The kubelet of a running machine renews its Lease."""
    if is_on or not heartbeat_memory.lease_unchanged:
        return heartbeat_memory._replace(lease_unchanged=False, unchanged_ticks=0, renewal_seen=False)
    return heartbeat_memory._replace(unchanged_ticks=min(HEARTBEAT_TIMEOUT_TICKS, heartbeat_memory.unchanged_ticks + 1))


def _age_power_off(power_off):
    """Return the power-off one tick later, or None once the machine has had enough time to shut down."""
    if power_off is None or power_off.ticks_ago + 1 >= SETTINGS.power_off_wait / TICK:
        return None
    return power_off._replace(ticks_ago=power_off.ticks_ago + 1)


def _end_age(job):
    """Return the ticks since the Job finished, or -1 if it has not."""
    status = job.body["status"]
    for entry in status.get("conditions", ()):
        if entry["type"] == "Complete":
            return age_of(status["completionTime"])
        if entry["type"] == "Failed":
            return age_of(entry["lastTransitionTime"])
    return -1


def _has_work(state, component):
    """Return whether stalling or resuming the component would have an effect now."""
    if component == "jobs":
        return _run_job_controller(state) is not None or any(_end_age(job.older) >= JOB_TTL for job in state.all("Job"))
    if component == "images":
        is_pod_due = any(not job.model.suspended and not job.body["status"] for job in state.all("Job"))
        return is_pod_due or _start_containers(state) is not None
    if component == "pods":
        # Pods are not removed while their node is unresponsive.
        return _run_pods(state) is not None or _collect_garbage(state) is not None
    return {"gc": _collect_garbage, "kubelet": _run_kubelet, "nodes": _run_node_controller}[component](
        state
    ) is not None


def intents(state):
    """Yield the window change and the user actions on claims, schedules, reclaims and cordons."""
    if state.all(schedules.KIND):
        yield schedules.toggle_window(state)
    yield from _claim_intents(state) if state.window is None else schedules.intents(state)
    yield from owner.intents(state)
    yield from workload.intents(state)
    yield from opt_in.intents(state)
    core_node = state.find("CoreNode", NODE)
    if core_node is not None and is_cordoned_by_user(core_node):
        yield "a user uncordons the node", state.put(with_cordon(core_node, cordoned=False))


def _claim_intents(state):
    for name in ("a", "b", *CLAIM_NAMES):
        found = state.find("NodeClaim", name)
        if found is None:
            is_next = name == "a" or (name == "b" and "a" in state.created_names)
            if is_next and name not in state.created_names:
                yield (
                    f"claim {name} is created",
                    state.put(claim(name))._replace(created_names=state.created_names | {name}),
                )
        elif not found.model.deleting and found.model.active:
            yield f"claim {name} is deleted", _deleted(state, found)._replace(powered_on_by_user=False)


def _deleted(state, found):
    metadata = found.body["metadata"]
    if not metadata.get("finalizers"):
        return state.put(found.key)
    return state.put(store("NodeClaim", {**found.body, "metadata": {**metadata, "deletionTimestamp": timestamp_ago()}}))


def faults(state):
    """Yield the possible failures of the environment."""
    for component in COMPONENTS:
        if component not in state.stalled and _has_work(state, component):
            yield f"component {component} stalls", state._replace(stalled=state.stalled | {component})
    for pod in _running_pods(state):
        for outcome in OUTCOMES[1:]:
            yield run_script(state, pod, outcome)
    yield from deletions(state)
    core_node = state.find("CoreNode", NODE)
    if core_node is not None and is_ready(core_node) and state.power:
        not_ready = state.put(with_ready(core_node, "False"))
        yield "the kubelet is alive but not ready", not_ready._replace(stalled=state.stalled | {"kubelet"})
        status_unknown = state.put(with_ready(core_node, "Unknown", "NodeStatusNeverUpdated"))
        yield (
            "the Node's status is lost and the kubelet's updates are denied",
            status_unknown._replace(stalled=state.stalled | {"kubelet"}),
        )
    yield "a user presses the power button", set_power(state, on=not state.power)._replace(manually_switched=True)
    yield tick(state, missed=True)


def deletions(state):
    """Yield Job deletions, except for a Job that is the only record of a recent power-off."""
    has_shutdown_record = ShutdownRecord.annotation in state.find("Node", SLOT).body["metadata"]["annotations"]
    for job in state.all("Job"):
        if (
            has_shutdown_record
            or not state.recent_power_off
            or invariants.job_type(job.model) == names.JOB_TYPE_STARTUP
        ):
            yield f"a user deletes Job {job.name}", state.put(job.key)


def recoveries(state):
    """Yield the steps in which a stalled component resumes. They spend no budget."""
    for component in sorted(state.stalled):
        after = state._replace(stalled=state.stalled - {component})
        if _has_work(after, component):
            yield f"component {component} resumes", after
