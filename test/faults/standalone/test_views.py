"""What users see of a standalone machine in each of its states, and what their actions do."""

import json
import re
from dataclasses import replace
from datetime import timedelta
from html import unescape

import pytest
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE, VirtualCluster
from virtual.metrics import MetricsProbe
from virtual.ups import LOW_BATTERY, UPS_SPEC
from virtual.views import doctor, machine_page, pool_snapshot, web_detail

from homelab_api import names
from homelab_api.core import Pod
from homelab_api.v2alpha1 import Call, NodeReclaim
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.doctor.redaction import ReportRedactor
from homelab_autoscaler.home_assistant.commands import Command, CommandRunner
from homelab_autoscaler.home_assistant.devices import Control, DeviceReader
from homelab_autoscaler.home_assistant.discovery import Topics, device_messages
from homelab_autoscaler.notifications.notification import DEDUPE_SECONDS_BY_REASON
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.views.machine import find_machine
from homelab_autoscaler.views.operator import OperatorStatus
from homelab_autoscaler.web.controls.offers import Offer
from homelab_autoscaler.web.controls.table import CONTROLS
from homelab_autoscaler.web.controls.targets import MachineTarget

pytestmark = pytest.mark.faults

NODE_WORDS = re.compile(
    r"(?i)node\b|kubelet|heartbeat|drain(?!ing\b)|cordon|accepts? (new )?pods|\d pods?|its pods|evict|the cluster"
    r"|Cluster Autoscaler|DisruptionBudget"
)
"""The phase `draining` is part of the API."""
TARGET = {"host": "m.lan", "port": 22}
CHECKED = {"probe": {"tcpSocket": TARGET, "readiness": {"httpGet": TARGET}}}
NO_CHECK = {"activityCheck": None}
WAKE_ONLY = {"activityCheck": None, "shutdownPodSpec": None}


def web_offers(cluster):
    machine = MachineTarget.of(find_machine(pool_snapshot(cluster), NAMESPACE, "m"), ScheduleStateCache())
    targets = (machine, machine.schedule)
    offers = [(it, it.offer(one)) for one in targets for it in CONTROLS if isinstance(one, it.target)]
    return [
        f"{offer.label or control.label}: {offer.forecast(OperatorStatus.RUNNING).text}. {offer.change}"
        for control, offer in offers
        if isinstance(offer, Offer)
    ]


def device(cluster):
    return DeviceReader(cluster.settings, set(Control), offers_off=True).read(pool_snapshot(cluster))["machine_lab_m"]


def surfaces(cluster):
    """Return the lines that users see, by where they see them."""
    objects = [cluster.slot(), *cluster.claims(), cluster.get(NodeReclaim, "m"), cluster.scheduled_machine()]
    statuses = [obj.status for obj in objects if obj]
    tables = "".join(run_cli(cluster, f"status {flags}") for flags in ("", "-o wide", "--on"))
    return {
        "status": [" ".join(line.split()) for line in tables.splitlines() if line.startswith("m ")],
        "pool": run_cli(cluster, "status").splitlines(),
        "explain": run_cli(cluster, "explain m -v").splitlines(),
        "doctor": doctor(cluster),
        "page": unescape(re.sub("<[^>]+>", "", machine_page(cluster))).splitlines(),
        "menu": web_offers(cluster),
        "Home Assistant": [f"{key}={value}" for key, value in device(cluster).sensors.items()],
        "conditions": [f"{one.type} {one.reason}: {one.message}" for status in statuses for one in status.conditions],
        "messages": [getattr(status, "message", "") for status in statuses],
        "events": [f"{event.reason}: {event.message}" for event in cluster.reported],
    }


def forbid_probes(cluster):
    cluster.assembly = replace(cluster.assembly, prober=None)
    cluster.restart()


def claim_once(cluster):
    """Unlike a user's request, this one ends when its claim fails."""
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1h"})
    cluster.create_claim(call=Call.WAKE_ON_DEMAND)


