"""A cluster with simulated machines and the operator, which a test drives synchronously on virtual time."""

import asyncio
import contextlib
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from email.utils import format_datetime
from functools import cache, partial
from typing import TYPE_CHECKING, Any, Self
from urllib.parse import parse_qs, urlsplit

import orjson
import yaml
from harness.claims import create_claim, default_end_reason
from harness.cluster import CRDS

from homelab_api import names
from homelab_api.core import CoreNode, Job, Pod
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Call, Group, Node, NodeClaim
from homelab_autoscaler.claim.create import ClaimFactory
from homelab_autoscaler.controllers.dependencies import ControllerOptions
from homelab_autoscaler.install.permissions import LEADER_LEASE
from homelab_autoscaler.lifecycle.jobs.spec import JobOptions
from homelab_autoscaler.provider.errors import CallError
from homelab_autoscaler.provider.scale import Scaler
from homelab_autoscaler.provider.state.pool import PoolState
from homelab_autoscaler.runtime import Client, ClientConfig, MergePatch, NotFoundError, ServerClock
from homelab_autoscaler.runtime.client.transport import Reply
from homelab_autoscaler.runtime.errors import TransportError
from homelab_autoscaler.settings import Settings
from homelab_simulation.machines.companion import MachineRoom
from homelab_simulation.machines.spec import Behaviour, MachineSpec
from kube_sandbox.apimachinery import resources
from kube_sandbox.apiserver import ApiServer, ApiServerOptions
from kube_sandbox.apiserver.request import ADMIN, ApiRequest, User
from kube_sandbox.apiserver.store.objects import Change, Key, StoredObject
from kube_sandbox.client import STRATEGIC_PATCH
from kube_sandbox.clock import ManualSandboxClock
from kube_sandbox.cluster.control_plane import ControlPlaneOptions, LocalControlPlane
from kube_sandbox.cluster.simulators import SimulatorOptions
from kube_sandbox.cluster.timings import Timings
from kube_sandbox.kubelet.kubelet import Kubelet
from kube_sandbox.kubelet.node_agent import KubeletTimings, NodeSpec
from virtual.activity import ACTIVITY_CHECK
from virtual.operator import FakeLeadership, OperatorKilled, RecordedEvent, VirtualOperator
from virtual.probes import FakeProber
from virtual.scripts import PowerScript, ScriptRuntime
from virtual.shuffled import ShuffledOperator
from virtual.ups import FakeUps

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.meta import JsonObject, KubeObject

NAMESPACE = "lab"
START = datetime(2026, 3, 4, 9, 0, tzinfo=UTC)
_OPERATOR = User("system:serviceaccount:homelab:manager", ("system:authenticated",))
_CRD_COLLECTION = "apiextensions.k8s.io/customresourcedefinitions"
_LEASE_COLLECTION = "coordination.k8s.io/leases"
_HELD_LEASE = {"holderIdentity": "manager", "leaseDurationSeconds": 2**31 - 1, "renewTime": f"{START:%FT%T}.000000Z"}
"""The virtual operator has no leader election, so the Lease that user interfaces read needs no renewals."""
_HOST_TIMINGS = KubeletTimings(ready_after=0.0, lease_renew=30.0, status_check=300.0)
"""The node that runs the Jobs never fails, so it sends just enough heartbeats to stay Ready."""


@cache
def _stored_crds() -> list[StoredObject]:
    """Return our CRDs as an API server stores them. Validating them takes longer than many tests, so it runs once."""
    server = ApiServer(ManualSandboxClock(START))
    for file in sorted(CRDS.glob("*.yaml")):
        for body in yaml.load_all(file.read_bytes(), yaml.CSafeLoader):
            run_sync(server.local().create(resources.path(resources.CRDS), body))
    return server.store.collection(_CRD_COLLECTION).items()


