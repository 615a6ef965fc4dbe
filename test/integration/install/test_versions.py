"""Tests of version skew between the manager and the CRDs, and of rollback, uninstall and restore."""

import shutil
import subprocess
import sys

import pytest
import yaml
from doc_snippets import DOCS, code_blocks
from installed.cluster import OPERATOR_NAMESPACE, ROOT
from installed.helm import HelmCluster
from installed.old_crds import previous_release_crds

from homelab_api import names
from homelab_api.core import Job, Lease, Pod
from homelab_api.revision import SCHEMA_REVISION
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.cli.commands.uninstall_check import uninstall_check
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.manager.preflight import CrdVersionChecker, CustomResourceDefinition
from homelab_autoscaler.install.permissions import LEADER_LEASE
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.runtime import MergePatch, StopSignal, SystemClock, load_config
from homelab_autoscaler.slot.freeze import Freeze

pytestmark = pytest.mark.timeout(400)


@pytest.fixture
def world(tmp_path):
    with HelmCluster(tmp_path) as found:
        found.kubectl("apply", "-k", str(ROOT / "config/default"))
        found.kubectl("wait", "crd", "--all", "--for=condition=Established", "--timeout=80s")
        found.kubectl("apply", "-n", POOLS_NAMESPACE, "-k", str(ROOT / "config/samples"))
        yield found


def set_schema_version(world, version):
    patch = MergePatch({"metadata": {"annotations": {names.ANNOTATION_SCHEMA: version}}})
    world.client.patch(CustomResourceDefinition, Group.resource.group_resource, None, patch)


@pytest.mark.exhaustive
def test_manager_does_not_lead_with_outdated_crds(world, monkeypatch):
    monkeypatch.setenv("POD_NAMESPACE", OPERATOR_NAMESPACE)
    checker = CrdVersionChecker(load_config(world.kubeconfig), SystemClock(), interval=0.01)
    for version in (None, "new", str(SCHEMA_REVISION - 1)):
        set_schema_version(world, version)
        with pytest.raises(
            CommandError, match=rf"groups\.infra.* is older .* expected {SCHEMA_REVISION}.* manifests crds"
        ):
            checker.run(StopSignal())

    flags = [
        f"--kubeconfig={world.kubeconfig}",
        f"--namespace={POOLS_NAMESPACE}",
    ]
    flags += [
        "--web-address=",
        "--health-address=",
        "--metrics-address=",
        "--grpc-address=",
        "--lease-duration=1h",
    ]
    command = [sys.executable, "-m", "homelab_autoscaler.cli", "manager", *flags]
    done = subprocess.run(command, capture_output=True, text=True, timeout=90, check=False)
    assert done.returncode == 1, done.stderr
    assert "is older than this operator" in done.stderr
    assert not world.client.list(Lease, OPERATOR_NAMESPACE).items

    # A standby that started with newer CRDs checks them again when the Lease becomes free.
    set_schema_version(world, str(SCHEMA_REVISION + 1))
    held = {"holderIdentity": "another", "leaseDurationSeconds": 3600}
    world.client.create_json(Lease, {"metadata": {"name": LEADER_LEASE}, "spec": held}, OPERATOR_NAMESPACE)
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as standby:
        try:
            assert any("starting" in line for line in standby.stdout)
            set_schema_version(world, str(SCHEMA_REVISION - 1))
            world.client.delete(Lease, LEADER_LEASE, OPERATOR_NAMESPACE)
            output, _ = standby.communicate(timeout=120)
        finally:
            standby.kill()
    assert standby.returncode == 1, output
    assert "is older than this operator" in output
    assert world.pool().slot("rack-1").status.phase is None


@pytest.mark.slow
def test_rollback_keeps_newer_fields_and_uninstall_matches_docs(world, tmp_path, capsys):
    pool = world.pool()
    power = pool.slot("rack-1").spec.power
    older = shutil.copytree(ROOT / "config", tmp_path / "older" / "config")
    (older / "crd/all.yaml").write_text(yaml.dump_all(previous_release_crds(), Dumper=yaml.CSafeDumper))
    (older / "crd/kustomization.yaml").write_text("resources: [all.yaml]")
    (rollback,) = (text for text in code_blocks("guides/upgrade.md", "sh") if "crd$" in text)
    world.shell(f"{rollback}\nkubectl apply -k config/default", older.parent)
    CrdVersionChecker(load_config(world.kubeconfig), SystemClock()).check()
    annotate = MergePatch({"metadata": {"annotations": {"written": "again"}}})
    assert world.client.patch(Node, "rack-1", POOLS_NAMESPACE, annotate).spec.power == power is not None

    world.kubectl("apply", "-k", str(older / "crd"))
    pool.until("the older CRD drops spec.power", lambda: pool.slot("rack-1").spec.power is None)

    with pytest.raises(CommandError, match="do not uninstall yet"):
        uninstall_check(kubeconfig=world.kubeconfig)
    output = capsys.readouterr().out
    assert all(f"{POOLS_NAMESPACE}/{name}\n" in output for name in ("rack-1", "rack-2"))
    (command,) = (line.strip() for line in output.splitlines() if line.startswith("  "))
    assert command in (DOCS / "guides/uninstall.md").read_text()

    world.shell(command)
    uninstall_check(kubeconfig=world.kubeconfig)


@pytest.mark.exhaustive
def test_documented_restore_commands_freeze_the_pool_and_delete_only_lifecycle_jobs(world):
    client = world.client
    (group,) = client.list(Group, POOLS_NAMESPACE).items
    pod = {"restartPolicy": "Never", "containers": [{"name": "c", "image": "power"}]}
    for name, labels in (("ours", {names.LABEL_NODE: "rack-1"}), ("theirs", {})):
        body = {"metadata": {"name": name, "labels": labels}, "spec": {"suspend": True, "template": {"spec": pod}}}
        client.create_json(Job, body, POOLS_NAMESPACE)
    # Like a Job's pod while kube-controller-manager is down: its finalizer is never removed.
    kept = {"name": "kept", "labels": {names.LABEL_NODE: "rack-1"}, "finalizers": ["example.com/job-tracking"]}
    context = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}, "runAsNonRoot": True}
    pod["containers"][0]["securityContext"] = {**context, "seccompProfile": {"type": "RuntimeDefault"}}
    client.create_json(Pod, {"metadata": kept, "spec": pod}, POOLS_NAMESPACE)

    blocks = (DOCS / "guides/maintenance.md").read_text().split("```")  # `code_blocks` skips blocks inside a list.
    world.shell(next(text for text in blocks if "freeze=" in text).removeprefix("sh"))

    assert [job.name for job in client.list(Job, POOLS_NAMESPACE).items] == ["theirs"]
    assert client.get(Pod, "kept", POOLS_NAMESPACE).deleting
    assert Freeze.annotation in client.get(Group, group.name, POOLS_NAMESPACE).metadata.annotations
