"""Which drivers a selector names, and how odd DRA objects are read, and how devices are counted."""

import json

import pytest
from dra_objects import (
    GPU_DRIVER,
    claim_template,
    device_class,
    request,
    resource_claim,
    resource_slice,
    selectors,
    uses,
)
from fit_builders import machine, pod, pod_spec

from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.demand.cluster import ClusterView
from homelab_autoscaler.demand.pod_fit.choice import choose_machines
from homelab_autoscaler.demand.pod_fit.device_summaries import (
    DEVICE_KINDS,
    DeviceClassSummary,
    ResourceClaimSummary,
    SliceSummary,
)
from homelab_autoscaler.demand.pod_fit.devices import Devices, drivers_on, needs_other_driver
from homelab_autoscaler.demand.pod_fit.driver_names import selected_drivers
from homelab_autoscaler.demand.pod_fit.fit import why_unfit
from homelab_autoscaler.demand.pod_fit.matching import PendingPod
from homelab_autoscaler.demand.pod_fit.moves import Destinations
from homelab_autoscaler.demand.pod_fit.packing import MachineOption
from homelab_autoscaler.demand.pod_fit.pods import DaemonSetSummary, PodSummary
from homelab_autoscaler.demand.pod_fit.rooms import expected_room
from homelab_autoscaler.runtime.client.decoding import parse_document, to_model
from homelab_autoscaler.slot.remembered_node import UNLIMITED_DEVICES, UNSEEN_DRIVER, RememberedNode

A, B = 'device.driver == "a.io"', 'device.driver == "b.io"'
OTHER = 'device.attributes["x.io"].type == "gpu"'


@pytest.mark.parametrize(
    ("expression", "drivers"),
    [
        (A, {"a.io"}),
        ("'a.io'==device.driver", {"a.io"}),
        (f"{OTHER} &&\n ({A}) // || true", {"a.io"}),
        (f"({A} || {B}) && (x || !y)", {"a.io", "b.io"}),
        ("device.driver in ['a.io', 'b.io']", {"a.io", "b.io"}),
        (f"{A} && x == ') || ('", {"a.io"}),
        (f"{A} && {B}", set()),
        (f"{A} && x || {OTHER}", None),
        (f"({A}) == (x)", None),
        (f"!({A})", None),
        (f"!(x && {A} && y)", None),
        (f"{A} && x ? false : true", None),
        ('device.driver != "a.io"', None),
        (f'{A} + "x"', None),
        (f"x == ''' ' && {A} && ' '''", None),
        ("(" * 2000 + A + ")" * 2000, None),
        ("", None),
    ],
    ids=lambda value: str(sorted(value) if isinstance(value, set) else value)[:40],
)
def test_selector_names_drivers_only_if_no_other_driver_can_match(expression, drivers):
    assert selected_drivers(expression) == drivers


def read(kind, body):
    body["metadata"]["namespace"] = "apps"
    return to_model(kind, parse_document(kind, json.dumps(body).encode()))


def choose(claim, machines, slices=()):
    """Return the choice for a pod with this claim. `machines` has the slot of each machine."""
    classes = [
        device_class("gpu", f"device.driver == '{GPU_DRIVER}'"),
        {**device_class("odd"), "spec": {"selectors": 1}},
    ]
    devices = Devices(
        [read(SliceSummary, body) for body in slices],
        [read(DeviceClassSummary, body) for body in classes],
        [read(ResourceClaimSummary, claim)],
        [],
    )
    summary = pod(**uses("claim"))
    options = [
        MachineOption(slot.name, "lab", devices.with_drivers(machine(slot.name).room, slot)) for slot in machines
    ]
    return choose_machines([PendingPod(summary, devices.add_needs(summary, summary.needs))], options, {})


@pytest.fixture
def slots(make_slot):
    def remembering(name, **fields):
        return make_slot(name, annotations=RememberedNode(name=name, **fields).to_annotation())

    return {
        "empty": remembering("empty", device_drivers=[]),
        "short": remembering("short", device_drivers=[], missing={UNSEEN_DRIVER: 0}),
        "unseen": make_slot("unseen"),
        "gpu": remembering("gpu", device_drivers=[GPU_DRIVER]),
    }


