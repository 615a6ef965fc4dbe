"""Sends the operator's writes to Kubernetes Nodes, and keeps them away from protected nodes.

Only `reclaim.request.clear_request`, which is always allowed, also writes to a Node. `PodEvictor` applies the same
protection to pods. See docs/design/node-protection.md.
"""

from contextlib import suppress
from typing import TYPE_CHECKING

from homelab_api.core import CoreNode
from homelab_autoscaler.lifecycle.node.patches import own_removals, with_exclusion
from homelab_autoscaler.runtime import ApiError, ConflictError, MergePatch, NotFoundError, StrategicMergePatch

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.runtime import Client


class NodeWriter:
    """Patches and deletes Nodes with a resourceVersion, so that the checked version is the one that changes.

    Args:
        client: The API client.
        protection_reason: `NodeProtection.reason` or `NodeProtection.removal_reason`.
    """

    def __init__(self, client: Client, protection_reason: Callable[[str, CoreNode], str]) -> None:
        self._client = client
        self._protection_reason = protection_reason

    def protection_reason(self, node: CoreNode) -> str:
        """Return why this writer only removes the operator's own changes from the Node, or "" if it is not limited."""
        return self._protection_reason(node.name, node)

    def apply(self, node: CoreNode, patch: JsonObject, own_taints: Collection[tuple[str, str]] = ()) -> CoreNode:
        """Apply the patch and return the updated Node. An empty patch sends no request.

        A protected Node only gets the parts of the patch that remove the operator's own changes.

        Args:
            node: The Node as it was read.
            patch: A merge patch.
            own_taints: The key and effect of further taints that the operator has added.

        Raises:
            ConflictError: The Node changed since it was read.
        """
        if patch and self.protection_reason(node):
            patch = own_removals(node, patch, own_taints)
        if not patch:
            return node
        metadata = {**patch.get("metadata", {}), "resourceVersion": node.metadata.resource_version}
        return self._client.patch(CoreNode, node.name, None, MergePatch({**patch, "metadata": metadata}))

    def try_apply(
        self, node: CoreNode, patch: JsonObject, own_taints: Collection[tuple[str, str]] = ()
    ) -> tuple[CoreNode, ApiError | None]:
        """Like `apply`, but return an error response instead of raising it.

        Returns:
            The updated Node and None, or the unchanged Node and the API server's error.

        Raises:
            ConflictError: The Node changed since it was read.
            NotFoundError: The Node no longer exists.
            TransportError: There was no response.
        """
        try:
            return self.apply(node, patch, own_taints), None
        except ConflictError, NotFoundError:
            raise
        except ApiError as error:
            if not error.status:  # There was no HTTP response.
                raise
            return node, error

    def try_cordon(self, node: CoreNode, patch: JsonObject) -> tuple[CoreNode, ApiError | None]:
        """Like `try_apply`, but also exclude the Node from load balancers, unless that is denied."""
        labelled = with_exclusion(node, patch)
        node, error = self.try_apply(node, labelled)
        return self.try_apply(node, patch) if error and error.refused and labelled != patch else (node, error)

    def cordon(self, node: CoreNode, patch: JsonObject) -> CoreNode:
        """Like `try_cordon`, but raise the error."""
        node, error = self.try_cordon(node, patch)
        if error is not None:
            raise error
        return node

    def set_metadata(self, node: CoreNode, metadata: JsonObject) -> CoreNode:
        """Like `apply` for labels and annotations, but also if the Node has changed. It must have the same UID."""
        patch = {"metadata": metadata}
        if self.protection_reason(node) and not (patch := own_removals(node, patch, ())):
            return node
        return self._client.patch(
            CoreNode, node.name, None, MergePatch({"metadata": {**patch["metadata"], "uid": node.uid}})
        )

    def set_condition(self, node: CoreNode, condition: JsonObject) -> None:
        """Set a condition that belongs to the operator. On a protected Node, it can only be set to False."""
        if condition["status"] == "False" or not self.protection_reason(node):
            patch = StrategicMergePatch({"metadata": {"uid": node.uid}, "status": {"conditions": [condition]}})
            self._client.patch(CoreNode, node.name, namespace=None, patch=patch, subresource="status")

    def delete(self, node: CoreNode) -> None:
        """Delete the Node of a machine that is off, unless it is protected or has changed since it was read.

        The precondition matters because a kubelet that comes back reuses the existing Node and does not recreate it
        after a delete. The machine would be on but invisible. If the Node has finalizers, it still exists after this
        call.

        Raises:
            ConflictError: The Node changed or was replaced. The machine may be running again.
        """
        if not self.protection_reason(node):
            with suppress(NotFoundError):
                self._client.delete(CoreNode, node.name, uid=node.uid, resource_version=node.metadata.resource_version)
