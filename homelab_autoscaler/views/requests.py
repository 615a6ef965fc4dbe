"""Describes a machine's requests, and what delays its power-off, for users."""

from typing import TYPE_CHECKING

from homelab_api.conditions import sanitize_message
from homelab_autoscaler.lifecycle.status.display_status import describe_request
from homelab_autoscaler.views.models import Line, RequestReport

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Node


def request_reports(slot: Node) -> tuple[RequestReport, ...]:
    """Return all requests that the operator has reported for the machine, including those that are overruled."""
    return tuple(
        RequestReport(
            source=request.source,
            requester=sanitize_message(request.requester),
            until=request.until,
            wakes=request.wakes,
            overruled_by=sanitize_message(request.overruled_by) or None,
            text=describe_request(request)
            + (request.overruled_by and f" (overruled: {sanitize_message(request.overruled_by)})")
            + ("" if request.wakes else " (keeps it on, but does not wake it)"),
        )
        for request in slot.status.requests
    )


def delay_lines(slot: Node) -> tuple[Line, ...]:
    """Return everything that delays the machine's power-off, as the operator has reported it."""
    delays = slot.status.power_off_delays
    return tuple(Line(sanitize_message(entry.reason), sanitize_message(entry.message)) for entry in delays)
