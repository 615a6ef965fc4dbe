import pytest

from homelab_api import names
from homelab_autoscaler.claim.names import claim_provider_id
from homelab_autoscaler.provider.state.pool import NodeRef


def group_of(env, name, provider_id="", **fields):
    view = env.pool.group_of(NodeRef(name, provider_id, **fields))
    return view.id if view else ""


def group_of_fake(env, instance_id, reason="unregistered"):
    view = env.pool.group_of(env.fake_node(instance_id, reason))
    return view.id if view else ""


@pytest.fixture
def slot(env):
    env.group()
    return env.slots(1)[0]


@pytest.mark.parametrize("phase", [None, "pending", "booting", "ready"])
def test_node_with_an_active_claim_belongs_to_its_group(env, slot, phase):
    env.claim(slot, phase=phase)
    env.node("lab-0")
    assert group_of(env, "lab-0") == "lab"


@pytest.mark.parametrize(
    ("phase", "is_labelled_in_cache", "taints", "expected"),
    [
        pytest.param("booting", False, [], "", id="before the readiness gate"),
        pytest.param("ready", True, [], "", id="stale copy"),
        pytest.param("pending", False, [], "lab", id="wait without a timeout"),
        pytest.param("ready", False, [], "lab", id="labels removed later"),
        pytest.param("ready", True, [names.TAINT_TO_BE_DELETED], "lab", id="being scaled down"),
    ],
)
def test_node_without_pool_labels_has_no_group_while_it_waits_for_them(
    env, slot, phase, is_labelled_in_cache, taints, expected
):
    env.claim(slot, phase=phase)
    env.node("lab-0", labels={names.LABEL_NODE: slot.name} if is_labelled_in_cache else {}, taints=taints)
    assert group_of(env, "lab-0", lacks_slot_label=True) == expected


def test_node_without_a_slot_has_no_group(env, slot):
    assert group_of(env, "control-plane", "k3s://control-plane") == ""


def test_node_being_deleted_keeps_its_group_until_it_is_gone(env, slot):
    claim = env.claim(slot, phase="ready", deleting=True)
    env.node("lab-0", taints=[names.TAINT_TO_BE_DELETED])
    assert group_of(env, "lab-0") == "lab"
    env.store.erase(claim)
    assert group_of(env, "lab-0") == "lab"


def test_running_machine_without_a_claim_has_no_group(env, slot):
    env.node("lab-0")
    assert group_of(env, "lab-0") == ""


def test_reclaimed_machine_has_no_group(env, slot):
    env.claim(slot, phase="ready")
    env.node("lab-0")
    env.reclaim(slot)
    assert group_of(env, "lab-0") == ""


def test_machine_has_no_group_as_soon_as_a_reclaim_is_requested(env):
    """The request annotation counts before a NodeReclaim exists."""
    env.group()
    slot = env.slot("w1", "lab", killIfCommands=["game"])
    env.claim(slot, phase="ready")
    node = env.node("w1")
    assert group_of(env, "w1") == "lab"
    request = {
        names.ANNOTATION_RECLAIM_REQUESTED: "true",
        names.ANNOTATION_RECLAIM_REQUESTED_AT: "2026-03-04T12:00:00Z",
    }
    env.store.change(node, {"metadata": {"annotations": request}})
    assert group_of(env, "w1") == ""


def test_reclaimed_machine_keeps_its_group_while_the_autoscaler_deletes_it(env, slot):
    env.claim(slot, phase="ready")
    env.node("lab-0", taints=[names.TAINT_TO_BE_DELETED])
    env.reclaim(slot)
    assert group_of(env, "lab-0") == "lab"


def test_retained_node_of_a_powered_off_machine_has_no_group(env):
    env.group(nodeObjects="Keep")
    env.slots(1)
    env.node("lab-0", ready="Unknown", taints=[names.TAINT_TO_BE_DELETED])
    assert group_of(env, "lab-0") == ""


def test_deletion_candidate_taint_does_not_give_a_node_a_group(env, slot):
    env.node("lab-0", taints=[names.TAINT_DELETION_CANDIDATE])
    assert group_of(env, "lab-0") == ""


def test_slot_of_an_unknown_group_has_no_group(env, slot):
    other = env.slot("lost", "nowhere")
    env.claim(other, phase="ready")
    assert group_of(env, "lost") == ""


@pytest.mark.parametrize("phase", [None, "booting", "ready"])
def test_instance_without_a_node_belongs_to_the_group_of_its_claim(env, slot, phase):
    claim = env.claim(slot, phase=phase)
    assert group_of_fake(env, claim_provider_id(claim)) == "lab"


def test_instance_of_a_failed_boot_has_a_group_but_its_node_does_not(env, slot):
    claim = env.claim(slot, phase="failed", reason="ReadinessGateTimeout")
    env.node("lab-0", provider_id=claim_provider_id(claim))
    assert group_of(env, "lab-0", claim_provider_id(claim)) == ""
    assert group_of_fake(env, claim_provider_id(claim), "create-error") == "lab"


def test_instance_with_a_third_party_id_is_found_through_its_node(env, slot):
    env.claim(slot, phase="ready")
    env.node("lab-0", provider_id="k3s://lab-0")
    assert group_of_fake(env, "k3s://lab-0", "") == "lab"


def test_instance_keeps_its_group_after_its_claim_is_gone(env, slot):
    claim = env.claim(slot, phase="booting")
    env.store.erase(claim)
    assert group_of_fake(env, claim_provider_id(claim)) == "lab"


def test_previously_listed_third_party_id_keeps_its_group(env, slot):
    claim = env.claim(slot, phase="ready")
    node = env.node("lab-0", provider_id="k3s://lab-0")
    assert "k3s://lab-0" in env.instances()
    env.store.erase(claim)
    env.store.erase(node)
    assert group_of_fake(env, "k3s://lab-0") == "lab"


def test_unknown_instance_id_has_no_group(env, slot):
    assert group_of_fake(env, "k3s://laptop") == ""
    assert group_of_fake(env, "homelab://pool/unknown/uid") == ""


def test_node_is_matched_by_node_name_not_slot_name(env):
    env.group()
    slot = env.slot("slot-a", kubernetesNodeName="metal-a")
    env.claim(slot, phase="ready")
    assert group_of(env, "metal-a") == "lab"
    assert group_of(env, "slot-a") == ""


def test_empty_node_name_has_no_group(env, slot):
    env.claim(slot, phase="ready")
    assert group_of(env, "", "") == ""
