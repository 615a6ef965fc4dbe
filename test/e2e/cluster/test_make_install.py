"""`make install` with a real container engine, registry, kubelet and pipx. Run with `make e2e ARGS=--publish`."""

import os
import runpy
import subprocess

import pytest
from environments.installers import Helm, Release
from installed.cluster import ROOT

from homelab_autoscaler import package_version

pytestmark = [pytest.mark.registry, pytest.mark.timeout(0)]


@pytest.fixture
def uninstalled(installation, e2e_environment, cluster):
    """A cluster without the operator, also afterwards."""
    installation.uninstall()
    yield
    helm = Helm(e2e_environment, cluster)
    helm.apply(Release(e2e_environment.image, host_access=True))  # Only this kind of release also deletes its CRDs.
    helm.uninstall()
    cluster.until("namespaces and CRDs are deleted", lambda: not installation.leftovers())


@pytest.fixture
def loopback_registry(tmp_path):
    """A registry that this computer can push to, but that no node can pull from."""
    with runpy.run_path(str(ROOT / "hack/kind/registry.py"))["local_registry"]("127.0.0.1", tmp_path) as host:
        yield host


@pytest.mark.usefixtures("uninstalled")
def test_make_install_continues_after_a_failed_pull_and_upgrades(
    installation, e2e_environment, cluster, loopback_registry
):
    def make_install(registry, *variables, succeeds=True):
        command = ["make", "--no-print-directory", "install", f"REGISTRY={registry}", *variables]
        result = subprocess.run(
            command, cwd=ROOT, capture_output=True, text=True, timeout=e2e_environment.patience, check=False
        )
        assert (result.returncode == 0) == succeeds, result.stdout + result.stderr
        return result.stdout if succeeds else result.stderr

    def operator():
        pod = cluster.until("the operator is the leader", installation.leader)
        return pod["metadata"]["uid"], pod["spec"]["containers"][0]

    registry = os.environ["REGISTRY"]
    error = make_install(loopback_registry, "HELM_FLAGS=--set 'nodes.allowed={a-*,b}'", succeeds=False)
    assert error.count("cannot pull the image") == 1

    assert make_install(registry).endswith("Next, add your machines:\n\n  homelab-autoscaler init\n")
    first_pod, first = operator()
    assert first["image"].startswith(f"{registry}/homelab-autoscaler:{package_version()}@sha256:")
    assert {"--wake-on-lan", "--allowed-node=a-*"} <= set(first["args"])
    help_text = subprocess.check_output([f"{os.environ['PIPX_BIN_DIR']}/homelab-autoscaler", "--help"], text=True)
    assert " init " in help_text

    make_install(registry)
    assert operator() == (first_pod, first)

    make_install(registry, "BUILD_FLAGS=--label=rebuilt=yes")
    second_pod, second = operator()
    assert second["image"] != first["image"]
    assert second["args"] == first["args"]

    assert "previous operator is still running" in make_install(loopback_registry, succeeds=False)
    assert operator() == (second_pod, second)
