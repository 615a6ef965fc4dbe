"""Tests for the agent in separate Linux namespaces, without capabilities, or with hidden processes.

Each test runs a real subprocess. If the host does not permit the restriction, the subprocess runs without it. Kernel
events are unavailable on such a host too, and the subprocess must report that.
"""

import socket
import subprocess
import sys
from types import SimpleNamespace

import pytest

from homelab_autoscaler.reclaim.agent import kernel_events

PROGRAM = """
import os, sys, subprocess
from homelab_autoscaler.reclaim.agent.process_filter import ProcessFilter
from homelab_autoscaler.reclaim.agent.config import AgentConfig
from homelab_autoscaler.reclaim.agent.kernel_events import KernelEvents, EventsUnavailableError
from homelab_autoscaler.reclaim.agent.process_watcher import ProcessWatcher, WatcherCallbacks
if "nobody" in sys.argv and os.geteuid() == 0:  # After the imports, which this user may not be able to read.
    os.setgroups([]), os.setgid(65534), os.setuid(65534)
try:
    KernelEvents().close()
    print("events")
except EventsUnavailableError as error:
    print("no events:", error)
print("blind:", ProcessFilter().visibility_problem())
found = []
def on_match(process, pattern):
    found.append(process.pid)
    watcher.stop()
watcher = ProcessWatcher(ProcessFilter(), WatcherCallbacks(on_match))
name = f"game-{os.urandom(8).hex()}"  # Unique, because other tests' processes are visible too.
watcher.configure(AgentConfig((), (name.encode(),), 0.02))
game = subprocess.Popen([name, "600"], executable="/bin/sleep")
watcher.run()
game.kill()
print("found:", found == [game.pid])
"""


@pytest.fixture
def run_restricted(no_events_reason):
    def run(*wrapper):
        result = subprocess.run(
            [*wrapper, sys.executable, "-c", PROGRAM], capture_output=True, text=True, timeout=100, check=False
        )
        if result.returncode and "not permitted" in result.stderr and "Traceback" not in result.stderr:
            assert no_events_reason, "kernel events work, but creating a namespace is not permitted"
            result = subprocess.run(
                [sys.executable, "-c", PROGRAM], capture_output=True, text=True, timeout=100, check=False
            )
            assert f"no events: {no_events_reason}" in result.stdout
            return None
        assert result.returncode == 0, result.stderr
        return result.stdout

    return run


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("wrapper", "reason"),
    [
        (["unshare", "--net"], "process events are only available"),
        (["unshare", "--pid", "--fork", "--mount-proc"], "the kernel did not acknowledge"),
        (["unshare", "--user", "--map-root-user"], "the kernel denied access to process events"),
        (["setpriv", "--bounding-set=-net_admin"], "the kernel denied access to process events"),
    ],
    ids=["network", "pid", "user", "capability"],
)
def test_watcher_falls_back_to_polling_without_kernel_events(run_restricted, wrapper, reason):
    output = run_restricted(*wrapper)
    if output is not None:
        assert f"no events: {reason}" in output
        assert "found: True" in output


def test_unprivileged_user_finds_processes_by_events_or_polling():
    """The outcome depends on the kernel, because some versions send process events to unprivileged users."""
    result = subprocess.run(
        [sys.executable, "-c", PROGRAM, "nobody"], capture_output=True, text=True, timeout=100, check=False
    )
    assert result.returncode == 0, result.stderr
    assert result.stdout.startswith(("events", "no events: the kernel denied access to process events"))
    assert "found: True" in result.stdout


@pytest.mark.exhaustive
def test_agent_detects_isolated_pid_namespace(run_restricted):
    output = run_restricted("unshare", "--pid", "--fork", "--mount-proc")
    assert output is None or "blind: it runs in its own PID namespace" in output


def test_agent_detects_hidepid_mount(run_restricted):
    drop_privileges = "setpriv --regid=65534 --clear-groups --bounding-set=-all"
    hide = f'mount -t proc -o hidepid=2 proc /proc && exec {drop_privileges} "$@"'
    output = run_restricted("unshare", "--mount", "sh", "-c", hide, "sh")
    assert output is None or "blind: /proc is mounted with hidepid" in output


def test_agent_on_a_node_in_a_container_does_not_ask_for_host_network(run_restricted):
    """As on a kind node, the agent shares its network namespace with PID 1, and that namespace is not the host's."""
    output = run_restricted("unshare", "--net", "--pid", "--fork", "--mount-proc", "sh", "-c", '"$@"; true', "sh")
    assert output is None or ("the node itself runs in a container" in output and "hostNetwork" not in output)


def test_wait_for_acknowledgement_ends_although_other_events_keep_arriving(monkeypatch):
    monkeypatch.setattr(kernel_events, "_ACK_TIMEOUT", 0.05)
    ours, kernel = socket.socketpair(type=socket.SOCK_DGRAM)
    with ours, kernel:
        kernel.send(b"an unrelated event")
        endless = SimpleNamespace(
            fileno=ours.fileno,
            recv=lambda size: ours.recv(size, socket.MSG_PEEK),
            **dict.fromkeys(("setsockopt", "bind", "setblocking", "send", "close"), lambda *_: None),
        )
        monkeypatch.setattr(socket, "socket", lambda *_: endless)
        with pytest.raises(kernel_events.EventsUnavailableError, match="did not acknowledge"):
            kernel_events.KernelEvents()
