"""The `ApiServer` class, which wires all components together, and its options."""

import asyncio
import base64
from dataclasses import dataclass
from typing import TYPE_CHECKING

from kube_sandbox.apiserver.admission.chain import AdmissionChain
from kube_sandbox.apiserver.admission.policies import PolicyAdmission
from kube_sandbox.apiserver.admission.webhooks import WebhookAdmission
from kube_sandbox.apiserver.auth.authentication import Authenticator, authenticated_user
from kube_sandbox.apiserver.auth.rbac import Authorizer
from kube_sandbox.apiserver.auth.service_account_tokens import ServiceAccountTokens
from kube_sandbox.apiserver.builtin.resources import builtin_resources
from kube_sandbox.apiserver.faults import Faults
from kube_sandbox.apiserver.handlers.context import LogProvider, ServerState
from kube_sandbox.apiserver.pipeline import Pipeline
from kube_sandbox.apiserver.registry.bootstrap import bootstrap
from kube_sandbox.apiserver.registry.crds import CrdController
from kube_sandbox.apiserver.registry.resources import Registry
from kube_sandbox.apiserver.request import ADMIN, ApiRequest, ApiResponse, User
from kube_sandbox.apiserver.store import Store
from kube_sandbox.apiserver.transport.http import HttpServer
from kube_sandbox.apiserver.transport.local import LocalClient
from kube_sandbox.apiserver.writelog import WriteLog
from kube_sandbox.clock import SandboxClock, SystemSandboxClock

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.auth.rbac import AuthorizationAttributes


@dataclass(frozen=True, slots=True)
class ApiServerOptions:
    """The configuration of an `ApiServer`.

    Attributes:
        rbac: Authorize requests with RBAC, and serve HTTPS, because kubectl sends tokens only over TLS. If False,
            every request is allowed.
    """

    rbac: bool = False


class ApiServer:
    """An embedded Kubernetes API server. Use each instance from one asyncio event loop only.

    `start()` is only needed for HTTP. A client from `local()` works without it.
    """

    def __init__(self, clock: SandboxClock | None = None, options: ApiServerOptions | None = None) -> None:
        self.options = options or ApiServerOptions()
        self.clock: SandboxClock = clock or SystemSandboxClock()
        store = Store()
        self._webhooks = WebhookAdmission(store)
        self.writes = WriteLog()
        registry = Registry()
        self._authorizer = Authorizer(store, enabled=self.options.rbac)
        admission = AdmissionChain(PolicyAdmission(store, registry, self._authorizer), self._webhooks)
        self._state = ServerState(store, registry, self.clock, self.writes, admission)
        for resource in builtin_resources():
            self._state.registry.add(resource)
        service_account_tokens = ServiceAccountTokens(self._state)
        self.authenticator = Authenticator(self._authorizer, service_account_tokens.user_for_token)
        self.faults = Faults(store)
        self._crd_controller = CrdController(self._state)
        self._crd_controller.start()
        bootstrap(self._state)
        self._pipeline = Pipeline(
            self._state, self._authorizer, self.authenticator, service_account_tokens, self.faults
        )
        self._http = HttpServer(self.handle, self.clock.now)
        self._certificate = b""  # Stays empty without TLS.
        self._admin_token = self.authenticator.issue(ADMIN) if self.options.rbac else ""

    @property
    def store(self) -> Store:
        """The underlying store, for tests that bypass the API."""
        return self._state.store

    @property
    def url(self) -> str:
        """The URL of the server, or an empty string before it is started."""
        return self._http.url

    @property
    def open_watches(self) -> int:
        """The number of open watches."""
        return self._pipeline.watch_handler.open_count

    def on_decision(self, listener: Callable[[User, AuthorizationAttributes, bool], None]) -> None:
        """Register a callback for RBAC decisions. It receives (user, attributes, allowed) on the server's loop."""
        self._authorizer.listeners.append(listener)

    def set_log_provider(self, provider: LogProvider | None) -> None:
        """Set the source of `kubectl logs` output. It receives the Pod, the container name and the URL query."""
        self._state.log_provider = provider

    async def handle(self, request: ApiRequest) -> ApiResponse:
        """Handle one request."""
        return await self._pipeline.handle(request)

    async def start(self, host: str = "127.0.0.1", port: int = 0) -> str:
        """Start listening and return the URL. Port 0 selects a free port.

        Raises:
            OSError: The address is in use or is not a local address.
        """
        if self.options.rbac:
            # Imported lazily: the cryptography package would double the startup time of a server without TLS.
            from kube_sandbox.apiserver.transport.certificates import self_signed  # noqa: PLC0415

            key_pair = self_signed(host)
            self._certificate = key_pair.certificate
            return await self._http.start(host, port, key_pair.context())
        return await self._http.start(host, port)

    async def stop(self) -> None:
        """End all watches and close sockets. A stopped server cannot be restarted."""
        self._pipeline.watch_handler.close_all()
        self.faults.clear()
        await self._http.stop()
        await self._webhooks.close()
        # Yield to the event loop so that the closed streams can finish.
        await asyncio.sleep(0)

    def local(self, user: str | User = "system:admin", groups: Iterable[str] = ()) -> LocalClient:
        """Return an in-process client that acts as a user.

        Args:
            user: A user name, or a `User` whose groups are used as given. `system:admin` has all permissions.
            groups: Additional groups if `user` is a name.
        """
        if isinstance(user, str):
            user = ADMIN if user == ADMIN.name else authenticated_user(user, groups)
        return LocalClient(self.handle, user)

    def token(self, user: str | User, groups: Iterable[str] = ()) -> str:
        """Issue a bearer token for a user. It is valid for the lifetime of the server."""
        return self.authenticator.issue(user if isinstance(user, User) else authenticated_user(user, groups))

    def kubeconfig(self, token: str | None = None, namespace: str = "default") -> JsonObject:
        """Return a kubeconfig for this server.

        Args:
            token: The bearer token to use. None selects the administrator's token.
            namespace: The default namespace of the context.
        """
        token = self._admin_token if token is None else token
        cluster: JsonObject = {"server": self.url}
        if self._certificate:
            cluster["certificate-authority-data"] = base64.b64encode(self._certificate).decode()
        return {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "sandbox", "cluster": cluster}],
            "users": [{"name": "sandbox", "user": {"token": token} if token else {}}],
            "contexts": [
                {"name": "sandbox", "context": {"cluster": "sandbox", "user": "sandbox", "namespace": namespace}}
            ],
            "current-context": "sandbox",
        }
