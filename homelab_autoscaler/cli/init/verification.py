"""The last steps of `init`: test access to the machines' devices, and offer their power tests."""

from collections import Counter
from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.init.machine import driver_steps_of
from homelab_autoscaler.cli.init.ssh_limit import SSH_PORT
from homelab_autoscaler.cli.power_probe import probe_devices
from homelab_autoscaler.cli.power_test import PowerCycleRunner
from homelab_autoscaler.cli.program import as_invoked
from homelab_autoscaler.cli.settings_flags import read_settings
from homelab_autoscaler.doctor.devices import CHECK_OUTCOMES
from homelab_autoscaler.slot.power_test import has_passed_test, needs_retest
from homelab_autoscaler.slot.probe_record import ProbeOutcome
from homelab_autoscaler.slot.requests import StoredRequests

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from homelab_autoscaler.cli.init.settings import Session


def check_access(session: Session, slots: Sequence[Node], file: Path, again: str) -> None:
    """Log in to each machine's devices from the cluster. Raise CommandError if that fails."""
    installation, terminal = session.installation, session.terminal
    while slots:
        terminal.print("\nTesting access from the cluster. This does not power anything off.")
        # The operator's logins have the same source address if this computer is a node.
        for slot in slots:
            for address, count in Counter(_ssh_addresses(slot)).items():
                session.ssh_limit.reserve(*address, count)
        results = probe_devices(installation.client, installation.clock, slots, installation.timeout)
        for name, result in results.items():
            terminal.print(f"{CHECK_OUTCOMES[result.outcome].upper()}  {name}: {as_invoked(result.message)}")
        slots = [slot for slot in slots if results[slot.name].outcome is ProbeOutcome.FAILED]
        if slots and not terminal.confirm("Test again?", default=True):
            raise CommandError(
                f"the access test failed for {', '.join(slot.name for slot in slots)}. The pool stays active. "
                f"To correct a setting, edit {file} and apply it with kubectl. To enter other "
                f"credentials, delete their Secret in namespace {installation.namespace}. Then run:\n  {again}"
            )


def _ssh_addresses(slot: Node) -> list[tuple[str, int]]:
    """Return the host and port of each SSH login of an access test."""
    logins = [step.settings for _, step in driver_steps_of(slot) if step.driver == "ssh"]
    check = slot.spec.activity_check.ssh if slot.spec.activity_check else None
    return [(login["host"], login.get("port", SSH_PORT)) for login in (*logins, check) if login]


def offer_power_tests(session: Session, slots: Sequence[Node]) -> None:
    """Test each machine for which the user agrees. Raise CommandError afterwards if a test did not pass."""
    client, clock, terminal = session.installation.client, session.installation.clock, session.terminal
    failed = []
    for slot in slots:
        steps = f"powers {slot.name}" if slot.spec.probe else f"drains {slot.name}, and powers it"
        question = (
            f"\nA power test {steps} off and on. Make sure that you can reach its power button.\nTest {slot.name} now?"
        )
        if has_passed_test(slot) or not slot.spec.has_shutdown or not terminal.confirm(question, default=False):
            continue
        try:
            runner = PowerCycleRunner(client, clock, read_settings(flag_values={}), slot, terminal.print)
            runner.run(confirmed=True, confirm=lambda text: terminal.confirm(text, default=False))
        except CommandError as error:
            terminal.print(f"FAIL  {slot.name}: {as_invoked(str(error))}")
            failed.append(slot.name)
    if failed:
        raise CommandError(f"the power test did not pass for {', '.join(failed)}. The pool stays active.")


def print_remaining_tests(session: Session, slots: Sequence[Node]) -> None:
    """Print the state and the test command of each machine that has not passed a power test."""
    client, namespace = session.installation.client, session.installation.namespace
    current = (client.get(Node, slot.name, namespace) for slot in slots)
    for slot in (slot for slot in current if not has_passed_test(slot)):
        if StoredRequests.read(slot).untested or needs_retest(slot):
            state = f"The operator keeps {slot.name} on until its power test passes"
        elif not slot.spec.has_shutdown:
            state = f"To test that {slot.name} wakes, first suspend it or shut it down"
        else:
            state = f"Warning: {slot.name} has not passed a power test, and the operator does not wait for one"
        session.terminal.print(f"\n{state}. While you can reach its power button, run:")
        print_test_commands(session, [slot])


def print_test_commands(session: Session, slots: Sequence[Node]) -> None:
    """Print the `power test` command of each machine."""
    for slot in slots:
        session.terminal.print(f"  {session.installation.command('power', 'test', slot.name, '--yes')}")
