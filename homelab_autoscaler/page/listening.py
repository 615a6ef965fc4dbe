"""Where the page listens, and what stands before its routes there."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

from aiohttp import web

from homelab_autoscaler.install.rights import PAGE_SERVICE
from homelab_autoscaler.page.access import ACCESS_CHECK, AddressRefusedError, TokenAccess, check_host
from homelab_autoscaler.runtime.http import parse_address
from homelab_autoscaler.runtime.http.server import HttpServer, compress
from homelab_autoscaler.runtime.webhook import ManagedCertificates, ManagedCertificatesOptions

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from aiohttp.typedefs import Handler

    from homelab_autoscaler.runtime import Manager

HEADERS: Final = {
    "Content-Security-Policy": (
        "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self' data:; connect-src 'self'; "
        "base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
    ),
    "Referrer-Policy": "no-referrer",
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Cache-Control": "no-store",
}
MAX_CONNECTIONS: Final = 128
"""Room for every stream, and for three times as many that load."""
_LOOPBACK: Final = ("localhost", "127.0.0.1", "::1")


@dataclass(frozen=True, slots=True)
class Protection:
    """What an address beyond loopback needs: a certificate, and who judges its requests."""

    certificates: ManagedCertificates
    access: TokenAccess


class PageServer(HttpServer):
    """Serves routes under the page's headers and rules. A Runnable that needs no manager; it listens once it is made.

    Args:
        address: `localhost:PORT` for both loopback addresses; see parse_address.
        routes: asked in turn, for requests that were let in.
        protection: None on loopback, where the Host header alone is checked.

    Raises:
        AddressRefusedError: the address is beyond loopback, and there is no protection.
        ValueError, OSError: it is no address, or taken.
    """

    name = "page"

    def __init__(self, address: str, routes: Sequence[web.RouteDef], protection: Protection | None = None) -> None:
        if protection is None and not _is_loopback(address):
            raise AddressRefusedError(f'at "{address}" others could read the page unasked: write localhost:PORT')
        app = web.Application(middlewares=[_authorize, compress, _etag])
        app[ACCESS_CHECK] = protection.access.check if protection else check_host
        app.on_response_prepare.append(_set_security_headers)
        app.add_routes(routes)
        self._protection = protection
        tls = protection.certificates.context if protection else None
        super().__init__(self.name, address, app, tls=tls, max_connections=MAX_CONNECTIONS)

    def expiry(self) -> dict[str, datetime]:
        """The end of the certificate in use, under its role; empty on loopback."""
        return self._protection.certificates.expiry() if self._protection else {}


def serve_page(
    manager: Manager, address: str, routes: Sequence[web.RouteDef], namespace: str, hosts: Sequence[str] = ()
) -> PageServer:
    """Let every replica serve the routes once its caches are filled; beyond loopback with TLS and tokens.

    Args:
        manager: not started yet.
        address: see PageServer.
        routes: see PageServer.
        namespace: the manager's own, where Service and Secret `homelab-autoscaler-page` are.
        hosts: further names or addresses for the certificate.

    Raises:
        AddressRefusedError: the address is beyond loopback, and the manager may not check tokens.
        ApiError: the API server does not answer, or refuses the certificate's Secret.
    """
    protection = None
    if not _is_loopback(address):
        access = TokenAccess(manager.client, manager.clock)
        access.check_rights()
        service = f"{PAGE_SERVICE}.{namespace}"
        names = (f"{service}.svc", f"{service}.svc.cluster.local", service, PAGE_SERVICE, *_LOOPBACK, *hosts)
        options = ManagedCertificatesOptions(namespace=namespace, secret=PAGE_SERVICE, names=names)
        certificates = ManagedCertificates(manager.client, manager.clock, options, manager.metrics)
        certificates.ensure()
        manager.add(certificates, needs_leader=False)
        protection = Protection(certificates, access)
    server = PageServer(address, routes, protection)
    manager.add(server, needs_leader=False)
    return server


def _is_loopback(address: str) -> bool:
    return parse_address(address)[0] in _LOOPBACK


async def _set_security_headers(_: web.Request, response: web.StreamResponse) -> None:
    response.headers.update(HEADERS)


@web.middleware
async def _authorize(request: web.Request, handler: Handler) -> web.StreamResponse:
    if rejection := await request.app[ACCESS_CHECK](request):
        raise rejection()
    return await handler(request)


@web.middleware
async def _etag(request: web.Request, handler: Handler) -> web.StreamResponse:
    response = await handler(request)
    if isinstance(response, web.Response) and response.status == HTTPStatus.OK and isinstance(response.body, bytes):
        tag = hashlib.sha256(response.body).hexdigest()[:24]
        if any(known.value in {tag, "*"} for known in request.if_none_match or ()):
            response = web.Response(status=HTTPStatus.NOT_MODIFIED, headers={"Vary": "Accept-Encoding"})
        response.headers["ETag"] = f'W/"{tag}"'  # Weak, because it is the same with and without gzip.
    return response
