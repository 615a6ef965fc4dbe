"""Admission of ScheduledMachines: each fault by its field, its value and what to write instead."""

import copy

import pytest

from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_autoscaler.runtime.webhook import AdmissionRequest
from homelab_autoscaler.webhook.scheduled_machines import ScheduledMachineValidator

MANAGER = "system:serviceaccount:homelab-autoscaler-system:homelab-autoscaler"
OFFICE = {"daysOfWeek": ["mon-fri"], "hoursOfDay": ["9-17"]}
OF_SLOT = {"slotRef": {"name": "worker-01"}, "schedule": OFFICE}
OF_CLUSTER_API = {
    "schedule": OFFICE,
    "clusterName": "home",
    "bootstrapSpec": {"apiVersion": "bootstrap.cluster.x-k8s.io/v1beta1", "kind": "K0sWorkerConfig", "spec": {}},
    "infrastructureSpec": {"apiVersion": "infrastructure.cluster.x-k8s.io/v1beta1", "kind": "Remote", "spec": {}},
}


def machine(spec=None, name="office", **metadata):
    return {"metadata": {"name": name, "namespace": "lab", **metadata}, "spec": copy.deepcopy(spec or OF_SLOT)}


def scheduled(**schedule):
    return {**OF_SLOT, "schedule": {**OFFICE, **schedule}}


def review(make, body, old=None, *, user="alice", others=(), slot=True, subresource=""):
    admission = ScheduledMachineValidator(
        lambda namespace, name: make.slot(name) if slot else None,
        lambda namespace, name: [ScheduledMachine.from_json(other) for other in others],
        MANAGER,
    )
    return admission(
        AdmissionRequest(
            uid="1",
            operation="UPDATE" if old else "CREATE",
            namespace="lab",
            name=body["metadata"]["name"],
            user=user,
            subresource=subresource,
            object=body,
            old_object=old,
        )
    )


@pytest.mark.requirement("SCHEDULE-29")
@pytest.mark.parametrize(
    ("spec", "field", "value", "fix"),
    [
        (scheduled(timezone="berlin"), "spec.schedule.timezone", '"berlin"', 'write "Europe/Berlin"'),
        (scheduled(daysOfWeek=["Monday"]), "spec.schedule.daysOfWeek[0]", '"Monday"', 'write "mon"'),
        (scheduled(hoursOfDay=["9-17:30"]), "spec.schedule.hoursOfDay[0]", '"9-17:30"', "whole hours from 0 to 23"),
        (scheduled(hoursOfDay=[]), "spec.schedule.hoursOfDay", "an empty value", "write hours, like 9-17"),
        (scheduled(daysOfWeek=[], hoursOfDay=[]), "spec.schedule", "an empty value", "set enabled to false"),
        (
            scheduled(windows=[{"from": "24:00", "to": "06:00"}]),
            "spec.schedule.windows[0].from",
            '"24:00"',
            "from 00:00 to 23:59",
        ),
        (
            scheduled(exceptions=[{"from": "2026-02-30"}]),
            "spec.schedule.exceptions[0].from",
            '"2026-02-30"',
            "write year, month and day",
        ),
        ({**OF_SLOT, "nodeDrainTimeout": "25h"}, "spec.nodeDrainTimeout", '"25h"', "up to 24h"),
        ({**OF_SLOT, "killIfCommands": ["comm:a-name-of-20-letters"]}, "spec.killIfCommands[0]", "a-name", "argv:"),
        ({**OF_CLUSTER_API, "clusterName": "home."}, "spec.clusterName", '"home."', "ending with a letter or digit"),
        (
            {**OF_CLUSTER_API, "bootstrapSpec": {"apiVersion": "v1", "kind": "Pod", "spec": {}}},
            "spec.bootstrapSpec.apiVersion",
            '"v1"',
            "bootstrap.cluster.x-k8s.io/v1beta1",
        ),
        (
            {**OF_CLUSTER_API, "nodeTaints": [{"key": "kubernetes.io/x", "effect": "NoExecute"}]},
            "spec.nodeTaints[0].key",
            '"kubernetes.io/x"',
            "does not begin with kubernetes.io/",
        ),
        (
            {**OF_CLUSTER_API, "machineTemplate": {"labels": {"5spot.finos.org/a": "b"}}},
            "spec.machineTemplate.labels[5spot.finos.org/a]",
            '"5spot.finos.org/a"',
            "take a key",
        ),
    ],
)
def test_what_cannot_be_used_is_refused_with_field_value_and_fix(make, spec, field, value, fix):
    decision = review(make, machine(spec))
    assert not decision.allowed
    (cause,) = [cause for cause in decision.causes if cause.path == field]
    assert cause.message.startswith("Invalid value: ")
    assert value in cause.message
    assert fix in cause.message


