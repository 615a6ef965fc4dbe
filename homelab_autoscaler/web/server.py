"""The HTTP server of the web UI, with access control, security headers, ETags and TLS."""

import hashlib
import json
from dataclasses import dataclass
from http import HTTPStatus
from typing import TYPE_CHECKING, Final

from aiohttp import web

from homelab_autoscaler.install.permissions import WEB_UI_SERVICE
from homelab_autoscaler.runtime.client.reviews import SelfSubjectReview
from homelab_autoscaler.runtime.http import parse_address
from homelab_autoscaler.runtime.http.server import HttpServer, compress
from homelab_autoscaler.runtime.webhook import ManagedCertificates, ManagedCertificatesOptions
from homelab_autoscaler.web.auth.base import Authenticator, UnsafeAddressError
from homelab_autoscaler.web.auth.csrf import MAX_BODY_BYTES
from homelab_autoscaler.web.auth.local import ReadOnlyAuth
from homelab_autoscaler.web.auth.middleware import AUTHENTICATOR, authorize
from homelab_autoscaler.web.auth.proxy import ProxyAuth, ProxyOptions
from homelab_autoscaler.web.auth.sessions import load_session_storage
from homelab_autoscaler.web.auth.sign_in import SignInAuth
from homelab_autoscaler.web.auth.tokens import ClusterAccess
from homelab_autoscaler.web.auth.user import Reviewer

if TYPE_CHECKING:
    from collections.abc import Sequence
    from datetime import datetime

    from aiohttp.typedefs import Handler

    from homelab_autoscaler.runtime import Manager

SECURITY_HEADERS: Final = {
    "Content-Security-Policy": (
        "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self' data:; connect-src 'self'; "
        "manifest-src 'self'; base-uri 'none'; form-action 'self'; frame-ancestors 'none'"
    ),
    "Referrer-Policy": "same-origin",  # With no-referrer, browsers send forms with `Origin: null`.
    "Cross-Origin-Opener-Policy": "same-origin",
    "Cross-Origin-Resource-Policy": "same-origin",
    "Cache-Control": "no-store",
}
_ETAG_LENGTH: Final = 24
_LOOPBACK: Final = ("localhost", "127.0.0.1", "::1")


@dataclass(frozen=True, slots=True)
class Exposure:
    """How the operator's web UI is reached.

    Attributes:
        namespace: The operator's namespace, which has the Service and Secret `homelab-autoscaler-web-ui`.
        plaintext: Serve HTTP, for a reverse proxy that terminates TLS.
        proxy: Set if a forward-auth proxy authenticates the users.
    """

    namespace: str
    plaintext: bool = False
    proxy: ProxyOptions | None = None


class WebServer(HttpServer):
    """Serves the web UI. It runs in a manager, or alone for the `dashboard` command. The port is bound on construction.

    Args:
        address: `host:port`. Use `localhost:PORT` for both loopback addresses.
        routes: Handle the requests that have a user.
        auth: Finds the user of each request. By default, the web UI is read-only and has no login.
        certificates: Set to serve HTTPS.

    Raises:
        UnsafeAddressError: `auth` is safe only on a loopback address, and the address is another one.
        ValueError: The address is invalid.
        OSError: The address is in use.
    """

    name = "web-ui"

    def __init__(
        self,
        address: str,
        routes: Sequence[web.RouteDef],
        auth: Authenticator | None = None,
        certificates: ManagedCertificates | None = None,
    ) -> None:
        auth = auth or ReadOnlyAuth()
        if auth.loopback_only and not _is_loopback(address):
            raise UnsafeAddressError(f'"{address}" would expose the web UI without a sign-in. Use localhost:PORT.')
        app = web.Application(middlewares=[_json_errors, authorize, compress, _etag], client_max_size=MAX_BODY_BYTES)
        app[AUTHENTICATOR] = auth
        app.on_response_prepare.append(_set_security_headers)
        app.add_routes([*auth.routes, *routes])
        self._certificates = certificates
        super().__init__(self.name, address, app, tls=certificates.context if certificates else None)

    def expiry(self) -> dict[str, datetime]:
        """Return the expiry time of each certificate in use, by role. The result is empty without TLS."""
        return self._certificates.expiry() if self._certificates else {}


def serve_web_ui(manager: Manager, address: str, routes: Sequence[web.RouteDef], exposure: Exposure) -> WebServer:
    """Add the web UI to a manager that has not started yet. Every replica serves it once its caches have synced.

    On a loopback address without a forward-auth proxy, it is read-only and has no login.

    Raises:
        UnsafeAddressError: The web UI needs a login, and the operator has no permission to review tokens.
        ApiError: The API server did not respond, or denied access to the web UI's Secret.
    """
    auth: Authenticator | None = None
    certificates = None
    if exposure.proxy or not _is_loopback(address):
        own_name = manager.client.create_json(SelfSubjectReview, {}, namespace=None).status.user_info.username
        cluster = ClusterAccess(Reviewer(manager.client, manager.clock), manager.clock, own_name)
        cluster.check_permissions()
        storage = load_session_storage(manager.client, exposure.namespace)
        proxy, namespace = exposure.proxy, exposure.namespace
        auth = ProxyAuth(cluster, storage, proxy, namespace) if proxy else SignInAuth(cluster, storage, namespace)
        certificates = None if exposure.plaintext else _add_certificates(manager, exposure)
    server = WebServer(address, routes, auth, certificates)
    manager.add(server, needs_leader=False)
    return server


def _add_certificates(manager: Manager, exposure: Exposure) -> ManagedCertificates:
    service = f"{WEB_UI_SERVICE}.{exposure.namespace}"
    names = (f"{service}.svc", f"{service}.svc.cluster.local", service, WEB_UI_SERVICE, *_LOOPBACK)
    options = ManagedCertificatesOptions(namespace=exposure.namespace, secret=WEB_UI_SERVICE, names=names)
    certificates = ManagedCertificates(manager.client, manager.clock, options, manager.metrics)
    certificates.ensure()
    manager.add(certificates, needs_leader=False)
    return certificates


def _is_loopback(address: str) -> bool:
    return parse_address(address)[0] in _LOOPBACK


async def _set_security_headers(_: web.Request, response: web.StreamResponse) -> None:
    response.headers.update(SECURITY_HEADERS)


@web.middleware
async def _json_errors(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Give the plain-text errors of the authentication and of aiohttp the format of the API's other errors."""
    try:
        return await handler(request)
    except web.HTTPError as error:
        if request.path.startswith("/api/"):
            error.text = json.dumps({"apiVersion": "v1", "error": (error.text or error.reason).strip()})
            error.content_type, error.charset = "application/json", None
        raise


@web.middleware
async def _etag(request: web.Request, handler: Handler) -> web.StreamResponse:
    response = await handler(request)
    if request.method == "POST":  # The action has been performed, so its result must not become 304 Not Modified.
        return response
    if isinstance(response, web.Response) and response.status == HTTPStatus.OK and isinstance(response.body, bytes):
        tag = hashlib.sha256(response.body).hexdigest()[:_ETAG_LENGTH]
        if any(cached.value in {tag, "*"} for cached in request.if_none_match or ()):
            response = web.Response(status=HTTPStatus.NOT_MODIFIED, headers={"Vary": "Accept-Encoding"})
        response.headers["ETag"] = f'W/"{tag}"'  # Weak, because it is the same with and without gzip.
    return response
