"""The ground truth about one machine: its real state, and what the person has asked for."""

import math
from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING, Any, Final

from homelab_api.meta import parse_duration
from homelab_simulation.machines.machine import MANUAL_SENDER
from homelab_simulation.machines.spec import Power
from kube_sandbox.apimachinery import objects
from virtual.combinations.household.apps import Role
from virtual.combinations.household.world import BOOT_WINDOW, SILENT_SECONDS, Period

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_simulation.machines.machine import Machine
    from virtual.combinations.household.apps import App
    from virtual.combinations.household.clients import Client, Visit
    from virtual.combinations.household.script import Script
    from virtual.combinations.household.tasks import Task
    from virtual.combinations.household.world import World

_USUAL_BOOT_SECONDS: Final = 60
_FORCE_SECONDS: Final = 900
"""`off --force` ends after this long without a command."""
_NOTICE_SECONDS: Final = 20
"""A shorter response may go unnoticed."""
_DEFAULT_IDLE_TIMEOUT: Final = "10m"
_DEFAULT_KEEP_FOR: Final = "2h"


class Fault(StrEnum):
    """A problem with power control that lasts until it is repaired."""

    LOGIN = "a wrong host key or password"
    CONNECTION = "no connection"
    CHECK = "the script of the activity check is missing"
    IGNORED = "a shutdown only stops its SSH server for a moment"
    LOST = "a shutdown has no result and no effect"
    LATE = "a shutdown has no result and takes effect minutes later"


class ProbeFault(StrEnum):
    """A problem with the probe of a standalone machine that lasts until it is repaired."""

    OUTAGE = "the operator cannot reach it, but Jobs can"
    WRONG_PORT = "its slot gets a wrong port"
    NOT_READY = "its service is not ready"


@dataclass(frozen=True)
class Pod:
    """An unfinished pod of the person's workloads.

    Attributes:
        node: The machine that it is bound to. None if it is pending, or on a node without a slot.
        mounts_share: It mounts a share of the standalone machine.
    """

    workload: str
    is_bound: bool = False
    node: Computer | None = None
    is_running: bool = False
    is_deleting: bool = False
    ignores_cordon: bool = False
    mounts_share: bool = False


@dataclass(frozen=True)
class Display:
    """What `status` and `explain` show about a machine.

    Attributes:
        status: The column STATUS.
        text: The reason next to it.
        causes: The name of each request, delay and condition that is shown, such as `Manual` or `InUse`.
        connection: The client and the port of the connection that wakes it.
        ignored: The same for each connection that is ignored.
        missed_tasks: The names of the tasks that are shown as missed.
    """

    status: str = ""
    text: str = ""
    causes: frozenset[str] = frozenset()
    connection: tuple[str, int] | None = None
    ignored: frozenset[tuple[str, int]] = frozenset()
    missed_tasks: frozenset[str] = frozenset()


