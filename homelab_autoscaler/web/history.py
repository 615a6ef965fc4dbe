"""The pages and API responses that show histories: a machine's boots, and the energy of each month.

Histories are not cached like the other objects, so each request reads them from the API server. A machine's page
therefore does not include its history. history.js loads it from the history page, and adds it.
"""

import contextlib
import threading
from http import HTTPStatus
from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_autoscaler.energy.accounting import pool_tariff
from homelab_autoscaler.install.lookup import APPLY_CRDS_HINT
from homelab_autoscaler.runtime import ApiError, ForbiddenError, KindNotServedError
from homelab_autoscaler.runtime.deadline import time_limit
from homelab_autoscaler.runtime.errors import DeadlineExceededError
from homelab_autoscaler.runtime.recorder.correlator import LruTable
from homelab_autoscaler.util.time_zones import zone_names, zone_or_utc
from homelab_autoscaler.views.boot_summary import boot_history
from homelab_autoscaler.views.months import monthly_energy
from homelab_autoscaler.views.recorded import HistoryReader
from homelab_autoscaler.web.day_timeline import timeline_days
from homelab_autoscaler.web.layout import Page
from homelab_autoscaler.web.rendering import render
from homelab_autoscaler.web.visibility import (
    RequestError,
    not_found,
    visible_data,
    visible_namespace,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_autoscaler.views.months import MonthlyEnergy
    from homelab_autoscaler.views.recorded import RecordedMachine
    from homelab_autoscaler.views.snapshot import PoolSnapshot
    from homelab_autoscaler.web.auth import User
    from homelab_autoscaler.web.source import DataSource

_MACHINE_TIME_LIMIT: Final = 10.0
"""Seconds allowed for reading one history."""
_MONTHS_TIME_LIMIT: Final = 120.0
_MONTHS_CACHE_SECONDS: Final = 60.0
"""The months need every history, so users who read the same namespaces share them for this time."""
_CACHED_MONTHS: Final = 4
_FORBIDDEN: Final = (
    "You may not read the history. Ask an administrator for the permission to get and list nodehistories, which the "
    "ClusterRole homelab-autoscaler-viewer has."
)


class _CachedMonths(NamedTuple):
    months: MonthlyEnergy
    expires_at: float


class Histories:
    """Reads histories for the users who may see them. It is thread-safe, and its methods raise RequestError."""

    def __init__(self, source: DataSource) -> None:
        self._source = source
        self._lock = threading.Lock()
        self._cached_months: LruTable[_CachedMonths] = LruTable(_CACHED_MONTHS)

    def machine(self, user: User, namespace: str, name: str) -> RecordedMachine:
        """Return the history of a machine, even if its slot is deleted."""
        snapshot = visible_namespace(self._source, user, namespace)
        if not user.may_read_histories(namespace):
            raise RequestError(HTTPStatus.FORBIDDEN, _FORBIDDEN)
        with self._reading(_MACHINE_TIME_LIMIT):
            reader = self._reader(snapshot, namespace)
            machine = reader.read(name) if name in reader.slots else reader.read_deleted(name)
        if machine is None:
            raise not_found("machine", namespace, name)
        return machine

    def months(self, user: User) -> MonthlyEnergy:
        """Return the months of all machines whose history the user may read."""
        data, clock = visible_data(self._source, user), self._source.clock
        data.require_access()
        used = {obj.namespace for obj in (*data.snapshot.groups, *data.snapshot.slots)}
        namespaces = tuple(filter(user.may_read_histories, sorted(used)))
        if used and not namespaces:
            raise RequestError(HTTPStatus.FORBIDDEN, _FORBIDDEN)
        with self._lock:
            cached = self._cached_months.get(namespaces)
            if cached is None or clock.monotonic() >= cached.expires_at:
                readers = (self._reader(data.snapshot, namespace) for namespace in namespaces)
                with self._reading(_MONTHS_TIME_LIMIT):
                    months = monthly_energy(machine for reader in readers for machine in reader.read_all())
                cached = _CachedMonths(months, clock.monotonic() + _MONTHS_CACHE_SECONDS)
                self._cached_months.put(namespaces, cached)
        return cached.months

    def machine_page(self, user: User, namespace: str, name: str, zone_name: str) -> Page:
        """Return the history page of a machine. Without a known time zone, it uses that of the machine's pool."""
        machine = self.machine(user, namespace, name)
        zone = zone_or_utc(zone_name if zone_name in zone_names() else pool_tariff(machine.group).time_zone)
        report = boot_history(machine)
        days = timeline_days(report, machine.at, zone)
        html = render("history", "page", report, days, zone, monthly_energy([machine]))
        return Page(f"History of {name}", html.encode())

    def months_page(self, user: User) -> Page:
        """Return the page with the savings of each month."""
        return Page("Savings by month", render("months", "page", self.months(user)).encode())

    def _reader(self, snapshot: PoolSnapshot, namespace: str) -> HistoryReader:
        slots = {slot.name: slot for slot in snapshot.slots if slot.namespace == namespace}
        groups = {group.name: group for group in snapshot.groups if group.namespace == namespace}
        return HistoryReader(self._source.client, namespace, slots, groups, snapshot.at.replace(microsecond=0))

    @contextlib.contextmanager
    def _reading(self, seconds: float) -> Iterator[None]:
        """Limit the time of the requests in the context, and turn their errors into RequestError."""
        try:
            with time_limit(self._source.clock, seconds):
                yield
        except ForbiddenError as error:  # The kubeconfig of the `dashboard` command lacks the permission.
            raise RequestError(HTTPStatus.FORBIDDEN, _FORBIDDEN) from error
        except KindNotServedError as error:
            message = f"No history is recorded, because the CRD NodeHistory is not installed. {APPLY_CRDS_HINT}"
            raise RequestError(HTTPStatus.SERVICE_UNAVAILABLE, message) from error
        except (ApiError, DeadlineExceededError) as error:
            message = f"The history could not be read from the API server ({error}). Try again later."
            raise RequestError(HTTPStatus.SERVICE_UNAVAILABLE, message) from error
