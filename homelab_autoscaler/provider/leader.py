"""The pod label that lets the gRPC Service select the leader.

Only the leader serves gRPC, and its pod has the label `infra.homecluster.dev/leader=true`. A crash leaves the label
behind. A new leader therefore removes it from the other pods, and every pod removes its own label at startup.
"""

import os
from typing import TYPE_CHECKING

import structlog

from homelab_api import names
from homelab_api.core import Pod
from homelab_autoscaler.runtime.client.patch import MergePatch
from homelab_autoscaler.runtime.errors import ApiError
from homelab_autoscaler.slot.tolerations import parse_tolerations

if TYPE_CHECKING:
    from homelab_autoscaler.runtime.client import Client
    from homelab_autoscaler.slot.tolerations import TaintToleration

log = structlog.get_logger(__name__)
_TRUE = "true"
_MANAGER_CONTAINER = "manager"


class LeaderLabel:
    """Sets and clears the leader label on the operator's own pod. Does nothing outside a pod.

    API errors are only logged, because exiting would not fix them. Their symptom is a Service without endpoints.

    Args:
        client: Patches pods in the operator's namespace.
        name: Name of this pod, or "" outside a pod.
        namespace: Namespace of this pod.
    """

    def __init__(self, client: Client, name: str, namespace: str) -> None:
        self.image = ""
        """This pod's container image, which is the default image for power driver Jobs.

        It is taken from the response to the label patch, and is "" before the first patch.
        """
        self.tolerations: tuple[TaintToleration, ...] = ()
        """This pod's tolerations, from the same response."""
        self._client = client
        self._name = name
        self._namespace = namespace

    @classmethod
    def from_environment(cls, client: Client) -> LeaderLabel:
        """Use the pod named by POD_NAME and POD_NAMESPACE, which the Deployment sets."""
        return cls(client, os.environ.get("POD_NAME", ""), os.environ.get("POD_NAMESPACE", ""))

    @property
    def pod(self) -> str:
        """`<namespace>/<name>` of this pod, or "" outside a pod."""
        return f"{self._namespace}/{self._name}" if self._name else ""

    def acquire(self) -> None:
        """Label this pod and remove the label from all other pods."""
        if not self._name:
            return
        try:
            self._patch_label(self._name, _TRUE)
            others = self._client.list(Pod, self._namespace, label_selector=f"{names.LABEL_LEADER}={_TRUE}")
            for pod in others.items:
                if pod.name != self._name:
                    self._patch_label(pod.name, value=None)
        except ApiError as error:
            log.exception(
                "failed to label the leader pod; Cluster Autoscaler may be unable to connect", error=str(error)
            )

    def clear(self) -> None:
        """Remove the label from this pod."""
        if not self._name:
            return
        try:
            self._patch_label(self._name, value=None)
        except ApiError as error:
            log.warning("failed to remove the leader label", error=str(error))

    def _patch_label(self, pod: str, value: str | None) -> None:
        body = {"metadata": {"labels": {names.LABEL_LEADER: value}}}
        patched = self._client.patch(Pod, pod, self._namespace, MergePatch(body))
        if pod == self._name:
            self.tolerations = parse_tolerations(patched.spec.tolerations)
            self.image = next(
                (entry.image for entry in patched.spec.containers if entry.name == _MANAGER_CONTAINER), ""
            )
