"""Tests of field selectors on NodeClaims."""

import pytest

CLAIMS = {"a": "rack-1", "b": "rack-2", "c": "rack-1"}


@pytest.fixture
def claims(api, base_path):
    for name, slot in CLAIMS.items():
        info = {"apiVersion": "infra.homecluster.dev/v2alpha1", "kind": "NodeClaim", "metadata": {"name": name}}
        api.create(
            f"{base_path}/nodeclaims",
            info | {"spec": {"slotRef": {"name": slot}, "request": {"call": "Manual", "group": "rack"}}},
        )
    return f"{base_path}/nodeclaims"


@pytest.mark.kubernetes_since("1.31")
def test_claims_can_be_selected_by_slot_name(api, claims):
    found = api.request("GET", f"{claims}?fieldSelector=spec.slotRef.name%3Drack-1").json()
    assert sorted(item["metadata"]["name"] for item in found["items"]) == ["a", "c"]


def test_undeclared_field_selector_is_rejected(api, claims):
    answer = api.request("GET", f"{claims}?fieldSelector=spec.request.group%3Drack")
    assert answer.status == 400
    assert answer.json()["reason"] == "BadRequest"
