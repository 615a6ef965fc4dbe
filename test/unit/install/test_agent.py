"""Tests for the reclaim agent's manifests: RBAC, pod security, admission policy and uninstall commands."""

from pathlib import Path

import pytest
import yaml

from homelab_api import names
from homelab_autoscaler.controllers.dependencies import ControllerOptions
from homelab_autoscaler.install.agent import (
    agent_daemon_set,
    agent_objects,
    agent_teardown_script,
)
from homelab_autoscaler.install.permissions import AGENT_PERMISSIONS, MANAGER_PERMISSIONS, PermissionScope
from homelab_autoscaler.install.policies.agent import AGENT_ANNOTATIONS, agent_policies
from homelab_autoscaler.install.roles import AGENT, MANAGER, InstallNamespaces, rbac_rules

CONFIG = Path(__file__).parents[3] / "config"


def objects_of_kind(kind, objects=None):
    return [body for body in objects or agent_objects(InstallNamespaces()) if body["kind"] == kind]


def test_committed_agent_manifests_match_generated_ones():
    resources = yaml.safe_load((CONFIG / "agent" / "kustomization.yaml").read_text())["resources"]
    committed = [body for name in resources for body in yaml.safe_load_all((CONFIG / "agent" / name).read_text())]
    assert committed == agent_objects(InstallNamespaces())


def test_agent_roles_grant_only_required_permissions():
    roles = {
        (role["metadata"].get("namespace"), binding["subjects"][0]["name"]): role["rules"]
        for kind in ("ClusterRole", "Role")
        for role, binding in zip(objects_of_kind(kind), objects_of_kind(f"{kind}Binding"), strict=True)
    }
    assert roles == {
        (None, AGENT): [{"apiGroups": [""], "resources": ["nodes"], "verbs": ["get", "patch"]}],
        (names.AGENT_NAMESPACE, AGENT): [
            {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["get", "list", "watch"]}
        ],
        ("default", AGENT): [{"apiGroups": [""], "resources": ["events"], "verbs": ["create"]}],
        (names.AGENT_NAMESPACE, MANAGER): rbac_rules(
            [right for right in MANAGER_PERMISSIONS if right.scope is PermissionScope.AGENTS]
        ),
    }
    assert all(right.reason for right in AGENT_PERMISSIONS)


def test_manager_and_agent_use_the_same_namespace():
    assert ControllerOptions().agent_namespace == names.AGENT_NAMESPACE
    namespaces = {
        body["metadata"]["namespace"] for body in [*objects_of_kind("DaemonSet"), *objects_of_kind("ServiceAccount")]
    }
    assert namespaces == {names.AGENT_NAMESPACE}


def test_agent_runs_on_labelled_nodes_and_tolerates_all_taints():
    pod = agent_daemon_set()["spec"]["template"]["spec"]
    assert pod["nodeSelector"] == {names.LABEL_RECLAIM_AGENT: names.RECLAIM_AGENT_ENABLED}
    assert pod["tolerations"] == [{"operator": "Exists"}]


def test_agent_uses_host_pid_namespace_without_privileges():
    pod = agent_daemon_set()["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    assert (pod["hostPID"], pod["hostNetwork"], pod["dnsPolicy"]) == (True, True, "ClusterFirstWithHostNet")
    assert pod["securityContext"]["runAsNonRoot"] is True
    assert container["securityContext"] == {
        "allowPrivilegeEscalation": False,
        "readOnlyRootFilesystem": True,
        "capabilities": {"drop": ["ALL"]},
    }
    host = {volume["hostPath"]["path"] for volume in pod["volumes"] if "hostPath" in volume}
    assert host == {"/etc/machine-id"}
    assert all(mount["readOnly"] for mount in container["volumeMounts"] if mount["name"] == "machine-id")
    assert "ports" not in container


def test_first_readiness_probe_waits_for_the_agent_to_start():
    (container,) = agent_daemon_set()["spec"]["template"]["spec"]["containers"]
    assert container["readinessProbe"]["initialDelaySeconds"] >= 10


def test_kustomize_gives_the_agent_the_operators_image():
    config = Path(__file__).parents[3] / "config"
    agent, manager = (
        yaml.safe_load((config / name / "kustomization.yaml").read_text()) for name in ("agent", "manager")
    )
    assert agent["images"] == manager["images"]


def test_agent_runs_as_root_with_net_admin_on_older_kernels():
    pod = agent_daemon_set(older_kernels=True)["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    assert (pod["securityContext"]["runAsNonRoot"], pod["securityContext"]["runAsUser"]) == (False, 0)
    assert container["securityContext"]["capabilities"] == {"drop": ["ALL"], "add": ["NET_ADMIN"]}
    assert container["securityContext"]["allowPrivilegeEscalation"] is False


def test_admission_policy_fails_closed_and_matches_only_the_agent():
    policy, binding = agent_policies()[0].manifests()
    (condition,) = policy["spec"]["matchConditions"]
    assert policy["spec"]["failurePolicy"] == "Fail"
    assert condition["expression"].endswith(f"== 'system:serviceaccount:{names.AGENT_NAMESPACE}:{AGENT}'")
    assert binding["spec"] == {"policyName": policy["metadata"]["name"], "validationActions": ["Deny"]}


@pytest.mark.parametrize("with_requests", [False, True])
def test_uninstall_commands_remove_all_objects_and_node_metadata(with_requests):
    lines = list(agent_teardown_script(with_requests=with_requests))
    for body in agent_objects(InstallNamespaces()):
        metadata = body["metadata"]
        if metadata.get("namespace") != names.AGENT_NAMESPACE:
            kind = f"{body['kind'].lower()}/{metadata['name']}"
            assert any(line.startswith("kubectl delete") and line.endswith(f" {kind}") for line in lines), kind
    assert any(f"{names.LABEL_RECLAIM_AGENT}-" in line for line in lines)
    annotate_commands = [line for line in lines if line.startswith("kubectl annotate")]
    assert len(annotate_commands) == with_requests
    assert all(f"{key}-" in line for key in AGENT_ANNOTATIONS for line in annotate_commands)
