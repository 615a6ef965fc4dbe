"""A typed client that always calls the API server. For cached reads, use a `Lister`."""

from contextlib import closing
from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING, Literal

from homelab_api.meta import JsonObject, KubeObject
from homelab_autoscaler.runtime.client.decoding import MAX_BUFFERED_BYTES, UnreadableObserver, parse_document, to_model
from homelab_autoscaler.runtime.client.patch import ApplyPatch, MergePatch, Patch, merge
from homelab_autoscaler.runtime.client.request import (
    RequestCheck,
    RequestInfo,
    ResponseObserver,
    Write,
    WriteObserver,
    collection_path,
    object_path,
    with_query,
)
from homelab_autoscaler.runtime.client.reviews import ServiceAccount
from homelab_autoscaler.runtime.client.sender import RetryPolicy, Sender
from homelab_autoscaler.runtime.client.transport import DEFAULT_TIMEOUT, Transport
from homelab_autoscaler.runtime.errors import GoneError, IncompleteListError, UnreadableError

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from homelab_api.bounded_json import Envelope
    from homelab_api.core import Pod
    from homelab_autoscaler.runtime.client.config import ClientConfig
    from homelab_autoscaler.runtime.clock import Clock

Propagation = Literal["Background", "Foreground", "Orphan"]
PAGE_SIZE = 100
_SMALL_PAGE_SIZE = 4
"""The page size of `list_bounded` after a page that was too large to buffer."""
_MAX_BOUNDED_LIST_BYTES = 8 * 1024 * 1024
"""`list_bounded` requests no further page after this many bytes. Parsing them takes up to two seconds."""


@dataclass(frozen=True, slots=True)
class ObjectList[T: KubeObject]:
    """The result of a list request, which is a consistent snapshot.

    Attributes:
        items: The objects, sorted by namespace and name.
        resource_version: The version of the snapshot. A watch can start from it.
    """

    items: list[T]
    resource_version: str