@pytest.mark.parametrize("class_name", ["gpu", "odd"])
@pytest.mark.parametrize(
    ("names", "woken"),
    [
        (["empty", "short", "unseen", "gpu"], ["gpu"]),
        (["empty", "unseen"], ["unseen"]),
        (["empty", "short"], ["short"]),
        (["empty"], []),
    ],
)
def test_machines_with_the_driver_come_before_unknown_ones(slots, class_name, names, woken):
    assert list(choose(resource_claim("claim", request(class_name)), [slots[name] for name in names]).wake) == woken


def test_huge_and_malformed_slices_do_not_change_the_choice(slots):
    slices = [
        resource_slice("huge", "other.io", devices=20_000, nodeName="empty"),
        resource_slice("odd", driver=["x"], nodeSelector="none", allNodes="maybe"),
        {**resource_slice("bare"), "spec": None},
    ]
    assert list(choose(resource_claim("claim", request("gpu")), slots.values(), slices).wake) == ["gpu"]


@pytest.mark.parametrize("huge", [True, False])
def test_unreadable_claim_wakes_nothing_and_says_why(slots, huge):
    claim = resource_claim("claim", request("gpu", selectors=selectors(*["x" * 10_000] * 32) if huge else "none"))
    assert choose(claim, slots.values()).unplaced == {"apps/app": 'ResourceClaim "claim" is too large or invalid'}


GPU, IMPLICIT = "nvidia.com/gpu", "deviceclass.resource.kubernetes.io/gpu"
SIZE = {"cpu": "16", "memory": "64Gi", "pods": "110"}
ONE, CLAIM, TEMPLATE = {"resources": {GPU: "1"}}, uses("claim"), uses(template="template")
TOO_FEW = f"has too few free DRA devices for {GPU}"


def cluster_with(*bodies, pods=()):
    """Return a cluster in which the class "gpu" serves `GPU`. A body replaces the default object of its name."""
    defaults = (
        device_class("gpu", f"device.driver == '{GPU_DRIVER}'", extendedResourceName=GPU),
        resource_claim("claim", request("gpu")),
        claim_template("template", request("gpu")),
    )
    named = {(body["kind"], body["metadata"]["name"]): body for body in (*defaults, *bodies)}.values()
    objects = {kind: [read(kind, b) for b in named if b["kind"] == kind.resource.kind] for kind in DEVICE_KINDS}
    return ClusterView({**objects, PodSummary: pods})


def node(name="n", plugin=None):
    allocatable = SIZE | ({GPU: plugin} if plugin else {})
    return CoreNode.from_json({"metadata": {"name": name}, "status": {"allocatable": allocatable}})


def why_not(spec, running=(), *bodies, plugin=None, devices=2):
    new, others = pod(**spec), [pod(f"old-{i}", nodeName="n", **entry) for i, entry in enumerate(running)]
    view = cluster_with(resource_slice("n", devices=devices, nodeName="n"), *bodies, pods=[new, *others])
    rejection = why_unfit(view.needs_of(new), view.rooms_of([node(plugin=plugin)], others)["n"])
    return rejection and rejection.message


@pytest.mark.parametrize(
    ("running", "fits"),
    [
        ([ONE], True),
        ([ONE, ONE], False),
        ([ONE, {"resources": {IMPLICIT: "1"}}], False),
        ([ONE, CLAIM], False),
        ([CLAIM, CLAIM], True),
        ([TEMPLATE, TEMPLATE], False),
        ([ONE | CLAIM], False),
        ([ONE, CLAIM | {"status": {"phase": "Succeeded"}}], True),
    ],
)
def test_extended_resources_and_claims_take_the_same_devices(running, fits):
    assert why_not(ONE, running) == (None if fits else TOO_FEW)
    assert (why_not(TEMPLATE, running) is None) == fits


def test_pod_needs_no_free_device_for_a_claim_that_a_running_pod_has():
    assert why_not(CLAIM, [CLAIM], devices=1) is None


@pytest.mark.parametrize(
    ("entry", "fits"),
    [
        (request("gpu", count=2), False),
        (request("gpu", allocationMode="All"), True),
        (request("gpu", count=2, adminAccess=True), True),
        ({"firstAvailable": [{"deviceClassName": "gpu", "count": count} for count in (2, 1)]}, True),
    ],
)
def test_claim_counts_with_the_fewest_devices_that_it_may_take(entry, fits):
    assert (why_not(ONE | CLAIM, (), resource_claim("claim", entry)) is None) == fits


