"""Tests of Jobs that power simulated machines on or off, or that run on them."""

from dataclasses import replace

import pytest
from sandbox_helpers.jobs import job_body, pod_logs, true_conditions, wait_for_job

from homelab_simulation.machines.spec import Behaviour, Firmware, MachineSpec
from homelab_simulation.testing import MachineWorld
from kube_sandbox.apimachinery.resources import JOBS, PODS, path
from kube_sandbox.apiserver import Fault
from kube_sandbox.testing.world import run_scenario

ON = ["python", "-m", "homelab_simulation.power", "on", "m1"]


def run(scenario, *machines):
    run_scenario(scenario, MachineWorld(*machines))


def test_job_powers_on_machine_and_is_recorded_as_sender():
    async def scenario(world):
        await world.create(JOBS, job_body(ON, name="m1-startup"))
        found = await wait_for_job(world, "m1-startup")
        assert "Complete" in true_conditions(found), await pod_logs(world)
        assert [(entry.machine, entry.command, entry.sender, entry.result) for entry in world.ledger.entries()] == [
            ("m1", "on", "m1-startup", "accepted")
        ]
        assert await pod_logs(world) == "power on m1: accepted\n"

    run(scenario, MachineSpec("m1"))


def test_job_fails_when_firmware_rejects_command():
    async def scenario(world):
        await world.create(JOBS, job_body(ON))
        assert "Failed" in true_conditions(await wait_for_job(world))
        assert await pod_logs(world) == 'power on m1: machine "m1" did not confirm "on"\n'

    run(scenario, MachineSpec("m1", behaviour=Behaviour(power_on=Firmware.REFUSE)))


FAULTS = {
    "watches are cut": Fault(kind="watch-cut", events=2, count=60),
    "revisions expire": Fault(kind="watch-expired", events=1, count=40),
    "writes conflict": Fault(kind="conflict", probability=0.3, count=60),
    "replies are lost": Fault(kind="drop-reply", probability=0.2, count=60),
    "the server is overloaded": Fault(kind="too-many-requests", probability=0.3, count=60),
    "the server returns 503": Fault(kind="error", code=503, probability=0.3, count=60),
    "events come twice": Fault(kind="duplicate-event"),
}


@pytest.mark.exhaustive
@pytest.mark.parametrize("title", FAULTS)
def test_job_sends_one_power_command_despite_api_faults(title):
    async def scenario(world):
        await world.advance(5)
        await world.create(JOBS, job_body(ON, suspend=True))
        # The pattern matches system:kube-*, system:node:* and system:serviceaccount:*, but not system:admin.
        world.plane.server.faults.add(replace(FAULTS[title], user="system:[kns]*"))
        await world.advance(5)
        await world.admin.patch(path(JOBS, "default", "j"), {"spec": {"suspend": False}})
        found = await wait_for_job(world)
        assert "Complete" in true_conditions(found)
        assert found["status"]["succeeded"] == 1
        pods = [write for write in world.plane.server.writes if write.resource == "pods" and write.type == "ADDED"]
        assert len(pods) == 1
        assert [entry.sender for entry in world.ledger.entries()] == ["j"]

    run(scenario, MachineSpec("m1"))


def test_job_process_stops_when_its_machine_loses_power(tmp_path):
    alive = tmp_path / "alive"

    async def scenario(world):
        body = job_body(["sh", "-c", f"echo here; while :; do touch {alive}; sleep 0.02; done"])
        body["spec"]["template"]["spec"]["nodeName"] = "m1"
        await world.create(JOBS, body)
        await world.eventually(alive.exists, "the process runs")
        assert await pod_logs(world) == "here\n"
        world.fleet["m1"].cut_power()
        await world.advance(1)
        alive.unlink()
        await world.advance(5)
        assert not alive.exists()
        assert (await world.items(PODS))[0]["status"]["phase"] == "Running", "no kubelet is left to update the pod"

    quick = Behaviour(boot_seconds=1.0, firmware_delay=0.0)
    run(scenario, MachineSpec("m1", behaviour=quick, initially_on=True))


def test_job_can_power_off_its_own_machine():
    async def scenario(world):
        body = job_body(["sh", "-c", "python -m homelab_simulation.power off m1; sleep 600"])
        body["spec"]["template"]["spec"]["nodeName"] = "m1"
        await world.create(JOBS, body)
        await world.eventually(lambda: not world.fleet["m1"].is_on and world.ledger.entries(), "it is off")
        assert [entry.command for entry in world.ledger.entries()] == ["off"]

    quick = Behaviour(boot_seconds=1.0, firmware_delay=0.0, stop_seconds=0.0)
    run(scenario, MachineSpec("m1", behaviour=quick, initially_on=True))
