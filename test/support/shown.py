"""A homelab with a day behind it, as objects on a control plane, and the page of it. No manager runs."""

import contextlib
import json
import threading
import urllib.request
from datetime import UTC, datetime, time, timedelta
from pathlib import Path
from zoneinfo import ZoneInfo

from homelab_api import names
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.meta import format_time
from homelab_autoscaler.cli.connection import connected
from homelab_autoscaler.page.desk import desk_source
from homelab_autoscaler.page.listening import PageServer
from homelab_autoscaler.page.site import Site
from homelab_autoscaler.runtime import StopSignal
from homelab_autoscaler.settings import Settings

OURS = "infra.homecluster.dev/v2alpha1"
ZONE = "Europe/Berlin"
HOSTILE = '"><img src=//evil.example/x onerror=alert(1)></title><script>alert(2)</script>{{7*7}}\n\ndata: x'
MACHINES = {
    # name: pool, watts, hours ago at which it was started and let go, and its phase now
    "rack-1": ("rack", 95, [(22, 17.5), (13, 9), (5.5, None)], "ready"),
    "rack-2": ("rack", 95, [(21.5, 19), (12, 10.5), (1.5, None)], "ready"),
    "rack-3": ("rack", 140, [(11.5, 10), (0.01, None)], "booting"),
    "rack-4": ("rack", 140, [(20.5, 19.5), (7, 4)], "off"),
    "rack-5": ("rack", 180, [(16, 14)], "off"),
    "desk-1": ("workstations", 60, [(19, 8)], "off"),
    "desk-2": ("workstations", 110, [(19, None)], "reclaimed"),
}


def ago(now, hours):
    return format_time(now - timedelta(hours=hours))


def history(now, sessions, phase, watts):
    """The status of a slot that served in these sessions."""
    marks = [(23.99, "off", "")]
    for start, end in sessions:
        marks.append((start, "booting", "StartupJobCreated"))
        if end or phase != "booting":
            marks.append((start - 0.025, "ready", "MachineReady"))
        if end:
            marks += [(end, "draining", "NodeDeleted"), (end - 0.05, "off", "")]
    if phase == "reclaimed":
        marks.append((6, "reclaimed", "EmergencyReclaim"))
    before = [None, *(to for _, to, _ in marks)]
    rows = [{"at": ago(now, at), "from": before[n], "to": to, "reason": why} for n, (at, to, why) in enumerate(marks)]
    on, today = int(sum(start - end for start, end in sessions if end) * 3600), now.astimezone(ZoneInfo(ZONE)).date()
    day = {"onSeconds": on, "joules": on * watts, "savedJoules": (86400 - on) * watts, "measured": False}
    begun = (now - datetime.combine(today, time(), ZoneInfo(ZONE))) / timedelta(hours=1)
    so_far = int(sum(max(0, min(start, begun) - end) for start, end in sessions if end) * 3600)
    days = [{"date": str(today - timedelta(days=back)), **day} for back in range(30, 0, -1)]
    days.append({"date": str(today), "onSeconds": so_far, "joules": so_far * watts, "measured": False})
    opened = {"off": {"state": "off", "watts": 0, "savedWatts": watts}, "reclaimed": {"state": "unknown"}}
    return {
        "phase": phase,
        "lastTransitionTime": rows[-1]["at"],
        "recentTransitions": rows,
        "recentActivations": [ago(now, start) for start, _ in sessions],
        "energy": {
            "since": ago(now, 31 * 24),
            "open": {
                "from": rows[-1]["at"],
                "source": "declared",
                **opened.get(phase, {"state": "on", "watts": watts}),
            },
            "days": days,
            "totalJoules": (30 * on + so_far) * watts,
        },
    }


