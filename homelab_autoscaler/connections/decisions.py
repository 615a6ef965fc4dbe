"""Decides which reported connections wake a machine. All functions are pure."""

from collections import Counter
from dataclasses import replace
from datetime import timedelta
from ipaddress import IPv4Address
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.connections.messages import MAX_SERIES
from homelab_autoscaler.connections.requests import has_woken, is_waking
from homelab_autoscaler.slot.connection_record import (
    ClientWake,
    Connection,
    ConnectionRequest,
    IgnoreCause,
    IgnoredConnection,
)

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from homelab_autoscaler.connections.messages import MachineReport, Series, Target
    from homelab_autoscaler.slot.boot import Boot
    from homelab_autoscaler.slot.connection_record import ConnectionRecord

MAX_DAILY_WAKES: Final = 8
"""A client that wakes a machine more often causes a notification."""
_DAY: Final = timedelta(days=1)
_MAX_STORED_WAKES: Final = 64


def next_record(
    record: ConnectionRecord,
    target: Target,
    report: MachineReport | None,
    boot: Boot,
    *,
    boot_window: timedelta,
    now: datetime,
) -> ConnectionRecord:
    """Return the record after a watcher's report. `report` is None if no watcher is running."""
    record = _count_wakes(record, boot, boot_window, now)
    record = replace(record, mac=(report and report.mac) or record.mac)
    stored = record.request.connection if record.request else None
    if stored and not target.accepts(IPv4Address(stored.client), stored.port):
        record = replace(record, request=None)  # The user has changed the ports or the ignored clients.
    if report is None or not (target.is_down and report.has_taken_address and report.boot_id == boot.id):
        return replace(record, ignored=())
    series = [entry for entry in report.series if target.accepts(entry.client, entry.port)]
    record = _remember_echoes(record, series, boot)
    causes = {_connection(entry): _why_ignored(entry, record, boot) for entry in series}
    ignored = tuple(IgnoredConnection(connection, cause) for connection, cause in causes.items() if cause)
    waking = [connection for connection, cause in causes.items() if cause is None]
    return replace(record, ignored=ignored, request=_next_request(record.request, waking, boot, boot_window, now))


def _connection(series: Series) -> Connection:
    return Connection(str(series.client), series.port, series.name)


def _remember_echoes(record: ConnectionRecord, series: Sequence[Series], boot: Boot) -> ConnectionRecord:
    if record.boot_id != boot.id:
        record = replace(record, boot_id=boot.id, echoes=(), earlier_echoes=record.echoes)
    echoes = {echo.key: echo for echo in (*record.echoes, *(_connection(entry) for entry in series if entry.is_echo))}
    return replace(record, echoes=tuple(echoes.values())[:MAX_SERIES])


def _why_ignored(series: Series, record: ConnectionRecord, boot: Boot) -> IgnoreCause | None:
    if not series.is_echo:
        return None
    if not boot.command.may_take_effect:
        return IgnoreCause.NOT_POWERED_OFF
    is_repeated = any(echo.key == _connection(series).key for echo in record.earlier_echoes)
    return IgnoreCause.REPEATED if is_repeated else None


def _next_request(
    stored: ConnectionRequest | None, waking: Sequence[Connection], boot: Boot, window: timedelta, now: datetime
) -> ConnectionRequest | None:
    if stored and is_waking(stored, boot, window, now):
        # A slow lookup reports the client's name later.
        named = next((entry for entry in waking if entry.key == stored.connection.key), stored.connection)
        return replace(stored, connection=named)
    return ConnectionRequest(now.replace(microsecond=0), waking[0], boot.id) if waking else stored


def _count_wakes(record: ConnectionRecord, boot: Boot, window: timedelta, now: datetime) -> ConnectionRecord:
    request, wakes = record.request, record.wakes
    if request is None or not has_woken(request, boot, window):
        return record
    if (latest := ClientWake(request.connection.client, request.at)) in wakes:
        return record
    earlier = [wake for wake in wakes if now - wake.at < _DAY]
    wakes = (*earlier, latest)[-_MAX_STORED_WAKES:]
    # A client is named again only after a whole day in which it did not wake the machine.
    frequent = set(record.frequent_clients) & {wake.client for wake in earlier}
    frequent |= {client for client, count in Counter(wake.client for wake in wakes).items() if count > MAX_DAILY_WAKES}
    return replace(record, wakes=wakes, frequent_clients=tuple(sorted(frequent)))
