"""The roles `homelab-autoscaler-owner` and `homelab-autoscaler-viewer`, and the verb `reclaim`."""

import pytest

from homelab_api import names
from homelab_api.v2alpha1 import NodeReclaim
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.runtime import ForbiddenError, MergePatch
from kube_sandbox.apimachinery.status import ApiStatusError

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]

RECLAIMS = f"/apis/{names.GROUP}/v2alpha1/namespaces/{POOLS_NAMESPACE}/nodereclaims"
ON_RECLAIMS = {"apiGroups": [names.GROUP], "resources": ["nodereclaims"]}
WRITE = {**ON_RECLAIMS, "verbs": ["create", "patch", "delete", "deletecollection"]}
DENIAL = 'Grant the RBAC verb "reclaim"'


def reclaim(actor, slot, annotations=None, **spec):
    body = {"metadata": {"name": slot, "annotations": annotations}, "spec": {"slotRef": {"name": slot}, **spec}}
    return actor.client.create_json(NodeReclaim, body, POOLS_NAMESPACE)


@pytest.fixture(scope="module")
def owner(cluster):
    return cluster.actor("owner", "homelab-autoscaler-owner")


@pytest.mark.usefixtures("webhook_down")
def test_reclaiming_and_returning_need_the_reclaim_verb_for_that_machine(cluster, owner):
    only_own_desk = {**ON_RECLAIMS, "verbs": ["reclaim"], "resourceNames": ["own-desk"]}
    user = cluster.actor("desk-owner", rules=[WRITE, only_own_desk])
    with pytest.raises(ForbiddenError, match=DENIAL):
        reclaim(user, "other-desk")
    reclaim(owner, "other-desk")
    dangling_owner = {"apiVersion": "v1", "kind": "ConfigMap", "name": "gone", "uid": "gone"}
    with pytest.raises(ForbiddenError, match=DENIAL):  # The garbage collector would delete the reclaim.
        patch = MergePatch({"metadata": {"ownerReferences": [dangling_owner]}})
        user.client.patch(NodeReclaim, "other-desk", POOLS_NAMESPACE, patch)
    for path, query in ((f"{RECLAIMS}/other-desk", {}), (RECLAIMS, {"fieldSelector": "metadata.name=other-desk"})):
        with pytest.raises(ApiStatusError, match=DENIAL):
            user.api.delete(path, **query)
    owner.api.delete(f"{RECLAIMS}/other-desk")
    reclaim(user, "own-desk")
    user.api.delete(f"{RECLAIMS}/own-desk")


@pytest.mark.usefixtures("webhook_down")
@pytest.mark.parametrize("controller", ["generic-garbage-collector", "namespace-controller"])
def test_kubernetes_can_still_delete_reclaims(cluster, owner, controller):
    reclaim(owner, "collected")
    user = cluster.actor(controller, f"system:controller:{controller}")
    user.api.delete(f"{RECLAIMS}/collected")


@pytest.mark.usefixtures("webhook_down")
def test_owner_cannot_forge_the_records_of_a_reclaim(owner):
    for key in (
        names.ANNOTATION_RECLAIMED_NODE_NAME,  # The operator would uncordon that node.
        names.ANNOTATION_ENDED_BY_OPERATOR,
        names.ANNOTATION_LEAVE_ATTEMPTS,
        names.ANNOTATION_RECLAIM_REQUESTED_AT,
    ):
        with pytest.raises(ForbiddenError, match=f"not allowed to write the annotation {key}"):
            reclaim(owner, "forged", {key: "value"})
    with pytest.raises(ForbiddenError, match=r"only the operator can set spec\.source"):
        reclaim(owner, "forged", source="PowerButton")


def project_permissions(actor):
    """Return the actor's verbs on the project's resources in the pools' namespace, except those that only read."""
    review = {"spec": {"namespace": POOLS_NAMESPACE}}
    status = actor.api.create("/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", review)["status"]
    verbs = {}
    for rule in status["resourceRules"]:
        if {names.GROUP, "5spot.finos.org", "spotschedules.5spot.finos.org", "*"} & set(rule["apiGroups"]):
            for resource in rule["resources"]:
                verbs[resource] = verbs.get(resource, set()) | set(rule["verbs"]) - {"get", "list", "watch"}
    return verbs


PROVIDERS = ("prometheusspotschedules", "timebasedspotschedules")
READS = dict.fromkeys(
    ("groups", "nodes", "nodeclaims", "nodehistories", "nodereclaims", "scheduledmachines", *PROVIDERS), frozenset()
)
MANAGE = {"create", "update", "patch", "delete"}
WRITES_OF_ROLE = {
    "view": {},
    "edit": {},
    "admin": {},
    "homelab-autoscaler-viewer": {},
    "homelab-autoscaler-operator": {"nodeclaims": {"create", "patch", "delete"}, "nodes": {"patch"}},
    "homelab-autoscaler-owner": {"nodereclaims": {"create", "delete", "reclaim"}},
    "homelab-autoscaler-admin": {
        **dict.fromkeys(("groups", *PROVIDERS), MANAGE),
        "nodes": MANAGE | {"keep-off"},
        "nodehistories": MANAGE - {"create"},
        **dict.fromkeys(("nodeclaims", "scheduledmachines"), MANAGE | {"force"}),
        **dict.fromkeys(("nodes/status", "nodeclaims/status"), frozenset({"patch"})),
    },
}


@pytest.mark.parametrize("role", WRITES_OF_ROLE)
def test_role_reads_everything_and_writes_only_its_own_kinds(cluster, role):
    assert project_permissions(cluster.actor(f"has-{role}", role)) == READS | WRITES_OF_ROLE[role]
