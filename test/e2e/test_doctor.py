"""Before the first night: what the doctor says of a small pool, and one machine that comes and goes on trial."""

from __future__ import annotations

import base64
import json
import shlex

import pytest
from doc_snippets import documented_commands

from homelab_simulation.demo import pool

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.slow]


def test_the_doctor_says_what_is_missing_and_ends_accordingly(stand):
    told = stand.cli("doctor", "--json", "--own-namespace=default", check=False)
    assert told.returncode == 1
    verdicts = {entry["check"]: entry["verdict"] for entry in json.loads(told.stdout)}
    assert verdicts.pop("Admission") == "found"
    assert verdicts.pop("Certificates") == "not looked"
    assert verdicts.pop("Devices") == ("ok" if stand.commands("rack-2") else "not looked")
    assert set(verdicts.values()) == {"ok"}
    assert "admission is not installed" in " ".join(stand.cli("doctor", check=False).stdout.split())


def test_the_doctor_says_that_it_could_not_look(stand):
    done = stand.cli("doctor", "--kubeconfig=/nowhere", check=False)
    assert done.returncode == 2
    assert "/nowhere" in done.stderr


def test_a_machine_comes_and_goes_on_trial_once_somebody_stands_beside_it(stand, wait_until):
    before = stand.commands("rack-3")
    refused = stand.cli("rehearse", "rack-3", check=False)
    assert refused.returncode == 1
    assert "--at-the-machine" in refused.stderr
    told = stand.cli("rehearse", "rack-3", "--at-the-machine").stdout
    steps = [line.split("  ")[-1] for line in told.splitlines() if " s  " in line]
    assert set(steps[:2]) == {"the startup Job ended", "its kubelet registered"}, "neither waits for the other"
    assert steps[2:] == ["it takes work", "the shutdown Job ended", "it is off, and that is proven"]
    assert stand.commands("rack-3") == [*before, "on", "off"]
    wait_until(lambda: stand.phase("rack-3") == "off")
    stand.assert_healthy()


def test_the_commands_of_the_pages_on_power_work_and_leave_the_password_nowhere(stand):
    password = "n0body-repeats-this"
    stand.apply({**pool.credentials(), "stringData": {"username": "demo", "password": password}})
    said = []
    for line in (
        *documented_commands("power/try-it.md", "homelab-autoscaler"),
        *documented_commands("power/ends.md", "homelab-autoscaler"),
        *documented_commands("power/after-a-power-cut.md", "homelab-autoscaler"),
    ):
        done = stand.cli(*shlex.split(line)[1:], check=False)
        assert (done.returncode, done.stderr) == (int(" doctor" in line), ""), line  # No admission is installed.
        said.append(done.stdout)
    assert stand.commands("rack-2") == ["on", "off"]
    objects = stand.kubectl("get", "slots,groups,nodeclaims,jobs,pods,events", "-A", "-o", "json").stdout
    logs = [path.read_text() for path in stand.directory.rglob("*.log")]
    everything = "\n".join([*said, objects, *logs])
    assert "redfish: " in objects, "termination messages are among what is searched"
    assert any("device asked for its status" in log for log in logs), "and so is the manager's log"
    for form in (password, *(base64.b64encode(text.encode()).decode() for text in (password, f"demo:{password}"))):
        assert form not in everything
