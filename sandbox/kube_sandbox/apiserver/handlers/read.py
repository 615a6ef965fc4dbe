"""The get and list verbs, including selectors, pagination and resourceVersion semantics."""

import base64
import binascii
import re
from dataclasses import dataclass
from typing import TYPE_CHECKING

import orjson

from kube_sandbox.apimachinery.status import ApiStatusError, bad_request, failure, not_found
from kube_sandbox.apiserver.handlers.options import ListOptions, parse_list_options, parse_resource_version
from kube_sandbox.apiserver.presentation.negotiation import PLAIN_JSON, negotiate
from kube_sandbox.apiserver.presentation.responses import encode_stored_list, list_response, object_response
from kube_sandbox.apiserver.registry.selectors import FieldSelector, LabelSelector, parse_fields, parse_labels
from kube_sandbox.apiserver.request import ApiResponse
from kube_sandbox.apiserver.store import ExpiredRevisionError, Key, StoredObject

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.handlers.context import ApiCall, ServerState
    from kube_sandbox.apiserver.registry.resources import Resource

_UNESCAPED = re.compile(r"[A-Za-z][A-Za-z0-9_.-]*")
"""Selector values that need no escaping, and so appear unchanged in an object's JSON."""
_CONTINUE_EXPIRED = (
    "The provided continue parameter is too old to display a consistent list result. You can start a new list without "
    "the continue parameter, or use the continue token in this response to retrieve the remainder of the results. "
    "Continuing with the provided token results in an inconsistent list - objects that were created, modified, or "
    "deleted between the time the first chunk was returned and now may show up in the list."
)


@dataclass(frozen=True, slots=True)
class SelectionPredicate:
    """The namespace and selectors of a list or watch request."""

    namespace: str | None
    labels: LabelSelector
    fields: FieldSelector
    resource: Resource

    @classmethod
    def from_request(cls, call: ApiCall, options: ListOptions) -> SelectionPredicate:
        """Parse the selectors of a request.

        Raises:
            ApiStatusError: 400 if a selector is malformed.
        """
        labels = parse_labels(options.label_selector)
        fields = parse_fields(options.field_selector, call.resource.selectable_fields)
        return cls(call.target.namespace, labels, fields, call.resource)

    @property
    def is_unfiltered(self) -> bool:
        """Whether the request has no label or field selector."""
        return not self.labels and not self.fields

    def filter(self, candidates: list[StoredObject]) -> list[StoredObject]:
        """Return the objects that match the selectors. `candidates` must already be limited to the namespace."""
        if self.is_unfiltered:
            return candidates
        if self.resource.custom and self.resource.from_storage is None:
            # Optimization: skip parsing objects whose JSON does not contain the selected value.
            for _field, is_equality, value in self.fields.terms:
                if is_equality and _UNESCAPED.fullmatch(value):
                    encoded = value.encode()
                    candidates = [item for item in candidates if encoded in item.raw]
        return [item for item in candidates if self.matches(item)]

    def matches(self, stored: StoredObject) -> bool:
        """Return whether an object matches the namespace and the selectors."""
        key = stored.key
        if self.namespace is not None and key.namespace != self.namespace:
            return False
        if self.labels and not self.labels.matches(stored.labels):
            return False
        return not self.fields or self.fields.matches(
            key.namespace, key.name, lambda: self._load_served_version(stored), self.resource.selectable_fields
        )

    def _load_served_version(self, stored: StoredObject) -> JsonObject:
        body = stored.load()
        return self.resource.from_storage(body) if self.resource.from_storage else body


