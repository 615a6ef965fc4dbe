"""The release manifests install correctly."""

import re
import subprocess
import sys

import pytest
from installed.cluster import ROOT, kubectl

from kube_sandbox.apiserver import ApiServerOptions
from kube_sandbox.testing import running_api_server

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]
DOCS_AND_KUSTOMIZATIONS = [ROOT / "README.md", *ROOT.glob("docs/**/*.md"), *ROOT.glob("config/**/kustomization.yaml")]


def build_release(image, folder):
    """Run hack/release.py, which writes the release manifests for the image to the folder."""
    command = [sys.executable, ROOT / "hack" / "release.py", image, folder]
    return subprocess.run(command, capture_output=True, text=True, check=False)


@pytest.mark.slow
def test_install_manifest_applies_and_rollback_manifest_omits_only_crds(tmp_path):
    image = f"registry.example:5000/lab/manager@sha256:{'5e' * 32}"
    assert build_release(image, tmp_path).stderr == ""
    with running_api_server(options=ApiServerOptions(rbac=True)) as server:

        def kubectl_output(*arguments):
            return kubectl(*arguments, kubeconfig=str(server.kubeconfig)).stdout.split()

        def apply(filename):
            """Apply a release manifest and return the names of its objects."""
            return set(kubectl_output("apply", "-o=name", f"-f={tmp_path / filename}"))

        all_objects = apply("install.yaml")
        rollback_objects = apply("install-without-crds.yaml")
        apply("agent.yaml")

        crds = {name for name in all_objects if name.startswith("customresourcedefinition")}
        assert crds
        assert rollback_objects == all_objects - crds
        # Both the operator's Deployment and the agent's DaemonSet use the released image.
        print_images = "-o=jsonpath={.items[*].spec.template.spec.containers[*].image}"
        assert kubectl_output("get", "deployments,daemonsets", "-A", print_images) == [image, image]


@pytest.mark.exhaustive
@pytest.mark.parametrize("image", ["registry.example:5000/manager", "manager:latest"])
def test_image_without_version_is_rejected(image, tmp_path):
    assert f'IMAGE "{image}" has no fixed version' in build_release(image, tmp_path).stderr
    assert not list(tmp_path.iterdir())


def test_docs_do_not_require_standalone_kustomize():
    standalone_command = re.compile(r"kustomize (edit|build|create)")
    assert [file for file in DOCS_AND_KUSTOMIZATIONS if standalone_command.search(file.read_text())] == []
