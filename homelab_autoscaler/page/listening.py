"""Where the page listens, and what stands before its routes there."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.install.rights import PAGE_SERVICE
from homelab_autoscaler.page.access import AddressRefusedError, TokenAccess, foreign_host
from homelab_autoscaler.runtime.http import HttpServer, first_of, parse_address
from homelab_autoscaler.runtime.webhook import ManagedCertificates, ManagedCertificatesOptions

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from datetime import datetime

    from homelab_autoscaler.runtime import Manager
    from homelab_autoscaler.runtime.http import Request, Response, Route, Stream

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
"""Each has a thread. Room for every stream, and for three times as many that load."""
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

    def __init__(self, address: str, routes: Sequence[Route], protection: Protection | None = None) -> None:
        if protection is None and not _is_loopback(address):
            raise AddressRefusedError(f'at "{address}" others could read the page unasked: write localhost:PORT')
        self._refusal: Route = protection.access.refusal if protection else foreign_host
        self._route = first_of(routes)
        self._protection = protection
        tls = protection.certificates.context if protection else None
        super().__init__(self.name, address, [self._answer], headers=HEADERS, tls=tls, max_connections=MAX_CONNECTIONS)

    def expiry(self) -> dict[str, datetime]:
        """The end of the certificate in use, under its role; empty on loopback."""
        return self._protection.certificates.expiry() if self._protection else {}

    def _answer(self, request: Request) -> Response | None:
        response = self._refusal(request) or self._route(request)
        if response is None or isinstance(response.body, bytes):
            return response
        return replace(response, body=_WhileAllowed(response.body, lambda: self._refusal(request) is None))


def serve_page(
    manager: Manager, address: str, routes: Sequence[Route], namespace: str, hosts: Sequence[str] = ()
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


@dataclass(frozen=True, slots=True)
class _WhileAllowed:
    """A Stream that ends with its reader's token or right."""

    stream: Stream
    allowed: Callable[[], bool]

    def on_ready(self, wake: Callable[[], None]) -> None:
        self.stream.on_ready(wake)

    def take(self) -> bytes | None:
        return self.stream.take() if self.allowed() else None

    def close(self) -> None:
        self.stream.close()
