"""The `power test` command, which tests a machine's power cycle before Cluster Autoscaler relies on it.

The test powers the machine on and off only by creating and deleting claims, so all safety checks for the machine and
its pods apply. An annotation with an expiry time reserves the slot during the test. If the command cannot finish, for
example because the user's computer suspends, the operator restores the machine's original state after an hour.
"""

from __future__ import annotations

import signal
import socket
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Final, TypeVar

import typer

from homelab_api.core import CoreNode, Job
from homelab_api.v2alpha1 import ClaimCondition, ClaimPhase, Group, Node, NodeClaim, NodeReclaim, Reason, SlotCondition
from homelab_autoscaler.actions.lookup import find_closed_schedule, get_max_provision_time
from homelab_autoscaler.claim.availability import AvailabilityInput
from homelab_autoscaler.claim.create import ClaimFactory, ClaimRequest, SlotUnavailableError
from homelab_autoscaler.claim.lookup import list_claims_for_slots
from homelab_autoscaler.claim.manual_request import find_claim_to_renew
from homelab_autoscaler.claim.sources import ADOPTION, MANUAL, SOURCES, awaits_power_test
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.power_probe import probe_devices
from homelab_autoscaler.cli.program import for_terminal
from homelab_autoscaler.doctor.power_cycle import (
    PowerCycleStep,
    power_cycle_blockers,
    recommendations,
    restorable_claim,
    runs_without_claim,
    shutdown_steps,
    startup_steps,
)
from homelab_autoscaler.lifecycle.jobs.command import build_power_probe_command
from homelab_autoscaler.lifecycle.power_status.condition import unanswered_wake
from homelab_autoscaler.lifecycle.power_status.probes import NO_LOAD_PROBE_PREFIX, NO_LOGINS_PROBE_PREFIX
from homelab_autoscaler.power.result import Activity
from homelab_autoscaler.runtime import MergePatch, get_or_none
from homelab_autoscaler.slot.freeze import find_active_freeze
from homelab_autoscaler.slot.job_identity import is_requested_by, job_slot_name
from homelab_autoscaler.slot.power_test import (
    MAX_POWER_CYCLE_TEST_DURATION,
    PowerTest,
    has_passed_test,
    is_under_test,
    passed_test_annotation,
)
from homelab_autoscaler.slot.probe_record import ProbeOutcome
from homelab_autoscaler.slot.shutdown_record import ShutdownRecord
from homelab_autoscaler.slot.standing_request import find_interrupted_claim

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime import Client, Clock
    from homelab_autoscaler.settings import Settings

