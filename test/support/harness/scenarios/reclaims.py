"""Scenarios in which the owner reclaims a machine at each stage of its lifecycle, or returns it.

The owner annotates the Node, as the agent does. Most scenarios end with the machine reclaimed: it has no workload pods
and its power state is unchanged.
"""

from typing import TYPE_CHECKING, Final

from virtual.activity import ACTIVITY_CHECK

from harness.owner import RECLAIM_COMMANDS, MachineOwner
from harness.scenarios.lifecycle import READINESS_TAINT, Scenario, boot, boot_and_shut_down, wait_for_readiness_gate
from harness.scenarios.requests import acting_user
from harness.scenarios.schedules import start_in_open_window, wait_until_active_and_ready
from harness.schedule import ScheduleClient
from homelab_api import names
from homelab_autoscaler.actions import modes
from homelab_autoscaler.energy.accounting import power_unknown_since
from homelab_autoscaler.lifecycle.node.patches import has_powered_off_taint

if TYPE_CHECKING:
    from collections.abc import Callable

    from harness.faults.injector import WriteRequest
    from harness.pool import PoolClient


def reclaimed_before_boot(pool: PoolClient, machine: str) -> None:
    """The owner reclaims the machine while a lock blocks a claim's startup."""
    pool.add_foreign_lock(machine)
    pool.create_claim(machine)
    pool.until("the claim waits for the lock", lambda: any(claim.condition("Locked") for claim in pool.claims()))
    MachineOwner(pool, machine).request_reclaim()
    _wait_until_held(pool, machine)
    pool.remove_foreign_lock(machine)


def reclaimed_during_boot(pool: PoolClient, machine: str) -> None:
    """The owner reclaims the machine after the power-on was sent but before it is up."""
    claim = pool.create_claim(machine)
    pool.until("the power-on was recorded", lambda: _is_power_requested(pool, claim.uid))
    pool.until("the power-on was sent", lambda: all(job.succeeded for job in pool.jobs()))
    pool.until("the slot reports booting", lambda: pool.slot(machine).status.phase == "booting")
    MachineOwner(pool, machine).request_reclaim()
    pool.until("the machine is known to be on", lambda: _is_known_on(pool, machine))
    # An injected conflict causes no watch event, so the operator may retry only at its next resync.
    pool.until("the powered-off taint is gone", lambda: not has_powered_off_taint(pool.node(f"node-{machine}")))


def reclaimed_at_readiness_gate(pool: PoolClient, machine: str) -> None:
    """The owner reclaims the machine while it waits at the readiness gate."""
    pool.create_claim(machine)
    wait_for_readiness_gate(pool, machine)
    MachineOwner(pool, machine).request_reclaim()


def reclaimed_while_ready(pool: PoolClient, machine: str) -> None:
    """The owner reclaims the machine while it runs a pod that a PodDisruptionBudget protects."""
    pool.run_protected_pod(f"node-{machine}")
    MachineOwner(pool, machine).request_reclaim()


def reclaimed_during_drain(pool: PoolClient, machine: str) -> None:
    """The owner reclaims the machine while it is being drained for a shutdown."""
    pool.run_protected_pod(f"node-{machine}")
    (claim,) = pool.claims()
    pool.delete_claim(claim)
    pool.until("cordoned", lambda: pool.node(f"node-{machine}").spec.unschedulable)
    pool.until("the claim shows why it waits", lambda: all(each.condition("Waiting") for each in pool.claims()))
    MachineOwner(pool, machine).request_reclaim()


def reclaimed_before_power_off(pool: PoolClient, machine: str) -> None:
    """The owner reclaims the machine after the shutdown Job is created but before it is unsuspended."""
    owner = MachineOwner(pool, machine)
    pool.after_write(_is_job_create, owner.request_reclaim)
    modes.set_off(acting_user(pool), pool.slot(machine), None)


def returned(pool: PoolClient, machine: str) -> None:
    """The owner returns the machine, and its schedule claims it again."""
    MachineOwner(pool, machine).return_machine()


def returned_by_enabling_schedule(pool: PoolClient, machine: str) -> None:
    """Enabling the schedule that the reclaim disabled returns the machine."""
    del machine
    ScheduleClient(pool).change(schedule={"enabled": True})


