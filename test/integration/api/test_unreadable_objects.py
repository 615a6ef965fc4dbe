"""The CLI, the web UI and the API server with objects that were stored under other CRDs."""

import json
from datetime import UTC, datetime
from pathlib import Path

import pytest
from sample_homelab import read_url, serve_web_ui
from unreadable import DAMAGE, remove_schemas
from upstream import homelab

from homelab_api import names
from homelab_api.crd import definitions
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.meta import format_micro_time
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.cli.__main__ import main
from homelab_autoscaler.cli.connection import connected
from homelab_autoscaler.install.permissions import LEADER_LEASE
from kube_sandbox.testing.backends import control_plane_from_env

CRD_FILES = Path(__file__).parents[3] / "config" / "crd" / "bases"
CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
DAMAGED = {f"m{number}": row for number, row in enumerate(DAMAGE.values())}
"""By the name of the machine that the damaged object belongs to."""


def path(kind):
    return f"/apis/{kind.resource.api_version}/namespaces/homelab/{kind.resource.plural}"


def manifest(kind, name):
    if kind is Node:
        return homelab.slot(name)
    specs = {
        Group: {},
        NodeClaim: homelab.claim(name, expiresAt=None)["spec"],
        NodeReclaim: {"slotRef": {"name": name}},
        ScheduledMachine: {"slotRef": {"name": name}, "schedule": {"hoursOfDay": ["9-17"]}},
    }
    metadata = {"name": name, "labels": {names.LABEL_NODE: name}}
    return {
        "apiVersion": kind.resource.api_version,
        "kind": kind.resource.kind,
        "metadata": metadata,
        "spec": specs[kind],
    }


def is_accepted(plane, kind, spec):
    body = manifest(kind, "probe") | {"spec": spec}
    return plane.client.request("POST", f"{path(kind)}?dryRun=All", body=body).status == 201


def start(plane):
    """Install the CRDs without their schemas, and create a pool."""
    plane.install_crds(CRD_FILES)
    plane.client.create("/api/v1/namespaces", {"metadata": {"name": "homelab"}})
    with connected(str(plane.kubeconfig), namespace="homelab") as (client, _, _):
        remove_schemas(client)
    for kind in (Group, Node, NodeClaim, NodeReclaim, ScheduledMachine):
        plane.eventually(lambda kind=kind: is_accepted(plane, kind, "text"), "the schema is removed")
    plane.client.create(path(Group), homelab.group())


@pytest.fixture(scope="module")
def plane():
    """A control plane with this project's CRDs, and one damaged object of each sort that was stored before them."""
    with control_plane_from_env() as started:
        start(started)
        held = {
            "holderIdentity": "manager",
            "leaseDurationSeconds": 3600,
            "renewTime": format_micro_time(datetime.now(UTC)),
        }
        lease = {
            "apiVersion": "coordination.k8s.io/v1",
            "kind": "Lease",
            "metadata": {"name": LEADER_LEASE},
            "spec": held,
        }
        started.client.create("/apis/coordination.k8s.io/v1/namespaces/homelab/leases", lease)
        for name, (kind, spec, _) in DAMAGED.items():
            for created in {Node, kind}:
                started.client.create(path(created), manifest(created, name))
            started.client.patch(f"{path(kind)}/{name}", {"spec": spec})
        for crd in definitions():
            started.client.patch(f"{CRDS}/{crd['metadata']['name']}", {"spec": crd["spec"]})
        for kind in {row[0] for row in DAMAGED.values()}:
            started.eventually(lambda kind=kind: not is_accepted(started, kind, "text"), "the schema is back")
        yield started


def run(plane, capsys, *arguments):
    code = main([*arguments, f"--kubeconfig={plane.kubeconfig}"])
    return code, *capsys.readouterr()


def test_doctor_names_every_unreadable_object(plane, capsys):
    code, output, _ = run(plane, capsys, "doctor", "--no-probe", "-o", "json")
    findings = {entry["subject"]: entry for entry in json.loads(output) if entry["check"] == "Objects"}
    assert (code, len(findings)) == (1, len(DAMAGED))
    for name, (kind, _, message) in DAMAGED.items():
        finding = findings[f"{kind.resource.kind.lower()}/{name}"]
        assert message in finding["message"]
        assert f"kubectl edit {kind.resource.group_resource} {name}" in finding["fix"]
    assert "secret" not in output


