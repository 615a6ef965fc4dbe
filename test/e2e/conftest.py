"""Fixtures that run the sandbox and the operator as processes and use them through kubectl and the CLI."""

import io
import json
import os
import shutil
import subprocess
import sys
import threading
import time
from contextlib import redirect_stderr, redirect_stdout
from pathlib import Path

import pytest

from homelab_autoscaler.cli.__main__ import main
from homelab_autoscaler.cli.yaml_files import as_yaml
from homelab_simulation.demo import pool
from homelab_simulation.demo.processes import ChildProcesses

TIME_FACTOR = 20
TIMEOUT = 60.0


def eventually(check, within=TIMEOUT):
    """Poll `check` and return its first truthy result."""
    end = time.monotonic() + within
    pause = threading.Event()
    while True:
        found = check()
        if found:
            return found
        assert time.monotonic() < end, f"not within {within:.0f} s: {getattr(check, '__name__', check)}"
        pause.wait(0.5)  # Most checks start kubectl.


class LocalCluster:
    """A control plane with powered-off machines and an optional operator."""

    def __init__(self, directory, children):
        self.directory = directory
        self.children = children
        self.place = {}

    def start_control_plane(self, machines=3, flags=()):
        machines_file = self.directory / "machines.yaml"
        machines_file.write_text(json.dumps(pool.machines(map(pool.slot_name, range(1, machines + 1)))))
        flags = [f"--data-dir={self.directory}", f"--machines={machines_file}", f"--time-factor={TIME_FACTOR}", *flags]
        self.children.start("control plane", flags, module="homelab_simulation.run_sandbox")
        ready = self.directory / "sandbox.json"

        def control_plane_is_ready():
            self.children.check()
            return ready.exists()

        eventually(control_plane_is_ready)
        self.place = json.loads(ready.read_text())

    def manager_arguments(self, *more):
        return [
            "manager",
            f"--kubeconfig={self.place['kubeconfig']}",
            "--namespace=default",
            "--lease-duration=60s",
            "--grpc-address=",
            "--health-address=",
            f"--time-factor={TIME_FACTOR}",
            "--probe-after=0",  # Otherwise a delayed power status probe would run during the next test.
            *more,
        ]

    def start_manager(self, *more):
        return self.children.start("manager", self.manager_arguments(*more), restart_on_exit=True)

    def run(self, *command, check=True, stdin=None):
        environment = {**os.environ, "KUBECONFIG": self.place.get("kubeconfig", ""), "HOME": str(self.directory)}
        done = subprocess.run(
            command, capture_output=True, text=True, input=stdin, env=environment, timeout=60, check=False
        )
        assert not check or done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
        return done

    def kubectl(self, *arguments, check=True, stdin=None):
        return self.run(kubectl(), *arguments, check=check, stdin=stdin)

    def cli_process(self, *arguments, check=True):
        """Run a command as a process. Unlike with `cli`, its output includes everything that it logs."""
        return self.run(sys.executable, "-m", "homelab_autoscaler.cli", *arguments, check=check)

    def cli(self, *arguments, check=True):
        """Run a command in this process, which saves its imports, unless it installs signal handlers."""
        if arguments[0] == "manager" or arguments[:2] == ("power", "test"):
            return self.cli_process(*arguments, check=check)
        stdout, stderr = io.StringIO(), io.StringIO()
        with pytest.MonkeyPatch.context() as patch, redirect_stdout(stdout), redirect_stderr(stderr):
            patch.setenv("KUBECONFIG", self.place["kubeconfig"])
            patch.setenv("HOME", str(self.directory))
            code = main(list(arguments))
        done = subprocess.CompletedProcess(arguments, code, stdout.getvalue(), stderr.getvalue())
        assert not check or code == 0, done
        return done

    def assert_healthy(self):
        """Run `doctor`. Its only finding may be the validating webhook, which these tests do not install."""
        done = self.cli("doctor", "--no-probe", "-o", "json", check=False)
        problems = [entry for entry in json.loads(done.stdout) if entry["status"] == "FAIL"]
        assert [entry["check"] for entry in problems] == ["Webhook"], problems

    def get(self, kind, name=None, namespace="default"):
        """Return the named object (None if it is missing), or all objects of the kind."""
        names = [name] if name else []
        done = self.kubectl("get", kind, *names, "-n", namespace, "-o", "json", check=False)
        if done.returncode:
            assert "NotFound" in done.stderr, done.stderr
            return None
        found = json.loads(done.stdout)
        return found if name else found["items"]

    def apply(self, *objects):
        return self.kubectl("apply", "-f", "-", stdin=as_yaml(objects))

    def declare_pool(self, machines=3):
        self.kubectl("apply", "-f", "-", stdin=self.cli("manifests", "crds").stdout)
        self.kubectl("wait", "--for=condition=Established", "--timeout=30s", "crd", "--all")
        slots = [pool.slot(number, self.place["bmc"]) for number in range(1, machines + 1)]
        self.apply(pool.credentials(), pool.group(machines, TIME_FACTOR), *slots)

    def phases(self):
        return {slot["metadata"]["name"]: slot.get("status", {}).get("phase") for slot in self.get("slots")}

    def phase(self, slot):
        found = self.get("slot", slot)
        return found.get("status", {}).get("phase") if found else None

    def until_phase(self, slot, phase, within=TIMEOUT):
        def slot_has_the_phase():
            self.children.check()
            return self.phase(slot) == phase

        eventually(slot_has_the_phase, within)

    def writes(self):
        return [json.loads(line) for line in Path(self.place["writes"]).read_text().splitlines()]

    def manager_writes(self):
        return [
            write
            for write in self.writes()
            if write["agent"] == "homelab-autoscaler" and write["resource"] not in {"leases", "events"}
        ]

    def commands(self, machine):
        ledger = self.directory / "power-ledger.jsonl"
        lines = ledger.read_text().splitlines() if ledger.exists() else []  # The first power command creates the file.
        entries = [json.loads(line) for line in lines]
        return [entry["command"] for entry in entries if entry["machine"] == machine]


def kubectl():
    """Return the path of kubectl, preferring the one in the virtual environment."""
    in_venv = Path(sys.executable).with_name("kubectl")
    found = str(in_venv) if in_venv.exists() else shutil.which("kubectl")
    assert found, "these tests need kubectl: it comes with the locked development dependencies"
    return found


@pytest.fixture(scope="module")
def lab(tmp_path_factory):
    """A control plane, an operator and three slots that are off. Shared per module, so tests must clean up."""
    directory = tmp_path_factory.mktemp("stand")
    with ChildProcesses(directory) as children:
        cluster = LocalCluster(directory, children)
        cluster.start_control_plane()
        cluster.declare_pool()
        cluster.start_manager()
        for number in (1, 2, 3):
            cluster.until_phase(pool.slot_name(number), "off")
        yield cluster


@pytest.fixture
def bare_sandbox(tmp_path, request):
    """A control plane without the CRDs or an operator. An indirect parameter gives flags for `run_sandbox`."""
    with ChildProcesses(tmp_path) as children:
        cluster = LocalCluster(tmp_path, children)
        cluster.start_control_plane(machines=1, flags=getattr(request, "param", ()))
        yield cluster


@pytest.fixture(scope="session")
def wait_until():
    return eventually
