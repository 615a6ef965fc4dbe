"""An attacker who has stolen the token of the operator or of the bundled Cluster Autoscaler.

The requests are dry runs. Each attack changes one thing in a request that is accepted.
"""

import copy

import pytest
from harness.builders import Builders
from installed.cluster import MANAGER_POD, MANAGER_USER, OPERATOR_NAMESPACE, RESTRICTED_SECURITY_CONTEXT

from homelab_api import names
from homelab_api.fivespot import v1beta1 as fivespot
from homelab_autoscaler.install.policies.operator import (
    CLUSTER_API_POLICY,
    FIELDS_POLICY,
    NAMES_POLICY,
    cluster_api_policy,
)
from homelab_autoscaler.install.policies.operator_jobs import JOBS_POLICY
from homelab_autoscaler.install.policies.operator_nodes import NODES_POLICY
from homelab_autoscaler.install.roles import (
    AUTOSCALER,
    MANAGER,
    POOLS_NAMESPACE,
    InstallNamespaces,
    all_namespaces_roles,
    autoscaler_roles,
    cluster_api_roles,
    pool_roles,
)
from homelab_autoscaler.lifecycle.jobs.command import build_power_command
from homelab_autoscaler.lifecycle.jobs.spec import JobOptions, build_job
from homelab_autoscaler.power.request import PowerAction

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]

ADMISSION = "/apis/admissionregistration.k8s.io/v1"
OWN = f"/api/v1/namespaces/{OPERATOR_NAMESPACE}"
UNLABELLED = "token-unlabelled"
"""A namespace for pools that has no Pod Security level."""
WORKER, CONTROL_PLANE, DRAINED = (f"/api/v1/nodes/token-{name}" for name in ("worker", "control-plane", "drained"))
ROLE = names.CONTROL_PLANE_LABELS[0]
ROLE_TAINT, USER_TAINT = ({"key": key, "effect": "NoSchedule"} for key in (ROLE, "dedicated"))
MISSING_OWNER = {"ownerReferences": [{"apiVersion": "v1", "kind": "Node", "name": "gone", "uid": "gone"}]}
ACCEPTED, RBAC = "accepted", "RBAC"


def outcome(actor, method, path, body=None):
    """Send a dry run. Return ACCEPTED, RBAC, the name of the policy that denied it, or another error's message."""
    options = {}
    if method == "PATCH":
        merge = "strategic-merge" if path.startswith("/api/") else "merge"
        options["content_type"] = f"application/{'json' if isinstance(body, list) else merge}-patch+json"
    response = actor.api.request(method, path, body=body, query={"dryRun": "All"}, **options)
    if response.status < 300:
        return ACCEPTED
    message = response.json()["message"]
    if "ValidatingAdmissionPolicy" in message and "resulted in error" not in message:
        return message.split("ValidatingAdmissionPolicy '")[1].split("'")[0]
    return RBAC if " cannot " in message and "User " in message else message


def assert_all(expected, actor, method, path, bodies):
    assert [(body, result) for body in bodies if (result := outcome(actor, method, path, body)) != expected] == []


def add(path, value):
    return [{"op": "add", "path": path, "value": value}]


def remove(path):
    return [{"op": "remove", "path": path}]


def jobs_path(namespace=UNLABELLED):
    return f"/apis/batch/v1/namespaces/{namespace}/jobs"


def job(container=None, **pod):
    """Return the operator's own Job for an IPMI device, with other fields in its pod and its container."""
    power = {"ipmi": {"address": "192.0.2.1", "secretName": "rack-ipmi"}}
    slot = Builders.slot(spec={"startupPodSpec": None, "shutdownPodSpec": None, "power": power})
    command = build_power_command(slot, PowerAction.ON, "operator")
    body = copy.deepcopy(build_job("stolen", names.JOB_TYPE_STARTUP, slot, None, command, JobOptions()))
    del body["metadata"]["namespace"], body["metadata"]["ownerReferences"]
    spec = body["spec"]["template"]["spec"]
    spec["volumes"] += pod.pop("volumes", [])
    spec["containers"][0] |= container or {}
    spec |= pod
    return body


def projected(source):
    return [{"name": "extra", "projected": {"sources": [source]}}]


def token_job(account):
    return job(serviceAccountName=account, volumes=projected({"serviceAccountToken": {"path": "token"}}))


