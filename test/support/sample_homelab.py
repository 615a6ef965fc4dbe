"""A sample homelab with one day of history, for tests of the web UI and the views.

The objects and their status are written directly to a control plane. No operator runs.
"""

import contextlib
import json
import threading
import urllib.request
from dataclasses import replace
from datetime import UTC, datetime, time, timedelta
from pathlib import Path
from zoneinfo import ZoneInfo

from harness.builders import job_template

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.claim.sources import AUTOSCALER, MANUAL, SCRIPT, WAKE_ON_DEMAND
from homelab_autoscaler.cli.connection import connected
from homelab_autoscaler.install.permissions import LEADER_LEASE
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest
from homelab_autoscaler.lifecycle.status.display_status import describe_status
from homelab_autoscaler.runtime import StopSignal
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.requests import On, StoredRequests
from homelab_autoscaler.views.machine import find_machine
from homelab_autoscaler.views.snapshot import read_pool_snapshot
from homelab_autoscaler.web.routes import WebUI
from homelab_autoscaler.web.server import WebServer
from homelab_autoscaler.web.standalone import standalone_source

API_VERSION = "infra.homecluster.dev/v2alpha1"
SCHEDULE_VERSION = ScheduledMachine.resource.api_version
LEASE_VERSION = "coordination.k8s.io/v1"
LEASE_SECONDS = 7 * 24 * 3600
ZONE = "Europe/Berlin"
TARIFF = {"pricePerKWh": "0.32", "currency": "EUR", "timeZone": ZONE}
INJECTION_PAYLOAD = '"><img src=//evil.example/x onerror=alert(1)></title><script>alert(2)</script>{{7*7}}\n\ndata: x'
MACHINES = {
    # name: (pool, watts, sessions as (started, released) in hours ago, current phase)
    "rack-1": ("rack", 95, [(22, 17.5), (13, 9), (5.5, None)], "ready"),
    "rack-2": ("rack", 95, [(21.5, 19), (12, 10.5), (1.5, None)], "ready"),
    "rack-3": ("rack", 140, [(11.5, 10), (0.01, None)], "booting"),
    "rack-4": ("rack", 140, [(20.5, 19.5), (7, 4)], "off"),
    "rack-5": ("rack", 180, [(16, 14)], "off"),
    "desk-1": ("workstations", 60, [(19, 8)], "off"),
    "desk-2": ("workstations", 110, [(19, None)], "reclaimed"),
}
STATUSES = {"off": "Off", "booting": "Starting", "ready": "On", "draining": "Stopping", "reclaimed": "Reclaimed"}


def hours_ago(now, hours):
    return format_time(now - timedelta(hours=hours))


def slot_status(now, sessions, phase, watts):
    """Return the status of a slot that was on during the given sessions."""
    transitions = [(23.99, "off", "")]  # (hours ago, new phase, reason)
    for start, end in sessions:
        transitions.append((start, "booting", "StartupJobCreated"))
        if end or phase != "booting":
            transitions.append((start - 0.025, "ready", "MachineReady"))
        if end:
            transitions += [(end, "draining", "Idle"), (end - 0.05, "off", "")]
    if phase == "reclaimed":
        transitions.append((6, "reclaimed", "EmergencyReclaim"))
    previous_phases = [None, *(to for _, to, _ in transitions)]
    entries = [
        {"at": hours_ago(now, at), "from": previous_phases[n], "to": to, "reason": reason}
        for n, (at, to, reason) in enumerate(transitions)
    ]
    on_seconds = int(sum(start - end for start, end in sessions if end) * 3600)
    today = now.astimezone(ZoneInfo(ZONE)).date()
    day = {
        "onSeconds": on_seconds,
        "joules": on_seconds * watts,
        "savedJoules": (86400 - on_seconds) * watts,
    }
    hours_today = (now - datetime.combine(today, time(), ZoneInfo(ZONE))) / timedelta(hours=1)
    on_seconds_today = int(sum(max(0, min(start, hours_today) - end) for start, end in sessions if end) * 3600)
    closed_seconds_today = int(max(0, hours_today - transitions[-1][0]) * 3600)
    off_seconds_today = max(0, closed_seconds_today - on_seconds_today)
    days = [{"date": str(today - timedelta(days=days_ago)), **day} for days_ago in range(30, 0, -1)]
    days.append(
        {
            "date": str(today),
            "onSeconds": on_seconds_today,
            "joules": on_seconds_today * watts,
            "savedJoules": off_seconds_today * watts,
        }
    )
    open_intervals = {"off": {"state": "off", "watts": 0, "savedWatts": watts}, "reclaimed": {"state": "unknown"}}
    return {
        "displayStatus": STATUSES[phase],
        "displayStatusSince": entries[-1]["at"],
        "displayStatusHistory": [{"at": hours_ago(now, at), "to": STATUSES[to]} for at, to, _ in transitions],
        "phase": phase,
        "observedGeneration": 1,
        "lastTransitionTime": entries[-1]["at"],
        "recentTransitions": entries,
        "recentActivations": [hours_ago(now, start) for start, _ in sessions],
        "energy": {
            "since": hours_ago(now, 31 * 24),
            "openInterval": {
                "from": entries[-1]["at"],
                "source": "estimated",
                **open_intervals.get(phase, {"state": "on", "watts": watts}),
            },
            "days": days,
            "totalJoules": (30 * on_seconds + on_seconds_today) * watts,
        },
    }


