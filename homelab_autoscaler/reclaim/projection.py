"""What the agent on a machine is told: a label that brings it there, and a ConfigMap that says what to look for.

One function decides both. Neither outlives the wish for it: a node without them carries no trace of the agent.
The ConfigMap belongs to its node, so that it goes with it even while no manager runs.
Source: finos/5-spot, emergency reclaim, "Opt-in installation".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import ConfigMap, CoreNode
from homelab_api.meta import ObjectMeta, OwnerReference
from homelab_autoscaler.reclaim.config_map import config_map_name
from homelab_autoscaler.reclaim.patterns import CONFIG_KEY, render
from homelab_autoscaler.runtime import (
    AlreadyExistsError,
    ApiError,
    ConflictError,
    DeniedError,
    ForbiddenError,
    MergePatch,
    NotFoundError,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_autoscaler.runtime import Client

_LABELS: Final = {"app.kubernetes.io/name": "homelab-autoscaler", "app.kubernetes.io/component": "reclaim-agent"}


class Projection:
    """Writes label and ConfigMap.

    Args:
        namespace: where the agents run.
    """

    def __init__(self, client: Client, namespace: str) -> None:
        self._client = client
        self._namespace = namespace

    def bring(self, node: CoreNode, patterns: Sequence[str]) -> bool:
        """Bring a node's label and ConfigMap in step with the patterns; none take both away.

        Returns:
            False when no agent is installed: its namespace is not there, and so neither is our role in it.
        """
        labelled = node.metadata.labels.get(names.LABEL_RECLAIM_AGENT) == names.RECLAIM_AGENT_ENABLED
        if patterns:
            try:
                installed = self._keep(node, render(patterns))
            except ForbiddenError as error:
                _unless_denied(error)
                installed = False
            if not installed:
                return False
            if not labelled:
                self._label(node, names.RECLAIM_AGENT_ENABLED)
        elif names.LABEL_RECLAIM_AGENT in node.metadata.labels:
            self._withdraw(node)
        return True

    def _withdraw(self, node: CoreNode) -> None:
        """The label goes last: after a crash it alone tells that a ConfigMap may be left."""
        try:
            self.forget(node.name)
        except ApiError as error:
            if error.status:  # An ejection begins with this, and must not meet the same refusal at each try.
                self._label(node, None)
            raise
        self._label(node, None)

    def forget(self, node_name: str) -> None:
        """Delete the ConfigMap of a node, which may be gone; never one that somebody made since."""
        name = config_map_name(node_name)
        try:
            present = self._client.get(ConfigMap, name, self._namespace)
            self._client.delete(ConfigMap, name, self._namespace, uid=present.uid)
        except (NotFoundError, ConflictError):
            return
        except ForbiddenError as error:
            _unless_denied(error)

    def _keep(self, node: CoreNode, text: str) -> bool:
        name = config_map_name(node.name)
        owner = OwnerReference(api_version="v1", kind="Node", name=node.name, uid=node.uid)
        try:
            present = self._client.get(ConfigMap, name, self._namespace)
        except NotFoundError:
            metadata = ObjectMeta(name=name, namespace=self._namespace, labels=dict(_LABELS), owner_references=[owner])
            try:
                self._client.create(ConfigMap(metadata=metadata, data={CONFIG_KEY: text}))
            except AlreadyExistsError:
                return self._keep(node, text)
            except NotFoundError:
                return False
            return True
        if present.data.get(CONFIG_KEY) != text or [entry.uid for entry in present.metadata.owner_references] != [
            node.uid
        ]:
            body = {"metadata": {"ownerReferences": [owner.to_json()]}, "data": {CONFIG_KEY: text}}
            self._client.patch(ConfigMap, name, self._namespace, MergePatch(body))
        return True

    def _label(self, node: CoreNode, value: str | None) -> None:
        body = {"metadata": {"uid": node.uid, "labels": {names.LABEL_RECLAIM_AGENT: value}}}
        try:
            self._client.patch(CoreNode, node.name, None, MergePatch(body))
        except NotFoundError:
            return


def _unless_denied(error: ForbiddenError) -> None:
    """Without the agents' namespace there is no role in it; what admission denies is something else."""
    if isinstance(error, DeniedError):
        raise error