def pod(name, node):
    container = {"name": "c", "image": "local", "securityContext": RESTRICTED_SECURITY_CONTEXT}
    return {"metadata": {"name": name}, "spec": {"nodeName": node, "schedulerName": "none", "containers": [container]}}


@pytest.fixture(scope="module")
def admin(cluster):
    return cluster.plane.client


@pytest.fixture(scope="module")
def thief(cluster, admin):
    admin.create("/api/v1/namespaces", {"metadata": {"name": UNLABELLED}})
    admin.create(f"{OWN}/serviceaccounts", {"metadata": {"name": AUTOSCALER}})
    cluster.apply_objects([*pool_roles(InstallNamespaces(pools=UNLABELLED)), *autoscaler_roles(InstallNamespaces())])
    drained = {
        "metadata": {"labels": {ROLE: ""}, "annotations": {names.ANNOTATION_CORDONED_BY: "drain"}},
        "spec": {"unschedulable": True, "taints": [ROLE_TAINT, {"key": names.TAINT_DRAINING, "effect": "NoSchedule"}]},
    }
    nodes = {
        WORKER: {"metadata": {"labels": {"zone": "attic"}}, "spec": {"taints": [USER_TAINT]}},
        CONTROL_PLANE: {"metadata": {"labels": {ROLE: ""}}, "spec": {"taints": [ROLE_TAINT, USER_TAINT]}},
        DRAINED: drained,
    }
    for path, body in nodes.items():
        admin.create("/api/v1/nodes", {**body, "metadata": {**body["metadata"], "name": path.rpartition("/")[2]}})
    yield cluster.actor(MANAGER_USER)
    for path in nodes:
        admin.delete(path)


@pytest.fixture
def configure(cluster, admin):
    """Return a function that replaces the first variables of a policy until the test ends."""
    originals = {}

    def replace(policy, *expressions):
        path = f"{ADMISSION}/validatingadmissionpolicies/{policy}"
        entries = admin.get(path)["spec"]["variables"]
        originals.setdefault(path, {"variables": copy.deepcopy(entries)})
        for entry, expression in zip(entries, expressions, strict=False):
            entry["expression"] = expression
        admin.patch(path, {"spec": {"variables": entries}})
        cluster.wait_for_policies()

    yield replace
    for path, spec in originals.items():
        admin.patch(path, {"spec": spec})
    cluster.wait_for_policies()


def test_token_changes_only_the_ca_bundle_of_the_webhook(thief):
    path = f"{ADMISSION}/validatingwebhookconfigurations/{MANAGER}"
    assert outcome(thief, "PATCH", path, add("/webhooks/1/clientConfig/caBundle", "Y2E=")) == ACCEPTED
    secrets = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["*"], "resources": ["secrets"]}
    attacks = [
        add("/webhooks/0/rules/-", secrets),
        add("/webhooks/1/clientConfig", {"url": "https://192.0.2.1/"}),
        add("/webhooks/1/clientConfig/service/namespace", "default"),
        add("/webhooks/0/failurePolicy", "Fail"),
        remove("/webhooks/0/matchConditions"),
        remove("/webhooks/1"),
        [{"op": "copy", "from": "/webhooks/0", "path": "/webhooks/-"}, *add("/webhooks/0/name", "more.example.com")],
        {"webhooks": None},
        {"metadata": {"annotations": {"cert-manager.io/inject-ca-from-secret": "kube-system/ca"}}},
        {"metadata": MISSING_OWNER},
    ]
    assert_all(FIELDS_POLICY, thief, "PATCH", path, attacks)


def test_token_cannot_create_a_job_that_reaches_the_node_or_another_token(thief):
    assert_all(ACCEPTED, thief, "POST", jobs_path(), [job(), job(serviceAccountName="no-token-is-mounted")])
    attacks = [
        job(serviceAccountName="other", automountServiceAccountToken=True),
        job(serviceAccountName="other", automountServiceAccountToken=None),
        token_job("other"),
        job(volumes=projected({"secret": {"name": "other"}})),
        job(volumes=[{"name": "extra", "hostPath": {"path": "/"}}]),
        job(volumes=[{"name": "extra", "persistentVolumeClaim": {"claimName": "data"}}]),
        job(volumes=[{"name": "extra", "csi": {"driver": "secrets-store.csi.k8s.io"}}]),
        job({"envFrom": [{"secretRef": {"name": "other"}}]}),
        job({"securityContext": {**RESTRICTED_SECURITY_CONTEXT, "capabilities": {"drop": ["ALL"], "add": ["BPF"]}}}),
        job({"securityContext": {**RESTRICTED_SECURITY_CONTEXT, "runAsUser": 0}}),
        job({"ports": [{"containerPort": 80, "hostPort": 80}]}),
        job(initContainers=[{"name": "unrestricted", "image": "any"}]),
        job(hostNetwork=True),
        job(hostPID=True),
        job(priorityClassName="system-node-critical"),
        job(nodeName="token-control-plane"),
    ]
    assert_all(JOBS_POLICY, thief, "POST", jobs_path(), attacks)


