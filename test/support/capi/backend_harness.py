"""A single-threaded harness for the Cluster API backend, with one ScheduledMachine on virtual time."""

import asyncio
import contextlib
import re
from datetime import UTC, datetime, timedelta
from pathlib import Path

import orjson
import yaml
from virtual.cluster import InProcessTransport, VirtualClock, run_sync

from capi.reconciler import BackendReconciler
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_autoscaler.lifecycle.drain.eviction import PodEvictor
from homelab_autoscaler.lifecycle.node.writer import NodeWriter
from homelab_autoscaler.reclaim.agent_config import AgentConfigWriter
from homelab_autoscaler.reclaim.auto_return import ScheduleDisabler
from homelab_autoscaler.runtime import Client, ClientConfig, MergePatch, NotFoundError
from homelab_autoscaler.schedule.backend.capi.backend import CapiBackend
from homelab_autoscaler.schedule.backend.capi.cluster import NodeCluster
from homelab_autoscaler.slot.node_protection import NodeProtection
from homelab_simulation.clusterapi import ClusterApi
from kube_sandbox.apimachinery import resources
from kube_sandbox.apiserver import ApiServerOptions
from kube_sandbox.apiserver.request import ADMIN, User
from kube_sandbox.client import ignore_not_found
from kube_sandbox.clock import ManualSandboxClock
from kube_sandbox.cluster.control_plane import ControlPlaneOptions, LocalControlPlane
from kube_sandbox.cluster.simulators import SimulatorOptions

CRD = Path(__file__).parents[3] / "config" / "crd" / "bases" / "5spot.finos.org_scheduledmachines.yaml"
NAMESPACE = "lab"
START = datetime(2026, 3, 4, 9, 0, tzinfo=UTC)
MANAGER = User("system:serviceaccount:homelab-autoscaler-system:homelab-autoscaler", ("system:authenticated",))


class NullRecorder:
    """An event recorder that discards all events."""

    def event(self, *_, **__):
        pass


def build_backend(client, clock, node):
    """Build the backend as the manager does. `node` is a function that returns a Node by name."""
    protection = NodeProtection()
    writer = NodeWriter(client, protection.removal_reason)
    management = NodeCluster(
        client=client,
        get_node=node,
        node_writer=writer,
        evictor=PodEvictor(client, clock, 1.0, lambda name: bool(protection.removal_reason(name, node(name)))),
        agent_config=AgentConfigWriter(client, writer, "agents"),
        protection=protection,
    )
    return CapiBackend(
        management=management,
        workloads=None,
        clock=clock,
        disabler=ScheduleDisabler(client, NullRecorder()),
        force_after=timedelta(seconds=10),
    )


def scheduled_machine_body(name, version, /, chassis=None, **spec):
    """Return a ScheduledMachine without a grace period that uses this Cluster API version."""
    bootstrap = {"apiVersion": f"bootstrap.cluster.x-k8s.io/{version}", "kind": "SimulatedBootstrap", "spec": {}}
    infrastructure = {
        "apiVersion": f"infrastructure.cluster.x-k8s.io/{version}",
        "kind": "SimulatedChassis",
        "spec": chassis or {},
    }
    common = {
        "schedule": {"daysOfWeek": ["mon-sun"], "hoursOfDay": ["0-23"]},
        "clusterName": "home",
        "bootstrapSpec": bootstrap,
        "infrastructureSpec": infrastructure,
        "gracefulShutdownTimeout": "0s",
        "nodeDrainTimeout": "2m",
    }
    return {"metadata": {"name": name}, "spec": {**common, **spec}}


def capi_cluster_body(kinds):
    """Return the Cluster that `scheduled_machine_body` refers to, with an externally managed control plane."""
    api_fields = (
        {"apiVersion": "controlplane.cluster.x-k8s.io/v1"}
        if kinds.is_v1beta1
        else {"apiGroup": "controlplane.cluster.x-k8s.io"}
    )
    return {"metadata": {"name": "home"}, "spec": {"controlPlaneRef": {**api_fields, "kind": "Hosted", "name": "home"}}}


class SimulatedCrash(BaseException):
    """Simulates a crash. It is a BaseException so that operator code does not catch it."""


