"""The node-level duties of a kubelet: registration, Lease renewal and status updates."""

import asyncio
import uuid
from dataclasses import dataclass, field, fields, replace
from typing import TYPE_CHECKING, Final

import structlog

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.client import MERGE_PATCH, STRATEGIC_PATCH, ApiClient
from kube_sandbox.framework.events import EventRecorder

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable
    from datetime import datetime

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.clock import SandboxClock

log = structlog.get_logger(__name__)

KUBELET_VERSION: Final = "v1.36.2"
_DEFAULT_CAPACITY: Final = {"cpu": "4", "memory": "16Gi", "pods": "110", "ephemeral-storage": "100Gi"}
_HEALTHY_CONDITIONS: Final = {
    "MemoryPressure": ("KubeletHasSufficientMemory", "kubelet has sufficient memory available"),
    "DiskPressure": ("KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
    "PIDPressure": ("KubeletHasSufficientPID", "kubelet has sufficient PID available"),
}


@dataclass(frozen=True, slots=True)
class NodeSpec:
    """The Node that a kubelet registers.

    Attributes:
        name: The name of the Node object.
        labels: Like `--node-labels`. The hostname, arch and os labels are added automatically.
        annotations: Annotations set at registration.
        taints: Like `--register-with-taints`.
        provider_id: Like `--provider-id`. Empty for none.
        capacity: Quantities by resource name.
        allocatable: Quantities available to pods. Defaults to the capacity.
        address: The node's InternalIP.
        system_uuid: The hardware UUID, reported as `nodeInfo.systemUUID`.
        machine_id: The ID of the OS installation, reported as `nodeInfo.machineID`. Cloned disks share it.
    """

    name: str
    labels: dict[str, str] = field(default_factory=dict)
    annotations: dict[str, str] = field(default_factory=dict)
    taints: tuple[JsonObject, ...] = ()
    provider_id: str = ""
    capacity: dict[str, str] = field(default_factory=lambda: dict(_DEFAULT_CAPACITY))
    allocatable: dict[str, str] = field(default_factory=dict)
    address: str = "127.0.0.1"
    system_uuid: str = ""
    machine_id: str = ""


@dataclass(frozen=True, slots=True)
class KubeletTimings:
    """Kubelet delays in seconds. The defaults follow the real kubelet.

    Attributes:
        lease_renew: Interval between Lease renewals.
        lease_duration: The Lease's `leaseDurationSeconds`, rounded to a whole number of at least 1.
        status_check: Interval between checks of whether the node status needs an update.
        status_report: Interval between reports of an unchanged status, which update the heartbeat times.
        ready_after: Time from registration until Ready=True.
        register_retry: Interval between registration attempts.
        restart_backoff: Initial delay before restarting a container. It doubles, up to 30 times this value.
        prepare_retry: Interval between attempts to start a pod whose Secret or ConfigMap is missing.
    """

    lease_renew: float = 10.0
    lease_duration: float = 40.0
    status_check: float = 10.0
    status_report: float = 300.0
    ready_after: float = 3.0
    register_retry: float = 2.0
    restart_backoff: float = 10.0
    prepare_retry: float = 2.0

    def scaled(self, factor: float) -> KubeletTimings:
        """Return a copy with every delay divided by `factor`."""
        return replace(self, **{item.name: getattr(self, item.name) / factor for item in fields(self)})


class NodeAgent:
    """Registers a node and keeps its Lease and status up to date.

    Like a real kubelet, it registers only once per start. If the Node is deleted later, neither the Node nor its Lease
    is recreated. An existing Node is reused with its labels, taints and providerID.
    """

    def __init__(
        self,
        client: ApiClient,
        clock: SandboxClock,
        node: NodeSpec,
        timings: KubeletTimings,
        *,
        wall_clock: Callable[[], datetime] | None = None,
        boot_id: str = "",
    ) -> None:
        """Create an agent.

        Args:
            client: A client with the node's user name.
            clock: The sandbox clock.
            node: The Node to register.
            timings: The kubelet's delays.
            wall_clock: Returns the machine's own time, which may be skewed. Defaults to the sandbox clock.
            boot_id: The boot ID to report, for a kubelet that restarts without a reboot. Defaults to a new one.
        """
        self._client = client
        self._clock = clock
        self.node = node
        self._timings = timings
        self._wall_clock = wall_clock or clock.now
        self._events = EventRecorder(client, clock, "kubelet", node.name)
        self.boot_id = boot_id or str(uuid.uuid4())
        self._path = resources.path(resources.NODES, name=node.name)
        self._ready_condition = (False, "KubeletNotReady", "container runtime network not ready")
        """Whether the node is ready, and the reason and message of its Ready condition."""
        self.pressures: frozenset[str] = frozenset()
        """Condition types other than Ready to report as True, such as DiskPressure."""
        self.registered = False
        self.became_ready = asyncio.Event()
        self._last_report_time = clock.monotonic()

    async def register(self) -> None:
        """Create the Node or reuse the existing one, retrying until it succeeds."""
        while not self.registered:
            try:
                await self._register()
            except (ApiStatusError, OSError) as error:
                log.info("registration failed", node=self.node.name, error=str(error))
                await self._clock.sleep(self._timings.register_retry)

    async def _register(self) -> None:
        spec: JsonObject = {}
        if self.node.provider_id:
            spec["providerID"] = self.node.provider_id
        if self.node.taints:
            spec["taints"] = list(self.node.taints)
        body: JsonObject = {
            "apiVersion": "v1",
            "kind": "Node",
            "metadata": {
                "name": self.node.name,
                "labels": {**self._default_labels(), **self.node.labels},
                "annotations": {
                    "volumes.kubernetes.io/controller-managed-attach-detach": "true",
                    **self.node.annotations,
                },
            },
            "spec": spec,
            "status": self._build_status(live=None),
        }
        try:
            await self._client.create(resources.path(resources.NODES), body)
        except ApiStatusError as error:
            if error.code != 409:
                raise
            await self._client.patch(self._path, {"metadata": {"labels": self._default_labels()}}, STRATEGIC_PATCH)
            await self.post_status()
        self.registered = True
        # Like the real kubelet, use the node's name as its UID in the Event.
        await self._events.record(
            {"kind": "Node", "apiVersion": "v1", "metadata": {"name": self.node.name, "uid": self.node.name}},
            "Normal",
            "Starting",
            "Starting kubelet.",
        )

    def _default_labels(self) -> dict[str, str]:
        return {
            "kubernetes.io/hostname": self.node.name,
            "kubernetes.io/arch": "amd64",
            "kubernetes.io/os": "linux",
        }

    def set_ready(self, *, ready: bool, reason: str = "", message: str = "") -> None:
        """Set the Ready condition for the next status update."""
        default_reason, default_message = (
            ("KubeletReady", "kubelet is posting ready status") if ready else ("KubeletNotReady", "not ready")
        )
        self._ready_condition = (ready, reason or default_reason, message or default_message)

    def _build_status(self, live: JsonObject | None) -> JsonObject:
        """Build the node status. Unchanged conditions keep their transition times from `live`, the stored Node."""
        now = objects.format_time(self._wall_clock())
        ready, reason, message = self._ready_condition
        condition_values = {
            kind: ("False", *reason_and_message) for kind, reason_and_message in _HEALTHY_CONDITIONS.items()
        }
        condition_values |= {kind: ("True", f"KubeletHas{kind}", "under pressure") for kind in self.pressures}
        condition_values["Ready"] = ("True" if ready else "False", reason, message)
        conditions: list[JsonObject] = []
        for kind, (value, condition_reason, condition_message) in condition_values.items():
            existing = objects.condition(live, kind) if live is not None else None
            transition_time = (
                existing["lastTransitionTime"] if existing is not None and existing.get("status") == value else now
            )
            entry = {"type": kind, "status": value, "reason": condition_reason, "message": condition_message}
            conditions.append({**entry, "lastHeartbeatTime": now, "lastTransitionTime": transition_time})
        return {
            "addresses": [
                {"type": "InternalIP", "address": self.node.address},
                {"type": "Hostname", "address": self.node.name},
            ],
            "capacity": self.node.capacity,
            "allocatable": self.node.allocatable or self.node.capacity,
            "conditions": conditions,
            "nodeInfo": {
                "architecture": "amd64",
                "bootID": self.boot_id,
                "containerRuntimeVersion": "sandbox://1",
                "kernelVersion": "6.1.0",
                "kubeProxyVersion": "",
                "kubeletVersion": KUBELET_VERSION,
                "machineID": self.node.machine_id,
                "operatingSystem": "linux",
                "osImage": "sandbox machine",
                "systemUUID": self.node.system_uuid,
            },
        }

    async def post_status(self) -> None:
        """Write the node status if it has changed or if the periodic report is due."""
        live = await self._client.get(self._path)
        desired = self._build_status(live)
        current = objects.status(live)
        previous_boot_id = (current.get("nodeInfo") or {}).get("bootID")
        if previous_boot_id and previous_boot_id != self.boot_id:
            text = f"Node {self.node.name} has been rebooted, boot id: {self.boot_id}"
            await self._events.record(live, "Warning", "Rebooted", text)
        due = self._clock.monotonic() - self._last_report_time >= self._timings.status_report
        if (
            not due
            and all(current.get(name) == desired[name] for name in ("capacity", "allocatable", "nodeInfo"))
            and all(_has_condition(current, item) for item in desired["conditions"])
        ):
            return
        await self._client.patch(f"{self._path}/status", {"status": desired}, STRATEGIC_PATCH)
        self._last_report_time = self._clock.monotonic()

    async def run_status_loop(self) -> None:
        """Post the initial status, become ready after `ready_after`, and then keep the status up to date."""
        await self._try(self.post_status)
        await self._clock.sleep(self._timings.ready_after)
        self.set_ready(ready=True)
        while True:
            if await self._try(self.post_status):
                self.became_ready.set()
            await self._clock.sleep(self._timings.status_check)

    async def run_lease_loop(self) -> None:
        """Renew the node's Lease until cancelled, creating it if it is missing."""
        while True:
            await self._try(self._renew_lease)
            await self._clock.sleep(self._timings.lease_renew)

    async def _renew_lease(self) -> None:
        target = resources.path(resources.LEASES, resources.NODE_LEASE_NAMESPACE, self.node.name)
        renewed = objects.format_micro_time(self._wall_clock())
        try:
            await self._client.patch(target, {"spec": {"renewTime": renewed}}, MERGE_PATCH)
        except ApiStatusError as error:
            if error.code != 404:
                raise
        else:
            return
        # The Lease is owned by the Node. If the Node is gone, this raises 404 and no Lease is created.
        node = await self._client.get(self._path)
        owner = {"apiVersion": "v1", "kind": "Node", "name": self.node.name, "uid": objects.uid(node)}
        body: JsonObject = {
            "apiVersion": "coordination.k8s.io/v1",
            "kind": "Lease",
            "metadata": {
                "name": self.node.name,
                "namespace": resources.NODE_LEASE_NAMESPACE,
                "ownerReferences": [owner],
            },
            "spec": {
                "holderIdentity": self.node.name,
                "leaseDurationSeconds": max(1, round(self._timings.lease_duration)),
                "renewTime": renewed,
            },
        }
        await self._client.create(resources.path(resources.LEASES, resources.NODE_LEASE_NAMESPACE), body)

    async def _try(self, action: Callable[[], Awaitable[None]]) -> bool:
        """Run an action and return whether it succeeded. A kubelet must survive API errors and outages."""
        try:
            await action()
        except (ApiStatusError, OSError) as error:
            log.debug("kubelet API call failed", node=self.node.name, error=str(error))
            return False
        return True


def _has_condition(current: JsonObject, desired: JsonObject) -> bool:
    """Return whether the node status `current` has the condition `desired`, ignoring its timestamps."""
    return any(
        all(item.get(name) == desired[name] for name in ("type", "status", "reason", "message"))
        for item in current.get("conditions") or []
    )
