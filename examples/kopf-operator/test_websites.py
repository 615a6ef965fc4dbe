"""Tests of a kopf operator: it runs as its own process, as on a cluster, against a control plane in this one.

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

    from kube_sandbox.testing import ControlPlane, FaultInjection, WrittenSince

HERE = Path(__file__).parent
KIND = {"apiVersion": "example.dev/v1", "kind": "Website"}


@pytest.fixture
def websites(cluster: ControlPlane, namespace: str) -> Iterator[str]:
    """Where the test's Websites are; the operator runs, under a name of its own."""
    cluster.install_crds(HERE / "crd.yaml")
    kubeconfig = cluster.kubeconfig_of("website-operator", ("system:masters",))
    operator = subprocess.Popen(
        [sys.executable, "-m", "kopf", "run", "--standalone", f"--namespace={namespace}", str(HERE / "websites.py")],
        env=cluster.environment(kubeconfig),
    )
    yield f"/apis/example.dev/v1/namespaces/{namespace}/websites"
    operator.terminate()
    operator.wait(30)


def test_a_website_says_when_its_pods_are_available(cluster: ControlPlane, websites: str) -> None:
    spec = {"image": "nginx", "replicas": 2}
    cluster.client.create(websites, {**KIND, "metadata": {"name": "shop"}, "spec": spec})

    cluster.eventually(
        lambda: cluster.client.get(f"{websites}/shop").get("status", {}).get("available") == 2,
        "both pods are available",
    )


def test_a_lost_answer_does_not_stop_a_website(
    cluster: ControlPlane, websites: str, faults: FaultInjection, write_log: WrittenSince
) -> None:
    """The Deployment is made, but the operator does not hear of it: it must find it the next time."""
    lost = faults.add(Fault(kind="drop-reply", verb="create", resource="deployments", count=1))

    cluster.client.create(websites, {**KIND, "metadata": {"name": "shop"}, "spec": {"image": "nginx"}})

    cluster.eventually(
        lambda: cluster.client.get(f"{websites}/shop").get("status", {}).get("available") == 1, "the pod is available"
    )
    assert lost.hits == 1
    made = write_log.select("create", "deployments")
    assert [(write.user, write.name) for write in made] == [("website-operator", "shop")]
