"""Tests of the admission policies that limit `hostNetwork` to Wake-on-LAN pods.

Every user here has full permissions. Each case changes one field of an accepted object, so only that field can cause
the denial.
"""

import copy
import json
import re

import pytest
import yaml
from harness.builders import Builders
from installed.cluster import kubectl
from runtime_helpers import eventually
from sandbox_helpers.raw_http import RawHttpClient

from homelab_api import names
from homelab_autoscaler.install.policies.wake_on_lan import (
    CONNECTIONS_POLICY,
    POOL_PODS_POLICY,
    WAKE_IMAGE_POLICY,
    WAKE_JOBS_POLICY,
    WAKE_PODS_POLICY,
    WAKE_UPDATES_POLICY,
    wake_on_lan_objects,
)
from homelab_autoscaler.install.roles import MANAGER, InstallNamespaces
from homelab_autoscaler.lifecycle.jobs.command import build_mac_lookup_command, build_power_command
from homelab_autoscaler.lifecycle.jobs.spec import JobOptions, build_job
from homelab_autoscaler.power.request import ENV_REQUEST, SECRETS_PATH, PowerAction

MANAGER_NAMESPACE, POOLS = "wake-system", "wake-pools"
IMAGE = "registry.lab/manager:1"
PODS_PATH = f"/api/v1/namespaces/{POOLS}/pods"
JOBS_PATH = f"/apis/batch/v1/namespaces/{POOLS}/jobs"
PERSON, CONTROLLER = "person", "system:serviceaccount:kube-system:job-controller"
MANAGER_USER = f"system:serviceaccount:{MANAGER_NAMESPACE}:{MANAGER}"
PLAIN_POD = {
    "metadata": {"name": "plain"},
    "spec": {
        "securityContext": {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}},
        "containers": [
            {
                "name": "c",
                "image": "anything",
                "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
            }
        ],
    },
}


def deployment():
    pod = {"containers": [{"name": "manager", "image": IMAGE, "args": ["manager"]}]}
    labels = {"app.kubernetes.io/name": MANAGER}
    template = {"metadata": {"labels": labels}, "spec": pod}
    spec = {"replicas": 0, "selector": {"matchLabels": labels}, "template": template}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": MANAGER}, "spec": spec}


def job(name="wake", action=PowerAction.ON):
    """Build the manager's Job for a slot that uses Wake-on-LAN with a SecureOn password."""
    wake = {"mac": "52:54:00:12:34:56", "secureOnSecretName": "rack-1"}
    power = {"startup": {"wakeOnLan": wake}, "shutdown": {"ssh": {"host": "10.0.0.31", "secretName": "root"}}}
    slot = Builders.slot(spec={"startupPodSpec": None, "shutdownPodSpec": None, "power": power})
    kind = {PowerAction.ON: "startup", PowerAction.OFF: "shutdown", PowerAction.QUERY: "probe"}[action]
    if action is PowerAction.QUERY:
        command = build_mac_lookup_command(slot, IMAGE)
    else:
        command = build_power_command(slot, action, IMAGE)
    body = build_job(name, kind, slot, Builders.claim(), command, JobOptions())
    body["metadata"]["namespace"] = POOLS
    del body["metadata"]["ownerReferences"]
    return body


def pod(name="wake-x7k2p", action=PowerAction.ON):
    """Build the pod that the Job controller would create for that Job."""
    template = copy.deepcopy(job(action=action)["spec"]["template"])
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": "wake", "uid": "u", "controller": True}
    return {**template, "metadata": {**template["metadata"], "name": name, "ownerReferences": [owner]}}


def with_field(body, path, value):
    """Return a copy with one field set, or removed if the value is None."""
    found = copy.deepcopy(body)
    parent = found
    *parents, last = (part.replace("~1", "/") for part in path.split("/"))
    for part in parents:
        parent = parent[int(part)] if isinstance(parent, list) else parent.setdefault(part, {})
    if value is None:
        parent.pop(last, None)
    elif isinstance(parent, list):
        parent.append(value)
    else:
        parent[last] = value
    return found


