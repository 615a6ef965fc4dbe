"""`doctor` names each unfinished step of the migration from homecluster-dev/homelab-autoscaler."""

import pytest
from upstream import homelab

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.doctor.migration import check_migration
from homelab_autoscaler.doctor.state import DoctorState, DoctorTarget

WAITING = {"type": "Waiting", "status": "True", "reason": "Takeover", "message": "its Job is still running"}


def slots(namespace, **status):
    body = homelab.slot() | {"status": {"phase": "ready", **status}}
    body["metadata"]["namespace"] = namespace
    return {"slots": (Node.from_json(body),)}


@pytest.mark.parametrize(
    ("state", "outcome", "text"),
    [
        ({"previous_controller": "it is still running"}, "FAIL", "homelab-autoscaler-controller-manager to 0"),
        ({"has_previous_webhook": True}, "FAIL", "kubectl delete validatingwebhookconfiguration"),
        (slots("operator"), "FAIL", "manifests migrate"),
        (slots("operator", conditions=[WAITING]), "FAIL", "manifests migrate"),
        (slots("pools", conditions=[WAITING]), "WARN", "Its Job is still running"),
    ],
)
def test_unfinished_step_is_reported(state, outcome, text):
    (finding,) = check_migration(DoctorState(DoctorTarget(("pools",), "operator"), **state))
    assert finding.status == outcome
    assert text in finding.message + finding.fix


def test_managed_slot_gets_no_finding():
    state = DoctorState(DoctorTarget(("operator",), "operator"), **slots("operator", observedGeneration=1))
    assert not list(check_migration(state))