EVENTS = {
    "silence": lambda cluster: cluster.prober.silent.add("m"),
    "break service": lambda cluster: cluster.prober.not_ready.add("m"),
    "claim once": claim_once,
    "shorten idle timeout": lambda cluster: cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"}),
    "default keepFor": lambda cluster: cluster.apply_group(manualPowerOn=None),
    "use": lambda cluster: setattr(cluster.scripts.use["m"], "program", "smbd"),
    "press button": VirtualCluster.press_power_button,
    "add schedule": VirtualCluster.apply_schedule,
    "add UPS": lambda cluster: cluster.apply_group(ups=UPS_SPEC),
    "cut power": lambda cluster: cluster.ups.report(LOW_BATTERY),
    "forbid probes": forbid_probes,
}
ON = "on m --wait"
EXPIRED = ["on m --for 2m", 150]

# The slot, the steps (seconds, an event or a command), and what users must see afterwards.
STATES = {
    "off": (CHECKED, [], ["status: m Off auto", "running=False", "stays off until it is requested", "SKIP Probes"]),
    "booting": (
        CHECKED,
        ["on m --for 1h", 15],
        ["m Starting on .* requested by a user", "as soon as its probes succeed", "explain: +a user .*, until .*Mar"],
    ),
    "ready": (
        CHECKED,
        [ON],
        [
            "m is ready",
            "m - on it responds",
            "1 of 1 machines on, 1 requested",
            "running=True",
            "When its last request ends, it is powered off",
            "PASS Probes",
        ],
    ),
    "off again": (
        CHECKED,
        [ON, "auto m --wait"],
        ["not powered off yet: the machine has just booted", "output: .* m is off"],
    ),
    "readiness fails": (
        CHECKED,
        [ON, "break service", 30],
        ["m Problem on .* the service is not ready", "running=True", "FAIL Probes"],
    ),
    "found not ready": (
        CHECKED,
        ["break service", "press button", 130, "on m", 10],
        ["m On on .* service is not ready", "FAIL Probes"],
    ),
    "silent": (CHECKED, [ON, "silence", 20], ["m Starting on .* it does not respond", "m - maybe", "FAIL Probes"]),
    "released while silent": (
        CHECKED,
        [ON, "silence", 20, "auto m", 30],
        ["output: m is not powered off yet", "powered off only after its boot", "m - maybe"],
    ),
    "in use": (CHECKED, ["shorten idle timeout", "use", *EXPIRED], ["m On auto .* in use: smbd", "off m --force"]),
    "forced": (
        CHECKED,
        ["shorten idle timeout", ON, 60, "use", "auto m --timeout 30s", "off m --force --wait"],
        ["timed out .* in use: smbd", "output: .* m is off"],
    ),
    "powered on manually": (
        CHECKED,
        ["default keepFor", "press button", 130],
        ["status: .* a manual power-on, until .*09:12"],
    ),
    "no check, claimed": (
        NO_CHECK,
        ["on m --for 1h --wait"],
        ["ends, it is left on", "off m", "WARN ActivityCheck"],
    ),
    "no check": (
        NO_CHECK,
        [*EXPIRED, "auto m"],
        ["Only a user or a power cut", "off m --for", "menu: Set to off", "running=True"],
    ),
    "no check, released": (
        NO_CHECK,
        [ON, "auto m", 60],
        ["output: .* is not powered off: it has no activity check", "running=True"],
    ),
    "kept off": (NO_CHECK, [*EXPIRED, "off m --wait"], ["output: .* m is off", "m is Off: set to off"]),
    "wake-only, claimed": (
        WAKE_ONLY,
        ["on m --for 1h --wait"],
        ["left on, because .* no shutdown", "menu: Set to auto"],
    ),
    "wake-only": (
        WAKE_ONLY,
        [ON, "auto m", 10],
        ["not powered off: it has no shutdown method", "m is set to auto", "operator does not power it off"],
    ),
    "wake-only, kept off": (
        WAKE_ONLY,
        [ON, "off m --wait", 10],
        ["output: .* so the operator only wakes it", "Error: m is not off"],
    ),
    "wake-only, asleep": (WAKE_ONLY, [*EXPIRED, "press button", 100], ["m Off auto", "running=False"]),
    "failed boot": (CHECKED, ["silence", "claim once", 700], ["m is Off: its last boot failed", "m - maybe"]),
    "failed service": (
        CHECKED,
        ["break service", "claim once", 700, "shorten idle timeout", 60],
        ["m Off auto .* last run failed"],
    ),
    "failed service, kept off": (
        CHECKED,
        ["break service", "claim once", 700, "off m --wait"],
        ["output: .* m is off"],
    ),
    "frozen": (CHECKED, [ON, "freeze pool --for 1h", "auto m", 5], ["m is On: pool pool is frozen", "The freeze ends"]),
    "power cut": (NO_CHECK, ["add UPS", ON, "cut power", 100], ["m is Off: .* power cut"]),
    "reclaimed": (CHECKED, [ON, "reclaim m --yes --wait"], ["output: .* m is reclaimed", "running=True"]),
    "returned": (CHECKED, [ON, "reclaim m --yes --wait", "return m --wait"], ["back in its pool"]),
    "not allowed": (
        CHECKED,
        [ON, "forbid probes", 5, "off m --wait"],
        ["Error: m is not off", "m Problem off", "m - maybe", "running=None", "FAIL Probes .*probes.allowed"],
    ),
    "window open": (NO_CHECK, ["add schedule", 400], ["Skip this window: .*not powered off: it has no activity check"]),
    "window closed": (NO_CHECK, ["add schedule", 1300], ["Only a user or a power cut"]),
    "window closed in use": (CHECKED, ["use", "add schedule", 1300], ["in use: smbd"]),
}
IN_CI = {"ready", "released while silent", "no check", "wake-only"}