@pytest.fixture(scope="module")
def http(control_plane):
    return RawHttpClient(control_plane.kubeconfig)


@pytest.fixture(scope="module")
def send(http):
    """Return a function that sends a request with full permissions and returns status and message."""

    def send_as(user, method, path, body=None, content_type="application/json"):
        headers = {"Impersonate-User": user, "Impersonate-Group": "system:masters"}
        status, response = http.send(method, path, body and json.dumps(body), content_type, **headers)
        return status, response.get("message", "") if isinstance(response, dict) else response

    return send_as


@pytest.fixture(scope="module", autouse=True)
def installed(control_plane, send):
    """Install the policies for a pools namespace and wait until each is enforced."""
    kubeconfig = str(control_plane.kubeconfig)
    objects = wake_on_lan_objects(InstallNamespaces(manager=MANAGER_NAMESPACE), [POOLS])
    # Use apply, because the namespaces still exist if an xdist worker returns to this module.
    own = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": MANAGER_NAMESPACE}}
    manager = {**deployment(), "apiVersion": "apps/v1", "kind": "Deployment"}
    kubectl(
        "apply",
        "-n",
        MANAGER_NAMESPACE,
        "-f",
        "-",
        kubeconfig=kubeconfig,
        stdin=yaml.dump_all([own, manager], Dumper=yaml.CSafeDumper),
    )
    kubectl("apply", "-f", "-", kubeconfig=kubeconfig, stdin=yaml.dump_all(objects, Dumper=yaml.CSafeDumper))
    denied_requests = {
        POOL_PODS_POLICY: lambda: create_pod(send, PERSON, with_field(PLAIN_POD, "spec/hostPID", True)),
        WAKE_IMAGE_POLICY: lambda: create_pod(send, CONTROLLER, with_field(pod(), f"{CONTAINER}/image", "busybox")),
        WAKE_PODS_POLICY: lambda: create_pod(send, PERSON, pod()),
        WAKE_JOBS_POLICY: lambda: send(PERSON, "POST", f"{JOBS_PATH}?dryRun=All", job()),
        CONNECTIONS_POLICY: lambda: send(PERSON, "POST", f"{PODS_PATH}/nobody/exec?command=sh"),
    }
    for policy, attempt in denied_requests.items():
        eventually(
            lambda policy=policy, attempt=attempt: is_denied_by(policy, attempt()), 60, what=f"{policy} is applied"
        )
    yield
    for body in objects:
        if body["kind"] != "Namespace":
            kubectl("delete", body["kind"].lower(), body["metadata"]["name"], kubeconfig=kubeconfig)


def create_pod(send, user, body):
    return send(user, "POST", f"{PODS_PATH}?dryRun=All", body)


def is_denied_by(policy, response):
    status, message = response
    return f"ValidatingAdmissionPolicy '{policy}'" in message and status == 403


@pytest.mark.exhaustive
def test_manager_jobs_and_their_pods_are_allowed(send):
    assert send(MANAGER_USER, "POST", f"{JOBS_PATH}?dryRun=All", job())[0] == 201
    assert create_pod(send, CONTROLLER, pod()) == (201, "")
    assert create_pod(send, CONTROLLER, pod(action=PowerAction.OFF)) == (201, "")
    assert create_pod(send, CONTROLLER, pod(action=PowerAction.QUERY)) == (201, "")
    assert is_denied_by(WAKE_PODS_POLICY, create_pod(send, PERSON, pod(action=PowerAction.QUERY)))
    assert create_pod(send, PERSON, PLAIN_POD) == (201, "")


