"""The context that all handlers use: the current request and the server's shared state."""

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Protocol

from kube_sandbox.apiserver.store import Change, Collection, Key, Store, StoredObject
from kube_sandbox.apiserver.writelog import Write, WriteLog

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Awaitable, Callable, Mapping

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.registry.resources import Registry, Resource
    from kube_sandbox.apiserver.request import ApiRequest, RequestTarget, User
    from kube_sandbox.clock import SandboxClock

# The namespaces that exist in every cluster.
SYSTEM_NAMESPACES = ("default", "kube-system", "kube-public", "kube-node-lease")


@dataclass(slots=True)
class ApiCall:
    """An authenticated and authorized request for a resource.

    Attributes:
        target: The parsed URL path, with the namespace, name and subresource.
        verb: The API verb: get, list, watch, create, update, patch, delete or deletecollection.
        warnings: The messages to return as Warning headers.
    """

    request: ApiRequest
    user: User
    resource: Resource
    target: RequestTarget
    verb: str
    warnings: list[str] = field(default_factory=list)

    @property
    def key(self) -> Key:
        """The storage key of the object named in the request."""
        return Key(self.target.namespace or "", self.target.name)

    @property
    def agent(self) -> str:
        """The client's User-Agent up to the first slash. It is also the default field manager."""
        user_agent = self.request.headers.get("user-agent", "")
        return user_agent.partition("/")[0][:128] or "unknown"

    def warn(self, text: str) -> None:
        """Add a warning unless it is already present."""
        if text not in self.warnings:
            self.warnings.append(text)


class AdmissionPlugin(Protocol):
    """A validating admission plugin. It runs after defaulting and validation and before the write is stored."""

    def handles(self, call: ApiCall, operation: str, subresource: str) -> bool:
        """Return whether the plugin may need to review the request. This check must be cheap."""
        ...

    async def review(
        self,
        call: ApiCall,
        operation: str,
        new: JsonObject | None,
        old: JsonObject | None,
        options: JsonObject,
        *,
        name: str,
        dry_run: bool,
    ) -> None:
        """Review a request and raise `ApiStatusError` to deny it.

        Args:
            call: The request.
            operation: CREATE, UPDATE, DELETE or CONNECT.
            new: The object as it would be stored. None for DELETE, and the connection options for CONNECT.
            old: The stored object, or None for CREATE and CONNECT.
            options: The `options` of the AdmissionReview, for example a CreateOptions object.
            name: The object's name. On create, the URL does not contain it.
            dry_run: Whether the write will not be stored.
        """
        ...


type LogProvider = Callable[[JsonObject, str, Mapping[str, str]], Awaitable[AsyncIterator[bytes]]]
"""Takes a Pod, a container name and the query parameters of a log request, and returns the log stream."""


@dataclass(slots=True)
class ServerState:
    """The state that the handlers of one API server share.

    Attributes:
        writes: The log of committed writes, which tests inspect.
        admission: The validating admission chain.
        log_provider: The source of container logs. None until `set_log_provider` of the server is called.
    """

    store: Store
    registry: Registry
    clock: SandboxClock
    writes: WriteLog
    admission: AdmissionPlugin
    log_provider: LogProvider | None = None

    def timestamp(self) -> str:
        """Return the current time as a Kubernetes timestamp: UTC with whole seconds."""
        return self.clock.now().strftime("%Y-%m-%dT%H:%M:%SZ")

    def collection(self, resource: Resource) -> Collection:
        """Return the collection that stores a resource."""
        return self.store.collection(resource.collection)

    def load(self, resource: Resource, stored: StoredObject) -> JsonObject:
        """Parse a stored object and convert it to the API version of `resource`."""
        body = stored.load()
        return resource.from_storage(body) if resource.from_storage else body

    def put(self, call: ApiCall, key: Key, body: JsonObject) -> JsonObject:
        """Commit and log an object given in the served version. Return it with its new resourceVersion."""
        resource = call.resource
        stored_form = resource.to_storage(body) if resource.to_storage else body
        change = self.store.put(resource.collection, key, stored_form)
        body["metadata"]["resourceVersion"] = stored_form["metadata"]["resourceVersion"]
        self._record_write(call, change, key)
        return body

    def remove(self, call: ApiCall, key: Key, last: JsonObject | None = None) -> JsonObject:
        """Commit and log a deletion and return the object's final state.

        Pass `last` if that state differs from the stored one, as when an update removes the last finalizer.
        """
        resource = call.resource
        if last is not None and resource.to_storage:
            last = resource.to_storage(last)
        change = self.store.delete(resource.collection, key, last)
        self._record_write(call, change, key)
        return self.load(resource, change.stored)

    def _record_write(self, call: ApiCall, change: Change, key: Key) -> None:
        self.writes.add(
            Write(
                revision=change.revision,
                time=self.clock.now(),
                user=call.user.name,
                agent=call.agent,
                verb=call.verb,
                method=call.request.method,
                group=call.resource.group,
                resource=call.resource.plural,
                subresource=call.target.subresource,
                key=key,
                change=change,
            )
        )
