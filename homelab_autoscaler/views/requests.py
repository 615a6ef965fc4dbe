"""Describes a machine's requests for users."""

from __future__ import annotations

from typing import TYPE_CHECKING

from homelab_api.conditions import sanitize_message

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import datetime

    from homelab_api.v2alpha1 import RequestStatus


def describe_request(request: RequestStatus, format_end: Callable[[datetime], str]) -> str:
    """Return who requests the machine and until when, such as `a user (alice), until Wed 04 Mar 18:00 CET`."""
    end = f"until {format_end(request.until)}" if request.until else request.end
    overruled = f" (overruled: {request.overruled_by})" if request.overruled_by else ""
    return sanitize_message(f"{request.requester}, {end}{overruled}")