@pytest.mark.matrix
@pytest.mark.parametrize(
    "state",
    [pytest.param(state, marks=pytest.mark.slow if state in IN_CI else pytest.mark.exhaustive) for state in STATES],
)
def test_all_surfaces_describe_the_state_without_a_node(cluster, state):
    slot, steps, expected = STATES[state]
    cluster.add_standalone_machine(slot=slot)
    cluster.create_pod("pending", node="")
    metrics = MetricsProbe(cluster)
    printed = []
    for step in (2, *steps):
        if isinstance(step, int):
            cluster.run(step)
        elif step in EVENTS:
            EVENTS[step](cluster)
        else:
            printed += [line for line in run_cli(cluster, step).splitlines() if not step.startswith("freeze")]
    lines = [f"{name}: {line}" for name, lines in ({"output": printed} | surfaces(cluster)).items() for line in lines]
    assert not "\n".join(filter(NODE_WORDS.search, lines))
    missing = [pattern for pattern in expected if not re.search(pattern, "\n".join(lines))]
    assert not missing, "\n".join([str(missing), *lines])
    if slot is WAKE_ONLY:
        assert not re.search("is powered off|Power it off|doctor: (WARN|FAIL)", "\n".join(lines))
        assert {key.split()[-1] for key in metrics["slot_condition"]} <= {
            "Ready",
            "Observed",
            "Usable",
            "Waiting",
            "Autoscaler",
        }
        assert not metrics["slot_in_use_since_timestamp_seconds"]
        assert DEDUPE_SECONDS_BY_REASON.keys().isdisjoint(cluster.reasons())


@pytest.mark.exhaustive
def test_home_assistant_powers_off_unclaimed_machine_without_check(cluster):
    cluster.add_standalone_machine(slot=NO_CHECK)
    cluster.press_power_button()
    cluster.run(130)
    runner = CommandRunner(Actor(cluster.client, cluster.clock), timedelta(hours=1))
    command = Command.parse(device(cluster), Control.MODE, b"off", retained=False, received_at=cluster.seconds)
    result = runner.run(command)
    assert result.startswith("Done")
    assert not NODE_WORDS.search(result)
    cluster.run(60)
    assert (cluster.commands()[-1], device(cluster).sensors["running"]) == ("off", False)


@pytest.mark.exhaustive
def test_machine_that_is_left_on_uses_energy(cluster):
    cluster.add_standalone_machine(slot=WAKE_ONLY)
    run_cli(cluster, "on m --for 2m")
    cluster.run(720)
    assert web_detail(cluster).machine.energy.today.on_hours == pytest.approx(0.2, abs=0.02)
    assert "lab/m" in run_cli(cluster, "uninstall-check")


@pytest.mark.slow
def test_two_slots_without_node_name_are_not_duplicates(cluster):
    cluster.add_standalone_machine()
    cluster.add_standalone_machine("other")
    cluster.create_pod("pending", node="")
    cluster.run(2)
    assert web_detail(cluster).machine.free
    assert [entry["node"] for entry in json.loads(run_cli(cluster, "status -o json"))["machines"]] == [None, None]
    assert json.loads(run_cli(cluster, "explain pod/pending -o json"))["machine"] is None


