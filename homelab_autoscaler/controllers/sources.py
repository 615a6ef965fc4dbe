"""The table of sources: one function for each way to request a machine. See `lifecycle/rules/requests.py`."""

from functools import partial
from typing import TYPE_CHECKING

from homelab_autoscaler.connections.requests import connection_requests
from homelab_autoscaler.controllers.autoscaler_requests import autoscaler_requests, busy_node_requests
from homelab_autoscaler.demand.idle import pod_requests
from homelab_autoscaler.demand.rollout.requests import rollout_requests
from homelab_autoscaler.lifecycle.rules.hosts import dependency_requests
from homelab_autoscaler.lifecycle.rules.requests import SourceRow
from homelab_autoscaler.lifecycle.rules.user_requests import (
    manual_power_on_requests,
    power_test_requests,
    retest_requests,
    stored_requests,
)
from homelab_autoscaler.maintenance.plan import maintenance_requests, upgrade_requests
from homelab_autoscaler.schedule.backend.slot import window_requests
from homelab_autoscaler.timetable.requests import timetable_requests

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_api.v2alpha1 import Group
    from homelab_autoscaler.controllers.demand.requests import PodRequests
    from homelab_autoscaler.schedule.evaluation import ScheduleStateCache


def source_table(
    schedule_states: ScheduleStateCache,
    demand: PodRequests,
    is_autoscaler_connected: Callable[[Group], bool],
) -> tuple[SourceRow, ...]:
    """Return the rows. A new claim is named after the first request."""
    return (
        SourceRow(stored_requests),
        SourceRow(power_test_requests),
        SourceRow(partial(window_requests, schedule_states)),
        SourceRow(connection_requests),
        SourceRow(timetable_requests),
        SourceRow(dependency_requests),
        SourceRow(autoscaler_requests),
        SourceRow(partial(pod_requests, demand.workloads.view)),
        SourceRow(demand.find_blocked),
        SourceRow(rollout_requests),
        SourceRow(maintenance_requests),
        SourceRow(manual_power_on_requests),
        SourceRow(retest_requests),
        SourceRow(upgrade_requests, is_last_resort=True),
        SourceRow(demand, is_last_resort=True),
        SourceRow(partial(busy_node_requests, is_autoscaler_connected), is_last_resort=True),
    )