class Homelab:
    """It takes the control plane for itself."""

    def __init__(self, plane):
        self.plane, self.now = plane, datetime.now(UTC)
        plane.install_crds(Path(__file__).parents[2] / "config" / "crd" / "bases")
        plane.client.create("/api/v1/namespaces", {"metadata": {"name": "homelab"}})
        tariff = {"pricePerKWh": "0.32", "currency": "EUR", "timeZone": ZONE}
        for pool in ("rack", "workstations"):
            self.put("Group", pool, {"health": "healthy"}, spec={"energy": tariff})
        for name, row in MACHINES.items():
            self.slot(name, *row)
        self._at_work()
        self._others()

    def ago(self, hours):
        return ago(self.now, hours)

    def path(self, kind, version=OURS):
        where = "" if (kind, version) == ("Node", "v1") else "/namespaces/homelab"
        return f"/{'api' if version == 'v1' else 'apis'}/{version}{where}/{kind.lower()}s"

    def put(self, kind, name, status=None, *, version=OURS, labels=None, **rest):
        body = {"apiVersion": version, "kind": kind, "metadata": {"name": name, "labels": labels or {}}, **rest}
        made = self.plane.client.create(self.path(kind, version), body)
        if status:
            self.report(kind, name, status, version)
        return made

    def report(self, kind, name, status, version=OURS):
        self.plane.client.patch(f"{self.path(kind, version)}/{name}/status", {"status": status})

    def remove(self, kind, name, version=OURS):
        self.plane.client.delete(f"{self.path(kind, version)}/{name}")

    def slot(self, name, pool="rack", watts=50, sessions=(), phase="off"):
        scripts = dict.fromkeys(("startupPodSpec", "shutdownPodSpec"), {"image": "power"})  # noqa: RUF024 - only sent
        last = {"name": f"{name}-5d21c0e7", "uid": "gone", "phase": "completed", "call": "IncreaseSize"}
        status = history(self.now, sessions, phase, watts) | {"lastClaim": last | {"requestedAt": self.ago(13)}}
        spec = {"kubernetesNodeName": name, "watts": {"idle": watts, "max": 3 * watts}, **scripts}
        self.put("Node", name, status, labels={names.LABEL_GROUP: pool}, spec=spec)
        if phase in {"ready", "reclaimed"}:
            self.put("Node", name, {"conditions": [{"type": "Ready", "status": "True"}]}, version="v1")
            self.plane.client.patch(f"/api/v1/nodes/{name}", {"spec": {"taints": None}})

    @contextlib.contextmanager
    def visitor(self):
        """One more slot, for a test to change."""
        self.slot("visitor")
        try:
            yield "visitor"
        finally:
            self.remove("Node", "visitor")

    def trouble(self, slot, message, kind="NeedsHuman"):
        said = {"type": kind, "status": "True", "reason": kind, "message": message, "lastTransitionTime": self.ago(0.1)}
        self.report("Node", slot, {"conditions": [said]})

    def event(self, name, kind, about, reason, message, hours=0.0):
        involved = {"apiVersion": OURS, "kind": kind, "name": about, "namespace": "homelab"}
        said = {"type": "Normal", "reason": reason, "message": message, "lastTimestamp": self.ago(hours)}
        self.put("Event", name, version="v1", involvedObject=involved, **said)

    def _at_work(self):
        for name, phase, hours, spec in (
            ("rack-1-7f4b9c00", "ready", 5.5, {"call": "IncreaseSize"}),
            ("rack-2-c81e02aa", "ready", 1.5, {"call": "Manual", "expiresAt": self.ago(-3)}),
            ("rack-3-19d6f3b4", "booting", 0.01, {"call": "IncreaseSize", "deadlineAt": self.ago(-0.24)}),
        ):
            asked = {"slotRef": {"name": name[:6]}, "group": "rack", "requestedAt": self.ago(hours), **spec}
            self.put("NodeClaim", name, {"phase": phase, "startedAt": self.ago(hours)}, spec=asked)
            self.event(
                name, "NodeClaim", name, "StartupJobCreated", f"Job {name[:6]}-startup starts the machine", hours
            )
        pod = {"containers": [{"name": "power", "image": "power"}], "restartPolicy": "Never"}
        announced = ["SuccessCriteriaMet"] if self.plane.minor > 30 else []
        ends = [{"type": kind, "status": "True"} for kind in (*announced, "Complete")]
        done = {"startTime": self.ago(5.5), "completionTime": self.ago(5.49), "succeeded": 1, "conditions": ends}
        for slot, status in (("rack-3", None), ("rack-1", done)):
            labels, spec = {names.LABEL_NODE: slot, names.LABEL_JOB_TYPE: "startup"}, {"template": {"spec": pod}}
            job = self.put("Job", f"{slot}-startup", status, version="batch/v1", labels=labels, spec=spec)
        ended = {"name": "power", "state": {"terminated": {"exitCode": 0, "message": "on: the BMC shows it on\nmore"}}}
        status, labels = (
            {"phase": "Succeeded", "containerStatuses": [ended]},
            {"controller-uid": job["metadata"]["uid"]},
        )
        self.put("Pod", "power", status, version="v1", labels=labels, spec=pod)
        for number in range(7):
            self.put("Pod", f"work-{number}", version="v1", spec=pod | {"nodeName": f"rack-{1 + number % 2}"})

    def _others(self):
        self.report("Node", "rack-5", {"lastClaim": {"phase": "failed", "attempt": 3, "streakAt": self.ago(0.1)}})
        self.trouble("rack-5", "3 boots in a row failed", "Exhausted")
        held = {"slotRef": {"name": "desk-2"}, "reason": "steam runs", "source": "Agent", "requestedAt": self.ago(6)}
        self.put("NodeReclaim", "desk-2", {"phase": "Held"}, spec=held)
        opens = (self.now + timedelta(hours=5)).astimezone(ZoneInfo(ZONE)).hour
        hours = {"daysOfWeek": ["mon-sun"], "hoursOfDay": [str(opens)], "timezone": ZONE}
        spec, version = {"slotRef": {"name": "desk-1"}, "schedule": hours}, ScheduledMachine.resource.api_version
        self.put("ScheduledMachine", "builds", {"phase": "Inactive"}, version=version, spec=spec)


@contextlib.contextmanager
def page_of(kubeconfig):
    """What `dashboard` serves, in this process; gives its origin."""
    with connected(str(kubeconfig)) as (client, _, clock):
        source, stop = desk_source(client, "homelab", clock, Settings()), StopSignal()
        server = PageServer("127.0.0.1:0", Site(source).routes)
        threads = [threading.Thread(target=part.run, args=(stop,)) for part in (source.cache, server)]
        for thread in threads:
            thread.start()
        try:
            assert source.cache.wait_for_sync(stop, 60)
            yield f"http://127.0.0.1:{server.port}"
        finally:
            stop.set()
            for thread in threads:
                thread.join()


def opened(url):
    return urllib.request.urlopen(url, timeout=60)


def read(url):
    """JSON as values, anything else as text."""
    with opened(url) as answer:
        return json.load(answer) if answer.headers["Content-Type"] == "application/json" else answer.read().decode()
