"""Chooses the person's actions and the pauses between them."""

import random
from typing import TYPE_CHECKING, Final

from virtual.combinations.household.network import Network
from virtual.combinations.household.person import STEP_SECONDS, Household, read_example
from virtual.combinations.household.standalone import StandaloneHousehold

if TYPE_CHECKING:
    from datetime import datetime

    from virtual.combinations.household.computer import Computer
    from virtual.runner import FaultyCluster

_ACTION_COUNT: Final = 22
_PAUSES: Final = (2, 15, 45, 150, 150, 400, 800)
_USUAL: Final = {
    Household.press_button: 6,
    Household.log_in: 3,
    Household.claim: 3,
    Household.unclaim: 3,
    Household.start_script: 3,
    Household.start_backup: 3,
    Household.deploy: 1,
}
"""The actions of every seed, with their weights."""
_OCCASIONAL: Final = {
    Household.shut_down: 2,
    Household.suspend: 2,
    Household.pull_power_cord: 2,
    Household.reboot: 2,
    Household.start_long_command: 4,
    Household.unplug: 1,
    Household.force_unclaim: 1,
    Household.keep_off: 3,
    Household.reclaim: 1,
    Household.power_test: 2,
    Household.deploy_with_pdb: 2,
    Household.deploy_tolerating_all: 2,
    Household.create_schedule: 1,
    Household.break_driver: 2,
    Household.lose_shutdown_results: 2,
    Household.kill_next_startup: 1,
    Household.cut_power: 2,
    Household.crash_operator_soon: 2,
}
"""Each seed uses about half of these. Otherwise something would forbid pods most of the time."""
_HARD_SHUTDOWNS: Final = {
    Household.ignore_shutdowns: 2,
    Household.toggle_reboots: 1,
    Household.cut_power_during_use: 3,
}
"""More occasional actions. Regression tests leave these out to replay the seeds that were found without them."""
_UNDO: Final = {
    Household.log_out: 2,
    Household.stop_long_command: 1,
    Household.stop_script: 1,
    Household.plug_in: 12,
    Household.repair: 3,
    Household.restore_power: 12,
    Household.delete_workloads: 4,
    Household.delete_pdb: 1,
    Household.delete_schedule: 3,
    Household.undo_keep_off: 12,
    Household.return_machine: 12,
}
_STANDALONE: Final = {
    StandaloneHousehold.copy_files: 2,
    StandaloneHousehold.start_foreign_guest: 3,
    StandaloneHousehold.break_probe: 3,
    StandaloneHousehold.set_sleep_timer: 2,
}
_STANDALONE_UNDO: Final = {
    StandaloneHousehold.stop_foreign_guest: 4,
    StandaloneHousehold.repair_probe: 10,
    StandaloneHousehold.remove_sleep_timer: 1,
}
_OUTCOMES: Final = (
    "take-backs",
    "refusals",
    "ignored shutdowns",
    "boots by itself",
    "answers in use",
    "overrides of use",
    "killed startup Jobs",
    "overlapping scripts",
    "unclaims during a script",
    "cancelled waits",
    "cancelled power tests",
)


class HouseholdScenario:
    """One seed with one example."""

    def __init__(self, cluster: FaultyCluster, seed: int, example: str) -> None:
        household_type, self._usual, self._undo = Household, _USUAL, _UNDO
        if any("probe" in body["spec"] for body in read_example(example)):
            household_type, self._usual, self._undo = (
                StandaloneHousehold,
                _USUAL | _STANDALONE,
                _UNDO | _STANDALONE_UNDO,
            )
        self.household = household_type(cluster, random.Random(f"household {seed}"))
        actions = [action.__name__ for action in self._usual | _OCCASIONAL | _HARD_SHUTDOWNS | self._undo]
        self.household.counts.update(dict.fromkeys((*actions, *_OUTCOMES), 0))
        self._cluster = cluster
        self._example = example
        self._rng = random.Random(seed)

    @property
    def violations(self) -> list[tuple[datetime, str]]:
        return [violation for judge in self.household.judges.values() for violation in judge.violations.values()]

    def play(self) -> None:
        """Perform the actions and wind down. A violation ends the actions, which keeps the timeline short."""
        household, rng = self.household, self._rng
        weights = self._usual | self._undo
        weights |= {action: weight for action, weight in (_OCCASIONAL | _HARD_SHUTDOWNS).items() if rng.random() < 0.5}
        actions = [action for action, weight in weights.items() for _ in range(weight)]
        with Network(household).installed():
            household.apply_example(self._example)
            for _ in range(_ACTION_COUNT):
                while not household.act(rng.choice(actions), rng.choice(household.machines)):
                    pass  # Most actions are possible only in some states.
                self._pause()
                if self.violations:
                    return
            self._wind_down()

    def _pause(self) -> None:
        """Wait for a random time. Sometimes continue just after a drain or a power Job has begun or ended."""
        household, rng = self.household, self._rng
        household.run(rng.randrange(301, 900) / 1000)  # An action must not coincide with a timer.
        end, before, is_racing = self._cluster.seconds + rng.choice(_PAUSES), self._stages(), rng.random() < 0.4
        while self._cluster.seconds < end and not self.violations and not (is_racing and self._stages() != before):
            household.run(STEP_SECONDS)

    def _stages(self) -> list[object]:
        return [(self.household.judges[each.name].accepts_pods, *each.drivers) for each in self.household.machines]

    def _wind_down(self) -> None:
        """Undo, return and repair everything except the reboots, and check the machines an hour later."""
        household, cluster = self.household, self._cluster
        household.note("the person undoes everything")
        for computer in household.machines:
            if cluster.seconds < computer.claimed_until:
                household.act(Household.unclaim, computer)
        undo = list(self._undo)
        # Pods may stay if they are a request for their machine.
        if self._rng.random() > 0.5 and all(
            "wakeOnDemand" in each.pool and not each.ordered_off for each in household.machines
        ):
            undo = [action for action in undo if action not in {Household.delete_workloads, Household.delete_pdb}]
        end = cluster.seconds + 3600
        limit = end + 4 * 3600  # For a machine that cycles without end.
        while cluster.seconds < min(limit, max(end, *map(self._settles_at, household.machines))):
            # An owner can return a machine only after its claim has ended and it has been reclaimed.
            if sum(household.act(action, computer) for computer in household.machines for action in undo):
                end = cluster.seconds + 3600
            household.run(300)
            if self.violations:
                return
        for judge in household.judges.values():
            judge.check_end()

    def _settles_at(self, computer: Computer) -> float:
        """Return the time an hour after the machine's last boot, or after its `keepFor` if that has ended."""
        kept_until = computer.kept_until if computer.kept_until <= self._cluster.seconds else 0
        return max(computer.appeared_at or 0, kept_until) + 3600
