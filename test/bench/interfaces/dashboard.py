"""Runs the `dashboard` command with one more route, `/reset`, which empties all caches of pages and responses."""

import sys

from aiohttp import web

from homelab_autoscaler.cli.__main__ import main
from homelab_autoscaler.cli.commands import dashboard


class ResettableWebUI(dashboard.WebUI):
    def __init__(self, *arguments: object) -> None:
        super().__init__(*arguments)
        self.routes.append(web.get("/reset", self._reset))

    async def _reset(self, _: web.Request) -> web.Response:
        self._handlers = None  # The handlers own the caches.
        self._load_handlers()
        return web.Response()


if __name__ == "__main__":
    dashboard.WebUI = ResettableWebUI
    sys.exit(main())
