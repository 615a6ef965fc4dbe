"""A stolen token of the ServiceAccount that acts for the users of a forward-auth proxy."""

import pytest
import yaml
from harness.schedule import ALWAYS_CLOSED
from installed.cluster import OPERATOR_NAMESPACE, ROOT

from homelab_api import names
from homelab_api.fivespot import v1beta1 as fivespot
from homelab_autoscaler.install.permissions import WEB_ACCOUNT
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.runtime.client.patch import MergePatch, merge
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import StoredRequests

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]

INFRA = f"/apis/{names.GROUP}/v2alpha1/namespaces/{POOLS_NAMESPACE}"
SCHEDULES = f"/apis/{fivespot.GROUP}/v1beta1/namespaces/{POOLS_NAMESPACE}/scheduledmachines"
POOL, SLOT = f"{INFRA}/groups/pool", f"{INFRA}/nodes/web-kept"
ENABLED, DISABLED, RECLAIMED = (f"{SCHEDULES}/web-{name}" for name in ("enabled", "disabled", "reclaimed"))
NEW_OBJECTS = {
    "nodereclaims": {"kind": "NodeReclaim", "metadata": {"name": "web"}, "spec": {"slotRef": {"name": "web"}}},
}
OWNED = {"metadata": {"ownerReferences": [{"apiVersion": "v1", "kind": "ConfigMap", "name": "gone", "uid": "gone"}]}}
HELD = {"metadata": {"finalizers": ["example.com/hold"]}}
LABELLED = {"metadata": {"labels": {"example.com/team": "a"}}}


def annotate(key, value="true"):
    return {"metadata": {"annotations": {key: value}}}


ALLOWED = [
    ("nodereclaims", {"spec": {"reason": "games"}}),
    (POOL, annotate(Freeze.annotation, "2099-01-01T00:00:00Z")),
    (SLOT, annotate(StoredRequests.annotation, '{"on":{}}')),
    (SLOT, annotate(StoredRequests.annotation, '{"off":{}}')),
    (ENABLED, annotate(fivespot.ANNOTATION_OVERRIDE)),
    (RECLAIMED, {"spec": {"enabled": True}, **annotate(fivespot.ANNOTATION_RECLAIM_DISABLED, None)}),
]
DENIED = [
    *((target, change) for target in (*NEW_OBJECTS, POOL, SLOT, ENABLED) for change in (OWNED, HELD, LABELLED)),
    *((target, annotate(names.ANNOTATION_ABANDON)) for target in (POOL, SLOT)),
    (SLOT, annotate(StoredRequests.annotation, '{"adopted":true}')),
    (SLOT, annotate(StoredRequests.annotation, '{"off":{"forcedAt":"2099-01-01T00:00:00Z"}}')),
    ("nodereclaims", {"spec": {"scheduledMachine": "other"}}),
    ("nodereclaims", {"spec": {"nodeUid": "other"}}),
    (POOL, {"spec": {"maxSize": 77}}),
    (SLOT, {"spec": {"startupPodSpec": {"image": "other"}}}),
    (ENABLED, {"spec": {"enabled": False}}),
    (ENABLED, annotate(fivespot.ANNOTATION_RECLAIM_DISABLED)),
    (DISABLED, {"spec": {"enabled": True}}),
    (RECLAIMED, {"spec": {"killIfCommands": ["sshd"]}}),
    (RECLAIMED, {"spec": {"schedule": {"exceptions": None}}}),
    (RECLAIMED, {"spec": {"schedule": {"enabled": False}}}),
]


@pytest.fixture
def thief(cluster, pool, webhook_down):
    """The ServiceAccount's client. The operator does not get the role for requesting its token."""
    component = ROOT / "config/components/web-ui-forward-auth"
    bodies = [
        body for name in ("role", "policy") for body in yaml.safe_load_all((component / f"{name}.yaml").read_text())
    ]
    cluster.apply_objects([body for body in bodies if body["metadata"]["name"] == WEB_ACCOUNT])
    admin = cluster.plane.client
    pool.create_slot("web-kept", "web-kept")
    for path in (ENABLED, DISABLED, RECLAIMED):
        name = path.rpartition("/")[2]
        metadata = {
            "name": name,
            "annotations": {fivespot.ANNOTATION_RECLAIM_DISABLED: "uid"} if path == RECLAIMED else {},
        }
        spec = {"slotRef": {"name": name}, "schedule": ALWAYS_CLOSED, "enabled": path == ENABLED}
        body = {
            "apiVersion": f"{fivespot.GROUP}/v1beta1",
            "kind": "ScheduledMachine",
            "metadata": metadata,
            "spec": spec,
        }
        admin.create(SCHEDULES, body)
    yield cluster.plane.api(f"system:serviceaccount:{OPERATOR_NAMESPACE}:{WEB_ACCOUNT}")
    for path in (SLOT, ENABLED, DISABLED, RECLAIMED):
        admin.delete(path)


def dry_run(client, target, change):
    """Create a changed copy of an entry of `NEW_OBJECTS`, or patch the object at a path."""
    if target in NEW_OBJECTS:
        body = {"apiVersion": f"{names.GROUP}/v2alpha1", **merge(NEW_OBJECTS[target], change)}
        return client.request("POST", f"{INFRA}/{target}", body=body, query={"dryRun": "All"})
    return client.request("PATCH", target, body=change, query={"dryRun": "All"}, content_type=MergePatch.content_type)


def test_token_can_write_only_the_fields_of_the_actions(thief):
    for target, change in ALLOWED:
        response = dry_run(thief, target, change)
        assert response.status in {200, 201}, (target, change, response.body)
    for target, change in DENIED:
        response = dry_run(thief, target, change)
        assert response.status == 403, (target, change, response.body)
        # The API server reports only one denial, and the policy for all users covers slots too.
        assert ("ValidatingAdmissionPolicy" if target == SLOT else f"{WEB_ACCOUNT} can") in str(response.body), change


def test_token_has_no_other_permissions(cluster, thief):
    def permissions(client):
        review = {"spec": {"namespace": OPERATOR_NAMESPACE}}
        rules = client.create("/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", review)["status"][
            "resourceRules"
        ]
        return {(resource, verb) for rule in rules for resource in rule["resources"] for verb in rule["verbs"]}

    writes = {
        "groups": ["patch"],
        "nodes": ["keep-off", "patch"],
        "nodeclaims": [],
        "nodereclaims": ["create", "delete", "reclaim"],
        "scheduledmachines": ["patch"],
    }
    cluster.kubectl("create", "serviceaccount", "web-unbound", "-n", OPERATOR_NAMESPACE)
    unbound = cluster.plane.api(f"system:serviceaccount:{OPERATOR_NAMESPACE}:web-unbound")
    expected = {(resource, verb) for resource, verbs in writes.items() for verb in ("get", "list", *verbs)}
    assert permissions(thief) - permissions(unbound) == expected
