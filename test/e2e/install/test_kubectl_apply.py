"""Installation with `kubectl apply -k`: first apply, repeated apply, components and deletion."""

import os

import pytest
import yaml
from installed.cluster import ROOT, kubectl

from kube_sandbox.apiserver import ApiServerOptions
from kube_sandbox.testing import running_api_server

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]
DEFAULT = str(ROOT / "config" / "default")
COMPONENTS = [
    "components/all-namespaces",
    "components/guaranteed",
    "components/high-availability",
    "components/cert-manager",
    "components/cluster-api",
    "components/workload-clusters",
    "components/notifications",
    "components/web-ui",
    "components/webhook-client-auth",
    "components/grafana",
    "prometheus",
]


@pytest.fixture
def kubeconfig():
    with running_api_server(options=ApiServerOptions(rbac=True)) as server:
        yield str(server.kubeconfig)


@pytest.fixture(scope="module")
def default_objects():
    return list(yaml.load_all(kubectl("kustomize", DEFAULT).stdout, yaml.CSafeLoader))


def apply_results(applied):
    """Map each object to its kubectl result, for example "created"."""
    return dict(line.rsplit(" ", 1) for line in applied.stdout.splitlines())


def test_default_install_is_idempotent_accepts_samples_and_uninstalls(kubeconfig):
    first = apply_results(kubectl("apply", "-k", DEFAULT, kubeconfig=kubeconfig))
    assert set(first.values()) == {"created"}
    again = apply_results(kubectl("apply", "-k", DEFAULT, kubeconfig=kubeconfig))
    assert again.keys() == first.keys()
    assert {name: result for name, result in again.items() if result != "unchanged"} == {}
    samples = str(ROOT / "config" / "samples")
    kubectl("apply", "-n", "homelab-pools", "-k", samples, kubeconfig=kubeconfig)
    listed = kubectl("get", "groups.infra.homecluster.dev", "-A", "-o", "name", kubeconfig=kubeconfig)
    assert listed.stdout.split() == ["group.infra.homecluster.dev/rack"]
    kubectl("delete", "--wait=false", "-k", DEFAULT, kubeconfig=kubeconfig)
    left = kubectl("get", "deployments,clusterroles", "-A", "-o", "name", kubeconfig=kubeconfig)
    assert "homelab-autoscaler" not in left.stdout


@pytest.mark.slow
def test_optional_admission_policies_are_unchanged_by_second_apply(kubeconfig):
    files = [f"--filename={ROOT}/config/{name}/policy.yaml" for name in ("agent", "components/wake-on-lan")]
    kubectl("apply", *files, kubeconfig=kubeconfig)
    assert set(apply_results(kubectl("apply", *files, kubeconfig=kubeconfig)).values()) == {"unchanged"}


@pytest.mark.exhaustive
@pytest.mark.parametrize("component", COMPONENTS)
def test_each_component_builds_on_default_install(component, default_objects, tmp_path):
    config = os.path.relpath(ROOT / "config", tmp_path)
    content = {"resources": [f"{config}/default"], "components": [f"{config}/{component}"]}
    (tmp_path / "kustomization.yaml").write_text(yaml.safe_dump(content))
    built = list(yaml.load_all(kubectl("kustomize", str(tmp_path)).stdout, yaml.CSafeLoader))
    # These only patch existing objects.
    if component in {"components/guaranteed", "components/notifications", "components/webhook-client-auth"}:
        assert len(built) == len(default_objects)
    else:
        assert len(built) > len(default_objects)
    assert built != default_objects
    deployment = next(body for body in built if body["kind"] == "Deployment")
    arguments = deployment["spec"]["template"]["spec"]["containers"][0]["args"]
    assert ("--all-namespaces" in arguments) == ("all-namespaces" in component)
    assert ("--webhook-cert-dir=/etc/webhook" in arguments) == ("cert-manager" in component)
    assert ("--cluster-api" in arguments) == ("cluster-api" in component)
    assert ("--workload-clusters" in arguments) == ("workload-clusters" in component)
    resources = deployment["spec"]["template"]["spec"]["containers"][0]["resources"]
    assert (resources["requests"] == resources["limits"]) == ("guaranteed" in component)
    assert (deployment["spec"]["replicas"] == 2) == ("high-availability" in component)
    webhooks = next(body["webhooks"] for body in built if body["kind"] == "ValidatingWebhookConfiguration")
    fail_closed = {hook["rules"][0]["resources"][0] for hook in webhooks if hook["failurePolicy"] == "Fail"}
    assert fail_closed == ({"nodes", "nodeclaims"} if "high-availability" in component else set())
    assert {verb for hook in webhooks for rule in hook["rules"] for verb in rule["operations"]} == {"CREATE", "UPDATE"}
