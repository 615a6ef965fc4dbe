"""Which drivers a selector names, and how odd DRA objects are read."""

import json

import pytest
from dra_objects import GPU_DRIVER, device_class, request, resource_claim, resource_slice, selectors, uses
from fit_builders import machine, pod

from homelab_autoscaler.demand.pod_fit.choice import PendingPod, choose_machines
from homelab_autoscaler.demand.pod_fit.device_summaries import DeviceClassSummary, ResourceClaimSummary, SliceSummary
from homelab_autoscaler.demand.pod_fit.devices import Devices
from homelab_autoscaler.demand.pod_fit.driver_names import selected_drivers
from homelab_autoscaler.demand.pod_fit.packing import MachineOption
from homelab_autoscaler.runtime.client.decoding import parse_document, to_model
from homelab_autoscaler.slot.remembered_node import UNSEEN_DRIVER, RememberedNode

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
