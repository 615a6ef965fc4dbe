"""A machine starts after its hosts, and a host is never powered off under a guest."""

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.cluster import VirtualCluster

from homelab_api.v2alpha1 import Call

pytestmark = [pytest.mark.faults, pytest.mark.slow]

BOTH_KINDS = pytest.mark.parametrize("kind", ["standalone", "node"])


@pytest.fixture
def cluster():
    with VirtualCluster() as cluster:
        cluster.start()
        cluster.apply_group("hosts")
        yield cluster


def add_host(cluster, kind="standalone", name="host", slot=None, **machine):
    add = cluster.add_machine if kind == "node" else cluster.add_standalone_machine
    add(name, slot={"activityCheck": ACTIVITY_CHECK, **(slot or {})}, group="hosts", **machine)


def add_guest(cluster, *hosts, name="m", **slot):
    cluster.add_machine(name, slot={"dependsOn": list(hosts or ["host"]), **slot})


def wait(cluster, predicate, within=900):
    """Wait for the predicate, and check on the way that no guest runs without its host."""

    def holds():
        assert cluster.power() == "off" or cluster.power("host") == "up"
        return predicate()

    cluster.until("the expected state", holds, within)


def wait_until_off(cluster, within=900):
    wait(cluster, lambda: cluster.power("host") == "off" and not any(c.active for c in cluster.claims()), within)


def start_guest(cluster):
    claim = cluster.create_claim(call=Call.MANUAL)
    wait(cluster, lambda: cluster.phase(claim) == "ready", 1800)
    return claim


def host_claim(cluster):
    return next((claim for claim in cluster.claims() if claim.slot_name == "host" and claim.wants_machine), None)


@BOTH_KINDS
def test_host_boots_first_and_stops_last_on_the_same_circuit(cluster, kind):
    circuit = {"circuit": {"name": "rack", "maxBooting": 1}}
    add_host(cluster, kind, slot=circuit)
    add_guest(cluster, **circuit)
    claim = start_guest(cluster)
    assert (host_claim(cluster).spec.request.call, host_claim(cluster).spec.requested_by) == (Call.DEPENDENCY, "m")
    cluster.delete_claim(claim)
    wait_until_off(cluster, within=240)
    assert cluster.commands() == cluster.commands("host") == ["on", "off"]
