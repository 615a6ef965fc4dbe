"""The request pipeline: authentication, authorization, routing, fault injection and dispatch to a handler.

Requests from HTTP and from in-process clients take the same path.
"""

import logging
from contextlib import suppress
from typing import TYPE_CHECKING

from kube_sandbox.apimachinery.status import ApiStatusError, details_of, failure, method_not_allowed, not_found
from kube_sandbox.apiserver.auth.rbac import AuthorizationAttributes, Authorizer
from kube_sandbox.apiserver.auth.reviews import ReviewHandler
from kube_sandbox.apiserver.control import ControlHandler
from kube_sandbox.apiserver.handlers.context import ApiCall, ServerState
from kube_sandbox.apiserver.handlers.delete import DeleteHandler
from kube_sandbox.apiserver.handlers.eviction import EvictionHandler
from kube_sandbox.apiserver.handlers.options import bool_parameter, parse_delete_options, parse_write_options
from kube_sandbox.apiserver.handlers.patching import APPLY_PATCH, apply_update_func, patch_type, patch_update_func
from kube_sandbox.apiserver.handlers.read import ReadHandler
from kube_sandbox.apiserver.handlers.subresources import SubresourceHandler
from kube_sandbox.apiserver.handlers.watch import WatchHandler
from kube_sandbox.apiserver.handlers.write import WriteHandler
from kube_sandbox.apiserver.presentation.discovery import VERSION, Discovery
from kube_sandbox.apiserver.presentation.negotiation import aggregated_discovery_version, negotiate
from kube_sandbox.apiserver.presentation.openapi import OpenApi
from kube_sandbox.apiserver.presentation.responses import list_response, make_response, object_response
from kube_sandbox.apiserver.registry.selectors import parse_fields
from kube_sandbox.apiserver.request import ApiRequest, ApiResponse, RequestTarget, User, parse_target
from kube_sandbox.apiserver.serializer import body as bodies
from kube_sandbox.apiserver.serializer import request_object

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.auth.authentication import Authenticator
    from kube_sandbox.apiserver.auth.service_account_tokens import ServiceAccountTokens
    from kube_sandbox.apiserver.faults import Faults
    from kube_sandbox.apiserver.fieldmanager.managed_fields import FieldOwners
    from kube_sandbox.apiserver.handlers.write import UpdateFunc
    from kube_sandbox.apiserver.presentation.negotiation import Representation
    from kube_sandbox.apiserver.registry.resources import Resource

_log = logging.getLogger(__name__)
_VERBS = {"GET": "get", "HEAD": "get", "POST": "create", "PUT": "update", "PATCH": "patch", "DELETE": "delete"}
_RBAC_GROUP = "rbac.authorization.k8s.io"
# Limit the length and number of Warning headers so that clients with small header buffers can read them.
_MAX_WARNING_LENGTH = 256
_MAX_WARNINGS = 32


