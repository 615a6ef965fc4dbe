"""The actions of the JSON API. The names and docstrings of the response types appear in the OpenAPI description."""

import asyncio
import json
from dataclasses import dataclass
from http import HTTPStatus
from typing import Literal

from aiohttp import web

from homelab_autoscaler.views.base import JsonView
from homelab_autoscaler.web.controls.preview import PodPreview
from homelab_autoscaler.web.controls.runner import ActionCall, ActionRunner
from homelab_autoscaler.web.visibility import RequestError


@dataclass(frozen=True, kw_only=True)
class ActionResult(JsonView):
    """An action has changed the Kubernetes objects. The operator then powers the machine on or off."""

    api_version: Literal["v1"] = "v1"
    messages: list[str]
    """What was changed."""
    warnings: list[str]
    """Why the change may not have the expected effect."""


@dataclass(frozen=True, kw_only=True)
class ActionPreview(JsonView):
    """What an action would do now."""

    api_version: Literal["v1"] = "v1"
    effect: str
    pods: PodPreview | None
    """Null if the action removes no pods in the current state."""
    revision: str
    """Send this with the action, so that the action is rejected if it would no longer do the same."""


async def preview_action(runner: ActionRunner, call: ActionCall, _: web.Request) -> ActionPreview:
    """Return what the action would do. Raises RequestError."""
    preview = await asyncio.to_thread(runner.preview, call)
    effect = f"{preview.forecast} {preview.offer.change}".strip()
    return ActionPreview(effect=effect, pods=preview.pods, revision=preview.revision)


async def post_action(runner: ActionRunner, call: ActionCall, request: web.Request) -> ActionResult:
    """Perform the action. Raises RequestError."""
    body = await request.read()
    if request.query:  # Ignoring `?for=1h` would keep a machine on forever.
        raise RequestError(HTTPStatus.BAD_REQUEST, "An action has no query parameters. Send its fields in the body.")
    try:
        values = json.loads(body or b"{}")
    except (ValueError, RecursionError) as error:
        raise RequestError(HTTPStatus.BAD_REQUEST, f"The body is not valid JSON: {error}.") from None
    outcome = await asyncio.to_thread(runner.perform, call, values)
    return ActionResult(messages=outcome.messages, warnings=outcome.warnings)