T = TypeVar("T")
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
        self._claims = ClaimFactory(client, clock, settings)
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
        # There are two sequences:
        # - The machine is running: release its claim and wait until it is off. Then expire the annotation, which makes
        #   the operator re-create the claim, and measure that boot.
        # - The machine is off (`source` is None): create a claim and measure the boot. Then release the claim
        #   and wait until the machine is off.
        original_claim = restorable_claim(slot_state)
        source = original_claim.spec.request.call if original_claim else None
        source = ADOPTION.call if runs_without_claim(slot_state) else source
        request = original_claim or find_claim_to_renew(slot_state.slot, slot_state.claims)
        request = request or find_interrupted_claim(slot_state.slot, slot_state.claims)
        annotation = PowerTest(
            until=self._deadline,
            previous_claim_source=source,
            started_by=socket.gethostname(),
            untested=request is not None and awaits_power_test(request),
            ignores_logins=ignores_logins,
        )
        must_restore = source is not None or annotation.untested
        try:
            self._annotate_slot(annotation)
            claim = original_claim or self._create_claim()
            try:
                if source and not original_claim:  # Only the release of a claim orders the power-off.
                    self._wait_for("the machine is claimed", self._has_ready_claim)
                boot_steps = [] if source else self._wait_until_ready(claim)
                self._print_node_retention()  # The boot may have revealed local storage.
            finally:
                self._claims.release(claim, Reason.DELETED_BY_HAND)
                if self._slot.spec.has_shutdown:
                    action = "Powering" if self._slot.spec.probe else "Draining and powering"
                    self._print(f"{action} off {self._slot.name}.")
            self._wait_until_off(claim)
            must_restore = source is not None
        finally:
            # The operator needs an expired annotation to restore the claim, and removes it afterwards.
            self._annotate_slot(replace(annotation, until=self._clock.now()) if must_restore else None)
        if source:
            claim = self._wait_for("the operator restores the claim", self._find_claim_that_wants_machine)
            boot_steps = self._wait_until_ready(claim)
        self._record_pass(claim)
        boot_timeout = claim.spec.max_node_provision_time or timedelta(seconds=self._settings.boot_budget)
        self._print(f"The power test of {self._slot.name} passed.")
        if self._slot.spec.depends_on:  # The timeout does not include the wait for a host.
            boot_steps = [replace(step, seconds=step.seconds - boot_steps[0].seconds) for step in boot_steps]
        for line in recommendations(boot_steps, boot_timeout, self._watts):
            self._print(line)

    def _record_pass(self, claim: NodeClaim) -> None:
        """Record the result. If the claim is from `init`, the same write makes the operator adopt the machine."""
        annotations = passed_test_annotation(self._slot)
        if awaits_power_test(claim):
            annotations |= PowerTest(self._clock.now(), ADOPTION.call).to_annotation()
        patch = MergePatch({"metadata": {"annotations": annotations}})
        self._client.patch(Node, self._slot.name, self._slot.namespace, patch)

        def has_ended() -> bool:  # Until then, the next machine of the pool cannot be tested.
            state = self._read_slot_state()
            return not is_under_test(state.slot) and not any(entry.is_starting_up for entry in state.claims)

        if awaits_power_test(claim):
            self._wait_for("the claim from init has ended", has_ended)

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
        if result.activity not in {Activity.IDLE, Activity.IN_USE}:
            raise CommandError(f"the test of {name} was not started. Its activity check failed: {result.message}")
        return result.message if result.activity is Activity.IN_USE else ""

    def _blocking_reason(self, slot_state: AvailabilityInput) -> str:
        """Return the first reason why the machine cannot be tested now, or "" if there is none."""
        now = self._clock.now()
        group = get_or_none(self._client, Group, self._slot.group, self._slot.namespace)
        closed_schedule = find_closed_schedule(self._client, self._slot, now)
        if closed_schedule:
            return closed_schedule.message
        active_freeze = find_active_freeze(group, now)
        if active_freeze:
            return active_freeze.message
        return next(power_cycle_blockers(self._client, slot_state, now, self._settings), "")

    def _annotate_slot(self, annotation: PowerTest | None) -> None:
        value = annotation.serialize() if annotation else None
        patch = MergePatch({"metadata": {"annotations": {PowerTest.annotation: value}}})
        self._slot = self._client.patch(Node, self._slot.name, self._slot.namespace, patch)

    def _create_claim(self) -> NodeClaim:
        request = ClaimRequest(
            MANUAL,
            expires_at=self._deadline,
            max_node_provision_time=get_max_provision_time(self._client, self._slot),
        )
        try:
            return self._claims.create(self._slot, request, read_at=None)
        except SlotUnavailableError as error:
            raise CommandError(str(error)) from error

    def _wait_until_ready(self, claim: NodeClaim) -> list[PowerCycleStep]:
        """Wait until the claim is ready, and return the steps of the boot with their times."""
        self._print(f"Powering on {self._slot.name} (claim {claim.name}).")
        if awaits_power_test(claim):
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
            self._print(f"{self._slot.name} stays on, because its slot has no shutdown.")
            return
        released_at = self._clock.now()

        def is_off() -> bool:
            slot_state = self._read_slot_state()
            current = _current_claim(slot_state, claim)
            claim_conditions = current.status.conditions if current else ()
            for condition in (*slot_state.slot.status.conditions, *claim_conditions):
                if condition.type == ClaimCondition.POWER_UNKNOWN and condition.status == "True":
                    raise CommandError(f"{self._slot.name} may still be on: {condition.message}")
            if error := self._shutdown_error(slot_state, claim):
                raise CommandError(
                    f"the shutdown Job of {self._slot.name} failed: {error}\nThe operator retries the shutdown. To "
                    f"follow it, run `homelab-autoscaler explain {self._slot.name}`."
                )
            self._print_new_conditions(slot_state.slot)
            confirmed_off = current is None or not current.committed
            record = ShutdownRecord.read(slot_state.slot)
            if confirmed_off and self._slot.spec.probe and not (record.claim_uid == claim.uid and record.maybe_sent_at):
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
            self._wait_for(f"the machine has been off for {wait:.0f}s", has_stayed_off)

    def _came_up_error(self) -> CommandError:
        return CommandError(
            f"{self._slot.name} responds again without a power-on command, so it was not off or did not stay off. "
            "Check its shutdown, its other wake sources and the network."
        )

    def _shutdown_error(self, slot_state: AvailabilityInput, claim: NodeClaim) -> str:
        """Return why a shutdown Job of the claim failed, or "" if none did or the operator has not reported it yet."""
        if not any(job.failed and is_requested_by(job, claim.uid) for job in slot_state.jobs):
            return ""
        record = ShutdownRecord.read(slot_state.slot)
        return record.last_error if record.claim_uid == claim.uid else ""

    def _measure_watts(self, watts_field: str) -> None:
        """Read the machine's power meter, if it has one, to recommend a value for the slot's `spec.watts.<field>`."""
        if build_power_probe_command(self._slot, image="") is not None:
            result = probe_devices(self._client, self._clock, [self._slot], _METER_TIMEOUT)[self._slot.name]
            if result.watts is not None:
                self._watts[watts_field] = result.watts

    def _wait_for(self, description: str, poll: Callable[[], T | None]) -> T:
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

    def _has_ready_claim(self) -> bool:
        claim = self._find_claim_that_wants_machine()
        if claim is None:
            raise CommandError(f"the test's claim has ended. Run `homelab-autoscaler explain {self._slot.name}`.")
        return claim.phase is ClaimPhase.READY

    def _find_claim_that_wants_machine(self) -> NodeClaim | None:
        return next((claim for claim in self._read_slot_state().claims if claim.wants_machine), None)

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


def _current_claim(slot_state: AvailabilityInput, claim: NodeClaim) -> NodeClaim | None:
    return next((current for current in slot_state.claims if current.uid == claim.uid), None)


def _has_booted_on_request(slot_state: AvailabilityInput) -> bool:
    """Return whether the current or last claim booted the machine. Adopting a running machine does not count."""
    if has_passed_test(slot_state.slot):
        return True
    if any(map(awaits_power_test, slot_state.claims)):
        return False
    if any(claim.status.power_requested_at and claim.status.ready_at for claim in slot_state.claims):
        return True
    last_claim = slot_state.slot.status.last_claim
    if last_claim is None or not last_claim.reached_ready or last_claim.reason is Reason.SUPERSEDED:
        return False
    return last_claim.call is None or not SOURCES[last_claim.call].machine_already_running
