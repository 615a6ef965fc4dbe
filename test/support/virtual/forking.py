"""Runs many fault plans of one scenario quickly by forking the process at each planned write.

Up to its fault, every plan is identical to the clean run, so that part runs only once. Forking is safe only with a
single thread. If another thread is alive at a write, its plans are run from the beginning instead.
"""

import asyncio
import os
import pickle
import threading
from typing import TYPE_CHECKING, BinaryIO

from virtual.runner import VirtualRunner

if TYPE_CHECKING:
    from collections.abc import Sequence

    from harness.faults.injector import Fault, WritePoint
    from harness.faults.plans import Plan
    from harness.scenarios.lifecycle import Scenario
    from harness.scenarios.result import ScenarioRun


class ForkingRunner:
    """Runs a set of plans for one scenario."""

    def __init__(self, plans: Sequence[Plan]) -> None:
        self._plans = plans
        self._runs: dict[Plan, ScenarioRun] = {}
        self._to_parent: BinaryIO | None = None

    def run(self, scenario: Scenario) -> list[ScenarioRun]:
        """Return the run of each plan, in the order of the plans."""
        runner = VirtualRunner()
        try:
            run = runner.run(scenario, choose=self._fork_at)
            if self._to_parent is not None:
                pickle.dump(run, self._to_parent)
                self._to_parent.close()
        finally:
            if self._to_parent is not None:
                # If the child raised, it sent no result. The parent reruns the plan, which shows the error.
                os._exit(0)
        return [self._runs.get(plan) or runner.run(scenario, plan.fault, plan.point) for plan in self._plans]

    def _fork_at(self, point: WritePoint) -> Fault | None:
        """Fork a child for each plan at this write. Return the plan's fault in a child and None in the parent."""
        if self._to_parent is not None or threading.active_count() > 1:
            return None
        # A fork resets the running loop and task. asyncio exports these functions and has no other way to restore them.
        loop = asyncio._get_running_loop()  # noqa: SLF001
        task = loop and asyncio.current_task(loop)
        for plan in (plan for plan in self._plans if plan.point == point):
            read_fd, write_fd = os.pipe()
            child = os.fork()
            if not child:
                asyncio._set_running_loop(loop)  # noqa: SLF001
                if task:
                    asyncio._enter_task(loop, task)  # noqa: SLF001
                self._to_parent = os.fdopen(write_fd, "wb")
                return plan.fault
            os.close(write_fd)
            with os.fdopen(read_fd, "rb") as pipe:
                if pickled := pipe.read():
                    self._runs[plan] = pickle.loads(pickled)
            os.waitpid(child, 0)
        return None
