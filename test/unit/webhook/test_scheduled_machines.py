"""Validation of ScheduledMachines. Each error names the field, the value and the fix."""

import copy

import pytest

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_autoscaler.runtime.webhook import AdmissionRequest
from homelab_autoscaler.webhook.scheduled_machines import ScheduledMachineValidator

OFFICE = {"daysOfWeek": ["mon-fri"], "hoursOfDay": ["9-17"], "timezone": "UTC"}
SLOT_SPEC = {"slotRef": {"name": "worker-01"}, "schedule": OFFICE}
CLUSTER_API_SPEC = {
    "schedule": OFFICE,
    "clusterName": "home",
    "bootstrapSpec": {"apiVersion": "bootstrap.cluster.x-k8s.io/v1beta1", "kind": "K0sWorkerConfig", "spec": {}},
    "infrastructureSpec": {"apiVersion": "infrastructure.cluster.x-k8s.io/v1beta1", "kind": "Remote", "spec": {}},
}


def machine(spec=None, name="office", **metadata):
    return {"metadata": {"name": name, "namespace": "lab", **metadata}, "spec": copy.deepcopy(spec or SLOT_SPEC)}


def spec_with_schedule(**schedule):
    return {**SLOT_SPEC, "schedule": {**OFFICE, **schedule}}


def review(make, body, old=None, *, others=(), slot=True, subresource=""):
    admission = ScheduledMachineValidator(
        lambda namespace, name: make.slot(name) if slot else None,
        lambda namespace, name: [ScheduledMachine.from_json(other) for other in others],
    )
    return admission(
        AdmissionRequest(
            uid="1",
            operation="UPDATE" if old else "CREATE",
            namespace="lab",
            name=body["metadata"]["name"],
            user="alice",
            subresource=subresource,
            object=body,
            old_object=old,
        )
    )


@pytest.mark.parametrize(
    ("spec", "field", "value", "fix"),
    [
        (spec_with_schedule(timezone="berlin"), "spec.schedule.timezone", '"berlin"', 'use "Europe/Berlin"'),
        (spec_with_schedule(daysOfWeek=["Funday"]), "spec.schedule.daysOfWeek[0]", '"Funday"', "such as mon"),
        (
            spec_with_schedule(hoursOfDay=["9-17:30"]),
            "spec.schedule.hoursOfDay[0]",
            '"9-17:30"',
            "whole hours from 0 to 23",
        ),
        (spec_with_schedule(hoursOfDay=[]), "spec.schedule.hoursOfDay", "an empty value", "set hours such as 9-17"),
        (spec_with_schedule(daysOfWeek=[], hoursOfDay=[]), "spec.schedule", "an empty value", "set enabled to false"),
        (
            spec_with_schedule(windows=[{"from": "24:00", "to": "06:00"}]),
            "spec.schedule.windows[0].from",
            '"24:00"',
            "from 00:00 to 23:59",
        ),
        (
            spec_with_schedule(exceptions=[{"from": "2026-02-30"}]),
            "spec.schedule.exceptions[0].from",
            '"2026-02-30"',
            "use YYYY-MM-DD",
        ),
        ({**SLOT_SPEC, "nodeDrainTimeout": "25h"}, "spec.nodeDrainTimeout", '"25h"', "at most 24h"),
        ({**SLOT_SPEC, "killIfCommands": ["comm:a-name-of-20-letters"]}, "spec.killIfCommands[0]", "a-name", "argv:"),
        ({**CLUSTER_API_SPEC, "clusterName": "home."}, "spec.clusterName", '"home."', "a letter or digit at each end"),
        (
            {**CLUSTER_API_SPEC, "bootstrapSpec": {"apiVersion": "v1", "kind": "Pod", "spec": {}}},
            "spec.bootstrapSpec.apiVersion",
            '"v1"',
            "bootstrap.cluster.x-k8s.io/v1beta1",
        ),
        (
            {**CLUSTER_API_SPEC, "nodeTaints": [{"key": "kubernetes.io/x", "effect": "NoExecute"}]},
            "spec.nodeTaints[0].key",
            '"kubernetes.io/x"',
            "use your own domain",
        ),
        (
            {**CLUSTER_API_SPEC, "machineTemplate": {"labels": {"5spot.finos.org/a": "b"}}},
            "spec.machineTemplate.labels[5spot.finos.org/a]",
            '"5spot.finos.org/a"',
            "use a key",
        ),
    ],
)
def test_invalid_spec_is_denied_with_field_value_and_fix(make, spec, field, value, fix):
    decision = review(make, machine(spec))
    assert not decision.allowed
    (cause,) = [cause for cause in decision.causes if cause.path == field]
    assert cause.message.startswith("Invalid value: ")
    assert value in cause.message
    assert fix in cause.message


