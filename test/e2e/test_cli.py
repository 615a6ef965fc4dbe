"""The CLI as kubectl users expect it: output formats, several names, `--wait`, completion and the kubectl plugin."""

import json
import os
import pty
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest
import yaml

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.exhaustive]


@pytest.fixture
def installed_scripts(tmp_path, monkeypatch):
    """Put the package's console scripts on PATH."""
    project = tomllib.loads((Path(__file__).parents[2] / "pyproject.toml").read_text())["project"]
    for name, entry_point in project["scripts"].items():
        module, function = entry_point.split(":")
        script = tmp_path / name
        script.write_text(f"#!{sys.executable}\nfrom {module} import {function}\nraise SystemExit({function}())\n")
        script.chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")


def statuses(lab, *arguments):
    machines = json.loads(lab.cli("status", "-o", "json", *arguments).stdout)["machines"]
    return {machine["name"]: machine["status"] for machine in machines}


def test_status_selects_names_and_prints_each_format(lab):
    assert statuses(lab, "rack-3", "rack-1") == {"rack-1": "Off", "rack-3": "Off"}
    assert list(statuses(lab, "rack")) == ["rack-1", "rack-2", "rack-3"]
    as_json, as_yaml = (lab.cli("status", "-o", output).stdout for output in ("json", "yaml"))
    assert yaml.safe_load(as_yaml) == json.loads(as_json)
    assert "PHASE" not in lab.cli("status").stdout
    header, row = lab.cli("status", "rack-2", "-A", "-o", "wide").stdout.splitlines()[-2:]
    cells = dict(zip(header.split(), row.split(), strict=False))
    assert (cells["NAMESPACE"], cells["NAME"], cells["STATUS"], cells["PHASE"]) == ("default", "rack-2", "Off", "off")


def test_misspelled_name_gets_a_suggestion_and_no_machine_is_claimed(lab):
    def claim_uids():
        return {claim["metadata"]["uid"] for claim in lab.get("nodeclaims")}

    earlier_claims = claim_uids()  # Other tests share this cluster.

    result = lab.cli("on", "rack-1", "rakc-2", check=False)

    assert result.returncode == 1
    assert 'machine "rakc-2" not found. Did you mean "rack-2"' in result.stderr
    assert claim_uids() <= earlier_claims


def test_on_and_auto_wait_for_all_machines(lab):
    claimed = lab.cli("on", "rack-1", "rack-2", "--wait")
    assert "rack-1  Starting: " in claimed.stdout
    assert statuses(lab) == {"rack-1": "On", "rack-2": "On", "rack-3": "Off"}

    released = lab.cli("auto", "rack-3", "rack-1", "rack-2", "--wait")
    assert "rack-3 stays off until" in released.stdout
    assert set(statuses(lab).values()) == {"Off"}
    assert lab.commands("rack-1")[-1] == lab.commands("rack-2")[-1] == "off"
    lab.assert_healthy()


def test_wait_times_out_with_the_reason_and_keeps_the_mode(lab):
    lab.cli("freeze", "--for", "1h", "--reason", "new breaker", "--wait")
    result = lab.cli("on", "rack-3", "--timeout", "3s", check=False)
    assert result.returncode == 1
    (error,) = [line for line in result.stderr.splitlines() if line.startswith("Error: timed out")]
    assert "pool rack is frozen until" in error
    assert "autoscaler auto rack-3" in error
    assert "new breaker" in result.stderr

    lab.cli("unfreeze", "rack", "--wait")
    lab.cli("on", "rack-3", "--wait")
    lab.cli("auto", "rack-3", "--wait")
    lab.assert_healthy()


def answer_reclaim(lab, answer):
    terminal, stdin = pty.openpty()
    try:
        os.write(terminal, f"{answer}\n".encode())
        command = [sys.executable, "-m", "homelab_autoscaler.cli", "reclaim", "rack-1", "--wait"]
        command.append(f"--kubeconfig={lab.place['kubeconfig']}")
        return subprocess.run(command, stdin=stdin, capture_output=True, text=True, timeout=120, check=False)
    finally:
        os.close(terminal)
        os.close(stdin)


def test_reclaim_lists_pods_and_deletes_them_only_after_confirmation(lab):
    lab.cli("on", "rack-1", "--wait")
    pod_spec = {"nodeName": "rack-1", "containers": [{"name": "db", "image": "db"}]}
    lab.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "db"}, "spec": pod_spec})

    without_terminal = lab.run(
        sys.executable, "-m", "homelab_autoscaler.cli", "reclaim", "rack-1", check=False, stdin="y"
    )
    assert without_terminal.returncode == 2
    assert "ignoring PodDisruptionBudgets:\n  default/db\n" in without_terminal.stderr
    assert "--yes" in without_terminal.stderr
    assert answer_reclaim(lab, "n").returncode == 1
    assert not lab.get("nodereclaims")

    confirmed = answer_reclaim(lab, "y")
    assert confirmed.returncode == 0, confirmed.stderr
    assert lab.get("pod", "db") is None
    assert statuses(lab, "rack-1") == {"rack-1": "Reclaimed"}

    lab.cli("return", "rack-1", "--wait")
    assert not lab.get("nodereclaims")
    lab.until_phase("rack-1", "off", within=120)
    lab.assert_healthy()


@pytest.mark.usefixtures("installed_scripts")
@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("unf", ["unfreeze"]),
        ("on rack-1 --wa", ["--wait"]),
        ("-n default freeze r", ["rack"]),
        ("--kubeconfig /missing on r", []),
    ],
)
def test_bash_completes_commands_flags_and_names(lab, line, expected):
    script = f"""
        source <(homelab-autoscaler completion bash)
        read -r _ _ _ _ function _ < <(complete -p homelab-autoscaler)
        COMP_WORDS=(homelab-autoscaler {line}); COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1))
        $function homelab-autoscaler; echo "${{COMPREPLY[@]}}"
    """
    result = lab.run("bash", "-c", script)

    assert (result.stdout.split(), result.stderr) == (expected, "")


@pytest.mark.usefixtures("installed_scripts")
def test_kubectl_plugin_runs_completes_and_names_itself(lab):
    assert "rack-2" in lab.kubectl("homelab", "status", "-n", "default").stdout
    help_text = lab.kubectl("homelab", "on", "--help").stdout
    assert "kubectl homelab on mini-1" in help_text
    assert "homelab-autoscaler" not in help_text
    assert "kubectl homelab on rack-2" in lab.kubectl("homelab", "explain", "rack-2").stdout
    assert lab.kubectl("__complete", "homelab", "on", "").stdout.split() == ["rack-1", "rack-2", "rack-3", ":4"]
