"""The CLI finds pools and machines without `--namespace`."""

import json
from pathlib import Path

import pytest
import yaml

from homelab_api import names
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_simulation.demo import pool

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300), pytest.mark.exhaustive]

CONFIG = Path(__file__).parents[2] / "config"


@pytest.fixture
def cluster(bare_sandbox):
    bare_sandbox.kubectl("apply", "-f", "-", stdin=bare_sandbox.cli("manifests", "crds").stdout)
    bare_sandbox.kubectl("wait", "--for=condition=Established", "--timeout=30s", "crd", "--all")
    return bare_sandbox


def add_pool(cluster, namespace, *slot_numbers):
    cluster.kubectl("create", "namespace", namespace)
    objects = [pool.group(3, 1), *(pool.slot(number, cluster.place["bmc"]) for number in slot_numbers)]
    cluster.apply(*({**body, "metadata": {**body["metadata"], "namespace": namespace}} for body in objects))


def listed(cluster, *arguments):
    machines = json.loads(cluster.cli("status", "-o", "json", *arguments).stdout)["machines"]
    return [f"{machine['namespace']}/{machine['name']}" for machine in machines]


def claimed(cluster, namespace):
    slots = (slot["metadata"] for slot in cluster.get("nodes.infra.homecluster.dev", namespace=namespace))
    return [slot["name"] for slot in slots if StoredRequests.annotation in slot.get("annotations", {})]


def is_frozen(cluster, namespace):
    return Freeze.annotation in cluster.get("groups", "rack", namespace)["metadata"].get("annotations", {})


def test_without_pools_the_operators_namespace_flag_is_used(cluster):
    deployment = (CONFIG / "manager/deployment.yaml").read_text().replace("=homelab-pools", "=attic")
    cluster.kubectl("create", "namespace", names.DEFAULT_NAMESPACE)
    cluster.kubectl("apply", "-f", "-", stdin=deployment)

    assert "No machines found in namespace attic" in cluster.cli("status").stdout


def test_names_are_found_in_any_namespace_and_ambiguous_ones_change_nothing(cluster):
    add_pool(cluster, "attic", 1, 2)
    assert listed(cluster) == ["attic/rack-1", "attic/rack-2"]
    add_pool(cluster, "garage", 2, 3)
    everything = ["attic/rack-1", "attic/rack-2", "garage/rack-2", "garage/rack-3"]
    assert listed(cluster) == everything
    energy = json.loads(cluster.cli("energy", "-o", "json").stdout)
    assert [f"{row['namespace']}/{row['name']}" for row in energy["machines"]] == everything

    for ambiguous in (["on", "rack-1", "rack-2"], ["freeze", "--for", "1h"]):
        result = cluster.cli(*ambiguous, check=False)
        assert result.returncode == 2
        assert "attic, garage. Select one with --namespace." in result.stderr
    assert not claimed(cluster, "attic")
    assert not is_frozen(cluster, "attic")

    cluster.cli("on", "rack-3")
    assert claimed(cluster, "garage") == ["rack-3"]

    cluster.kubectl("config", "set-context", "--current", "--namespace=garage")
    assert listed(cluster) == everything[2:]
    assert listed(cluster, "rack-1", "rack-2") == ["attic/rack-1", "garage/rack-2"]
    assert listed(cluster, "-A") == everything
    cluster.cli("freeze", "--for", "1h")
    assert (is_frozen(cluster, "attic"), is_frozen(cluster, "garage")) == (False, True)
    cluster.cli("freeze", "--for", "1h", "-A")
    assert is_frozen(cluster, "attic")


@pytest.mark.parametrize("bare_sandbox", [["--rbac"]], indirect=True)
def test_user_with_a_role_in_one_namespace_can_list_and_reclaim_its_machines(cluster, tmp_path):
    add_pool(cluster, "homelab-pools", 1)
    add_pool(cluster, "garage", 2)
    cluster.kubectl("apply", "-f", str(CONFIG / "rbac/user_roles.yaml"))
    cluster.kubectl("create", "serviceaccount", "owner")
    binding = ["owner", "--clusterrole=homelab-autoscaler-owner", "--serviceaccount=default:owner"]
    cluster.kubectl("create", "rolebinding", *binding, "-n", "homelab-pools")
    kubeconfig = yaml.safe_load(Path(cluster.place["kubeconfig"]).read_text())
    for user in kubeconfig["users"]:
        user["user"] = {"token": cluster.kubectl("create", "token", "owner").stdout.strip()}
    (tmp_path / "owner").write_text(yaml.safe_dump(kubeconfig))
    as_owner = f"--kubeconfig={tmp_path / 'owner'}"

    assert listed(cluster, as_owner) == ["homelab-pools/rack-1"]
    assert "denied the request" in cluster.cli("status", "-A", as_owner, check=False).stderr
    assert "You do not have permission to list them" in cluster.cli("reclaim", "rack-1", "--yes", as_owner).stderr
    assert cluster.get("nodereclaims", "rack-1", "homelab-pools")
