"""Tests a manager in its own process: signals, a lost Lease and SIGSTOP."""

import signal
import subprocess
import sys

import pytest
from runtime_helpers import eventually

from homelab_api.core import CoreNode, Lease
from homelab_api.meta import ObjectMeta
from homelab_autoscaler.runtime import Client, NotFoundError, SystemClock, load_config
from kube_sandbox.apiserver import Fault

# An operator that keeps patching its Node while it is the leader. In "hang" mode, its worker blocks forever.
OPERATOR = """
import sys, threading
from homelab_api.core import CoreNode
from homelab_autoscaler.runtime import *

kubeconfig, name, mode = sys.argv[1:4]
lease = int(sys.argv[4])
election = LeaderElectionOptions(
    name="lock", namespace="default", lease_duration=lease, renew_deadline=lease - 1, retry_period=0.1, identity=name
)
manager = Manager(ManagerOptions(config=load_config(kubeconfig), leader_election=election))
manager.cache.informer(CoreNode)

class Touch:
    turns = 0

    def reconcile(self, request):
        if request.name != name:
            return Result()
        self.turns += 1
        patch = MergePatch({"metadata": {"labels": {"turn": str(self.turns)}}})
        manager.client.patch(CoreNode, name, None, patch)
        if mode == "hang":
            threading.Event().wait()
        return Result(requeue_after=0.02)

ControllerBuilder(manager, "touch").for_(CoreNode).complete(Touch())
run_process(manager)
"""


@pytest.fixture
def client(embedded):
    client = Client(load_config(str(embedded.kubeconfig)), SystemClock())
    for name in ("first", "second"):
        client.create(CoreNode(metadata=ObjectMeta(name=name)))
    yield client
    client.close()


@pytest.fixture
def operator(embedded, client):
    processes = []

    def start(name, mode="touch", lease=60):
        command = [sys.executable, "-c", OPERATOR, str(embedded.kubeconfig), name, mode, str(lease)]
        process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        processes.append(process)
        return process

    yield start
    for process in processes:
        if process.poll() is None:
            process.send_signal(signal.SIGCONT)
            process.kill()
        process.wait(10)


def patch_count(client, name):
    return int(client.get(CoreNode, name).metadata.labels.get("turn", "0"))


def holder(client):
    try:
        return client.get(Lease, "lock", "default").spec.holder_identity
    except NotFoundError:
        return None


@pytest.mark.exhaustive
def test_sigterm_exits_with_code_0_and_releases_the_lease(client, operator):
    process = operator("first")
    eventually(lambda: patch_count(client, "first") > 2, 30)
    process.send_signal(signal.SIGTERM)
    assert process.wait(20) == 0
    assert holder(client) == ""


@pytest.mark.exhaustive
def test_second_signal_exits_a_hung_process(client, operator):
    process = operator("first", "hang")
    eventually(lambda: patch_count(client, "first") == 1, 30)
    process.send_signal(signal.SIGINT)
    with pytest.raises(subprocess.TimeoutExpired):
        process.wait(0.5)
    process.send_signal(signal.SIGINT)
    assert process.wait(20) == 1


@pytest.mark.exhaustive
def test_lost_lease_exits_a_hung_process(embedded, client, operator):
    process = operator("first", "hang", lease=5)
    eventually(lambda: patch_count(client, "first") == 1, 30)
    embedded.add_fault(Fault(kind="error", code=503, resource="*leases"))
    assert process.wait(20) == 1


@pytest.mark.exhaustive
def test_paused_leader_starts_no_write_after_another_becomes_leader(embedded, client, operator):
    first = operator("first", lease=5)
    eventually(lambda: patch_count(client, "first") > 2, 30)
    first.send_signal(signal.SIGSTOP)
    operator("second")
    eventually(lambda: patch_count(client, "second") > 2, 40)
    before = patch_count(client, "first")
    first.send_signal(signal.SIGCONT)
    assert first.wait(20) == 1
    # Leader election does not fence. One request that had passed the leadership check before SIGSTOP can still be sent.
    assert patch_count(client, "first") - before <= 1
    assert holder(client) == "second"


@pytest.mark.exhaustive
def test_exit_now_exits_even_if_the_output_cannot_be_flushed():
    program = (
        "import sys; from homelab_autoscaler.runtime.manager.process import exit_now; sys.stdout.close(); exit_now(7)"
    )
    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == 7
