"""The webhook delays a new Node until it has its taints, and never denies it."""

from types import SimpleNamespace

import pytest

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_autoscaler.runtime.webhook import AdmissionRequest
from homelab_autoscaler.webhook.nodes import wait_for_taints

NOT_READY, GPU = ({"key": key, "effect": "NoSchedule"} for key in (names.TAINT_NOT_READY, "gpu"))


@pytest.mark.parametrize(("polls_until_tainted", "is_tainted"), [(3, True), (1000, False)])
def test_request_is_allowed_once_the_node_is_tainted_or_the_wait_ends(make, polls_until_tainted, is_tainted):
    slot, sleeps = make.slot(spec={"nodeTaints": [GPU]}), []
    metadata = {"name": "n", "creationTimestamp": "2100-01-01T00:00:00Z"}

    def taints():
        return [NOT_READY, GPU] if len(sleeps) >= polls_until_tainted else [NOT_READY]

    client = SimpleNamespace(get=lambda *_: CoreNode.from_json({"metadata": metadata, "spec": {"taints": taints()}}))
    clock = SimpleNamespace(monotonic=lambda: sum(sleeps), sleep=sleeps.append)
    request = AdmissionRequest(uid="1", operation="UPDATE", name="n")
    assert wait_for_taints(client, clock, lambda _: [slot], lambda *_: None, request).allowed
    assert (GPU in taints()) == is_tainted