def test_token_cannot_start_the_privileged_job_of_another_user(thief, admin):
    admin.create(jobs_path(), job(hostPID=True))
    assert outcome(thief, "PATCH", f"{jobs_path()}/stolen", {"spec": {"suspend": False}}) == JOBS_POLICY
    admin.delete(f"{jobs_path()}/stolen", {"propagationPolicy": "Background"})


def test_jobs_follow_the_allowed_service_accounts_and_secrets(thief, configure):
    configure(JOBS_POLICY, '["power-?", "a.b"]', '["*-ipmi"]')
    assert_all(ACCEPTED, thief, "POST", jobs_path(), [token_job("power-1"), token_job("a.b")])
    other_secret = job(volumes=[{"name": "extra", "secret": {"secretName": "rack-ipmi-admin"}}])
    assert_all(JOBS_POLICY, thief, "POST", jobs_path(), [token_job("power-12"), token_job("a-b"), other_secret])


def test_all_namespaces_grants_jobs_only_in_prepared_namespaces(cluster, thief, admin):
    roles = all_namespaces_roles(InstallNamespaces())
    cluster.apply_objects(roles)
    try:
        assert thief.api.request("GET", "/apis/batch/v1/jobs").status == 200
        assert outcome(thief, "POST", jobs_path(), job()) == ACCEPTED
        for namespace in ("default", "kube-system", OPERATOR_NAMESPACE):
            assert outcome(thief, "POST", jobs_path(namespace), job()) == RBAC
    finally:
        admin.delete(f"/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/{roles[1]['metadata']['name']}")


def test_token_cannot_obtain_other_secrets_or_tokens_of_its_namespace(thief):
    def secret(name, **fields):
        return {"metadata": {"name": name, "annotations": {"kubernetes.io/service-account.name": AUTOSCALER}}, **fields}

    own_name = f"{MANAGER}-web-ui"
    assert outcome(thief, "POST", f"{OWN}/secrets", secret(own_name)) == ACCEPTED
    attacks = [secret(own_name, type="kubernetes.io/service-account-token"), secret(f"{MANAGER}-notify")]
    assert_all(NAMES_POLICY, thief, "POST", f"{OWN}/secrets", attacks)
    for path in (f"{OWN}/secrets", f"{OWN}/secrets/{MANAGER}-notify", f"/api/v1/namespaces/{POOLS_NAMESPACE}/secrets"):
        assert thief.api.request("GET", path).status == 403
    assert outcome(thief, "POST", f"{OWN}/serviceaccounts/{AUTOSCALER}/token", {"spec": {}}) == RBAC
    assert outcome(thief, "POST", f"/apis/rbac.authorization.k8s.io/v1/namespaces/{UNLABELLED}/roles", {}) == RBAC
    assert outcome(thief, "POST", f"{OWN}/configmaps", {"metadata": {"name": "reclaim-agent-a"}}) == NAMES_POLICY
    leases = f"/apis/coordination.k8s.io/v1/namespaces/{OPERATOR_NAMESPACE}/leases"
    assert outcome(thief, "POST", leases, {"metadata": {"name": AUTOSCALER}}) == NAMES_POLICY


def test_token_changes_only_the_leader_label_of_a_pod(thief):
    path = f"{OWN}/pods/{MANAGER_POD}"
    assert outcome(thief, "PATCH", path, {"metadata": {"labels": {names.LABEL_LEADER: "false"}}}) == ACCEPTED
    attacks = [
        add("/spec/containers/0/image", "attacker"),
        {"metadata": {"labels": {"app.kubernetes.io/name": "cluster-autoscaler"}}},
        {"metadata": {"annotations": {"a": "b"}}},
        {"metadata": MISSING_OWNER},
    ]
    assert_all(FIELDS_POLICY, thief, "PATCH", path, attacks)


