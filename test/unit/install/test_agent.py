"""The agent's install, judged against what it is for."""

from pathlib import Path

import pytest
import yaml

from homelab_api import names
from homelab_autoscaler.controllers.setup import ControllerOptions
from homelab_autoscaler.install.agent import (
    AGENT_ANNOTATIONS,
    agent_daemon_set,
    agent_objects,
    agent_policy,
    agent_teardown_script,
)
from homelab_autoscaler.install.permissions import AGENT_PERMISSIONS, MANAGER_PERMISSIONS, PermissionScope
from homelab_autoscaler.install.roles import AGENT, MANAGER, InstallNamespaces, rbac_rules

CONFIG = Path(__file__).parents[3] / "config"


def named(kind, objects=None):
    return [body for body in objects or agent_objects(InstallNamespaces()) if body["kind"] == kind]


def test_the_folder_holds_what_the_command_prints():
    resources = yaml.safe_load((CONFIG / "agent" / "kustomization.yaml").read_text())["resources"]
    found = [body for name in resources for body in yaml.safe_load_all((CONFIG / "agent" / name).read_text())]
    assert found == agent_objects(InstallNamespaces())


def test_an_agents_roles_hold_its_rights_and_no_more():
    roles = {
        (role["metadata"].get("namespace"), binding["subjects"][0]["name"]): role["rules"]
        for kind in ("ClusterRole", "Role")
        for role, binding in zip(named(kind), named(f"{kind}Binding"), strict=True)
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


def test_the_manager_writes_where_the_agents_read():
    assert ControllerOptions().agent_namespace == names.AGENT_NAMESPACE
    places = {body["metadata"]["namespace"] for body in [*named("DaemonSet"), *named("ServiceAccount")]}
    assert places == {names.AGENT_NAMESPACE}


@pytest.mark.requirement("RECLAIM-34")
def test_the_agent_comes_where_its_label_is_whatever_the_nodes_taints():
    pod = agent_daemon_set()["spec"]["template"]["spec"]
    assert pod["nodeSelector"] == {names.LABEL_RECLAIM_AGENT: names.RECLAIM_AGENT_ENABLED}
    assert pod["tolerations"] == [{"operator": "Exists"}]


def test_the_agent_sees_the_hosts_processes_and_can_do_nothing_to_them():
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


def test_on_older_kernels_it_is_root_with_one_capability():
    pod = agent_daemon_set(older_kernels=True)["spec"]["template"]["spec"]
    (container,) = pod["containers"]
    assert (pod["securityContext"]["runAsNonRoot"], pod["securityContext"]["runAsUser"]) == (False, 0)
    assert container["securityContext"]["capabilities"] == {"drop": ["ALL"], "add": ["NET_ADMIN"]}
    assert container["securityContext"]["allowPrivilegeEscalation"] is False


def test_the_policy_fails_closed_and_is_in_force_for_the_agents_account_alone():
    policy, binding = agent_policy()
    (condition,) = policy["spec"]["matchConditions"]
    assert policy["spec"]["failurePolicy"] == "Fail"
    assert condition["expression"].endswith(f"== 'system:serviceaccount:{names.AGENT_NAMESPACE}:{AGENT}'")
    assert binding["spec"] == {"policyName": policy["metadata"]["name"], "validationActions": ["Deny"]}


@pytest.mark.parametrize("with_requests", [False, True])
def test_the_teardown_names_everything_that_was_installed_and_what_nodes_carry(with_requests):
    lines = list(agent_teardown_script(with_requests=with_requests))
    for body in agent_objects(InstallNamespaces()):
        metadata = body["metadata"]
        if metadata.get("namespace") != names.AGENT_NAMESPACE:
            kind = f"{body['kind'].lower()}/{metadata['name']}"
            assert any(line.startswith("kubectl delete") and line.endswith(f" {kind}") for line in lines), kind
    assert any(f"{names.LABEL_RECLAIM_AGENT}-" in line for line in lines)
    forgets = [line for line in lines if line.startswith("kubectl annotate")]
    assert len(forgets) == with_requests
    assert all(f"{key}-" in line for key in AGENT_ANNOTATIONS for line in forgets)
