"""Manages the node label that schedules the reclaim agent and the ConfigMap that configures it.

Both are removed when the node has no process patterns. The node owns the ConfigMap, so it is garbage collected with the
node even while no manager is running. See docs/design/reclaim.md.
"""

from typing import TYPE_CHECKING

from homelab_api import names
from homelab_api.core import ConfigMap, CoreNode
from homelab_api.meta import ObjectMeta, OwnerReference
from homelab_autoscaler.reclaim.config_map import AGENT_LABELS, CONFIG_KEY, config_map_name, render_config
from homelab_autoscaler.runtime import (
    AlreadyExistsError,
    ApiError,
    ConflictError,
    DeniedError,
    ForbiddenError,
    InvalidError,
    MergePatch,
    NotFoundError,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_autoscaler.lifecycle.node.writer import NodeWriter
    from homelab_autoscaler.runtime import Client


class AgentConfigWriter:
    """Writes the agent's label and ConfigMap for a node.

    Args:
        client: The API client.
        node_writer: Writes the label.
        namespace: The namespace of the agents.
        watched_namespace: The namespace whose slots this operator manages, or None for all namespaces.
    """

    def __init__(
        self, client: Client, node_writer: NodeWriter, namespace: str, watched_namespace: str | None = None
    ) -> None:
        self._client = client
        self._node_writer = node_writer
        self.namespace = namespace
        self._watched_namespace = watched_namespace

    def sync(self, node: CoreNode, patterns: Sequence[str]) -> bool:
        """Make the node's label and ConfigMap match the patterns. Without patterns, remove both.

        Returns:
            False if the agent is not installed, which means that its namespace or the manager's Role there is missing.
        """
        if not patterns:
            self.remove(node)
            return True
        try:
            installed = self._apply_config_map(node, render_config(patterns))
        except ForbiddenError as error:
            _raise_if_admission_denial(error)
            return False
        labelled = node.metadata.labels.get(names.LABEL_RECLAIM_AGENT) == names.RECLAIM_AGENT_ENABLED
        if installed and not labelled:
            self._set_label(node, names.RECLAIM_AGENT_ENABLED)
        return installed

    def _is_enabled_by_other_operator(self, node: CoreNode) -> bool:
        """Return whether another installation set the label. Every installation sees all nodes, but not all slots."""
        enabled_by_namespace = node.metadata.annotations.get(names.ANNOTATION_AGENT_ENABLED_BY)
        if not enabled_by_namespace or not self._watched_namespace:
            return False  # An operator that watches all namespaces treats every label as its own.
        return enabled_by_namespace != self._watched_namespace

    def remove(self, node: CoreNode) -> CoreNode:
        """Remove the ConfigMap and the label, and return the updated node.

        The label is removed last, so that the next sync cleans up after a crash.
        """
        if names.LABEL_RECLAIM_AGENT not in node.metadata.labels or self._is_enabled_by_other_operator(node):
            return node
        try:
            self.delete_config_map(node.name)
        except ApiError as error:
            # If the API server responded, remove the label anyway. The caller's retry then skips this step, so a delete
            # that keeps failing cannot block a reclaim.
            if error.status:
                self._set_label(node, None)
            raise
        return self._set_label(node, None)

    def delete_config_map(self, node_name: str) -> None:
        """Delete a node's ConfigMap. The node need not exist. A ConfigMap that was recreated meanwhile is kept."""
        name = config_map_name(node_name)
        try:
            existing = self._client.get(ConfigMap, name, self.namespace)
            self._client.delete(ConfigMap, name, self.namespace, uid=existing.uid)
        except NotFoundError, ConflictError:
            return
        except ForbiddenError as error:
            _raise_if_admission_denial(error)

    def _apply_config_map(self, node: CoreNode, text: str) -> bool:
        """Create or update the ConfigMap. Return False if the agents' namespace does not exist."""
        name = config_map_name(node.name)
        owner = OwnerReference(api_version="v1", kind="Node", name=node.name, uid=node.uid)
        metadata = ObjectMeta(name=name, namespace=self.namespace, labels=dict(AGENT_LABELS), owner_references=[owner])
        desired = ConfigMap(metadata=metadata, data={CONFIG_KEY: text})
        try:
            existing = self._client.get(ConfigMap, name, self.namespace)
        except NotFoundError:
            try:
                self._client.create(desired)
            except AlreadyExistsError:
                return self._apply_config_map(node, text)
            except NotFoundError:
                return False
            return True
        owner_uids = [entry.uid for entry in existing.metadata.owner_references]
        if existing.data.get(CONFIG_KEY) != text or owner_uids != [node.uid]:
            body = {"metadata": {"ownerReferences": [owner.to_json()]}, "data": {CONFIG_KEY: text}}
            try:
                self._client.patch(ConfigMap, name, self.namespace, MergePatch(body))
            except InvalidError:  # For example, someone has made the ConfigMap immutable.
                self._client.delete(ConfigMap, name, self.namespace, uid=existing.uid)
                self._client.create(desired)
        return True

    def _set_label(self, node: CoreNode, value: str | None) -> CoreNode:
        """Set the agent's label and return the updated node. A value of None removes the label."""
        labels = {names.LABEL_RECLAIM_AGENT: value}
        annotations = {names.ANNOTATION_AGENT_ENABLED_BY: self._watched_namespace if value else None}
        try:
            return self._node_writer.set_metadata(node, {"labels": labels, "annotations": annotations})
        except NotFoundError:
            return node


def _raise_if_admission_denial(error: ForbiddenError) -> None:
    """Re-raise a denial by an admission controller. An RBAC error only means that the agent is not installed."""
    if isinstance(error, DeniedError):
        raise error
