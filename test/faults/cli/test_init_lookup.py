"""`init` looks up a MAC address with a temporary pool and slot."""

from dataclasses import replace
from datetime import timedelta
from types import SimpleNamespace

import pytest
from virtual.cluster import NAMESPACE, VirtualCluster

from homelab_api.v2alpha1 import Group
from homelab_autoscaler.cli.init.discovery import DiscoveryError, mac_address
from homelab_autoscaler.cli.init.machine import Machine
from homelab_autoscaler.cli.power_probe import PROBE_TIMEOUT
from homelab_autoscaler.slot.pod_policy import PodPolicy
from homelab_autoscaler.views.snapshot import PoolSnapshot, read_pool_snapshot
from kube_sandbox.apiserver import Fault

pytestmark = pytest.mark.faults


def test_denied_pod_is_reported_before_the_timeout_and_views_show_no_temporary_pool():
    shown, leftovers = set(), []

    def sleep(seconds):
        cluster.run(seconds)
        snapshot = read_pool_snapshot(cluster.client, NAMESPACE, cluster.clock)
        shown.update(obj.name for obj in (*snapshot.groups, *snapshot.slots))
        leftovers[:] = cluster.client.list(Group, NAMESPACE).items

    with VirtualCluster() as cluster:
        cluster.assembly = replace(cluster.assembly, pod_policy=PodPolicy(allow_wake_on_lan=True))
        cluster.start()
        cluster.apply_group()
        denial = Fault(kind="error", code=403, verb="create", resource="/pods", message="hostNetwork is not allowed")
        cluster.plane.server.faults.add(denial)
        clock = SimpleNamespace(now=cluster.clock.now, monotonic=cluster.clock.monotonic, sleep=sleep)
        installation = SimpleNamespace(
            client=cluster.client, clock=clock, namespace=NAMESPACE, timeout=PROBE_TIMEOUT / 4, nodes={}
        )

        with pytest.raises(DiscoveryError, match=r"^Job .* cannot start: .*hostNetwork is not allowed"):
            mac_address(installation, Machine("pc", "10.0.0.2", "10.0.0.2"), {})

        later = PoolSnapshot(groups=tuple(leftovers), at=cluster.clock.now() + timedelta(hours=1))
    assert shown == {"pool"}
    assert len(later.without_lookups().groups) == 2, "what a killed command leaves behind is not hidden for ever"
