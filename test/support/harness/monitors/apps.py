"""The monitor for apps that follow a machine."""

from typing import TYPE_CHECKING

from harness.monitors.base import Monitor, annotations, conditions, is_by_operator, job_slot, job_type, unsuspended_job
from harness.monitors.ground_truth import is_forced_off
from harness.record import ObjectChange
from homelab_api import names

if TYPE_CHECKING:
    from collections.abc import Iterator

    from harness.monitors.base import ReplayState
    from harness.record import RecordEntry
    from homelab_api.meta import JsonObject


class AppsStopFirst(Monitor):
    """An ordinary shutdown Job starts only after the pods of following apps are gone. No app loses its replicas."""

    guarantee = "W4"

    def observe(self, entry: RecordEntry, state: ReplayState) -> Iterator[str]:
        job = unsuspended_job(entry)
        if job and job_type(job) == names.JOB_TYPE_SHUTDOWN and not is_forced_off(job_slot(job), entry.at, state):
            for pod in state.all("pod"):
                if follows(pod, job_slot(job), state) and is_on_ready_node(pod, state):
                    yield f"Job {entry.name} was started although pod {pod['metadata']['name']} is not gone"
        if isinstance(entry, ObjectChange) and entry.kind == "app" and entry.before and is_by_operator(entry, state):
            before, after = _wanted_replicas(entry.before), _wanted_replicas(entry.after)
            if before != after:
                yield f"the operator has changed the replicas that app {entry.name} returns to from {before} to {after}"


def follows(pod: JsonObject, slot: str, state: ReplayState) -> bool:
    """Return whether the pod belongs to an app that names the machine, and that is not marked as overridden."""
    for app in state.all("app"):
        stored, selector = annotations(app), app["spec"]["selector"]["matchLabels"]
        is_overridden = stored.get(names.ANNOTATION_STOPPED_REPLICAS) == "overridden"
        named = stored.get(names.ANNOTATION_FOLLOWS_SIGNAL) or stored.get(names.ANNOTATION_FOLLOWS_MACHINE, "")
        if selector.items() <= pod["metadata"].get("labels", {}).items():
            return named.strip().lower() == slot and not is_overridden
    return False


def is_on_ready_node(pod: JsonObject, state: ReplayState) -> bool:
    return conditions(state.objects.get(("node", pod["spec"].get("nodeName")), {})).get("Ready") == "True"


def _wanted_replicas(app: JsonObject) -> str:
    return str(app["spec"]["replicas"] or annotations(app).get(names.ANNOTATION_STOPPED_REPLICAS, 0))
