"""Restoring an hour-old cluster backup after machines have changed state. See docs/guides/maintenance.md."""

import pytest
from virtual.backup import Backup
from virtual.queries import is_off_and_idle, job_commands
from virtual.request_hooks import RequestHook

from homelab_api.core import Job, Pod
from homelab_api.v2alpha1 import Call, Group, NodeReclaim
from homelab_autoscaler.slot.freeze import Freeze

pytestmark = [pytest.mark.faults, pytest.mark.timeout(400), pytest.mark.exhaustive]


def restore_after_an_hour(cluster, backup):
    cluster.kill_operator()
    cluster.run(3600)
    backup.restore()


def backup_at_unsuspend(cluster, trigger):
    """Return a backup taken at the worst time: a Job is unsuspended but its deadline has not started."""
    backups = []
    RequestHook(
        cluster,
        lambda method, target, _: method == "PATCH" and "/jobs/" in target,
        action=lambda: backups.append(Backup(cluster)),
    )
    trigger()
    cluster.run(300)
    return backups[0]


def freeze(cluster, until):
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: until})


def test_operator_recovers_machines_that_changed_power_state_since_backup(cluster):
    """All machines are usable again after a restore, although three of them changed their power state.

    After the backup, "goes-off" is powered off, and "reboots" and "unregistered" are powered on. The restore removes
    the Nodes of those two, and only "reboots" registers again.
    """
    cluster.add_machine("stays-on")
    stays_on_claim = cluster.create_claim("stays-on")
    cluster.add_machine("goes-off")
    goes_off_claim = cluster.create_claim("goes-off")
    for name in ("reboots", "unregistered"):
        cluster.add_machine(name)
    cluster.run(120)
    backup = Backup(cluster)
    cluster.delete_claim(goes_off_claim)
    for name in ("reboots", "unregistered"):
        cluster.create_claim(name)
    cluster.run(300)
    restore_after_an_hour(cluster, backup)
    cluster.start()
    cluster.call_in_loop(cluster.simulated_machine("reboots").reboot)

    cluster.until("the claim failed", lambda: cluster.reason(goes_off_claim) == "MachineGone", step=10)
    assert (cluster.power("goes-off"), cluster.commands("goes-off").count("on")) == ("off", 1)
    assert job_commands(cluster, "reboots") == ["on", "off"]
    assert cluster.slot("unregistered").status.phase == "off"
    assert cluster.power("unregistered") == "up"

    failing_claim = cluster.create_claim("unregistered")
    cluster.until("failed", lambda: cluster.phase(failing_claim) == "failed", step=10)
    assert "off" not in cluster.commands("unregistered"), "it does not respond"
    cluster.call_in_loop(cluster.simulated_machine("unregistered").reboot)  # A user restarts it.
    cluster.until("off", lambda: is_off_and_idle(cluster, "unregistered"), step=10)
    for name in ("goes-off", "reboots", "unregistered"):
        cluster.claim_and_wait_until_ready(name)
    assert cluster.phase(stays_on_claim) == "ready"
    assert cluster.commands("stays-on") == ["on"]


def test_machine_started_by_restored_startup_job_is_powered_off(cluster):
    cluster.add_machine()
    backup = backup_at_unsuspend(cluster, cluster.create_claim)
    (claim,) = cluster.claims()
    cluster.delete_claim(claim)
    cluster.run(300)
    restore_after_an_hour(cluster, backup)
    cluster.run(15)
    cluster.start()
    cluster.run(900)
    assert cluster.phase(claim) == "failed"
    assert cluster.commands() == ["on", "off", "on", "off"]
    assert is_off_and_idle(cluster)


@pytest.fixture
def restored_mid_shutdown(cluster):
    """Restore an outdated backup of two machines.

    In the backup, `m` is shutting down and `workstation` is off. Since then, `m` has booted again and `workstation` has
    been reclaimed.
    """
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.add_machine("workstation")
    backup = backup_at_unsuspend(cluster, lambda: cluster.delete_claim(claim))
    for name in ("m", "workstation"):
        cluster.claim_and_wait_until_ready(name)
    reclaim_workstation(cluster)
    restore_after_an_hour(cluster, backup)
    return cluster


def reclaim_workstation(cluster):
    cluster.client.create_json(
        NodeReclaim, {"metadata": {"name": "workstation"}, "spec": {"slotRef": {"name": "workstation"}}}, "lab"
    )


def test_documented_restore_procedure_sends_no_power_command(restored_mid_shutdown):
    cluster = restored_mid_shutdown
    freeze(cluster, "restored")
    for kind in (Job, Pod):
        for found in cluster.client.list(kind, "lab").items:
            cluster.client.delete(kind, found.name, "lab", grace_period=0, propagation="Background")
    cluster.start()
    cluster.call_in_loop(cluster.simulated_machine("workstation").reboot)
    cluster.run(600)
    reclaim_workstation(cluster)
    assert cluster.claims() == [], "the new boot has ended the restored claim"
    claim = cluster.create_claim(call=Call.MANUAL)
    freeze(cluster, None)
    cluster.run(900)
    assert cluster.commands() == ["on", "off", "on"]
    assert job_commands(cluster, "workstation") == ["on"]
    assert cluster.phase(claim) == "ready"
    assert not cluster.node().spec.unschedulable
