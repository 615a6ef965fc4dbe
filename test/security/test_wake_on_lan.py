"""A user with `edit` in a namespace whose Wake-on-LAN pods run in the node's network."""

import copy

import pytest
from harness.builders import Builders
from installed.cluster import MANAGER_USER, OPERATOR_NAMESPACE, RESTRICTED_SECURITY_CONTEXT

from homelab_api import names
from homelab_api.v2alpha1.node import SlotSpec
from homelab_autoscaler.install.policies import wake_on_lan as policies
from homelab_autoscaler.install.roles import MANAGER, InstallNamespaces, pool_roles
from homelab_autoscaler.lifecycle.jobs.command import build_power_command
from homelab_autoscaler.lifecycle.jobs.spec import JobOptions, build_job
from homelab_autoscaler.power.request import PowerAction

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]

NAMESPACE = "wake-edit"
PODS, JOBS = f"/api/v1/namespaces/{NAMESPACE}/pods", f"/apis/batch/v1/namespaces/{NAMESPACE}/jobs"
FORGED = {"annotations": {names.ANNOTATION_POWER_REQUEST: '{"driver": "wakeOnLan"}'}}


def build_wake_job(cluster, name, job_type=names.JOB_TYPE_STARTUP, **spec):
    deployment = cluster.plane.client.get(f"/apis/apps/v1/namespaces/{OPERATOR_NAMESPACE}/deployments/{MANAGER}")
    power = {"startup": {"wakeOnLan": {"mac": "52:54:00:12:34:56"}}}
    slot = Builders.slot().model_copy(update={"spec": SlotSpec.model_validate({"power": power, **spec})})
    command = build_power_command(
        slot, PowerAction.ON, deployment["spec"]["template"]["spec"]["containers"][0]["image"]
    )
    body = build_job(name, job_type, slot, None, command, JobOptions())
    body["metadata"] = {"name": name}
    return body


@pytest.fixture(scope="module")
def job(cluster):
    """The manifest of a suspended Wake-on-LAN Job. The operator has created it, and the Job controller its pod."""
    install = InstallNamespaces(pools=NAMESPACE)
    cluster.apply_objects([*policies.wake_on_lan_objects(install, [NAMESPACE]), *pool_roles(install)])
    body = build_wake_job(cluster, "wake", kubernetesNodeName="worker")
    body["spec"]["template"]["spec"]["schedulerName"] = "none"
    cluster.actor(MANAGER_USER).api.create(JOBS, body)
    controller = cluster.plane.api("system:kube-controller-manager", ("system:masters",))
    pod = pod_of(body, "wake")
    pod["metadata"]["finalizers"] = ["example.com/keep"]  # Kubernetes deletes a pod whose Job does not want it.
    cluster.plane.eventually(lambda: controller.request("POST", PODS, body=pod).status == 201, "the pod is accepted")
    return body


@pytest.fixture(scope="module")
def editor(cluster, job):
    return cluster.actor("wake-editor", "edit", namespace=NAMESPACE).api


def pod_of(job, name):
    pod = copy.deepcopy(job["spec"]["template"])
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": "wake", "uid": "any", "controller": True}
    pod["metadata"] |= {"name": name, "ownerReferences": [owner]}
    return pod


def assert_denied(policy, api, method, path, body=None):
    options = {"content_type": "application/strategic-merge-patch+json"} if method == "PATCH" else {}
    response = api.request(method, path, body=body, **options)
    assert response.status == 403
    assert policy in response.json()["message"]


@pytest.mark.parametrize(
    "patch",
    [
        {"metadata": FORGED},
        {"metadata": {"annotations": {names.ANNOTATION_UNSUSPEND_TOKEN: "forged"}}},
        {"metadata": {**FORGED, "labels": None, "ownerReferences": None}},
        {"spec": {"containers": [{"name": "power", "image": "attacker"}]}},
    ],
    ids=["request", "token", "relabelled", "image"],
)
def test_editor_cannot_change_the_pod_before_it_starts(editor, patch):
    assert_denied(policies.WAKE_UPDATES_POLICY, editor, "PATCH", f"{PODS}/wake", patch)


@pytest.mark.usefixtures("job")
def test_subresources_cannot_change_the_pod_either(cluster):
    admin = cluster.plane.client
    debug = {"name": "debug", "image": "attacker", "securityContext": RESTRICTED_SECURITY_CONTEXT}
    for request in (
        ("PATCH", f"{PODS}/wake/status", {"metadata": FORGED}),
        ("PATCH", f"{PODS}/wake/ephemeralcontainers", {"spec": {"ephemeralContainers": [debug]}}),
        ("POST", f"{PODS}/wake/binding", {"metadata": {"name": "wake", **FORGED}, "target": {"name": "any"}}),
    ):
        assert_denied(policies.WAKE_UPDATES_POLICY, admin, *request)


def test_editor_cannot_change_or_copy_the_job(editor, job):
    for spec in ({"template": {"metadata": FORGED}}, {"parallelism": 50}):
        assert_denied("only the operator", editor, "PATCH", f"{JOBS}/wake", {"spec": spec})
    assert_denied("only the operator", editor, "POST", JOBS, {**job, "metadata": {"name": "copy"}})
    assert_denied(policies.WAKE_PODS_POLICY, editor, "POST", PODS, pod_of(job, "copy"))


def test_editor_cannot_connect_to_the_pod_or_leave_the_policies(editor):
    for path in ("exec?command=sh", "attach", "portforward?ports=2379", "proxy"):
        assert_denied(policies.CONNECTIONS_POLICY, editor, "POST", f"{PODS}/wake/{path}")
    assert_denied(policies.CONNECTIONS_POLICY, editor, "GET", f"/api/v1/namespaces/{NAMESPACE}/services/any/proxy/")
    unlabel = {"metadata": {"labels": {names.LABEL_WAKE_ON_LAN: None}}}
    assert_denied("cannot patch", editor, "PATCH", f"/api/v1/namespaces/{NAMESPACE}", unlabel)


@pytest.mark.usefixtures("job")
def test_operator_can_wake_a_standalone_machine_without_a_shutdown(cluster):
    probe = {"tcpSocket": {"host": "nas.lan", "port": 22}}
    body = build_wake_job(cluster, "nas", probe=probe)
    assert cluster.actor(MANAGER_USER).api.request("POST", JOBS, body=body, query={"dryRun": "All"}).status == 201


@pytest.mark.usefixtures("job")
def test_repeated_startup_and_its_pod_pass_the_policies(cluster):
    body = build_wake_job(cluster, "again", names.JOB_TYPE_WAKE, kubernetesNodeName="worker")
    controller, dry_run = cluster.plane.api("system:kube-controller-manager", ("system:masters",)), {"dryRun": "All"}
    assert body["spec"]["suspend"]
    assert cluster.actor(MANAGER_USER).api.request("POST", JOBS, body=body, query=dry_run).status == 201
    pod = pod_of(body, "again")
    assert controller.request("POST", PODS, body=pod, query=dry_run).status == 201
    pod["spec"]["containers"][0]["image"] = "attacker"
    assert_denied(policies.WAKE_IMAGE_POLICY, controller, "POST", PODS, pod)
