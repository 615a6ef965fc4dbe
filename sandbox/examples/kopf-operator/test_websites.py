"""Tests for a kopf operator. It runs as a separate process against a control plane in the test process.

pip install 'kube-sandbox[pytest]' kopf kubernetes
pytest test_websites.py
"""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from kube_sandbox.apiserver import Fault

if TYPE_CHECKING:
    from collections.abc import Iterator

    from kube_sandbox.testing import ControlPlane, FaultInjection, WriteLogView

HERE = Path(__file__).parent
WEBSITE_TYPE = {"apiVersion": "example.dev/v1", "kind": "Website"}


@pytest.fixture
def websites_path(cluster: ControlPlane, namespace: str) -> Iterator[str]:
    """Run the operator as its own user, and yield the API path of the Websites in the test's namespace."""
    cluster.install_crds(HERE / "crd.yaml")
    kubeconfig = cluster.kubeconfig_of("website-operator", ("system:masters",))
    operator = subprocess.Popen(
        [sys.executable, "-m", "kopf", "run", "--standalone", f"--namespace={namespace}", str(HERE / "websites.py")],
        env=cluster.environment(kubeconfig),
    )
    yield f"/apis/example.dev/v1/namespaces/{namespace}/websites"
    operator.terminate()
    operator.wait(30)


@pytest.mark.slow
def test_website_status_reports_available_pods(cluster: ControlPlane, websites_path: str) -> None:
    spec = {"image": "nginx", "replicas": 2}
    cluster.client.create(websites_path, {**WEBSITE_TYPE, "metadata": {"name": "shop"}, "spec": spec})

    cluster.eventually(
        lambda: cluster.client.get(f"{websites_path}/shop").get("status", {}).get("available") == 2,
        "both pods are available",
    )


@pytest.mark.slow
def test_lost_create_response_results_in_exactly_one_deployment(
    cluster: ControlPlane, websites_path: str, faults: FaultInjection, write_log: WriteLogView
) -> None:
    """The Deployment is created but the response is lost, so the operator's retry must find the existing object."""
    fault = faults.add(Fault(kind="drop-reply", verb="create", resource="deployments", count=1))

    cluster.client.create(websites_path, {**WEBSITE_TYPE, "metadata": {"name": "shop"}, "spec": {"image": "nginx"}})

    cluster.eventually(
        lambda: cluster.client.get(f"{websites_path}/shop").get("status", {}).get("available") == 1,
        "the pod is available",
    )
    assert fault.hits == 1
    creates = write_log.select("create", "deployments")
    assert [(write.user, write.name) for write in creates] == [("website-operator", "shop")]