def test_token_cannot_change_pools_or_the_events_of_others(thief, admin):
    path = f"/apis/{names.GROUP}/v2alpha1/namespaces/{POOLS_NAMESPACE}/groups/pool"
    assert outcome(thief, "PATCH", path, {"metadata": {"annotations": {"a": "b"}}}) == ACCEPTED
    assert_all(FIELDS_POLICY, thief, "PATCH", path, [{"spec": {"maxSize": 7}}, {"metadata": MISSING_OWNER}])
    events = "/api/v1/namespaces/default/events"
    event = {"metadata": {"name": "token"}, "involvedObject": {"kind": "Node", "name": "token-worker"}}
    assert outcome(thief, "POST", events, {**event, "reportingComponent": MANAGER}) == ACCEPTED
    assert outcome(thief, "POST", events, {**event, "reportingComponent": "kubelet"}) == FIELDS_POLICY
    admin.create(events, event)
    assert outcome(thief, "PATCH", f"{events}/token", {"reportingComponent": MANAGER}) == FIELDS_POLICY


def condition(kind, status="True"):
    return {"status": {"conditions": [{"type": kind, "status": status}]}}


WORKER_CHANGES = [
    {"metadata": {"labels": {"zone": "cellar", names.LABEL_NAMESPACE: "pool"}}},
    {"metadata": {"annotations": {"a": "b"}}},
    {"spec": {"unschedulable": True}},
    {"spec": {"providerID": f"{names.PROVIDER_ID_SCHEME}a/b/c"}},
    add("/spec/taints/-", {"key": names.TAINT_RECLAIMED, "effect": "NoExecute"}),
    add("/spec/taints/-", {"key": names.TAINT_ROLE, "value": "agent", "effect": "NoSchedule"}),
]


def test_token_changes_only_some_fields_of_a_worker(thief):
    assert_all(ACCEPTED, thief, "PATCH", WORKER, WORKER_CHANGES)
    assert outcome(thief, "PATCH", f"{WORKER}/status", condition("Suspended")) == ACCEPTED
    assert outcome(thief, "DELETE", WORKER) == ACCEPTED
    attacks = [
        {"metadata": {"labels": {ROLE: ""}}},
        {"metadata": {"labels": {"node-restriction.kubernetes.io/trusted": "true"}}},
        {"metadata": {"labels": {"team.node-restriction.kubernetes.io/homelab-a": "true"}}},
        {"metadata": {"labels": {names.LABEL_LAN: "true"}}},
        {"metadata": {"labels": {"zone": None}}},
        {"metadata": {"finalizers": ["example.com/stuck"]}},
        {"metadata": MISSING_OWNER},
        {"spec": {"podCIDR": "10.0.0.0/24"}},
        {"spec": {"providerID": "aws:///other"}},
        add("/spec/taints/-", {"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"}),
    ]
    assert_all(NODES_POLICY, thief, "PATCH", WORKER, attacks)
    address = {"status": {"addresses": [{"type": "InternalIP", "address": "192.0.2.1"}]}}
    assert_all(NODES_POLICY, thief, "PATCH", f"{WORKER}/status", [address, condition("Ready"), attacks[0]])


def test_token_removes_only_recorded_labels_that_are_not_reserved(thief, admin):
    path = "/api/v1/nodes/token-recorded"
    longest = [f"{'a.' * 126}a/{number:063}" for number in range(128)]  # As many as a slot and its Group can list.
    reserved = ["kubernetes.io/hostname", names.LABEL_NAMESPACE, "node-restriction.kubernetes.io/trusted"]
    labels = dict.fromkeys([*longest, *reserved, "unlisted"], "a")
    record = {names.ANNOTATION_APPLIED_NODE_LABELS: ",".join([*longest, *reserved])}
    admin.create("/api/v1/nodes", {"metadata": {"name": "token-recorded", "labels": labels, "annotations": record}})
    removal = {"metadata": {"labels": dict.fromkeys(longest)}}
    try:
        assert outcome(thief, "PATCH", path, removal) == ACCEPTED
        attacks = [{"metadata": {"labels": {key: None}}} for key in (*reserved, "unlisted")]
        assert_all(NODES_POLICY, thief, "PATCH", path, attacks)
        admin.patch(path, {"metadata": {"labels": {ROLE: ""}}})
        assert outcome(thief, "PATCH", path, removal) == NODES_POLICY
    finally:
        admin.delete(path)


