"""Connects the URLs of the pages and of the JSON API to the code that builds their responses."""

import asyncio
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Final

from aiohttp import web

from homelab_autoscaler.schedule.evaluation import ScheduleStateCache
from homelab_autoscaler.views.base import JsonView
from homelab_autoscaler.views.detail import MachineDetailReader
from homelab_autoscaler.web.api import Error, JsonApi, encode
from homelab_autoscaler.web.auth import current_user
from homelab_autoscaler.web.controls.forms import show_form, submit_form
from homelab_autoscaler.web.controls.json_api import post_action, preview_action
from homelab_autoscaler.web.controls.runner import ActionCall, ActionRunner
from homelab_autoscaler.web.controls.table import CONTROLS, Control
from homelab_autoscaler.web.endpoints import READ_ENDPOINTS, ReadEndpoint
from homelab_autoscaler.web.history import Histories
from homelab_autoscaler.web.layout import Page, error_page, has_notice, page_response
from homelab_autoscaler.web.pages import LiveOverviews, MachinePages
from homelab_autoscaler.web.urls import API, DASHBOARD
from homelab_autoscaler.web.visibility import RequestError

if TYPE_CHECKING:
    from homelab_autoscaler.web.source import DataSource

Result = web.StreamResponse | Page | JsonView | bytes
"""What a view returns. Bytes are encoded JSON."""
View = Callable[[web.Request, Mapping[str, str]], Awaitable[Result]]
"""Takes the request and the variables of its path."""
ActionView = Callable[[ActionRunner, ActionCall, web.Request], Awaitable[Result]]

_ACTION_VIEWS: Final[tuple[tuple[str, str, ActionView], ...]] = (
    ("GET", DASHBOARD, show_form),
    ("POST", DASHBOARD, submit_form),
    ("GET", API, preview_action),
    ("POST", API, post_action),
)
_OPTIONAL_SLASH: Final = "{slash:/?}"
_PATH_VARIABLES: Final[web.RequestKey[Mapping[str, str]]] = web.RequestKey("path_variables")


class Handlers:
    """Responds to every request for a page or for the API. The arguments are those of `WebUI`."""

    def __init__(self, source: DataSource, flags: tuple[str, ...]) -> None:
        schedule_cache = ScheduleStateCache()
        details = MachineDetailReader(source.client, source.clock, source.settings, schedule_cache, flags)
        self._clock = source.clock
        self._overviews = LiveOverviews(source, schedule_cache)
        self._machines = MachinePages(source, details, schedule_cache)
        self._histories = Histories(source)
        self._api = JsonApi(source, details, self._histories, schedule_cache)
        self._runner = ActionRunner(source, schedule_cache)
        self._router = web.UrlDispatcher()
        for control in CONTROLS:
            for method, prefix, view in _ACTION_VIEWS:
                self._add(method, prefix + control.path, partial(self._action, control, view))
        for endpoint in READ_ENDPOINTS:
            self._add("GET", API + endpoint.path, partial(self._read, endpoint))
        self._add("GET", DASHBOARD, self._overview)
        self._add("GET", f"{DASHBOARD}/machines/{{namespace}}/{{name:.+?}}", self._machine)
        self._add("GET", f"{DASHBOARD}/history/{{namespace}}/{{name:.+?}}", self._history)
        self._add("GET", f"{DASHBOARD}/energy", self._months)
        self._router.add_get(f"{DASHBOARD}/stream{_OPTIONAL_SLASH}", self._overviews.stream, allow_head=False)

    async def handle(self, request: web.Request) -> web.StreamResponse:
        """Return the response to a request. A rejection is JSON under /api/v1, and otherwise a page."""
        match = await self._router.resolve(request)
        request[_PATH_VARIABLES] = match
        is_api = request.path.startswith(API)
        try:
            if is_api and isinstance(match.http_exception, web.HTTPNotFound):
                raise RequestError(HTTPStatus.NOT_FOUND, f"Unknown path. {API}/openapi.json lists all paths.")  # noqa: TRY301 - shares the handling below
            return await match.handler(request)
        except RequestError as error:
            if is_api:
                return _json_response(encode(Error(error=str(error))), error.status)
            return await page_response(request, error_page(error), self._clock.now())

    def _add(self, method: str, path: str, view: View) -> None:
        async def handle(request: web.Request) -> web.StreamResponse:
            result = await view(request, request[_PATH_VARIABLES])
            if isinstance(result, Page):
                return await page_response(request, result, self._clock.now())
            if isinstance(result, web.StreamResponse):
                return result
            return _json_response(result if isinstance(result, bytes) else encode(result))

        add_route = self._router.add_get if method == "GET" else self._router.add_post
        add_route(path + _OPTIONAL_SLASH, handle)

    async def _action(
        self, control: Control[Any, Any], view: ActionView, request: web.Request, path: Mapping[str, str]
    ) -> Result:
        return await view(
            self._runner, ActionCall(current_user(request), control, path["namespace"], path["name"]), request
        )

    async def _read(self, endpoint: ReadEndpoint, request: web.Request, path: Mapping[str, str]) -> bytes:
        return await asyncio.to_thread(endpoint.read, self._api, current_user(request), path)

    async def _overview(self, request: web.Request, _: Mapping[str, str]) -> Page:
        return await asyncio.to_thread(self._overviews.page, current_user(request), must_be_current=has_notice(request))

    async def _machine(self, request: web.Request, path: Mapping[str, str]) -> Page:
        return await asyncio.to_thread(self._machines.page, current_user(request), path["namespace"], path["name"])

    async def _history(self, request: web.Request, path: Mapping[str, str]) -> Page:
        user, zone_name = current_user(request), request.query.get("timeZone", "")
        return await asyncio.to_thread(self._histories.machine_page, user, path["namespace"], path["name"], zone_name)

    async def _months(self, request: web.Request, _: Mapping[str, str]) -> Page:
        return await asyncio.to_thread(self._histories.months_page, current_user(request))


def _json_response(body: bytes, status: HTTPStatus = HTTPStatus.OK) -> web.Response:
    return web.Response(status=status, body=body, content_type="application/json")
