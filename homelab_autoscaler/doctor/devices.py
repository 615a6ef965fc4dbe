"""Checks the power devices: the results of probes, devices that slots share, meters and Wake-on-LAN MAC addresses.

Probes run as Jobs, like power operations, so they test whether a device is reachable from the cluster, not from the
user's computer.
"""

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.meta import format_time
from homelab_api.v2alpha1.node import MeterRecord
from homelab_autoscaler.doctor.finding import CheckOutcome, DoctorCheck, Finding
from homelab_autoscaler.lifecycle.jobs.command import driver_steps, meter_ids, wake_on_lan_mac
from homelab_autoscaler.lifecycle.rules import left_on
from homelab_autoscaler.phase.observation import observe_probe
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import USE_ANSWERS, Activity
from homelab_autoscaler.slot.device_certificates import expiring_certificates
from homelab_autoscaler.slot.device_conflicts import find_lost_device, index_by_device
from homelab_autoscaler.slot.machine_addresses import hosts_of_node, parse_ip
from homelab_autoscaler.slot.power_test import STARTUP_CHANGED, has_passed_test, needs_retest, power_test_advice
from homelab_autoscaler.slot.probe_record import ProbeOutcome
from homelab_autoscaler.slot.requests import StoredRequests

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.doctor.state import DoctorState

CHECK_OUTCOMES: Final = {
    ProbeOutcome.PASSED: CheckOutcome.PASS,
    ProbeOutcome.INCOMPLETE: CheckOutcome.PASS,  # The message names what was left out.
    ProbeOutcome.SKIPPED: CheckOutcome.SKIP,
    ProbeOutcome.FAILED: CheckOutcome.FAIL,
}


def check_power_control(state: DoctorState) -> Iterator[Finding]:
    """Report the probe of each slot's power drivers, and the machines that wait for a power test."""
    check = DoctorCheck.POWER_CONTROL
    if not state.slots:
        yield check.skipped("There are no machines to check.")
    elif not state.probes:
        yield check.skipped("No probes were run. They need a running operator, and --no-probe disables them.")
    for slot, result in state.probes:
        name = state.name_of(slot)
        if result.outcome is ProbeOutcome.FAILED:
            fix = f"Correct this, then run `homelab-autoscaler power status {slot.name}` to check again."
            yield check.failed(result.message, name, fix=fix)
        else:
            yield Finding(check, CHECK_OUTCOMES[result.outcome], name, result.message)
        if result.outcome is ProbeOutcome.INCOMPLETE and not has_passed_test(slot):
            command = f"homelab-autoscaler power test {slot.name}"
            yield check.skipped(f"The power command was not checked. To test it, run `{command}`.", name)
    for slot in state.slots:
        if StoredRequests.read(slot).untested or needs_retest(slot):
            cause = f", because {STARTUP_CHANGED}" if needs_retest(slot) else ""
            message = f"The machine stays on until a power test passes{cause}."
            yield check.warning(message, state.name_of(slot), fix=f"{power_test_advice(slot)}.")


def check_machine_addresses(state: DoctorState) -> Iterator[Finding]:
    """Warn if a shutdown connects to an IP address that the machine's Node does not have, unless a probe reached it."""
    nodes = {node.name: node for node in state.nodes}
    reached = {slot.uid for slot, result in state.probes if CHECK_OUTCOMES[result.outcome] is CheckOutcome.PASS}
    for slot in state.slots:
        node = nodes.get(slot.spec.kubernetes_node_name)
        last_address = slot.metadata.annotations.get(names.ANNOTATION_LAST_ADDRESS, "")
        known = {ip for host in (hosts_of_node(node) if node else {last_address}) if (ip := parse_ip(host))}
        if slot.spec.power is None or not known or (slot.uid in reached and node and not node.status_unknown):
            continue
        for step in driver_steps(slot.spec.power, PowerAction.OFF):
            if step.machine_port and (address := parse_ip(step.address)) and address not in known:
                yield DoctorCheck.POWER_CONTROL.warning(
                    f"The {step.driver} driver connects to {address}, but node {slot.spec.kubernetes_node_name} "
                    f"{'has' if node else 'last had'} the address {', '.join(sorted(map(str, known)))}.",
                    state.name_of(slot),
                    fix=f"If the address has changed, correct it in the slot's {step.driver} settings, and give the "
                    "machine a static address or a DHCP reservation.",
                )


def check_device_certificates(state: DoctorState) -> Iterator[Finding]:
    """Warn if a device's pinned certificate or CA expires soon."""
    for slot in state.slots:
        for problem, fix in expiring_certificates(slot, state.at):
            yield DoctorCheck.CERTIFICATES.warning(problem, state.name_of(slot), fix=fix)