def returned_at_once(pool: PoolClient, machine: str) -> None:
    """The owner returns the machine as soon as its NodeReclaim exists."""
    owner = MachineOwner(pool, machine)
    owner.request_reclaim()
    pool.until("there is a NodeReclaim", lambda: owner.reclaim is not None)
    owner.return_machine()
    pool.until("the reclaim has ended", lambda: owner.reclaim is None and not owner.has_pending_request)


def returned_during_eviction(pool: PoolClient, machine: str) -> None:
    """The owner returns the machine while its pods are still terminating."""
    _during_eviction(pool, machine, MachineOwner(pool, machine).return_machine)


def reclaimed_again_during_return(pool: PoolClient, machine: str) -> None:
    """The owner reclaims the machine again just as the operator records its return."""
    owner = MachineOwner(pool, machine)
    first = owner.reclaim
    pool.after_write(_is_return_write, lambda: owner.request_reclaim(2))
    owner.return_machine()
    pool.until("there is a new NodeReclaim", lambda: owner.reclaim is not None and owner.reclaim.uid != first.uid)


def opted_out_during_eviction(pool: PoolClient, machine: str) -> None:
    """The slot opts out of reclaims while its pods are terminating. The earlier request still applies."""
    _during_eviction(pool, machine, MachineOwner(pool, machine).set_reclaim_commands)


def schedule_deleted_during_eviction(pool: PoolClient, machine: str) -> None:
    """The ScheduledMachine is deleted while the pods are terminating. The machine stays reclaimed."""
    schedule = ScheduleClient(pool)
    _during_eviction(pool, machine, schedule.delete)
    pool.until("the ScheduledMachine is gone", lambda: schedule.current is None)


def slot_deleted_during_eviction(pool: PoolClient, machine: str) -> None:
    """The slot is deleted while the pods are terminating. The machine stays on and its Node is cleaned up."""
    _during_eviction(pool, machine, lambda: pool.delete_slot(machine))


def _during_eviction(pool: PoolClient, machine: str, action: Callable[[], None]) -> None:
    """Request a reclaim and call `action` after the pods were told to stop but before they are gone."""
    results = []
    pool.run_protected_pod(f"node-{machine}")
    pool.after_write(_is_reclaim_status_write, lambda: results.append(action()))
    MachineOwner(pool, machine).request_reclaim()
    pool.until("the action has run", lambda: bool(results))


def _is_power_requested(pool: PoolClient, claim_uid: str) -> bool:
    return any(entry.status.power_requested_at for entry in pool.claims() if entry.uid == claim_uid)


def _is_job_create(write: WriteRequest) -> bool:
    return write.method == "POST" and write.path.partition("?")[0].endswith("/jobs") and "dryRun" not in write.path


def _is_reclaim_status_write(write: WriteRequest) -> bool:
    return "/nodereclaims/" in write.path and write.path.partition("?")[0].endswith("/status")


def _is_return_write(write: WriteRequest) -> bool:
    return names.ANNOTATION_RETURN_UNTIL.encode() in write.body


def _wait_until_held(pool: PoolClient, machine: str) -> None:
    owner = MachineOwner(pool, machine)
    pool.until("the NodeReclaim is Held", lambda: owner.phase == "Held" and not owner.has_pending_request)


def _reclaimable(before: Callable[[PoolClient, str], None]) -> Callable[[PoolClient, str], None]:
    """Wrap a setup function so that it first enables reclaims for the machine."""

    def prepare(pool: PoolClient, machine: str) -> None:
        MachineOwner(pool, machine).set_reclaim_commands(*RECLAIM_COMMANDS)
        before(pool, machine)

    return prepare


def _wait_until_reported_off(pool: PoolClient, machine: str) -> None:
    pool.until("the slot reports off", lambda: pool.slot(machine).status.phase == "off")


def _boot_once(pool: PoolClient, machine: str) -> None:
    """Boot the machine and shut it down, which leaves a Node to annotate. Then enable reclaims."""
    boot_and_shut_down(pool, machine)
    pool.until("no claim has the finalizer", lambda: not any(claim.committed for claim in pool.claims()))
    _wait_until_reported_off(pool, machine)
    MachineOwner(pool, machine).set_reclaim_commands(*RECLAIM_COMMANDS)


def _boot_and_reclaim(pool: PoolClient, machine: str) -> None:
    boot(pool, machine)
    MachineOwner(pool, machine).request_reclaim()
    _wait_until_reclaimed(pool, machine)