class SampleHomelab:
    """Creates the sample objects. Needs a control plane that no other test uses."""

    def __init__(self, plane):
        self.plane, self.now = plane, datetime.now(UTC)
        plane.install_crds(Path(__file__).parents[2] / "config" / "crd" / "bases")
        plane.client.create("/api/v1/namespaces", {"metadata": {"name": "homelab"}})
        self._create_lease()
        self._create_objects()

    def _create_objects(self):
        for pool in ("rack", "workstations"):
            self.put("Group", pool, spec={"energy": TARIFF})
        for name, row in MACHINES.items():
            self.slot(name, *row)
        self._create_active_machines()
        self._create_unavailable_machines()

    def ago(self, hours):
        return hours_ago(self.now, hours)

    def path(self, kind, version=API_VERSION):
        namespace_path = "" if (kind, version) == ("Node", "v1") else "/namespaces/homelab"
        return f"/{'api' if version == 'v1' else 'apis'}/{version}{namespace_path}/{kind.lower()}s"

    def put(self, kind, name, status=None, *, version=API_VERSION, labels=None, **fields):
        """Create an object and, if given, its status."""
        body = {"apiVersion": version, "kind": kind, "metadata": {"name": name, "labels": labels or {}}, **fields}
        created = self.plane.client.create(self.path(kind, version), body)
        if status:
            self.report(kind, name, status, version)
        return created

    def report(self, kind, name, status, version=API_VERSION):
        """Patch the status of an object."""
        self.plane.client.patch(f"{self.path(kind, version)}/{name}/status", {"status": status})

    def request(self, slot, *requests):
        """Report the requests for a machine."""
        self.report("Node", slot, {"requests": [request.to_status().to_json() for request in requests]})
        self.store_reason(slot)

    def store_reason(self, slot):
        """Store the reason that the operator would word for the machine's current objects. Return its status."""
        with connected(str(self.plane.kubeconfig)) as (client, _, clock):
            machine = find_machine(read_pool_snapshot(client, "homelab", clock), "homelab", slot)
        status, reason = describe_status(machine.slot_snapshot(Settings()), (), Settings())
        self.report("Node", slot, {"conditions": [self._condition("Ready", reason)]})
        return status

    def set_mode(self, slot, **requests):
        annotations = {StoredRequests.annotation: StoredRequests(**requests).serialize()}
        self.plane.client.patch(f"{self.path('Node')}/{slot}", {"metadata": {"annotations": annotations}})

    def stored(self, slot):
        """Return a slot's stored requests, without the entry that a running operator would remove."""
        record = StoredRequests.read(Node.from_json(self.plane.client.get(f"{self.path('Node')}/{slot}")))
        return replace(record, auto=None)

    def remove(self, kind, name, version=API_VERSION):
        self.plane.client.delete(f"{self.path(kind, version)}/{name}")

    def slot(self, name, pool="rack", watts=50, sessions=(), phase="off"):
        scripts = dict.fromkeys(("startupPodSpec", "shutdownPodSpec"), {"image": "power"})  # noqa: RUF024 - never mutated
        last = {"name": f"{name}-5d21c0e7", "uid": "gone", "phase": "completed", "call": "WakeOnDemand"}
        status = slot_status(self.now, sessions, phase, watts) | {"lastClaim": last | {"requestedAt": self.ago(13)}}
        status["conditions"] = [self._condition("Ready", "not requested")]
        spec = {"kubernetesNodeName": name, "watts": {"idle": watts, "max": 3 * watts}, **scripts}
        self.put("Node", name, status, labels={names.LABEL_GROUP: pool}, spec=spec)
        if phase in {"ready", "reclaimed"}:
            self.put("Node", name, {"conditions": [{"type": "Ready", "status": "True"}]}, version="v1")
            self.plane.client.patch(f"/api/v1/nodes/{name}", {"spec": {"taints": None}})

    @contextlib.contextmanager
    def temporary_slot(self):
        """Create an extra slot that a test may change, and delete it afterwards."""
        self.slot("visitor")
        try:
            yield "visitor"
        finally:
            self.remove("Node", "visitor")

    @contextlib.contextmanager
    def stopped_operator(self, *, has_lease=True):
        """Let the leader Lease expire, or delete it. Afterwards, it is held again."""
        path = f"{self.path('Lease', LEASE_VERSION)}/{LEADER_LEASE}"
        if has_lease:
            self.plane.client.patch(path, {"spec": {"leaseDurationSeconds": 15}})
        else:
            self.plane.client.delete(path)
        try:
            yield
        finally:
            if has_lease:
                self.plane.client.patch(path, {"spec": {"leaseDurationSeconds": LEASE_SECONDS}})
            else:
                self._create_lease()

    def _create_lease(self):
        renewed = f"{self.now - timedelta(hours=1):%Y-%m-%dT%H:%M:%S.%fZ}"
        spec = {"holderIdentity": "manager", "leaseDurationSeconds": LEASE_SECONDS, "renewTime": renewed}
        self.put("Lease", LEADER_LEASE, version=LEASE_VERSION, spec=spec)

    @contextlib.contextmanager
    def power_cut(self):
        """Put the pool "rack" on battery, and remove its UPS afterwards."""
        path = f"{self.path('Group')}/rack"
        self.plane.client.patch(path, {"spec": {"ups": {"nut": {"address": "ups.lan:3493", "name": "rack"}}}})
        self.report("Group", "rack", {"ups": {"state": "OnBattery", "since": self.ago(0), "charge": 73}})
        try:
            yield
        finally:
            self.plane.client.patch(path, {"spec": {"ups": None}})

    def set_problem_condition(self, slot, message, kind="NeedsHuman"):
        """Set a condition that reports a problem on a slot."""
        conditions = [self._condition(kind, message), self._condition("Ready", message)]
        self.report("Node", slot, {"displayStatus": "Problem", "conditions": conditions})

    def _condition(self, kind, message):
        return {"type": kind, "status": "True", "reason": kind, "message": message, "lastTransitionTime": self.ago(0.1)}

    def event(self, name, kind, about, reason, message, hours=0.0):
        involved = {"apiVersion": API_VERSION, "kind": kind, "name": about, "namespace": "homelab"}
        fields = {"type": "Normal", "reason": reason, "message": message, "lastTimestamp": self.ago(hours)}
        self.put("Event", name, version="v1", involvedObject=involved, **fields)

    def _create_active_machines(self):
        for name, phase, hours, call, spec in (
            ("rack-1-7f4b9c00", "ready", 5.5, "WakeOnDemand", {"requestedBy": "pod ai/ollama-0"}),
            ("rack-2-c81e02aa", "ready", 1.5, "Manual", {"requestedBy": "bob"}),
            ("rack-3-19d6f3b4", "booting", 0.01, "IncreaseSize", {"deadlineAt": self.ago(-0.24)}),
        ):
            claim_spec = {"slotRef": {"name": name[:6]}, "request": {"call": call, "group": "rack"}}
            claim_spec |= {"requestedAt": self.ago(hours), **spec}
            self.put("NodeClaim", name, {"phase": phase, "startedAt": self.ago(hours)}, spec=claim_spec)
            self.event(name, "NodeClaim", name, "ClaimBooting", f"machine {name[:6]} is being powered on", hours)
        on = On((self.now + timedelta(hours=3)).replace(microsecond=0), "bob")
        self.request("rack-1", MachineRequest(WAKE_ON_DEMAND, "pod ai/ollama-0"))
        self.request("rack-2", MachineRequest(MANUAL, on.by, on.until), MachineRequest(SCRIPT, "backup"))
        self.request("rack-3", MachineRequest(AUTOSCALER))
        self.set_mode("rack-2", on=on)
        pod = {"containers": [{"name": "power", "image": "power"}], "restartPolicy": "Never"}
        interim_types = ["SuccessCriteriaMet"] if self.plane.minor > 30 else []
        job_conditions = [{"type": kind, "status": "True"} for kind in (*interim_types, "Complete")]
        done = {
            "startTime": self.ago(5.5),
            "completionTime": self.ago(5.49),
            "succeeded": 1,
            "conditions": job_conditions,
        }
        for slot, status in (("rack-3", None), ("rack-1", done)):
            labels = {names.LABEL_NODE: slot, names.LABEL_JOB_TYPE: "startup"}
            spec = {"template": job_template("startup", slot)}
            job = self.put("Job", f"{slot}-startup", status, version="batch/v1", labels=labels, spec=spec)
        container_status = {
            "name": "power",
            "state": {"terminated": {"exitCode": 0, "message": "on: the BMC reports power on\nmore"}},
        }
        status = {"phase": "Succeeded", "containerStatuses": [container_status]}
        labels = {"controller-uid": job["metadata"]["uid"]}
        self.put("Pod", "power", status, version="v1", labels=labels, spec=pod)
        for number in range(7):
            self.put("Pod", f"work-{number}", version="v1", spec=pod | {"nodeName": f"rack-{1 + number % 2}"})

    def _create_unavailable_machines(self):
        self.report("Node", "rack-5", {"lastClaim": {"phase": "failed", "attempt": 3, "lastFailureAt": self.ago(0.1)}})
        self.set_problem_condition("rack-5", "3 boots in a row failed", "Exhausted")
        reclaim_spec = {
            "slotRef": {"name": "desk-2"},
            "reason": "steam is running",
            "source": "Agent",
            "requestedAt": self.ago(6),
        }
        self.put("NodeReclaim", "desk-2", {"phase": "Held"}, spec=reclaim_spec)
        self.report("Node", "desk-2", {"conditions": [self._condition("Ready", "reclaimed by its owner")]})
        opening_hour = (self.now + timedelta(hours=5)).astimezone(ZoneInfo(ZONE)).hour
        schedule = {"daysOfWeek": ["mon-sun"], "hoursOfDay": [str(opening_hour)], "timezone": ZONE}
        spec, version = {"slotRef": {"name": "desk-1"}, "schedule": schedule}, ScheduledMachine.resource.api_version
        self.put("ScheduledMachine", "builds", {"phase": "Inactive"}, version=version, spec=spec)


@contextlib.contextmanager
def serve_web_ui(kubeconfig, *, leading=None):
    """Serve the web UI in this process, as `dashboard` does or, with `leading`, as a replica does. Yields its URL."""
    with connected(str(kubeconfig)) as (client, _, clock):
        source, stop = standalone_source(client, "homelab", clock, Settings()), StopSignal()
        server = WebServer("127.0.0.1:0", WebUI(replace(source, is_leader=lambda: leading)).routes)
        threads = [threading.Thread(target=runnable.run, args=(stop,)) for runnable in (source.cache, server)]
        for thread in threads:
            thread.start()
        try:
            assert source.cache.wait_for_sync(stop, 60)
            yield f"http://127.0.0.1:{server.port}"
        finally:
            stop.set()
            for thread in threads:
                thread.join()


_OPENER = urllib.request.build_opener(urllib.request.HTTPCookieProcessor())


def open_url(url):
    """Open a URL with the cookies of earlier responses, as a browser does."""
    return _OPENER.open(url, timeout=60)


def read_url(url):
    """Fetch a URL. Return parsed JSON for a JSON response and text otherwise."""
    with open_url(url) as response:
        return (
            json.load(response) if response.headers["Content-Type"] == "application/json" else response.read().decode()
        )
