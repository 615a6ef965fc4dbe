"""A machine that is switched by the product's own power driver, through its BMC. Told on virtual time alone."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from lab.stories import Story, asleep, boot, boot_and_return, everything_is_over, suspend

if TYPE_CHECKING:
    from virtual.telling import VirtualPool

    from lab.pool import Pool


def by_redfish(pool: Pool, machine: str) -> None:
    """A request boots the machine and its withdrawal turns it off, both through Redfish."""
    boot_and_return(pool, machine)


def sleeps_and_wakes(pool: Pool, machine: str) -> None:
    """A machine that slept serves, and sleeps again."""
    suspend(pool, machine)


def falls_asleep(pool: VirtualPool, machine: str) -> None:
    """The lid of a machine that serves is closed."""
    del machine
    pool.by_hand("off")
    pool.until("given up", lambda: not any(claim.live for claim in pool.claims()))


def woken_by_a_hand(pool: VirtualPool, machine: str) -> None:
    """Somebody wakes a machine that nobody wants."""
    before = len(pool.jobs())
    pool.by_hand("on")
    pool.until(f"{machine} is told to sleep again", lambda: len(pool.jobs()) > before)


def _of_sleep(form: str) -> tuple[Story, ...]:
    ends = asleep if form == "keepNode" else everything_is_over

    def slept(pool: Pool, machine: str) -> None:
        boot_and_return(pool, machine)
        ends(pool, machine)

    told = partial(
        Story,
        variant=form,
        slot={"driver": "redfish", "power": {"sleep": form}},
        machine={"suspends": True, "restarts_kubelet": form == "restart"},
        by_the_minute=True,
    )
    return (
        told(sleeps_and_wakes, before=slept, ends=ends),
        told(falls_asleep, before=boot, ends=asleep),
        told(woken_by_a_hand, before=slept, ends=ends),
    )


DRIVEN: Final = (Story(by_redfish, slot={"driver": "redfish"}, by_the_minute=True),)
SLEEPING: Final = (*_of_sleep("restart"), *_of_sleep("keepNode"))
