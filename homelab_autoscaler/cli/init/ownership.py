"""Writes objects as `kubectl apply` does, so that Git alone decides once a GitOps tool has applied them.

Server-side apply keeps a deleted field while another field manager owns it. Flux and Argo CD take over only the fields
of kubectl. See https://kubernetes.io/docs/reference/using-api/server-side-apply/#field-management.
"""

import json
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import JsonPatch, PatchTestError
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_autoscaler.util.last_applied import LAST_APPLIED, last_applied
from homelab_autoscaler.util.mappings import merge

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject, KubeObject
    from homelab_autoscaler.cli.init.installation import Installation

_TOOL_BY_KEY: Final = {
    "kustomize.toolkit.fluxcd.io/name": "Flux",
    "helm.toolkit.fluxcd.io/name": "Flux",
    "argocd.argoproj.io/tracking-id": "Argo CD",
    "argocd.argoproj.io/instance": "Argo CD",
    "app.kubernetes.io/instance": "Argo CD or a similar tool",  # The default before Argo CD 3.
}


def find_gitops_tool(obj: KubeObject) -> str | None:
    """Return the name of the GitOps tool that has applied the object, or None."""
    keys = obj.metadata.labels | obj.metadata.annotations
    return next((tool for key, tool in _TOOL_BY_KEY.items() if key in keys), None)


def create_from_file(installation: Installation, kind: type[KubeObject], body: JsonObject) -> None:
    """Create a Group or slot. The machine of a slot, if it is running, stays on until its power test passes."""
    namespace = installation.namespace
    annotations = body["metadata"].get("annotations", {}) | {LAST_APPLIED: json.dumps(body)}
    is_running = kind is Node and installation.needs_keeping_on(Node.from_json(body))
    if is_running:
        # One write creates the slot and requests its claim, so an interrupt cannot separate them.
        annotations |= {StoredRequests.annotation: '{"untested": true}'}
    metadata = body["metadata"] | {"annotations": annotations}
    installation.as_kubectl.create_json(kind, body | {"metadata": metadata}, namespace)
    if is_running:
        # The request is not in Git, so a GitOps tool would remove it. Changing its value makes the CLI its owner.
        path = f"/metadata/annotations/{StoredRequests.annotation.replace('/', '~1')}"
        operations = [
            {"op": "test", "path": path, "value": annotations[StoredRequests.annotation]},
            {"op": "replace", "path": path, "value": StoredRequests(untested=True).serialize()},
        ]
        with suppress(PatchTestError):  # The operator has already changed it.
            installation.client.patch(Node, metadata["name"], namespace, JsonPatch(operations))


def patch_from_file(obj: KubeObject, body: JsonObject) -> JsonObject:
    """Return the merge patch that applies a manifest. Fields that only the last applied one had are removed."""
    return merge(
        _with_removals(body, last_applied(obj)), {"metadata": {"annotations": {LAST_APPLIED: json.dumps(body)}}}
    )


def _with_removals(body: JsonObject, previous: JsonObject) -> JsonObject:
    patch: JsonObject = dict.fromkeys(previous) | body
    for key, old in previous.items():
        # Other field managers also write labels and annotations.
        new = body.get(key, {} if key in {"labels", "annotations"} else None)
        if isinstance(old, dict) and isinstance(new, dict):
            patch[key] = _with_removals(new, old)
    return patch
