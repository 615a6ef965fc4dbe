"""A stand-in for KEDA's HTTP add-on."""

import asyncio
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING

import aiohttp
from aiohttp import web

from kube_sandbox.apimachinery import objects
from kube_sandbox.client import MERGE_PATCH
from kube_sandbox.net import free_port

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable

    from homelab_api.meta import JsonObject
    from kube_sandbox.client import ApiClient

COOLDOWN = 1.0
"""Seconds from the end of a request until the Deployment is scaled to zero."""


async def _forward(request: web.Request, target: str) -> web.StreamResponse:
    async with aiohttp.request(request.method, target + request.path, data=request.content) as answer:
        response = web.StreamResponse(status=answer.status)
        await response.prepare(request)
        async for data in answer.content.iter_any():
            await response.write(data)
        return response


@asynccontextmanager
async def scaler(
    api: ApiClient, deployment: str, pods: Callable[[], list[JsonObject]], target: str = ""
) -> AsyncIterator[str]:
    """Serve HTTP on loopback, one request at a time, and yield the URL.

    A request scales the Deployment at the API path `deployment` to one replica, and is held until one of `pods` is
    ready. It is then sent to the URL `target`, without a retry. Without a target, the response is that pod, because a
    simulated pod has no server.
    """

    async def scale(replicas: int, delay: float = 0.0) -> None:
        await asyncio.sleep(delay)
        await api.patch(f"{deployment}/scale", {"spec": {"replicas": replicas}}, MERGE_PATCH)

    async def hold(request: web.Request) -> web.StreamResponse:
        await scale(1)
        try:
            while True:
                for pod in pods():
                    if objects.condition_is(pod, "Ready") and not objects.is_deleting(pod):
                        return await _forward(request, target) if target else web.json_response(pod)
                await asyncio.sleep(0.05)
        finally:
            cooldowns.create_task(scale(0, COOLDOWN))

    app, port = web.Application(), free_port()
    app.router.add_route("*", "/{path:.*}", hold)
    runner = web.AppRunner(app, access_log=None, handler_cancellation=True)
    async with asyncio.TaskGroup() as cooldowns:
        await runner.setup()
        try:
            await web.TCPSite(runner, "127.0.0.1", port).start()
            yield f"http://127.0.0.1:{port}/"
        finally:
            await runner.cleanup()
