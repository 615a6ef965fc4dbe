"""Records Kubernetes Events. `EventRecorder` queues them, and a sink writes them to the API server."""

from homelab_autoscaler.runtime.recorder.correlator import COMBINED_PREFIX, Correlator, CorrelatorOptions, RecordedEvent
from homelab_autoscaler.runtime.recorder.model import CoreEvent, ObjectReference
from homelab_autoscaler.runtime.recorder.recorder import DEDUPE_BY_REASON, EventRecorder, EventSink, EventType
from homelab_autoscaler.runtime.recorder.sink import CoreSink

__all__ = [
    "COMBINED_PREFIX",
    "DEDUPE_BY_REASON",
    "CoreEvent",
    "CoreSink",
    "Correlator",
    "CorrelatorOptions",
    "EventRecorder",
    "EventSink",
    "EventType",
    "ObjectReference",
    "RecordedEvent",
]
