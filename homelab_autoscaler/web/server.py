"""The HTTP server of the web UI, with access control, security headers, ETags and TLS."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

from aiohttp import web

from homelab_autoscaler.install.permissions import WEB_UI_SERVICE
from homelab_autoscaler.runtime.http import parse_address
from homelab_autoscaler.runtime.http.server import HttpServer, compress
from homelab_autoscaler.runtime.webhook import ManagedCertificates, ManagedCertificatesOptions
from homelab_autoscaler.web.access import ACCESS_CHECK, TokenAccess, UnsafeAddressError, check_host

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from aiohttp.typedefs import Handler

    from homelab_autoscaler.runtime import Manager

SECURITY_HEADERS: Final = {
    "Content-Security-Policy": (
        "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self' data:; connect-src 'self'; "
        "base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    ),
    "Referrer-Policy": "no-referrer",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Cache-Control": "no-store",
}
_ETAG_LENGTH: Final = 24
_LOOPBACK: Final = ("localhost", "127.0.0.1", "::1")


@dataclass(frozen=True, slots=True)
class RemoteAccess:
    """The TLS certificate and token check that are required on an address other than loopback."""

    certificates: ManagedCertificates
    access: TokenAccess


class WebServer(HttpServer):
    """Serves the web UI. It runs in a manager, or alone for the `dashboard` command. The port is bound on construction.

    Args:
        address: `host:port`. Use `localhost:PORT` for both loopback addresses.
        routes: Handle the requests that pass the access check.
        remote_access: None on loopback, where only the Host header is checked.

    Raises:
        UnsafeAddressError: The address is not a loopback address and `remote_access` is None.
        ValueError: The address is invalid.
        OSError: The address is in use.
    """

    name = "web-ui"

    def __init__(self, address: str, routes: Sequence[web.RouteDef], remote_access: RemoteAccess | None = None) -> None:
        if remote_access is None and not _is_loopback(address):
            raise UnsafeAddressError(f'"{address}" would expose the web UI without authentication. Use localhost:PORT.')
        app = web.Application(middlewares=[_authorize, compress, _etag])
        app[ACCESS_CHECK] = remote_access.access.check if remote_access else check_host
        app.on_response_prepare.append(_set_security_headers)
        app.add_routes(routes)
        self._remote_access = remote_access
        tls = remote_access.certificates.context if remote_access else None
        super().__init__(self.name, address, app, tls=tls)

    def expiry(self) -> dict[str, datetime]:
        """Return the expiry time of each certificate in use, by role. The result is empty on loopback."""
        return self._remote_access.certificates.expiry() if self._remote_access else {}


def serve_web_ui(
    manager: Manager, address: str, routes: Sequence[web.RouteDef], namespace: str, hosts: Sequence[str] = ()
) -> WebServer:
    """Add the web UI to a manager. Every replica serves it once its caches have synced.

    On an address other than loopback, the server uses TLS and requires a bearer token.

    Args:
        manager: A manager that has not started yet.
        address: `host:port` to listen on.
        routes: The routes to serve.
        namespace: The operator's namespace, which has the Service and Secret `homelab-autoscaler-web-ui`.
        hosts: Additional DNS names or IP addresses for the certificate.

    Raises:
        UnsafeAddressError: The address is not a loopback address and the operator has no permission to review tokens.
        ApiError: The API server did not respond, or denied access to the certificate's Secret.
    """
    remote_access = None
    if not _is_loopback(address):
        access = TokenAccess(manager.client, manager.clock)
        access.check_permissions()
        service = f"{WEB_UI_SERVICE}.{namespace}"
        names = (f"{service}.svc", f"{service}.svc.cluster.local", service, WEB_UI_SERVICE, *_LOOPBACK, *hosts)
        options = ManagedCertificatesOptions(namespace=namespace, secret=WEB_UI_SERVICE, names=names)
        certificates = ManagedCertificates(manager.client, manager.clock, options, manager.metrics)
        certificates.ensure()
        manager.add(certificates, needs_leader=False)
        remote_access = RemoteAccess(certificates, access)
    server = WebServer(address, routes, remote_access)
    manager.add(server, needs_leader=False)
    return server


def _is_loopback(address: str) -> bool:
    return parse_address(address)[0] in _LOOPBACK


async def _set_security_headers(_: web.Request, response: web.StreamResponse) -> None:
    response.headers.update(SECURITY_HEADERS)


@web.middleware
async def _authorize(request: web.Request, handler: Handler) -> web.StreamResponse:
    if make_http_error := await request.app[ACCESS_CHECK](request):
        raise make_http_error()
    return await handler(request)


@web.middleware
async def _etag(request: web.Request, handler: Handler) -> web.StreamResponse:
    response = await handler(request)
    if isinstance(response, web.Response) and response.status == HTTPStatus.OK and isinstance(response.body, bytes):
        tag = hashlib.sha256(response.body).hexdigest()[:_ETAG_LENGTH]
        if any(cached.value in {tag, "*"} for cached in request.if_none_match or ()):
            response = web.Response(status=HTTPStatus.NOT_MODIFIED, headers={"Vary": "Accept-Encoding"})
        response.headers["ETag"] = f'W/"{tag}"'  # Weak, because it is the same with and without gzip.
    return response