class ReadHandler:
    """Handles get and list requests."""

    def __init__(self, state: ServerState) -> None:
        self._state = state

    def get(self, call: ApiCall, at_revision: int | None = None) -> ApiResponse:
        """Return the response to a get request.

        Args:
            call: The request.
            at_revision: An older revision to read from, to simulate a stale cache (see `faults.py`).

        Raises:
            ApiStatusError: 404 if the object does not exist.
        """
        resource = call.resource
        representation = negotiate(call.request.headers.get("accept", ""))
        version = call.request.parameter("resourceVersion")
        if version:
            self.check_not_newer(parse_resource_version(version))
        stored = self._state.collection(resource).get(call.key)
        if at_revision is not None:
            stored = self._get_at_revision(resource, call.key, at_revision)
        if stored is None:
            raise not_found(resource.plural, resource.group, call.target.name)
        if representation == PLAIN_JSON and resource.from_storage is None:
            return ApiResponse(200, stored.raw)
        body = self._state.load(resource, stored)
        include = call.request.parameter("includeObject")
        return object_response(resource, body, 200, representation, self._state.clock.now(), include)

    def _get_at_revision(self, resource: Resource, key: Key, at_revision: int) -> StoredObject | None:
        at_revision = max(at_revision, self._state.store.oldest_revision)
        stored_objects = self._state.store.snapshot(resource.collection, at_revision, key.namespace)
        return next((stored for stored in stored_objects if stored.key == key), None)

    def list_(self, call: ApiCall, options: ListOptions | None = None, at_revision: int | None = None) -> ApiResponse:
        """Return the response to a list request.

        Args:
            call: The request.
            options: The list options. None parses them from the request.
            at_revision: An older revision to read from, to simulate a stale cache (see `faults.py`).

        Raises:
            ApiStatusError: 400 or 422 for invalid options, 410 for an expired resourceVersion, 504 for a future one.
        """
        options = options or parse_list_options(call.request)
        resource = call.resource
        selection = SelectionPredicate.from_request(call, options)
        representation = negotiate(call.request.headers.get("accept", ""))
        items, metadata = self.list_page(selection, options, at_revision)
        if resource.custom:
            # Lists of custom resources have `continue` even if it is empty, except in a Table or metadata list.
            metadata.setdefault("continue", "")
        if representation == PLAIN_JSON and resource.from_storage is None:
            return ApiResponse(200, encode_stored_list(resource, items, metadata))
        if representation.form:  # A Table or metadata list.
            metadata = {key: value for key, value in metadata.items() if value != ""}
        bodies = [self._state.load(resource, item) for item in items]
        include = call.request.parameter("includeObject")
        return list_response(resource, bodies, metadata, representation, self._state.clock.now(), include)

    def list_page(
        self, selection: SelectionPredicate, options: ListOptions, at_revision: int | None = None
    ) -> tuple[list[StoredObject], JsonObject]:
        """Return one page of matching objects and the list metadata."""
        candidates, revision, start = self._read_candidates(selection, options, at_revision)
        if start is not None:
            candidates = [item for item in candidates if item.key >= start]
        items = selection.filter(candidates)
        metadata: JsonObject = {"resourceVersion": str(revision)}
        if options.limit and len(items) > options.limit:
            remaining = len(items) - options.limit
            items = items[: options.limit]
            metadata["continue"] = _encode_continue_token(revision, items[-1].key, selection.namespace)
            if selection.is_unfiltered:
                metadata["remainingItemCount"] = remaining
        return items, metadata

    def _read_candidates(
        self, selection: SelectionPredicate, options: ListOptions, at_revision: int | None
    ) -> tuple[list[StoredObject], int, Key | None]:
        """Return the candidate objects, the revision they were read at, and the start key of a continued list."""
        store = self._state.store
        collection_name = selection.resource.collection
        if options.continue_token:
            if options.resource_version and options.resource_version != "0":
                raise bad_request("specifying resource version is not allowed when using continue")
            revision, start = _decode_continue_token(options.continue_token, selection.namespace)
            if revision < 0:  # The token comes from `_continue_expired_error`.
                revision = store.revision
            try:
                return store.snapshot(collection_name, revision, selection.namespace), revision, start
            except ExpiredRevisionError:
                raise _continue_expired_error(start, selection.namespace) from None
        if at_revision is not None:
            at_revision = max(at_revision, store.oldest_revision)
            return store.snapshot(collection_name, at_revision, selection.namespace), at_revision, None
        if options.resource_version and options.resource_version != "0":
            requested = parse_resource_version(options.resource_version)
            self.check_not_newer(requested)
            # A limit without resourceVersionMatch also means an exact match. Otherwise, the latest revision will do.
            if options.resource_version_match == "Exact" or (options.limit and not options.resource_version_match):
                try:
                    return store.snapshot(collection_name, requested, selection.namespace), requested, None
                except ExpiredRevisionError as error:
                    raise expired_error(error) from None
        selected_name = selection.fields.name()
        if selected_name is not None and selection.namespace is not None:
            stored = store.collection(collection_name).get(Key(selection.namespace, selected_name))
            return [stored] if stored else [], store.revision, None
        return store.collection(collection_name).items(selection.namespace), store.revision, None

    def check_not_newer(self, requested: int) -> None:
        """Reject a resourceVersion that is newer than the store's revision.

        Raises:
            ApiStatusError: 504 with retryAfterSeconds.
        """
        current = self._state.store.revision
        if requested > current:
            message = f"Too large resource version: {requested}, current: {current}"
            causes = [{"reason": "ResourceVersionTooLarge", "message": "Too large resource version"}]
            raise failure(504, "Timeout", f"Timeout: {message}", {"causes": causes, "retryAfterSeconds": 1})


