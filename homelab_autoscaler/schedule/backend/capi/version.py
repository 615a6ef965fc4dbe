"""Chooses the Kubernetes version of a new Machine. Without one, kubeadm's bootstrap provider creates no join data."""

from typing import TYPE_CHECKING

from homelab_autoscaler.runtime import ForbiddenError
from homelab_autoscaler.schedule.backend.capi.discovery import CONTROL_PLANE_GROUP
from homelab_autoscaler.schedule.backend.capi.objects import as_dict, parse_reference
from homelab_autoscaler.schedule.validation import is_kubernetes_version

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from homelab_api.fivespot.v1beta1 import ScheduledMachine
    from homelab_autoscaler.schedule.backend.capi.discovery import KindDiscovery, Unstructured


def machine_version(
    discovery: KindDiscovery,
    scheduled_machine: ScheduledMachine,
    cluster: Unstructured | None,
    server_version: Callable[[], str],
) -> str | None:
    """Return `spec.version`, or else the cluster's version. Return None if no source has a valid version.

    Args:
        discovery: Reads the control plane object.
        scheduled_machine: The ScheduledMachine.
        cluster: Its Cluster, or None if the operator cannot read Clusters.
        server_version: Returns the version of the API server that the machine joins.

    Raises:
        ApiError: A request failed.
    """

    def candidates() -> Iterator[object]:
        yield scheduled_machine.spec.version
        if cluster is not None:
            control_plane = _control_plane(discovery, cluster)
            # The running version comes first. During an upgrade, the requested one is too new for a kubelet.
            yield control_plane.status.get("version") if control_plane else None
            yield as_dict(cluster.spec.get("topology")).get("version")
            yield control_plane.spec.get("version") if control_plane else None
        yield server_version()

    valid = (text for text in candidates() if isinstance(text, str) and is_kubernetes_version(text))
    return next((f"v{text.removeprefix('v')}" for text in valid), None)


def _control_plane(discovery: KindDiscovery, cluster: Unstructured) -> Unstructured | None:
    """Return the Cluster's control plane object, or None if there is none that the operator may read."""
    reference = as_dict(cluster.spec.get("controlPlaneRef"))
    group, kind, version = parse_reference(reference)
    name = str(reference.get("name") or "")
    served = discovery.find(group, kind, version) if group == CONTROL_PLANE_GROUP and name.strip(".") else None
    if served is None:
        return None
    try:
        return discovery.get_object(served, name, cluster.namespace)
    except ForbiddenError:
        return None
