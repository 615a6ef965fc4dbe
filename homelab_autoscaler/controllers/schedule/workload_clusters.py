"""Gives the reconciles of Cluster API machines their own workers, because they may wait for a workload cluster.

The schedule controller still receives all watch events, and forwards the requests for these machines. A slow cluster
therefore never delays a slot. The Cluster API workers are started when they are needed.
"""

from typing import TYPE_CHECKING, Final

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_autoscaler.runtime import ControllerBuilder, Result
from homelab_autoscaler.schedule.backend.capi.workload.clusters import WorkloadClusters

if TYPE_CHECKING:
    from homelab_autoscaler.controllers.dependencies import ControllerDependencies
    from homelab_autoscaler.runtime import Manager, Reconciler, Request

_MAX_WORKERS: Final = 256
"""This many reconciles must hang at the same time before another machine has to wait."""


def new_workload_clusters(manager: Manager, deps: ControllerDependencies) -> WorkloadClusters:
    """Create the connection cache, which the manager closes when it stops."""
    clusters = WorkloadClusters(
        clock=deps.clock,
        write_check=manager.leadership.check,
        allowed_nodes=deps.options.allowed_nodes,
        agent_namespace=deps.options.agent_namespace,
        drain_step=deps.settings.drain_interval,
    )
    manager.add(clusters)
    return clusters


class _ClusterApiReconciler:
    """Reconciles a Cluster API machine, and releases its connection when it is gone."""

    def __init__(self, deps: ControllerDependencies, clusters: WorkloadClusters, inner: Reconciler) -> None:
        self._deps = deps
        self._clusters = clusters
        self._inner = inner

    def reconcile(self, request: Request) -> Result:
        machine = self._deps.cached.schedules.get(request.name, request.namespace)
        if machine is None or machine.spec.slot_ref is not None:
            self._clusters.release(request)
            return Result()
        return self._inner.reconcile(request)


class ClusterApiForwarder:
    """Registers the controller for Cluster API machines, and forwards their requests to it.

    Args:
        inner: The reconciler of all ScheduledMachines.
    """

    def __init__(
        self, manager: Manager, deps: ControllerDependencies, clusters: WorkloadClusters, inner: Reconciler
    ) -> None:
        self._deps = deps
        self._inner = inner
        self._controller = (
            ControllerBuilder(manager, "cluster-api-schedule")
            .for_(ScheduledMachine, namespace=deps.options.schedule_namespace)
            .with_options(workers=_MAX_WORKERS)
            .complete(_ClusterApiReconciler(deps, clusters, inner))
        )
        clusters.enqueue = self._controller.enqueue

    def reconcile(self, request: Request) -> Result:
        """Reconcile the ScheduledMachine of a slot, or forward the request."""
        machine = self._deps.cached.schedules.get(request.name, request.namespace)
        if machine is None or machine.spec.slot_ref is not None:
            return self._inner.reconcile(request)
        self._controller.enqueue(request)
        return Result()
