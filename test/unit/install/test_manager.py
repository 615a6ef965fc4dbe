"""Tests that the manifests in config/ are secure and consistent with the manager's code."""

import importlib.util
import json
from datetime import UTC, datetime
from pathlib import Path

import pytest
import yaml
from typer.main import get_command

from homelab_api import names
from homelab_api.core import Lease
from homelab_api.crd import DEFINITIONS
from homelab_api.fivespot.v1beta1 import GROUP as SCHEDULES
from homelab_autoscaler.cli.commands.manager import app
from homelab_autoscaler.cli.manager.run import JOB_PRIORITY_CLASS
from homelab_autoscaler.install.permissions import (
    AGENT_PERMISSIONS,
    CERTIFICATE_SECRETS,
    CLUSTER_API_PERMISSIONS,
    MANAGER_PERMISSIONS,
    WEBHOOK_CONFIGURATION,
    WEBHOOK_SERVICE,
)
from homelab_autoscaler.install.roles import (
    MANAGER,
    POOLS_NAMESPACE,
    InstallNamespaces,
    all_namespaces_roles,
    manager_roles,
    pool_roles,
)
from homelab_autoscaler.lifecycle.jobs.spec import JOB_ACCOUNT
from homelab_autoscaler.lifecycle.other_controllers import OTHER_CONTROLLERS, ControllerDetector
from homelab_autoscaler.provider.server import SERVICE
from homelab_autoscaler.runtime import ObjectList

ROOT = Path(__file__).parents[3]
CONFIG = ROOT / "config"
CRD_RESOURCES = {definition.model.resource.group_resource for definition in DEFINITIONS}
LISTED_BY_NAME = {("leases", tuple(other.lease for other in OTHER_CONTROLLERS))}
"""Resources that the manager lists only with `fieldSelector=metadata.name=...`. See `ControllerDetector`."""


class RecordingClient:
    """A fake client that records list requests."""

    def __init__(self):
        self.requests = []

    def list(self, kind, namespace, *, field_selector):
        self.requests.append((kind, namespace, field_selector))
        return ObjectList([], "1")


def load_hack_script(name):
    spec = importlib.util.spec_from_file_location(name, ROOT / "hack" / f"{name}.py")
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def load_manifests(*folders):
    """Return all objects in these folders of config/, except Kustomize's own files."""
    paths = [path for folder in folders for path in sorted((CONFIG / folder).glob("*.yaml"))]
    bodies = [body for path in paths for body in yaml.load_all(path.read_text(encoding="utf-8"), yaml.CSafeLoader)]
    return [body for body in bodies if body["kind"] not in {"Kustomization", "Component"}]


def find_manifest(kind, name, *folders):
    return next(body for body in load_manifests(*folders) if (body["kind"], body["metadata"]["name"]) == (kind, name))


def deployment():
    return find_manifest("Deployment", MANAGER, "manager")


def container():
    (manager,) = deployment()["spec"]["template"]["spec"]["containers"]
    return manager


def test_committed_roles_are_up_to_date():
    assert load_hack_script("generate_rbac").differing() == [], "run hack/generate_rbac.py and commit what it writes"


def test_generator_detects_stale_role(monkeypatch, tmp_path):
    generator = load_hack_script("generate_rbac")
    monkeypatch.setattr(generator, "CONFIG", tmp_path / "config")
    monkeypatch.setattr(generator, "rendered", lambda: {tmp_path / "config" / "rbac" / "role.yaml": "kind: Role\n"})
    monkeypatch.setattr("sys.argv", ["generate_rbac.py", "--check"])
    assert generator.main() == 1
    monkeypatch.setattr("sys.argv", ["generate_rbac.py"])
    assert generator.main() == 0
    assert generator.differing() == []
    (tmp_path / "config" / "rbac" / "role.yaml").write_text("rules: []\n")
    assert generator.differing() == ["config/rbac/role.yaml"]


def shipped_rules():
    everything = [*load_manifests("rbac", "pool"), *load_manifests("components/all-namespaces")]
    roles = [body for body in everything if body["kind"] in {"Role", "ClusterRole"}]
    assert len(roles) == 11
    return [(role["metadata"]["name"], rule) for role in roles for rule in role["rules"]]


def test_only_wildcard_is_for_reading_schedule_providers():
    allowed = {"apiGroups": ["spotschedules.5spot.finos.org"], "resources": ["*"], "verbs": ["list", "watch"]}
    for name, rule in shipped_rules():
        assert rule == allowed or "*" not in json.dumps(rule), name


