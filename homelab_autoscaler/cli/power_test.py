"""The `power test` command, which tests a machine's power cycle before Cluster Autoscaler relies on it.

The test only sets an annotation, which requests the machine or overrules its requests. All safety checks for the
machine and its pods therefore apply. If the command cannot finish, for example because the user's computer suspends,
the annotation expires after an hour, and the machine returns to its previous state.
"""

import signal
import socket
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final

import typer

from homelab_api.core import CoreNode, Job
from homelab_api.v2alpha1 import ClaimPhase, Group, Node, NodeClaim, NodeReclaim, Reason, SlotCondition
from homelab_autoscaler.actions.lookup import find_closed_schedule
from homelab_autoscaler.claim.availability import AvailabilityInput
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.claim.sources import ADOPTION, MANUAL_POWER_ON
from homelab_autoscaler.claim.wording import is_failure
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.power_probe import probe_devices
from homelab_autoscaler.cli.program import for_terminal
from homelab_autoscaler.doctor.power_cycle import (
    PowerCycleStep,
    power_cycle_blockers,
    recommendations,
    shutdown_steps,
    startup_steps,
)
from homelab_autoscaler.lifecycle.jobs.command import build_power_probe_command
from homelab_autoscaler.lifecycle.probes import NO_LOAD_PROBE_PREFIX, NO_LOGINS_PROBE_PREFIX
from homelab_autoscaler.lifecycle.rules.conditions import unanswered_wake
from homelab_autoscaler.power.result import USE_ANSWERS, Activity
from homelab_autoscaler.runtime import MergePatch, get_or_none
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.freeze import find_active_freeze
from homelab_autoscaler.slot.job_identity import is_requested_by, job_slot_name
from homelab_autoscaler.slot.power_test import (
    MAX_POWER_CYCLE_TEST_DURATION,
    PowerTest,
    has_passed_test,
    is_under_test,
    needs_retest,
    passed_test_annotation,
)
from homelab_autoscaler.slot.probe_record import ProbeOutcome
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress
from homelab_autoscaler.views.operator import read_operator_status

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from homelab_autoscaler.runtime import Client, Clock
    from homelab_autoscaler.settings import Settings

_POLL_INTERVAL: Final = 1.0
_PROGRESS_INTERVAL: Final = 30.0
"""Seconds without output after which the command prints what it waits for."""
_METER_TIMEOUT: Final = 60.0
"""Seconds to wait for a power meter reading."""
_SIGNAL_EXIT_BASE: Final = 128
"""By shell convention, a process that a signal stops exits with this code plus the number of the signal."""


def clean_up_on_signals() -> None:
    """Make SIGTERM and SIGHUP exit with an exception, so that a test's `finally` blocks run."""

    def stop(signal_number: int, _frame: object) -> None:
        raise SystemExit(_SIGNAL_EXIT_BASE + signal_number)

    signal.signal(signal.SIGTERM, stop)
    if hasattr(signal, "SIGHUP"):  # Windows lacks it.
        signal.signal(signal.SIGHUP, stop)