class Pipeline:
    """Routes each request to its handler. Start reading at `handle`."""

    def __init__(
        self,
        state: ServerState,
        authorizer: Authorizer,
        authenticator: Authenticator,
        service_account_tokens: ServiceAccountTokens,
        faults: Faults,
    ) -> None:
        self._state = state
        self._authorizer = authorizer
        self._authenticator = authenticator
        self._service_account_tokens = service_account_tokens
        self._faults = faults
        self._control = ControlHandler(state.writes, state.clock)
        self._discovery = Discovery(state.registry)
        self._openapi = OpenApi(state.registry)
        self._reader = ReadHandler(state)
        self.watch_handler = WatchHandler(state)
        self._writer = WriteHandler(state)
        self._deleter = DeleteHandler(state, self._reader)
        self._evictor = EvictionHandler(state, self._deleter)
        self._subresources = SubresourceHandler(state, self._writer)
        self._reviews = ReviewHandler(state, authorizer, authenticator)

    async def handle(self, request: ApiRequest) -> ApiResponse:
        """Handle a request. Every exception is converted to a Status response."""
        warnings: list[str] = []
        try:
            response = await self._route(request, warnings)
        except ApiStatusError as error:
            response = self._error_response(error)
            warnings += [text for text in error.warnings if text not in warnings]
        except RecursionError:
            response = self._error_response(failure(400, "BadRequest", "the request nests too deeply"))
        except Exception:  # noqa: BLE001  (a failed request must not stop the server)
            _log.exception("Unexpected error while handling %s %s", request.method, request.path)
            response = self._error_response(
                failure(500, "InternalError", "Internal error occurred: unexpected error, see the server's log", {})
            )
        for text in warnings[:_MAX_WARNINGS]:
            response.headers.append(("Warning", f"299 - {_quote_warning(text)}"))
        return response

    def _error_response(self, error: ApiStatusError) -> ApiResponse:
        response = make_response(error.status, error.code)
        retry = (error.status.get("details") or {}).get("retryAfterSeconds")
        if retry:
            response.headers.append(("Retry-After", str(retry)))
        return response

    async def _route(self, request: ApiRequest, warnings: list[str]) -> ApiResponse:
        if request.method not in _VERBS:
            raise method_not_allowed()
        user = self._authenticator.authenticate(request)
        path = request.path.rstrip("/") or "/"
        target = parse_target(path)
        if target is None:
            return self._handle_non_resource(request, path, user)
        verb = self._verb(request, target)
        self._authorize(request, user, verb, target)
        resource = self._state.registry.find(target.group, target.version, target.resource)
        if resource is None or not self._matches_scope(resource, target):
            return self._resource_not_found(target)
        if resource.namespaced and target.namespace is None and verb in {"create", "deletecollection"}:
            raise method_not_allowed()
        call = ApiCall(request, user, resource, target, verb, warnings)
        if resource.deprecation:
            call.warn(resource.deprecation)
        return await self._faults.intercept(call, lambda: self._dispatch(call))

    @staticmethod
    def _matches_scope(resource: Resource, target: RequestTarget) -> bool:
        """Return whether the URL fits the scope. Only collections of namespaced resources may omit the namespace."""
        if target.namespace is not None:
            return resource.namespaced
        return not (resource.namespaced and target.name)

    def _verb(self, request: ApiRequest, target: RequestTarget) -> str:
        verb = _VERBS[request.method]
        if verb == "get" and not target.name:
            return "watch" if bool_parameter(request, "watch") else "list"
        if verb == "delete" and not target.name:
            return "deletecollection"
        return verb

    def _authorize(self, request: ApiRequest, user: User, verb: str, target: RequestTarget) -> None:
        if not self._authorizer.enabled:
            return
        name = target.name
        if not name and verb in {"list", "watch"}:
            # As in kube-apiserver, a metadata.name field selector is authorized as a request for that name.
            with suppress(ApiStatusError):
                name = parse_fields(request.parameter("fieldSelector"), None).name() or ""
        namespace = target.namespace or ""
        if target.group == "" and target.resource == "namespaces" and target.name:
            namespace = target.name  # As in kube-apiserver, a Role in a namespace can cover the Namespace object.
        attributes = AuthorizationAttributes(
            verb, target.group, target.version, target.resource, target.subresource, namespace, name
        )
        self._authorizer.check(user, attributes)

    async def _dispatch(self, call: ApiCall) -> ApiResponse:
        target, resource, verb = call.target, call.resource, call.verb
        if target.subresource:
            return await self._dispatch_subresource(call)
        if verb == "create" and target.name and resource.custom:
            # kube-apiserver treats a POST to a named custom resource as a POST to its collection.
            call.target = target._replace(name="")
        elif (verb == "create" and target.name) or (verb in {"update", "patch"} and not target.name):
            if verb == "update" and resource.custom:
                raise failure(400, "BadRequest", "name must be provided")
            raise method_not_allowed()
        if verb not in resource.verbs:
            raise method_not_allowed()
        # A read uses the latest revision, unless an injected stale-read fault selects an older one.
        if verb == "get":
            return self._reader.get(call, self._faults.stale_read_revision(call))
        if verb == "list":
            return self._reader.list_(call, at_revision=self._faults.stale_read_revision(call))
        if verb == "watch":
            return self.watch_handler.watch(call)
        is_review = "list" not in resource.verbs  # TokenReviews and access reviews are answered, but not stored.
        if is_review:
            return self._reviews.create(call)
        if verb == "create":
            return await self._create(call)
        if verb == "update":
            return await self._update(call)
        if verb == "patch":
            return await self._patch(call)
        return await self._delete(call)

    async def _dispatch_subresource(self, call: ApiCall) -> ApiResponse:
        target, resource = call.target, call.resource
        subresource = resource.subresources.get(target.subresource)
        if subresource is None:
            if resource.custom:
                raise not_found(resource.plural, resource.group, target.name)
            raise failure(404, "NotFound", "the server could not find the requested resource", {})
        if call.verb not in subresource.verbs:
            if resource.custom:
                raise failure(
                    405,
                    "MethodNotAllowed",
                    f'{call.verb} is not supported on resources of kind "{resource.qualified_name()}"',
                    details_of(resource.plural, resource.group),
                )
            raise method_not_allowed()
        if subresource.name == "status":
            if call.verb == "get":
                return self._reader.get(call, self._faults.stale_read_revision(call))
            return await (self._update(call) if call.verb == "update" else self._patch(call))
        if subresource.name == "scale":
            return await self._subresources.scale(call)
        if subresource.name == "eviction":
            return await self._evictor.evict(call)
        if subresource.name == "binding":
            return await self._subresources.bind(call)
        if subresource.name == "finalize":
            return await self._subresources.finalize(call)
        if subresource.name == "log":
            return await self._subresources.log(call)
        if subresource.name in {"exec", "attach", "portforward", "proxy"}:
            await self._subresources.reject_connect(call)  # Always raises.
        if subresource.name == "token":
            return self._service_account_tokens.create_token(call)
        # Only ephemeralcontainers is left. It reads and writes the whole Pod.
        if call.verb == "get":
            return self._reader.get(call)
        return await (self._update(call) if call.verb == "update" else self._patch(call))

    async def _create(self, call: ApiCall) -> ApiResponse:
        representation = negotiate(call.request.headers.get("accept", ""))
        options = parse_write_options(call.request, "CreateOptions")
        body = request_object.read_object(call, options.field_validation)
        self._check_escalation(call, body)
        created = await self._writer.create(call, body, options)
        return self._object_response(call, created, 201, representation)

    async def _update(self, call: ApiCall) -> ApiResponse:
        representation = negotiate(call.request.headers.get("accept", ""))
        options = parse_write_options(call.request, "UpdateOptions")
        body = request_object.read_object(call, options.field_validation)
        request_object.check_name(call, body)
        self._check_escalation(call, body)
        is_retry = False

        def update_func(old: JsonObject | None) -> tuple[JsonObject, None]:
            nonlocal is_retry
            resource = call.resource
            if old is None and (not resource.strategy.create_on_update or call.target.subresource):
                raise not_found(resource.plural, resource.group, call.target.name)
            # A retry after a concurrent write gets a copy of the body. The first attempt uses the body itself.
            new = bodies.parse_json(request_object.to_compact_json(body).encode(), "") if is_retry else body
            is_retry = True
            return new, None

        changed, created = await self._writer.update(call, update_func, options, patching=False)
        return self._object_response(call, changed, 201 if created else 200, representation)

    async def _patch(self, call: ApiCall) -> ApiResponse:
        representation = negotiate(call.request.headers.get("accept", ""))
        kind = patch_type(call)
        options = parse_write_options(call.request, "PatchOptions", apply=kind == APPLY_PATCH)
        update_func = (
            apply_update_func(call, options, self._state)
            if kind == APPLY_PATCH
            else patch_update_func(call, kind, options)
        )
        operation = "Update"
        if kind == APPLY_PATCH:
            operation = "Apply"
            self._authorize_create_on_apply(call)
        if call.resource.group == _RBAC_GROUP:
            update_func = self._with_escalation_check(call, update_func)

        changed, created = await self._writer.update(call, update_func, options, patching=True, operation=operation)
        return self._object_response(call, changed, 201 if created else 200, representation)

    def _with_escalation_check(self, call: ApiCall, update_func: UpdateFunc) -> UpdateFunc:
        """Wrap an update function so that it rejects a result that escalates the caller's RBAC permissions."""

        def checked(old: JsonObject | None) -> tuple[JsonObject, FieldOwners | None]:
            body, owners = update_func(old)
            self._check_escalation(call, body)
            return body, owners

        return checked

    def _authorize_create_on_apply(self, call: ApiCall) -> None:
        """Require the `create` permission if server-side apply would create the object."""
        target = call.target
        if target.subresource or self._state.collection(call.resource).get(call.key) is not None:
            return
        self._authorizer.check(
            call.user,
            AuthorizationAttributes(
                "create", target.group, target.version, target.resource, "", target.namespace or "", target.name
            ),
        )

    def _check_escalation(self, call: ApiCall, body: JsonObject) -> None:
        """Reject a role or binding that grants permissions the caller does not have."""
        if call.resource.group != _RBAC_GROUP:
            return
        plural, namespace = call.resource.plural, call.target.namespace or ""
        if plural in {"roles", "clusterroles"}:
            self._authorizer.check_role_escalation(call.user, body, namespace, plural=plural)
        else:
            self._authorizer.check_binding_escalation(call.user, body, namespace, plural=plural)

    async def _delete(self, call: ApiCall) -> ApiResponse:
        representation = negotiate(call.request.headers.get("accept", ""))
        body: JsonObject | None = None
        if call.request.body:
            content_type = call.request.headers.get("content-type", "")
            body = bodies.parse_object(call.request.body, content_type, "v1", "DeleteOptions")
            if body.get("kind", "DeleteOptions") != "DeleteOptions":
                raise failure(400, "BadRequest", f"the body is a {body['kind']}, not DeleteOptions")
        options = parse_delete_options(call.request, body)
        if call.verb == "deletecollection":
            removed, metadata = await self._deleter.delete_collection(call, options)
            if call.resource.custom:
                metadata.setdefault("continue", "")
            return list_response(call.resource, removed, metadata, representation, self._state.clock.now(), "")
        result = await self._deleter.delete(call, options)
        return self._object_response(call, result, 200, representation)

    def _object_response(
        self, call: ApiCall, body: JsonObject, status: int, representation: Representation
    ) -> ApiResponse:
        include = call.request.parameter("includeObject")
        return object_response(call.resource, body, status, representation, self._state.clock.now(), include)

    def _handle_non_resource(self, request: ApiRequest, path: str, user: User) -> ApiResponse:
        if self._authorizer.enabled:
            verb = {"HEAD": "get"}.get(request.method, request.method.lower())
            self._authorizer.check(user, AuthorizationAttributes(verb, path=path))
        if path in {"/readyz", "/livez", "/healthz"}:
            return ApiResponse(200, b"ok", "text/plain; charset=utf-8")
        parts = path.strip("/").split("/")
        if parts[0] == "sandbox":  # Test control endpoints, which are not part of the Kubernetes API.
            return self._control.handle(request, parts[1:]) or _plain_404()
        if request.method not in {"GET", "HEAD"}:
            return _plain_404()
        if path == "/version":
            return make_response(VERSION, 200)
        if path in {"/api", "/apis"}:
            return self._discovery_root(request, path)
        document: JsonObject | None = None
        if parts == ["api", "v1"]:
            document = self._discovery.resources("", "v1")
        elif parts[0] == "apis" and len(parts) == 2:
            document = self._discovery.group(parts[1])
        elif parts[0] == "apis" and len(parts) == 3:
            document = self._discovery.resources(parts[1], parts[2])
        elif parts[:2] == ["openapi", "v3"]:
            return self._handle_openapi(request, "/".join(parts[2:]))
        if document is None:
            return _plain_404()
        return make_response(document, 200, negotiate(request.headers.get("accept", "")))

    def _discovery_root(self, request: ApiRequest, path: str) -> ApiResponse:
        core = path == "/api"
        version = aggregated_discovery_version(request.headers.get("accept", ""))
        if version:
            response = make_response(self._discovery.aggregated(version, core=core), 200)
            response.content_type = f"application/json;g=apidiscovery.k8s.io;v={version};as=APIGroupDiscoveryList"
            return response
        return make_response(self._discovery.api() if core else self._discovery.apis(), 200)

    def _handle_openapi(self, request: ApiRequest, key: str) -> ApiResponse:
        """Serve /openapi/v3. `key` is the rest of the path, such as `apis/batch/v1`, or empty for the index."""
        if not key:
            return make_response(self._openapi.root(), 200)
        current = self._openapi.current_hash(key)
        if current is None:
            return _plain_404()
        requested_hash = request.parameter("hash")
        if requested_hash and requested_hash != current:
            location = f"/openapi/v3/{key}?hash={current}"
            return ApiResponse(301, content_type="text/plain", headers=[("Location", location)])
        body = self._openapi.document(key)
        assert body is not None
        return ApiResponse(200, body)

    def _resource_not_found(self, target: RequestTarget) -> ApiResponse:
        """Respond with 404: a Status for built-in API groups and plain text otherwise, as kube-apiserver does."""
        resources = self._state.registry.group_versions().get((target.group, target.version), [])
        if any(not resource.custom for resource in resources):
            raise failure(404, "NotFound", "the server could not find the requested resource", {})
        return _plain_404()


def _plain_404() -> ApiResponse:
    return ApiResponse(404, b"404 page not found\n", "text/plain; charset=utf-8")


def _quote_warning(text: str) -> str:
    """Quote a warning for an HTTP header. It may contain any character, for example in an unknown field name."""
    printable = "".join(
        char if char.isprintable() else "\N{REPLACEMENT CHARACTER}" for char in text[:_MAX_WARNING_LENGTH]
    )
    return '"' + printable.replace("\\", "\\\\").replace('"', '\\"') + '"'
