"""The leader is paused with SIGSTOP during a startup and resumed after another process becomes the leader."""

import contextlib
import os
import signal
import subprocess
import sys

import pytest
from harness.cluster import TIME_FACTOR
from harness.faults import matchers

from homelab_api.core import Lease
from homelab_autoscaler.install.permissions import LEADER_LEASE

pytestmark = [pytest.mark.faults, pytest.mark.timeout(240), pytest.mark.exhaustive]


@pytest.fixture
def start_manager_process(machine_harness, tmp_path):
    """A function that starts a manager subprocess behind a proxy. Teardown kills every subprocess."""
    with contextlib.ExitStack() as stack:

        def start(proxy, lease=60):
            log = stack.enter_context((tmp_path / "managers.log").open("ab"))
            times = {name: getattr(machine_harness.pool.settings, name) for name in TIMING_SETTINGS}
            process = subprocess.Popen(
                [
                    sys.executable,
                    "-m",
                    "homelab_autoscaler.cli",
                    "manager",
                    f"--kubeconfig={proxy.kubeconfig}",
                    f"--namespace={machine_harness.pool.namespace}",
                    f"--lease-duration={lease}s",
                    f"--time-factor={TIME_FACTOR}",
                    "--grpc-address=",
                    "--health-address=",
                    "--metrics-address=",
                    *(f"--{name.replace('_', '-')}={seconds * TIME_FACTOR}" for name, seconds in times.items()),
                ],
                stdout=log,
                stderr=log,
            )
            stack.callback(process.wait, 20)
            stack.callback(process.kill)
            return process

        yield start


TIMING_SETTINGS = (
    "job_timeout",
    "monitor_poll",
    "registration_wait",
    "gate_timeout",
    "deadline_slack",
    "lock_timeout",
    "power_off_wait",
    "heartbeat_timeout",
    "finalizer_poll",
)


def lease_transitions(harness):
    return harness.pool.client.get(Lease, LEADER_LEASE, harness.pool.namespace).spec.lease_transitions or 0


def test_paused_leader_writes_nothing_after_losing_leadership(machine_harness, start_manager_process):
    """The leader is paused before it reads the response, so it resumes exactly between two writes."""
    first = machine_harness.proxy()
    stopped = start_manager_process(first, lease=6)
    held = first.hold(matchers.creates_job("startup"), after_response=True)
    held.on_reach = lambda: stopped.send_signal(signal.SIGSTOP)
    claim = machine_harness.pool.create_claim(machine_harness.machine)
    held.wait()
    os.waitpid(stopped.pid, os.WUNTRACED)  # On a busy machine, threads run on for a moment after the signal is sent.
    held.release()
    before = lease_transitions(machine_harness)
    start_manager_process(machine_harness.proxy())
    machine_harness.pool.until("new leader elected", lambda: lease_transitions(machine_harness) > before)
    machine_harness.until_phase(claim, "ready")
    assert machine_harness.commands == ["on"]
    requests_before_resume = len(first.requests)

    stopped.send_signal(signal.SIGCONT)

    machine_harness.pool.until("it has ended", lambda: stopped.poll() is not None)
    assert stopped.returncode != 0, "losing leadership must exit with an error"
    late_writes = [
        entry
        for entry in first.requests[requests_before_resume:]
        if entry.method != "GET" and entry.plural not in {"leases", "events"}
    ]
    assert [f"{entry.method} {entry.target}" for entry in late_writes] == []
    machine_harness.pool.delete_claim(claim)
    machine_harness.until_off_and_idle()
    assert machine_harness.commands == ["on", "off"]
