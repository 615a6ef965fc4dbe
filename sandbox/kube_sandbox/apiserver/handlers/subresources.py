"""The scale, binding, finalize and log subresources, and the rejection of exec, attach, portforward and proxy."""

from typing import TYPE_CHECKING, Any, NoReturn

from kube_sandbox.apimachinery.status import (
    bad_request,
    conflict,
    failure,
    invalid,
    invalid_value,
    not_found,
    stale,
    success,
)
from kube_sandbox.apiserver.handlers.options import parse_write_options
from kube_sandbox.apiserver.handlers.patching import JSON_PATCH, patch_type
from kube_sandbox.apiserver.patch import json_patch, merge_patch
from kube_sandbox.apiserver.presentation.jsonpath import find
from kube_sandbox.apiserver.presentation.negotiation import negotiate
from kube_sandbox.apiserver.presentation.responses import make_response
from kube_sandbox.apiserver.registry.selectors import format_label_selector
from kube_sandbox.apiserver.request import ApiResponse
from kube_sandbox.apiserver.serializer import body as bodies
from kube_sandbox.apiserver.serializer import request_object

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.apiserver.fieldmanager.managed_fields import FieldOwners
    from kube_sandbox.apiserver.handlers.context import ApiCall, ServerState
    from kube_sandbox.apiserver.handlers.write import WriteHandler


