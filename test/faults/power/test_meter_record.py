"""The operator keeps the verdicts of power Jobs on a meter in the slot's status, and passes them to later Jobs."""

import pytest
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.core import Job
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.jobs.client import template_annotations
from homelab_autoscaler.lifecycle.jobs.command import build_power_command
from homelab_autoscaler.power.request import DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.result import PowerResult
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.probe_record import ProbeRecord

pytestmark = pytest.mark.faults

PLUG = {"kind": "shelly", "address": "http://plug", "idleBelowWatts": 8}
SSH = {"host": "machine", "secretName": "ssh", "hostKey": "ssh-ed25519 AAAAAAAAAAAA"}
METER = DriverStep("plug", PLUG).meter_id
POWER = {"startup": {"plug": PLUG}, "shutdown": {"sequence": [{"ssh": SSH}, {"plug": PLUG}]}}


@pytest.fixture
def claim(cluster):
    """The claim of a running machine whose startup Job has verified the meter."""
    cluster.add_machine(slot={"startupPodSpec": None, "shutdownPodSpec": None, "power": POWER}, boot_seconds=2)
    cluster.set_power_script(
        "on", "m", result=PowerResult(message="plug: on", power_state="on", verified_meters=[METER])
    )
    ready = cluster.claim_and_wait_until_ready()
    assert cluster.slot().status.meters.verified == [METER]
    return ready


def shutdown_requests(cluster):
    created = [write for write in cluster.writes() if (write.resource, write.verb) == ("jobs", "create")]
    jobs = [Job.from_json(write.after) for write in created if "shutdown" in write.name]
    return [PowerRequest.from_json(template_annotations(job)[names.ANNOTATION_POWER_REQUEST]) for job in jobs]


def probe(cluster, trigger, state, **fields):
    result = PowerResult(message=f"plug: the machine is {state}", power_state=state, **fields)
    cluster.set_power_script("query", "m", commands_sent=0, result=result)
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"annotations": {names.ANNOTATION_PROBE: trigger}}}))
    cluster.until("answered", lambda: ProbeRecord.read(cluster.slot()).power_state == state, within=60)


@pytest.mark.matrix
@pytest.mark.parametrize("crashes_before_write", [True, False])
def test_retry_does_not_trust_a_meter_that_the_failed_job_found_unreliable(cluster, claim, crashes_before_write):
    result = PowerResult(message="plug: power was not removed", meter_unreliable=True)
    cluster.set_power_script("off", "m", commands_sent=0, code=14, result=result)
    hook = RequestHook(
        cluster,
        lambda _method, _target, body: b'"resetAt"' in (body or b""),
        before=crashes_before_write,
        kills_operator=True,
    )
    cluster.delete_claim(claim)
    cluster.until("crashed", lambda: hook.triggered, within=120)
    cluster.kill_operator()
    cluster.start()
    cluster.until("retried", lambda: len(shutdown_requests(cluster)) == 2, within=900, step=10)
    assert [request.verified_meters for request in shutdown_requests(cluster)] == [(METER,), ()]


@pytest.mark.usefixtures("claim")
def test_probe_clears_the_record_while_the_node_is_ready_and_can_restore_it(cluster):
    probe(cluster, "1", "off")
    assert cluster.slot().status.meters.verified == []
    cluster.kill_operator()
    cluster.start()
    cluster.run(20)
    assert cluster.slot().status.meters.verified == [], "the older startup Job does not restore the record"
    probe(cluster, "2", "on", verified_meters=[METER])
    request = build_power_command(cluster.slot(), PowerAction.ON, "image").request
    assert (request.verified_meters, request.machine_ports) == ((METER,), (("machine", 22),))
