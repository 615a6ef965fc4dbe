"""Turns the connection that a slot has stored into a request for its machine. Nothing here writes."""

from typing import TYPE_CHECKING

from homelab_autoscaler.claim.sources import CONNECTION
from homelab_autoscaler.lifecycle.rules.holds import grace_until
from homelab_autoscaler.lifecycle.rules.requests import MachineRequest
from homelab_autoscaler.lifecycle.rules.silence import boot_window
from homelab_autoscaler.slot.boot.record import Origin
from homelab_autoscaler.slot.connection_record import ConnectionRecord

if TYPE_CHECKING:
    from collections.abc import Iterator
    from datetime import datetime, timedelta

    from homelab_autoscaler.lifecycle.rules.requests import RequestInput
    from homelab_autoscaler.slot.boot import Boot
    from homelab_autoscaler.slot.connection_record import ConnectionRequest


def connection_requests(inputs: RequestInput) -> Iterator[MachineRequest]:
    """Wake the machine for the stored connection, and then keep it on for one idle timeout."""
    snapshot, request = inputs.snapshot, ConnectionRecord.read(inputs.snapshot.slot).request
    if request is None or snapshot.slot.spec.wake_on_connection is None:
        return
    window, name = boot_window(snapshot, inputs.settings), request.connection.describe()
    if is_waking(request, snapshot.boot, window, snapshot.now):
        yield MachineRequest(CONNECTION, name, is_polled=True)
    elif snapshot.is_running and has_woken(request, snapshot.boot, window) and (until := grace_until(snapshot)):
        yield MachineRequest(CONNECTION, name, until=until, wakes=False)


def is_waking(request: ConnectionRequest, boot: Boot, window: timedelta, now: datetime) -> bool:
    """Return whether the machine has not booted since the request, and its boot window has not passed."""
    return request.boot_id == boot.id and now < request.at + window


def has_woken(request: ConnectionRequest, boot: Boot, window: timedelta) -> bool:
    """Return whether the operator has caused this boot while the request was waking the machine."""
    is_in_window = boot.since is not None and boot.since <= request.at + window
    return request.boot_id != boot.id and boot.origin is Origin.OPERATOR and is_in_window
