"""Tests that placeholders left by `manifests pool` are rejected, so an incomplete slot cannot be applied."""

import orjson
import pytest

from homelab_api.core import CoreNode
from homelab_autoscaler.install.pool import DRIVER_TEMPLATES, PLACEHOLDER, generate_pool

SLOTS = "/apis/infra.homecluster.dev/v2alpha1/namespaces/default/nodes"


def count_placeholders(value):
    """Count the placeholder values."""
    if isinstance(value, dict):
        return sum(map(count_placeholders, value.values()))
    return int(value == PLACEHOLDER)


@pytest.mark.parametrize("driver", DRIVER_TEMPLATES)
def test_error_names_every_placeholder_field(api, driver):
    node = CoreNode.from_json({"metadata": {"name": "w1"}})
    (_, slot) = generate_pool([node], [], frozenset(), "rack", "default", driver).objects
    headers = {"content-type": "application/json"}
    response = api.request("POST", f"{SLOTS}?dryRun=All", body=orjson.dumps(slot), headers=headers)
    placeholder_errors = [
        cause for cause in orjson.loads(response.body)["details"]["causes"] if PLACEHOLDER in cause["message"]
    ]
    assert response.status == 422
    assert len({cause["field"] for cause in placeholder_errors}) == count_placeholders(slot["spec"]) > 0
