"""Many plans of one story for little more than their ends: up to its fault a plan is the clean run.

So the story is told once, and the process forks at each write that has plans. Only a process with a single thread can:
a plan at a write beside which another thread lives is left to be told from its beginning.
"""

from __future__ import annotations

import asyncio
import os
import pickle
import threading
import time
from dataclasses import replace
from typing import TYPE_CHECKING, BinaryIO

if TYPE_CHECKING:
    from collections.abc import Sequence

    from lab.interposer import Fault, Place
    from lab.plans import Plan
    from lab.run import Run
    from lab.stories import Story

    from virtual.telling import VirtualWorld


class Branches:
    """The runs of some plans of one story."""

    def __init__(self, chosen: Sequence[Plan]) -> None:
        self._chosen = chosen
        self._runs: dict[Plan, Run] = {}
        self._to_parent: BinaryIO | None = None

    def tell(self, world: VirtualWorld, story: Story) -> dict[Plan, Run]:
        """A run for each plan."""
        try:
            run = world.tell(story, choose=self._at)
            if self._to_parent is not None:
                pickle.dump(replace(run, seconds=time.process_time()), self._to_parent)
                self._to_parent.close()
        finally:
            if self._to_parent is not None:
                os._exit(0)  # One that raised has said nothing: its plan is told anew, where that shows.
        return {plan: self._runs.get(plan) or world.tell(story, plan.fault, plan.place) for plan in self._chosen}

    def _at(self, place: Place) -> Fault | None:
        """Returns in each child with its fault, and then here without one."""
        if self._to_parent is not None or threading.active_count() > 1:
            return None
        loop = asyncio._get_running_loop()
        for plan in (plan for plan in self._chosen if plan.place == place):
            reading, writing = os.pipe()
            child = os.fork()
            if not child:
                asyncio._set_running_loop(loop)  # asyncio forgets it in a child
                self._to_parent = os.fdopen(writing, "wb")
                return plan.fault
            os.close(writing)
            with os.fdopen(reading, "rb") as pipe:
                if said := pipe.read():
                    self._runs[plan] = pickle.loads(said)
            os.waitpid(child, 0)
        return None
