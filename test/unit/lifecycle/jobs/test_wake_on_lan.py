"""Host networking and node placement of Wake-on-LAN Jobs."""

import pytest

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_autoscaler.lifecycle.jobs.command import build_power_command, lan_of_node
from homelab_autoscaler.lifecycle.jobs.spec import JobOptions, build_job
from homelab_autoscaler.power.request import PowerAction, PowerRequest

MAC = "52:54:00:12:34:56"


@pytest.fixture
def make_wol_slot(make):
    """Return a builder for slots that power on with Wake-on-LAN and shut down over SSH."""

    def build(annotations=None, **wake_settings):
        power = {"startup": {"wakeOnLan": {"mac": MAC, **wake_settings}}, "shutdown": {"ssh": {"host": "10.0.0.31"}}}
        spec = {"startupPodSpec": None, "shutdownPodSpec": None, "power": power}
        slot = make.slot(spec=spec)
        return slot.model_copy(update={"metadata": slot.metadata.model_copy(update={"annotations": annotations or {}})})

    return build


def build_pod_spec(slot, action=PowerAction.ON, lans=()):
    job = build_job(
        "j", "startup", slot, None, build_power_command(slot, action, "manager:1"), JobOptions(lans=lambda: lans)
    )
    return job["spec"]["template"]["spec"]


def required_labels(pod):
    (term,) = pod["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"]
    return {(entry["key"], entry["operator"], *entry.get("values", ())) for entry in term["matchExpressions"]}


NO_POOL = {(names.LABEL_GROUP, "DoesNotExist"), (names.LABEL_NAMESPACE, "DoesNotExist")}


def test_only_wake_on_lan_job_uses_host_network(make_wol_slot):
    assert build_pod_spec(make_wol_slot())["hostNetwork"] is True
    assert "hostNetwork" not in build_pod_spec(make_wol_slot(), PowerAction.OFF)


@pytest.mark.parametrize(
    ("wake_settings", "lans", "expected"),
    [
        ({}, [], NO_POOL),
        ({}, ["true"], {*NO_POOL, (names.LABEL_LAN, "In", "true")}),
        ({"lan": "garage"}, ["true", "garage"], {*NO_POOL, (names.LABEL_LAN, "In", "garage")}),
        ({}, ["garage"], NO_POOL),
    ],
)
def test_job_requires_lan_label_if_any_node_has_it(make_wol_slot, wake_settings, lans, expected):
    assert required_labels(build_pod_spec(make_wol_slot(**wake_settings), lans=lans)) == expected
    assert required_labels(build_pod_spec(make_wol_slot(**wake_settings), PowerAction.OFF, lans)) == NO_POOL


def test_pool_node_is_never_used_to_send_wake_packets():
    labels = {names.LABEL_LAN: "true"}
    node = CoreNode.from_json({"metadata": {"name": "n", "labels": labels}})
    assert list(lan_of_node(node)) == ["true"]
    node = CoreNode.from_json({"metadata": {"name": "n", "labels": {**labels, names.LABEL_GROUP: "pool"}}})
    assert list(lan_of_node(node)) == []


def test_wake_request_includes_last_known_node_address(make_wol_slot):
    recorded = {names.ANNOTATION_LAST_ADDRESS: "10.0.0.31"}
    request = build_power_command(make_wol_slot(recorded), PowerAction.ON, "manager:1").request
    assert request.steps[0].settings == {"mac": MAC, "lastAddress": "10.0.0.31"}
    assert PowerRequest.from_json(request.to_json()) == request
