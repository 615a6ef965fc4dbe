"""Builders for manually created NodeClaims."""

from homelab_api import names
from homelab_api.v2alpha1 import NodeClaim
from homelab_autoscaler.install.roles import POOLS_NAMESPACE

API_VERSION = f"{names.GROUP}/v2alpha1"


def claim_body(name, slot, call="Manual", group="pool", **fields):
    deadline = "2099-01-01T00:00:00Z"
    spec = {"slotRef": {"name": slot}, "request": {"call": call, "group": group}, "deadlineAt": deadline, **fields}
    return {"apiVersion": API_VERSION, "kind": "NodeClaim", "metadata": {"name": name}, "spec": spec}


def create_claim(client, *arguments, **options):
    return client.create_json(NodeClaim, claim_body(*arguments, **options), POOLS_NAMESPACE)