CONTEXT, CONTAINER = "spec/securityContext", "spec/containers/0"
CONTAINER_CONTEXT = f"{CONTAINER}/securityContext"
UNRESTRICTED_CONTAINER = {"name": "unheld", "image": "i"}


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("path", "value", "expected_error"),
    [
        ("spec/hostPID", True, "no hostPID"),
        ("spec/hostIPC", True, "no hostPID and no hostIPC"),
        (f"{CONTAINER_CONTEXT}/allowPrivilegeEscalation", None, "allowPrivilegeEscalation: false"),
        (f"{CONTAINER_CONTEXT}/capabilities", None, "capabilities.drop: [ALL]"),
        (f"{CONTAINER_CONTEXT}/capabilities/drop", ["NET_RAW"], "capabilities.drop: [ALL]"),
        (f"{CONTAINER_CONTEXT}/capabilities/add", ["NET_ADMIN"], "no added capability except NET_BIND_SERVICE"),
        (f"{CONTEXT}/runAsNonRoot", None, "runAsNonRoot: true"),
        (f"{CONTAINER_CONTEXT}/runAsNonRoot", False, "runAsNonRoot: true"),
        (f"{CONTEXT}/runAsUser", 0, "no runAsUser: 0"),
        (f"{CONTAINER_CONTEXT}/runAsUser", 0, "no runAsUser: 0"),
        (f"{CONTEXT}/seccompProfile", None, "seccompProfile RuntimeDefault"),
        (f"{CONTAINER_CONTEXT}/seccompProfile", {"type": "Unconfined"}, "seccompProfile RuntimeDefault"),
        (f"{CONTEXT}/appArmorProfile", {"type": "Unconfined"}, "no appArmorProfile Unconfined"),
        (
            "metadata/annotations",
            {"container.apparmor.security.beta.kubernetes.io/c": "unconfined"},
            "no appArmorProfile Unconfined",
        ),
        (f"{CONTEXT}/seLinuxOptions", {"type": "spc_t"}, "no seLinuxOptions"),
        (f"{CONTAINER_CONTEXT}/seLinuxOptions", {"user": "system_u"}, "no seLinuxOptions"),
        (f"{CONTEXT}/sysctls", [{"name": "net.core.somaxconn", "value": "1024"}], "no sysctls"),
        ("spec/volumes", [{"name": "v", "hostPath": {"path": "/"}}], "no volumes except configMap"),
        ("spec/volumes", [{"name": "v", "nfs": {"server": "nas", "path": "/"}}], "no volumes except configMap"),
        (f"{CONTAINER}/ports", [{"containerPort": 80, "hostPort": 80}], "no hostPort"),
        (f"{CONTAINER}/livenessProbe", {"httpGet": {"port": 80, "host": "10.0.0.1"}}, "no probes"),
        (f"{CONTAINER}/lifecycle", {"preStop": {"tcpSocket": {"port": 1, "host": "10.0.0.1"}}}, "no lifecycle hooks"),
        ("spec/containers/1", UNRESTRICTED_CONTAINER, "allowPrivilegeEscalation: false"),
        ("spec/initContainers", [UNRESTRICTED_CONTAINER], "allowPrivilegeEscalation: false"),
    ],
    ids=lambda value: value.rpartition("/")[2] if isinstance(value, str) and "/" in value else "",
)
def test_restricted_pod_security_violations_are_denied(send, path, value, expected_error):
    response = create_pod(send, PERSON, with_field(PLAIN_POD, path, value))
    assert is_denied_by(POOL_PODS_POLICY, response)
    assert expected_error in response[1]


def test_privileged_container_is_denied(send):
    privileged = {"privileged": True, "capabilities": {"drop": ["ALL"]}}
    response = create_pod(send, PERSON, with_field(PLAIN_POD, CONTAINER_CONTEXT, privileged))
    # The server may forbid privileged containers globally, and that check runs first.
    assert is_denied_by(POOL_PODS_POLICY, response) or "disallowed by cluster policy" in response[1]