def slots_to_ask(state: DoctorState) -> list[Node]:
    """Return the slots whose activity check can be tried, because their machines are on."""
    running = {node.name for node in state.nodes if not node.status_unknown}
    return [
        slot
        for slot in state.slots
        if slot.spec.activity_check
        and (slot.spec.kubernetes_node_name in running or observe_probe(slot.status.probe).is_running)
    ]


def check_activity(state: DoctorState) -> Iterator[Finding]:
    """Report the answers of activity checks, and the machines that need a check but have none."""
    check = DoctorCheck.ACTIVITY
    for slot, result in state.activity_probes:
        if result.activity is Activity.IDLE and result.message:
            fix = "To count that load as use, run `homelab-autoscaler init` for the machine again, and then its script."
            yield check.warning(f"The machine is idle, but {result.message}.", state.name_of(slot), fix=fix)
        elif result.activity in {Activity.IDLE, *USE_ANSWERS}:
            answer = "idle" if result.activity is Activity.IDLE else f"in use: {result.message}"
            yield check.passed(f"The machine is {answer}.", state.name_of(slot))
        elif result.activity is Activity.MEASURING:
            text = "The check works. To see whether the machine's load counts as use, run doctor again in two minutes."
            yield check.passed(text, state.name_of(slot))
        elif result.outcome is ProbeOutcome.SKIPPED:
            yield check.skipped(result.message, state.name_of(slot))
        else:
            yield check.failed(
                result.message, state.name_of(slot), fix="Correct this. Until then, the machine stays on."
            )
    for snapshot in state.snapshots():
        causes = (left_on.host_without_check, left_on.standalone_without_check, left_on.owner_without_check)
        if reason := next(filter(None, (cause(snapshot) for cause in causes)), ""):
            problem, _, fix = reason.partition(". ")
            message = f"The machine stays on, because {problem}."
            yield check.warning(message, state.name_of(snapshot.slot), fix=f"{fix}.")


def check_shared_devices(state: DoctorState) -> Iterator[Finding]:
    """Check that no two slots use the same power device."""
    check, index = DoctorCheck.SHARED_DEVICES, index_by_device(state.slots)
    problems = [
        check.failed(
            f"{conflict.path}: {conflict.device} is also used by slot {state.name_of(conflict.other)}.",
            state.name_of(slot),
            fix="A device can have only one slot. Correct or delete one of them.",
        )
        for slot in state.slots
        if (conflict := find_lost_device(slot, index))
    ]
    if any(slot.spec.power for slot in state.slots):
        yield from problems or [check.passed("No two slots use the same device. Host names are not resolved.")]


def check_power_meters(state: DoctorState) -> Iterator[Finding]:
    """Check that each meter for `idleBelowWatts` has measured its running machine. Only then are low values trusted."""
    check = DoctorCheck.POWER_METERS
    for slot in filter(meter_ids, state.slots):
        record = slot.status.meters or MeterRecord()
        if meter_ids(slot) <= set(record.verified):
            yield check.passed("The power meter has measured the running machine.", state.name_of(slot))
            continue
        since = f" since it gave a wrong reading at {format_time(record.reset_at)}" if record.reset_at else ""
        yield check.warning(
            f"The power meter has not been seen at or above idleBelowWatts{since}. Until it is, power is not removed.",
            state.name_of(slot),
            fix=f"While the machine is on, run `homelab-autoscaler power status {slot.name}`. If this warning stays, "
            "check that the device measures power, and that the machine draws more than idleBelowWatts.",
        )


def check_mac_addresses(state: DoctorState) -> Iterator[Finding]:
    """Check that each slot's Wake-on-LAN MAC address matches the one that the probe found."""
    check = DoctorCheck.MAC_ADDRESSES
    if state.mac_probes is None:
        return  # The user did not request this check.
    if not state.mac_probes:
        yield check.skipped("No machine uses Wake-on-LAN.")
    for slot, result in state.mac_probes:
        name, configured, found = state.name_of(slot), wake_on_lan_mac(slot), result.mac_address
        if not found:
            yield check.skipped(f"No MAC address was found. The machine must be running ({result.message}).", name)
        elif found == configured:
            yield check.passed(f"The machine has the MAC address {configured}.", name)
        else:
            yield check.failed(
                f"The machine has the MAC address {found}, but the slot has {configured}.",
                name,
                fix=f'Set spec.power.startup.wakeOnLan.mac to "{found}".',
            )
