"""The HTML form of each action, and the handler that its submissions and the menus' buttons post to."""

import asyncio
from contextlib import suppress
from datetime import timedelta
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_autoscaler.util.time_zones import zone_names, zone_or_utc
from homelab_autoscaler.views.text import sentence
from homelab_autoscaler.web.auth import csrf_field
from homelab_autoscaler.web.controls.bodies import MAX_REASON_LENGTH, ModeBody
from homelab_autoscaler.web.controls.menus import action_url
from homelab_autoscaler.web.layout import Notice, Page, redirect_with_notice
from homelab_autoscaler.web.rendering import machine_url, render
from homelab_autoscaler.web.urls import DASHBOARD
from homelab_autoscaler.web.visibility import RequestError

if TYPE_CHECKING:
    from aiohttp import web

    from homelab_autoscaler.web.controls.preview import Preview
    from homelab_autoscaler.web.controls.runner import ActionCall, ActionRunner

_SUGGESTED_DURATION: Final = timedelta(hours=2)
_MAY_SUCCEED_LATER: Final = frozenset(
    {HTTPStatus.UNPROCESSABLE_ENTITY, HTTPStatus.CONFLICT, HTTPStatus.SERVICE_UNAVAILABLE}
)


async def show_form(runner: ActionRunner, call: ActionCall, request: web.Request) -> Page:
    """Return the page that asks for the action's fields, and for confirmation. Raises RequestError."""
    return _form_page(call, request, await asyncio.to_thread(runner.preview, call), {}, None)


async def submit_form(runner: ActionRunner, call: ActionCall, request: web.Request) -> Page | web.Response:
    """Perform the action and redirect to its result. After a failure, show the form again with what was typed.

    Raises:
        RequestError: The user may not use the action, or its object does not exist.
    """
    sent = {key: str(value) for key, value in (*request.query.items(), *(await request.post()).items())}
    try:
        outcome = await asyncio.to_thread(runner.perform, call, _request_body(sent))
    except RequestError as error:
        if error.status not in _MAY_SUCCEED_LATER:
            raise
        preview = None
        if error.status is not HTTPStatus.SERVICE_UNAVAILABLE:  # The user would wait for a second timeout.
            with suppress(RequestError):
                preview = await asyncio.to_thread(runner.preview, call)
        return _form_page(call, request, preview, sent, error)
    slot_ref = outcome.written.spec.slot_ref if isinstance(outcome.written, ScheduledMachine) else None
    names = (call.name, slot_ref.name if slot_ref else None)
    text, warning = (" ".join(sentence(line, *names) for line in part) for part in (outcome.messages, outcome.warnings))
    return await redirect_with_notice(request, _back_url(call, request), Notice(text, warning))


def _request_body(sent: dict[str, str]) -> dict[str, object]:
    """Convert form values to the body of a JSON request. Of the three kinds of end, only the chosen one remains."""
    body: dict[str, object] = {key: value for key, value in sent.items() if key not in {"csrf_token", "back"}}
    body.setdefault("revision", "")  # Unlike a program, a form must always say which state it showed.
    if body.pop("no_end", None):
        unused = {"for", "until"}
    elif "for" in sent and (sent["for"].strip() or not sent.get("until")):
        unused = {"until"}  # That field has a suggested value, so a duration has precedence.
    else:
        unused = {"for"}
    return {key: value for key, value in body.items() if key not in unused}


def _back_url(call: ActionCall, request: web.Request) -> str:
    back = request.query.get("back")
    return machine_url(call.namespace, back) if back else DASHBOARD


def _form_page(
    call: ActionCall, request: web.Request, preview: Preview | None, sent: dict[str, str], error: RequestError | None
) -> Page:
    """Return the form. Without a preview, it keeps the revision that the user last saw."""
    control = call.control
    zone = preview.target.zone if preview else "UTC"
    zone = sent["timeZone"] if sent.get("timeZone") in zone_names() else zone
    query = {
        "revision": preview.revision if preview else sent.get("revision", ""),
        "back": request.query.get("back", ""),
    }
    label = (preview and preview.offer.label) or control.label
    form = {
        "call": call,
        "label": label,
        "url": action_url(control, call.namespace, call.name, query),
        "cancel_url": _back_url(call, request),
        "has_optional_end": control.body is ModeBody,
        "fields": control.body.field_names(),
        "sent": sent,
        "zone": zone,
        "suggested_end": preview and (preview.target.at + _SUGGESTED_DURATION).astimezone(zone_or_utc(zone)),
        "max_reason_length": MAX_REASON_LENGTH,
        "error": str(error or ""),
        "invalid_field": error and error.field,
    }
    html = render("action", "page", preview, form, csrf_field(request)).encode()
    return Page(f"{'Error: ' if error else ''}{label}: {call.name}", html, error.status if error else HTTPStatus.OK)
