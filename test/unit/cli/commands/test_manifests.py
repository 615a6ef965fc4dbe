"""Tests for the output of the `manifests` subcommands."""

import pytest
import yaml
from typer.testing import CliRunner

from homelab_autoscaler.cli.commands.manifests import app
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.install.agent import agent_objects
from homelab_autoscaler.install.policies.wake_on_lan import wake_on_lan_objects
from homelab_autoscaler.install.roles import InstallNamespaces, manager_roles, pool_roles


def run_manifests(*arguments):
    result = CliRunner().invoke(app, list(arguments))
    assert result.exit_code == 0, result.output
    return list(yaml.safe_load_all(result.stdout))


def test_rbac_uses_namespace_flags():
    account, *roles = run_manifests("rbac", "--namespace=lab", "--own-namespace=elsewhere")
    assert account["metadata"]["namespace"] == "elsewhere"
    assert roles == [
        *manager_roles(InstallNamespaces("elsewhere", "lab")),
        *pool_roles(InstallNamespaces("elsewhere", "lab")),
    ]


def test_rbac_for_all_namespaces_uses_cluster_role_binding():
    assert run_manifests("rbac", "--all-namespaces")[-1]["kind"] == "ClusterRoleBinding"


def test_agent_manifests_use_image_namespace_and_kernel_flags():
    assert run_manifests("agent") == agent_objects(InstallNamespaces())
    arguments = ("--image=registry.lab/autoscaler:1", "--own-namespace=elsewhere", "--older-kernels")
    assert run_manifests("agent", *arguments) == agent_objects(
        InstallNamespaces("elsewhere"), "registry.lab/autoscaler:1", older_kernels=True
    )


def test_wake_on_lan_prints_policies_and_namespaces():
    assert run_manifests("wake-on-lan") == wake_on_lan_objects(InstallNamespaces())
    arguments = ("--namespace=lab", "--namespace=den", "--own-namespace=elsewhere")
    objects = run_manifests("wake-on-lan", *arguments)
    assert objects == wake_on_lan_objects(InstallNamespaces("elsewhere"), ["lab", "den"])
    assert [body["metadata"]["name"] for body in objects if body["kind"] == "Namespace"] == ["lab", "den"]


V1ALPHA1_MANIFESTS = """\
apiVersion: infra.homecluster.dev/v1alpha1
kind: Node
metadata: {name: pc-1, labels: {group: rack}}
spec:
  kubernetesNodeName: pc-1
  powerState: on  # as people write it: a boolean
  startupPodSpec: {image: a/on}
  shutdownPodSpec: {image: a/off}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: other}
---
apiVersion: v1
kind: List
items:
  - apiVersion: infra.homecluster.dev/v1alpha1
    kind: Group
    metadata: {name: rack}
    spec: {maxSize: 3}
"""


def test_migrate_prints_manifests_to_stdout_and_notes_to_stderr(tmp_path):
    (tmp_path / "old.yaml").write_text(V1ALPHA1_MANIFESTS)
    result = CliRunner().invoke(app, ["migrate", str(tmp_path / "old.yaml")])
    assert result.exit_code == 0, result.output
    _, group, node = yaml.safe_load_all(result.stdout)
    assert (node["kind"], node["apiVersion"]) == ("Node", "infra.homecluster.dev/v2alpha1")
    assert (group["kind"], group["spec"]) == ("Group", {"maxSize": 3})
    assert "Node pc-1: spec.powerState was removed, although it requested the machine" in result.stderr


@pytest.mark.parametrize(
    "value", ["'y'", "'08'", "'1e3'", "'0o17'", "11:22:33:44:55:56", "2026-03-04T09:38:15Z", "2026-03-04", "="]
)
def test_migrate_keeps_a_value_that_kubectl_reads_as_a_string(value):
    secret = f"apiVersion: v1\nkind: Secret\nmetadata:\n  name: bmc\nstringData:\n  password: {value}\n"
    assert "password: '{}'\n".format(value.strip("'")) in CliRunner().invoke(app, ["migrate"], input=secret).stdout


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", "nothing to convert"),
        ("kind: Service\napiVersion: v1\n", "nothing to convert"),
        ("- a\n- b\n", "old.yaml, document 1 is not a Kubernetes object"),
        ("a: [", "cannot read"),
        ("---\n" + V1ALPHA1_MANIFESTS.replace("name: pc-1, ", "", 1), "old.yaml, document 1: metadata.name is missing"),
    ],
)
def test_migrate_error_names_file_and_document(tmp_path, text, message):
    (tmp_path / "old.yaml").write_text(text)
    result = CliRunner().invoke(app, ["migrate", str(tmp_path / "old.yaml")])
    assert isinstance(result.exception, UsageError)
    assert message in str(result.exception)
    assert not result.stdout


GROUP_TEMPLATE = """\
apiVersion: infra.homecluster.dev/v2alpha1
kind: Group
metadata: {name: %s}
spec: {nodeReadinessTaints: %s}
"""


def test_startup_taints_prints_one_flag_per_distinct_key(tmp_path):
    taints = "[{key: b.example/cold, effect: NoSchedule}, {key: a.example/net, effect: NoExecute}]"
    (tmp_path / "one.yaml").write_text(GROUP_TEMPLATE % ("one", taints))
    (tmp_path / "two.yaml").write_text(GROUP_TEMPLATE % ("two", "[{key: a.example/net, effect: NoSchedule}]"))
    result = CliRunner().invoke(app, ["startup-taints", str(tmp_path / "one.yaml"), str(tmp_path / "two.yaml")])
    assert result.stdout.splitlines() == ["--startup-taint=a.example/net", "--startup-taint=b.example/cold"]


def test_startup_taints_uses_default_when_unset_and_nothing_when_empty(tmp_path):
    (tmp_path / "one.yaml").write_text((GROUP_TEMPLATE % ("one", "[]")).replace("{nodeReadinessTaints: []}", "{}"))
    (tmp_path / "two.yaml").write_text(GROUP_TEMPLATE % ("two", "[]"))
    one, two = (CliRunner().invoke(app, ["startup-taints", str(tmp_path / name)]) for name in ("one.yaml", "two.yaml"))
    assert one.stdout == "--startup-taint=node.cilium.io/agent-not-ready\n"
    assert (two.stdout, two.stderr) == ("", "No Group has nodeReadinessTaints, so no flag is needed.\n")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (V1ALPHA1_MANIFESTS, "no Group found"),
        (GROUP_TEMPLATE % ("one", "[{effect: NoSchedule}]"), "one.yaml, document 1: spec.nodeReadin"),
    ],
)
def test_startup_taints_fails_without_valid_group(tmp_path, text, message):
    (tmp_path / "one.yaml").write_text(text)
    result = CliRunner().invoke(app, ["startup-taints", str(tmp_path / "one.yaml")])
    assert message in str(result.exception)
