"""The operator is down from the power-on until all of the claim's timeouts have expired."""

import pytest
from virtual.pending_pods import CAPACITY, create_pending_pod

from homelab_api.core import Pod

pytestmark = pytest.mark.faults

STARTING = {"key": "example.com/starting", "effect": "NoSchedule"}


def boot_without_operator(cluster, **machine):
    cluster.apply_group(template={"capacity": CAPACITY}, wakeOnDemand={}, nodeReadinessTaints=[STARTING])
    cluster.add_machine(boot_seconds=20, **machine)
    create_pending_pod(cluster.client, "work")
    cluster.until("the power-on was sent", lambda: cluster.power() == "booting")
    cluster.kill_operator()
    cluster.run(30 * 60)
    (claim,) = cluster.claims()
    cluster.start()
    return claim


@pytest.mark.parametrize("first_patch_error", [None, pytest.param(500, marks=pytest.mark.slow)])
def test_machine_that_has_booted_keeps_its_running_pod(cluster, first_patch_error):
    claim = boot_without_operator(cluster)
    if first_patch_error:
        error = (first_patch_error, b'{"kind": "Status", "code": %d}' % first_patch_error)
        cluster.intercept_requests(
            lambda method, target: error if method == "PATCH" and target.startswith("/api/v1/nodes/") else None
        )
        cluster.run(1)
        cluster.intercept_requests(lambda *_: None)
    cluster.run(60)
    assert (cluster.phase(claim), cluster.commands()) == ("ready", ["on"])
    assert cluster.get(Pod, "work").status.phase == "Running"


@pytest.mark.slow
def test_machine_that_cannot_accept_pods_is_powered_off(cluster):
    claim = boot_without_operator(cluster, taints=(STARTING,))
    cluster.run(20)
    assert (cluster.phase(claim), cluster.commands()) == ("failed", ["on", "off"])
