"""Tests the provider's writes and its handling of API faults. Requires the embedded API server."""

import grpc
import pytest
from provider_cluster import ProviderCluster

from homelab_api.crd import definitions
from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_autoscaler.claim.names import claim_provider_id
from kube_sandbox.apiserver.faults import Fault
from kube_sandbox.testing import running_api_server

CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"


@pytest.fixture
def api():
    with running_api_server() as running:
        client = running.client()
        for definition in definitions():
            client.create(CRDS, definition)
        for name in ("pool", "system"):
            client.create("/api/v1/namespaces", {"metadata": {"name": name}})
        yield running


@pytest.fixture
def cluster(api):
    created = ProviderCluster(api.kubeconfig, "pool", "system")
    yield created
    created.admin.close()


@pytest.mark.slow
def test_increase_makes_one_write_per_machine_and_delete_makes_two(cluster, api):
    cluster.group(slots=3)
    with cluster.provider() as provider:
        revision_before = api.writes()[-1].revision
        provider.increase(2)
        claims = cluster.claims()
        writes = [(write.resource, write.verb) for write in api.writes(revision_before)]
        assert writes == [("nodeclaims", "create")] * 2, "slots and groups must not be written"
        for claim in claims:
            cluster.commit(claim)
        revision_before = api.writes()[-1].revision
        provider.delete(*[claim_provider_id(claim) for claim in claims])
        writes = sorted((write.resource, write.verb) for write in api.writes(revision_before))
        assert writes == [("nodeclaims", "delete")] * 2 + [("nodeclaims", "patch")] * 2


@pytest.mark.slow
def test_own_writes_stay_visible_while_the_watch_is_stalled(cluster, api):
    cluster.group(slots=3)
    with cluster.provider() as provider:
        provider.increase(1)
        api.add_fault(Fault(kind="delay-event", resource="*nodeclaims", seconds=30))
        provider.increase(1)
        assert provider.target() == 2
        claims = cluster.claims()
        provider.delete(claim_provider_id(claims[0]))
        assert provider.target() == 1
        api.clear_faults()


@pytest.mark.exhaustive
def test_refresh_fails_but_reads_succeed_while_the_api_server_is_unreachable(cluster, api):
    cluster.group(slots=1)
    with cluster.provider() as provider:
        provider.increase(1)
        api.add_fault(Fault(kind="reset", verb="list"))
        with pytest.raises(grpc.RpcError) as caught:
            provider.stub.Refresh(pb.RefreshRequest(), timeout=30)
        assert caught.value.code() is grpc.StatusCode.UNAVAILABLE
        assert "cannot reach the API server" in caught.value.details()
        assert provider.target() == 1
        api.clear_faults()
        provider.stub.Refresh(pb.RefreshRequest(), timeout=30)
