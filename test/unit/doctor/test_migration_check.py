"""`doctor` names each unfinished step of the migration from homecluster-dev/homelab-autoscaler."""

import pytest
from upstream import homelab

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.doctor.migration import check_migration
from homelab_autoscaler.doctor.state import DoctorState, DoctorTarget

GROUP = {"apiVersion": homelab.API_VERSION, "kind": "Group", "name": "pool", "uid": "u"}


def slots(namespace, owners=(), **status):
    body = homelab.slot() | {"status": {"phase": "ready", **status}}
    body["metadata"] |= {"namespace": namespace, "ownerReferences": list(owners)}
    return {"slots": (Node.from_json(body),)}


@pytest.mark.parametrize(
    ("state", "text"),
    [
        ({"previous_controller": "it is still running"}, "homelab-autoscaler-controller-manager to 0"),
        ({"has_previous_webhook": True}, "kubectl delete validatingwebhookconfiguration"),
        (slots("operator"), "manifests migrate"),
        (slots("operator", [GROUP], observedGeneration=1), "manifests migrate"),
    ],
)
def test_unfinished_step_is_reported(state, text):
    (finding,) = check_migration(DoctorState(DoctorTarget(("pools",), "operator"), **state))
    assert finding.status == "FAIL"
    assert text in finding.message + finding.fix


def test_managed_slot_gets_no_finding():
    state = DoctorState(DoctorTarget(("operator",), "operator"), **slots("operator", observedGeneration=1))
    assert not list(check_migration(state))
