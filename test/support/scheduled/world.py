"""A cluster with Cluster API and one ScheduledMachine, on virtual time, in one thread."""

from __future__ import annotations

import asyncio
import contextlib
import re
from datetime import UTC, datetime, timedelta
from pathlib import Path

import orjson
import yaml
from virtual.cluster import VirtualClock, Wire, at_once

from homelab_api.core import CoreNode
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.meta import parse_duration
from homelab_autoscaler.lifecycle.drain import Drainer
from homelab_autoscaler.lifecycle.node_marks import NodeMarks
from homelab_autoscaler.reclaim.flip import Flip
from homelab_autoscaler.reclaim.projection import Projection
from homelab_autoscaler.reclaim.protection import Protection
from homelab_autoscaler.runtime import Client, ClientConfig, MergePatch, NotFoundError
from homelab_autoscaler.schedule.backend.capi import CapiBackend
from homelab_simulation.clusterapi import ClusterApi
from kube_sandbox import resources
from kube_sandbox.apiserver import ApiServerOptions
from kube_sandbox.apiserver.request import ADMIN, User
from kube_sandbox.client import unless_gone
from kube_sandbox.clock import ManualSandboxClock
from kube_sandbox.controlplane import ControlPlane, ControlPlaneOptions
from kube_sandbox.simulators import SimulatorOptions
from scheduled.follower import Follower

CRD = Path(__file__).parents[3] / "config" / "crd" / "bases" / "5spot.finos.org_scheduledmachines.yaml"
NAMESPACE = "lab"
START = datetime(2026, 3, 4, 9, 0, tzinfo=UTC)
MANAGER = User("system:serviceaccount:homelab-autoscaler-system:homelab-autoscaler", ("system:authenticated",))


class Silent:
    """A recorder that keeps nothing."""

    def event(self, *_, **__):
        pass


def backend_for(client, clock, node):
    """The backend as a manager has it; `node` reads a node by its name."""
    return CapiBackend(
        client=client,
        clock=clock,
        marks=NodeMarks(client),
        drainer=Drainer(client, clock, 1.0),
        node=node,
        drain_timeout=lambda machine: parse_duration(machine.spec.node_drain_timeout),
        flip=Flip(client, Silent()),
        projection=Projection(client, "agents"),
        protection=Protection(),
        of_slot=lambda _: False,
        force_after=timedelta(seconds=10),
    )


def body_for(name, version, chassis=None, **spec):
    """A ScheduledMachine without grace, with Cluster API's kinds in this version."""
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


def cluster_for(kinds):
    """The Cluster that `body_for` names, with a control plane that somebody else looks after."""
    where = (
        {"apiVersion": "controlplane.cluster.x-k8s.io/v1"}
        if kinds.old
        else {"apiGroup": "controlplane.cluster.x-k8s.io"}
    )
    return {"metadata": {"name": "home"}, "spec": {"controlPlaneRef": {**where, "kind": "Hosted", "name": "home"}}}


class DiedError(BaseException):
    """The process ends here. Nothing of the product may catch it."""


