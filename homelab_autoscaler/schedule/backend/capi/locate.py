"""Decides which cluster a machine's node is in, and finds the node there.

Node names repeat across clusters, so a wrong answer would drain another machine. The rules are:

- A kubeconfig Secret selects the workload cluster. See `kubeconfig_ref`.
- Without that Secret, the node is looked up in the management cluster. That never applies if the spec names the Secret,
  or if the status shows that the machine is in a workload cluster.
- A node that has the same UID in the management cluster is handled there. The kubeconfig then points to the management
  cluster itself, so the node can have a slot or run the operator.
- The node in `status.nodeRef` is not replaced by a node from another API server, even if name and provider ID match.
"""

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Final

from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ANNOTATION_MACHINE_UID, MachineReason, WorkloadClusterRef
from homelab_autoscaler.runtime import ApiError, NotFoundError, Request, get_or_none
from homelab_autoscaler.schedule.backend.capi.cluster import ClusterUnusableError
from homelab_autoscaler.schedule.backend.capi.objects import is_node_of_machine, machine_node_name
from homelab_autoscaler.schedule.backend.capi.workload.kubeconfig import (
    KubeconfigError,
    kubeconfig_ref,
    read_kubeconfig,
)

if TYPE_CHECKING:
    from collections.abc import Collection

    from homelab_api.fivespot.v1beta1 import KubeconfigSecretRef, ScheduledMachine
    from homelab_autoscaler.schedule.backend.capi.cluster import NodeCluster
    from homelab_autoscaler.schedule.backend.capi.discovery import Unstructured
    from homelab_autoscaler.schedule.backend.capi.workload.clusters import WorkloadClusters