class SubresourceHandler:
    """Handles the subresources other than status, eviction, token and ephemeralcontainers.

    A write changes the parent object. Each handler passes an `update` function to `WriteHandler.update`, with
    `patching=True` so that no resourceVersion is required. The function returns the new object and None for the field
    owners, which only server-side apply provides.
    """

    def __init__(self, state: ServerState, writer: WriteHandler) -> None:
        self._state = state
        self._writer = writer

    def _load_object(self, call: ApiCall) -> JsonObject:
        stored = self._state.collection(call.resource).get(call.key)
        if stored is None:
            raise not_found(call.resource.plural, call.resource.group, call.target.name)
        return self._state.load(call.resource, stored)

    async def scale(self, call: ApiCall) -> ApiResponse:
        """Handle GET, PUT and PATCH of /scale, which maps to the replicas field of the object."""
        representation = negotiate(call.request.headers.get("accept", ""))
        parent = self._load_object(call)
        if call.verb == "get":
            return make_response(self._to_scale(call, parent), 200, representation)
        options = parse_write_options(call.request, "UpdateOptions" if call.verb == "update" else "PatchOptions")
        if call.verb == "update":
            content_type = call.request.headers.get("content-type", "")
            requested = bodies.parse_object(call.request.body, content_type, "autoscaling/v1", "Scale")
        else:
            patch_format = patch_type(call)
            patch = bodies.parse_json(call.request.body, "error decoding patch: ")
            current = self._to_scale(call, parent)
            try:
                requested = (
                    json_patch.apply_request(current, patch, call.request.body)
                    if patch_format == JSON_PATCH
                    else merge_patch.merge(current, patch)
                )
            except json_patch.JsonPatchError:
                raise failure(
                    422, "Invalid", "the server rejected our request due to an error in our request", {}
                ) from None
        replicas = self._requested_replicas(call, requested, parent)

        def update(old: JsonObject | None) -> tuple[JsonObject, FieldOwners | None]:
            if old is None:
                raise not_found(call.resource.plural, call.resource.group, call.target.name)
            _set_path(old, call.resource.scale["specReplicasPath"], replicas)  # type: ignore[index]
            return old, None

        # A Scale is not stored. The update applies to the parent object.
        updated, _ = await self._writer.update(call, update, options, patching=True)
        return make_response(self._to_scale(call, updated), 200, representation)

    @staticmethod
    def _requested_replicas(call: ApiCall, requested: Any, parent: JsonObject) -> int:
        if not isinstance(requested, dict) or requested.get("kind", "Scale") != "Scale":
            raise bad_request("the body is no autoscaling/v1 Scale")
        version = (requested.get("metadata") or {}).get("resourceVersion")
        if version and version != parent["metadata"]["resourceVersion"]:
            raise stale(call.resource.plural, call.resource.group, call.target.name)
        replicas = (requested.get("spec") or {}).get("replicas", 0)
        if isinstance(replicas, bool) or not isinstance(replicas, int):
            raise bad_request('Scale in version "v1" cannot be handled as a Scale: spec.replicas must be an integer')
        if replicas < 0:
            problem = invalid_value("spec.replicas", replicas, "must be greater than or equal to 0")
            raise invalid("Scale", "autoscaling", call.target.name, [problem])
        return replicas

    @staticmethod
    def _to_scale(call: ApiCall, parent: JsonObject) -> JsonObject:
        paths = call.resource.scale or {}
        meta = parent["metadata"]
        scale_metadata = {
            key: meta[key]
            for key in ("name", "namespace", "uid", "resourceVersion", "creationTimestamp")
            if key in meta
        }
        status: JsonObject = {"replicas": _first_integer(find(parent, paths["statusReplicasPath"]))}
        if selector := _scale_selector(call, parent):
            status["selector"] = selector
        return {
            "kind": "Scale",
            "apiVersion": "autoscaling/v1",
            "metadata": scale_metadata,
            "spec": {"replicas": _first_integer(find(parent, paths["specReplicasPath"]))},
            "status": status,
        }

    async def bind(self, call: ApiCall) -> ApiResponse:
        """Handle POST of /binding, which assigns an unscheduled Pod to a node."""
        options = parse_write_options(call.request, "CreateOptions")
        binding = bodies.parse_object(call.request.body, call.request.headers.get("content-type", ""), "v1", "Binding")
        target = binding.get("target")
        node = target.get("name", "") if isinstance(target, dict) else ""
        if not node:
            raise invalid("Binding", "", call.target.name, [invalid_value("target.name", "", "must be a node's name")])
        name = (binding.get("metadata") or {}).get("name")
        if name and name != call.target.name:
            raise bad_request("name in URL does not match name in Binding object")
        now = self._state.timestamp()

        def update(old: JsonObject | None) -> tuple[JsonObject, FieldOwners | None]:
            if old is None:
                raise not_found("pods", "", call.target.name)
            if old["spec"].get("nodeName"):
                raise conflict(
                    "pods/binding",
                    "",
                    call.target.name,
                    f'pod {call.target.name} is already assigned to node "{old["spec"]["nodeName"]}"',
                )
            if "deletionTimestamp" in old["metadata"]:
                raise conflict(
                    "pods/binding",
                    "",
                    call.target.name,
                    f"pod {call.target.name} is being deleted, cannot be assigned to a host",
                )
            old["spec"]["nodeName"] = node
            conditions = [item for item in old["status"].get("conditions") or [] if item["type"] != "PodScheduled"]
            conditions.append(
                {"type": "PodScheduled", "status": "True", "lastProbeTime": None, "lastTransitionTime": now}
            )
            old["status"]["conditions"] = conditions
            return old, None

        await self._writer.update(call, update, options, patching=True)
        return make_response(success(201), 201)

    async def finalize(self, call: ApiCall) -> ApiResponse:
        """Handle PUT of a Namespace's /finalize, which the namespace controller uses to remove its finalizer."""
        options = parse_write_options(call.request, "UpdateOptions")
        body = request_object.read_object(call, options.field_validation)
        finalizers = (body.get("spec") or {}).get("finalizers") or []
        version = body["metadata"].get("resourceVersion")

        def update(old: JsonObject | None) -> tuple[JsonObject, FieldOwners | None]:
            if old is None:
                raise not_found("namespaces", "", call.target.name)
            if version and version != old["metadata"]["resourceVersion"]:
                raise stale("namespaces", "", call.target.name)
            old["spec"] = {"finalizers": finalizers} if finalizers else {}
            return old, None

        updated, _ = await self._writer.update(call, update, options, patching=True)
        return make_response(updated, 200)

    async def reject_connect(self, call: ApiCall) -> NoReturn:
        """Reject exec, attach, portforward and proxy, because sandbox Pods do not run in containers.

        Raises:
            ApiStatusError: An admission denial, 404 if the Pod does not exist, otherwise 400.
        """
        subresource, admission = call.target.subresource, self._state.admission
        if admission.handles(call, "CONNECT", subresource):
            kind = call.resource.subresources[subresource].kind
            connect_options = {"apiVersion": "v1", "kind": kind}
            await admission.review(
                call, "CONNECT", new=connect_options, old=None, options={}, name=call.target.name, dry_run=False
            )
        self._load_object(call)  # Raises 404 if the Pod does not exist.
        raise bad_request(f"{call.target.subresource} is not supported, because the sandbox runs no containers")

    async def log(self, call: ApiCall) -> ApiResponse:
        """Handle GET of a Pod's /log by streaming from the registered log provider."""
        pod = self._load_object(call)
        names = [item["name"] for field in ("containers", "initContainers") for item in pod["spec"].get(field) or []]
        container = call.request.parameter("container")
        if not container:
            if len(pod["spec"]["containers"]) > 1:
                raise bad_request(
                    f"a container name must be specified for pod {call.target.name}, choose one of: [{' '.join(names)}]"
                )
            container = names[0]
        if container not in names:
            raise bad_request(f"container {container} is not valid for pod {call.target.name}")
        if self._state.log_provider is None:
            raise bad_request(
                f'container "{container}" in pod "{call.target.name}" is waiting to start: no kubelet runs it'
            )
        query = {key: values[0] for key, values in call.request.query.items() if values}
        stream = await self._state.log_provider(pod, container, query)
        return ApiResponse(200, content_type="text/plain", stream=stream)


def _scale_selector(call: ApiCall, parent: JsonObject) -> str:
    """Return `status.selector` of a Scale. The selector of a built-in kind is a LabelSelector or a label map."""
    if not call.resource.custom:
        selector = parent["spec"].get("selector") or {}
        is_label_selector = selector.keys() <= {"matchLabels", "matchExpressions"}
        return format_label_selector(selector if is_label_selector else {"matchLabels": selector})
    path = (call.resource.scale or {}).get("labelSelectorPath")
    values = find(parent, path) if path else []
    return values[0] if values and isinstance(values[0], str) else ""


def _first_integer(values: list[Any]) -> int:
    """Return the first match of a JSONPath as an integer, or 0 if it is missing or not a number."""
    value = values[0] if values else 0
    return int(value) if isinstance(value, int | float) and not isinstance(value, bool) else 0


def _set_path(body: JsonObject, path: str, value: Any) -> None:
    *parents, last = path.strip(".").split(".")
    target = body
    for key in parents:
        target = target.setdefault(key, {})
    target[last] = value
