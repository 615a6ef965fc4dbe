"""Describes who woke a machine and which connections wake it, for `init`, `doctor`, `explain` and the web UI."""

from dataclasses import replace
from ipaddress import IPv4Address
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import find_condition, sanitize_message
from homelab_api.v2alpha1 import Reason, SlotCondition
from homelab_autoscaler.claim.sources import CONNECTION
from homelab_autoscaler.connections.targets import build_target
from homelab_autoscaler.lifecycle.rules.requests import RequestInput, SourceState, Veto, find_veto
from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.schedule.slot_schedule import SlotSchedules
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.connection_record import ConnectionRecord, IgnoreCause
from homelab_autoscaler.slot.freeze import ActiveFreeze
from homelab_autoscaler.slot.machine_addresses import hosts_of
from homelab_autoscaler.views.models import ConnectionReport, IgnoredClient

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.slot.connection_record import Connection

IGNORED_PERSON: Final = "A person behind an ignored address and port cannot wake the machine either."
IGNORED_FIX: Final = "Replace a permanent mount with an automount, or let a monitor check another port."
LISTED: Final = "IgnoreClients"
_NEXT_TIME: Final = "IgnoredNextTime"
_FOLLOWING_APP: Final = "FollowingApp"
_UNTIL_QUIET: Final = "That ends after six minutes without an attempt."
_EXPLANATIONS: Final = {
    IgnoreCause.REPEATED: (
        "is ignored, because it connected within six minutes of this power-off and of an earlier one, as a mount or "
        f"a monitor does. {_UNTIL_QUIET}"
    ),
    IgnoreCause.NOT_POWERED_OFF: (
        "is ignored, because it connected within six minutes after the machine went off without a command from the "
        f"operator. {_UNTIL_QUIET}"
    ),
    _FOLLOWING_APP: f"is ignored, because an app that follows the machine has this mount. {_UNTIL_QUIET}",
    _NEXT_TIME: "connected within six minutes of the last power-off. It will be ignored if it does so after the next.",
    LISTED: "is ignored on all ports, because it is in spec.wakeOnConnection.ignoreClients.",
}


def describe_ports(slot: Node) -> str:
    """Return the connections that wake the machine, such as `a connection to port 22, 80 or 445`, or ""."""
    if not (slot.spec.wake_on_connection and slot.spec.wake_on_connection.ports):
        return ""
    *others, last = map(str, slot.spec.wake_on_connection.ports)
    return f"a connection to port {', '.join(others)}{' or ' if others else ''}{last}"


def find_obstacle(snapshot: SlotSnapshot, settings: Settings) -> Veto | ActiveFreeze | None:
    """Return what would overrule a connection or a scheduled task now, or forbid its startup."""
    state = SourceState()
    state.schedules = SlotSchedules(ScheduleStateCache())
    on_battery = snapshot.power_cut and Veto(Reason.UPS_SHED, snapshot.power_cut.message)
    return find_veto(RequestInput(snapshot, settings, state), CONNECTION) or on_battery or snapshot.freeze


def connection_report(snapshot: SlotSnapshot, settings: Settings) -> ConnectionReport | None:
    """Return the state of the machine's `wakeOnConnection`, or None if it has none."""
    slot, spec = snapshot.slot, snapshot.slot.spec.wake_on_connection
    if spec is None:
        return None
    condition = find_condition(slot.status.conditions, SlotCondition.WAKE_ON_CONNECTION_READY)
    is_ready = condition is not None and condition.status == "True"
    if is_ready:
        blocked_by = obstacle.message if (obstacle := find_obstacle(snapshot, settings)) else ""
    else:  # The rest of the message is the fix, which is shown with the condition.
        blocked_by = condition.message.partition(". ")[0] if condition else "no watcher has reported on it yet"
    blocked_by = sanitize_message(blocked_by).rstrip(".")
    effect = f"does not wake the machine now, because {blocked_by}" if blocked_by else "wakes the machine"
    detected = tuple(_detected_clients(slot)) if is_ready else ()
    listed = (_ignored_client(entry, entry, LISTED) for entry in spec.ignore_clients)
    return ConnectionReport(
        ports=tuple(spec.ports),
        blocked_by=blocked_by or None,
        text=f"{describe_ports(slot).capitalize()} {effect}.",
        ignored_clients=(*detected, *listed),
        warning=f"{IGNORED_PERSON} {IGNORED_FIX}" if detected or spec.ignore_clients else None,
    )


def _detected_clients(slot: Node) -> Iterator[IgnoredClient]:
    record, target = ConnectionRecord.read(slot), build_target(slot)
    causes: dict[Connection, str] = {entry.connection: entry.cause for entry in record.ignored}
    causes |= dict.fromkeys(record.app_mounts, _FOLLOWING_APP)
    if record.boot_id != Boot.read(slot).id:  # The machine has booted since these echoes.
        causes = dict.fromkeys(record.echoes, _NEXT_TIME) | causes
    for connection, cause in causes.items():
        if target and target.accepts(IPv4Address(connection.client), connection.port):
            ignored = _ignored_client(connection.client, f"{connection.describe()},", cause)
            yield replace(ignored, name=connection.name or None, port=connection.port)


def _ignored_client(address: str, subject: str, cause: str) -> IgnoredClient:
    return IgnoredClient(address, None, None, str(cause), sanitize_message(f"{subject} {_EXPLANATIONS[cause]}"))


def local_name_problems(slot: Node) -> Iterator[tuple[str, str]]:
    """Yield a problem and its fix for each mDNS name of the machine. Only the machine itself answers for those."""
    for host in sorted(hosts_of(slot)):
        if host.endswith(".local") and not host.endswith(".cluster.local"):
            problem = f"The name {host} does not resolve while the machine is off, so its clients cannot wake it."
            yield sanitize_message(problem), "Let clients use the IP address, or a name from your DNS server or router."
