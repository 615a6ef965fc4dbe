"""The agent where it should not run, or with less than it may need: other namespaces, no capability, hidden processes.

Each is a process of its own, for real. Where this machine does not let a test make one, the process runs where the test
does: there it has no events either, and has to say so.
"""

import subprocess
import sys

import pytest

PROGRAM = """
import os, sys, subprocess
from homelab_autoscaler.reclaim.agent.belonging import Belonging
from homelab_autoscaler.reclaim.agent.config import Config
from homelab_autoscaler.reclaim.agent.kernel_events import KernelEvents, NoEventsError
from homelab_autoscaler.reclaim.agent.lookout import Lookout
if "nobody" in sys.argv and os.geteuid() == 0:  # After the imports, which this user may not be able to read.
    os.setgroups([]), os.setgid(65534), os.setuid(65534)
try:
    KernelEvents().close()
    print("events")
except NoEventsError as error:
    print("no events:", error)
print("blind:", Belonging().blindness())
found = []
def tell(process, pattern):
    found.append(process.pid)
    lookout.stop()
lookout = Lookout(Belonging(), tell)
name = f"game-{os.urandom(8).hex()}"  # of its own: the processes of other tests are seen too
lookout.arm(Config((), (name.encode(),), 0.02))
game = subprocess.Popen([name, "600"], executable="/bin/sleep")
lookout.run()
game.kill()
print("found:", found == [game.pid])
"""


@pytest.fixture
def told(why_no_events):
    def run(*place):
        done = subprocess.run(
            [*place, sys.executable, "-c", PROGRAM], capture_output=True, text=True, timeout=100, check=False
        )
        if done.returncode and "not permitted" in done.stderr and "Traceback" not in done.stderr:
            assert why_no_events, "may hear events, but may not leave the namespace"
            done = subprocess.run(
                [sys.executable, "-c", PROGRAM], capture_output=True, text=True, timeout=100, check=False
            )
            assert f"no events: {why_no_events}" in done.stdout
            return None
        assert done.returncode == 0, done.stderr
        return done.stdout

    return run


@pytest.mark.parametrize(
    ("place", "why"),
    [
        (["unshare", "--net"], "this network namespace has no process events"),
        (["unshare", "--pid", "--fork", "--mount-proc"], "the kernel does not answer"),
        (["unshare", "--user", "--map-root-user"], "the kernel refuses process events"),
        (["setpriv", "--bounding-set=-net_admin"], "the kernel refuses process events"),
    ],
    ids=["network", "pid", "user", "capability"],
)
def test_without_events_processes_are_looked_at(told, place, why):
    said = told(*place)
    if said is not None:
        assert f"no events: {why}" in said
        assert "found: True" in said


def test_an_ordinary_user_hears_of_programs_or_looks_at_processes():
    """Which of the two the kernel decides: some tell of processes to everybody."""
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM, "nobody"], capture_output=True, text=True, timeout=100, check=False
    )
    assert done.returncode == 0, done.stderr
    assert done.stdout.startswith(("events", "no events: the kernel refuses process events"))
    assert "found: True" in done.stdout


def test_alone_in_a_pid_namespace_it_knows_that_it_is_blind(told):
    said = told("unshare", "--pid", "--fork", "--mount-proc")
    assert said is None or "blind: it is alone in its pid namespace" in said


def test_hidden_processes_make_it_blind(told):
    stripped = "setpriv --regid=65534 --clear-groups --bounding-set=-all"
    hide = f'mount -t proc -o hidepid=2 proc /proc && exec {stripped} "$@"'
    said = told("unshare", "--mount", "sh", "-c", hide, "sh")
    assert said is None or "blind: processes of others are hidden" in said
