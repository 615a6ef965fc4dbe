"""The HTML form of each action, and the handler that its submissions and the menus' buttons post to."""

import asyncio
from datetime import timedelta
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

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

    from homelab_autoscaler.web.controls.runner import ActionCall, ActionRunner

_SUGGESTED_DURATION: Final = timedelta(hours=2)


async def show_form(runner: ActionRunner, call: ActionCall, request: web.Request) -> Page:
    """Return the page that asks for the action's fields, and for confirmation. Raises RequestError."""
    return await asyncio.to_thread(_form_page, runner, call, request, {}, None)


async def submit_form(runner: ActionRunner, call: ActionCall, request: web.Request) -> Page | web.Response:
    """Perform the action and redirect to its result. Show the form again if a value is invalid.

    Raises:
        RequestError: The user may not use the action, or its object does not exist.
    """
    sent = {key: str(value) for key, value in (*request.query.items(), *(await request.post()).items())}
    try:
        outcome = await asyncio.to_thread(runner.perform, call, _request_body(sent))
        notice = Notice(" ".join(map(sentence, outcome.messages)), " ".join(map(sentence, outcome.warnings)))
    except RequestError as error:
        if error.status is HTTPStatus.UNPROCESSABLE_ENTITY:
            return await asyncio.to_thread(_form_page, runner, call, request, sent, error)
        if error.status is not HTTPStatus.CONFLICT:
            raise
        notice = Notice(str(error), is_error=True)
    return await redirect_with_notice(request, _back_url(call, request), notice)


def _request_body(sent: dict[str, str]) -> dict[str, object]:
    """Convert form values to the body of a JSON request."""
    body: dict[str, object] = {key: value for key, value in sent.items() if key not in {"csrf_token", "back"}}
    body.setdefault("revision", "")  # Unlike a program, a form must always say which state it showed.
    if body.pop("no_end", None) or "for" in body:  # These buttons replace the field, which always has a value.
        body.pop("until", None)
    return body


def _back_url(call: ActionCall, request: web.Request) -> str:
    back = request.query.get("back")
    return machine_url(call.namespace, back) if back else DASHBOARD


def _form_page(
    runner: ActionRunner, call: ActionCall, request: web.Request, sent: dict[str, str], error: RequestError | None
) -> Page:
    preview = runner.preview(call)
    target, control = preview.target, call.control
    zone = sent["timeZone"] if sent.get("timeZone") in zone_names() else target.zone
    query = {"revision": target.revision, "back": request.query.get("back", "")}
    form = {
        "url": action_url(control, call.namespace, call.name, query),
        "cancel_url": _back_url(call, request),
        "has_optional_end": control.body is ModeBody,
        "fields": control.body.field_names(),
        "sent": sent,
        "zone": zone,
        "suggested_end": (target.at + _SUGGESTED_DURATION).astimezone(zone_or_utc(zone)),
        "max_reason_length": MAX_REASON_LENGTH,
        "error": str(error or ""),
        "invalid_field": error and error.field,
    }
    status = HTTPStatus.UNPROCESSABLE_ENTITY if error else HTTPStatus.OK
    title = f"{'Error: ' if error else ''}{preview.offer.label}: {call.name}"
    return Page(title, render("action", "page", preview, form, csrf_field(request)).encode(), status)
