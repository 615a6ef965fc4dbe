"""The monitor of the Cluster API fault scenarios detects violations."""

from dataclasses import replace

import pytest
from capi import scenarios
from virtual.cluster import run_sync
from virtual.runner import VirtualRunner

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_autoscaler.runtime import MergePatch
from kube_sandbox.apimachinery import resources

pytestmark = pytest.mark.faults


def test_invariant_checks_detect_misbehaving_manager():
    def misbehaves(cluster):
        manager, kinds = cluster.plane.server.local("homelab:manager"), cluster.kinds
        for kind in (kinds.bootstrap, kinds.machine):
            run_sync(manager.delete(resources.path(kind, "lab", "web")))
        scenarios.kill_switch_set(cluster)
        cluster.kill_operator()
        cluster._create_as_admin(kinds.bootstrap, {"metadata": {"name": "web"}})
        cluster.run(90)
        cluster.client.patch(ScheduledMachine, "web", "lab", MergePatch({"metadata": {"finalizers": None}}))
        scenarios.deleted(cluster)

    assert VirtualRunner().run(
        replace(scenarios.CAPI_SCENARIOS[0], before=scenarios.running, run=misbehaves)
    ).violations == [
        "an object is deleted before its Machine",
        "an object outlives its ScheduledMachine",
        "the Machine is deleted during its window",
        "the objects remain after the window",
        "unexpected create outside the window",
        "created (2, 1, 1) times",
    ]