@pytest.mark.parametrize("command", ["status", "status -o wide", "status -o json", "status --on", "energy"])
@pytest.mark.matrix
def test_listing_commands_show_machines_with_unreadable_objects(plane, capsys, command):
    code, output, _ = run(plane, capsys, *command.split())
    assert code == 0
    assert "m8" in output


def test_explain_shows_every_machine_and_schedule(plane, capsys):
    schedules = [f"sm/{name}" for name, row in DAMAGED.items() if row[0] is ScheduledMachine]
    code, output, _ = run(plane, capsys, "explain", "-o", "json", *DAMAGED, *schedules)
    items = json.loads(output)["items"]
    assert (code, len(items)) == (0, len(DAMAGED) + len(schedules))
    for item in (items[0], items[8]):  # A claim and a slot. No operator has written a condition.
        assert item["status"] == "Problem"
        assert DAMAGED[item["name"]][2] in item["summary"]


def test_status_names_the_field_of_an_unreadable_slot(plane, capsys):
    _, output, _ = run(plane, capsys, "status", "m8", "-o", "json")
    assert json.loads(output)["machines"][0]["message"] == DAMAGED["m8"][2]


def test_on_command_warns_about_unreadable_slot(plane, capsys):
    plane.client.patch(f"{path(Node)}/m9/status", {"status": {"observedGeneration": 1}})
    code, _, errors = run(plane, capsys, "on", "m9")
    assert code == 0
    assert "m9 is not powered on: spec.kubernetesNodeName" in errors


def test_schedule_command_reports_unreadable_schedules(plane, capsys):
    for name in (name for name, row in DAMAGED.items() if row[0] is ScheduledMachine):
        _, output, errors = run(plane, capsys, "schedule", name)
        assert "spec." in output + errors


def test_uninstall_check_lists_unreadable_slots(plane, capsys):
    code, output, _ = run(plane, capsys, "uninstall-check")
    assert code == 1
    assert "nodes.infra.homecluster.dev homelab/m10" in output


def test_web_ui_shows_every_machine(plane):
    with serve_web_ui(plane.kubeconfig) as origin:
        assert read_url(f"{origin}/api/v1/summary")["machines"] == len(DAMAGED)
        assert "m8" in read_url(origin)
        for name in DAMAGED:
            assert name in read_url(f"{origin}/dashboard/machines/homelab/{name}")


def test_objects_with_a_missing_field_or_unknown_value_accept_the_writes_that_delete_them(plane):
    """The API server rejects every write to an object that has no spec, or a wrong type under a validation rule."""
    for label, name in zip(DAMAGE, DAMAGED, strict=True):
        kind, spec, _ = DAMAGED[name]
        if spec is None or not ("without" in label or "unknown" in label):
            continue
        for finalizers in (["example.com/hold"], None):
            changed = plane.client.patch(f"{path(kind)}/{name}", {"metadata": {"finalizers": finalizers}})
            assert changed["metadata"].get("finalizers") == finalizers
        changed = plane.client.patch(f"{path(kind)}/{name}/status", {"status": {"observedGeneration": 3}})
        assert changed["status"]["observedGeneration"] == 3


def test_commands_name_the_fix_while_upstream_crds_are_installed(capsys):
    with control_plane_from_env() as plane:
        start(plane)
        for kind in (Node, NodeClaim):
            plane.client.create(path(kind), homelab.slot() if kind is Node else homelab.claim())
        for kind in (NodeReclaim, ScheduledMachine):
            plane.client.delete(f"{CRDS}/{kind.resource.group_resource}")
            plane.eventually(lambda kind=kind: plane.client.request("GET", path(kind)).status == 404, "not served")
        for command in (
            "status",
            "doctor --no-probe",
            "energy",
            "explain m",
            "reclaim m --yes",
            "freeze pool --for 1h",
        ):
            _, _, errors = run(plane, capsys, *command.split())
            assert "CRDs are probably those of homecluster-dev/homelab-autoscaler. Install" in errors, command
