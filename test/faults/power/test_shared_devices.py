"""Two slots that refer to one power device, as if the webhook had been down. The real Redfish driver runs."""

import pytest
from virtual.cluster import NAMESPACE
from virtual.drivers import redfish_slot_spec
from virtual.queries import job_commands

from homelab_api.v2alpha1 import Call, Node
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.device_conflicts import PowerDevices

pytestmark = pytest.mark.faults

FAST = {"boot_seconds": 2, "stop_seconds": 1}


def add(cluster, name, device=None):
    cluster.add_machine(name, slot=redfish_slot_spec(device or name), **FAST)
    cluster.run(2)


def boot(cluster, name):
    claim = cluster.create_claim(name)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=120)
    return claim


def point_at(cluster, name, device):
    cluster.client.patch(Node, name, NAMESPACE, MergePatch({"spec": redfish_slot_spec(device)}))


def slot_names(cluster):
    return {slot.name for slot in cluster.client.list(Node, NAMESPACE).items}


def invalid(cluster, name):
    return cluster.condition(cluster.slot(name), "InvalidSlot")


def contest_between_running_machines(cluster, *, recorded):
    """Boot `old` and `new`, then give `old` the device of `new` while the operator is down. Return their claims."""
    add(cluster, "old")
    add(cluster, "new")
    claims = {name: boot(cluster, name) for name in ("old", "new")}
    cluster.kill_operator()
    point_at(cluster, "old", "new")
    if not recorded:
        cluster.annotate(cluster.slot("new"), {PowerDevices.annotation: None})
    cluster.start()
    cluster.run(2)
    return claims


@pytest.mark.slow
def test_copied_slot_is_invalid_until_corrected_and_the_original_keeps_working(cluster):
    add(cluster, "m")
    add(cluster, "copy", device="m")
    original = boot(cluster, "m")

    claim = cluster.create_claim("copy", Call.MANUAL)
    cluster.run(5)

    assert cluster.reason(claim) == "InvalidSlot"
    condition = invalid(cluster, "copy")
    assert condition.reason == "DeviceTaken"
    assert condition.message.startswith("spec.power.redfish: BMC bmc (system m) is also used by slot m. ")
    assert condition.message in [event.message for event in cluster.reported]
    cluster.delete_claim(original)
    cluster.until("off", lambda: cluster.power() == "off", within=60)

    point_at(cluster, "copy", "copy")
    cluster.run(2)
    assert invalid(cluster, "copy") is None


def test_slot_recovers_when_the_other_slot_is_changed(cluster):
    add(cluster, "m", device="copy")
    add(cluster, "copy")
    assert invalid(cluster, "copy")

    point_at(cluster, "m", "m")
    cluster.run(2)

    assert invalid(cluster, "copy") is None


@pytest.mark.exhaustive
@pytest.mark.parametrize("recorded", [False, True])
def test_edited_older_slot_does_not_power_off_the_other_machine(cluster, recorded):
    claims = contest_between_running_machines(cluster, recorded=recorded)
    assert [name for name in ("old", "new") if invalid(cluster, name)] == ["old" if recorded else "new"]

    cluster.delete_claim(claims["old"])
    cluster.run(120)

    assert (cluster.power("old"), cluster.power("new")) == ("up", "up")
    if not recorded:
        assert "also used by slot new" in cluster.condition(cluster.slot("old"), "NeedsHuman").message

    point_at(cluster, "old", "old")
    cluster.until("off", lambda: cluster.power("old") == "off", within=120)
    assert cluster.power("new") == "up"


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("deleted", ["old", "new"])
@pytest.mark.parametrize("recorded", [False, True])
def test_contested_slot_is_deleted_without_a_shutdown(cluster, recorded, deleted):
    claims = contest_between_running_machines(cluster, recorded=recorded)

    cluster.client.delete(Node, deleted, NAMESPACE)
    cluster.until("the slot is gone", lambda: deleted not in slot_names(cluster), within=30)
    cluster.run(60)

    assert job_commands(cluster, "old") == job_commands(cluster, "new") == ["on"]
    (remaining,) = slot_names(cluster)
    assert invalid(cluster, remaining) is None
    assert [claim.uid for claim in cluster.claims() if claim.holds_machine] == [claims[remaining].uid]


@pytest.mark.exhaustive
@pytest.mark.parametrize(("recorded", "how"), [(True, "delete"), (True, "remove finalizer"), (False, "operator down")])
def test_wrong_slot_does_not_power_off_the_machine_of_a_deleted_slot(cluster, recorded, how):
    claims = contest_between_running_machines(cluster, recorded=recorded)
    if how == "operator down":
        cluster.kill_operator()
        cluster.annotate(cluster.slot("old"), {PowerDevices.annotation: None})
    if how == "remove finalizer":
        cluster.client.patch(Node, "new", NAMESPACE, MergePatch({"metadata": {"finalizers": None}}))
    cluster.client.delete(Node, "new", NAMESPACE)
    if how == "operator down":
        cluster.start()
    cluster.delete_claim(claims["old"])
    cluster.run(120)

    assert (cluster.power("old"), cluster.power("new")) == ("up", "up")
    assert f"{PowerDevices.annotation}-" in cluster.condition(cluster.slot("old"), "NeedsHuman").message
    point_at(cluster, "old", "old")
    cluster.until("off", lambda: cluster.power("old") == "off", within=120)
    assert cluster.power("new") == "up"


@pytest.mark.slow
def test_correct_slot_powers_off_after_the_user_confirms_its_device(cluster):
    claims = contest_between_running_machines(cluster, recorded=True)
    cluster.client.delete(Node, "old", NAMESPACE)
    cluster.delete_claim(claims["new"])
    cluster.until("the slot is gone", lambda: "old" not in slot_names(cluster), within=30)

    cluster.annotate(cluster.slot("new"), {PowerDevices.annotation: None})

    cluster.until("off", lambda: cluster.power("new") == "off", within=120)