REQUEST_KEY = names.ANNOTATION_POWER_REQUEST.replace("/", "~1")
TWO_DRIVERS = json.dumps({"steps": [{"driver": "ssh"}, {"driver": "wakeOnLan", "secureOnSecretName": "rack-1"}]})
TOKEN = {"name": "t", "projected": {"sources": [{"serviceAccountToken": {"path": "token"}}]}}
RESTRICTED_CONTAINER = {
    **PLAIN_POD["spec"]["containers"][0],
    "name": "second",
    "securityContext": {
        **PLAIN_POD["spec"]["containers"][0]["securityContext"],
        **PLAIN_POD["spec"]["securityContext"],
    },
}


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("path", "value", "expected_error"),
    [
        (f"{CONTAINER}/image", "busybox", "the image of the operator's Deployment"),
        (f"{CONTAINER}/command", ["sh", "-c", "id"], "must run `homelab-autoscaler power run`"),
        (f"{CONTAINER}/args", ["--help"], "must run `homelab-autoscaler power run`"),
        (f"{CONTAINER}/ports", [{"containerPort": 80, "hostPort": 80}], "no hostPort|without ports"),
        ("spec/containers/1", RESTRICTED_CONTAINER, "one container"),
        ("spec/initContainers", [RESTRICTED_CONTAINER], "one container"),
        ("spec/automountServiceAccountToken", True, "ServiceAccount token"),
        ("spec/volumes/1", TOKEN, "not use any Secret"),
        ("spec/volumes/1", {"name": "s", "secret": {"secretName": "root"}}, "not use any Secret"),
        (
            f"{CONTAINER}/env/99",
            {"name": "S", "valueFrom": {"secretKeyRef": {"name": "root", "key": "k"}}},
            "not use any Secret",
        ),
        (f"{CONTAINER}/envFrom", [{"secretRef": {"name": "root"}}], "not use any Secret"),
        ("metadata/annotations", None, "with the wakeOnLan driver"),
        (f"metadata/annotations/{REQUEST_KEY}", TWO_DRIVERS, "with the wakeOnLan driver"),
        (f"metadata/annotations/{REQUEST_KEY}", TWO_DRIVERS.replace("dr", "\\u0064r", 1), "with the wakeOnLan driver"),
        (f"{CONTAINER}/env/99", {"name": "PYTHONPATH", "value": "/tmp"}, "environment variables"),
        (f"{CONTAINER}/env/99", {"name": ENV_REQUEST, "value": TWO_DRIVERS}, "environment variables"),
        ("spec/enableServiceLinks", True, "environment variables"),
        (f"{CONTAINER}/volumeMounts/0/mountPath", "/venv/lib", "mount files only in"),
        (f"{CONTAINER}/volumeMounts/0/mountPath", f"{SECRETS_PATH}/../../../../venv", "mount files only in"),
        ("metadata/labels/type", "shutdown", "belong to a startup Job"),
        ("metadata/ownerReferences", None, "belong to a startup Job"),
    ],
    ids=lambda value: value.rpartition("/")[2] if isinstance(value, str) and "/" in value else "",
)
def test_host_network_is_denied_for_modified_wake_pod(send, path, value, expected_error):
    response = create_pod(send, CONTROLLER, with_field(pod(), path, value))
    assert re.search(expected_error, response[1])
    assert response[0] == 403


def test_probe_pod_must_use_the_operator_image(send):
    probe = with_field(pod(action=PowerAction.QUERY), f"{CONTAINER}/image", "busybox")
    assert is_denied_by(WAKE_IMAGE_POLICY, create_pod(send, CONTROLLER, probe))


def test_wake_pod_cannot_use_host_pid(send):
    assert is_denied_by(POOL_PODS_POLICY, create_pod(send, CONTROLLER, with_field(pod(), "spec/hostPID", True)))


@pytest.mark.parametrize("user", [PERSON, MANAGER_USER, "system:serviceaccount:kube-system:replicaset-controller"])
def test_only_job_controller_can_create_host_network_pod(send, user):
    assert is_denied_by(WAKE_PODS_POLICY, create_pod(send, user, pod()))
    assert is_denied_by(WAKE_PODS_POLICY, create_pod(send, user, with_field(PLAIN_POD, "spec/hostNetwork", True)))