def _schedule_and_reclaim(pool: PoolClient, machine: str) -> None:
    start_in_open_window(pool, machine)
    MachineOwner(pool, machine).request_reclaim()
    _wait_until_reclaimed(pool, machine)


def _is_known_on(pool: PoolClient, machine: str) -> bool:
    slot = pool.slot(machine)
    return slot.status.power_state == "on" and power_unknown_since(slot) is None


def _is_busy(pool: PoolClient) -> bool:
    """Ended claims do not count, because they stay until the owner returns the machine."""
    return any(claim.active for claim in pool.claims()) or any(not job.finished for job in pool.jobs())


def _wait_until_reclaimed(pool: PoolClient, machine: str) -> None:
    """Wait until the slot reports reclaimed and no claim or Job is active."""
    _wait_until_held(pool, machine)
    pool.until("no claim or Job is active", lambda: not _is_busy(pool))
    pool.until("the slot reports reclaimed", lambda: pool.slot(machine).status.phase == "reclaimed")


def _wait_until_slot_removed(pool: PoolClient, machine: str) -> None:
    """Wait until the slot, its NodeReclaim and its Jobs are gone and the Node is uncordoned."""
    owner = MachineOwner(pool, machine)
    pool.until("the slot is gone", lambda: pool.slot_or_none(machine) is None)
    pool.until("the reclaim has ended", lambda: owner.reclaim is None and not owner.has_pending_request)
    pool.until("its Jobs were collected", lambda: not pool.jobs())
    pool.until("its Node is uncordoned", lambda: not pool.node(f"node-{machine}").spec.unschedulable)


_KEEP_NODES: Final = {"nodeObjects": "Keep"}

RECLAIM_SCENARIOS: Final = (
    Scenario(reclaimed_before_boot, before=_boot_once, group=_KEEP_NODES, wait_for_end=_wait_until_reclaimed),
    Scenario(
        reclaimed_during_boot,
        before=_boot_once,
        group=_KEEP_NODES,
        machine={"boot_seconds": 120.0},  # In real time this is four seconds, enough to send the request meanwhile.
        wait_for_end=_wait_until_reclaimed,
    ),
    Scenario(
        reclaimed_at_readiness_gate,
        before=_reclaimable(_wait_until_reported_off),
        machine={"startup_taints": (READINESS_TAINT,), "startup_taints_clear": None},
        wait_for_end=_wait_until_reclaimed,
    ),
    Scenario(reclaimed_while_ready, before=_reclaimable(boot), wait_for_end=_wait_until_reclaimed),
    Scenario(reclaimed_during_drain, before=_reclaimable(boot), wait_for_end=_wait_until_reclaimed),
    Scenario(
        reclaimed_before_power_off,
        before=_reclaimable(boot),
        wait_for_end=_wait_until_reclaimed,
        virtual_only=True,
        # The Job is counted after its creation. A restarted manager finds the machine reclaimed and does not count it.
        benign=(r"(claim|slot) .*status\.(lastClaim\.)?(lastShutdownAttemptAt|shutdownAttempts|shutdownJobName)",),
    ),
    Scenario(returned, before=_reclaimable(_schedule_and_reclaim), wait_for_end=wait_until_active_and_ready),
    Scenario(
        returned_by_enabling_schedule,
        before=_reclaimable(_schedule_and_reclaim),
        wait_for_end=wait_until_active_and_ready,
    ),
    Scenario(returned_at_once, before=_reclaimable(boot), slot={"activityCheck": ACTIVITY_CHECK}, virtual_only=True),
    Scenario(
        returned_during_eviction,
        before=_reclaimable(start_in_open_window),
        wait_for_end=wait_until_active_and_ready,
        virtual_only=True,
    ),
    Scenario(
        reclaimed_again_during_return,
        before=_reclaimable(_boot_and_reclaim),
        wait_for_end=_wait_until_reclaimed,
        virtual_only=True,
    ),
    Scenario(
        opted_out_during_eviction, before=_reclaimable(boot), wait_for_end=_wait_until_reclaimed, virtual_only=True
    ),
    Scenario(
        schedule_deleted_during_eviction,
        before=_reclaimable(start_in_open_window),
        wait_for_end=_wait_until_reclaimed,
        virtual_only=True,
    ),
    Scenario(
        slot_deleted_during_eviction,
        before=_reclaimable(boot),
        wait_for_end=_wait_until_slot_removed,
        virtual_only=True,
    ),
)
