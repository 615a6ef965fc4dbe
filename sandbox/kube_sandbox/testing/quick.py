"""The default simulator options of the `cluster` fixture."""

from typing import Final

from kube_sandbox.cluster.simulators import SimulatorOptions
from kube_sandbox.cluster.timings import Timings
from kube_sandbox.kubelet.node_agent import KubeletTimings, NodeSpec

QUICK_CLUSTER: Final = SimulatorOptions(
    # Pods start and stop quickly. Periodic work keeps its real interval, so that skipping an hour costs few requests
    # and a busy test host does not make nodes look dead.
    timings=Timings(
        factor=20.0,
        namespace_retry=0.05,
        kubelet=KubeletTimings(ready_after=0.05, register_retry=0.1, restart_backoff=0.5, prepare_retry=0.1),
    ),
    host_node=False,
    nodes=(NodeSpec("node-1"), NodeSpec("node-2")),
)
"""Controllers, a scheduler and two simulated nodes. No pod command is run."""