@dataclass(eq=False)
class Computer:
    """One machine. Times are seconds on the cluster's clock.

    Attributes:
        pool: The spec of its Group.
        slot: The spec of its slot.
        host: The machine that it depends on.
        dependents: The machines that depend on it.

        outage_until: Its network is down until then, whatever the person does.
        has_dead_kubelet: Only its kubelet has stopped.
        disk_check_seconds: Its next boot checks its disks for this long.
        boot_seconds: How long its current or last boot takes.
        reboots: It boots again by itself after each power-off by a driver.
        sleeps_after: The seconds after each boot at which its own timer suspends it, unless it is in use.
        kill_startup: Its next startup Job is killed after it has sent its command.

        inhibited_until: A long command holds a systemd inhibitor until then.
        copying_until: The person copies files to it until then, without a login or an inhibitor.
        task_until: A task of its own timetable runs until then.
        importing_until: An app imports files until then. Only its counters show that.
        load_until: Its counters show the load of tasks and apps until then.
        tasks: Its own timetable.
        apps: Each app that was deployed with a mount of its share, by name.
        foreign_guest_since: When the person started a guest without a slot, if that is running.
        answered_in_use: The last answer of its activity check reported the current use.
        check_failed: The last run of its activity check gave no answer.
        clients: What can connect to it, if it has `wakeOnConnection`.
        visit: The person's current try to use it from a client.
        planned_uses: For each later visit, the seconds for which the machine is off before it.

        on_until: The end of the mode `on`.
        off_until: The end of the mode `off`. At most one of the two is in the future.
        forced_at: When the person last ran `off --force`.
        forced_until: When that force ends.
        woken_at: When the person last ran `wake`.
        returned_at: When the person last ran `return`.
        scripts: Each `run -- COMMAND` that waits for it or is running.
        ordered_off: A power test has asked for a power-off that no pod may stop, and it has not happened yet.
        confirmed_logins: The person has allowed the running power test to end logins.
        window: The start and the end of its schedule's only window.
        mode: The mode of its schedule.
        adopted: It was running when its slot was created, and the person has not run `auto`.
        untested: It waits for its first power test.
        workloads: The API path of each Job and Deployment that was created for it, by name.

        drivers: When each running driver started, by its action, such as "off".
        has_power_off: It has accepted a driver's power-off in this boot.
        has_faked_shutdown: A shutdown Job has succeeded in this boot, although the machine ignored its command.
        was_shut_down: It is off because of a driver's power-off.
        is_watched: A shutdown Job has sent its command, and waits until the machine is off.
        started_by_driver: A driver has powered it on, and it has had power since.
        power_on_at: When a driver last powered it on.
        power_off_at: When a driver's power-off command last arrived, whether or not the machine obeyed.
        shutdown_times: When each shutdown Job began.
        shutdown_failed_at: When a shutdown Job last failed, or left the machine on.
        unproven_at: When the last shutdown Job ended that may have sent a command and left its effect open.
        startup_failed_at: When a startup Job last failed.

        changed_at: When its power state last changed.
        powered_since: When it last got power.
        up_at: When it last finished a boot or a resume.
        booted_at: When it last finished a boot.
        heartbeat: When it has had a heartbeat.
        use: When it was in use.
        ordinary_mount: When an app that may not follow it had mounted its share.
        undrained: When it took pods, or a pod was bound to it.
        working_device: When its power device could report its state.
        working_check: When its activity check could answer.

        node: Its Node, of which the judges read only what the scheduler reads.
        pods: The pods that need it, by name.
        display: What the user sees. Only the rules about shown reasons and connections may read this.
    """

    world: World
    machine: Machine
    pool: JsonObject
    slot: JsonObject
    host: Computer | None = None
    dependents: list[Computer] = field(default_factory=list)

    # Faults
    plugged_in: bool = True
    outage_until: float | None = None
    has_dead_kubelet: bool = False
    disk_check_seconds: float = 0
    boot_seconds: float = 0
    fault: Fault | None = None
    probe_fault: ProbeFault | None = None
    reboots: bool = False
    sleeps_after: float = math.inf
    kill_startup: bool = False

    # Use
    logged_in: bool = False
    inhibited_until: float = 0
    copying_until: float = 0
    task_until: float = 0
    importing_until: float = 0
    import_began_at: float = 0
    load_until: float = 0
    tasks: list[Task] = field(default_factory=list)
    apps: dict[str, App] = field(default_factory=dict)
    foreign_guest_since: float | None = None
    answered_in_use: bool = False
    check_failed: bool = False
    clients: list[Client] = field(default_factory=list)
    visit: Visit | None = None
    planned_uses: list[float] = field(default_factory=list)

    # What the person has asked for
    on_until: float = -math.inf
    off_until: float = -math.inf
    forced_at: float = -math.inf
    forced_until: float = -math.inf
    woken_at: float = -math.inf
    reclaimed: bool = False
    returned_at: float = -math.inf
    scripts: list[Script] = field(default_factory=list)
    under_test: bool = False
    ordered_off: bool = False
    confirmed_logins: bool = False
    window: tuple[float, float] | None = None
    mode: str = ""
    adopted: bool = True
    untested: bool = False
    workloads: dict[str, str] = field(default_factory=dict)

    # What has arrived over the network
    drivers: dict[str, float] = field(default_factory=dict)
    has_power_off: bool = False
    has_faked_shutdown: bool = False
    was_shut_down: bool = False
    is_watched: bool = False
    started_by_driver: bool = False
    power_on_at: float = -math.inf
    power_off_at: float = -math.inf
    shutdown_times: list[float] = field(default_factory=list)
    shutdown_failed_at: float = -math.inf
    unproven_at: float | None = None
    startup_failed_at: float = -math.inf

    # Its past
    changed_at: float = -math.inf
    powered_since: float = -math.inf
    up_at: float = -math.inf
    booted_at: float = -math.inf
    heartbeat: Period = field(default_factory=Period)
    use: Period = field(default_factory=Period)
    ordinary_mount: Period = field(default_factory=Period)
    undrained: Period = field(default_factory=Period)
    working_device: Period = field(default_factory=Period)
    working_check: Period = field(default_factory=Period)

    # The cluster
    node: JsonObject | None = None
    pods: dict[str, Pod] = field(default_factory=dict)
    display: Display = field(default_factory=Display)

    def __post_init__(self) -> None:
        self._power = self.machine.power
        self._is_resuming = False
        self._importer: App | None = None
        self.machine.on_change(self._on_power_change)

    # Configuration

    @property
    def name(self) -> str:
        return self.machine.name

    @property
    def is_standalone(self) -> bool:
        return "probe" in self.slot

    @property
    def is_virtual(self) -> bool:
        return "proxmox" in self.slot["power"]

    @property
    def has_power_device(self) -> bool:
        """Whether its power control works without its own network and operating system."""
        return self.is_virtual or "ipmi" in self.slot["power"]

    @property
    def has_check(self) -> bool:
        return bool(self.slot.get("activityCheck"))

    @property
    def has_owner(self) -> bool:
        return "killIfCommands" in self.slot

    @property
    def waits_for_off(self) -> bool:
        """Whether only `off` or a forced shutdown may power it off, because nothing else protects a person."""
        return (self.is_standalone or self.has_owner) and not self.has_check

    @property
    def wakes_on_demand(self) -> bool:
        return "wakeOnDemand" in self.pool

    @property
    def idle_timeout(self) -> float:
        return to_seconds(self.pool.get("wakeOnDemand", {}).get("idleTimeout", _DEFAULT_IDLE_TIMEOUT))

    @property
    def keep_for(self) -> float:
        if manual_power_on := self.pool.get("manualPowerOn"):
            return to_seconds(manual_power_on["keepFor"])
        return self.idle_timeout if self.has_check else to_seconds(_DEFAULT_KEEP_FOR)

    @property
    def guests(self) -> list[Computer]:
        """Its virtual machines that have a slot."""
        return [each for each in self.dependents if each.is_virtual]

    @property
    def probe(self) -> tuple[str, JsonObject]:
        """The method and the correct target of its probe."""
        return next(item for item in self.slot["probe"].items() if item[0] in {"tcpSocket", "httpGet"})

    # State

    @property
    def is_up(self) -> bool:
        return self.machine.power is Power.UP

    @property
    def is_booting(self) -> bool:
        return self.machine.power is Power.BOOTING

    @property
    def is_booting_slowly(self) -> bool:
        """Whether it is in a firmware update, a disk check or a slow reboot."""
        return self.is_booting and self.boot_seconds > _USUAL_BOOT_SECONDS

    @property
    def is_stopping(self) -> bool:
        return self.machine.power is Power.STOPPING

    @property
    def is_hung(self) -> bool:
        return self.machine.power is Power.CRASHED

    @property
    def is_reachable(self) -> bool:
        return self.is_up and self.plugged_in

    @property
    def is_visible(self) -> bool:
        """Whether its kubelet or its probe works while it is up."""
        if self.has_faked_shutdown and self.node is None and not self.is_standalone:
            return False  # It went silent after its shutdown, so its Node was deleted. A kubelet registers only once.
        return self.plugged_in and not self.has_dead_kubelet and self.probe_fault in {None, ProbeFault.NOT_READY}

    @property
    def has_heartbeat(self) -> bool:
        """Whether its kubelet sends heartbeats, or its probe succeeds."""
        return self.is_up and self.is_visible

    @property
    def is_check_working(self) -> bool:
        return self.has_check and self.is_reachable and self.fault is not Fault.CHECK

    @property
    def is_device_working(self) -> bool:
        is_cut_off = self.is_virtual and not self.host.is_reachable
        return self.has_power_device and not is_cut_off and self.fault not in {Fault.LOGIN, Fault.CONNECTION}

    @property
    def responds_only_to_check(self) -> bool:
        """Whether it counts as responding although its kubelet is dead."""
        if not self.has_dead_kubelet or self.has_owner or self.dependents:
            return False
        return self.is_check_working and self.world.now >= self.heartbeat.last_at + BOOT_WINDOW

    @property
    def was_noticeably_on(self) -> bool:
        """Whether it has had power ever since a heartbeat that the operator could notice."""
        if not self.machine.is_on or self.heartbeat.began_at < self.powered_since:
            return False
        return self.world.noticeable_at(self.heartbeat.began_at) + _NOTICE_SECONDS <= self.heartbeat.last_at

    @property
    def is_reported_on(self) -> bool:
        """Whether it is on, and its device has worked ever since the operator had a reason to ask."""
        if self.was_noticeably_on:
            return self.working_device.since <= self.heartbeat.last_at
        return self.started_by_driver and self.working_device.since <= self.powered_since

    @property
    def has_fault(self) -> bool:
        """Whether a startup or a shutdown may fail now."""
        return bool(self.fault or self.probe_fault or self.is_booting_slowly or self.is_hung or not self.is_visible)

    @property
    def can_start_guest(self) -> bool:
        return self.is_up and not self.has_power_off

    @property
    def has_running_guest(self) -> bool:
        return self.foreign_guest_since is not None or any(guest.machine.is_on for guest in self.guests)

    @property
    def accepts_pods(self) -> bool:
        """Whether a new pod would run on it. For a standalone machine, whether a pod can reach it."""
        if self.is_standalone:
            return self.is_reachable
        if self.node is None or self.node["spec"].get("unschedulable") or not self.has_heartbeat:
            return False
        tolerated = {taint["key"] for taint in self.pool.get("nodeTaints", ())}
        taints = self.node["spec"].get("taints") or ()
        return all(taint["effect"] == "PreferNoSchedule" or taint["key"] in tolerated for taint in taints)

    @property
    def has_ready_node(self) -> bool:
        conditions = objects.status(self.node).get("conditions", ()) if self.node else ()
        return any((entry["type"], entry["status"]) == ("Ready", "True") for entry in conditions)

    @property
    def ordinary_apps(self) -> list[App]:
        """The apps that may keep it on."""
        return [app for app in self.apps.values() if app.role is not Role.FOLLOWING]

    @property
    def requesting_pods(self) -> list[Pod]:
        """The pods that may keep it on."""
        following = {app.name for app in self.apps.values() if app.role is Role.FOLLOWING}
        return [pod for pod in self.pods.values() if pod.workload not in following]

    @property
    def importer(self) -> App | None:
        """The app that is importing files."""
        return self._importer if self.world.now < self.importing_until else None

    @property
    def busy_until(self) -> float:
        """The end of the load that its counters show."""
        return max(self.copying_until, self.importing_until, self.load_until)

    def has_work(self, *, ignore_logins: bool = False) -> bool:
        """Return whether its check finds use without the counters."""
        if self.logged_in and not ignore_logins:
            return True
        return self.world.now < max(self.inhibited_until, self.copying_until, self.task_until)

    def is_in_use(self, *, ignore_logins: bool = False) -> bool:
        return self.has_work(ignore_logins=ignore_logins) or self.importer is not None

    # Changes

    def start_import(self, app: App, seconds: float) -> None:
        self._importer, self.import_began_at = app, self.world.now
        self.importing_until = self.world.now + seconds

    def end_import(self, app: App) -> None:
        if self.importer is app:
            self.importing_until = self.world.now

    def sample(self) -> None:
        """Extend or end the periods of its past."""
        now = self.world.now
        self.heartbeat.update(now, is_true=self.has_heartbeat)
        self.use.update(now, is_true=self.is_in_use())
        self.ordinary_mount.update(now, is_true=any(app.mounts for app in self.ordinary_apps))
        has_pods = any(pod.node is self for pod in self.pods.values())
        self.undrained.update(now, is_true=has_pods or self.accepts_pods)
        self.working_device.update(now, is_true=self.is_device_working)
        self.working_check.update(now, is_true=self.is_check_working)
        if self.has_heartbeat and self.world.is_operator_running and self._has_booted_since(self.forced_at):
            self.end_force()

    def _has_booted_since(self, time: float) -> bool:
        """A probe shows a boot only if it has failed for a while, which needs a running operator."""
        if not self.is_standalone:
            return self.booted_at > time
        down_since = max(self.heartbeat.previous_end, self.world.operator_since)
        return self.heartbeat.began_at > max(time, down_since + SILENT_SECONDS)

    def set_auto(self) -> None:
        self.on_until = -math.inf
        self.off_until = min(self.off_until, self.world.now)
        self.end_force()

    def set_on(self, until: float) -> None:
        self.set_auto()
        self.on_until = until
        self.ordered_off = False

    def set_off(self, until: float, *, force: bool = False) -> None:
        self.set_auto()
        self.off_until = until
        if force:
            self.forced_at = self.world.now
            self.forced_until = self.world.noticeable_at(self.forced_at) + _FORCE_SECONDS

    def extend_force(self) -> None:
        """Note that a shutdown Job is active, so the time without a command begins again."""
        if self.world.now < self.forced_until:
            self.forced_until = self.world.noticeable_at(self.world.now) + _FORCE_SECONDS

    def end_force(self) -> None:
        self.forced_until = min(self.forced_until, self.world.now)

    def power_on(self, sender: str, boot_seconds: float | None = None) -> None:
        """Start a boot or a resume, unless the machine is on."""
        if not self.machine.is_on:
            self.started_by_driver = sender != MANUAL_SENDER
            self.boot_seconds = boot_seconds or self.machine.spec.behaviour.boot_seconds
            if not self.machine.is_suspended:
                self._add_disk_check()
        self.command("on", sender, firmware_delay=0, boot_seconds=self.boot_seconds)

    def reboot(self, seconds: float) -> None:
        self.has_dead_kubelet = False
        self.boot_seconds = seconds
        self._add_disk_check()
        self._set_behaviour({"boot_seconds": self.boot_seconds})
        self._end_sessions()
        self.machine.reboot()

    def _add_disk_check(self) -> None:
        self.boot_seconds += self.disk_check_seconds
        self.disk_check_seconds = 0

    def command(self, command: str, sender: str, **behaviour: Any) -> None:
        """Start a boot or a shutdown. `behaviour` applies only to this one."""
        self._set_behaviour(behaviour)
        self.machine.command(command, sender)

    def lose_power(self) -> None:
        if self.machine.is_on:  # The monitors need a command that explains the change.
            self.command("off", MANUAL_SENDER)
        self._end_sessions()
        self.has_dead_kubelet = False
        self.machine.cut_power()

    def hang(self) -> None:
        self._end_sessions()
        self.has_dead_kubelet = False
        self.machine.crash()

    def set_cable(self, *, plugged_in: bool) -> None:
        self.plugged_in = plugged_in
        self._update_kubelet()

    def set_kubelet(self, *, is_dead: bool) -> None:
        self.has_dead_kubelet = is_dead
        self._update_kubelet()

    def _update_kubelet(self) -> None:
        self.machine.set_behaviour(self.machine.behaviour.with_changes(self._kubelet_behaviour()))

    def _set_behaviour(self, changes: JsonObject) -> None:
        usual = self.machine.spec.behaviour
        self.machine.set_behaviour(usual.with_changes(changes | self._kubelet_behaviour()))

    def _kubelet_behaviour(self) -> JsonObject:
        return {"kubelet_hung": self.has_dead_kubelet or not self.plugged_in}

    def _on_power_change(self, machine: Machine) -> None:
        self.changed_at = self.world.now
        if self._power is Power.OFF:
            self.powered_since = self.changed_at
        self._power = machine.power
        self.was_shut_down = machine.power is Power.OFF and self.has_power_off
        match machine.power:
            case Power.BOOTING:
                self._on_boot()
            case Power.UP:
                self._on_up()
            case Power.STOPPING if not machine.behaviour.suspends:
                self._end_sessions()
            case Power.OFF:
                self._on_off()
        self.heartbeat.update(self.changed_at, is_true=self.has_heartbeat)

    def _on_boot(self) -> None:
        self._is_resuming = self.machine.is_suspended
        if not self._is_resuming:  # A resumed machine may still act on an earlier command.
            self.unproven_at = None
            self.has_faked_shutdown = False
        self._forget_power_off()

    def _on_up(self) -> None:
        self.up_at = self.changed_at
        if not self._is_resuming:
            self.booted_at = self.changed_at

    def _on_off(self) -> None:
        self.started_by_driver = False
        if not self.machine.is_suspended:
            self.has_dead_kubelet = False
        self._forget_power_off()

    def _forget_power_off(self) -> None:
        if self.has_power_off:
            self.ordered_off = False
        self.has_power_off = False

    def _end_sessions(self) -> None:
        self.logged_in = False
        self.answered_in_use = False
        self.inhibited_until = 0
        self.copying_until = 0
        self.task_until = 0
        self.importing_until = 0
        self.load_until = 0


def to_seconds(duration: str) -> float:
    return parse_duration(duration).total_seconds()