@pytest.mark.parametrize("version", ["v1beta1", "v1alpha1"])
def test_token_can_only_disable_a_schedule(thief, admin, version):
    collection = f"/apis/{fivespot.GROUP}/{version}/namespaces/{POOLS_NAMESPACE}/scheduledmachines"
    spec = {"slotRef": {"name": "token"}, "schedule": {"windows": [{"from": "01:00", "to": "02:00"}]}}
    head = {"apiVersion": f"{fivespot.GROUP}/{version}", "kind": "ScheduledMachine"}
    admin.create(collection, {**head, "metadata": {"name": f"token-{version}"}, "spec": spec})
    path = f"{collection}/token-{version}"
    disable, enable = (
        [fivespot.enabled_patch([field], enabled=value) for field in fivespot.EnabledField] for value in (False, True)
    )
    assert_all(ACCEPTED, thief, "PATCH", path, disable)
    admin.patch(path, fivespot.enabled_patch(list(fivespot.EnabledField), enabled=False))
    assert_all(FIELDS_POLICY, thief, "PATCH", path, [*enable, {"spec": {"schedule": {"timezone": "Europe/Oslo"}}}])
    admin.delete(path)


def test_node_with_many_taints_and_labels_can_still_be_drained(thief, admin):
    labels = {f"label-{number}": "" for number in range(2_000)}
    taints = [{"key": f"taint-{number}", "effect": "NoSchedule"} for number in range(500)]
    admin.create("/api/v1/nodes", {"metadata": {"name": "token-large", "labels": labels}, "spec": {"taints": taints}})
    try:
        assert outcome(thief, "PATCH", "/api/v1/nodes/token-large", WORKER_CHANGES[-1]) == ACCEPTED
    finally:
        admin.delete("/api/v1/nodes/token-large")


def test_token_only_removes_its_own_changes_from_a_control_plane_node(thief):
    removals = [remove("/spec/taints/0"), remove("/spec/taints/1")]
    attacks = [*WORKER_CHANGES, *removals, {"metadata": {"labels": {ROLE: None}}}]
    assert_all(NODES_POLICY, thief, "PATCH", CONTROL_PLANE, attacks)
    suspensions = [condition("Suspended"), condition("Suspended", "False")]
    assert_all(NODES_POLICY, thief, "PATCH", f"{CONTROL_PLANE}/status", suspensions)
    assert outcome(thief, "DELETE", CONTROL_PLANE) == NODES_POLICY
    uncordon = [*remove("/metadata/annotations"), *remove("/spec/unschedulable"), *remove("/spec/taints/1")]
    assert outcome(thief, "PATCH", DRAINED, uncordon) == ACCEPTED


@pytest.mark.parametrize("path", [WORKER, CONTROL_PLANE])
def test_token_removes_only_its_own_load_balancer_exclusion(thief, admin, path):
    def label(value):
        return {"metadata": {"labels": {names.LABEL_EXCLUDE_FROM_BALANCERS: value}}}

    for value, expected in (("", NODES_POLICY), (names.OWN_EXCLUSION_VALUE, ACCEPTED)):
        admin.patch(path, label(value))
        assert outcome(thief, "PATCH", path, label(None)) == expected
    admin.patch(path, label(None))
    assert (outcome(thief, "PATCH", path, label(names.OWN_EXCLUSION_VALUE)) == ACCEPTED) == (path == WORKER)


def test_token_clears_its_condition_on_a_node_that_has_become_protected(thief, admin):
    path = "/api/v1/nodes/token-promoted"
    admin.create("/api/v1/nodes", {"metadata": {"name": "token-promoted", "labels": {ROLE: ""}}})
    try:
        conditions = admin.patch(f"{path}/status", condition("Suspended"))["status"]["conditions"]
        cleared = [{**entry, "status": "False"} for entry in conditions]
        assert outcome(thief, "PATCH", f"{path}/status", {"status": {"conditions": cleared}}) == ACCEPTED
    finally:
        admin.delete(path)


