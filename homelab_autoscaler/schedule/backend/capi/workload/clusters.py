"""Keeps one connection for each kubeconfig that a ScheduledMachine uses."""

import threading
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

from homelab_autoscaler.lifecycle.drain.eviction import PodEvictor
from homelab_autoscaler.lifecycle.node.writer import NodeWriter
from homelab_autoscaler.reclaim.agent_config import AgentConfigWriter
from homelab_autoscaler.schedule.backend.capi.cluster import NodeCluster
from homelab_autoscaler.schedule.backend.capi.workload.connection import WorkloadConnection
from homelab_autoscaler.slot.node_protection import NodeProtection

if TYPE_CHECKING:
    from collections.abc import Callable, Collection

    from homelab_api.fivespot.v1beta1 import KubeconfigSecretRef
    from homelab_autoscaler.runtime import Clock, Request, StopSignal
    from homelab_autoscaler.schedule.backend.capi.workload.kubeconfig import Kubeconfig


class _SecretKey(NamedTuple):
    namespace: str
    name: str
    key: str


class _Usage(NamedTuple):
    """The kubeconfig that a ScheduledMachine uses, and the nodes whose changes trigger its reconcile."""

    secret: _SecretKey
    node_names: Collection[str]


@dataclass(frozen=True, slots=True)
class WorkloadCluster:
    """A connection, and the objects that change nodes and pods through it."""

    connection: WorkloadConnection
    nodes: NodeCluster


class WorkloadClusters:
    """Opens a connection on first use, replaces it when its kubeconfig changes, and closes it when it is unused.

    It is thread-safe. Add it to the manager, so that all connections are closed when the manager stops.

    Args:
        write_check: Raises an exception if this process is not the leader and so may not write.
        allowed_nodes: Shell patterns of the node names that the operator may manage. Empty allows all.
        agent_namespace: The namespace of the reclaim agents in every workload cluster.
        drain_step: The time limit of one eviction step, in seconds.

    Attributes:
        enqueue: Triggers the reconcile of a ScheduledMachine. Set it once the controller exists.
    """

    def __init__(
        self,
        *,
        clock: Clock,
        write_check: Callable[[], None],
        allowed_nodes: tuple[str, ...],
        agent_namespace: str,
        drain_step: float,
    ) -> None:
        self.enqueue: Callable[[Request], None] = lambda _: None
        self._clock = clock
        self._write_check = write_check
        self._protection = NodeProtection(allowed_nodes=allowed_nodes)
        self._agent_namespace = agent_namespace
        self._drain_step = drain_step
        self._lock = threading.Lock()
        self._clusters: dict[_SecretKey, WorkloadCluster] = {}
        self._usage: dict[Request, _Usage] = {}

    def use(
        self, machine: Request, ref: KubeconfigSecretRef, kubeconfig: Kubeconfig, node_names: Collection[str]
    ) -> WorkloadCluster:
        """Return the cluster of a kubeconfig, and reconcile the ScheduledMachine when one of these nodes changes.

        Raises:
            KubeconfigError: A certificate or the key is invalid.
        """
        secret = _SecretKey(machine.namespace, ref.name, ref.key)
        with self._lock:
            cluster = previous = self._clusters.get(secret)
            if cluster is None or cluster.connection.kubeconfig != kubeconfig:
                cluster = self._clusters[secret] = self._connect(secret, kubeconfig)
                if previous is not None:
                    previous.connection.close()
            self._usage[machine] = _Usage(secret, node_names)
            self._close_unused()
        return cluster

    def release(self, machine: Request) -> None:
        """Record that a ScheduledMachine uses no workload cluster."""
        with self._lock:
            if self._usage.pop(machine, None) is not None:
                self._close_unused()

    def run(self, stop: StopSignal) -> None:
        """Wait until `stop` is set, then close all connections. This ends the reconciles that wait for a response."""
        stop.wait(None, self._clock)
        with self._lock:
            for cluster in self._clusters.values():
                cluster.connection.close()

    def _close_unused(self) -> None:
        for secret in self._clusters.keys() - {usage.secret for usage in self._usage.values()}:
            self._clusters.pop(secret).connection.close()

    def _connect(self, secret: _SecretKey, kubeconfig: Kubeconfig) -> WorkloadCluster:
        name, on_change = f"{secret.namespace}/{secret.name}", partial(self._enqueue_machines, secret)
        connection = WorkloadConnection(name, kubeconfig, self._clock, self._write_check, on_change)
        client, reason = connection.client, self._protection.removal_reason
        writer = NodeWriter(client, reason)
        nodes = NodeCluster(
            client=client,
            get_node=connection.get_node,
            node_writer=writer,
            evictor=PodEvictor(
                client, self._clock, self._drain_step, lambda node: bool(reason(node, connection.get_node(node)))
            ),
            # The last argument keeps an operator that runs in the workload cluster from removing the agent's label.
            agent_config=AgentConfigWriter(client, writer, self._agent_namespace, secret.namespace),
            protection=self._protection,
        )
        connection.start()
        return WorkloadCluster(connection, nodes)

    def _enqueue_machines(self, secret: _SecretKey, node_name: str | None) -> None:
        with self._lock:
            usages = list(self._usage.items())
        for machine, usage in usages:
            if usage.secret == secret and (node_name is None or node_name in usage.node_names):
                self.enqueue(machine)