class CapiWorld:
    """Everything, from `with` to its end.

    Attributes:
        sm: follows the ScheduledMachine, as soon as there is one.
        dies: the manager dies after its write of that number, counted from 1, and before it hears the reply. Once.
        sent: how many it has written.
    """

    def __init__(self, version="v1beta2", server=None):
        self.time = ManualSandboxClock(START)
        self.clock = VirtualClock(self.time)
        self.capi = ClusterApi(version)
        self._loop = asyncio.new_event_loop()
        simulators = SimulatorOptions(host_node=False, companions=(self.capi,))
        options = ControlPlaneOptions(server=server or ApiServerOptions(), simulators=simulators)
        self.plane = ControlPlane(options, self.time)
        self.sm = None
        self.dies = None
        self.sent = 0
        self._refused = []

    def __enter__(self):
        self._run(self.plane.start())
        self.admin = self.plane.server.local()
        self.client = Client(ClientConfig(host="http://virtual"), self.clock, transport=self._wire(ADMIN))
        at_once(self.admin.create(resources.path(resources.CRDS), yaml.load(CRD.read_bytes(), yaml.CSafeLoader)))
        self.create(resources.NAMESPACES, {"metadata": {"name": NAMESPACE}})
        self.create(self.capi.kinds.cluster, cluster_for(self.capi.kinds))
        return self

    def __exit__(self, *_):
        self._run(self.plane.close())
        self._loop.run_until_complete(self._loop.shutdown_asyncgens())
        self._loop.close()

    def _run(self, work):
        return self._loop.run_until_complete(work)

    def _wire(self, user):
        return Wire(self.plane.server.handle, user, self.time, self.clock)

    # --- the manager --------------------------------------------------------------------------------------------

    def start(self):
        """A new process: nothing is remembered."""
        wire = self._wire(MANAGER)
        wire.after = self._count
        wire.instead = self._policy
        client = Client(ClientConfig(host="http://virtual"), self.clock, transport=wire)
        self.backend = backend_for(client, self.clock, self.node)
        known = self.sm
        self.sm = Follower(client, self.clock, self.backend, "web", NAMESPACE)
        if known is not None:
            self.sm.open = known.open

    def _count(self, method, *_):
        if method == "GET":
            return
        self.sent += 1
        if self.dies == self.sent:
            self.dies = None
            raise DiedError

    def refuse(self, plural, meanwhile=lambda: None, methods=("POST",)):
        """A policy lets the manager make no such object, until the list that is returned is empty. Or do other things.

        What happens meanwhile happens with each refusal, before the manager knows of it.
        """
        self._refused = [plural]
        self._meanwhile = meanwhile
        self._methods = methods
        return self._refused

    def _policy(self, method, target):
        if not self._refused or method not in self._methods or not set(self._refused) & set(re.split("[/?]", target)):
            return None
        self._meanwhile()
        status = {"kind": "Status", "status": "Failure", "reason": "Forbidden", "message": "no", "code": 403}
        return 403, orjson.dumps(status)

    def run(self, seconds):
        """Let time pass; the manager works when its time has come."""
        end = self.time.monotonic() + seconds
        while True:
            due = self.sm.due if self.sm is not None else None
            wait = max(0.0, (due - self.time.now()).total_seconds()) if due else seconds
            wait = min(wait, end - self.time.monotonic())
            self._run(self.time.advance(wait))
            if due is not None and due <= self.time.now():
                try:
                    self.sm.turn()
                except DiedError:
                    self.start()
            elif self.time.monotonic() >= end:
                return

    def until(self, what, holds, within=3600):
        """Let time pass until something holds; the seconds that it took."""
        begin = self.time.monotonic()
        while not holds():
            assert self.time.monotonic() - begin < within, f"not within {within} s: {what}\n{self.describe()}"
            self.run(1)
        return self.time.monotonic() - begin

    # --- people -------------------------------------------------------------------------------------------------

    def declare(self, chassis=None, **spec):
        """The ScheduledMachine `web`, and a manager that follows it."""
        body = body_for("web", self.capi.kinds.version, chassis, **spec)
        made = self.client.create_json(ScheduledMachine, body, NAMESPACE)
        self.start()
        return made

    def edit(self, **spec):
        """A person changes the spec."""
        self.client.patch(ScheduledMachine, "web", NAMESPACE, MergePatch({"spec": spec}))
        self.sm.wake()

    def annotate(self, **annotations):
        self.client.patch(ScheduledMachine, "web", NAMESPACE, MergePatch({"metadata": {"annotations": annotations}}))
        self.sm.wake()

    def window(self, *, is_open):
        """A window opens or closes."""
        self.sm.open = is_open
        self.sm.wake()

    def delete(self):
        self.client.delete(ScheduledMachine, "web", NAMESPACE)
        self.sm.wake()

    def create(self, resource, body):
        full = {"apiVersion": resource.api_version, "kind": resource.kind, **body}
        return at_once(self.admin.create(resources.path(resource, NAMESPACE), full))

    def patch(self, resource, name, body):
        return at_once(self.admin.patch(resources.path(resource, NAMESPACE, name), body))

    def status(self, resource, name, status):
        return at_once(self.admin.patch(resources.path(resource, NAMESPACE, name, "status"), {"status": status}))

    def drop(self, resource, name="web"):
        """A person deletes an object."""
        return at_once(self.admin.delete(resources.path(resource, NAMESPACE, name)))

    def pod(self, name, node="web", **labels):
        """A workload's pod on the node."""
        spec = {"nodeName": node, "containers": [{"name": "c", "image": "app"}]}
        self.create(resources.PODS, {"metadata": {"name": name, "labels": labels}, "spec": spec})

    def budget(self, name, **labels):
        """Nobody may evict such pods."""
        spec = {"maxUnavailable": 0, "selector": {"matchLabels": labels}}
        self.create(resources.BUDGETS, {"metadata": {"name": name}, "spec": spec})
        self.run(1)

    # --- looking ------------------------------------------------------------------------------------------------

    def raw(self, resource, name="web"):
        """An object as it is stored; None if it is not there."""
        return at_once(unless_gone(self.admin.get(resources.path(resource, NAMESPACE, name))))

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
    def parts(self):
        """Which of the three are there."""
        names = ("machine", "bootstrap", "chassis")
        return [name for name in names if getattr(self, name) is not None]

    def node(self, name="web"):
        with contextlib.suppress(NotFoundError):
            return self.client.get(CoreNode, name)
        return None

    def read(self):
        """The ScheduledMachine."""
        with contextlib.suppress(NotFoundError):
            return self.client.get(ScheduledMachine, "web", NAMESPACE)
        return None

    def said(self, kind="MachineReady"):
        """Reason and message of a condition."""
        found = next((entry for entry in self.read().status.conditions if entry.type == kind), None)
        return (found.reason, found.message) if found else ("", "")

    def ready(self):
        self.until("it serves", lambda: self.said()[0] == "MachineReady")

    def log(self):
        """What the manager wrote, as the server logs it."""
        return [write for write in self.plane.server.writes if write.user == MANAGER.name]

    def writes(self, resource="*"):
        """`(verb, resource/name)` of the same, for one resource or all."""
        found = [write for write in self.log() if resource in {"*", write.resource}]
        return [(write.verb, f"{write.resource}/{write.name}") for write in found]

    def made(self):
        """Plurals of the objects that the manager made, in their order."""
        return [write.resource for write in self.log() if write.verb == "create" and not write.subresource]

    def describe(self):
        machine = self.read()
        status = machine.status.to_json() if machine else None
        return f"parts {self.parts}, status {status}, errors {self.sm.errors[-3:]}, machine {self.machine}"