def test_all_errors_are_reported_together(make):
    decision = review(make, machine({**spec_with_schedule(timezone="x", daysOfWeek=["y"]), "nodeDrainTimeout": "z"}))
    assert [cause.path for cause in decision.causes] == [
        "spec.schedule.timezone",
        "spec.schedule.daysOfWeek[0]",
        "spec.nodeDrainTimeout",
    ]


@pytest.mark.parametrize("spec", [SLOT_SPEC, CLUSTER_API_SPEC], ids=["slot", "cluster api"])
def test_valid_spec_is_allowed_without_warnings(make, spec):
    decision = review(make, machine(spec))
    assert (decision.allowed, decision.warnings) == (True, ())


def test_update_is_denied_only_for_new_errors(make):
    stored = machine(spec_with_schedule(timezone="berlin"))
    off = machine({**spec_with_schedule(timezone="berlin", enabled=False), "killSwitch": True})
    assert review(make, off, stored).allowed
    worse = review(make, machine(spec_with_schedule(timezone="berlin", daysOfWeek=["y"])), stored)
    assert [cause.path for cause in worse.causes] == ["spec.schedule.daysOfWeek[0]"]
    other = review(make, machine(spec_with_schedule(timezone="paris")), stored)
    assert [cause.path for cause in other.causes] == ["spec.schedule.timezone"]


def test_existing_error_at_new_list_index_is_not_new(make):
    stored = machine(spec_with_schedule(daysOfWeek=["mon", "Funday"]))
    assert review(make, machine(spec_with_schedule(daysOfWeek=["Funday"])), stored).allowed
    twice = review(make, machine(spec_with_schedule(daysOfWeek=["Funday", "Funday"])), stored)
    assert [cause.path for cause in twice.causes] == ["spec.schedule.daysOfWeek[1]"]


def test_deleting_object_and_status_writes_skip_validation(make):
    wrong, deleting = (
        machine(spec_with_schedule(timezone="x")),
        {"deletionTimestamp": "2026-03-04T09:00:00Z", "finalizers": ["a"]},
    )
    assert review(make, machine(spec_with_schedule(timezone="x"), **deleting), machine()).allowed
    assert review(make, wrong, machine(), subresource="status").allowed


def test_short_pattern_and_missing_slot_give_warnings(make):
    decision = review(make, machine({**SLOT_SPEC, "killIfCommands": ["vi"]}), slot=False)
    assert decision.allowed
    short, missing = decision.warnings
    assert short.startswith('spec.killIfCommands[0]: "vi" is short')
    assert missing == (
        'spec.slotRef.name: slot "worker-01" does not exist in namespace "lab". The schedule has no effect until '
        "you create it"
    )


def test_second_schedule_for_slot_warns_that_older_one_applies(make):
    first = machine(name="first", uid="1", creationTimestamp="2026-01-01T00:00:00Z")
    decision = review(make, machine(), others=[first])
    assert decision.allowed
    assert decision.warnings == (
        (
            'spec.slotRef.name: slot "worker-01" already has another ScheduledMachine. Only the oldest one '
            "applies, so delete one of them"
        ),
    )
    assert review(make, first, machine(name="first"), others=[first]).warnings == ()
