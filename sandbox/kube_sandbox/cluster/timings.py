"""The delays of the simulated cluster, which can all be shortened by one factor."""

from dataclasses import dataclass, field, fields, replace

from kube_sandbox.kubelet.node_agent import KubeletTimings


@dataclass(frozen=True, slots=True)
class Timings:
    """Cluster delays in seconds. The defaults follow Kubernetes.

    `scaled` does not affect durations in API objects, such as activeDeadlineSeconds, ttlSecondsAfterFinished,
    tolerationSeconds and grace periods. Shorten those yourself when you speed up the sandbox.

    Attributes:
        factor: The speed-up that has been applied.
        node_grace: Time without a kubelet heartbeat until the node becomes Unknown.
        node_startup_grace: The same for a node that has never posted a status.
        pod_gc_quarantine: How long a node must be missing before its pods are deleted.
        namespace_retry: Interval between checks of a terminating namespace that is not yet empty.
        kubelet: The kubelets' delays.
    """

    factor: float = 1.0
    node_grace: float = 40.0
    node_startup_grace: float = 60.0
    pod_gc_quarantine: float = 40.0
    namespace_retry: float = 0.5
    kubelet: KubeletTimings = field(default_factory=KubeletTimings)

    def scaled(self, factor: float) -> Timings:
        """Return a copy with every delay divided by `factor`.

        Raises:
            ValueError: The factor is not positive.
        """
        if factor <= 0:
            raise ValueError(f"speed {factor} must be greater than 0. For example, 20 runs twenty times faster.")
        times = {
            item.name: getattr(self, item.name) / factor
            for item in fields(self)
            if item.name not in ("factor", "kubelet")
        }
        return replace(self, factor=self.factor * factor, kubelet=self.kubelet.scaled(factor), **times)
