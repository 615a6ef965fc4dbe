"""Chooses the person's actions and the pauses between them."""

import random
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from virtual.combinations.household.connected import ConnectedHousehold
from virtual.combinations.household.nas import NasHousehold
from virtual.combinations.household.network import Network
from virtual.combinations.household.person import STEP_SECONDS, Household, read_example
from virtual.combinations.household.standalone import StandaloneHousehold

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from virtual.combinations.household.demand import Demand
    from virtual.runner import FaultyCluster

_ACTION_COUNT: Final = 22
_PAUSES: Final = (2, 15, 45, 150, 150, 400, 800)
_WIND_DOWN_STEP: Final = 300
_QUIET_SECONDS: Final = 1800
"""The run lasts at least this long after the last action, the last use and the last change of power."""
_IDLE_SECONDS: Final = 3 * 3600
"""It lasts this long after the last action while an unwanted machine is on. That is longer than any `keepFor`."""
_USUAL: Final = {
    Household.press_button: 6,
    Household.log_in: 3,
    Household.claim: 3,
    Household.unclaim: 3,
    Household.wake: 2,
    Household.start_script: 3,
    Household.start_backup: 3,
    Household.deploy: 1,
    Household.force_off_hung_machine: 2,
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
    Household.ignore_shutdowns: 2,
    Household.toggle_reboots: 1,
    Household.cut_power_during_use: 3,
    Household.update_firmware: 2,
    Household.schedule_disk_check: 2,
    Household.hang: 2,
    Household.kill_kubelet: 2,
    Household.lose_network: 1,
    Household.stop_operator_for_a_while: 2,
}
"""Each seed uses about half of these. Otherwise something would forbid pods most of the time."""
_UNDO: Final = {
    Household.log_out: 2,
    Household.stop_long_command: 1,
    Household.stop_script: 1,
    Household.plug_in: 12,
    Household.repair: 3,
    Household.restart_kubelet: 2,
    Household.hold_power_button: 2,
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
_CONNECTED: Final = {
    ConnectedHousehold.use: 8,
    ConnectedHousehold.start_mount_or_monitor: 10,
    ConnectedHousehold.start_timer: 2,
    ConnectedHousehold.start_stranger: 8,
    ConnectedHousehold.stop_client: 2,
    ConnectedHousehold.kill_watcher: 3,
}
"""The wind-down does not stop the clients, because the machine has to settle while they are running."""
_NAS: Final = {
    NasHousehold.deploy_app: 8,
    NasHousehold.start_import: 8,
    NasHousehold.delete_app: 1,
    NasHousehold.remove_app_annotation: 2,
    NasHousehold.raise_replicas: 4,
    NasHousehold.add_task: 6,
}
_NAS_UNDO: Final = {NasHousehold.let_app_follow: 6}
_NAS_OPENING: Final = (NasHousehold.deploy_app, NasHousehold.add_task)
"""Most seeds begin with each of these, so that the other actions meet an app and a task."""
_NAS_OUTCOMES: Final = ("stopped apps", "tasks that ran", "missed tasks")
_OUTCOMES: Final = (
    "take-backs",
    "refusals",
    "ignored shutdowns",
    "boots by itself",
    "answers in use",
    "power-offs in use",
    "silent machines reported on",
    "actions while the operator is down",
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
        specs = [body["spec"] for body in read_example(example)]
        if any("probe" in spec for spec in specs):
            household_type, self._usual, self._undo = (
                StandaloneHousehold,
                _USUAL | _STANDALONE,
                _UNDO | _STANDALONE_UNDO,
            )
        if any("wakeOnConnection" in spec for spec in specs):
            household_type, self._usual = ConnectedHousehold, self._usual | _CONNECTED
        outcomes, self._opening = _OUTCOMES, ()
        if example == "nas":
            household_type, self._usual, outcomes = NasHousehold, self._usual | _NAS, outcomes + _NAS_OUTCOMES
            self._undo, self._opening = self._undo | _NAS_UNDO, _NAS_OPENING
        self.household = household_type(cluster, random.Random(f"household {seed}"))
        actions = [action.__name__ for action in self._usual | _OCCASIONAL | self._undo]
        self.household.counts.update(dict.fromkeys((*actions, *outcomes), 0))
        self._cluster = cluster
        self._example = example
        self._rng = random.Random(seed)

    @property
    def violations(self) -> list[tuple[datetime, str]]:
        cluster = self._cluster
        return [
            (cluster.time.now() - timedelta(seconds=cluster.seconds - at), text)
            for judges in self.household.judges.values()
            for at, text in judges.violations.values()
        ]

    def play(self) -> None:
        """Perform the actions and wind down. A violation ends the actions, which keeps the timeline short."""
        household, rng = self.household, self._rng
        weights = self._usual | self._undo
        weights |= {action: weight for action, weight in _OCCASIONAL.items() if rng.random() < 0.5}
        actions = [action for action, weight in weights.items() for _ in range(weight)]
        with Network(household).installed():
            household.apply_example(self._example)
            for action in self._opening:
                if rng.random() < 0.75:
                    household.act(action, household.machines[0])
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
        return [(each.accepts_pods, *each.drivers) for each in self.household.machines]

    def _wind_down(self) -> None:
        """Undo, return and repair everything except the restarts, and let the judges watch the machines settle."""
        household, cluster = self.household, self._cluster
        household.note("the person undoes everything")
        for computer in household.machines:
            if cluster.seconds < computer.on_until:
                household.act(Household.unclaim, computer)
        self._force_off_hung_machines()
        undo = [*self._final_actions(), Household.bring_node_back]
        acted_at = cluster.seconds
        limit = acted_at + 2 * _IDLE_SECONDS  # The owner of a PC that restarts by itself returns it again and again.
        while not self.violations and cluster.seconds < limit and not self._has_settled(acted_at):
            # Some actions become possible only later. For example, a machine has to be reclaimed before `return`.
            results = [household.act(action, computer) for computer in household.machines for action in undo]
            if any(results):
                acted_at = cluster.seconds
            household.run(_WIND_DOWN_STEP)

    def _force_off_hung_machines(self) -> None:
        """Sometimes try `off --force` first. The person holds the power button if that has not worked."""
        household = self.household
        for computer in household.machines:
            if self._rng.random() < 0.5 and household.act(Household.force_off_hung_machine, computer):
                household.run(600)

    def _final_actions(self) -> list[Callable]:
        """Pods may stay if they are a request for their machine."""
        are_requests = all(each.wakes_on_demand and not each.ordered_off for each in self.household.machines)
        if self._rng.random() < 0.5 or not are_requests:
            return list(self._undo)
        return [action for action in self._undo if action not in {Household.delete_workloads, Household.delete_pdb}]

    def _has_settled(self, acted_at: float) -> bool:
        household, now = self.household, self._cluster.seconds
        if now < max(acted_at, household.world.operator_since) + _QUIET_SECONDS:
            return False
        if any(each.visit or now < each.use.last_at + _QUIET_SECONDS for each in household.machines):
            return False
        if any(not task.runs for each in household.machines for task in each.tasks):
            return False
        if now >= acted_at + _IDLE_SECONDS:  # A claim that has just ended is not stuck.
            return all(not each.drivers and now >= each.changed_at + _QUIET_SECONDS for each in household.machines)
        return all(self._is_as_wanted(demand) for demand in household.demands.values())

    def _is_as_wanted(self, demand: Demand) -> bool:
        computer = demand.computer
        if not computer.plugged_in or self._cluster.seconds < computer.changed_at + _QUIET_SECONDS:
            return False
        return computer.accepts_pods if demand.is_wanted() else not computer.machine.is_on
