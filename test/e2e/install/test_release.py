"""The files of a release install it, and everything names one version."""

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


def test_one_file_installs_it_and_the_file_of_the_way_back_has_all_but_the_kinds(tmp_path):
    image = f"registry.example:5000/lab/manager@sha256:{'5e' * 32}"
    assert release(image, tmp_path).stderr == ""
    with running_api_server(options=ApiServerOptions(rbac=True)) as server:

        def said(*arguments):
            return kubectl(*arguments, kubeconfig=str(server.kubeconfig)).stdout.split()

        whole, back, _ = (
            set(said("apply", "-o=name", f"-f={tmp_path / name}.yaml"))
            for name in ("install", "install-without-crds", "agent")
        )
        assert back == {name for name in whole if not name.startswith("customresourcedefinition")} != whole
        images = "-o=jsonpath={.items[*].spec.template.spec.containers[*].image}"
        assert said("get", "deployments,daemonsets", "-A", images) == [image, image]


@pytest.mark.parametrize("image", ["registry.example:5000/manager", "manager:latest"])
def test_an_image_without_a_version_is_refused(image, tmp_path):
    assert f'IMAGE "{image}" names no version' in release(image, tmp_path).stderr
    assert not list(tmp_path.iterdir())


def test_manifests_and_pages_name_this_version():
    version = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]
    named = r"(?:homelab-autoscaler:|name: homelab-autoscaler\s+newTag: )(\d+\.\d+\.\d+)"
    assert {found for page in PAGES for found in re.findall(named, page.read_text())} == {version}


def test_no_page_needs_kustomize_beside_kubectl():
    assert [page for page in PAGES if re.search(r"kustomize (edit|build|create)", page.read_text())] == []
