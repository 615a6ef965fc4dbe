"""What `explain` prints about a machine that the running operator manages, on virtual time."""

import json
from contextlib import nullcontext

import pytest
import yaml
from typer.testing import CliRunner

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Call, Group, Node, NodeReclaim
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.commands import explain as explain_command
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import Off, StoredRequests
from homelab_autoscaler.views.slot_summary import summarize_slots
from homelab_autoscaler.views.snapshot import read_pool_snapshot

pytestmark = pytest.mark.faults


@pytest.fixture
def explain(cluster, monkeypatch):
    connection = Cluster(cluster.client, cluster.clock, flags=("--context=lab",))
    monkeypatch.setattr(explain_command, "open_cluster", lambda *_: nullcontext(connection))
    cluster.add_machine()
    cluster.run(1)

    def run(*arguments):
        result = CliRunner().invoke(explain_command.app, list(arguments), catch_exceptions=False)
        assert result.exit_code == 0, result.output
        return result.stdout

    return run


def patch_node(cluster, patch):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch(patch))


@pytest.mark.slow
def test_several_machines_are_listed_under_items(cluster, explain):
    cluster.add_machine("other")
    cluster.claim_and_wait_until_ready()
    items = yaml.safe_load(explain("m", "other", "-o", "yaml"))["items"]
    assert [(item["name"], item["status"]) for item in items] == [("m", "On"), ("other", "Off")]
    assert json.loads(explain("m", "-o", "json")) == items[0]
    assert "other is Off: not requested." in explain("m", "other")


def release_soon_after_a_shutdown(cluster):
    cluster.set_behaviour("m", boot_seconds=3)
    first = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(first)
    cluster.until("off", lambda: cluster.phase(first) == "gone")
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    cluster.delete_claim(claim)
    cluster.run(2)
    return claim


def machine_report(cluster):
    """Return the row of `status`. The web UI and Home Assistant show its status and reason too."""
    (row,) = summarize_slots(read_pool_snapshot(cluster.client, "lab", cluster.clock))
    return row


def cordon(cluster, _claim):
    patch_node(cluster, {"spec": {"unschedulable": True}})


def scale_down(cluster, _claim):
    patch_node(cluster, {"spec": {"taints": [{"key": names.TAINT_TO_BE_DELETED, "effect": "NoSchedule"}]}})


def cut_power(cluster, _claim):
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)


def block_drain(cluster, claim):
    cluster.create_pod("stays")
    cluster.create_pdb("never", {"app": "stays"})
    cluster.delete_claim(claim)


def protect(cluster, claim):
    patch_node(cluster, {"metadata": {"labels": {"node-role.kubernetes.io/control-plane": ""}}})
    cluster.delete_claim(claim)


def reclaim(cluster, _claim):
    spec = {"slotRef": {"name": "m"}, "reason": "rendering"}
    cluster.client.create(NodeReclaim.from_json({"metadata": {"name": "m", "namespace": "lab"}, "spec": spec}))


def leave_pool(cluster, _claim):
    cluster.client.patch(Node, "m", "lab", MergePatch({"metadata": {"labels": {names.LABEL_GROUP: "x"}}}))


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("change", "status", "cause", "command"),
    [
        (cordon, "On", "cordoned", "kubectl uncordon node-m"),
        (scale_down, "Stopping", "Cluster Autoscaler", "kubectl get pods -A --field-selector=spec.nodeName=node-m"),
        (cut_power, "Starting", "does not respond", "homelab-autoscaler on m"),
        (block_drain, "Problem", "lab/stays", "kubectl get pods -A --field-selector=spec.nodeName=node-m"),
        (protect, "Problem", "spec.allowControlPlane", "homelab-autoscaler on m"),
        (reclaim, "Reclaimed", "rendering", "homelab-autoscaler return m"),
        (leave_pool, "Problem", '"x"', "kubectl edit nodes.infra.homecluster.dev m -n lab"),
    ],
)
def test_explanation_names_the_cause_and_a_command(cluster, explain, change, status, cause, command):
    change(cluster, cluster.claim_and_wait_until_ready())
    cluster.run(90)
    explanation = json.loads(explain("m", "-o", "json"))
    assert explanation["status"] == cluster.slot().status.display_status == status
    assert explanation["actions"][0]["command"] == f"{command} --context=lab"
    assert cause in explain("m")


@pytest.mark.slow
def test_claim_that_waits_for_a_cordoned_node_shows_the_fix_and_no_deadline(cluster, explain):
    cluster.add_machine("up", on=True, create_slot=False, boot_seconds=5.0)
    cluster.run(60)
    cluster.client.patch(CoreNode, "node-up", None, MergePatch({"spec": {"unschedulable": True}}))
    cluster.apply_group(adoptRunningMachines=True)
    cluster.client.create_json(Node, cluster.slot_body("up"), "lab")
    cluster.run(1500)
    explanation = json.loads(explain("up", "-o", "json"))
    assert (explanation["status"], explanation["deadlines"]) == ("On", [])
    assert "cannot accept pods" in explanation["summary"]
    assert explanation["actions"][0]["command"] == "kubectl uncordon node-up --context=lab"


@pytest.mark.slow
def test_machine_that_is_off_and_not_offered_because_of_a_cordon_shows_the_fix(cluster, explain):
    cluster.apply_group(nodeObjects="Keep")
    claim = cluster.claim_and_wait_until_ready()
    patch_node(cluster, {"spec": {"unschedulable": True}})
    cluster.delete_claim(claim)
    cluster.until("off", lambda: cluster.slot().status.display_status == "Off", step=10)
    (row,) = summarize_slots(read_pool_snapshot(cluster.client, "lab", cluster.clock))
    assert "kubectl uncordon node-m" in row.reason
    assert "kubectl uncordon node-m" in explain("m")


def test_power_off_is_not_promised_for_a_machine_that_does_not_respond(cluster, explain):
    cluster.create_claim()
    cluster.run(5)
    assert "Power it off only if it responds" in explain("m")


def test_freeze_is_the_reason_why_a_machine_that_is_set_to_off_stays_on(cluster, explain):
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: "2026-03-04T12:00:00Z"})
    cluster.run(2)
    cluster.annotate(cluster.slot(), StoredRequests(off=Off(), adopted=True).to_annotation())
    cluster.run(2)
    output = explain("m")
    assert output.startswith("m is On: pool pool is frozen until")
    assert "auto m" in output