def test_cluster_api_component_uses_wildcards_only_for_provider_groups():
    roles = [body for body in load_manifests("components/cluster-api") if body["kind"] == "ClusterRole"]
    wildcard_groups = [rule["apiGroups"] for role in roles for rule in role["rules"] if "*" in json.dumps(rule)]
    assert wildcard_groups == [
        ["spotschedules.5spot.finos.org"],
        ["controlplane.cluster.x-k8s.io"],
        ["bootstrap.cluster.x-k8s.io"],
        ["infrastructure.cluster.x-k8s.io"],
    ]


def test_secrets_are_never_listed_and_are_accessed_only_by_name():
    secret_rules = [rule for _, rule in shipped_rules() if "secrets" in rule["resources"]]
    assert {verb for rule in secret_rules for verb in rule["verbs"]} == {"create", "get", "patch"}
    assert all(rule["verbs"] == ["create"] or rule["resourceNames"] for rule in secret_rules)


def test_no_role_allows_escalation_impersonation_or_pod_creation():
    for name, rule in shipped_rules():
        assert not {"escalate", "bind", "impersonate"} & set(rule["verbs"]), name
        assert not ("pods" in rule["resources"] and "create" in rule["verbs"]), name


def test_every_permission_has_a_purpose_and_verbs_that_fit_its_resource_names():
    for permission in (*MANAGER_PERMISSIONS, *CLUSTER_API_PERMISSIONS, *AGENT_PERMISSIONS):
        assert permission.reason, permission
        assert list(permission.verbs) == sorted(permission.verbs), permission
        if permission.names:
            assert not {"create", "deletecollection"} & set(permission.verbs), permission
            # A list or watch request has a resource name only if its fieldSelector gives one.
            if {"list", "watch"} & set(permission.verbs):
                assert (permission.resource, permission.names) in LISTED_BY_NAME, "add the caller to LISTED_BY_NAME"


@pytest.mark.parametrize("other", OTHER_CONTROLLERS, ids=lambda other: other.lease)
def test_lease_of_other_controller_is_listed_with_name_field_selector(other):
    client = RecordingClient()
    ControllerDetector(client, other).describe_active_controller(datetime(2026, 3, 4, tzinfo=UTC))
    assert client.requests == [(Lease, None, f"metadata.name={other.lease}")]


def test_users_without_a_role_can_only_list_the_leader_lease():
    objects = load_manifests("rbac", "pool")
    (name,) = (body["roleRef"]["name"] for body in objects for it in body.get("subjects", ()) if it["kind"] == "Group")
    lease = {"apiGroups": ["coordination.k8s.io"], "resources": ["leases"], "resourceNames": ["homelab-autoscaler"]}
    assert [rule for role, rule in shipped_rules() if role == name] == [lease | {"verbs": ["list"]}]


def test_bindings_use_service_account_in_manager_namespace():
    built = [*manager_roles(InstallNamespaces("elsewhere", "lab")), *pool_roles(InstallNamespaces("elsewhere", "lab"))]
    bindings = [body for body in built if body["kind"].endswith("Binding")]
    assert {subject.get("namespace") for body in bindings for subject in body["subjects"]} == {"elsewhere", None}
    assert {body["metadata"].get("namespace") for body in bindings} == {
        None,
        "elsewhere",
        "lab",
        "kube-node-lease",
        "default",
    }


def test_all_namespaces_mode_uses_cluster_role():
    assert {body["kind"] for body in all_namespaces_roles(InstallNamespaces())} == {"ClusterRole", "ClusterRoleBinding"}


def test_deployment_args_are_valid_manager_flags():
    command, *flags = container()["args"]
    assert command == "manager"
    parsed = get_command(app).make_context("manager", list(flags)).params
    assert parsed["namespace"] == POOLS_NAMESPACE
    assert parsed["webhook_address"] == ":9443"
    priority = find_manifest("PriorityClass", JOB_PRIORITY_CLASS, "manager")
    assert priority["value"] > 0


