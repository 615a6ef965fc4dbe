"""A claim's `spec.drainTimeout` overrides the pool's.

The pool's drain timeout is 40 seconds. A PodDisruptionBudget protects the pod, so only a timeout ends the drain.
"""

from datetime import timedelta

import pytest
from virtual.queries import is_off_and_idle
from virtual.request_hooks import RequestHook, is_job_creation

from homelab_api.core import Pod, VolumeAttachment
from homelab_api.v2alpha1 import Reason
from homelab_autoscaler.claim.create import ClaimFactory

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]

POOL_DRAIN_SECONDS = 40


@pytest.fixture
def busy_claim(cluster):
    """Return a ready claim whose node runs a pod that cannot be evicted."""
    cluster.apply_group(drain={"timeout": f"{POOL_DRAIN_SECONDS}s", "onTimeout": "Force"})
    cluster.add_machine(boot_seconds=3)
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.create_pdb("keep", {"app": "app"})
    return claim


def end_claim(cluster, claim, seconds):
    """Delete the claim as the operator does when a schedule window closes or a kill switch is set."""
    factory = ClaimFactory(cluster.client, cluster.clock, cluster.settings)
    assert factory.release(claim, Reason.SCHEDULE_ENDED, drain_timeout=timedelta(seconds=seconds))


def wait_for_power_off(cluster):
    """Wait for the power-off command and return the elapsed seconds."""
    return cluster.until("off", lambda: "off" in cluster.commands(), within=3600)


def assert_shutdown_completes(cluster, claim):
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]
    last = cluster.slot().status.last_claim
    assert last.reason == "ScheduleEnded"
    assert last.scaled_down_at is not None
    assert last.scaled_down_at < last.finished_at


def test_zero_timeout_cordons_and_powers_off_despite_pods_and_volumes(cluster, busy_claim):
    cluster.apply_group(drain={"timeout": f"{POOL_DRAIN_SECONDS}s", "onTimeout": "Force"})
    body = {"attacher": "csi.example", "nodeName": "node-m", "source": {"persistentVolumeName": "pvc-1"}}
    cluster.client.create_json(VolumeAttachment, {"metadata": {"name": "csi-1"}, "spec": body}, None)
    cordoned = []
    RequestHook(cluster, is_job_creation, action=lambda: cordoned.append(cluster.node().spec.unschedulable))
    end_claim(cluster, busy_claim, 0)
    assert wait_for_power_off(cluster) <= 3
    assert cordoned == [True]
    pod_writes = [write for write in cluster.writes() if write.resource == "pods" and write.name == "app"]
    assert [write.verb for write in pod_writes if "manager" in write.user] == ["delete"]
    (message,) = [entry.message for entry in cluster.reported if entry.reason == "DrainForced"]
    assert "lab/app" in message


def test_uncached_check_uses_drain_timeout_of_claim(cluster, busy_claim):
    """A pod that arrives after the pool's timeout but within the claim's still delays the power-off."""
    end_claim(cluster, busy_claim, 600)
    cluster.run(POOL_DRAIN_SECONDS + 20)
    hook = RequestHook(cluster, is_job_creation, action=lambda: cluster.create_pod("late"))
    cluster.client.delete(Pod, "app", "lab")
    wait_for_power_off(cluster)
    assert hook.triggered
    messages = [entry.message for entry in cluster.reported if entry.reason == "ScaleDownDeferred"]
    assert any("lab/late" in message for message in messages)
    assert_shutdown_completes(cluster, busy_claim)
