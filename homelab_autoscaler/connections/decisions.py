"""Decides which reported connections wake a machine. All functions are pure."""

from collections import Counter
from dataclasses import replace
from datetime import timedelta
from ipaddress import IPv4Address
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.connections.messages import MAX_SERIES
from homelab_autoscaler.connections.requests import has_woken, is_waking
from homelab_autoscaler.connections.watcher.series import ECHO_WINDOW
from homelab_autoscaler.slot.connection_record import (
    ClientWake,
    Connection,
    ConnectionRequest,
    IgnoreCause,
    IgnoredConnection,
)

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence
    from datetime import datetime

    from homelab_autoscaler.connections.messages import MachineReport, Series, Target
    from homelab_autoscaler.slot.boot import Boot
    from homelab_autoscaler.slot.connection_record import ConnectionRecord

MAX_DAILY_WAKES: Final = 8
"""A client that wakes a machine more often causes a notification."""
_DAY: Final = timedelta(days=1)
_MAX_STORED_WAKES: Final = 64
_ECHO_WINDOW: Final = timedelta(seconds=ECHO_WINDOW)
_REPORT_DELAY: Final = timedelta(seconds=10)
_MOUNT_PORTS: Final = frozenset({111, 139, 445, 2049, 3260, 4420, 20048})
"""Of NFS with rpcbind and mountd, SMB, iSCSI and NVMe-oF."""


def next_record(
    record: ConnectionRecord,
    target: Target,
    report: MachineReport | None,
    boot: Boot,
    *,
    boot_window: timedelta,
    now: datetime,
    app_nodes: Collection[str] = (),
) -> ConnectionRecord:
    """Return the record after a watcher's report.

    `report` is None if no watcher is running. `app_nodes` are the addresses of the nodes on which an app runs that
    follows the machine.
    """
    record = _count_wakes(record, boot, boot_window, now)
    record = replace(record, mac=(report and report.mac) or record.mac)
    if record.since and record.boot_id != boot.id:
        record = _end_sleep(record)
    stored = record.request.connection if record.request else None
    if stored and not target.accepts(IPv4Address(stored.client), stored.port):
        record = replace(record, request=None)  # The user has changed the ports or the ignored clients.
    if report is None or not (target.is_down and report.has_taken_address and report.boot_id == boot.id):
        return replace(record, ignored=(), app_mounts=record.app_mounts if target.is_down else ())
    if record.boot_id != boot.id:
        record = _begin_sleep(record, boot, now)
    accepted = [entry for entry in report.series if target.accepts(entry.client, entry.port)]
    mounts = [entry for entry in accepted if _is_mount_of_app(entry, record, app_nodes)]
    series = [entry for entry in accepted if entry not in mounts]
    echoes = [_connection(entry) for entry in series if _is_echo(entry, record, now)]
    all_echoes = {echo.key: echo for echo in (*record.echoes, *echoes)}
    ignored = {echo: cause for echo in echoes if (cause := _why_ignored(echo, record, boot))}
    waking = [connection for connection in map(_connection, series) if connection not in ignored]
    return replace(
        record,
        echoes=tuple(all_echoes.values())[:MAX_SERIES],
        ignored=tuple(IgnoredConnection(echo, cause) for echo, cause in ignored.items()),
        app_mounts=tuple(map(_connection, mounts)),
        request=_next_request(record.request, waking, boot, boot_window, now),
    )


def after_use(record: ConnectionRecord) -> ConnectionRecord:
    """Return the record of a machine that is in use, which suggests that its last waker was no monitor.

    Some machines are in use after every boot, as in a library scan, so an echo is not forgotten twice in a row.
    """
    if record.request is None:
        return record
    waker = record.request.connection
    record = replace(record, short_sleep_echoes=_without(waker, record.short_sleep_echoes))
    was_forgotten = record.used_echo is not None and record.used_echo.key == waker.key
    if was_forgotten or not _was_woken_by_echo(record):
        return record
    return replace(record, echoes=_without(waker, record.echoes), used_echo=waker)


def _without(connection: Connection, echoes: Sequence[Connection]) -> tuple[Connection, ...]:
    return tuple(echo for echo in echoes if echo.key != connection.key)


def _was_woken_by_echo(record: ConnectionRecord) -> bool:
    request = record.request
    return request is not None and request.boot_id == record.boot_id and _is_among(request.connection, record.echoes)


def _connection(series: Series) -> Connection:
    return Connection(str(series.client), series.port, series.name)


def _begin_sleep(record: ConnectionRecord, boot: Boot, now: datetime) -> ConnectionRecord:
    """Return the record after the watcher has taken the address for the first time since this boot."""
    return replace(record, boot_id=boot.id, since=now.replace(microsecond=0), echoes=(), earlier_echoes=record.echoes)


def _end_sleep(record: ConnectionRecord) -> ConnectionRecord:
    """Return the record after the first boot since the watcher took the address.

    An echo wakes the machine before slower monitors are seen. They would take turns if such a sleep forgot them.
    """
    echoes = {echo.key: replace(echo, name="") for echo in (*record.short_sleep_echoes, *record.echoes)}
    kept = tuple(echoes.values())[-MAX_SERIES:] if _was_woken_by_echo(record) else ()
    used_echo = record.used_echo if record.used_echo and _is_among(record.used_echo, record.echoes) else None
    return replace(record, since=None, short_sleep_echoes=kept, used_echo=used_echo)


def _is_mount_of_app(series: Series, record: ConnectionRecord, app_nodes: Collection[str]) -> bool:
    """Return whether the series belongs to a following app. A watcher still reports it after the app's pod is gone."""
    is_new = series.port in _MOUNT_PORTS and str(series.client) in app_nodes
    return is_new or _is_among(_connection(series), record.app_mounts)


def _is_echo(series: Series, record: ConnectionRecord, now: datetime) -> bool:
    """Return whether the series is an echo. A watcher that has restarted takes every new series for one."""
    is_early = record.since is not None and now <= record.since + _ECHO_WINDOW + _REPORT_DELAY
    is_known = _is_among(_connection(series), (*record.echoes, *record.earlier_echoes))
    return series.is_echo and (is_early or is_known)


def _why_ignored(echo: Connection, record: ConnectionRecord, boot: Boot) -> IgnoreCause | None:
    if not boot.command.may_take_effect:
        return IgnoreCause.NOT_POWERED_OFF
    return IgnoreCause.REPEATED if _is_among(echo, (*record.earlier_echoes, *record.short_sleep_echoes)) else None


def _is_among(connection: Connection, echoes: Sequence[Connection]) -> bool:
    return any(echo.key == connection.key for echo in echoes)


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
