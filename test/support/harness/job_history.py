"""Replays all changes to a pool's Jobs with a watch from an earlier resourceVersion. Works on any control plane."""

import json
from dataclasses import dataclass
from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.core import Job
from homelab_autoscaler.runtime.client.request import collection_path, with_query

if TYPE_CHECKING:
    from harness.pool import PoolClient

_MARKER = "history-ends-here"


@dataclass(frozen=True)
class JobEvent:
    """One watch event for a Job."""

    type: str
    job: Job

    @property
    def is_active(self) -> bool:
        """Whether the Job may run a pod after this event."""
        return self.type != "DELETED" and not self.job.suspended and not self.job.finished


class JobHistory:
    """The changes to a pool's Jobs since this object was created."""

    def __init__(self, pool: PoolClient) -> None:
        self._pool = pool
        self._start_version = pool.client.list(Job, pool.namespace).resource_version

    def read(self) -> list[JobEvent]:
        """Return every change to a lifecycle Job so far, oldest first."""
        client, namespace = self._pool.client, self._pool.namespace
        path = collection_path(Job.resource, namespace)
        body = {"metadata": {"name": _MARKER}, "spec": {"suspend": True, "template": _NOOP_POD_TEMPLATE}}
        marker = client.create_json(Job, body, namespace)
        query = {"watch": True, "resourceVersion": self._start_version, "timeoutSeconds": 30}
        stream = client.transport.stream(with_query(path, query), inactivity=60)
        events = []
        try:
            for line in stream.lines():
                event = json.loads(line)
                job = Job.from_json(event["object"])
                if job.uid == marker.uid:
                    return events
                if names.LABEL_JOB_TYPE in job.metadata.labels:
                    events.append(JobEvent(event["type"], job))
        finally:
            stream.close()
            client.delete(Job, _MARKER, namespace, uid=marker.uid, propagation="Background")
        raise AssertionError(f"the Job watch in {namespace} ended before the marker Job")

    def check(self) -> None:
        """Assert that no slot ever had two active lifecycle Jobs at the same time."""
        active_by_slot: dict[str, dict[str, str]] = {}
        for event in self.read():
            active = active_by_slot.setdefault(event.job.metadata.labels[names.LABEL_NODE], {})
            active.pop(event.job.uid, None)
            if event.is_active:
                active[event.job.uid] = event.job.name
            assert len(active) <= 1, f"two lifecycle Jobs are active at the same time: {sorted(active.values())}"


_NOOP_POD_TEMPLATE = {
    "spec": {"restartPolicy": "Never", "containers": [{"name": "none", "image": "none", "command": ["true"]}]}
}
