"""Writes core/v1 Events to the API server."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.meta import JsonObject, format_time
from homelab_autoscaler.runtime.errors import NotFoundError
from homelab_autoscaler.runtime.patch import MergePatch
from homelab_autoscaler.runtime.recorder.correlator import Correlator, CorrelatorOptions, Observation, Verdict
from homelab_autoscaler.runtime.recorder.model import CoreEvent, ObjectReference
from homelab_autoscaler.runtime.recorder.recorder import EventSink

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_autoscaler.runtime.client import Client
    from homelab_autoscaler.runtime.clock import Clock

DEFAULT_NAMESPACE = "default"


def _namespace(reference: ObjectReference) -> str:
    return reference.namespace or DEFAULT_NAMESPACE


class _Names:
    """`<object>.<hex of nanoseconds>`, never the same twice in a process."""

    def __init__(self) -> None:
        self._last = 0

    def next(self, reference: ObjectReference, at: datetime) -> str:
        nanoseconds = int(at.timestamp() * 1_000_000) * 1000
        self._last = max(self._last + 1, nanoseconds)
        return f"{reference.name[:230]}.{self._last:x}"


class CoreSink(EventSink):
    """Writes corev1 Events: what kubectl and most tools read.

    A repeat patches the count and the last time of the stored event; one that has vanished meanwhile is created anew.
    """

    def __init__(
        self,
        client: Client,
        clock: Clock,
        component: str,
        instance: str,
        *,
        options: CorrelatorOptions | None = None,
    ) -> None:
        self._client = client
        self._component = component
        self._instance = instance
        self._correlator = Correlator(clock, options)
        self._names = _Names()
        self._judged: tuple[Observation, Verdict | None] | None = None

    def write(self, observation: Observation) -> bool:
        """See EventSink."""
        # A retry of the same observation must not count it twice.
        if self._judged is not None and self._judged[0] is observation:
            verdict = self._judged[1]
        else:
            verdict = self._correlator.judge(observation)
            self._judged = (observation, verdict)
        if verdict is None:
            return False
        namespace = _namespace(observation.reference)
        if verdict.stored_name is not None:
            body: JsonObject = {
                "count": verdict.count,
                "lastTimestamp": format_time(observation.at),
                "message": verdict.message,
            }
            try:
                self._client.patch(CoreEvent, verdict.stored_name, namespace, MergePatch(body))
            except NotFoundError:
                verdict = self._correlator.vanished(verdict, observation)
            else:
                return True
        name = self._names.next(observation.reference, observation.at)
        body = {
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {"name": name, "namespace": namespace},
            "involvedObject": observation.reference.to_json(),
            "type": observation.type,
            "reason": observation.reason,
            "message": verdict.message,
            "count": verdict.count,
            "firstTimestamp": format_time(verdict.first),
            "lastTimestamp": format_time(observation.at),
            "source": {"component": self._component},
            "reportingComponent": self._component,
            "reportingInstance": self._instance,
        }
        self._client.create_json(CoreEvent, body, namespace)
        self._correlator.stored(verdict.key, name)
        return True
