"""The `doctor` and `power test` commands, and the commands in the power documentation."""

import base64
import json
import re
import shlex

import pytest
from doc_snippets import documented_commands

from homelab_simulation.demo import pool

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.exhaustive]


def test_doctor_reports_missing_webhook_and_exits_1(lab):
    output = lab.cli("doctor", "-o", "json", check=False)
    assert output.returncode == 1
    findings = json.loads(output.stdout)
    assert [entry["check"] for entry in findings if entry["status"] in {"WARN", "FAIL"}] == [
        "Webhook",
        "AdmissionPolicy",
    ]
    assert {entry["status"] for entry in findings if entry["check"] == "PowerControl"} == {"PASS"}
    text = lab.cli("doctor", "--no-probe", check=False).stdout
    assert re.search(r"^FAIL +Webhook +The validating webhook is not active.*\n +Fix: ", text, re.MULTILINE)
    assert re.search(r"^SKIP +PowerControl", text, re.MULTILINE)
    assert re.search(r"\nSummary: \d+ PASS, 1 WARN, 1 FAIL, \d+ SKIP\n$", text)


def test_doctor_passes_no_machine_check_in_a_namespace_without_machines(lab):
    findings = json.loads(lab.cli("doctor", "-n", "kube-system", "-o", "json", check=False).stdout)
    passed = {entry["check"] for entry in findings if entry["status"] == "PASS"}
    assert passed <= {"CRDs", "Operator", "Clocks", "JobPlacement"}


def test_documented_power_commands_work_and_do_not_leak_password(lab):
    password = "n0body-repeats-this"
    lab.apply({**pool.credentials(), "stringData": {"username": "demo", "password": password}})
    outputs = []
    test_commands = documented_commands("guides/power/test.md", "homelab-autoscaler")
    for line in (
        *test_commands,
        *documented_commands("troubleshooting/power-jobs.md", "homelab-autoscaler"),
    ):
        done = lab.cli_process(*shlex.split(line.replace("mini-1", "rack-2"))[1:], check=False)
        # `doctor` exits with 1 because the webhook is not installed.
        expected_code = 1 if " doctor" in line else 0
        assert (done.returncode, done.stderr) == (expected_code, ""), line
        outputs.append(done.stdout)
    assert lab.commands("rack-2") == ["on", "off"]
    steps = re.findall(r"^ +\d+s  (.*)", "".join(outputs), re.MULTILINE)
    assert set(steps[:3]) == {"Startup Job started", "Startup Job succeeded", "Node registered"}, "in any order"
    assert steps[3:] == [
        "Node is ready for pods",
        "Shutdown Job started",
        "Shutdown Job succeeded",
        "Machine is confirmed off",
    ]
    objects = lab.kubectl("get", "slots,groups,nodeclaims,jobs,pods,events", "-A", "-o", "json").stdout
    logs = [path.read_text() for path in lab.directory.rglob("*.log")]
    everything = "\n".join([*outputs, objects, *logs])
    assert "redfish: " in objects, "termination messages are among what is searched"
    assert any("created probe Job" in log for log in logs), "and so is the manager's log"
    for form in (password, *(base64.b64encode(text.encode()).decode() for text in (password, f"demo:{password}"))):
        assert form not in everything
    lab.assert_healthy()