@pytest.mark.slow
def test_doctor_reports_address_of_a_node(cluster):
    cluster.add_standalone_machine(slot={"probe": {"tcpSocket": TARGET, "aliases": ["host"]}})
    assert re.search("FAIL Probes .*node host", "\n".join(doctor(cluster)))


@pytest.mark.parametrize(
    ("slot", "pool", "waker", "warns"),
    [
        pytest.param(WAKE_ONLY, {}, "probe", True, marks=pytest.mark.slow),
        pytest.param({}, {"wakeOnDemand": {"idleTimeout": "1m"}}, "probe", True, marks=pytest.mark.exhaustive),
        pytest.param(
            {},
            {"wakeOnDemand": {"idleTimeout": "1m"}, "manualPowerOn": {"keepFor": "2m"}},
            "probe",
            True,
            marks=pytest.mark.exhaustive,
        ),
        pytest.param(WAKE_ONLY, {}, "person", False, marks=pytest.mark.exhaustive),
        pytest.param({}, {}, "claim", False, marks=pytest.mark.exhaustive),
    ],
)
def test_doctor_names_the_probe_if_machine_keeps_coming_up(cluster, slot, pool, waker, warns):
    cluster.apply_group(**pool)
    cluster.add_standalone_machine(slot=slot, boot_seconds=2, stop_seconds=1)
    for _ in range(2):
        assert "magic packet" not in str(doctor(cluster))
        cluster.run(600 if waker == "person" else 20)
        run_cli(cluster, ON) if waker == "claim" else cluster.press_power_button()
        cluster.run(65)
        if waker == "claim":
            run_cli(cluster, "auto m")
        elif "wakeOnDemand" not in pool:
            cluster.press_power_button()
        cluster.until("off", lambda: cluster.slot().status.display_status == "Off", within=900, step=5)
    assert bool(re.search("WARN Probes .* any network packet.* magic packets", str(doctor(cluster)))) is warns
    cluster.run(310)
    assert "magic packet" not in str(doctor(cluster))


@pytest.mark.slow
def test_explain_names_the_setting_that_ignores_a_program(cluster):
    cluster.add_standalone_machine()
    cluster.scripts.use["m"].program = "guest 100 is running; ci is running Runner.Listener; a ZFS scrub is running"
    EVENTS["shorten idle timeout"](cluster)
    run_cli(cluster, ON)
    cluster.run(60)
    run_cli(cluster, "auto m")
    cluster.run(20)
    assert re.findall("`(ignore-program .*)` to activity.conf", run_cli(cluster, "explain m")) == [
        "ignore-program Runner.Listener"
    ]


@pytest.mark.slow
def test_all_views_show_every_delay_of_a_power_off(cluster):
    cluster.add_standalone_machine(slot=NO_CHECK)
    cluster.add_machine("vm", slot={"dependsOn": ["m"]})
    run_cli(cluster, "on vm --wait")
    run_cli(cluster, "off m")
    cluster.run(20)
    shown = surfaces(cluster) | {"MQTT": device_messages(Topics("home", "ha", "uid"), device(cluster), None).values()}
    for view in ("pool", "explain", "page", "MQTT"):
        text = " ".join(" ".join(shown[view]).split())
        assert "vm depends on this machine" in text, view
        assert "only an activity check allows" in text, view


def test_report_keeps_address_of_probe_and_masks_its_path():
    handler = {"httpGet": TARGET | {"path": "/health/s3cr3t"}}
    slot = {
        "spec": {"probe": handler | {"readiness": handler}},
        "status": {"probe": {"message": "m.lan/health/s3cr3t"}},
    }
    redactor = ReportRedactor()
    text = str(redactor.clean(redactor.mask_fields(slot)))
    assert "m.lan" in text
    assert "s3cr3t" not in text


def add_pod(cluster, name, annotation="", **spec):
    metadata = {"name": name, "annotations": {names.ANNOTATION_NEEDS_MACHINES: annotation} if annotation else {}}
    body = {"metadata": metadata, "spec": {"containers": [{"name": "c", "image": "app"}], **spec}}
    cluster.client.create_json(Pod, body, NAMESPACE)
    cluster.run(10)


