"""Scenarios in which a person powers the machine on, and it stays on for its owner or for `manualPowerOn.keepFor`."""

from typing import TYPE_CHECKING, Any, Final

from virtual.activity import ACTIVITY_CHECK

from harness.owner import RECLAIM_COMMANDS, MachineOwner
from harness.scenarios.lifecycle import ACTIVATION_PATHS, Scenario, boot, wait_until_asleep, wait_until_off
from harness.scenarios.schedules import wait_until_active_and_ready
from harness.schedule import ALWAYS_OPEN, ScheduleClient
from homelab_api import names

if TYPE_CHECKING:
    from collections.abc import Callable

    from virtual.runner import VirtualPool


def window_borrows_owners_machine(pool: VirtualPool, machine: str) -> None:
    """A window takes a machine that its owner powered on. Then the schedule is deleted, and it is left on."""
    schedule = ScheduleClient(pool)
    schedule.define(machine, ALWAYS_OPEN)
    wait_until_active_and_ready(pool, machine)
    pool.settle()
    schedule.delete()
    pool.until("the ScheduledMachine is gone", lambda: schedule.current is None)


def owner_powers_on_after_shutdown(pool: VirtualPool, machine: str) -> None:
    """The owner powers the machine on again before its Node stops being Ready."""
    _shut_down(pool)
    MachineOwner(pool, machine).set_reclaim_commands(*RECLAIM_COMMANDS)
    _power_on_soon(pool)


def owner_logs_out(pool: VirtualPool, machine: str) -> None:
    """The owner powers the machine on, uses it and logs out. The reclaim ends, and the machine is shut down."""
    pool.use.login = "alice is logged in"
    _owner_powers_on(pool, machine)
    pool.pass_time(600)
    assert MachineOwner(pool, machine).phase == "Held"
    pool.use.login = ""


def kept_on_after_shutdown(pool: VirtualPool, machine: str) -> None:
    """A user powers the machine on directly after its shutdown. It gets a claim, and is shut down after `keepFor`."""
    del machine
    _shut_down(pool)
    _power_on_soon(pool)
    pool.until("it has a new claim", lambda: any(claim.wants_machine for claim in pool.claims()))


def owners_machine_does_not_join(pool: VirtualPool, machine: str) -> None:
    """A machine with an owner runs a system without a kubelet. Its claim fails, and it gets no power-off."""
    MachineOwner(pool, machine).set_reclaim_commands(*RECLAIM_COMMANDS)
    pool.settle()
    claim = pool.create_claim(machine)
    pool.until("failed", lambda: pool.phase(claim) == "failed")


def owners_kubelet_stops(pool: VirtualPool, machine: str) -> None:
    """The kubelet of a machine with an owner stops. Its claim is released, and it gets no power-off."""
    MachineOwner(pool, machine).set_reclaim_commands(*RECLAIM_COMMANDS)
    pool.settle()
    pool.send_manual_command("off")
    pool.pass_time(90)
    pool.delete_claim(*pool.claims())


def claim_resumes_owners_machine(pool: VirtualPool, machine: str) -> None:
    """The owner's machine sleeps until its reclaim has ended. A claim resumes it and ends, and it is left on."""
    pool.settle()
    pool.send_manual_command("off")
    pool.until("the reclaim has ended", lambda: MachineOwner(pool, machine).phase == "gone")
    pool.settle()
    claim = pool.create_claim(machine)
    pool.until("ready", lambda: pool.phase(claim) == "ready")
    pool.delete_claim(claim)


def _wait_until_left_on(pool: VirtualPool, machine: str) -> None:
    pool.until("left on", lambda: any(delay.reason == "LeftOn" for delay in pool.slot(machine).status.power_off_delays))
    pool.until("no claim holds the machine", lambda: not any(claim.holds_machine for claim in pool.claims()))
    assert MachineOwner(pool, machine).reclaim is None


def _shut_down(pool: VirtualPool) -> None:
    (claim,) = pool.claims()
    pool.delete_claim(claim)
    pool.until("the shutdown Job has succeeded", lambda: sum(job.succeeded for job in pool.jobs()) == 2)


def _power_on_soon(pool: VirtualPool) -> None:
    pool.pass_time(20)
    pool.send_manual_command("on")


def _boot_and_shut_down(pool: VirtualPool, machine: str) -> None:
    """Let the operator inspect the node's storage. A Node is kept if its first drain begins before that."""
    boot(pool, machine)
    pool.delete_claim(*pool.claims())
    wait_until_off(pool, machine)
    pool.pass_time(600)


def _owner_powers_on(pool: VirtualPool, machine: str) -> None:
    MachineOwner(pool, machine).set_reclaim_commands(*RECLAIM_COMMANDS)
    pool.pass_time(2)
    pool.send_manual_command("on")
    _wait_until_left_to_owner(pool, machine)


def _wait_until_left_to_owner(pool: VirtualPool, machine: str) -> None:
    pool.until("the reclaim is held", lambda: MachineOwner(pool, machine).phase == "Held")
    pool.until("no claim is active", lambda: not any(claim.active for claim in pool.claims()))
    pool.until("no lock", lambda: names.ANNOTATION_LOCK not in pool.slot(machine).metadata.annotations)


def _scenario(run: Callable[..., None], **fields: Any) -> Scenario:
    return Scenario(run, virtual_only=True, **fields)


# If the claim is gone before a retry, the lock is taken again with the next number. No Job uses that number.
_SHUTDOWN_NUMBER_PATHS: Final = (r"slot .*/shutdown-sequence",)

MANUAL_POWER_ON_SCENARIOS: Final = (
    _scenario(owners_machine_does_not_join, machine={"dead": True}),
    _scenario(owners_kubelet_stops, before=boot, group={"nodeObjects": "Keep"}, wait_for_end=wait_until_asleep),
    _scenario(
        claim_resumes_owners_machine,
        before=_owner_powers_on,
        machine={"suspends": True},
        wait_for_end=_wait_until_left_on,
    ),
    _scenario(window_borrows_owners_machine, before=_owner_powers_on, wait_for_end=_wait_until_left_on),
    _scenario(
        owner_logs_out,
        slot={"activityCheck": ACTIVITY_CHECK},
        group={"manualPowerOn": {"keepFor": "3m"}},
        before=_boot_and_shut_down,
    ),
    _scenario(
        owner_powers_on_after_shutdown,
        before=boot,
        machine={"boot_seconds": 3.0},
        wait_for_end=_wait_until_left_to_owner,
        benign=_SHUTDOWN_NUMBER_PATHS,
    ),
    _scenario(
        owner_powers_on_after_shutdown,
        variant="asleep",
        before=boot,
        slot={"driver": "redfish", "power": {"sleep": "keepNode"}},
        machine={"boot_seconds": 3.0, "suspends": True},
        wait_for_end=_wait_until_left_to_owner,
        benign=_SHUTDOWN_NUMBER_PATHS,
    ),
    _scenario(
        kept_on_after_shutdown,
        before=boot,
        machine={"boot_seconds": 3.0},
        group={"manualPowerOn": {"keepFor": "3m"}},
        # The boot is counted only if a reconcile saw the machine shutting down and its Node not Ready.
        benign=ACTIVATION_PATHS,
    ),
)
