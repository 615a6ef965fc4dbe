"""The program went back and the definitions stayed: slots say what this manager does not know. On virtual time."""

import pytest

from homelab_api.crd import DEFINITIONS
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.cli.builtin_kinds import CustomResourceDefinition
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

NEWER = {
    "a driver for both ways": ({"startupPodSpec": None, "shutdownPodSpec": None, "power": {"amt": {}}}, "machine on"),
    "a step among known ones": (
        {"shutdownPodSpec": None, "power": {"shutdown": {"sequence": [{"amt": {}}, {"plug": {"address": "p"}}]}}},
        "machine off",
    ),
    "a word": ({"power": {"sleep": "hibernate"}}, 'spec.power.sleep: this version cannot read "hibernate"'),
    "a shape": ({"circuit": {"name": ["left", "right"]}}, "spec.circuit.name"),
}


@pytest.fixture
def cluster(cluster):
    """Its objects of our kinds may say anything."""
    anything = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    for crd in (entry.to_json() for entry in DEFINITIONS):
        crd["spec"]["versions"][0] |= {"schema": {"openAPIV3Schema": anything}, "selectableFields": []}
        cluster.client.patch(CustomResourceDefinition, crd["metadata"]["name"], None, MergePatch({"spec": crd["spec"]}))
    return cluster


def declare(cluster, name, spec):
    cluster.client.patch(Node, name, "lab", MergePatch({"spec": spec}))


@pytest.mark.slow
@pytest.mark.parametrize(("spec", "named"), NEWER.values(), ids=NEWER)
def test_a_slot_of_a_newer_version_says_so_counts_as_on_and_is_left_as_it_is(cluster, spec, named):
    cluster.machine()
    cluster.machine("dark")
    claim = cluster.ready()
    known = cluster.slot().spec.to_replacement_patch()
    for name in ("m", "dark"):
        declare(cluster, name, spec)
    cluster.restart()
    cluster.delete_claim(claim)
    cluster.client.delete(Node, "m", "lab")
    cluster.run(300)

    for name in ("m", "dark"):
        said = cluster.condition(cluster.slot(name), "InvalidSlot")
        assert said.reason == "NewerSchema"
        assert named in said.message
    assert cluster.get(Group, "pool").status.on == 2
    assert not cluster.increase()
    assert (cluster.commands(), cluster.commands("dark")) == (["on"], [])
    assert not cluster.node().spec.unschedulable

    declare(cluster, "m", {key: known[key] for key in spec})
    cluster.until("it is switched off and goes", lambda: cluster.slot() is None)
    assert cluster.commands() == ["on", "off"]


def test_newer_words_in_a_report_and_fields_beside_the_known_ones_stop_nothing(cluster):
    cluster.machine()
    cluster.run(5)
    declare(cluster, "m", {"colour": "blue"})
    cluster.client.patch_status(cluster.slot(), {"previousPhase": "hibernating", "lastClaim": {"phase": "moved"}})
    cluster.restart()
    cluster.ready()
    assert cluster.raw(Node.resource.group, "nodes", "m")["spec"]["colour"] == "blue"


def test_claims_reclaims_and_schedules_of_a_newer_version_keep_their_machines_until_they_are_ended(cluster):
    claims = {name: cluster.claim(cluster.machine(name)) for name in ("call", "phase", "time", "reason")}
    cluster.schedule(slot=cluster.machine("timed"), schedule={"windows": [{"from": "09:00", "to": "09:05"}]})
    cluster.run(120)
    cluster.kill()
    cluster.machine("held", on=True)
    veto = {"metadata": {"name": "held"}, "spec": {"slotRef": {"name": "held"}, "source": "Doorbell"}}
    cluster.client.create_json(NodeReclaim, veto, "lab")
    cluster.machine("found", on=True)
    claims["found"] = cluster.create_manual_claim("wish", "found", call="Forecast", deadlineAt="2026-03-04T09:03:00Z")
    for name, spec in (("call", {"call": "Forecast"}), ("time", {"expiresAt": "sunset"})):
        cluster.client.patch(NodeClaim, claims[name].name, "lab", MergePatch({"spec": spec}))
    cluster.client.patch_status(claims["phase"], {"phase": "resting"})
    cluster.client.patch_status(claims["reason"], {"reason": "Warmed"})
    cluster.schedule(schedule={"windows": [{"from": {"sun": "rise"}, "to": "18:00"}]})
    cluster.start()
    cluster.run(400)

    everyone = [*claims, "timed", "held"]
    assert [name for name in everyone if "off" in cluster.commands(name)] == []
    assert cluster.slot("held").status.phase == "reclaimed"
    told = {"call": "Forecast", "found": "NodeClaim wish", "phase": "resting", "time": "sunset", "timed": "windows"}
    for name, word in told.items():
        said = cluster.condition(cluster.slot(name), "InvalidSlot")
        assert (said.reason, word in said.message) == ("NewerSchema", True)
        assert not cluster.node(name).spec.unschedulable
    assert cluster.raw(Node.resource.group, "nodeclaims", claims["phase"].name)["status"]["phase"] == "resting"

    for claim in claims.values():
        cluster.delete_claim(claim)
    cluster.client.delete(NodeReclaim, "held", "lab")
    cluster.schedule(killSwitch=True)
    cluster.until("all are off", lambda: all(cluster.power(name) == "off" for name in everyone), step=10)


def test_a_pool_of_a_newer_version_is_frozen_and_says_why(cluster):
    cluster.group(adoptRunningMachines="WhenBusy")
    cluster.machine(on=True)
    claim = cluster.claim(cluster.machine("dark"))
    cluster.run(1000)
    said = cluster.condition(cluster.get(Group, "pool"), "Frozen")
    assert (said.reason, "WhenBusy" in said.message) == ("NewerSchema", True)

    cluster.group(adoptRunningMachines=True)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    assert (cluster.commands(), cluster.commands("dark")) == ([], ["on"])
