"""Workloads of a machine whose owner takes it back, whatever it is doing, and gives it back again.

The owner asks by annotations of the machine's node, as the agent does. Most stories end with the machine in their
hands: clear of everybody's work, and on or off as it was.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names
from lab.hours import Hours
from lab.owner import COMMANDS, Owner
from lab.scheduled import served, serves_by_the_clock
from lab.stories import READINESS_TAINT, Story, boot, boot_and_return, reach_the_gate

if TYPE_CHECKING:
    from collections.abc import Callable

    from lab.interposer import Write
    from lab.pool import Pool

# --- taken, whatever the machine is doing ---------------------------------------------------------------------------


def taken_before_the_boot(pool: Pool, machine: str) -> None:
    """The owner asks while another operation keeps the boot of a claim from beginning."""
    pool.lock_by_hand(machine)
    pool.claim(machine)
    pool.until("the request waits", lambda: any(claim.condition("Locked") for claim in pool.claims()))
    Owner(pool, machine).ask()
    _until_it_is_theirs(pool, machine)
    pool.unlock_by_hand(machine)


def taken_while_it_boots(pool: Pool, machine: str) -> None:
    """The owner asks when the power-on was sent, and the machine is not up yet."""
    claim = pool.claim(machine)
    pool.until("the power-on was written down", lambda: _is_asked_for(pool, claim.uid))
    pool.until("and sent", lambda: all(job.succeeded for job in pool.jobs()))
    Owner(pool, machine).ask()


def taken_at_the_gate(pool: Pool, machine: str) -> None:
    """The owner asks while the machine waits at the readiness gate."""
    pool.claim(machine)
    reach_the_gate(pool, machine)
    Owner(pool, machine).ask()


def taken_while_it_serves(pool: Pool, machine: str) -> None:
    """The owner asks while the machine does other people's work, which may not be evicted."""
    pool.work(f"node-{machine}")
    Owner(pool, machine).ask()


def taken_in_the_drain(pool: Pool, machine: str) -> None:
    """The owner asks while the machine is drained to be switched off."""
    pool.work(f"node-{machine}")
    (claim,) = pool.claims()
    pool.unclaim(claim)
    pool.until("cordoned", lambda: pool.node(f"node-{machine}").spec.unschedulable)
    Owner(pool, machine).ask()


def taken_before_it_went_off(pool: Pool, machine: str) -> None:
    """The owner asks in the instant between the shutdown Job's making and its release."""
    owner = Owner(pool, machine)
    pool.at_write(_makes_a_job, owner.ask)
    (claim,) = pool.claims()
    pool.unclaim(claim)


# --- given back -----------------------------------------------------------------------------------------------------


def returned(pool: Pool, machine: str) -> None:
    """The owner gives the machine back by hand: its schedule has it again."""
    Owner(pool, machine).give_back()


def returned_by_its_schedule(pool: Pool, machine: str) -> None:
    """Somebody enables the schedule that the reclaim had switched off: that gives the machine back."""
    del machine
    Hours(pool).change(schedule={"enabled": True})


def returned_while_it_is_cleared(pool: Pool, machine: str) -> None:
    """The owner thinks better of it while work is still on its way out."""
    _meanwhile(pool, machine, Owner(pool, machine).give_back)


def taken_again_while_it_returns(pool: Pool, machine: str) -> None:
    """The owner gives the machine back, and needs it again in the instant in which that is written down."""
    owner = Owner(pool, machine)
    first = owner.reclaim
    pool.at_write(_gives_back, lambda: owner.ask(2))
    owner.give_back()
    pool.until("theirs anew", lambda: owner.reclaim is not None and owner.reclaim.uid != first.uid)


# --- what goes meanwhile --------------------------------------------------------------------------------------------


def opted_out_while_it_is_cleared(pool: Pool, machine: str) -> None:
    """Nobody is said to work at the machine any more: the request was made before, and counts."""
    _meanwhile(pool, machine, Owner(pool, machine).comes_and_goes)


def schedule_deleted_while_it_is_cleared(pool: Pool, machine: str) -> None:
    """The ScheduledMachine goes: the machine stays with its owner."""
    hours = Hours(pool)
    _meanwhile(pool, machine, hours.delete)
    pool.until("the ScheduledMachine is gone", lambda: hours.found is None)


def slot_deleted_while_it_is_cleared(pool: Pool, machine: str) -> None:
    """The slot goes: its machine stays on, with its owner, and nothing of ours is left on its node."""
    _meanwhile(pool, machine, lambda: pool.delete_slot(machine))


# --- steps ----------------------------------------------------------------------------------------------------------


def _meanwhile(pool: Pool, machine: str, does: Callable[[], None]) -> None:
    """The owner asks; something happens when all was sent to clear the machine, and its work has not gone yet."""
    happened = []
    pool.work(f"node-{machine}")
    pool.at_write(_tells_of_a_reclaim, lambda: happened.append(does()))
    Owner(pool, machine).ask()
    pool.until("it happened", lambda: bool(happened))


