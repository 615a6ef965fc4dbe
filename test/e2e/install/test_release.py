"""The release manifests install correctly, and all files refer to the same version."""

import re
import subprocess
import sys
import tomllib

import pytest
from installed.cluster import ROOT, kubectl

from kube_sandbox.apiserver import ApiServerOptions
from kube_sandbox.testing import running_api_server

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.slow]
PAGES = [ROOT / "README.md", *ROOT.glob("docs/**/*.md"), *ROOT.glob("config/**/kustomization.yaml")]


def release(image, folder):
    command = [sys.executable, ROOT / "hack" / "release.py", image, folder]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def test_install_manifest_applies_and_rollback_manifest_omits_only_crds(tmp_path):
    image = f"registry.example:5000/lab/manager@sha256:{'5e' * 32}"
    assert release(image, tmp_path).stderr == ""
    with running_api_server(options=ApiServerOptions(rbac=True)) as server:

        def kubectl_output(*arguments):
            return kubectl(*arguments, kubeconfig=str(server.kubeconfig)).stdout.split()

        whole, without_crds, _ = (
            set(kubectl_output("apply", "-o=name", f"-f={tmp_path / name}.yaml"))
            for name in ("install", "install-without-crds", "agent")
        )
        assert without_crds == {name for name in whole if not name.startswith("customresourcedefinition")} != whole
        images = "-o=jsonpath={.items[*].spec.template.spec.containers[*].image}"
        assert kubectl_output("get", "deployments,daemonsets", "-A", images) == [image, image]


@pytest.mark.parametrize("image", ["registry.example:5000/manager", "manager:latest"])
def test_image_without_version_is_rejected(image, tmp_path):
    assert f'IMAGE "{image}" names no version' in release(image, tmp_path).stderr
    assert not list(tmp_path.iterdir())


def test_manifests_and_docs_use_current_version():
    version = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]
    named = r"(?:homelab-autoscaler:|name: homelab-autoscaler\s+newTag: )(\d+\.\d+\.\d+)"
    assert {found for page in PAGES for found in re.findall(named, page.read_text())} == {version}


def test_docs_do_not_require_standalone_kustomize():
    assert [page for page in PAGES if re.search(r"kustomize (edit|build|create)", page.read_text())] == []
