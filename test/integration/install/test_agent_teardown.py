"""Test of the script that the agent's `teardown` command prints."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from installed.cluster import ROOT, kubectl
from typer.testing import CliRunner

from homelab_api import names
from homelab_autoscaler.cli.commands.manifests import app
from homelab_autoscaler.install.policies.agent import AGENT_ANNOTATIONS
from homelab_autoscaler.install.roles import AGENT
from kube_sandbox.testing.backends import control_plane_from_env as started

KINDS = (
    "namespaces,clusterroles,clusterrolebindings,roles,rolebindings,"
    "validatingadmissionpolicies,validatingadmissionpolicybindings"
)


@pytest.fixture
def control_plane():
    """Start a separate control plane, because the script modifies every Node in the cluster."""
    with started() as plane:
        yield plane


def run_teardown(kubeconfig, *flags):
    """Run the teardown script and return its stderr."""
    printed = CliRunner().invoke(app, ["teardown", *flags])
    assert printed.exit_code == 0, printed.output
    path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
    environment = {**os.environ, "KUBECONFIG": kubeconfig, "PATH": path}
    done = subprocess.run(
        ["sh"], input=printed.stdout, capture_output=True, text=True, env=environment, timeout=200, check=False
    )
    assert done.returncode == 0, f"{done.stdout}{done.stderr}"
    return done.stderr


@pytest.mark.exhaustive
def test_teardown_removes_agent_but_keeps_reclaim_requests_by_default(cluster):
    admin, kubeconfig = cluster.client, str(cluster.kubeconfig)
    kubectl("apply", "-k", str(ROOT / "config" / "agent"), kubeconfig=kubeconfig)
    node = admin.list("/api/v1/nodes")["items"][0]["metadata"]["name"]
    config = {"metadata": {"name": f"reclaim-agent-{node}"}, "data": {"reclaim.toml": ""}}
    admin.create(f"/api/v1/namespaces/{names.AGENT_NAMESPACE}/configmaps", config)
    agent_metadata = {
        "labels": {names.LABEL_RECLAIM_AGENT: names.RECLAIM_AGENT_ENABLED},
        "annotations": dict.fromkeys(AGENT_ANNOTATIONS, "true"),
    }
    admin.patch(f"/api/v1/nodes/{node}", {"metadata": agent_metadata})

    assert f"the operator has not handled: {node} " in run_teardown(kubeconfig)
    kept = admin.get(f"/api/v1/nodes/{node}")["metadata"]
    assert names.LABEL_RECLAIM_AGENT not in kept["labels"]
    assert set(AGENT_ANNOTATIONS) <= kept["annotations"].keys()
    remaining = kubectl(
        "get", KINDS, "-A", f"--selector=app.kubernetes.io/component={AGENT}", "--output=name", kubeconfig=kubeconfig
    )
    # Kubernetes 1.30 omits `items` from an empty policy list, so kubectl prints the list as an object.
    assert [name for name in remaining.stdout.split() if not name.endswith("/<unknown>")] == []

    run_teardown(kubeconfig, "--with-requests")
    assert not set(AGENT_ANNOTATIONS) & (admin.get(f"/api/v1/nodes/{node}")["metadata"].get("annotations") or {}).keys()