@pytest.mark.exhaustive
def test_host_network_pod_is_immutable_except_for_finalizers(send, admin):
    body = pod("kept")
    body["metadata"]["finalizers"] = ["batch.kubernetes.io/job-tracking"]
    assert send(CONTROLLER, "POST", PODS_PATH, body)[0] == 201
    merge = "application/strategic-merge-patch+json"
    image = {"spec": {"containers": [{"name": "power", "image": "busybox"}]}}
    assert is_denied_by(WAKE_UPDATES_POLICY, send(PERSON, "PATCH", f"{PODS_PATH}/kept", image, merge))
    debug = {"spec": {"ephemeralContainers": [{**RESTRICTED_CONTAINER, "name": "debug"}]}}
    assert is_denied_by(
        WAKE_UPDATES_POLICY, send(PERSON, "PATCH", f"{PODS_PATH}/kept/ephemeralcontainers", debug, merge)
    )
    # Finalizers must be removable even if the Deployment has changed its image or was deleted.
    admin.delete(f"/apis/apps/v1/namespaces/{MANAGER_NAMESPACE}/deployments/{MANAGER}")
    try:
        eventually(
            lambda: "failed to configure" in create_pod(send, CONTROLLER, pod())[1],
            60,
            what="the policy has seen the deletion",
        )
        remove_finalizers = {"metadata": {"finalizers": None}}
        response = send(CONTROLLER, "PATCH", f"{PODS_PATH}/kept", remove_finalizers, "application/merge-patch+json")
        assert response[0] == 200
    finally:
        admin.create(f"/apis/apps/v1/namespaces/{MANAGER_NAMESPACE}/deployments", deployment())
        eventually(lambda: create_pod(send, CONTROLLER, pod())[0] == 201, 60, what="the policy sees the new Deployment")
        admin.delete(f"{PODS_PATH}/kept", {"gracePeriodSeconds": 0})


def test_only_manager_can_create_wake_jobs_or_change_their_template(send, admin):
    for user in (PERSON, "system:serviceaccount:kube-system:cronjob-controller"):
        assert is_denied_by(WAKE_JOBS_POLICY, send(user, "POST", JOBS_PATH, job()))
    assert send(PERSON, "POST", f"{JOBS_PATH}?dryRun=All", job(action=PowerAction.OFF))[0] == 201
    assert send(MANAGER_USER, "POST", JOBS_PATH, job())[0] == 201
    merge = "application/merge-patch+json"
    power_request = {"spec": {"template": {"metadata": {"annotations": {names.ANNOTATION_POWER_REQUEST: "{}"}}}}}
    try:
        assert is_denied_by(WAKE_JOBS_POLICY, send(PERSON, "PATCH", f"{JOBS_PATH}/wake", power_request, merge))
        assert send(MANAGER_USER, "PATCH", f"{JOBS_PATH}/wake", power_request, merge)[0] == 200
        assert send(PERSON, "PATCH", f"{JOBS_PATH}/wake", {"metadata": {"labels": {"a": "b"}}}, merge)[0] == 200
    finally:
        admin.delete(f"{JOBS_PATH}/wake", {"propagationPolicy": "Background"})


@pytest.mark.parametrize("subresource", ["exec?command=sh", "attach", "portforward?ports=2379", "proxy"])
def test_connecting_to_pod_is_denied(send, admin, subresource):
    admin.create(PODS_PATH, PLAIN_POD)
    try:
        assert is_denied_by(CONNECTIONS_POLICY, send(PERSON, "POST", f"{PODS_PATH}/plain/{subresource}"))
    finally:
        admin.delete(f"{PODS_PATH}/plain", {"gracePeriodSeconds": 0})


def test_policies_ignore_other_namespaces(send, namespace):
    path = f"/api/v1/namespaces/{namespace}/pods?dryRun=All"
    assert send(PERSON, "POST", path, with_field(PLAIN_POD, "spec/hostNetwork", True))[0] == 201
