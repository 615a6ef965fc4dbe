"""Works out from the ground truth whether a machine is wanted. See docs/concepts/when-is-my-machine-on.md.

Some cases are in doubt. So `is_wanted` tells when the operator must act, and `may_be_wanted` when it is allowed to.
"""

import math
from typing import TYPE_CHECKING, Final

from virtual.combinations.household.apps import Role
from virtual.combinations.household.clients import Kind
from virtual.combinations.household.computer import to_seconds
from virtual.combinations.household.world import BOOT_WINDOW, SILENT_SECONDS, Period

if TYPE_CHECKING:
    from collections.abc import Mapping

    from virtual.combinations.household.clients import Client
    from virtual.combinations.household.computer import Computer, Pod
    from virtual.combinations.household.tasks import Task

UPS_SECONDS: Final = 15
"""Until the operator has read the UPS."""
_FAILING_SECONDS: Final = 240
"""A boot may fail once a fault has kept the machine from working for this long."""
_UNPROVEN_SECONDS: Final = 600
"""How long a running machine may still act on a power-off that had no result."""
_BACKOFF_SECONDS: Final = BOOT_WINDOW + 1800
"""The last attempt, and the longest pause after failed boots."""
_FIRST_RESPONSE_SECONDS: Final = 30
_OWNER_ABSENT_SECONDS: Final = 420 + SILENT_SECONDS
"""How long a machine stays reclaimed for its owner after it has gone down."""
_CHECK_SECONDS: Final = 900
"""Until two activity checks in a row have answered idle."""
_RESTORED_SECONDS: Final = 120
_REPORTED_SECONDS: Final = 360
"""How long the watcher reports a connection after the last attempt."""
_TASK_LEAD_SECONDS: Final = BOOT_WINDOW - 30
"""A task certainly requests its machine this long before its time."""
_SHORTEST_SLEEP: Final = 360
"""A machine may stay on if a task requests it within this time."""


