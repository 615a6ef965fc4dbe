import pytest

from homelab_autoscaler.claim.names import claim_provider_id
from homelab_autoscaler.provider.state.view import InstanceState


def only_instance(env):
    (instance,) = env.pool.view("lab").instances
    return instance


def test_claim_without_a_node_is_listed_with_its_placeholder_id(env):
    env.group()
    (slot,) = env.slots(1)
    claim = env.claim(slot)
    assert only_instance(env).id == f"homelab://pool/lab-0/{claim.uid}"
    assert only_instance(env).state is InstanceState.CREATING
    assert only_instance(env).error is None


def test_instance_id_is_exactly_the_provider_id_of_the_node(env):
    env.group()
    (slot,) = env.slots(1)
    env.claim(slot, phase="ready", node_name="lab-0")
    env.node("lab-0", provider_id="azure:///Sub/LAB-0")
    assert only_instance(env).id == "azure:///Sub/LAB-0"
    assert only_instance(env).state is InstanceState.RUNNING


def test_placeholder_id_is_kept_when_the_node_has_no_provider_id(env):
    env.group()
    (slot,) = env.slots(1)
    claim = env.claim(slot, phase="booting", node_name="lab-0")
    env.node("lab-0")
    assert only_instance(env).id == claim_provider_id(claim)


@pytest.mark.parametrize(
    ("phase", "deleting", "state"),
    [
        ("pending", False, InstanceState.CREATING),
        ("booting", False, InstanceState.CREATING),
        ("ready", False, InstanceState.RUNNING),
        ("booting", True, InstanceState.DELETING),
        ("ready", True, InstanceState.DELETING),
    ],
)
def test_instance_state_follows_the_claim(env, phase, deleting, state):
    env.group()
    (slot,) = env.slots(1)
    env.claim(slot, phase=phase, deleting=deleting)
    assert only_instance(env).state is state


@pytest.mark.parametrize(
    "reason",
    [
        "StartupJobFailed",
        "StartupJobTimeout",
        "ReadinessGateTimeout",
        "DeadlineExceeded",
        "StuckTransition",
        "AttemptLimitExceeded",
        "InvalidSlot",
    ],
)
def test_failed_boot_is_listed_with_its_error_but_not_counted(env, reason):
    env.group()
    (slot,) = env.slots(1)
    claim = env.claim(slot, phase="failed", reason=reason, message="the script said no")
    assert only_instance(env).state is InstanceState.CREATING
    code, text = only_instance(env).error
    assert code == reason
    assert all(part in text for part in ("lab-0", claim.name, reason, "the script said no"))
    assert env.target() == 0


@pytest.mark.parametrize("reason", ["Superseded", "SlotDeleted", "EmergencyReclaim", "MachineGone"])
def test_claim_that_failed_for_another_reason_is_not_listed(env, reason):
    env.group()
    (slot,) = env.slots(1)
    env.claim(slot, phase="failed", reason=reason)
    assert env.instances() == {}


def test_completed_claim_is_not_listed(env):
    env.group()
    (slot,) = env.slots(1)
    env.claim(slot, phase="completed", reason="NodeDeleted")
    assert env.instances() == {}


def test_active_claim_replaces_a_failed_boot_with_the_same_id(env):
    env.group(nodeObjects="Keep")
    (slot,) = env.slots(1)
    failed = env.claim(slot, name="old", phase="failed", reason="ReadinessGateTimeout")
    env.node("lab-0", provider_id=claim_provider_id(failed))
    live = env.claim(slot, name="new", phase="booting", created=env.later(60))
    assert only_instance(env).claim.uid == live.uid
    assert only_instance(env).error is None


def test_failed_boot_and_next_claim_are_both_listed(env):
    env.group()
    (slot,) = env.slots(1)
    failed = env.claim(slot, name="old", phase="failed", reason="StartupJobFailed")
    live = env.claim(slot, name="new", phase="booting", created=env.later(60))
    assert sorted(env.instances()) == sorted([claim_provider_id(failed), claim_provider_id(live)])


def test_ids_are_unique_when_two_slots_name_the_same_node(env):
    env.group()
    first = env.slot("a", kubernetesNodeName="metal")
    second = env.slot("b", kubernetesNodeName="metal")
    env.claim(first, phase="ready")
    claim = env.claim(second, phase="booting")
    env.node("metal", provider_id="k3s://metal")
    assert sorted(env.instances()) == sorted(["k3s://metal", claim_provider_id(claim)])


def test_machines_without_a_claim_are_not_listed(env):
    env.group()
    env.slots(2)
    env.node("lab-0", provider_id="k3s://lab-0")
    assert env.instances() == {}


@pytest.mark.parametrize("old_node_ready", ["True", "False", "Unknown"])
@pytest.mark.parametrize("provider_id", ["homelab://pool/lab-0/an-earlier-claim", "k3s://lab-0"])
def test_instance_id_is_stable_until_the_node_of_this_boot_registers(env, old_node_ready, provider_id):
    env.group()
    (slot,) = env.slots(1)
    old_node = env.node("lab-0", provider_id=provider_id, ready=old_node_ready)
    claim = env.claim(slot, created=env.later(60))
    first = claim_provider_id(claim)
    assert only_instance(env).id == first
    old_node = env.store.change(old_node, {"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}})
    assert only_instance(env).id == first
    claim = env.store.change(claim, {"status": {"phase": "booting", "nodeName": "lab-0"}})
    assert only_instance(env).id == first
    env.store.erase(old_node)
    assert only_instance(env).id == first
    env.node("lab-0", provider_id="k3s://lab-0", ready="False", created=env.later(120))
    assert only_instance(env).id == "k3s://lab-0"
    env.store.change(claim, {"status": {"phase": "ready"}})
    assert only_instance(env).id == "k3s://lab-0"


def test_retained_node_provides_the_id_once_it_is_ready(env):
    env.group(nodeObjects="Keep")
    (slot,) = env.slots(1)
    kept = env.node("lab-0", provider_id="k3s://lab-0", ready="Unknown")
    claim = env.claim(slot, phase="booting", node_name="lab-0", created=env.later(60))
    assert only_instance(env).id == claim_provider_id(claim)
    env.store.change(kept, {"status": {"conditions": [{"type": "Ready", "status": "True"}]}})
    assert only_instance(env).id == "k3s://lab-0"


def test_adopted_machine_uses_the_provider_id_immediately(env):
    env.group()
    (slot,) = env.slots(1)
    env.node("lab-0", provider_id="k3s://lab-0")
    env.claim(slot, call="Adopt", created=env.later(60))
    assert only_instance(env).id == "k3s://lab-0"
