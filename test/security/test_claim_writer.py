"""A user who can only write NodeClaims."""

import pytest
from installed.claims import create_claim

from homelab_api.v2alpha1 import Node, NodeClaim
from homelab_autoscaler.runtime import ForbiddenError

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]


@pytest.fixture(scope="module")
def writer(cluster):
    return cluster.actor("claim-writer", "homelab-autoscaler-operator")


@pytest.mark.usefixtures("operator")
def test_claim_writer_powers_a_machine_on_and_off(cluster, pool, writer):
    slot = cluster.add_machine(pool, "claimed")
    pool.until("the slot has a phase", lambda: pool.slot(slot).status.phase)
    claim = create_claim(writer.client, "by-writer", slot)
    pool.until("the claim is ready", lambda: pool.phase(claim) == "ready")
    with pytest.raises(ForbiddenError):
        writer.client.delete(Node, slot, pool.namespace)
    writer.client.delete(NodeClaim, claim.name, pool.namespace)
    pool.until("the claim is gone", lambda: pool.phase(claim) == "gone")
    assert cluster.commands(slot) == ["on", "off"]