class Demand:
    """What wants one machine to be on, and what forbids that.

    Attributes:
        wanted: When `is_wanted` was true.
        possibly_wanted: When `may_be_wanted` was true.
        running_script: When a script was running, and nothing overruled it.
        may_be_with_owner: The machine has an owner and came up while nothing wanted it, so it may be reclaimed.
        may_be_restored: A power test or a power cut has interrupted a request that does not otherwise wake it.
    """

    def __init__(self, computer: Computer, demands: Mapping[str, Demand]) -> None:
        self.computer = computer
        self.wanted = Period()
        self.possibly_wanted = Period()
        self.running_script = Period()
        self.may_be_with_owner = computer.has_owner
        self.may_be_restored = False
        self._world = computer.world
        self._demands = demands
        self._failing = Period()
        self._failed_at = -math.inf
        self._first_response_at = -math.inf
        self._may_on_have_ended = False

    @property
    def host(self) -> Demand | None:
        return self._demands[self.computer.host.name] if self.computer.host else None

    @property
    def dependents(self) -> list[Demand]:
        return [self._demands[each.name] for each in self.computer.dependents]

    def sample(self) -> None:
        now = self._world.now
        self._sample_owner()
        self._sample_interruption()
        self._sample_failure()
        self.wanted.update(now, is_true=self.is_wanted())
        self.possibly_wanted.update(now, is_true=self.may_be_wanted())
        has_script = any(script.running_since <= now for script in self.computer.scripts)
        self.running_script.update(now, is_true=has_script and not self.is_forbidden())

    def on_mode_on(self) -> None:
        """A new `on` ends the backoff after failed boots."""
        self._may_on_have_ended = False
        self._failed_at = -math.inf
        self._failing = Period()
        self.computer.startup_failed_at = -math.inf

    # Requests

    def is_wanted(self) -> bool:
        """Return whether a request that wakes the machine certainly counts."""
        return bool(self.requests()) and not self.is_forbidden()

    def requests(self) -> set[str]:
        """Return the requests that wake the machine, unless `is_forbidden` overrules them."""
        if self.is_window_closed():
            return self._user_requests()
        return self._user_requests() | self._derived_requests()

    def has_user_request(self) -> bool:
        return bool(self._user_requests())

    def _user_requests(self) -> set[str]:
        requests = set()
        if self._world.now < self.computer.on_until and not self._may_on_have_ended:
            requests.add("the mode on")
        if self.computer.scripts:
            requests.add("a script")
        if self._awaits_wake():
            requests.add("wake")
        return requests

    def _awaits_wake(self) -> bool:
        """A machine that has only just gone down may still count as on, and then `wake` does not wake it."""
        computer = self.computer
        silent_since = self._world.noticeable_at(max(computer.heartbeat.last_at, computer.changed_at))
        if computer.machine.is_on or computer.woken_at < silent_since + SILENT_SECONDS:
            return False
        return computer.off_until < computer.woken_at and self._world.now < computer.woken_at + BOOT_WINDOW

    def _may_await_wake(self, asked_at: float, renewed_for: float = 0) -> bool:
        """Return whether `wake` or a connection may still count. A response during a shutdown does not end it."""
        computer, world = self.computer, self._world
        served_at = world.noticeable_at(max(asked_at, computer.heartbeat.began_at)) + _FIRST_RESPONSE_SECONDS
        was_going_off = computer.heartbeat.began_at < computer.power_off_at < served_at
        has_responded = computer.heartbeat.last_at > served_at and not was_going_off
        return not has_responded and world.now < world.noticeable_at(asked_at + renewed_for) + BOOT_WINDOW

    def _may_await_connection(self) -> bool:
        times = [each.intercepted_at for each in self.computer.clients if each.kind not in {Kind.STRANGER, Kind.APP}]
        return bool(times) and (self._may_await_wake(max(times), _REPORTED_SECONDS) or self.may_await_mount())

    def may_await_mount(self) -> bool:
        """Return whether a connection from the mount of an app that does not follow the machine may still count."""
        computer = self.computer
        tried_at = max((each.intercepted_at for each in computer.clients if each.kind is Kind.APP), default=-math.inf)
        return self._may_await_wake(min(tried_at, computer.ordinary_mount.last_at), _REPORTED_SECONDS)

    def may_await_task(self, early: float = _SHORTEST_SLEEP) -> bool:
        """Return whether a task may request the machine now, or within `early` seconds."""
        computer = self.computer
        tasks = (task for task in computer.tasks if task.may_wake)
        return any(
            each.is_near(self._world.now, before=BOOT_WINDOW + early, after=computer.idle_timeout) for each in tasks
        )

    def waking_client(self) -> Client | None:
        """Return the client that is shown to wake the machine. Of two with the same address, prefer the active one."""
        computer = self.computer
        if computer.visit and computer.visit.client.key == computer.display.connection:
            return computer.visit.client
        shown = (each for each in computer.clients if each.key == computer.display.connection)
        return max(shown, key=lambda each: each.intercepted_at, default=None)

    def _derived_requests(self) -> set[str]:
        computer = self.computer
        requests = {each.computer.name for each in self.dependents if each.is_wanted() and not each.may_back_off()}
        if self.is_window_open() and computer.mode != "OnDemand":
            requests.add("its window")
        requests |= {task.name for task in computer.tasks if self._is_task_due(task)}
        if computer.wakes_on_demand:
            requests |= {pod.workload for pod in computer.pods.values() if self.is_request(pod)}
        return requests

    def _is_task_due(self, task: Task) -> bool:
        return task.must_wake and task.due_at - self._world.now <= _TASK_LEAD_SECONDS

    def is_request(self, pod: Pod) -> bool:
        """Return whether the pod certainly requests the machine."""
        app = self.computer.apps.get(pod.workload)
        return self.is_needed_by(pod) and (app is None or app.role is Role.ORDINARY)

    def is_needed_by(self, pod: Pod) -> bool:
        """Return whether the pod certainly needs the machine."""
        if self.computer.is_standalone:
            return pod.is_bound and (pod.node is None or pod.node.has_heartbeat)
        return not pod.is_deleting and not pod.ignores_cordon

    def may_be_wanted(self) -> bool:
        """Return whether a power-on is allowed."""
        computer, now = self.computer, self._world.now
        if computer.under_test:
            return True
        if now < computer.off_until or computer.reclaimed or self._is_on_battery():
            return False
        # A guest that has just lost its host still looks like a running dependent.
        is_needed = any(each.may_be_wanted() or each.computer.has_ready_node for each in self.dependents)
        has_pods = computer.wakes_on_demand and bool(computer.requesting_pods)
        is_in_doubt = is_needed or has_pods or now < computer.on_until or self.may_be_restored
        may_await_wake = self._may_await_wake(computer.woken_at) or self._may_await_connection()
        return is_in_doubt or may_await_wake or self.may_await_task(_FIRST_RESPONSE_SECONDS) or bool(self.requests())

    # What overrules requests

    def is_forbidden(self) -> bool:
        """Return whether the person, a reclaim, a closed window or a power cut may keep pods off the machine."""
        computer = self.computer
        if computer.ordered_off or computer.under_test or self._world.now < computer.off_until:
            return True
        if computer.reclaimed or self.may_be_with_owner or self.is_on_ups():
            return True
        return self.is_window_closed() and not self.has_user_request()

    def _is_on_battery(self) -> bool:
        return "ups" in self.computer.pool and self._world.is_on_battery

    def is_on_ups(self) -> bool:
        """Return whether the UPS is on battery, or the pool may still wait after a power cut."""
        if not (ups := self.computer.pool.get("ups")):
            return False
        resumes_at = self._world.noticeable_at(self._world.mains_since) + to_seconds(ups["resumeAfter"])
        return self._world.now < self._world.noticeable_at(resumes_at) + UPS_SECONDS

    def is_shedding(self) -> bool:
        if not self._is_on_battery():
            return False
        on_battery_for = self._world.now - self._world.noticeable_at(self._world.battery_since)
        return on_battery_for >= to_seconds(self.computer.pool["ups"]["shedAfter"])

    def is_window_open(self) -> bool:
        window = self.computer.window
        return window is not None and window[0] <= self._world.now < window[1]

    def is_window_closed(self) -> bool:
        """Return whether the schedule forbids the machine's use now."""
        return self.computer.mode in {"Always", "OnDemand"} and not self.is_window_open()

    # Cases that are in doubt

    def has_fault(self) -> bool:
        """Return whether a startup may fail now."""
        return self.computer.has_fault or (self.host is not None and self.host.computer.has_fault)

    def may_be_going_off(self) -> bool:
        computer = self.computer
        if "off" in computer.drivers:
            return True
        if computer.unproven_at is None:
            return False
        ready_since = max(computer.unproven_at, computer.heartbeat.since, self._world.operator_since)
        return self._world.now < ready_since + _UNPROVEN_SECONDS

    def may_not_be_chosen_yet(self) -> bool:
        """Return whether only pods want the machine, which is running but may be going off. They may choose another."""
        pods = {pod.workload for pod in self.computer.pods.values()}
        return self.computer.machine.is_on and self.may_be_going_off() and self.requests() <= pods

    def may_back_off(self) -> bool:
        """Return whether a boot may have failed so recently that the next attempt can still be delayed."""
        failed_at = max(self._failed_at, self.computer.startup_failed_at)
        return self._world.now < self._world.noticeable_at(failed_at) + _BACKOFF_SECONDS

    def _sample_failure(self) -> None:
        computer, now = self.computer, self._world.now
        is_usable = computer.accepts_pods and not computer.probe_fault
        is_hindered = self.has_fault() or (computer.host is not None and not computer.host.is_up)
        self._failing.update(now, is_true=is_hindered and not is_usable and self.may_be_wanted())
        if self._failing.seconds >= _FAILING_SECONDS:
            self._failed_at = now
        elif is_usable and computer.power_on_at > max(self._failed_at, computer.startup_failed_at):
            self._failed_at = -math.inf
            computer.startup_failed_at = -math.inf

    def _sample_interruption(self) -> None:
        computer = self.computer
        if computer.under_test or (self.is_on_ups() and (computer.adopted or computer.untested)):
            self.may_be_restored = True
        elif self._is_back_in_service():
            self.may_be_restored = False

    def _is_back_in_service(self) -> bool:
        computer = self.computer
        if computer.ordered_off or computer.has_power_off or computer.probe_fault or not computer.accepts_pods:
            return False
        return self._world.now >= max(computer.heartbeat.since, self._world.operator_since) + _RESTORED_SECONDS

    def _sample_owner(self) -> None:
        computer, now = self.computer, self._world.now
        if not computer.has_owner:
            return
        if computer.up_at > self._first_response_at and computer.has_heartbeat and self._world.is_operator_running:
            self._first_response_at = now
        if self.may_be_with_owner and self._has_owner_left():
            self.may_be_with_owner = False
        is_first_response = now <= self._first_response_at + _FIRST_RESPONSE_SECONDS
        if is_first_response and (not self.is_wanted() or self.may_back_off()):
            self.may_be_with_owner = True
        if self.may_be_with_owner:
            self._may_on_have_ended = True  # A reclaim ends that mode.

    def _has_owner_left(self) -> bool:
        computer, now = self.computer, self._world.now
        if computer.returned_at > self._first_response_at + _FIRST_RESPONSE_SECONDS:
            return True
        if computer.power_on_at > self._first_response_at:
            return True
        if not computer.machine.is_on:
            return now > max(computer.changed_at, self._world.operator_since) + _OWNER_ABSENT_SECONDS
        idle_since = max(
            computer.use.last_at,
            computer.undrained.last_at,  # The reclaim begins only after the drain.
            computer.working_check.since,
            computer.heartbeat.since,
            self._world.operator_since,
        )
        return now > idle_since + computer.keep_for + _CHECK_SECONDS
