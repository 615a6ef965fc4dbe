"""A machine powers off beside all of Longhorn's pods. Runs on virtual time."""

import pytest
from virtual.longhorn import NAMESPACE, Longhorn

from homelab_api.core import Pod
from homelab_api.v2alpha1 import Call

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]


def sidecar_nodes(cluster):
    pods = cluster.client.list(Pod, NAMESPACE).items
    return [pod.spec.node_name for pod in pods if pod.name.startswith("csi-") and not pod.deleting]


def test_csi_sidecars_leave_an_idle_machine_and_leave_again_after_an_upgrade(cluster):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "120s"})
    cluster.add_machine("always-on", create_slot=False, boot_seconds=3)
    cluster.press_power_button("always-on")
    cluster.add_machine("m", boot_seconds=3, stop_seconds=1)
    cluster.create_claim("m", Call.WAKE_ON_DEMAND)
    cluster.run(30)
    longhorn = Longhorn(cluster)
    longhorn.install_workloads(cluster)
    cluster.run(30)
    assert "node-m" in sidecar_nodes(cluster)
    cluster.run(300)
    assert cluster.commands() == ["on", "off"]

    upgrade = cluster.spawn(longhorn.upgrade("v2"))
    cluster.until("upgraded", upgrade.done, within=300, step=5)
    assert "node-m" in sidecar_nodes(cluster)
    cluster.run(600)
    assert cluster.commands() == ["on", "off"] * 2
    assert sidecar_nodes(cluster) == ["node-always-on"] * 12