def test_manager_pod_is_hardened_and_has_probes():
    pod = deployment()["spec"]["template"]["spec"]
    assert pod["securityContext"]["runAsNonRoot"] is True
    assert pod["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
    security_context = container()["securityContext"]
    assert security_context == {
        "allowPrivilegeEscalation": False,
        "readOnlyRootFilesystem": True,
        "capabilities": {"drop": ["ALL"]},
    }
    assert container()["resources"]["limits"]["memory"]
    assert {"livenessProbe", "readinessProbe", "startupProbe"} <= container().keys()
    accounts = [body for body in load_manifests("rbac", "pool") if body["kind"] == "ServiceAccount"]
    assert [body["automountServiceAccountToken"] for body in accounts] == [False, False]


def test_services_and_default_addresses_match_container_ports():
    ports = {port["name"]: port["containerPort"] for port in container()["ports"]}
    defaults = {parameter.name: parameter.default for parameter in get_command(app).params}
    flags = {"health": "health_address", "grpc": "grpc_address"}
    for port, flag in flags.items():
        assert defaults[flag].endswith(f":{ports[port]}")
    services = [body for body in load_manifests("webhook", "grpc", "prometheus") if body["kind"] == "Service"]
    assert sorted(port["targetPort"] for body in services for port in body["spec"]["ports"]) == [
        "grpc",
        "metrics",
        "webhook",
    ]
    for body in services:
        selector = {**body["spec"]["selector"]}
        selector.pop(names.LABEL_LEADER, None)
        assert selector == deployment()["spec"]["selector"]["matchLabels"]
    assert find_manifest("Service", "homelab-autoscaler-grpc", "grpc")["spec"]["selector"][names.LABEL_LEADER] == "true"


def test_object_names_in_manifests_match_defaults_in_code():
    grpc, webhook = SERVICE, WEBHOOK_SERVICE
    assert find_manifest("Service", grpc, "grpc")
    assert find_manifest("Service", webhook, "webhook")
    assert find_manifest("ServiceAccount", JOB_ACCOUNT, "pool")["metadata"]["namespace"] == POOLS_NAMESPACE
    assert set(CERTIFICATE_SECRETS) == {webhook, *(f"{grpc}-{role}" for role in ("ca", "client", "server"))}
    assert deployment()["metadata"]["namespace"] == names.DEFAULT_NAMESPACE
    assert find_manifest("ValidatingWebhookConfiguration", WEBHOOK_CONFIGURATION, "webhook")


def test_webhook_covers_only_create_and_update_of_own_crds_and_nodes_and_fails_open():
    configuration = find_manifest("ValidatingWebhookConfiguration", MANAGER, "webhook")
    for webhook in configuration["webhooks"]:
        (rule,) = webhook["rules"]
        (resource,) = rule["resources"]
        (group,) = rule["apiGroups"]
        assert f"{resource}.{group}" in {*CRD_RESOURCES, "nodes."}
        assert set(rule["operations"]) <= {"CREATE", "UPDATE"}
        assert (webhook["failurePolicy"], webhook["sideEffects"]) == ("Ignore", "None")
        assert webhook["timeoutSeconds"] <= 5


def test_default_install_contains_no_pool():
    kinds = {body["kind"] for body in load_manifests("manager", "rbac", "pool", "webhook", "grpc", "network-policy")}
    assert not kinds & {"Group", "Node", "NodeClaim"}


def test_network_policy_allows_grpc_only_from_cluster_autoscaler():
    policy = find_manifest("NetworkPolicy", MANAGER, "network-policy")["spec"]
    selector = deployment()["spec"]["selector"]["matchLabels"]
    assert policy["podSelector"]["matchLabels"].items() <= selector.items()
    (grpc,) = [rule for rule in policy["ingress"] if rule["ports"][0]["port"] == "grpc"]
    assert grpc["from"]
    assert all("cluster-autoscaler" in json.dumps(peer["podSelector"]) for peer in grpc["from"])
    assert not [rule for rule in policy["ingress"] if {"metrics", "health"} & {port["port"] for port in rule["ports"]}]
    assert not [flag for flag in container()["args"] if "insecure" in flag or "plaintext" in flag]


@pytest.mark.parametrize("role", ["viewer", "operator", "owner", "admin"])
def test_every_user_role_can_read_every_crd(role):
    rules = find_manifest("ClusterRole", f"{MANAGER}-{role}", "rbac")["rules"]
    readable = {
        f"{resource}.{group}"
        for rule in rules
        for group in rule["apiGroups"]
        for resource in rule["resources"]
        if {"get", "list", "watch"} <= set(rule["verbs"])
    }
    assert readable == CRD_RESOURCES


def test_only_manager_admin_and_claimers_can_write_slots_schedules_or_status():
    write_verbs = {"create", "update", "patch", "delete"}
    slots = {"nodes", "nodes/status", "nodeclaims/status", "groups/status", "nodereclaims/status"}
    schedules = {"scheduledmachines", "scheduledmachines/status"}
    writers = {
        name
        for name, rule in shipped_rules()
        if {names.GROUP, SCHEDULES} & set(rule["apiGroups"])
        and (slots | schedules) & set(rule["resources"])
        and write_verbs & set(rule["verbs"])
    }
    # test/security/test_slot_requests.py shows that the last role can change only a slot's requests.
    assert writers == {f"{MANAGER}-pools", f"{MANAGER}-admin", f"{MANAGER}-operator"}
