"""A user with the built-in `edit` role in the pools' namespace."""

import pytest
from installed.claims import create_claim
from installed.cluster import MANAGER_USER, OPERATOR_NAMESPACE, RESTRICTED_SECURITY_CONTEXT

from homelab_api import names
from homelab_api.core import Job, Secret
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE
from homelab_autoscaler.power.request import COMMAND
from homelab_autoscaler.runtime import ForbiddenError, MergePatch
from homelab_autoscaler.slot.job_identity import ENV_JOB_TYPE, ENV_SLOT

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]

SLOT_OWNER = {"apiVersion": "v1", "kind": "Node", "name": "m", "uid": "uid"}
SHUTDOWN = {names.LABEL_JOB_TYPE: "shutdown"}


def job(name, env=None, **metadata):
    variables = [{"name": key, "value": value} for key, value in (env or {}).items()]
    container = {"name": "c", "image": "local", "env": variables, "securityContext": RESTRICTED_SECURITY_CONTEXT}
    template = {"spec": {"restartPolicy": "Never", "containers": [container]}}
    return {"metadata": {"name": name, **metadata}, "spec": {"suspend": True, "template": template}}


FORGED_JOBS = {
    "variables": job("forged", {ENV_JOB_TYPE: "shutdown", ENV_SLOT: "m"}),
    "labels": job("forged", labels={**SHUTDOWN, names.LABEL_NODE: "m"}),
    "owner": job("forged", labels=SHUTDOWN, ownerReferences=[SLOT_OWNER]),
    "mixed": job("forged", {ENV_SLOT: "m"}, labels=SHUTDOWN),
}


@pytest.fixture(scope="module")
def editor(cluster):
    return cluster.actor("pool-editor", "edit")


@pytest.mark.usefixtures("webhook_down")
@pytest.mark.parametrize("kind", FORGED_JOBS)
def test_editor_cannot_create_a_power_job(editor, kind):
    with pytest.raises(ForbiddenError, match="only the operator can create or change a power Job"):
        editor.client.create_json(Job, FORGED_JOBS[kind], POOLS_NAMESPACE)


@pytest.mark.usefixtures("webhook_down")
def test_editor_cannot_change_a_power_job_or_turn_a_job_into_one(cluster, editor):
    cluster.client.create_json(Job, job("real", labels={**SHUTDOWN, names.LABEL_NODE: "m"}), POOLS_NAMESPACE)
    editor.client.create_json(Job, job("own", labels=SHUTDOWN), POOLS_NAMESPACE)
    for name, change in (
        ("real", {"spec": {"suspend": False}}),
        ("real", {"metadata": {"labels": None}}),
        ("own", {"metadata": {"labels": {names.LABEL_NODE: "m"}}}),
    ):
        with pytest.raises(ForbiddenError, match="power Job"):
            editor.client.patch(Job, name, POOLS_NAMESPACE, MergePatch(change))
    editor.client.patch(Job, "own", POOLS_NAMESPACE, MergePatch({"metadata": {"labels": None}}))
    for name in ("real", "own"):
        editor.client.delete(Job, name, POOLS_NAMESPACE, propagation="Background")


def test_editor_gains_nothing_while_wake_on_lan_is_being_enabled(cluster):
    """Helm and kubectl change the namespace's labels before they create the policies of the component."""
    namespace = "wake-enabling"
    tenant = cluster.tenant(namespace).api
    waiting = job("waiting")
    spec = waiting["spec"]["template"]["spec"]
    spec["hostNetwork"], spec["containers"][0]["command"] = True, list(COMMAND)
    assert tenant.request("POST", f"/apis/batch/v1/namespaces/{namespace}/jobs", body=waiting).status == 403

    labels = {names.LABEL_WAKE_ON_LAN: "true", "pod-security.kubernetes.io/enforce": "privileged"}
    cluster.plane.client.patch(f"/api/v1/namespaces/{namespace}", {"metadata": {"labels": labels}})
    cluster.wait_for_policies()
    for field in ("hostPID", "hostNetwork"):
        pod = {"metadata": {"name": "root"}, "spec": {"containers": spec["containers"], field: True}}
        assert tenant.request("POST", f"/api/v1/namespaces/{namespace}/pods", body=pod).status == 403


def test_editor_reads_device_secrets_but_gains_nothing_outside_the_namespace(cluster, editor):
    assert editor.client.get(Secret, "bmc", POOLS_NAMESPACE).decode_entry("password")
    token = f"/api/v1/namespaces/{OPERATOR_NAMESPACE}/serviceaccounts/{MANAGER}/token"
    assert editor.api.request("POST", token, body={"spec": {}}).status == 403
    assert editor.api.request("GET", "/api/v1/namespaces", headers={"Impersonate-User": MANAGER_USER}).status == 403

    def rules_of(user):
        review = {"spec": {"namespace": POOLS_NAMESPACE}}
        status = user.api.create("/apis/authorization.k8s.io/v1/selfsubjectrulesreviews", review)["status"]
        return sorted(map(str, status["resourceRules"]))

    # The editor can act as every ServiceAccount in the namespace.
    editor.api.create(f"/api/v1/namespaces/{POOLS_NAMESPACE}/serviceaccounts", {"metadata": {"name": MANAGER}})
    job_account, namesake = (
        cluster.actor(f"system:serviceaccount:{POOLS_NAMESPACE}:{name}") for name in (f"{MANAGER}-job", MANAGER)
    )
    assert rules_of(job_account) == rules_of(namesake)
    with pytest.raises(ForbiddenError):
        create_claim(namesake.client, "by-namesake", "m", "Adopt")
