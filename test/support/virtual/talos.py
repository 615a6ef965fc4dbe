"""Simulates how Talos cordons its own Node during a shutdown or an upgrade."""

from typing import TYPE_CHECKING, Final

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.phase import observed_power
from homelab_autoscaler.runtime import MergePatch

if TYPE_CHECKING:
    from virtual.cluster import VirtualCluster

CORDONED: Final = "talos.dev/cordoned"


class Talos:
    """Talos on machine "m". It annotates only a cordon that it sets, and removes any cordon that has the annotation."""

    def __init__(self, cluster: VirtualCluster) -> None:
        self._cluster = cluster
        self.is_upgrading = False
        cluster.spawn(self._run())

    def shut_down(self) -> None:
        """Act like `talosctl shutdown`."""
        self._apply(cordon=True)
        self._cluster.press_power_button()

    async def _run(self) -> None:
        cluster = self._cluster
        while True:
            was_ready = observed_power(cluster.node()) is PowerState.ON
            await cluster.time.sleep(4)  # The kubelet may be Ready before Talos uncordons.
            if was_ready and cluster.node() and cluster.power() in {"up", "stopping"}:
                self._apply(cordon=self.is_upgrading or cluster.power() == "stopping")

    def _apply(self, *, cordon: bool) -> None:
        node = self._cluster.node()
        if cordon != node.spec.unschedulable and (cordon or CORDONED in node.metadata.annotations):
            metadata = {"annotations": {CORDONED: "true" if cordon else None}}
            patch = MergePatch({"metadata": metadata, "spec": {"unschedulable": cordon}})
            self._cluster.client.patch(CoreNode, node.name, None, patch)
