"""The ground truth about one machine: its real state, and what the person has asked for."""

import math
from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING, Any

from homelab_api.meta import parse_duration
from homelab_simulation.machines.machine import MANUAL_SENDER
from homelab_simulation.machines.spec import Power

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_simulation.machines.machine import Machine
    from virtual.combinations.household.script import Script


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


@dataclass
class Boot:
    """One boot of a machine. A standalone machine also begins a new one whenever it responds to its probe again.

    Attributes:
        woken_at: When a driver began it. It is infinite for any other boot.
        kept_since: When its `manualPowerOn.keepFor` began, unless the user has ended that time.
        is_owners: The machine has an owner, and may be reclaimed whenever nothing requests it.
        is_reboot_under_claim: It continues the previous boot, provided that a request lasts until it is seen.
        is_seen: The machine has responded for long enough that the operator knows this boot.
    """

    woken_at: float = math.inf
    kept_since: float = -math.inf
    is_owners: bool = False
    is_reboot_under_claim: bool = False
    is_seen: bool = False


@dataclass(eq=False)
class Computer:
    """One machine. Times are seconds on the cluster's clock.

    Attributes:
        pool: The spec of its Group.
        slot: The spec of its slot.
        inhibited_until: A long command holds a systemd inhibitor until then.
        copying_until: The person copies files to it until then, without a login or an inhibitor.
        in_use_since: When the current period of use began.
        answered_in_use: Its activity check has reported use, and neither an idle answer nor a power-off has followed.
        check_failed: The last run of its activity check gave no answer.
        confirmed_logins: The person has allowed the running power test to end logins.
        drivers: When each running driver started, by its action, such as "off".
        kill_startup: Its next startup Job is killed after it has sent its command.
        has_power_off: The machine has accepted a driver's power-off in this boot.
        reboots: It boots again by itself after each power-off by a driver.
        was_shut_down: It is off because of a driver's power-off.
        is_watched: A shutdown Job has sent its command, and waits until the machine is off.
        unproven_at: When the last shutdown Job ended that sent a command and left its effect open.
        appeared_at: When it last came up without a driver. None after a driver's boot.
        with_owner: It may be reclaimed for its owner now.
        claimed_until: The end of the user's setting "on".
        kept_off_until: The end of the user's setting "off". At most one of the two is in the future.
        forced_until: When the force of `off --force` ended. It is infinite during the forced boot.
        scripts: Each `run -- COMMAND` that waits for it or is running.
        may_be_restored: A power test or a power cut has interrupted a request that does not otherwise wake it.
        sleeps_after: The seconds after each boot at which its own timer suspends it, unless it is in use.
        ordered_off: A power test has asked for a power-off that no pod may stop, and it has not happened yet.
        window: The start and the end of its schedule's only window.
        mode: The mode of its schedule.
        adopted: It was running when its slot was created, and the person has not released it.
        untested: It waits for its first power test.
        workloads: The API path of each Job and Deployment that was created for it, by name.
        host: The machine that it depends on.
        dependents: The machines that depend on it.
        foreign_guest_since: When the person started a guest without a slot, if that is running.
    """

    machine: Machine
    pool: JsonObject
    slot: JsonObject
    plugged_in: bool = True
    logged_in: bool = False
    inhibited_until: float = 0
    copying_until: float = 0
    in_use_since: float = 0
    answered_in_use: bool = False
    check_failed: bool = False
    confirmed_logins: bool = False
    fault: Fault | None = None
    drivers: dict[str, float] = field(default_factory=dict)
    kill_startup: bool = False
    has_power_off: bool = False
    reboots: bool = False
    was_shut_down: bool = False
    is_watched: bool = False
    unproven_at: float | None = None
    appeared_at: float | None = None
    boot: Boot = field(default_factory=Boot)
    with_owner: bool = False
    reclaimed: bool = False
    claimed_until: float = 0
    kept_off_until: float = -math.inf
    forced_until: float = -math.inf
    scripts: list[Script] = field(default_factory=list)
    may_be_restored: bool = False
    sleeps_after: float = math.inf
    ordered_off: bool = False
    under_test: bool = False
    window: tuple[float, float] | None = None
    mode: str = ""
    adopted: bool = True
    untested: bool = False
    workloads: dict[str, str] = field(default_factory=dict)
    probe_fault: ProbeFault | None = None
    host: Computer | None = None
    dependents: list[Computer] = field(default_factory=list)
    foreign_guest_since: float | None = None

    def __post_init__(self) -> None:
        self.machine.on_change(self._on_power_change)

    @property
    def name(self) -> str:
        return self.machine.name

    @property
    def is_up(self) -> bool:
        return self.machine.power is Power.UP

    @property
    def is_reachable(self) -> bool:
        return self.is_up and self.plugged_in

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
    def guests(self) -> list[Computer]:
        """Its virtual machines that have a slot."""
        return [each for each in self.dependents if each.is_virtual]

    @property
    def resumes_boot(self) -> bool:
        """Whether a power-on continues the current boot. A probe cannot tell a resume from a boot."""
        return self.machine.is_suspended and not self.is_standalone

    @property
    def kept_until(self) -> float:
        """The end of `manualPowerOn.keepFor` in this boot."""
        keep_for = (self.pool.get("manualPowerOn") or {}).get("keepFor", "0s")
        return self.boot.kept_since + parse_duration(keep_for).total_seconds()

    @property
    def probe(self) -> tuple[str, JsonObject]:
        """The method and the correct target of its probe."""
        return next(item for item in self.slot["probe"].items() if item[0] in {"tcpSocket", "httpGet"})

    @property
    def is_visible(self) -> bool:
        """Whether the cluster can see the machine while it is up."""
        return self.plugged_in and self.probe_fault in {None, ProbeFault.NOT_READY}

    @property
    def has_fault(self) -> bool:
        """Whether a startup or a shutdown may fail now."""
        is_slow = self.machine.power is Power.BOOTING and self.machine.behaviour.boot_seconds > 60
        return bool(self.fault or self.probe_fault or is_slow or not self.plugged_in)

    @property
    def can_start_guest(self) -> bool:
        return self.is_up and not self.has_power_off

    def is_in_use(self, now: float, *, ignore_logins: bool = False) -> bool:
        return (self.logged_in and not ignore_logins) or now < max(self.inhibited_until, self.copying_until)

    def clear_setting(self, now: float) -> None:
        """End the user's setting, whether that is on or off."""
        self.claimed_until = 0
        self.kept_off_until, self.forced_until = min(self.kept_off_until, now), min(self.forced_until, now)

    def set_off(self, until: float) -> None:
        """Apply the user's setting "off". It ends `keepFor` only for a boot that began earlier."""
        self.kept_off_until = until
        if self.boot.is_seen:
            self.boot.kept_since = -math.inf

    def begin_boot_without_claim(self, at: float) -> None:
        self.appeared_at, self.with_owner = at, "killIfCommands" in self.slot
        self.boot = Boot(kept_since=at, is_owners=self.with_owner)

    def begin_use(self, now: float) -> None:
        if not self.is_in_use(now):
            self.in_use_since = now

    def command(self, command: str, sender: str, **behaviour: Any) -> None:
        """Start a boot or a shutdown. `behaviour` applies only to this one."""
        self._set_behaviour(behaviour)
        self.machine.command(command, sender)

    def reboot(self, seconds: float) -> None:
        self._set_behaviour({"boot_seconds": seconds})
        self.end_sessions()
        self.forced_until = -math.inf
        self.machine.reboot()

    def lose_power(self) -> None:
        if self.machine.is_on:  # The monitors need a command that explains the change.
            self.command("off", MANUAL_SENDER)
        self.end_sessions()
        self.machine.cut_power()

    def set_cable(self, *, plugged_in: bool) -> None:
        self.plugged_in = plugged_in
        self.machine.set_behaviour(self.machine.behaviour.with_changes({"kubelet_hung": not plugged_in}))

    def _set_behaviour(self, changes: JsonObject) -> None:
        usual = self.machine.spec.behaviour
        self.machine.set_behaviour(usual.with_changes(changes | {"kubelet_hung": not self.plugged_in}))

    def _on_power_change(self, machine: Machine) -> None:
        self.was_shut_down = machine.power is Power.OFF and self.has_power_off
        if machine.power is Power.BOOTING and not machine.is_suspended:  # A resumed machine may still power off.
            self.unproven_at = None
        if machine.power in {Power.OFF, Power.BOOTING}:
            self.ordered_off &= not self.has_power_off
            self.has_power_off = False
            self.answered_in_use &= self.logged_in  # A session survives only a suspend.
        if machine.power is Power.OFF and (self.is_standalone or not machine.behaviour.suspends):
            self.forced_until = -math.inf
        if machine.power is Power.UP and not self.ordered_off and not self.probe_fault:  # Otherwise the boot fails.
            self.may_be_restored = self.under_test
        if machine.power is Power.STOPPING and not machine.behaviour.suspends:
            self.end_sessions()

    def end_sessions(self) -> None:
        self.logged_in, self.inhibited_until, self.copying_until = False, 0, 0