_ENABLE_HINT: Final = (
    "Set the Helm value clusterAPI.workloadClusters.enabled=true, or add the Kustomize component "
    "config/components/workload-clusters"
)
_ALLOWLIST: Final = (
    "the Helm value clusterAPI.workloadClusters.secretNames, or with Kustomize to resourceNames of the ClusterRole "
    "homelab-autoscaler-kubeconfigs"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeLocation:
    """The cluster and the nodes of a machine.

    Attributes:
        usable_cluster: The cluster of the nodes, or None if it cannot be used.
        problem: Why it cannot be used. Both nodes are then None, although they may exist.
        workload: The value for `status.workloadCluster`.
        node: The Machine's node, if the cluster has it.
        leftover_node: A node that an earlier Machine left behind and that still has the ScheduledMachine's UID. Cluster
            API does not delete the nodes of a Cluster whose control plane it does not know, and the kubelet may still
            be running.
        protection_reason: Why the Machine must not be deleted, or "".
        kubeconfig_hint: How to give the operator access to a node in another cluster.
    """

    usable_cluster: NodeCluster | None = None
    problem: ClusterUnusableError | None = None
    workload: WorkloadClusterRef | None = None
    node: CoreNode | None = None
    leftover_node: CoreNode | None = None
    protection_reason: str = ""
    kubeconfig_hint: str = _ENABLE_HINT

    @property
    def cluster(self) -> NodeCluster:
        """The cluster. Use it only if there is a node or no `problem`."""
        assert self.usable_cluster is not None, self.problem
        return self.usable_cluster

    @property
    def is_cleanup_blocked(self) -> bool:
        """Whether the cluster cannot be used but may still exist. A missing Secret means a deleted Cluster."""
        return self.problem is not None and self.problem.reason is not MachineReason.KUBECONFIG_NOT_FOUND


class NodeLocator:
    """Finds the nodes of ScheduledMachines.

    Args:
        management: The cluster in which the operator runs.
        workloads: The workload clusters, or None if the operator may not read their Secrets.
    """

    def __init__(self, management: NodeCluster, workloads: WorkloadClusters | None) -> None:
        self._management = management
        self._workloads = workloads

    def locate(self, machine: ScheduledMachine, capi_machine: Unstructured | None) -> NodeLocation:
        """Return the cluster and the nodes of a ScheduledMachine and its Machine.

        Raises:
            ApiError: A request to the management cluster failed with a transient error.
        """
        node_name = machine_node_name(capi_machine) if capi_machine is not None else ""
        node_ref, recorded = machine.status.node_ref, machine.status.workload_cluster
        known_uid = node_ref.uid if node_ref is not None and node_ref.name == node_name else ""
        management_node = self._management.get_node(node_name) if known_uid else None
        if management_node is not None and management_node.uid != known_uid:
            management_node = None
        try:
            location = self._look_up(
                machine, capi_machine, node_name, is_in_management_cluster=management_node is not None
            )
        except ClusterUnusableError as problem:
            location = NodeLocation(problem=problem, workload=recorded)
        is_known_node = location.node is not None and location.node.uid == known_uid
        if known_uid and not is_known_node and _server_hash(location.workload) != _server_hash(recorded):
            location = replace(location, node=None, workload=recorded)
        if location.node is not None:
            return replace(location, protection_reason=location.cluster.node_writer.protection_reason(location.node))
        if management_node is not None:  # A broken kubeconfig must not end the protection of the operator's own node.
            return replace(location, protection_reason=self._management.node_writer.protection_reason(management_node))
        return location

    def _look_up(
        self,
        machine: ScheduledMachine,
        capi_machine: Unstructured | None,
        node_name: str,
        *,
        is_in_management_cluster: bool,
    ) -> NodeLocation:
        previous_name = machine.status.node_ref.name if machine.status.node_ref is not None else ""
        names = {node_name, previous_name} - {""}
        skips_secret = is_in_management_cluster and machine.spec.kubeconfig_secret_ref is None
        found = None if skips_secret else self._read_workload_nodes(machine, capi_machine, names)
        if found is None or self._has_management_node(found[1].values()):
            location = NodeLocation(usable_cluster=self._management)
            if self._workloads is not None:
                hint = f'Check that Secret "{kubeconfig_ref(machine).name}" exists, and add it to {_ALLOWLIST}'
                location = replace(location, kubeconfig_hint=hint)
            nodes = {name: node for name in names if (node := self._management.get_node(name)) is not None}
        else:
            location, nodes = found
        node, leftover = nodes.get(node_name), nodes.get(previous_name) if previous_name != node_name else None
        if node is not None and (capi_machine is None or not is_node_of_machine(capi_machine, node)):
            node = None
        # Users can edit the status, so the name of the previous node is not enough.
        if leftover is not None and leftover.metadata.annotations.get(ANNOTATION_MACHINE_UID) != machine.uid:
            leftover = None
        return replace(location, node=node, leftover_node=leftover)

    def _has_management_node(self, nodes: Collection[CoreNode]) -> bool:
        """Return whether one of the nodes is in the management cluster. Its cache may not have a new node yet."""
        for node in nodes:
            local = self._management.get_node(node.name)
            if local is None or local.uid != node.uid:
                local = get_or_none(self._management.client, CoreNode, node.name)
            if local is not None and local.uid == node.uid:
                return True
        return False

    def _read_workload_nodes(
        self, machine: ScheduledMachine, capi_machine: Unstructured | None, names: Collection[str]
    ) -> tuple[NodeLocation, dict[str, CoreNode]] | None:
        """Return the machine's workload cluster and its nodes with these names, or None if there is no such cluster.

        Raises:
            ClusterUnusableError: The machine has a workload cluster, but it cannot be used.
        """
        ref = kubeconfig_ref(machine, str(capi_machine.spec.get("clusterName")) if capi_machine is not None else "")
        recorded = machine.status.workload_cluster
        is_required = machine.spec.kubeconfig_secret_ref is not None or None not in (recorded, capi_machine)
        if self._workloads is None:
            if not is_required:
                return None
            text = f'cannot use the kubeconfig in Secret "{ref.name}": workload clusters are disabled. {_ENABLE_HINT}'
            raise ClusterUnusableError(MachineReason.WORKLOAD_CLUSTERS_DISABLED, text)
        # Even without a Machine, the recorded workload cluster is required until the spec selects another Secret.
        is_required = is_required or (recorded is not None and recorded.secret_name == ref.name)
        request = Request(machine.namespace, machine.name)
        try:
            kubeconfig = read_kubeconfig(self._management.client, machine.namespace, ref)
            cluster = self._workloads.use(request, ref, kubeconfig, names)
        except (ApiError, KubeconfigError) as error:
            if isinstance(error, ApiError) and not error.refused and not isinstance(error, NotFoundError):
                raise
            self._workloads.release(request)
            if isinstance(error, ApiError) and not is_required:
                return None
            raise _to_cluster_error(ref, error) from None
        try:
            if not names:
                cluster.connection.check_reachable()
            nodes = {name: node for name in names if (node := cluster.nodes.get_node(name)) is not None}
        except ApiError as error:
            if cluster.connection.is_closed:  # The operator closed the connection, so this is not an outage.
                raise
            text = f'cannot reach the workload cluster of Secret "{ref.name}": {cluster.connection.describe(error)}'
            raise ClusterUnusableError(MachineReason.WORKLOAD_CLUSTER_UNREACHABLE, text) from None
        workload = WorkloadClusterRef(secret_name=ref.name, server_hash=kubeconfig.server_hash)
        return NodeLocation(usable_cluster=cluster.nodes, workload=workload), nodes


def _server_hash(workload: WorkloadClusterRef | None) -> str:
    return workload.server_hash if workload is not None else ""


def _to_cluster_error(ref: KubeconfigSecretRef, error: ApiError | KubeconfigError) -> ClusterUnusableError:
    if isinstance(error, KubeconfigError):
        reason, cause = MachineReason.KUBECONFIG_INVALID, str(error)
    elif isinstance(error, NotFoundError):
        reason = MachineReason.KUBECONFIG_NOT_FOUND
        cause = "it does not exist in this namespace. Create it, or name another one in spec.kubeconfigSecretRef"
    else:
        reason = MachineReason.KUBECONFIG_FORBIDDEN
        cause = f"the operator may not read it. Add it to {_ALLOWLIST}"
    return ClusterUnusableError(reason, f'cannot use the kubeconfig in Secret "{ref.name}": {cause}')