def assert_prints(cluster, command, pattern):
    output = run_cli(cluster, command)
    assert re.search(pattern, output, re.DOTALL), output


@pytest.mark.slow
def test_explain_follows_the_chain_between_pod_guest_and_host(cluster):
    cluster.apply_group(wakeOnDemand={})
    cluster.add_standalone_machine()
    cluster.add_machine("vm", slot={"dependsOn": ["m"]})
    add_pod(cluster, "build")
    assert_prints(cluster, "explain pod/build", "waits for machine vm.*waiting for its host m.*m is Starting")
    assert_prints(cluster, "explain vm", "its host m.*pod lab/build.*m is Starting")
    cluster.run(130)
    assert_prints(cluster, "explain m", r"^m is On: .*\(vm\).* vm is On: requested by pod lab/build")
    assert web_detail(cluster).explanation.summary == run_cli(cluster, "explain m").splitlines()[0]
    assert_prints(cluster, "auto m --wait", r"still requested by.*depends on it \(vm\)")
    assert_prints(cluster, "off m --force --timeout 10s", "not powered off yet: machine vm depends on this machine")
    assert_prints(cluster, "explain m", "vm depends on this machine.*requested by pod lab/build")


@pytest.mark.exhaustive
def test_cycle_missing_host_and_host_without_check_are_reported(cluster):
    cluster.add_standalone_machine(slot={"dependsOn": ["a"], **NO_CHECK})
    cluster.add_standalone_machine("a", slot={"dependsOn": ["m"]})
    cluster.add_standalone_machine("b", slot={"dependsOn": ["typo"]})
    run_cli(cluster, "on m a")
    cluster.run(5)
    assert_prints(cluster, "explain m", "m -> a -> m")
    assert_prints(cluster, "explain b", "typo.*stays off while its host is unavailable")
    assert "m -> a -> m" in web_detail(cluster).explanation.summary
    assert re.search("FAIL Dependencies .*m -> a -> m.*because it is the host of other", str(doctor(cluster)))
    assert re.search("FAIL Dependencies .*no slot: typo", str(doctor(cluster, "b")))
    assert not [offer for offer in web_offers(cluster) if offer.startswith("Power off")]


@pytest.mark.exhaustive
@pytest.mark.parametrize("hosts", [[], ["m"]])
def test_doctor_suggests_depends_on_only_if_it_is_missing(cluster, hosts):
    proxmox = {"address": "https://m.lan:8006", "node": "m", "vmid": 100, "secretName": "s", "insecureSkipVerify": True}
    cluster.add_standalone_machine()
    slot = {"startupPodSpec": None, "shutdownPodSpec": None, "power": {"proxmox": proxmox}, "dependsOn": hosts}
    cluster.add_machine("vm", slot=slot)
    warnings = [line for line in doctor(cluster, "vm") if "PowerControl" in line]
    assert ["Add m to spec.dependsOn" in line for line in warnings] == ([] if hosts else [True])


@pytest.mark.exhaustive
def test_explain_covers_pods_that_name_or_mount_a_machine(cluster):
    cluster.add_standalone_machine()
    cluster.add_machine("worker")
    run_cli(cluster, "on worker --wait")
    add_pod(cluster, "backup", volumes=[{"name": "v", "nfs": {"server": "m.lan", "path": "/"}}])
    add_pod(cluster, "stuck", "m,typo", nodeSelector={"no": "match"})
    assert_prints(cluster, "explain pod/backup", "needs machine m .* volumes.* is Off.* no spec.wakeOnDemand")
    assert_prints(cluster, "explain pod/stuck", 'needs machine m .* annotation.* no effect.*"typo" does not exist')
    cluster.apply_group(wakeOnDemand={}, minSize=2)
    cluster.run(90)
    assert_prints(cluster, "explain pod/backup", "m is On")
    assert_prints(cluster, "explain m", "requested by pod lab/backup.*never ends, scale")
    assert_prints(cluster, "auto m --wait", "still requested by.*pod lab/backup")
    assert not [line for line in doctor(cluster) if not line.startswith(("PASS", "SKIP WakeOnConnection"))]
    assert_prints(cluster, "off m --timeout 10s", "timed out.*mounts its share")
    assert_prints(cluster, "explain m", "^m is On: [^\n]*mounts its share")
    assert not NODE_WORDS.search(str(surfaces(cluster)["page"]))