def test_device_plugin_serves_its_resource_unless_it_reports_zero():
    assert why_not(ONE, [ONE], plugin="1") == f"has too little free {GPU}"
    assert why_not(ONE, [CLAIM, TEMPLATE], plugin="1") is None
    assert why_not({"resources": {IMPLICIT: "2"}}, [ONE], plugin="1") is None
    assert why_not(ONE, plugin="1", devices=0) is None
    assert why_not(ONE, plugin="0") is None
    assert why_not(ONE, plugin="0", devices=0) == f"has no {GPU} and no devices of DRA driver {GPU_DRIVER}"


def test_devices_that_are_shared_are_not_counted():
    shareable = resource_slice("n", nodeName="n")
    shareable["spec"]["devices"][0]["allowMultipleAllocations"] = True
    assert why_not(ONE, [ONE] * 3, shareable) is None
    assert why_not(ONE, [ONE] * 3, resource_slice("network", allNodes=True)) is None


def test_class_of_several_drivers_may_use_the_devices_of_each():
    bodies = device_class("gpu", extendedResourceName=GPU), resource_slice("other", "other.io", nodeName="n")
    assert [why_not({"resources": {GPU: count}}, (), *bodies) for count in "34"] == [None, TOO_FEW]


@pytest.mark.parametrize(("name", "day", "is_used"), [("z", 3, True), ("a", 1, False), ("a", 2, True), ("z", 2, False)])
def test_newest_class_and_then_the_first_by_name_serves_a_resource(name, day, is_used):
    classes = [device_class("gpu", extendedResourceName=GPU), device_class(name, A, extendedResourceName=GPU)]
    for body, created in zip(classes, (2, day), strict=True):
        body["metadata"]["creationTimestamp"] = f"2026-01-0{created}T00:00:00Z"
    assert (why_not(ONE, (), *classes) is not None) == is_used


def test_implicit_resource_of_a_missing_class_names_the_class():
    assert why_not({"resources": {f"{IMPLICIT}s": "1"}}) == 'the pod requests DeviceClass "gpus", which does not exist'


def test_only_the_newest_generation_of_a_pool_is_counted():
    slices = [resource_slice(name, devices=2, nodeName="n") for name in "abcd"]
    for body, generation in zip(slices, (2, 1, 2), strict=False):
        body["spec"]["pool"] = {"name": "a", "generation": generation}
    assert drivers_on("n", [read(SliceSummary, body) for body in slices]) == {GPU_DRIVER: 6}


def test_node_with_a_device_plugin_does_not_wait_for_a_driver():
    view = cluster_with()
    needs = view.needs_of(pod(**ONE))
    assert [needs_other_driver(needs, (), resources) for resources in ([GPU], [])] == [False, True]


def test_machine_of_a_record_without_counts_has_enough_devices():
    assert RememberedNode(device_drivers=[GPU_DRIVER]).devices == {GPU_DRIVER: UNLIMITED_DEVICES}


def test_daemon_set_takes_a_remembered_device(make_slot):
    record = RememberedNode(allocatable=SIZE, device_drivers=[GPU_DRIVER], device_counts={GPU_DRIVER: 1})
    slot, view = make_slot("m", annotations=record.to_annotation()), cluster_with()
    daemon = DaemonSetSummary.from_json({"metadata": {"name": "d"}, "spec": {"template": {"spec": pod_spec(**ONE)}}})
    group = Group.from_json({"metadata": {"name": "lab"}, "spec": {}})
    rooms = [expected_room(slot, group, None, daemons, devices=view.devices) for daemons in ([], [daemon])]
    assert [why_unfit(view.needs_of(pod(**ONE)), room) is None for room in rooms] == [True, False]


@pytest.mark.parametrize(
    ("plugin", "devices", "reason"),
    [
        ("1", 0, None),
        (None, 0, "fits on no other node that stays on"),
        (None, 1, "has a request for a DRA device, which the operator cannot check on other nodes"),
    ],
)
def test_pod_with_a_served_resource_moves_only_to_a_device_plugin(plugin, devices, reason):
    pods = [pod(nodeName="m", **ONE)]
    view = cluster_with(resource_slice("n", devices=devices, nodeName="n"), pods=pods)
    destinations = Destinations(["n"], [node("m"), node("n", plugin)], pods, view.storage, view.devices)
    assert [entry.reason for entry in destinations.find_unplaced(pods, "m", pods)] == ([reason] if reason else [])
