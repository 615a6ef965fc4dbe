"""The `scale-down-disabled` annotation is set only on nodes requested by a user or a schedule.

The machine suspends instead of powering off, so its Node and annotations outlive each claim. Runs on virtual time.
"""

import pytest

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

DISABLED = names.ANNOTATION_SCALE_DOWN_DISABLED
SET_BY_OPERATOR = names.ANNOTATION_SCALE_DOWN_DISABLED_BY_OPERATOR


@pytest.fixture
def suspending_cluster(cluster):
    cluster.apply_group(nodeObjects="Keep")
    cluster.add_machine(boot_seconds=5, stop_seconds=3, suspends=True)
    return cluster


def scale_down_annotations(cluster):
    return {key for key in cluster.node().metadata.annotations if key in {DISABLED, SET_BY_OPERATOR}}


def annotations_during_claim(cluster, call):
    """Create and delete a claim. Return the scale-down annotations that were set while it was ready."""
    claim = cluster.claim_and_wait_until_ready(call=call)
    found = scale_down_annotations(cluster)
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    return found


@pytest.mark.exhaustive
def test_annotation_is_removed_when_autoscaler_claims_kept_node(suspending_cluster):
    assert annotations_during_claim(suspending_cluster, Call.MANUAL) == {DISABLED, SET_BY_OPERATOR}
    assert annotations_during_claim(suspending_cluster, Call.INCREASE_SIZE) == set()
    assert annotations_during_claim(suspending_cluster, Call.MANUAL) == {DISABLED, SET_BY_OPERATOR}


@pytest.mark.exhaustive
def test_annotation_set_by_user_is_kept(suspending_cluster):
    assert annotations_during_claim(suspending_cluster, Call.INCREASE_SIZE) == set()
    user_patch = MergePatch({"metadata": {"annotations": {DISABLED: "true"}}})
    suspending_cluster.client.patch(CoreNode, "node-m", None, user_patch)
    assert annotations_during_claim(suspending_cluster, Call.MANUAL) == {DISABLED}
    assert annotations_during_claim(suspending_cluster, Call.INCREASE_SIZE) == {DISABLED}


def test_schedule_disables_scale_down_for_autoscaler_claim(suspending_cluster):
    suspending_cluster.claim_and_wait_until_ready(call=Call.INCREASE_SIZE)
    assert scale_down_annotations(suspending_cluster) == set()
    suspending_cluster.apply_schedule(schedule={"windows": [{"from": "00:00", "to": "24:00"}]})
    suspending_cluster.until(
        "scale-down disabled",
        lambda: scale_down_annotations(suspending_cluster) == {DISABLED, SET_BY_OPERATOR},
        within=10,
    )
    suspending_cluster.client.delete(ScheduledMachine, "hours", "lab")
    suspending_cluster.until(
        "scale-down enabled", lambda: scale_down_annotations(suspending_cluster) == set(), within=10
    )