def _is_asked_for(pool: Pool, claim: str) -> bool:
    return any(entry.status.power_requested_at for entry in pool.claims() if entry.uid == claim)


def _makes_a_job(write: Write) -> bool:
    return write.method == "POST" and write.path.partition("?")[0].endswith("/jobs") and "dryRun" not in write.path


def _tells_of_a_reclaim(write: Write) -> bool:
    return "/nodereclaims/" in write.path and write.path.partition("?")[0].endswith("/status")


def _gives_back(write: Write) -> bool:
    return names.ANNOTATION_RETURN_UNTIL.encode() in write.body


def _until_it_is_theirs(pool: Pool, machine: str) -> None:
    owner = Owner(pool, machine)
    pool.until("held", lambda: owner.phase == "Held" and not owner.asks)


def _somebodys(before: Callable[[Pool, str], None]) -> Callable[[Pool, str], None]:
    """That, with a machine at which somebody works."""

    def prepare(pool: Pool, machine: str) -> None:
        Owner(pool, machine).comes_and_goes(*COMMANDS)
        before(pool, machine)

    return prepare


def _known(pool: Pool, machine: str) -> None:
    pool.until("the slot is known", lambda: pool.slot(machine).status.phase == "off")


def _served_once(pool: Pool, machine: str) -> None:
    """Off, with a node to ask on."""
    boot_and_return(pool, machine)
    pool.until("over", lambda: not any(claim.committed for claim in pool.claims()))
    _known(pool, machine)


def _taken(pool: Pool, machine: str) -> None:
    boot(pool, machine)
    Owner(pool, machine).ask()
    _theirs(pool, machine)


def _taken_by_the_clock(pool: Pool, machine: str) -> None:
    serves_by_the_clock(pool, machine)
    Owner(pool, machine).ask()
    _theirs(pool, machine)


# --- ends -----------------------------------------------------------------------------------------------------------


def _is_busy(pool: Pool) -> bool:
    """An ended claim remembers the machine until its owner gives it back: that is no business."""
    return any(claim.live for claim in pool.claims()) or any(not job.finished for job in pool.jobs())


def _theirs(pool: Pool, machine: str) -> None:
    """The machine is its owner's, and nobody else has anything to do with it."""
    _until_it_is_theirs(pool, machine)
    pool.until("nothing goes on", lambda: not _is_busy(pool))
    pool.until("told", lambda: pool.slot(machine).status.phase == "reclaimed")


def _forgotten(pool: Pool, machine: str) -> None:
    """The machine is on and nobody's but its owner's."""
    owner = Owner(pool, machine)
    pool.until("the slot is gone", lambda: pool.slot_or_none(machine) is None)
    pool.until("nothing holds it", lambda: owner.reclaim is None and not owner.asks)
    pool.until("its Jobs were collected", lambda: not pool.jobs())
    pool.until("its node is open", lambda: not pool.node(f"node-{machine}").spec.unschedulable)


_NODES_STAY: Final = {"deleteNodeObjects": False}

RECLAIMED: Final = (
    Story(taken_before_the_boot, before=_somebodys(_served_once), group=_NODES_STAY, ends=_theirs),
    Story(taken_while_it_boots, before=_somebodys(_served_once), group=_NODES_STAY, ends=_theirs),
    Story(
        taken_at_the_gate,
        before=_somebodys(_known),
        machine={"startup_taints": (READINESS_TAINT,), "startup_taints_clear": None},
        ends=_theirs,
    ),
    Story(taken_while_it_serves, before=_somebodys(boot), ends=_theirs),
    Story(taken_in_the_drain, before=_somebodys(boot), ends=_theirs),
    Story(
        taken_before_it_went_off,
        before=_somebodys(boot),
        ends=_theirs,
        by_the_minute=True,
        # The Job is counted after it was made: a successor finds the machine held, and counts none that never ran.
        benign=(r"claim .*status\.(lastShutdownAttemptAt|shutdownAttempts|shutdownJobName)",),
    ),
    Story(returned, before=_somebodys(_taken_by_the_clock), ends=served),
    Story(returned_by_its_schedule, before=_somebodys(_taken_by_the_clock), ends=served),
    Story(returned_while_it_is_cleared, before=_somebodys(serves_by_the_clock), ends=served, by_the_minute=True),
    Story(taken_again_while_it_returns, before=_somebodys(_taken), ends=_theirs, by_the_minute=True),
    Story(opted_out_while_it_is_cleared, before=_somebodys(boot), ends=_theirs, by_the_minute=True),
    Story(
        schedule_deleted_while_it_is_cleared, before=_somebodys(serves_by_the_clock), ends=_theirs, by_the_minute=True
    ),
    Story(slot_deleted_while_it_is_cleared, before=_somebodys(boot), ends=_forgotten, by_the_minute=True),
)
