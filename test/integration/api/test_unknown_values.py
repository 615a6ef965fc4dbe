"""What `manifests pool` leaves open is refused by name: nobody applies half a pool and wonders."""

import orjson
import pytest

from homelab_api.core import CoreNode
from homelab_autoscaler.install.pool import DRIVER_TEMPLATES, PLACEHOLDER, generate_pool

SLOTS = "/apis/infra.homecluster.dev/v2alpha1/namespaces/default/nodes"


def open_fields(value):
    """How many values still have to be written."""
    if isinstance(value, dict):
        return sum(map(open_fields, value.values()))
    return int(value == PLACEHOLDER)


@pytest.mark.parametrize("driver", DRIVER_TEMPLATES)
def test_every_open_field_is_named(api, driver):
    node = CoreNode.from_json({"metadata": {"name": "w1"}})
    (_, slot) = generate_pool([node], [], frozenset(), "rack", "default", driver).objects
    headers = {"content-type": "application/json"}
    answer = api.request("POST", f"{SLOTS}?dryRun=All", body=orjson.dumps(slot), headers=headers)
    refused = [cause for cause in orjson.loads(answer.body)["details"]["causes"] if PLACEHOLDER in cause["message"]]
    assert answer.status == 422
    assert len({cause["field"] for cause in refused}) == open_fields(slot["spec"]) > 0
