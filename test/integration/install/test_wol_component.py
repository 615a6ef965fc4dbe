"""Tests of the wake-on-lan Kustomize component."""

import os

import pytest
import yaml
from installed.cluster import ROOT, kubectl

from homelab_autoscaler.install.policies.wake_on_lan import wake_on_lan_objects
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE, InstallNamespaces


@pytest.fixture(scope="module")
def overlay(tmp_path_factory):
    """Build an overlay with the component and a custom image. Return its objects by kind and name."""
    folder = tmp_path_factory.mktemp("overlay")
    config = os.path.relpath(ROOT / "config", folder)
    kustomization = {
        "resources": [f"{config}/default"],
        "components": [f"{config}/components/wake-on-lan"],
        "images": [{"name": MANAGER, "newName": "registry.lab/manager", "newTag": "1"}],
    }
    (folder / "kustomization.yaml").write_text(yaml.safe_dump(kustomization))
    printed = kubectl("kustomize", str(folder)).stdout
    return {(body["kind"], body["metadata"]["name"]): body for body in yaml.load_all(printed, yaml.CSafeLoader)}


@pytest.mark.exhaustive
def test_component_matches_generated_manifests(overlay):
    for body in wake_on_lan_objects(InstallNamespaces()):
        assert overlay[body["kind"], body["metadata"]["name"]] == body


def test_component_sets_manager_flag_and_keeps_custom_image(overlay):
    (container,) = overlay["Deployment", MANAGER]["spec"]["template"]["spec"]["containers"]
    assert "--wake-on-lan" in container["args"]
    assert (container["name"], container["image"]) == ("manager", "registry.lab/manager:1")


@pytest.mark.exhaustive
def test_pools_namespace_is_restricted_without_component():
    printed = yaml.load_all(kubectl("kustomize", str(ROOT / "config" / "default")).stdout, yaml.CSafeLoader)
    (pools,) = [body for body in printed if (body["kind"], body["metadata"]["name"]) == ("Namespace", POOLS_NAMESPACE)]
    assert pools["metadata"]["labels"]["pod-security.kubernetes.io/enforce"] == "restricted"
