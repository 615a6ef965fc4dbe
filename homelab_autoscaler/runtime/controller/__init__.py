"""Controllers, which map watch events to reconcile requests and process them with worker threads.

Start with `builder`, which defines a controller, and `reconcile`, which has the interface for reconcilers.
"""

from homelab_autoscaler.runtime.controller.consistency import ConsistencyGate, report_writes_to_gates
from homelab_autoscaler.runtime.controller.controller import Controller
from homelab_autoscaler.runtime.controller.runner import CacheSyncError, ControllerRunner

__all__ = ["CacheSyncError", "ConsistencyGate", "Controller", "ControllerRunner", "report_writes_to_gates"]