@pytest.mark.requirement("SCHEDULE-40")
def test_all_faults_are_told_at_once(make):
    decision = review(make, machine({**scheduled(timezone="x", daysOfWeek=["y"]), "nodeDrainTimeout": "z"}))
    assert [cause.path for cause in decision.causes] == [
        "spec.schedule.timezone",
        "spec.schedule.daysOfWeek[0]",
        "spec.nodeDrainTimeout",
    ]


@pytest.mark.parametrize("spec", [OF_SLOT, OF_CLUSTER_API], ids=["slot", "cluster api"])
def test_what_is_right_passes_without_a_word(make, spec):
    decision = review(make, machine(spec))
    assert (decision.allowed, decision.warnings) == (True, ())


@pytest.mark.requirement("SCHEDULE-29")
def test_an_update_is_refused_only_for_what_it_brings_in(make):
    stored = machine(scheduled(timezone="berlin"))
    off = machine({**scheduled(timezone="berlin", enabled=False), "killSwitch": True})
    assert review(make, off, stored).allowed
    worse = review(make, machine(scheduled(timezone="berlin", daysOfWeek=["y"])), stored)
    assert [cause.path for cause in worse.causes] == ["spec.schedule.daysOfWeek[0]"]
    other = review(make, machine(scheduled(timezone="paris")), stored)
    assert [cause.path for cause in other.causes] == ["spec.schedule.timezone"]


def test_a_fault_that_moves_up_in_its_list_is_none_that_is_new(make):
    stored = machine(scheduled(daysOfWeek=["mon", "Sunday"]))
    assert review(make, machine(scheduled(daysOfWeek=["Sunday"])), stored).allowed
    twice = review(make, machine(scheduled(daysOfWeek=["Sunday", "Sunday"])), stored)
    assert [cause.path for cause in twice.causes] == ["spec.schedule.daysOfWeek[1]"]


@pytest.mark.requirement("SCHEDULE-42")
def test_nobody_is_kept_from_letting_an_object_go(make):
    wrong, marked = machine(scheduled(timezone="x")), {"deletionTimestamp": "2026-03-04T09:00:00Z", "finalizers": ["a"]}
    assert review(make, machine(scheduled(timezone="x"), **marked), machine()).allowed
    assert review(make, wrong, machine(), user=MANAGER).allowed
    assert review(make, wrong, machine(), subresource="status").allowed


def test_what_is_allowed_and_probably_not_meant_is_a_warning(make):
    decision = review(make, machine({**OF_SLOT, "killIfCommands": ["vi"]}), slot=False)
    assert decision.allowed
    short, missing = decision.warnings
    assert short.startswith('spec.killIfCommands[0]: "vi" is short')
    assert missing == 'spec.slotRef.name: slot "worker-01" is not in namespace "lab" yet: it is waited for'


def test_a_second_schedule_of_a_slot_is_told_which_one_counts(make):
    first = machine(name="first", uid="1", creationTimestamp="2026-01-01T00:00:00Z")
    decision = review(make, machine(), others=[first])
    assert decision.allowed
    assert decision.warnings == ('spec.slotRef.name: slot "worker-01" follows "first" already: the older one has it',)
    assert review(make, first, machine(name="first"), others=[first]).warnings == ()
