"""`manifests migrate` moves v2alpha1 objects out of the previous operator's namespace and ServiceAccount."""

import pytest
import yaml
from typer.testing import CliRunner
from upstream import homelab

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.cli.commands.manifests import app
from homelab_autoscaler.slot.pod_policy import PodPolicy

OLD_NAMESPACE = "homelab-autoscaler-system"


def placed(body, **metadata):
    return body | {"metadata": {**body["metadata"], "namespace": OLD_NAMESPACE, **metadata}}


def core(kind, name, **fields):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, **fields}


def migrate(*documents, flags=()):
    result = CliRunner().invoke(app, ["migrate", *flags], input=yaml.safe_dump_all(documents))
    assert result.exit_code == 0, result.exception
    return list(yaml.safe_load_all(result.stdout)), result.stderr


def names_of(bodies):
    return [body["metadata"]["name"] for body in bodies]


@pytest.mark.parametrize(("flags", "namespace"), [((), "homelab-pools"), (("-n", "lab"), "lab")])
def test_file_moves_to_the_pool_namespace_with_claims_last_and_no_secret_in_the_notes(flags, namespace):
    secret = core("Secret", "spare", stringData={"password": "hunter2"})
    bodies, notes = migrate(*map(placed, (homelab.claim(), homelab.slot(), homelab.group(), secret)), flags=flags)
    assert names_of(bodies) == ["spare", "pool", "m", "m-manual"]
    assert {body["metadata"]["namespace"] for body in bodies} == {namespace}
    assert bodies[0]["stringData"] == secret["stringData"]
    assert bodies[1]["spec"] == homelab.group()["spec"]
    assert bodies[2]["spec"] == homelab.slot()["spec"]
    assert "hunter2" not in notes
    assert migrate(*bodies)[0] == bodies


@pytest.mark.parametrize("account", ["controller-manager", "homelab-autoscaler-controller-manager"])
def test_slot_that_the_pod_policy_rejects_is_accepted_after_the_conversion(account):
    pod = homelab.pod("on", "m", serviceAccount=account, priorityClassName="system-node-critical")
    old = Node.from_json(homelab.slot(startupPodSpec=pod))
    assert "manifests migrate" in dict(PodPolicy().violations(old))["spec.startupPodSpec.serviceAccount"]
    assert "spec.startupPodSpec.serviceAccount" not in dict(PodPolicy(service_accounts=("*",)).violations(old))
    (new,), notes = migrate(homelab.slot(startupPodSpec=pod))
    assert not list(PodPolicy().violations(Node.from_json(new)))
    assert f'serviceAccount "{account}" was removed' in notes


def test_export_keeps_only_the_objects_that_jobs_use():
    used = [core("Secret", "bmc-login"), core("ConfigMap", "bmc-hosts"), core("ServiceAccount", "power-scripts")]
    unused = [core("Secret", "webhook-key"), core("ConfigMap", "bmc-login"), core("Service", "metrics")]
    items = [placed(body, uid="u") for body in (homelab.slot(), *used, *unused)]
    bodies, notes = migrate({"kind": "List", "items": items})
    assert names_of(bodies) == [*names_of(used), "m"]
    assert "Secret webhook-key: skipped, because no slot in the input uses it" in notes


@pytest.mark.parametrize("claim", [placed(homelab.claim(), uid="u"), homelab.claim() | {"status": {"phase": "ready"}}])
def test_exported_claim_is_skipped(claim):
    bodies, notes = migrate(homelab.slot(), claim)
    assert names_of(bodies) == ["m"]
    assert "NodeClaim m-manual: skipped" in notes


def test_claim_from_a_file_keeps_no_reference_to_the_old_slot():
    old = homelab.claim(slotRef={"name": "m", "namespace": OLD_NAMESPACE, "uid": "old"})
    old = placed(old, finalizers=["a/b"], ownerReferences=[{"uid": "old"}])
    (new,), _ = migrate(old)
    assert new["spec"]["slotRef"] == {"name": "m"}
    assert "deadlineAt" not in new["spec"]
    assert new["metadata"].keys() == {"name", "namespace", "labels"}
