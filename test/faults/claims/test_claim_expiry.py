"""A claim with `spec.expiresAt` requests its machine until that time.

The tests run on virtual time, where a boot takes about a minute.
"""

from datetime import timedelta

import pytest
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE
from virtual.queries import is_off_and_idle
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, NodeClaim
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.script_requests import ScriptRequest
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

LIFETIME_SECONDS = 600


def expiring_claim(cluster, seconds=LIFETIME_SECONDS):
    """Create a claim as `homelab-autoscaler on m --for ...` does."""
    return cluster.create_claim("m", Call.MANUAL, expires_at=cluster.time.now() + timedelta(seconds=seconds))


def set_expiry(cluster, claim, seconds):
    """Set the claim to expire `seconds` from now. None removes the expiry."""
    until = None if seconds is None else format_time(cluster.time.now() + timedelta(seconds=seconds))
    cluster.client.patch(NodeClaim, claim.name, NAMESPACE, MergePatch({"spec": {"expiresAt": until}}))


def assert_completes(cluster, commands, reason="Expired"):
    """Wait until the slot is idle, then check the power commands and that the claim did not fail."""
    cluster.until("finished", lambda: cluster.slot().status.last_claim is not None and is_off_and_idle(cluster))
    assert cluster.commands() == commands
    last = cluster.slot().status.last_claim
    assert last.phase == "completed"
    assert last.reason == reason
    assert last.last_failure_at is None
    assert "ClaimFailed" not in cluster.reasons()


@pytest.mark.slow
def test_expiry_before_boot_sends_no_power_command(cluster):
    cluster.add_machine()
    cluster.run(1)
    cluster.kill_operator()
    claim = expiring_claim(cluster)
    cluster.run(LIFETIME_SECONDS + 5)
    cluster.start()
    cluster.until("ended", lambda: cluster.phase(claim) == "completed", within=5)
    assert "before its boot started" in cluster.refetch(claim).status.message
    assert_completes(cluster, [])


def deletes_claim(method, target, body):
    del body
    return method == "DELETE" and "/nodeclaims/" in target


@pytest.mark.exhaustive
def test_expiry_extended_just_before_deletion_keeps_claim(cluster):
    cluster.add_machine()
    claim = expiring_claim(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    hook = RequestHook(cluster, deletes_claim, before=True, action=lambda: set_expiry(cluster, claim, LIFETIME_SECONDS))
    cluster.until("fault injected", lambda: hook.triggered)
    cluster.run(60)
    assert cluster.phase(claim) == "ready"
    assert not cluster.refetch(claim).deleting
    assert names.ANNOTATION_END_REASON not in cluster.refetch(claim).metadata.annotations
    assert cluster.commands() == ["on"]
    assert_completes(cluster, ["on", "off"])


@pytest.mark.parametrize("command", [None, "auto m", "on m --for 1m"])
def test_new_expiry_counts_while_another_request_has_kept_the_claim(cluster, command):
    cluster.add_machine(boot_seconds=3)
    claim = expiring_claim(cluster, 30)
    ScriptRequest(Actor(cluster.client, cluster.clock), cluster.slot()).renew()
    cluster.run(40)
    if command:
        run_cli(cluster, command)
    set_expiry(cluster, claim, LIFETIME_SECONDS)
    cluster.run(LIFETIME_SECONDS - 30)
    assert cluster.refetch(claim).wants_machine
    assert_completes(cluster, ["on", "off"])


def creates_job(method, target, body):
    del body
    return method == "POST" and target.partition("?")[0].endswith("/jobs")


def test_expiry_before_job_is_unsuspended_sends_no_power_command(cluster):
    cluster.add_machine()
    cluster.run(1)
    claims = []
    hook = RequestHook(cluster, creates_job, action=lambda: set_expiry(cluster, claims[0], -1))
    claims.append(expiring_claim(cluster))
    cluster.until("fault injected", lambda: hook.triggered)
    cluster.until("finished", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == []
    assert cluster.slot().status.last_claim.reason == "Expired"