def test_node_writes_follow_the_consent_and_the_name_patterns(thief, admin, configure):
    pods = {namespace: f"/api/v1/namespaces/{namespace}/pods" for namespace in ("default", "kube-public", UNLABELLED)}
    for namespace, node in (("default", "token-worker"), ("kube-public", "token-drained"), (UNLABELLED, "")):
        admin.create(pods[namespace], pod("token", node))
    configure(NODES_POLICY, "true", '["token-[cd]*"]')
    assert_all(ACCEPTED, thief, "PATCH", CONTROL_PLANE, WORKER_CHANGES)
    assert outcome(thief, "PATCH", CONTROL_PLANE, remove("/spec/taints/0")) == NODES_POLICY
    assert_all(NODES_POLICY, thief, "PATCH", WORKER, WORKER_CHANGES)
    assert [outcome(thief, "DELETE", node) for node in (WORKER, CONTROL_PLANE)] == [NODES_POLICY] * 2
    assert [outcome(thief, "DELETE", f"{path}/token") for path in pods.values()] == [NODES_POLICY, ACCEPTED, ACCEPTED]
    for path in pods.values():
        admin.delete(f"{path}/token", {"gracePeriodSeconds": 0})


@pytest.mark.usefixtures("thief")
def test_autoscaler_token_changes_only_its_taints_and_its_status(cluster, admin):
    autoscaler = cluster.actor(f"system:serviceaccount:{OPERATOR_NAMESPACE}:{AUTOSCALER}")

    def update(path, taint, **labels):
        node = admin.get(path)
        node["metadata"]["labels"] |= labels
        node["spec"] |= {"unschedulable": True, "taints": [*node["spec"]["taints"], {**USER_TAINT, "key": taint}]}
        return outcome(autoscaler, "PUT", path, node)

    assert update(WORKER, names.TAINT_TO_BE_DELETED) == ACCEPTED
    assert update(WORKER, "other") == NODES_POLICY
    assert update(WORKER, names.TAINT_TO_BE_DELETED, zone="cellar") == NODES_POLICY
    assert update(CONTROL_PLANE, names.TAINT_TO_BE_DELETED) == NODES_POLICY
    for name, expected in (("cluster-autoscaler-status", ACCEPTED), (AUTOSCALER, NAMES_POLICY)):
        assert outcome(autoscaler, "POST", f"{OWN}/configmaps", {"metadata": {"name": name}}) == expected
    assert outcome(autoscaler, "PUT", f"{OWN}/pods/{MANAGER_POD}/status", {}) == RBAC


def test_token_writes_only_the_cluster_api_objects_of_schedules(cluster, thief, admin, configure):
    group = "infrastructure.cluster.x-k8s.io"
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    version = {"name": "v1", "served": True, "storage": True, "schema": schema, "subresources": {"status": {}}}
    crd = {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"boxes.{group}"},
        "spec": {"group": group, "scope": "Namespaced", "names": {"kind": "Box", "plural": "boxes"}},
    }
    crd["spec"]["versions"] = [version]
    install = InstallNamespaces()
    cluster.apply_objects([crd, *cluster_api_roles(install), *cluster_api_policy(install).manifests()])
    configure(CLUSTER_API_POLICY, f'["{UNLABELLED}"]')
    path = f"/apis/{group}/v1/namespaces/{UNLABELLED}/boxes"
    scheduled = {"annotations": {fivespot.ANNOTATION_MACHINE_UID: "night"}}

    def box(name, metadata):
        return {"apiVersion": f"{group}/v1", "kind": "Box", "metadata": {"name": name, **metadata}}

    try:
        admin.create(path, box("foreign", {"labels": {fivespot.LABEL_SCHEDULED_MACHINE: "night"}}))
        admin.create(path, box("own", scheduled))
        assert outcome(thief, "POST", path, box("new", scheduled)) == ACCEPTED
        assert outcome(thief, "DELETE", f"{path}/own") == ACCEPTED
        attacks = [
            ("POST", path.replace(UNLABELLED, "default"), box("new", scheduled)),
            ("POST", path, box("new", {**scheduled, "labels": {"cluster.x-k8s.io/control-plane": ""}})),
            ("DELETE", f"{path}/foreign"),
        ]
        assert [outcome(thief, *attack) for attack in attacks] == [CLUSTER_API_POLICY] * len(attacks)
        assert outcome(thief, "PATCH", f"{path}/foreign", {"metadata": scheduled}) == RBAC
        assert outcome(thief, "PATCH", f"{path}/own/status", {"status": {"ready": True}}) == RBAC
    finally:
        admin.delete(f"/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/{MANAGER}-cluster-api")
