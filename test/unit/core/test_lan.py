"""Jobs that send wake packets: in the network of a node, and of which."""

import pytest

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_autoscaler.lifecycle.jobs.command import build_power_command, lan_of_node
from homelab_autoscaler.lifecycle.jobs.spec import JobOptions, build_job
from homelab_autoscaler.lifecycle.startup.readiness import _identity_changes
from homelab_autoscaler.power.request import Action, PowerRequest

MAC = "52:54:00:12:34:56"


@pytest.fixture
def woken(make):
    """A slot whose machine is woken by a packet, and goes off by ssh."""

    def build(annotations=None, **wake):
        power = {"startup": {"wakeOnLan": {"mac": MAC, **wake}}, "shutdown": {"ssh": {"host": "10.0.0.31"}}}
        spec = {"startupPodSpec": None, "shutdownPodSpec": None, "power": power}
        slot = make.slot(spec=spec)
        return slot.model_copy(update={"metadata": slot.metadata.model_copy(update={"annotations": annotations or {}})})

    return build


def pod_of(slot, way=Action.ON, lans=()):
    job = build_job(
        "j", "startup", slot, None, build_power_command(slot, way, "manager:1"), JobOptions(lans=lambda: lans)
    )
    return job["spec"]["template"]["spec"]


def labels_wanted(pod):
    (term,) = pod["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"]
    return {(entry["key"], entry["operator"], *entry.get("values", ())) for entry in term["matchExpressions"]}


NO_POOL = (names.LABEL_GROUP, "DoesNotExist")


def test_only_the_job_that_wakes_is_in_the_network_of_its_node(woken):
    assert pod_of(woken())["hostNetwork"] is True
    assert "hostNetwork" not in pod_of(woken(), Action.OFF)


@pytest.mark.parametrize(
    ("wake", "lans", "wanted"),
    [
        ({}, [], {NO_POOL}),
        ({}, ["true"], {NO_POOL, (names.LABEL_LAN, "In", "true")}),
        ({"lan": "garage"}, ["true", "garage"], {NO_POOL, (names.LABEL_LAN, "In", "garage")}),
        ({}, ["garage"], {NO_POOL}),
    ],
)
def test_it_runs_on_a_node_with_the_label_of_its_network_where_one_has_it(woken, wake, lans, wanted):
    assert labels_wanted(pod_of(woken(**wake), lans=lans)) == wanted
    assert labels_wanted(pod_of(woken(**wake), Action.OFF, lans)) == {NO_POOL}


def test_a_machine_of_a_pool_wakes_nobody_whatever_its_labels():
    labels = {names.LABEL_LAN: "true"}
    node = CoreNode.from_json({"metadata": {"name": "n", "labels": labels}})
    assert list(lan_of_node(node)) == ["true"]
    node = CoreNode.from_json({"metadata": {"name": "n", "labels": {**labels, names.LABEL_GROUP: "pool"}}})
    assert list(lan_of_node(node)) == []


def test_packets_are_told_the_address_at_which_the_machine_was_last_ready(woken):
    addresses = [{"type": "Hostname", "address": "n"}, {"type": "InternalIP", "address": "10.0.0.31"}]
    node = CoreNode.from_json({"metadata": {"name": "n"}, "status": {"addresses": addresses}})
    recorded = _identity_changes(woken(), node)
    assert recorded == {names.ANNOTATION_ADDRESS: "10.0.0.31"}
    assert _identity_changes(woken(recorded), node) == {}
    told = build_power_command(woken(recorded), Action.ON, "manager:1").request
    assert told.steps[0].settings == {"mac": MAC, "lastAddress": "10.0.0.31"}
    assert PowerRequest.from_json(told.to_json()) == told


def test_of_other_machines_no_address_is_kept(make):
    addresses = [{"type": "InternalIP", "address": "10.0.0.31"}]
    node = CoreNode.from_json({"metadata": {"name": "n"}, "status": {"addresses": addresses}})
    assert _identity_changes(make.slot(), node) == {}