class PowerCycleRunner:
    """One power cycle test of one machine. All waits share a one-hour deadline."""

    def __init__(
        self, client: Client, clock: Clock, settings: Settings, slot: Node, echo: Callable[[str], None] = typer.echo
    ) -> None:
        self._echo = echo
        self._client = client
        self._clock = clock
        self._settings = settings
        self._slot = slot
        self._deadline = clock.now() + MAX_POWER_CYCLE_TEST_DURATION
        self._printed: set[str] = set()  # Steps and conditions.
        self._printed_at = clock.monotonic()
        self._watts: dict[str, float] = {}  # Meter readings by their field in `spec.watts`.

    def run(self, *, confirmed: bool, confirm: Callable[[str], bool] = lambda _: False) -> None:
        """Run the test and print its progress and recommendations.

        Args:
            confirmed: The user can reach the power button. Required if no claim is known to have booted the
                machine, because it might not power on again.
            confirm: Asks the user whether to end the logins that its question names.

        Raises:
            CommandError: The machine cannot be tested now, did not boot, or did not power off.
        """
        self._check_preconditions(confirmed=confirmed)
        self._check_access()
        ignores_logins = self._confirm_logins(confirm)
        if not self._read_slot_state().observation.is_running:
            self._check_stays_off()
        slot_state = self._check_preconditions(confirmed=confirmed)  # The probe took a while.
        self._print_node_retention()
        was_running = slot_state.observation.is_running
        test = PowerTest(
            self._deadline, was_running=was_running, started_by=socket.gethostname(), ignores_logins=ignores_logins
        )
        must_boot_again = was_running
        try:
            if was_running and _live_claim(slot_state) is None:  # The shutdown is then reported on this claim.
                self._annotate_slot(replace(test, boots=True))
                self._wait_for("the machine is ready", self._find_ready_claim)
            if was_running:
                self._power_off(test)
            self._annotate_slot(replace(test, boots=True))
            passed = passed_test_annotation(self._slot)  # A later change of the settings is not tested.
            claim = self._wait_for("the operator starts the machine", self._find_claim)
            boot_steps = self._wait_until_ready(claim)
            must_boot_again = False
            self._print_node_retention()  # The boot may have revealed local storage.
            if not was_running:
                self._power_off(test)
            self._patch_annotations(passed)
        finally:
            # After an expired test, the operator boots the machine and then removes the annotation.
            self._annotate_slot(replace(test, until=self._clock.now()) if must_boot_again else None)
        boot_timeout = claim.spec.max_node_provision_time or timedelta(seconds=self._settings.boot_budget)
        self._print(f"The power test of {self._slot.name} passed.")
        if self._slot.spec.depends_on:  # The timeout does not include the wait for a host.
            boot_steps = [replace(step, seconds=step.seconds - boot_steps[0].seconds) for step in boot_steps]
        for line in recommendations(boot_steps, boot_timeout, self._watts):
            self._print(line)

    def _power_off(self, test: PowerTest) -> None:
        claim = _live_claim(self._read_slot_state())
        if claim is None:
            raise CommandError(f"the claim of {self._slot.name} has ended during the test. Test it again.")
        self._annotate_slot(test)
        if self._slot.spec.has_shutdown:
            self._print(f"{'Powering' if self._slot.spec.probe else 'Draining and powering'} off {self._slot.name}.")
        self._wait_until_off(claim)

    def _check_preconditions(self, *, confirmed: bool) -> AvailabilityInput:
        """Return the slot's current state. Raise CommandError if the machine must not be tested now."""
        name, slot_state = self._slot.name, self._read_slot_state()
        if reason := self._blocking_reason(slot_state):
            raise CommandError(f"cannot test {name} now: {reason}")
        if not confirmed and not _has_booted_on_request(slot_state):
            raise CommandError(
                f"remote power-on has not been tested for {name}. Make sure that you can reach its power button, then "
                "run the command again with --yes."
            )
        return slot_state

    def _check_access(self) -> None:
        """Raise CommandError if a probe shows that power control does not work, before the node is drained."""
        if self._slot.spec.power is None:
            return
        self._print(f"Checking power control of {self._slot.name}.")
        result = probe_devices(self._client, self._clock, [self._slot])[self._slot.name]
        if result.outcome is ProbeOutcome.FAILED:
            raise CommandError(f"the test of {self._slot.name} was not started: {result.message}")

    def _confirm_logins(self, confirm: Callable[[str], bool]) -> bool:
        """Return whether the user has agreed to end logins. Raise CommandError if any other use prevents the test."""
        name, state = self._slot.name, self._read_slot_state()
        responds = not state.node.status_unknown if state.node else state.observation.is_running
        if self._slot.spec.activity_check is None or not responds:
            return False
        self._print(f"Checking whether {name} is in use.")
        use = self._find_use(NO_LOAD_PROBE_PREFIX)
        if not use:
            return False
        if other_use := self._find_use(NO_LOGINS_PROBE_PREFIX):
            raise CommandError(f"cannot test {name} now, because it is in use: {other_use}. Try again later.")
        if not confirm(f"{name} is in use: {use}. The test ends all logins, and unsaved work is lost. Continue?"):
            raise CommandError(
                f"the test of {name} was not started. Log out first. Without a terminal, --yes confirms."
            )
        return True

    def _find_use(self, request_prefix: str) -> str:
        """Return what uses the machine, or "" if it is idle. Raise CommandError if its activity check fails."""
        name = self._slot.name
        result = probe_devices(self._client, self._clock, [self._slot], request_prefix=request_prefix)[name]
        if result.activity not in {Activity.IDLE, *USE_ANSWERS}:
            raise CommandError(f"the test of {name} was not started. Its activity check failed: {result.message}")
        return result.message if result.activity in USE_ANSWERS else ""

    def _blocking_reason(self, slot_state: AvailabilityInput) -> str:
        """Return the first reason why the machine cannot be tested now, or "" if there is none."""
        now, operator = self._clock.now(), read_operator_status(self._client, self._clock)
        if operator.is_down:
            return operator.warning
        group = get_or_none(self._client, Group, self._slot.group, self._slot.namespace)
        closed_schedule = find_closed_schedule(self._client, self._slot, now)
        if closed_schedule:
            return closed_schedule.message
        active_freeze = find_active_freeze(group, now)
        if active_freeze:
            return active_freeze.message
        return next(power_cycle_blockers(self._client, slot_state, now, self._settings), "")

    def _annotate_slot(self, test: PowerTest | None) -> None:
        self._patch_annotations({PowerTest.annotation: test.serialize() if test else None})

    def _patch_annotations(self, annotations: Mapping[str, str | None]) -> None:
        patch = MergePatch({"metadata": {"annotations": annotations}})
        self._slot = self._client.patch(Node, self._slot.name, self._slot.namespace, patch)

    def _wait_until_ready(self, claim: NodeClaim) -> list[PowerCycleStep]:
        """Wait until the claim is ready, and return the steps of the boot with their times."""
        self._print(f"Powering on {self._slot.name} (claim {claim.name}).")
        if StoredRequests.read(self._slot).untested or needs_retest(self._slot):
            self._print("If it stays off, press Ctrl-C before you press its power button, or the test passes wrongly.")

        def poll_ready() -> list[PowerCycleStep]:
            slot_state = self._read_slot_state()
            current = _current_claim(slot_state, claim)
            if current is None or current.deleting:
                raise CommandError(f"the test was aborted, because claim {claim.name} was deleted.")
            steps = self._print_new_steps(startup_steps(current, slot_state.jobs, slot_state.node))
            if not current.active:
                raise CommandError(
                    f"{self._slot.name} did not power on ({current.status.reason}): {current.status.message}"
                )
            if self._slot.spec.probe and current.status.ready_at and not current.status.power_requested_at:
                raise self._came_up_error()
            self._print_new_conditions(slot_state.slot)
            if (report := unanswered_wake(slot_state.slot, current)) and report not in self._printed:
                self._printed.add(report)
                self._print(f"         {report}.")
                self._print("         The test waits in case the machine boots slowly. To stop it, press Ctrl-C.")
            return steps if current.phase is ClaimPhase.READY else []  # An empty list means "poll again".

        steps = self._wait_for(f"the {'machine' if self._slot.spec.probe else 'node'} is ready", poll_ready)
        self._measure_watts("idle")
        return steps

    def _wait_until_off(self, claim: NodeClaim) -> None:
        """Wait until the operator has removed the released claim's finalizer, which means that the machine is off."""
        if not self._slot.spec.has_shutdown:
            self._print(f"{self._slot.name} stays on, because it has no shutdown method.")
            return
        released_at = self._clock.now()

        def is_off() -> bool:
            slot_state = self._read_slot_state()
            current = _current_claim(slot_state, claim)
            if error := self._shutdown_error(slot_state, claim):
                raise CommandError(
                    f"the shutdown Job of {self._slot.name} failed: {error}\nThe operator retries the shutdown. To "
                    f"follow it, run `homelab-autoscaler explain {self._slot.name}`."
                )
            self._print_new_conditions(slot_state.slot)
            confirmed_off = current is None or not current.committed
            has_restarted = slot_state.observation.is_running and not self._slot.spec.probe
            if confirmed_off and not has_restarted and not Boot.read(slot_state.slot).command.may_take_effect:
                problem = slot_state.observation.unusable_reason or "its claim ended early"
                raise CommandError(f"{self._slot.name} got no power-off command, because {problem}. Test it again.")
            off_at = self._clock.now() if confirmed_off else None
            self._print_new_steps(shutdown_steps(claim, slot_state.jobs, released_at, off_at))
            return confirmed_off

        self._wait_for("the machine is off", is_off)
        self._check_stays_off()
        self._measure_watts("standby")

    def _check_stays_off(self) -> None:
        """Raise CommandError unless the probe of a standalone machine fails for longer than a reboot takes."""
        wait = self._settings.power_off_wait

        def has_stayed_off() -> bool:
            observation = self._read_slot_state().observation
            if observation.is_running:
                raise self._came_up_error()
            return observation.since is not None and (self._clock.now() - observation.since).total_seconds() >= wait

        if self._slot.spec.probe:
            self._wait_for(f"the machine has stayed off for {wait:.0f}s, so it does not wake by itself", has_stayed_off)

    def _came_up_error(self) -> CommandError:
        return CommandError(
            f"{self._slot.name} responds again without a power-on command, so it was not off or did not stay off. "
            "Check its shutdown, its other wake sources and the network."
        )

    def _shutdown_error(self, slot_state: AvailabilityInput, claim: NodeClaim) -> str:
        """Return why a shutdown Job of the claim failed, or "" if none did or the operator has not reported it yet."""
        if not any(job.failed and is_requested_by(job, claim.uid) for job in slot_state.jobs):
            return ""
        record = ShutdownProgress.read(slot_state.slot)
        return Boot.read(slot_state.slot).command.error if record.claim_uid == claim.uid else ""

    def _measure_watts(self, watts_field: str) -> None:
        """Read the machine's power meter, if it has one, to recommend a value for the slot's `spec.watts.<field>`."""
        if build_power_probe_command(self._slot, image="") is not None:
            result = probe_devices(self._client, self._clock, [self._slot], _METER_TIMEOUT)[self._slot.name]
            if result.watts is not None:
                self._watts[watts_field] = result.watts

    def _wait_for[T](self, description: str, poll: Callable[[], T | None]) -> T:
        """Call `poll` until it returns a truthy value, and return that value.

        Raises:
            CommandError: The owner reclaimed the machine, or the deadline passed before `description` came true.
        """
        while not (result := poll()):
            name = self._slot.name
            if get_or_none(self._client, NodeReclaim, name, self._slot.namespace):
                raise CommandError(f"the test was aborted, because {name} was reclaimed.")
            if self._clock.now() >= self._deadline:
                raise CommandError(f"timed out waiting until {description}. Run `homelab-autoscaler explain {name}`.")
            if self._clock.monotonic() >= self._printed_at + _PROGRESS_INTERVAL:
                self._print(f"         Still waiting until {description}.")
            self._clock.sleep(_POLL_INTERVAL)
        return result

    def _print_new_steps(self, steps: list[PowerCycleStep]) -> list[PowerCycleStep]:
        """Print the steps that have not been printed yet, and return `steps`."""
        for step in steps:
            if step.title not in self._printed:
                self._printed.add(step.title)
                self._print(f"{step.seconds:6.0f}s  {step.title}")
        return steps

    def _print_node_retention(self) -> None:
        """Print whether the power-off deletes the Node object, unless that has already been printed."""
        for condition in self._client.get(Node, self._slot.name, self._slot.namespace).status.conditions:
            if condition.type == SlotCondition.NODE_KEPT and condition.message not in self._printed:
                self._printed.add(condition.message)
                self._print(f"{condition.message[:1].upper()}{condition.message[1:]}.")

    def _print_new_conditions(self, slot: Node) -> None:
        """Print what delays the machine, for example a blocked drain or a Job whose pod cannot start."""
        for condition in SlotCondition.abnormal(slot.status.conditions):
            key = f"{condition.type}/{condition.reason}"
            if key not in self._printed:
                self._printed.add(key)
                self._print(f"         {condition.type}: {condition.message}")

    def _print(self, line: str) -> None:
        self._printed_at = self._clock.monotonic()
        self._echo(for_terminal(line))

    def _find_ready_claim(self) -> NodeClaim | None:
        claim = self._find_claim()
        return claim if claim and claim.phase is ClaimPhase.READY else None

    def _find_claim(self) -> NodeClaim | None:
        """Return the active claim, or None while the test waits for it. Raise CommandError if it will not come."""
        state, name = self._read_slot_state(), self._slot.name
        last, earlier = state.slot.status.last_claim, self._slot.status.last_claim
        if not is_under_test(state.slot):
            raise CommandError(f"the test was aborted. Run `homelab-autoscaler explain {name}`.")
        if last and last.uid != (earlier and earlier.uid) and is_failure(last.phase, last.reason):
            raise CommandError(f"{name} did not power on ({last.reason}). Run `homelab-autoscaler explain {name}`.")
        self._print_new_conditions(state.slot)
        return _live_claim(state)

    def _read_slot_state(self) -> AvailabilityInput:
        """Read the slot, its claims, its Jobs, its node and whether it is reclaimed from the API server."""
        name, namespace = self._slot.name, self._slot.namespace
        # Read the claims first, so that the other objects are at least as recent as the claims.
        claims = list(list_claims_for_slots(self._client, namespace, {name}))
        return AvailabilityInput(
            self._client.get(Node, name, namespace),
            claims,
            [job for job in self._client.list(Job, namespace).items if job_slot_name(job) == name],
            get_or_none(self._client, CoreNode, self._slot.spec.kubernetes_node_name, namespace=None),
            reclaimed=get_or_none(self._client, NodeReclaim, name, namespace) is not None,
        )


def _live_claim(slot_state: AvailabilityInput) -> NodeClaim | None:
    return next((claim for claim in slot_state.claims if claim.wants_machine), None)


def _current_claim(slot_state: AvailabilityInput, claim: NodeClaim) -> NodeClaim | None:
    return next((current for current in slot_state.claims if current.uid == claim.uid), None)


def _has_booted_on_request(slot_state: AvailabilityInput) -> bool:
    """Return whether the current or last claim booted the machine. Adopting a running machine does not count."""
    if has_passed_test(slot_state.slot):
        return True
    if StoredRequests.read(slot_state.slot).untested or needs_retest(slot_state.slot):
        return False
    if any(claim.status.power_requested_at and claim.status.ready_at for claim in slot_state.claims):
        return True
    last_claim = slot_state.slot.status.last_claim
    if last_claim is None or not last_claim.reached_ready or last_claim.reason is Reason.SUPERSEDED:
        return False
    return last_claim.call not in {ADOPTION.call, MANUAL_POWER_ON.call}
