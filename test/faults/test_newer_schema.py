"""The program went back and the definitions stayed: slots say what this manager does not know. On virtual time."""

import pytest

from homelab_api.crd import DEFINITIONS
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.cli.kinds import CustomResourceDefinition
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
    """Its slots may say anything."""
    crd = next(entry for entry in DEFINITIONS if entry.model is Node).to_json()
    anything = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"] = anything
    cluster.client.patch(CustomResourceDefinition, crd["metadata"]["name"], None, MergePatch({"spec": crd["spec"]}))
    return cluster


def declare(cluster, name, spec):
    cluster.client.patch(Node, name, "lab", MergePatch({"spec": spec}))


@pytest.mark.parametrize(("spec", "named"), NEWER.values(), ids=NEWER)
def test_a_slot_of_a_newer_version_says_so_counts_as_on_and_is_left_as_it_is(cluster, spec, named):
    cluster.machine()
    cluster.machine("dark")
    claim = cluster.ready()
    known = cluster.slot().spec.to_replacement()
    for name in ("m", "dark"):
        declare(cluster, name, spec)
    cluster.restart()
    cluster.unclaim(claim)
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
