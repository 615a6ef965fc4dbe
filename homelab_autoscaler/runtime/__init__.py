"""A general-purpose controller runtime, modeled on controller-runtime and client-go.

It contains nothing that is specific to machines. The main parts, in the order in which data flows:

1. `Client` sends typed, uncached requests to the API server. `load_config` finds the server.
2. `Cache` runs one informer per kind, which lists, watches and stores objects. A `Lister` reads them.
3. `ControllerBuilder` maps events to `Request`s on a work queue. Workers pass each one to a `Reconciler`.
4. `Manager` starts and stops everything, and provides leader election, probes, metrics and an event recorder.

A minimal operator:

    class LabelNodes:
        def __init__(self, manager: Manager) -> None:
            self._nodes = manager.cache.lister(CoreNode)
            self._client = manager.client

        def reconcile(self, request: Request) -> Result:
            node = self._nodes.get(request.name)
            if node is not None and "seen" not in node.metadata.labels:
                patch = MergePatch({"metadata": {"labels": {"seen": "true"}}})
                self._client.patch(CoreNode, node.name, None, patch)
            return Result()

    manager = Manager(ManagerOptions(config=load_config()))
    manager.cache.informer(CoreNode)
    ControllerBuilder(manager, "label-nodes").for_(CoreNode).complete(LabelNodes(manager))
    run_process(manager)

Clocks, random generators and object sources are injected, so that tests can replace them.
See docs/contributing/architecture.md.
"""

from importlib import import_module
from typing import TYPE_CHECKING

from homelab_autoscaler.runtime.client import Client, ObjectList
from homelab_autoscaler.runtime.client.config import ClientConfig, ConfigError, load_config
from homelab_autoscaler.runtime.client.objects import get_or_none, patch_metadata, reread
from homelab_autoscaler.runtime.client.patch import ApplyPatch, JsonPatch, MergePatch, Patch, StrategicMergePatch
from homelab_autoscaler.runtime.clock import Clock, SystemClock
from homelab_autoscaler.runtime.errors import (
    AlreadyExistsError,
    ApiError,
    BadRequestError,
    ConflictError,
    DeadlineExceededError,
    DeniedError,
    ForbiddenError,
    GoneError,
    IncompleteListError,
    InternalServerError,
    InvalidError,
    KindNotServedError,
    NotFoundError,
    PatchTestError,
    ServerTimeoutError,
    TooManyRequestsError,
    TransportError,
    UnauthorizedError,
    UnavailableError,
)
from homelab_autoscaler.runtime.server_clock import ClockJump, ServerClock, last_jump, steady_for, wait_start
from homelab_autoscaler.runtime.stop import StopSignal

# A command that only sends requests must not wait for these modules and their libraries, so they load on first use.
_LAZY_NAMES = {
    "cache": ("Cache", "Informer", "Lister"),
    "controller": ("Controller",),
    "controller.builder": ("ControllerBuilder",),
    "controller.reconcile": ("Reconciler", "Request", "Result", "TerminalError"),
    "leaderelection": ("LeaderElectionOptions", "Leadership", "LeadershipLost"),
    "manager": ("Manager", "ManagerOptions", "Runnable", "run_process"),
    "recorder": ("DEDUPE_BY_REASON", "EventRecorder"),
}
if TYPE_CHECKING:
    from homelab_autoscaler.runtime.cache import Cache, Informer, Lister
    from homelab_autoscaler.runtime.controller import Controller
    from homelab_autoscaler.runtime.controller.builder import ControllerBuilder
    from homelab_autoscaler.runtime.controller.reconcile import Reconciler, Request, Result, TerminalError
    from homelab_autoscaler.runtime.leaderelection import LeaderElectionOptions, Leadership, LeadershipLost
    from homelab_autoscaler.runtime.manager import Manager, ManagerOptions, Runnable, run_process
    from homelab_autoscaler.runtime.recorder import DEDUPE_BY_REASON, EventRecorder
else:

    def __getattr__(name: str) -> object:
        for module, names in _LAZY_NAMES.items():
            if name in names:
                return getattr(import_module(f"{__name__}.{module}"), name)
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


__all__ = [
    "DEDUPE_BY_REASON",
    "AlreadyExistsError",
    "ApiError",
    "ApplyPatch",
    "BadRequestError",
    "Cache",
    "Client",
    "ClientConfig",
    "Clock",
    "ClockJump",
    "ConfigError",
    "ConflictError",
    "Controller",
    "ControllerBuilder",
    "DeadlineExceededError",
    "DeniedError",
    "EventRecorder",
    "ForbiddenError",
    "GoneError",
    "IncompleteListError",
    "Informer",
    "InternalServerError",
    "InvalidError",
    "JsonPatch",
    "KindNotServedError",
    "LeaderElectionOptions",
    "Leadership",
    "LeadershipLost",
    "Lister",
    "Manager",
    "ManagerOptions",
    "MergePatch",
    "NotFoundError",
    "ObjectList",
    "Patch",
    "PatchTestError",
    "Reconciler",
    "Request",
    "Result",
    "Runnable",
    "ServerClock",
    "ServerTimeoutError",
    "StopSignal",
    "StrategicMergePatch",
    "SystemClock",
    "TerminalError",
    "TooManyRequestsError",
    "TransportError",
    "UnauthorizedError",
    "UnavailableError",
    "get_or_none",
    "last_jump",
    "load_config",
    "patch_metadata",
    "reread",
    "run_process",
    "steady_for",
    "wait_start",
]
