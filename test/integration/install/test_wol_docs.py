"""Runs the commands from the Wake-on-LAN docs on a copy of the manifests."""

import shutil

import pytest
import yaml
from doc_snippets import code_blocks, documented_commands
from driver_pages import PageCommand
from installed.cluster import OPERATOR_NAMESPACE, ROOT, InstalledCluster

from homelab_api import names
from homelab_autoscaler.install.policies.wake_on_lan import WAKE_IMAGE_POLICY, wake_on_lan_policies
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE, InstallNamespaces

POLICIES = {policy.name for policy in wake_on_lan_policies(InstallNamespaces())}


def component_state(world):
    """Return the bound policies, the Pod Security level and whether the manager has `--wake-on-lan`."""
    kinds = "validatingadmissionpolicybindings,namespaces,deployments"
    items = yaml.safe_load(world.kubectl("get", kinds, "-n", OPERATOR_NAMESPACE, "-o", "json").stdout)["items"]
    found = {body["metadata"]["name"]: body for body in items}
    level = found[POOLS_NAMESPACE]["metadata"]["labels"]["pod-security.kubernetes.io/enforce"]
    flags = found[MANAGER]["spec"]["template"]["spec"]["containers"][0]["args"]
    return POLICIES & found.keys(), level, "--wake-on-lan" in flags


@pytest.mark.exhaustive
def test_documented_commands_add_and_remove_component(tmp_path):
    apply = PageCommand("wake-on-lan.md", "kubectl apply").text
    label = PageCommand("wake-on-lan.md", "kubectl label").text
    (remove_component,) = code_blocks("guides/power/pod-networks.md", "", "sh")
    assert all(line in remove_component for line in documented_commands("guides/power/pod-networks.md", "kubectl"))
    shutil.copytree(ROOT / "config", tmp_path / "config")
    file = tmp_path / "my-cluster" / "kustomization.yaml"
    file.parent.mkdir()
    original_text = "resources: [../config/default]\n"
    with InstalledCluster(tmp_path) as world:
        file.write_text(f"{original_text}components: [../config/components/wake-on-lan]\n")
        world.shell(apply, tmp_path)
        assert component_state(world) == (POLICIES, "privileged", True)

        world.kubectl("create", "-f", "-", stdin="apiVersion: v1\nkind: Node\nmetadata: {name: sender}")
        world.shell(label.replace("NODE", "sender"), tmp_path)
        assert world.kubectl("get", "nodes", "-l", names.LABEL_LAN, "-o", "name").stdout == "node/sender\n"

        file.write_text(original_text)
        world.shell(remove_component, tmp_path)
        assert component_state(world) == ({WAKE_IMAGE_POLICY}, "restricted", False)
