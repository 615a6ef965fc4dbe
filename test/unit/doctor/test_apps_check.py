"""The doctor check for apps that follow a machine."""

import pytest

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.apps.app import StatefulSetApp
from homelab_autoscaler.apps.following import Following
from homelab_autoscaler.doctor.apps import check_following_apps
from homelab_autoscaler.doctor.cluster import check_admission_policy
from homelab_autoscaler.doctor.state import DoctorState, DoctorTarget
from homelab_autoscaler.install.policies.apps import APPS_POLICY

TARGET = DoctorTarget(("pool",))
FOLLOWS, SAVED = {names.ANNOTATION_FOLLOWS_MACHINE: "nas"}, names.ANNOTATION_STOPPED_REPLICAS
RESTORE = "kubectl scale statefulset db -n media --replicas=3"
DISABLED = {"has_following_apps": False}


def diagnose(replicas, annotations, **state):
    slots = (Node.from_json({"metadata": {"name": "nas", "namespace": "pool"}, "spec": {}}),)
    metadata = {"name": "db", "namespace": "media", "annotations": annotations}
    app = StatefulSetApp.from_json({"metadata": metadata, "spec": {"replicas": replicas}})
    state = {"has_following_apps": True, "following": Following([app], slots), **state}
    return list(check_following_apps(DoctorState(TARGET, slots=slots, **state)))


@pytest.mark.parametrize(
    ("replicas", "annotations", "state", "status", "message", "fix"),
    [
        (3, FOLLOWS, {}, "PASS", "StatefulSet media/db", ""),
        (0, FOLLOWS | {SAVED: "3"}, {}, "PASS", "StatefulSet media/db", ""),
        (0, {names.ANNOTATION_FOLLOWS_SIGNAL: "nas"}, {}, "PASS", "StatefulSet media/db", ""),
        (0, FOLLOWS | {SAVED: "3"}, DISABLED, "FAIL", "disabled", RESTORE),
        (0, {SAVED: "3"}, DISABLED, "FAIL", "disabled", RESTORE),
        (0, FOLLOWS | {SAVED: "3"}, {"has_following_apps": None, "leader_leases": []}, "FAIL", "not running", RESTORE),
        (3, FOLLOWS, DISABLED, "WARN", "has no effect", "followingApps.enabled=true"),
        (3, {names.ANNOTATION_FOLLOWS_MACHINE: "nsa"}, {}, "WARN", '"nsa" does not exist', "homelab-autoscaler status"),
        (3, FOLLOWS | {SAVED: "overridden"}, {}, "WARN", "Another writer", "Remove `replicas`"),
        (0, FOLLOWS | {SAVED: "many"}, {}, "WARN", '"many" is not a number', "--replicas=1"),
        (0, FOLLOWS, {}, "WARN", "no boot will start it", "--replicas=1"),
        (3, FOLLOWS, {"following": None}, "SKIP", "permission", ""),
    ],
)
def test_annotated_app_has_one_finding_with_its_fix(replicas, annotations, state, status, message, fix):
    (finding,) = diagnose(replicas, annotations, **state)
    assert finding.status == status
    assert message in finding.message
    assert fix in finding.fix


@pytest.mark.parametrize("state", [{}, DISABLED])
def test_app_without_annotations_is_not_reported(state):
    assert diagnose(0, {}, **state) == []


@pytest.mark.parametrize("enabled", [True, False])
def test_policy_is_expected_only_with_the_feature(enabled):
    (finding,) = check_admission_policy(DoctorState(TARGET, has_following_apps=enabled, enforced_policies=frozenset()))
    assert (APPS_POLICY in finding.message) == enabled