class VirtualClock:
    """Adapts the sandbox clock to the operator's clock interface. Waits inside a reconcile return immediately.

    Attributes:
        skew: How far the operator's clock is ahead of the rest of the cluster.
    """

    def __init__(self, clock: ManualSandboxClock) -> None:
        self._clock = clock
        self.skew = timedelta()

    def now(self) -> datetime:
        return self._clock.now() + self.skew

    def monotonic(self) -> float:
        return self._clock.monotonic()

    def sleep(self, seconds: float, stop: Any = None) -> bool:
        del seconds
        return bool(stop and stop.is_set())

    def wait(self, condition: Any, timeout: float | None) -> bool:
        del condition, timeout
        return False


class InProcessTransport:
    """A synchronous transport to the in-process API server.

    Attributes:
        before: Called with (method, target, body) before each request is sent. May raise.
        interceptor: Called with (method, target). Returns (status, body) to respond in place of the server, or None.
        after: Like `before`, but called after the server has responded and before the caller sees the response.
    """

    def __init__(self, handle: Any, user: User, time: ManualSandboxClock, clock: Any) -> None:
        self._handle = handle
        self._user = user
        self._time = time
        self._clock = clock
        self.before: Callable[[str, str, bytes], None] = lambda *_: None
        self.after: Callable[[str, str, bytes], None] = lambda *_: None
        self.interceptor: Callable[[str, str], tuple[int, bytes] | None] = lambda *_: None
        self.writes: list[str] = []

    def request(self, method: str, target: str, *, body: bytes | None = None, content_type: str = "", **_: Any) -> Any:
        self.before(method, target, body or b"")
        intercepted = self.interceptor(method, target)
        if intercepted is not None:
            status, response_body = intercepted
            return Reply(status, {"content-type": "application/json"}, response_body)
        parts = urlsplit(target)
        headers = {"content-type": content_type or "application/json", "accept": "application/json"}
        api_request = ApiRequest(method, parts.path, parse_qs(parts.query), headers, body or b"", {}, self._user)
        response = run_sync(self._handle(api_request))
        if response.abort:
            raise TransportError(f"{method} {target}: injected")
        if method != "GET" and response.status < 300:
            self.writes.append(f"{method} {parts.path}")
        self.after(method, target, body or b"")
        if isinstance(self._clock, ServerClock):
            self._clock.observe_date(format_datetime(self._time.now(), usegmt=True), self._clock.monotonic())
        return Reply(response.status, {key.lower(): value for key, value in response.headers}, response.body)

    def close(self) -> None:
        return None


def run_sync(coroutine: Any) -> Any:
    """Run a coroutine that never suspends, and return its result."""
    try:
        coroutine.send(None)
    except StopIteration as done:
        return done.value
    coroutine.close()
    raise AssertionError("the API server call blocked: latencies and webhooks are not supported on virtual time")