def expired_error(error: ExpiredRevisionError) -> ApiStatusError:
    """Return the 410 error for a resourceVersion that the change log no longer covers."""
    return failure(410, "Expired", f"too old resource version: {error.requested} ({error.current})")


def _encode_continue_token(revision: int, last: Key, namespace: str | None) -> str:
    # Appending NUL gives the smallest key that sorts after `last`.
    start = f"{last.name}\0" if namespace is not None or not last.namespace else f"{last.namespace}/{last.name}\0"
    raw = orjson.dumps({"v": "meta.k8s.io/v1", "rv": revision, "start": start})
    return base64.urlsafe_b64encode(raw).decode().rstrip("=")


def _decode_continue_token(token: str, namespace: str | None) -> tuple[int, Key]:
    try:
        raw = base64.b64decode(token + "=" * (-len(token) % 4), altchars=b"-_", validate=True)
    except (binascii.Error, ValueError) as error:
        raise bad_request(f"invalid continue token: continue key is not valid: {error}") from None
    try:
        value = dict(orjson.loads(raw))
    except ValueError, TypeError:
        # Imitate the message of Go's JSON parser.
        first = raw[:1].decode("latin-1")
        char = first if first.isprintable() and first.isascii() else f"\\u{ord(first or chr(0)):04x}"
        raise bad_request(
            f"invalid continue token: continue key is not valid: invalid character '{char}' looking for beginning of "
            "value"
        ) from None
    if value.get("v") != "meta.k8s.io/v1":
        raise bad_request(
            "invalid continue token: continue key is not valid: server does not recognize this encoded version"
        )
    revision, start = value.get("rv"), value.get("start")
    if (
        not isinstance(revision, int)
        or isinstance(revision, bool)
        or not isinstance(start, str)
        or not start
        or revision == 0
    ):
        raise bad_request("invalid continue token: continue key is not valid: incorrect encoded start resourceVersion")
    key_namespace, slash, name = start.rpartition("/")
    return revision, Key(key_namespace if slash else (namespace or ""), name)


def _continue_expired_error(start: Key | None, namespace: str | None) -> ApiStatusError:
    """Return a 410 error with a new token that continues at `start`. Its revision of -1 stands for the latest."""
    error = failure(410, "Expired", _CONTINUE_EXPIRED)
    if start is not None:
        key = Key(start.namespace, start.name.removesuffix("\0"))
        error.status["metadata"] = {"continue": _encode_continue_token(-1, key, namespace)}
    return error