class CapiBackendHarness:
    """A control plane with Cluster API and a reconciler for the backend. Use it as a context manager.

    Attributes:
        reconciler: The reconciler of the ScheduledMachine, or None until that is created.
        crash_after_write: Crash once after the write with this number, starting at 1, before the response arrives.
        write_count: The number of writes that the reconciler has sent.
    """

    def __init__(self, version="v1beta2", server=None):
        self.time = ManualSandboxClock(START)
        self.clock = VirtualClock(self.time)
        self.capi = ClusterApi(version)
        self._loop = asyncio.new_event_loop()
        simulators = SimulatorOptions(host_node=False, companions=(self.capi,))
        options = ControlPlaneOptions(server=server or ApiServerOptions(), simulators=simulators)
        self.plane = LocalControlPlane(options, self.time)
        self.reconciler = None
        self.crash_after_write = None
        self.write_count = 0
        self._denied = []

    def __enter__(self):
        self._run(self.plane.start())
        self.admin = self.plane.server.local()
        self.client = Client(ClientConfig(host="http://virtual"), self.clock, transport=self._transport(ADMIN))
        run_sync(self.admin.create(resources.path(resources.CRDS), yaml.load(CRD.read_bytes(), yaml.CSafeLoader)))
        self.create(resources.NAMESPACES, {"metadata": {"name": NAMESPACE}})
        self.create(self.capi.kinds.cluster, capi_cluster_body(self.capi.kinds))
        return self

    def __exit__(self, *_):
        self._run(self.plane.close())
        self._loop.run_until_complete(self._loop.shutdown_asyncgens())
        self._loop.close()

    def _run(self, coroutine):
        return self._loop.run_until_complete(coroutine)

    def _transport(self, user):
        return InProcessTransport(self.plane.server.handle, user, self.time, self.clock)

    def start(self):
        """Start a new backend and reconciler with no in-memory state, as after a restart."""
        transport = self._transport(MANAGER)
        transport.after = self._count_write
        transport.interceptor = self._maybe_deny
        client = Client(ClientConfig(host="http://virtual"), self.clock, transport=transport)
        self.backend = build_backend(client, self.clock, self.node)
        previous = self.reconciler
        self.reconciler = BackendReconciler(client, self.clock, self.backend, "web", NAMESPACE)
        if previous is not None:
            self.reconciler.open = previous.open

    def _count_write(self, method, target, *_):
        if method == "GET" or "dryRun" in target:
            return
        self.write_count += 1
        if self.crash_after_write == self.write_count:
            self.crash_after_write = None
            raise SimulatedCrash

    def deny(self, plural, meanwhile=lambda: None, methods=("POST",), error=(403, "Forbidden")):
        """Respond with an error to these methods on a resource. Clear the returned list to stop.

        `meanwhile` is called on each denial, before the backend sees the response. Dry runs are not denied.
        """
        self._denied = [plural]
        self._on_denial = meanwhile
        self._methods = methods
        self._error = error
        return self._denied

    def _maybe_deny(self, method, target):
        if not self._denied or method not in self._methods or not set(self._denied) & set(re.split("[/?]", target)):
            return None
        if "dryRun" in target:
            return None
        self._on_denial()
        code, reason = self._error
        status = {"kind": "Status", "status": "Failure", "reason": reason, "message": "no", "code": code}
        return code, orjson.dumps(status)

    def run(self, seconds):
        """Advance virtual time and run the reconciles that become due."""
        end = self.time.monotonic() + seconds
        while True:
            due = self.reconciler.due if self.reconciler is not None else None
            wait = max(0.0, (due - self.time.now()).total_seconds()) if due else seconds
            wait = min(wait, end - self.time.monotonic())
            self._run(self.time.advance(wait))
            if due is not None and due <= self.time.now():
                try:
                    self.reconciler.tick()
                except SimulatedCrash:
                    self.start()
            elif self.time.monotonic() >= end:
                return

    def until(self, what, predicate, within=3600):
        """Advance virtual time until `predicate` is true, and return the elapsed seconds."""
        begin = self.time.monotonic()
        while not predicate():
            assert self.time.monotonic() - begin < within, f"not within {within} s: {what}\n{self.describe()}"
            self.run(1)
        return self.time.monotonic() - begin

    def define(self, chassis=None, **spec):
        """Create the ScheduledMachine `web` and start its reconciler."""
        body = scheduled_machine_body("web", self.capi.kinds.version, chassis, **spec)
        created = self.client.create_json(ScheduledMachine, body, NAMESPACE)
        self.start()
        return created

    def edit(self, **spec):
        """Patch the spec and trigger a reconcile."""
        self.client.patch(ScheduledMachine, "web", NAMESPACE, MergePatch({"spec": spec}))
        self.reconciler.wake()

    def annotate(self, **annotations):
        self.client.patch(ScheduledMachine, "web", NAMESPACE, MergePatch({"metadata": {"annotations": annotations}}))
        self.reconciler.wake()

    def set_window(self, *, is_open):
        """Open or close the window and trigger a reconcile."""
        self.reconciler.open = is_open
        self.reconciler.wake()

    def delete(self):
        self.client.delete(ScheduledMachine, "web", NAMESPACE)
        self.reconciler.wake()

    def create(self, resource, body):
        full = {"apiVersion": resource.api_version, "kind": resource.kind, **body}
        return run_sync(self.admin.create(resources.path(resource, NAMESPACE), full))

    def patch(self, resource, name, body):
        return run_sync(self.admin.patch(resources.path(resource, NAMESPACE, name), body))

    def status(self, resource, name, status):
        return run_sync(self.admin.patch(resources.path(resource, NAMESPACE, name, "status"), {"status": status}))

    def delete_object(self, resource, name="web"):
        """Delete an object as the administrator."""
        return run_sync(self.admin.delete(resources.path(resource, NAMESPACE, name)))

    def create_pod(self, name, node="web", **labels):
        """Create a workload pod on the Node."""
        spec = {"nodeName": node, "containers": [{"name": "c", "image": "app"}]}
        self.create(resources.PODS, {"metadata": {"name": name, "labels": labels}, "spec": spec})

    def create_pdb(self, name, **labels):
        """Create a PodDisruptionBudget that blocks the eviction of pods with these labels."""
        spec = {"maxUnavailable": 0, "selector": {"matchLabels": labels}}
        self.create(resources.POD_DISRUPTION_BUDGETS, {"metadata": {"name": name}, "spec": spec})
        self.run(1)

    def raw(self, resource, name="web"):
        """Return an object as JSON, or None if it does not exist."""
        return run_sync(ignore_not_found(self.admin.get(resources.path(resource, NAMESPACE, name))))

    @property
    def machine(self):
        return self.raw(self.capi.kinds.machine)

    @property
    def bootstrap(self):
        return self.raw(self.capi.kinds.bootstrap)

    @property
    def chassis(self):
        return self.raw(self.capi.kinds.chassis)

    @property
    def capi_objects(self):
        """The names among "machine", "bootstrap" and "chassis" whose object exists."""
        names = ("machine", "bootstrap", "chassis")
        return [name for name in names if getattr(self, name) is not None]

    def node(self, name="web"):
        with contextlib.suppress(NotFoundError):
            return self.client.get(CoreNode, name)
        return None

    def read(self):
        """Return the ScheduledMachine, or None if it does not exist."""
        with contextlib.suppress(NotFoundError):
            return self.client.get(ScheduledMachine, "web", NAMESPACE)
        return None

    def reported(self, kind="MachineReady"):
        """Return (reason, message) of a condition, or two empty strings."""
        condition = next((entry for entry in self.read().status.conditions if entry.type == kind), None)
        return (condition.reason, condition.message) if condition else ("", "")

    def wait_until_ready(self):
        """Advance virtual time until the machine is ready."""
        self.until("the machine is ready", lambda: self.reported()[0] == "MachineReady")

    def log(self):
        """Return the reconciler's entries in the API server's write log."""
        return [write for write in self.plane.server.writes if write.user == MANAGER.name]

    def writes(self, resource="*"):
        """Return the reconciler's writes as (verb, "resource/name"), for one resource or all."""
        matching = [write for write in self.log() if resource in {"*", write.resource}]
        return [(write.verb, f"{write.resource}/{write.name}") for write in matching]

    def created(self):
        """Return the resource names of the objects that the reconciler created, in order."""
        return [write.resource for write in self.log() if write.verb == "create" and not write.subresource]

    def describe(self):
        machine = self.read()
        status = machine.status.to_json() if machine else None
        errors = self.reconciler.errors[-3:]
        return f"objects {self.capi_objects}, status {status}, errors {errors}, machine {self.machine}"