class VirtualCluster:
    """The control plane, machines and operator. Use it as a context manager.

    Durations are virtual seconds. Time passes only when the test advances it, for example with `run` or `until`. Call
    `start` to start the operator.

    Most methods default to the machine and slot "m", its Node "node-m", the Group "pool" and the namespace "lab".

    Attributes:
        room: The simulated machines and their BMC.
        plane: The API server and the Kubernetes controllers.
        reported: The Events that the operator has recorded.
        ups: The UPS of every pool that has `spec.ups`.
        connections: What a `VirtualWatcher` has reported. See `RunHistory`.
        assembly: The controller options that the next `start` uses.
    """

    def __init__(
        self,
        *,
        settings: Settings | None = None,
        server: ApiServerOptions | None = None,
        companions: tuple[Any, ...] = (),
        timings: Timings | None = None,
    ) -> None:
        self.settings = settings or Settings()
        self.time = ManualSandboxClock(START)
        self.clock = VirtualClock(self.time)
        self._loop = asyncio.new_event_loop()
        self.room = MachineRoom()
        self._host_timings = replace(timings.kubelet, ready_after=0.0) if timings else _HOST_TIMINGS
        simulators = SimulatorOptions(timings or Timings(), host_node=False, companions=(self.room, *companions))
        options = ControlPlaneOptions(server=server or ApiServerOptions(), simulators=simulators)
        self.plane = LocalControlPlane(options, self.time)
        self.reported: list[RecordedEvent] = []
        self.start_count = 0
        self._changed: asyncio.Event | None = None
        self._tasks: list[asyncio.Task[None]] = []
        self.operator: VirtualOperator | None = None
        self.create_operator: Callable[..., VirtualOperator] = VirtualOperator
        self.ups = FakeUps(self.time.now)
        self.prober = FakeProber(self.room, self.time.now)
        self.connections: dict[str, list[tuple[datetime, set[tuple[str, int]]]]] = {}
        self.assembly = ControllerOptions(
            namespace=NAMESPACE,
            own_namespace=NAMESPACE,
            jobs=JobOptions(driver_image=lambda: "manager"),
            allow_control_plane=True,
            ups_reader=self.ups,
            prober=self.prober,
        )
        self.failure: BaseException | None = None
        self._interceptor: Callable[[str, str], tuple[int, bytes] | None] = lambda *_: None

    def __enter__(self) -> Self:
        self._run(self.plane.start())
        self.client = self._client(ADMIN, self.clock)
        for crd in _stored_crds():
            self.plane.server.store.put(_CRD_COLLECTION, crd.key, crd.load())
        self._create_as_admin(resources.NAMESPACES, {"metadata": {"name": NAMESPACE}})
        self._create_as_admin(resources.LEASES, {"metadata": {"name": LEADER_LEASE}, "spec": _HELD_LEASE})
        self.scripts = ScriptRuntime(self.time, self.room)
        host = NodeSpec(
            "host",
            labels={"node-role.kubernetes.io/control-plane": ""},
            taints=({"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"},),
        )
        client = self.plane.server.local("system:node:host")
        self._kubelet = Kubelet(client, self.time, host, self.scripts, self._host_timings)
        self.host_kubelet_task = self.spawn(self._kubelet.run())
        self.plane.server.store.listeners.append(self._wake_operator)
        self.apply_group()
        self.run(1)
        return self

    def __exit__(self, error_type: type[BaseException] | None, *_: object) -> None:
        bugs: list[str] = []
        if self.operator is not None:
            # Report these after cleanup, because an event loop that is left open would fail later tests.
            bugs, self.operator.bugs = self.operator.bugs, []
        self.kill_operator()
        for task in [*self._tasks, *self.scripts.tasks]:
            task.cancel()
        self._run(asyncio.gather(*self._tasks, *self.scripts.tasks, return_exceptions=True))
        self._run(self.plane.close())
        self._loop.run_until_complete(self._loop.shutdown_asyncgens())
        self._loop.close()
        assert error_type is not None or not bugs, bugs

    def _wake_operator(self, change: Change) -> None:
        # Most changes are kubelet heartbeats, which the operator does not watch.
        if self.operator is not None and (change.collection != _LEASE_COLLECTION or self.operator.has_work):
            self._changed.set()

    def _handle(self, request: ApiRequest) -> Any:
        return self.plane.server.handle(request)

    def _client(self, user: User, clock: Any) -> Client:
        transport = InProcessTransport(self._handle, user, self.time, clock)
        if user is _OPERATOR:
            transport.interceptor = self._call_interceptor
        return Client(ClientConfig(host="http://virtual"), clock, transport=transport)  # type: ignore[arg-type]

    def start(self, vacant_since: datetime | None = None) -> VirtualOperator:
        """Start the operator with empty caches. `vacant_since` is the time since which the Lease had no holder."""
        assert self.operator is None, "the operator is already running"
        self.start_count += 1
        clock = ServerClock(self.clock)
        client = self._client(_OPERATOR, clock)
        leadership = FakeLeadership(f"manager-{self.start_count}", self.start_count, self.time.now(), vacant_since)
        self.operator = self.create_operator(
            self.plane.server.store, client, clock, self.settings, self.assembly, leadership, self.reported
        )
        self._changed = asyncio.Event()
        self._changed.set()
        self._operator_task = self.spawn(self._run_operator(self.operator, self._changed))
        return self.operator

    def shuffle(self, seed: str) -> None:
        """Give the operators that start from now on a random queue order and random cache delays."""
        self.create_operator = partial(ShuffledOperator, seed)
        # No other controller can run while a reconcile waits for one, so that wait must time out at once.
        self.settings = self.settings.model_copy(update={"claim_record_wait": 0.0})

    def start_second_operator(self, namespace: str) -> VirtualOperator:
        """Start a second installation, with its own Lease, for the pools in `namespace`."""
        clock = ServerClock(self.clock)
        store = self.plane.server.store
        changed = asyncio.Event()
        leadership = FakeLeadership("other", 1, self.time.now(), lease_uid="another-lease")
        options = replace(self.assembly, namespace=namespace, own_namespace=namespace)
        other = VirtualOperator(
            store, self._client(_OPERATOR, clock), clock, self.settings, options, leadership, self.reported
        )
        store.listeners.append(lambda _: changed.set())
        self.spawn(self._run_operator(other, changed))
        return other

    def intercept_requests(self, respond: Callable[[str, str], tuple[int, bytes] | None]) -> None:
        """Intercept the operator's requests. `respond(method, target)` returns (status, body), or None to forward."""
        self._interceptor = respond

    def _call_interceptor(self, method: str, target: str) -> tuple[int, bytes] | None:
        return self._interceptor(method, target)

    def kill_operator(self) -> None:
        """Stop the operator abruptly, if it is running."""
        if self.operator is None:
            return
        assert not self.operator.bugs, self.operator.bugs
        self.operator = None
        self._operator_task.cancel()
        self._run(asyncio.gather(self._operator_task, return_exceptions=True))

    def restart(self) -> VirtualOperator:
        """Kill the operator and start a new one."""
        self.kill_operator()
        return self.start()

    async def _run_operator(self, operator: VirtualOperator, changed: asyncio.Event) -> None:
        try:
            while True:
                changed.clear()
                wait = operator.tick()
                if not changed.is_set():
                    await self.wait_for_event(changed, wait)
                else:
                    await asyncio.sleep(0)
        except OperatorKilled:
            return
        except Exception as error:  # noqa: BLE001 - `run` raises it
            self.failure = error

    async def wait_for_event(self, changed: asyncio.Event, wait: float | None) -> None:
        """Wait until the event is set, or for `wait` seconds unless that is None."""
        waits = {asyncio.ensure_future(changed.wait())}
        if wait is not None:
            waits.add(asyncio.ensure_future(self.time.sleep(max(wait, 0.001))))
        try:
            await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in waits:
                task.cancel()

    def spawn(self, coroutine: Any) -> Any:
        """Run a coroutine as a background task until the cluster exits."""
        task = self._loop.create_task(coroutine)
        self._tasks.append(task)
        return task

    def _run(self, coroutine: Any) -> Any:
        return self._loop.run_until_complete(coroutine)

    def run(self, seconds: float) -> None:
        """Advance virtual time. Fails if a reconciler raised an unexpected exception."""
        if self.operator is not None and self.operator.has_work:
            self._changed.set()
        self._run(self.time.advance(seconds))
        if self.failure is not None:
            raise self.failure
        assert self.operator is None or not self.operator.bugs, self.operator.bugs

    def until(self, what: str, predicate: Callable[[], Any], within: float = 3600, step: float = 1.0) -> float:
        """Advance virtual time until `predicate` is true, and return the elapsed seconds."""
        begin = self.time.monotonic()
        while not predicate():
            assert self.time.monotonic() - begin < within, f"not within {within} s: {what}\n{self.describe()}"
            self.run(step)
        return self.time.monotonic() - begin

    @property
    def seconds(self) -> float:
        """Virtual seconds since the cluster was created."""
        return self.time.monotonic()

    def apply_group(self, name: str = "pool", **spec: Any) -> None:
        """Patch a Group's spec, or create the Group. Unless `spec` says otherwise, only requests keep a machine on."""
        with contextlib.suppress(NotFoundError):
            self.client.patch(Group, name, NAMESPACE, MergePatch({"spec": spec}))
            return
        spec = {"adoptRunningMachines": False, "manualPowerOn": {"keepFor": "1ms"}, **spec}
        self.client.create_json(Group, {"metadata": {"name": name, "namespace": NAMESPACE}, "spec": spec}, NAMESPACE)

    def slot_body(self, name: str, group: str = "pool", **spec: Any) -> JsonObject:
        """Return the body of a slot. Spec fields that are None are omitted."""
        fields = {
            "kubernetesNodeName": f"node-{name}",
            "startupPodSpec": {"image": "power", "command": ["on", name]},
            "shutdownPodSpec": {"image": "power", "command": ["off", name]},
            **spec,
        }
        return {
            "metadata": {"name": name, "namespace": NAMESPACE, "labels": {names.LABEL_GROUP: group}},
            "spec": {key: value for key, value in fields.items() if value is not None},
        }

    def add_machine(
        self,
        name: str = "m",
        *,
        on: bool = False,
        slot: JsonObject | None = None,
        group: str = "pool",
        provider_id: str = "",
        taints: tuple[JsonObject, ...] = (),
        hardware_ids: tuple[str, str] = ("", ""),
        create_slot: bool = True,
        never_boots: bool = False,
        **behaviour: Any,
    ) -> str:
        """Create a simulated machine and return its name.

        Args:
            name: The name of the machine and its slot. Its Node is called `node-<name>`.
            on: Whether the machine is already running.
            slot: Fields of the slot's spec.
            group: The name of its pool.
            provider_id: The provider ID that the kubelet registers with.
            taints: The taints that the kubelet registers with.
            hardware_ids: The (system UUID, machine ID) that the kubelet reports.
            create_slot: False creates a machine that the operator does not know.
            never_boots: The machine powers on, but its operating system never starts.
            **behaviour: Other fields of `Behaviour`. See docs/contributing/architecture.md.
        """
        system_uuid, machine_id = hardware_ids
        node = NodeSpec(
            f"node-{name}",
            labels={names.LABEL_GROUP: group},
            provider_id=provider_id,
            taints=taints,
            system_uuid=system_uuid,
            machine_id=machine_id,
        )
        defaults = {"boot_seconds": 60.0, "stop_seconds": 5.0, "firmware_delay": 1.0, "dead": never_boots}
        spec = MachineSpec(name, node, Behaviour().with_changes(defaults | behaviour), initially_on=on)
        self.call_in_loop(lambda: self.room.fleet.add(spec))
        if create_slot:
            self.client.create_json(Node, self.slot_body(name, group, **(slot or {})), NAMESPACE)
        return name

    def add_standalone_machine(self, name: str = "m", slot: JsonObject | None = None, **machine: Any) -> str:
        """Like `add_machine`, but it registers no Node, and its slot has a probe and an activity check."""
        probe = {"tcpSocket": {"host": f"{name}.lan", "port": 22}}
        spec = {"kubernetesNodeName": None, "probe": probe, "activityCheck": ACTIVITY_CHECK, **(slot or {})}
        return self.add_machine(name, slot=spec, join_refused=True, **machine)

    def call_in_loop(self, action: Callable[[], Any]) -> Any:
        """Call a function on the event loop and return its result."""

        async def call() -> Any:
            return action()

        return self._run(call())

    def simulated_machine(self, machine: str) -> Any:
        """Return the simulated machine with this name."""
        return self.room.fleet[machine]

    def press_power_button(self, machine: str = "m") -> None:
        """Press the machine's power button, which toggles the power."""
        self.call_in_loop(self.simulated_machine(machine).press_button)

    def set_behaviour(self, machine: str, **values: Any) -> None:
        """Change fields of a simulated machine's behaviour."""
        simulated = self.simulated_machine(machine)
        self.call_in_loop(lambda: simulated.set_behaviour(simulated.behaviour.with_changes(values)))

    def make_unbootable(self, machine: str) -> None:
        """From now on, the machine powers on but its operating system never starts."""
        self.set_behaviour(machine, dead=True)

    def make_bootable(self, machine: str) -> None:
        """Undo `make_unbootable` or `never_boots`."""
        self.set_behaviour(machine, dead=False)

    def rename_node(self, machine: str, node: str) -> None:
        """Make the machine register under another Node name from its next boot, with unchanged hardware IDs."""
        self.change_node_spec(machine, name=node)

    def change_hardware_ids(self, machine: str, system_uuid: str, machine_id: str) -> None:
        """Make the machine report another system UUID and machine ID from its next boot."""
        self.change_node_spec(machine, system_uuid=system_uuid, machine_id=machine_id)

    def change_node_spec(self, machine: str, **fields: Any) -> None:
        """Change what the kubelet registers with at its next start."""
        simulated = self.simulated_machine(machine)
        node = replace(simulated.spec.node_spec, **fields)
        self.call_in_loop(lambda: setattr(simulated, "spec", replace(simulated.spec, node=node)))

    def set_power_script(self, command: str, machine: str, **values: Any) -> None:
        """Set how the machine's Job for a command, such as "on" or "off", behaves. See `PowerScript` for the values."""
        self.scripts.scripts[command, machine] = PowerScript(**values)

    def apply_schedule(
        self, name: str = "hours", slot: str = "m", *, schedule: JsonObject | None = None, **spec: Any
    ) -> None:
        """Create a ScheduledMachine, or patch it if it exists. The default window is 09:05 to 09:20."""
        windows = {"windows": [{"from": "09:05", "to": "09:20"}]}
        if self.scheduled_machine(name) is not None:
            changes = {**({"schedule": schedule} if schedule else {}), **spec}
            self.client.patch(ScheduledMachine, name, NAMESPACE, MergePatch({"spec": changes}))
            return
        body = {
            "metadata": {"name": name, "namespace": NAMESPACE},
            "spec": {"slotRef": {"name": slot}, "schedule": schedule or windows, **spec},
        }
        self.client.create_json(ScheduledMachine, body, NAMESPACE)

    def advance_to(self, time: str) -> None:
        """Advance virtual time to "HH:MM" UTC on the current day."""
        hour, _, minute = time.partition(":")
        now = self.time.now()
        self.run((now.replace(hour=int(hour), minute=int(minute), second=0, microsecond=0) - now).total_seconds())

    def create_claim(self, slot: str = "m", call: Call = Call.INCREASE_SIZE, **request: Any) -> NodeClaim:
        """Create a claim as the provider does, or for the call Manual, as a user does with kubectl."""
        clock = self.operator.clock if self.operator else self.clock
        factory = ClaimFactory(self.client, clock, self.settings)
        slot_object = self.client.get(Node, slot, NAMESPACE)
        return create_claim(self.client, factory, slot_object, call, **request)

    def create_manual_claim(
        self, name: str, slot: str = "m", *, call: str = "Manual", group: str = "pool", **spec: Any
    ) -> NodeClaim:
        """Create a claim as a user would with kubectl."""
        body = {
            "metadata": {"name": name, "namespace": NAMESPACE},
            "spec": {"slotRef": {"name": slot}, "request": {"call": call, "group": group}, **spec},
        }
        return self.client.create_json(NodeClaim, body, NAMESPACE)

    def delete_claim(self, claim: NodeClaim, reason: str = "") -> None:
        """Record the end reason on a claim and delete it. By default, its creator does that."""
        reason = reason or default_end_reason(claim)
        patch = MergePatch({"metadata": {"annotations": {names.ANNOTATION_END_REASON: reason}}})
        self.client.patch(NodeClaim, claim.name, NAMESPACE, patch)
        self.client.delete(NodeClaim, claim.name, NAMESPACE)

    def claim_and_wait_until_ready(self, slot: str = "m", **request: Any) -> NodeClaim:
        """Create a claim, wait until it is ready and return it."""
        claim = self.create_claim(slot, **request)
        self.until("ready", lambda: self.phase(claim) == "ready")
        return claim

    def create_pod(self, name: str, node: str = "node-m", labels: JsonObject | None = None, **annotations: str) -> None:
        """Create a workload pod on a Node."""
        body = {
            "metadata": {"name": name, "labels": labels or {"app": name}, "annotations": annotations},
            "spec": {"nodeName": node, "containers": [{"name": "c", "image": "app"}]},
        }
        self._create_as_admin(resources.PODS, body)

    def annotate(self, obj: KubeObject, annotations: dict[str, str | None]) -> None:
        """Patch an object's annotations. None removes an annotation."""
        self.client.patch(type(obj), obj.name, obj.namespace, MergePatch({"metadata": {"annotations": annotations}}))

    def set_taints(self, *taints: JsonObject, machine: str = "m") -> None:
        """Replace a Node's taints with the given ones, keeping the operator's own taints."""
        kept = [taint.to_json() for taint in self.node(machine).spec.taints if taint.key.startswith(names.GROUP)]
        self.client.patch(CoreNode, f"node-{machine}", None, MergePatch({"spec": {"taints": [*kept, *taints]}}))

    def set_node_condition(self, condition_type: str, status: str, machine: str = "m") -> None:
        """Set a Node condition. The node lifecycle controller turns it into a taint."""
        entry = {"type": condition_type, "status": status, "reason": "Told", "message": "", "lastTransitionTime": None}
        target = resources.path(resources.NODES, name=f"node-{machine}", sub="status")
        body = {"status": {"conditions": [entry]}}
        self._run(self.plane.server.local().patch(target, body, STRATEGIC_PATCH))

    def create_namespace(self, name: str) -> None:
        """Create a namespace."""
        self._create_as_admin(resources.NAMESPACES, {"metadata": {"name": name}})

    def create_pdb(self, name: str, labels: JsonObject, allowed: int = 0) -> None:
        """Create a PodDisruptionBudget with `maxUnavailable: allowed`, and wait until it has counted its pods."""
        spec = {"maxUnavailable": allowed, "selector": {"matchLabels": labels}}
        self._create_as_admin(resources.POD_DISRUPTION_BUDGETS, {"metadata": {"name": name}, "spec": spec})
        self.run(5)

    def _create_as_admin(self, resource: Any, body: JsonObject) -> JsonObject:
        full = {"apiVersion": resource.api_version, "kind": resource.kind, **body}
        target = resources.path(resource, NAMESPACE if resource.namespaced else None)
        return run_sync(self.plane.server.local().create(target, full))

    def provider(self) -> tuple[PoolState, Scaler]:
        """Build a new provider view and scaler from the operator's current caches."""
        self.run(0)
        assert self.operator is not None
        clock = self.operator.clock
        pool = PoolState(self.operator.client, self.operator.cache, clock, self.settings, NAMESPACE)
        pool.protection = self.operator.dependencies.protection
        return pool, Scaler(self.operator.client, pool, clock, self.settings)

    def target_size(self, group: str = "pool") -> int:
        """Return the result of NodeGroupTargetSize."""
        pool, _ = self.provider()
        return pool.view(group).target

    def increase_size(self, delta: int = 1, group: str = "pool") -> bool:
        """Call NodeGroupIncreaseSize and return whether it succeeded."""
        try:
            _, scaler = self.provider()
            scaler.increase(group, delta)
        except CallError:
            return False
        return True

    def run_autoscaler(self, machines: int, seconds: float, group: str = "pool", every: float = 10.0) -> int:
        """Simulate an autoscaler that keeps requesting `machines` machines. Return how many were granted in total."""
        granted = 0
        end = self.seconds + seconds
        while self.seconds < end:
            missing = machines - self.target_size(group)
            while missing > 0 and not self.increase_size(missing, group):
                missing -= 1
            granted += max(0, missing)
            self.run(every)
        return granted

    def get(self, kind: type[KubeObject], name: str, namespace: str | None = NAMESPACE) -> Any:
        """Return an object, or None if it does not exist."""
        with contextlib.suppress(NotFoundError):
            return self.client.get(kind, name, namespace)
        return None

    def raw(self, group: str, plural: str, name: str, namespace: str = NAMESPACE) -> JsonObject:
        """Return an object's stored JSON, including fields that our models do not have."""
        stored = self.plane.server.store.collection(f"{group}/{plural}").get(Key(namespace, name))
        assert stored is not None
        return stored.load()

    def scheduled_machine(self, name: str = "hours") -> Any:
        """Return the ScheduledMachine, or None if it does not exist."""
        return self.get(ScheduledMachine, name)

    def slot(self, name: str = "m") -> Any:
        return self.get(Node, name)

    def node(self, machine: str = "m") -> Any:
        return self.get(CoreNode, f"node-{machine}", None)

    def claims(self) -> list[NodeClaim]:
        return self.client.list(NodeClaim, NAMESPACE).items

    def jobs(self) -> list[Job]:
        return self.client.list(Job, NAMESPACE).items

    def pods(self) -> list[Pod]:
        return self.client.list(Pod, NAMESPACE).items

    def refetch(self, claim: NodeClaim) -> Any:
        """Read a claim again. Return None if it was deleted or replaced by another with the same name."""
        current = self.get(NodeClaim, claim.name)
        return current if current is not None and current.uid == claim.uid else None

    def phase(self, claim: NodeClaim) -> str:
        """Return the claim's phase, or "gone" if it was deleted or replaced."""
        current = self.refetch(claim)
        return "gone" if current is None else str(current.phase)

    def reason(self, claim: NodeClaim) -> str:
        current = self.refetch(claim)
        return "" if current is None else str(current.status.reason)

    def condition(self, obj: Any, condition_type: str) -> Any:
        """Return the object's condition of this type if its status is True, otherwise None."""
        for condition in obj.status.conditions:
            if condition.type == condition_type and condition.status == "True":
                return condition
        return None

    def power(self, machine: str = "m") -> str:
        """Return the machine's actual power state."""
        return str(self.simulated_machine(machine).power.value)

    def commands(self, machine: str = "m") -> list[str]:
        """Return the power commands that reached the machine, in order."""
        return [entry.command for entry in self.room.ledger.entries(machine)]

    def reasons(self, about: str = "") -> list[str]:
        """Return the reasons of the recorded Events, for the object named `about` or for all objects."""
        return [entry.reason for entry in self.reported if about in {"", entry.name}]

    def writes(self, since: int = 0) -> list[Any]:
        """Return entries of the API server's write log."""
        return self.plane.server.writes.since(since)

    def describe(self) -> str:
        """Return a summary of the cluster for failure messages."""
        lines = [f"at {self.seconds:.1f} s, machines {[(m.name, m.power.value) for m in self.room.fleet]}"]
        for slot in self.client.list(Node, NAMESPACE).items:
            conditions = [f"{entry.type}={entry.status}/{entry.reason}" for entry in slot.status.conditions]
            lines.append(f"slot {slot.name}: {slot.status.phase} {conditions} {slot.metadata.annotations}")
        lines += [
            f"claim {claim.name}: {claim.phase} {claim.status.reason} deleting={claim.deleting} "
            f"committed={claim.committed} shutdowns={claim.status.shutdown_attempts} {claim.status.message}"
            for claim in self.claims()
        ]
        lines += [
            f"job {job.name}: suspended={job.suspended} {orjson.dumps(job.to_json()['status'])!r}"
            for job in self.jobs()
        ]
        lines += [
            f"sm {sm.name}: {sm.status.phase} {sm.status.message} "
            f"{[f'{entry.type}={entry.status}/{entry.reason}' for entry in sm.status.conditions]}"
            for sm in self.client.list(ScheduledMachine, NAMESPACE).items
        ]
        lines += [f"pod {pod.name}: {pod.status.phase}" for pod in self.pods()]
        lines += [f"{entry.at:%H:%M:%S} {entry.name} {entry.reason} {entry.message}" for entry in self.reported[-12:]]
        return "\n".join(lines)