class Client:
    """A thread-safe, uncached client for the API server.

    Failures raise `ApiError`. After a `TransportError`, a write may or may not have happened, so read the object
    again. Requests are retried according to `retry`, but never after the deadline of the current reconcile.

    Args:
        config: The server address and the credentials.
        clock: Used to wait between attempts.
        transport: An existing connection pool. By default, one is created from `config`.
        field_manager: The field manager of this client's writes.
        retry: The retry policy.
        timeout: The timeout of one attempt in seconds.
        write_check: Called before each write attempt. It raises to block the write, for example if leadership is lost.
    """

    def __init__(
        self,
        config: ClientConfig,
        clock: Clock,
        *,
        transport: Transport | None = None,
        field_manager: str | None = None,
        retry: RetryPolicy | None = None,
        timeout: float = DEFAULT_TIMEOUT,
        write_check: Callable[[], None] | None = None,
    ) -> None:
        self.config = config
        self._field_manager = field_manager
        self._field_manager_query = with_query("", {"fieldManager": field_manager})  # A suffix for request paths.
        self._sender = Sender(
            transport or Transport(config, clock),
            clock,
            retry=retry or RetryPolicy(),
            timeout=timeout,
            write_check=write_check,
        )
        self._write_observers: list[WriteObserver] = []
        self._unreadable_observers: list[UnreadableObserver] = []
        self._continue_tokens: dict[tuple[type[KubeObject], str], str] = {}  # Of `list_bounded`.

    @property
    def transport(self) -> Transport:
        """The connection pool. A test can replace it to inject faults."""
        return self._sender.transport

    @transport.setter
    def transport(self, transport: Transport) -> None:
        self._sender.transport = transport

    def get[T: KubeObject](self, kind: type[T], name: str, namespace: str | None = None) -> T:
        """Get one object.

        Raises:
            NotFoundError: The object does not exist.
            KindNotServedError: The API server does not serve the kind. The object may still exist.
            ApiError: The request failed for another reason.
        """
        return self._decode(kind, self.get_json(kind, name, namespace))

    def get_json(self, kind: type[KubeObject], name: str, namespace: str | None = None) -> JsonObject:
        """Like `get`, but return the object's JSON, including the fields that its model lacks."""
        request_info = RequestInfo("get", kind, namespace or "", name)
        return self._request_json(request_info, "GET", object_path(kind.resource, name, namespace))

    def list[T: KubeObject](
        self,
        kind: type[T],
        namespace: str | None = None,
        *,
        label_selector: str | None = None,
        field_selector: str | None = None,
        known: Iterable[T] = (),
    ) -> ObjectList[T]:
        """List the objects of a kind, in pages of `PAGE_SIZE`.

        If the continue token expires, the list is repeated without pagination.

        Args:
            kind: The kind to list.
            namespace: The namespace, or None for all.
            label_selector: A label selector.
            field_selector: A field selector.
            known: Objects from a cache. Those that have not changed are returned instead of being decoded again.
        """
        decoded = {(obj.uid, obj.metadata.resource_version): obj for obj in known}

        def decode(page: JsonObject) -> Iterator[T]:
            for item in page.pop("items", None) or []:
                obj = decoded.get((item["metadata"]["uid"], item["metadata"]["resourceVersion"])) if decoded else None
                obj = obj or to_model(kind, item, self._unreadable_observers)
                if obj is not None:
                    yield obj

        selectors = {"labelSelector": label_selector, "fieldSelector": field_selector}
        request_info = RequestInfo("list", kind, namespace or "")
        path = collection_path(kind.resource, namespace)
        try:
            items: list[T] = []
            version = ""
            for page in self._pages(request_info, path, selectors):
                items.extend(decode(page))
                version = page["metadata"].get("resourceVersion", "")
            return ObjectList(items, version)
        except GoneError:  # The continue token has expired.
            page = self._request_json(request_info, "GET", with_query(path, selectors))
            return ObjectList(list(decode(page)), page["metadata"].get("resourceVersion", ""))

    def iterate[T: KubeObject](self, kind: type[T], namespace: str, *, page_size: int) -> Iterator[T]:
        """Yield the objects of a kind, and keep only one page in memory. Raises GoneError if that takes minutes."""
        path = collection_path(kind.resource, namespace)
        for page in self._pages(RequestInfo("list", kind, namespace), path, {"limit": str(page_size)}):
            yield from filter(
                None, (to_model(kind, item, self._unreadable_observers) for item in page.get("items") or ())
            )

    def list_bounded[T: KubeObject](self, kind: type[T], field_selector: str, *, resume: bool = False) -> ObjectList[T]:
        """List objects in all namespaces, but read only a limited number of bytes. Use this if tenants create them.

        Args:
            kind: The kind to list.
            field_selector: A field selector.
            resume: Continue where the last call with `resume` stopped, so that repeated calls reach every object.
                After the last part, the list starts again.

        Raises:
            IncompleteListError: Only a part of the list was read.
        """
        key, tokens = (kind, field_selector), self._continue_tokens if resume else {}
        start = tokens.get(key)
        try:
            part, token = self._list_part(kind, field_selector, start)
        except GoneError:  # The continue token has expired.
            start = None
            part, token = self._list_part(kind, field_selector, start)
        tokens.pop(key, None)
        if token is not None:
            tokens[key] = token
        elif start is None:
            return part
        raise IncompleteListError(f"the {kind.resource.plural} are too large or too many to read at once", part.items)

    def _list_part[T: KubeObject](
        self, kind: type[T], field_selector: str, token: str | None
    ) -> tuple[ObjectList[T], str | None]:
        """Read pages up to `_MAX_BOUNDED_LIST_BYTES`. Return their objects, and the continue token if more remain."""
        request_info, path = RequestInfo("list", kind, ""), collection_path(kind.resource, None)
        limit, size = PAGE_SIZE, 0
        items: list[T] = []

        def measure(chunks: Iterable[bytes]) -> Iterator[bytes]:
            nonlocal size
            for chunk in chunks:
                size += len(chunk)
                yield chunk

        while True:
            target = with_query(path, {"fieldSelector": field_selector, "limit": limit, "continue": token})
            with closing(self._sender.request(request_info, "GET", target)) as reply:
                size += len(reply.body)
                if reply.rest is not None and limit > _SMALL_PAGE_SIZE:
                    limit = _SMALL_PAGE_SIZE
                    continue
                if len(reply.body) < MAX_BUFFERED_BYTES // 2:
                    limit = min(2 * limit, PAGE_SIZE)
                page = parse_document(kind, reply.body, None if reply.rest is None else measure(reply.rest), "items")
            decoded = (to_model(kind, item, self._unreadable_observers) for item in page.get("items") or [])
            items.extend(obj for obj in decoded if obj is not None)
            token = page["metadata"].get("continue") or None
            if token is None or size >= _MAX_BOUNDED_LIST_BYTES:
                return ObjectList(items, page["metadata"].get("resourceVersion", "")), token

    def _pages(self, request_info: RequestInfo, path: str, selectors: dict[str, str | None]) -> Iterator[JsonObject]:
        token: str | None = None
        while True:
            page = self._request_json(
                request_info, "GET", with_query(path, {"limit": PAGE_SIZE, **selectors, "continue": token})
            )
            yield page
            token = page.get("metadata", {}).get("continue") or None
            if token is None:
                return

    def create[T: KubeObject](self, obj: T) -> T:
        """Create an object in the namespace that its metadata specifies.

        Raises:
            AlreadyExistsError: An object with this name exists.
            InvalidError: The object failed validation. `causes` lists the fields.
            TransportError: The outcome is unknown. The request is not retried if it may have been sent.
        """
        return self.create_json(type(obj), obj.to_json(), obj.metadata.namespace)

    def create_json[T: KubeObject](
        self, kind: type[T], body: JsonObject, namespace: str | None, *, dry_run: bool = False, strict: bool = False
    ) -> T:
        """Create an object from JSON, which can contain fields that the model lacks. See `create` for errors.

        apiVersion and kind are filled in. A dry run goes through validation and admission, but stores nothing.
        With `strict`, the API server rejects unknown fields instead of dropping them.
        """
        body = {"apiVersion": kind.resource.api_version, "kind": kind.resource.kind, **body}
        name = body.get("metadata", {}).get("name", "")
        request_info = RequestInfo("create", kind, namespace or "", name, dry_run=dry_run)
        query = {
            "fieldManager": self._field_manager,
            "dryRun": "All" if dry_run else None,
            "fieldValidation": "Strict" if strict else None,
        }
        target = with_query(collection_path(kind.resource, namespace), query)
        created = self._decode(kind, self._request_json(request_info, "POST", target, body=body, repeatable=False))
        if not dry_run:
            self._notify_object_written(kind, created)
        return created

    def update[T: KubeObject](self, obj: T) -> T:
        """Replace the whole object with a PUT request.

        Fields that the model lacks are lost, so prefer `patch` unless the model is complete.

        Raises:
            ConflictError: The object's resourceVersion is out of date.
        """
        request_info = RequestInfo("update", type(obj), obj.namespace, obj.name)
        path = object_path(obj.resource, obj.name, obj.metadata.namespace)
        updated = self._decode(
            type(obj), self._request_json(request_info, "PUT", path + self._field_manager_query, body=obj.to_json())
        )
        self._notify_object_written(type(obj), updated)
        return updated

    def patch[T: KubeObject](
        self,
        kind: type[T],
        name: str,
        namespace: str | None,
        patch: Patch,
        *,
        subresource: str | None = None,
        dry_run: bool = False,
    ) -> T:
        """Patch an object and return the result. A dry run stores nothing.

        Raises:
            NotFoundError: The object does not exist. An `ApplyPatch` creates it instead.
            ConflictError: The resourceVersion in the patch is out of date, or another manager owns a field.
            PatchTestError: A `test` operation of a JSON patch failed, or the patch removes a missing field.
            InvalidError: The patched object failed validation.
        """
        path = object_path(kind.resource, name, namespace, subresource)
        target = path + self._field_manager_query
        if isinstance(patch, ApplyPatch):
            manager = patch.field_manager or self._field_manager
            if manager is None:
                raise ValueError("server-side apply needs a field manager: set one on the ApplyPatch or the Client")
            target = with_query(path, {"fieldManager": manager, "force": patch.force or None})
        if dry_run:
            target += f"{'&' if '?' in target else '?'}dryRun=All"
        body = self._request_json(
            RequestInfo("patch", kind, namespace or "", name, subresource or "", dry_run=dry_run),
            "PATCH",
            target,
            body=patch.body,
            content_type=patch.content_type,
            repeatable=patch.repeatable,
        )
        patched = self._decode(kind, body)
        if not dry_run:
            self._notify_object_written(kind, patched)
        return patched

    def patch_status[T: KubeObject](self, current: T, status: JsonObject, *, resource_version: str | None = None) -> T:
        """Merge-patch the status subresource, unless the patch would not change `current`.

        `current` may come from the cache. If it is stale, the worst case is a redundant write, or a skipped write
        that the next reconcile makes. A field that the model lacks always counts as changed.

        Args:
            current: The object as it was last read.
            status: The fields to change. None deletes a field, and a list replaces the whole list.
            resource_version: Raise ConflictError unless the object still has this version.

        Returns:
            The patched object, or `current` itself if no request was sent.
        """
        current_json = current.model_dump(mode="json", by_alias=True, exclude_none=True, include={"status"})
        before = current_json.get("status", {})
        if merge(before, status) == before:
            return current
        body: JsonObject = {"status": status}
        if resource_version is not None:
            body["metadata"] = {"resourceVersion": resource_version}
        return self.patch(
            type(current), current.name, current.metadata.namespace, MergePatch(body), subresource="status"
        )

    def delete[T: KubeObject](
        self,
        kind: type[T],
        name: str,
        namespace: str | None = None,
        *,
        uid: str | None = None,
        resource_version: str | None = None,
        propagation: Propagation | None = None,
        grace_period: int | None = None,
    ) -> None:
        """Delete an object. If it has finalizers, it remains with a deletionTimestamp until they are removed.

        If a response is lost, the retry can raise NotFoundError even though this call deleted the object.

        Raises:
            NotFoundError: The object does not exist.
            ConflictError: The `uid` or `resource_version` precondition failed.
        """
        preconditions = {"uid": uid, "resourceVersion": resource_version}
        body: JsonObject = {
            "apiVersion": "v1",
            "kind": "DeleteOptions",
            "preconditions": {key: value for key, value in preconditions.items() if value is not None} or None,
            "propagationPolicy": propagation,
            "gracePeriodSeconds": grace_period,
        }
        body = {key: value for key, value in body.items() if value is not None}
        request_info = RequestInfo("delete", kind, namespace or "", name)
        reply = self._request_json(request_info, "DELETE", object_path(kind.resource, name, namespace), body=body)
        if self._write_observers:
            deleted_uid, version = _deleted_uid_and_version(reply)
            self._notify_write(Write(kind, namespace or "", name, uid or deleted_uid, version, deleted=True))

    def evict(self, pod: Pod, *, grace_period: int | None = None, dry_run: bool = False) -> None:
        """Evict a pod through the Eviction API, which respects PodDisruptionBudgets.

        Raises:
            TooManyRequestsError: A PodDisruptionBudget blocks the eviction. This is not retried.
            NotFoundError: The pod no longer exists.
            ConflictError: The name now belongs to a pod with a different UID.
        """
        options: JsonObject = {"preconditions": {"uid": pod.uid}}
        if dry_run:
            options["dryRun"] = ["All"]
        if grace_period is not None:
            options["gracePeriodSeconds"] = grace_period
        body: JsonObject = {
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": {"name": pod.name, "namespace": pod.namespace},
            "deleteOptions": options,
        }
        path = object_path(pod.resource, pod.name, pod.namespace, "eviction")
        self._request_json(
            RequestInfo("create", type(pod), pod.namespace, pod.name, "eviction"),
            "POST",
            path,
            body=body,
            repeatable=False,
        )

    def request_token(self, namespace: str, service_account: str, seconds: int) -> str:
        """Return a new token of a ServiceAccount that is valid for `seconds`, which must be at least 600."""
        return self.request_token_with_expiry(namespace, service_account, seconds)[0]

    def request_token_with_expiry(self, namespace: str, service_account: str, seconds: int) -> tuple[str, datetime]:
        """Like `request_token`, but also return when the token expires. The API server can shorten its lifetime."""
        body = {
            "apiVersion": "authentication.k8s.io/v1",
            "kind": "TokenRequest",
            "spec": {"expirationSeconds": seconds},
        }
        request_info = RequestInfo("create", ServiceAccount, namespace, service_account, "token")
        path = object_path(ServiceAccount.resource, service_account, namespace, "token")
        status = self._request_json(request_info, "POST", path, body=body)["status"]
        return status["token"], datetime.fromisoformat(status["expirationTimestamp"])

    def read_log(self, pod: Pod, container: str, max_bytes: int) -> str:
        """Return the start of a container's log.

        Raises:
            BadRequestError: The container has not started.
            ApiError: The request failed for another reason.
        """
        path = object_path(pod.resource, pod.name, pod.namespace, "log")
        target = with_query(path, {"container": container, "limitBytes": max_bytes})
        request_info = RequestInfo("get", type(pod), pod.namespace, pod.name, "log")
        with closing(self._sender.request(request_info, "GET", target)) as reply:
            return reply.body.decode("utf-8", "replace")

    def on_write(self, observer: WriteObserver) -> None:
        """Register a callback for each successful write, except evictions. It runs in the writing thread."""
        self._write_observers.append(observer)

    def on_response(self, observer: ResponseObserver) -> None:
        """Register a callback for the outcome of each request.

        It runs in the calling thread before the call returns.
        """
        self._sender.response_observers.append(observer)

    def on_unreadable(self, observer: UnreadableObserver) -> None:
        """Register a callback for each object that could not be read completely. It runs in the calling thread."""
        self._unreadable_observers.append(observer)

    def before_request(self, check: RequestCheck) -> None:
        """Register a callback that runs before each request. If it raises, the request is not sent."""
        self._sender.request_checks.append(check)

    def close(self) -> None:
        """Stop retrying requests and close the idle connections."""
        self._sender.close()

    def _decode[T: KubeObject](self, kind: type[T], body: JsonObject) -> T:
        obj = to_model(kind, body, self._unreadable_observers)
        if obj is None:
            name = (body.get("metadata") or {}).get("name")
            raise UnreadableError(f'{kind.resource.kind} "{name}" lacks a required field. Apply it again, or delete it')
        return obj

    def _notify_object_written(self, kind: type[KubeObject], obj: KubeObject) -> None:
        if self._write_observers:
            self._notify_write(Write(kind, obj.namespace, obj.name, obj.uid, obj.metadata.resource_version))

    def _notify_write(self, write: Write) -> None:
        for observer in self._write_observers:
            observer(write)

    def _request_json(
        self,
        request_info: RequestInfo,
        method: str,
        target: str,
        *,
        body: object = None,
        content_type: str = "application/json",
        repeatable: bool = True,
    ) -> JsonObject:
        """Send a request and return the decoded response."""
        reply = self._sender.request(
            request_info, method, target, body=body, content_type=content_type, repeatable=repeatable
        )
        with closing(reply):
            if method == "DELETE" and reply.rest is not None:
                return {}
            envelope: Envelope | None = "items" if request_info.verb == "list" else None
            return parse_document(request_info.kind, reply.body, reply.rest, envelope)


def _deleted_uid_and_version(reply: JsonObject) -> tuple[str, str]:
    """Read the response to a delete, which is the object or a Status. The version is empty if it is not known."""
    metadata = reply.get("metadata")
    if reply.get("kind") == "Status" or not metadata:
        return (reply.get("details") or {}).get("uid", ""), ""
    version = metadata.get("resourceVersion", "") if metadata.get("deletionTimestamp") else ""
    return metadata.get("uid", ""), version
