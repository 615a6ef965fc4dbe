"""Detects from the Kubernetes Node that a machine has booted or resumed. See docs/design/powered-on.md."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.phase.observation import Heartbeat
from homelab_autoscaler.slot.annotation_values import MAX_TEXT_LENGTH
from homelab_autoscaler.slot.power_on_record import PowerOnState

if TYPE_CHECKING:
    from homelab_api.core import CoreNode
    from homelab_autoscaler.lifecycle.snapshot import SlotSnapshot
    from homelab_autoscaler.slot.power_on_record import PowerOnRecord


def has_come_on(snapshot: SlotSnapshot, record: PowerOnRecord) -> bool:
    """Return whether the kubelet runs, and has started or resumed since the record's boot ID was stored.

    A suspend keeps the boot ID, so a new transition of the Ready condition to True counts too. After the operator's
    suspend, so does one to False, which a kubelet reports first if it restarts on resume.
    """
    node = snapshot.node
    if not snapshot.is_running or snapshot.is_foreign_node:
        return False
    if node is None:
        return _probe_changed_at(snapshot) != record.previous_ready_change_at
    is_suspended = record.state is PowerOnState.SHUT_DOWN and snapshot.slot.may_suspend
    statuses = ("True", "False") if is_suspended and not _announces_shutdown(node) else ("True",)
    return boot_key(node) != record.previous_boot_id or (
        record.previous_ready_change_at != ""
        and _ready_changed_at(node, *statuses) not in {"", record.previous_ready_change_at}
    )


def with_current_boot(record: PowerOnRecord, snapshot: SlotSnapshot) -> PowerOnRecord:
    """Return the record with the boot that the next power command applies to."""
    if (node := snapshot.node) is None:
        return replace(record, previous_boot_id="", previous_ready_change_at=_probe_changed_at(snapshot))
    # A kubelet that reports Ready=False may be starting, and may become Ready just before it shuts down.
    return replace(
        record, previous_boot_id=boot_key(node), previous_ready_change_at=_ready_changed_at(node, "True", "Unknown")
    )


def with_status_at_suspend(record: PowerOnRecord, node: CoreNode) -> PowerOnRecord:
    """Bring the time of the Ready condition up to date. A resume keeps the boot ID, so only this time shows it."""
    # A change to True since the power command is already the resume, so it must not replace a stored time.
    changed_at = _ready_changed_at(node, "False") or record.previous_ready_change_at
    return replace(record, previous_ready_change_at=changed_at or _ready_changed_at(node, "True", "Unknown"))


def has_booted_since(snapshot: SlotSnapshot, boot: str) -> bool:
    """Return whether the machine runs another boot than the one with this `boot_key`."""
    return boot_id_of(boot) != "" and running_boot_id(snapshot, boot) not in {"", boot_id_of(boot)}


def running_boot_id(snapshot: SlotSnapshot, earlier_boot: str) -> str:
    """Return the Node's boot ID, or "" if its status may be left over from `earlier_boot`.

    A kubelet can renew its Lease before it updates that status, and reports Ready=False when it shuts down.
    """
    node = snapshot.node
    if node is None or node.status_unknown or snapshot.is_foreign_node or not snapshot.is_running:
        return ""
    is_current = (
        snapshot.power is PowerState.ON or snapshot.heartbeat is Heartbeat.ALIVE or boot_key(node) != earlier_boot
    )
    return boot_id_of(boot_key(node)) if is_current else ""


def boot_key(node: CoreNode) -> str:
    """Return `<Node UID>/<boot ID>`, which is how a record stores a boot."""
    return f"{node.uid}/{node.status.node_info.boot_id}"[:MAX_TEXT_LENGTH]


def boot_id_of(boot: str) -> str:
    """Drop the UID from a result of `boot_key`. A kubelet that restarts after a suspend may register a new Node."""
    return boot.partition("/")[2]


def _announces_shutdown(node: CoreNode) -> bool:
    """Return whether the kubelet reports a graceful node shutdown."""
    ready = node.condition("Ready")
    return ready is not None and "node is shutting down" in ready.message


def _ready_changed_at(node: CoreNode, *statuses: str) -> str:
    ready = node.condition("Ready")
    changed_at = ready.last_transition_time if ready is not None and ready.status in statuses else None
    return format_time(changed_at) if changed_at else ""


def _probe_changed_at(snapshot: SlotSnapshot) -> str:
    """Return what identifies a boot if there is no Node."""
    since = snapshot.observation.since
    return format_time(since) if since else ""
