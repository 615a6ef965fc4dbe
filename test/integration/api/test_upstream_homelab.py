"""The CRDs accept and keep what homecluster-dev/homelab-autoscaler 0.2.3 accepts."""

import pytest
from upstream import homelab
from upstream.fields import field_paths, lost_fields

from homelab_api import names
from homelab_api.v2alpha1 import Group, Node, NodeClaim

SLOT_REFERENCE = {
    "apiVersion": homelab.API_VERSION,
    "kind": "Node",
    "namespace": "lab",
    "name": "m",
    "uid": "0b7c1d52-5f0e-4a39-9d1c-3e8a6f2b4c70",
    "resourceVersion": "4711",
    "fieldPath": "spec",
}
MANIFESTS = {Group: homelab.group(), Node: homelab.slot(), NodeClaim: homelab.claim(slotRef=SLOT_REFERENCE)}


@pytest.fixture
def create(api, collection_path):
    """Return a function that creates an object, checks that the API server kept all of it, and parses it."""

    def create_and_compare(kind, manifest, status=None):
        path = collection_path(kind)
        stored = api.create(path, manifest)
        assert lost_fields(manifest, stored) == []
        if status is not None:
            stored = api.patch(f"{path}/{manifest['metadata']['name']}/status", {"status": status})
            assert lost_fields(status, stored["status"]) == []
        parsed = kind.from_json(stored)
        assert not parsed.spec.unsupported_reason
        return parsed

    return create_and_compare


@pytest.mark.parametrize("kind", MANIFESTS)
def test_every_upstream_spec_field_is_accepted_and_kept(create, kind):
    manifest = MANIFESTS[kind]
    assert set(homelab.SPEC_FIELDS[kind.resource.kind]) <= field_paths(manifest["spec"])
    create(kind, manifest)


def test_pruned_field_is_detected(api, collection_path):
    manifest = homelab.slot(nodeTaints=[{"key": "a", "effect": "NoSchedule", "unknown": 1}])
    assert lost_fields(manifest, api.create(collection_path(Node), manifest)) == ["spec.nodeTaints[].unknown"]


def test_unusual_upstream_values_are_accepted(create):
    create(Group, homelab.group(scaleDownUtilizationThreshold="70", scaleDownGpuUtilizationThreshold=""))
    startup = homelab.pod("on", "m", serviceAccount="", priorityClassName="", ttlSecondsAfterFinished=0)
    shutdown = homelab.pod("off", "m", ttlSecondsAfterFinished=2**31 - 1)
    pricing = {"hourlyRate": ".5", "podRate": ""}
    create(Node, homelab.slot(startupPodSpec=startup, shutdownPodSpec=shutdown, pricing=pricing))


def test_upstream_status_is_accepted_and_kept(create):
    create(Group, homelab.group(), homelab.group_status())
    create(Node, homelab.slot(), homelab.slot_status())
    sparse = {"previousPhase": "", "recentTransitions": [{"from": "", "to": "off"}], "lastClaim": {"reason": "Other"}}
    create(Node, homelab.slot("sparse"), sparse)


def test_columns_show_pool_from_either_label_and_zone(api, collection_path):
    labels = {"long": {names.LABEL_GROUP: "rack"}, "none": {}, "short": {"group": "desk"}}
    for name, pool_label in labels.items():
        api.create(collection_path(Node), homelab.slot(name) | {"metadata": {"name": name, "labels": pool_label}})
    table = api.request("GET", collection_path(Node), accept="application/json;as=Table;v=v1;g=meta.k8s.io").json()
    titles = [column["name"] for column in table["columnDefinitions"]]
    cells = [[row["cells"][titles.index(title)] for title in ("Name", "Group", "Zone")] for row in table["rows"]]
    assert cells == [["long", "rack", homelab.ZONE], ["none", None, homelab.ZONE], ["short", "desk", homelab.ZONE]]


def test_claim_has_upstream_short_name_and_category(api):
    resources = api.get(f"/apis/{homelab.API_VERSION}")["resources"]
    (claims,) = (resource for resource in resources if resource["name"] == "nodeclaims")
    assert "nc" in claims["shortNames"]
    assert "homelab-autoscaler" in claims["categories"]
