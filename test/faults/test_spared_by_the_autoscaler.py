"""`scale-down-disabled` on the node of a machine that a person or a schedule wants, and on no other; on virtual time.

The machine sleeps instead of going off, so that its node, and what stands on it, outlives each claim.
"""

import pytest

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.v2alpha1 import Call
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

DISABLED, OURS = names.ANNOTATION_SCALE_DOWN_DISABLED, names.ANNOTATION_SCALE_DOWN_OURS


@pytest.fixture
def sleeper(cluster):
    cluster.group(deleteNodeObjects=False)
    cluster.machine(boot_seconds=5, stop_seconds=3, suspends=True)
    return cluster


def marks(cluster):
    return {key for key in cluster.node().metadata.annotations if key in {DISABLED, OURS}}


def serves_once(cluster, call):
    """What stands on the node while a claim of this kind has the machine."""
    claim = cluster.ready(call=call)
    found = marks(cluster)
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    return found


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-223")
@pytest.mark.parametrize("call", [Call.MANUAL, Call.SCHEDULE])
def test_a_node_that_outlives_its_claim_is_the_autoscalers_again_when_that_one_asks_for_it(sleeper, call):
    assert serves_once(sleeper, call) == {DISABLED, OURS}
    assert serves_once(sleeper, Call.INCREASE_SIZE) == set()
    assert serves_once(sleeper, call) == {DISABLED, OURS}


@pytest.mark.slow
@pytest.mark.requirement("CLAIM-223")
def test_what_somebody_else_says_to_the_autoscaler_stays(sleeper):
    assert serves_once(sleeper, Call.INCREASE_SIZE) == set()
    theirs = MergePatch({"metadata": {"annotations": {DISABLED: "true"}}})
    sleeper.client.patch(CoreNode, "node-m", None, theirs)
    assert serves_once(sleeper, Call.MANUAL) == {DISABLED}
    assert serves_once(sleeper, Call.INCREASE_SIZE) == {DISABLED}


@pytest.mark.requirement("SCHEDULE-25")
def test_a_machine_that_a_schedule_wants_is_spared_whoever_claimed_it(sleeper):
    sleeper.ready(call=Call.INCREASE_SIZE)
    assert marks(sleeper) == set()
    sleeper.schedule(schedule={"windows": [{"from": "00:00", "to": "24:00"}]})
    sleeper.until("spared", lambda: marks(sleeper) == {DISABLED, OURS}, within=10)
    sleeper.client.delete(ScheduledMachine, "hours", "lab")
    sleeper.until("the autoscaler's", lambda: marks(sleeper) == set(), within=10)
