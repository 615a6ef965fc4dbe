"""Which Node objects are kept while their machine is off."""

from dataclasses import replace

import pytest
from virtual.denials import RBAC_DENIAL, RequestDenier, RequestPattern
from virtual.pending_pods import NEVER_SCHEDULED, create_pending_pod

from homelab_api.core import CoreNode, CSINode, PersistentVolume
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.remembered_node import LocalStorage, RememberedNode, StorageReason

pytestmark = pytest.mark.faults

LOCAL, NETWORK = {"local": {"path": "/data"}}, {"csi": {"driver": "nfs.csi.k8s.io", "volumeHandle": "data"}}


def add_finalizer(cluster):
    set_finalizers(cluster, [*cluster.node().metadata.finalizers, "topolvm.io/node"])


def set_finalizers(cluster, finalizers):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"finalizers": finalizers}}))


def add_volume(
    cluster, key="kubernetes.io/hostname", value="node-m", kind="matchExpressions", operator="In", source=LOCAL
):
    cluster.client.patch(CoreNode, "node-m", None, MergePatch({"metadata": {"labels": {"zone": "a", "disk": "7"}}}))
    term = {kind: [{"key": key, "operator": operator, "values": [value] if value else []}]}
    spec = source | {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}
    cluster.client.create_json(PersistentVolume, {"metadata": {"name": "data"}, "spec": spec}, None)


def add_osd(cluster, **spec):
    create_pending_pod(cluster.client, "osd", metadata={"labels": {"app": "rook-ceph-osd"}}, cpu="0", **spec)


def add_driver(cluster, name="driver.longhorn.io", topology_keys=None):
    drivers = [{"name": name, "nodeID": "node-m", "topologyKeys": topology_keys}]
    cluster.client.create_json(CSINode, {"metadata": {"name": "node-m"}, "spec": {"drivers": drivers}}, None)


def remove_driver(cluster):
    cluster.client.patch(CSINode, "node-m", None, MergePatch({"spec": {"drivers": None}}))


def deny_reads(cluster, path):
    cluster.intercept_requests(RequestDenier([(RequestPattern("GET", path), RBAC_DENIAL)]).respond)


def boot(cluster):
    if cluster.slot() is None:
        cluster.add_machine(boot_seconds=5)
    return cluster.claim_and_wait_until_ready()


def power_off(cluster, claim, during_drain=lambda: None):
    cluster.delete_claim(claim)
    cluster.until("cordoned", lambda: cluster.node().spec.unschedulable)
    during_drain()
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", step=5)
    cluster.run(5)
    assert cluster.power() == "off"


def outcome(cluster):
    """Return whether the Node is intact, and the reason that the slot reports."""
    (condition,) = [entry for entry in cluster.slot().status.conditions if entry.type == "NodeKept"]
    is_kept = cluster.node() is not None and not cluster.node().deleting
    assert condition.status == str(is_kept)
    return is_kept, condition.reason


DELETED = (False, "NoLocalStorage")
STORAGE = {
    "finalizer": (add_finalizer, (True, "Finalizer")),
    "volume": (add_volume, (True, "PinnedVolume")),
    "volume by field": (lambda c: add_volume(c, "metadata.name", kind="matchFields"), (True, "PinnedVolume")),
    "volume by own label": (lambda c: add_volume(c, "disk", "7"), (True, "PinnedVolume")),
    "volume of another node": (lambda c: add_volume(c, value="node-other"), DELETED),
    "local volume of a zone": (lambda c: add_volume(c, "zone", "a"), (True, "PinnedVolume")),
    "local volume of any disk": (lambda c: add_volume(c, "disk", "", operator="Exists"), (True, "PinnedVolume")),
    "local volume of another zone": (lambda c: add_volume(c, "zone", "a", operator="NotIn"), DELETED),
    "network volume of a zone": (lambda c: add_volume(c, "zone", "a", source=NETWORK), DELETED),
    "OSD that the drain evicts": (lambda c: add_osd(c, nodeName="node-m"), (True, "StorageDriver")),
    "OSD that waits for the node": (
        lambda c: add_osd(c, nodeSelector={"kubernetes.io/hostname": "node-m"}, affinity=NEVER_SCHEDULED),
        (True, "StorageDriver"),
    ),
    "OSD of another node": (lambda c: add_osd(c, nodeSelector={"kubernetes.io/hostname": "other"}), DELETED),
    "known driver": (add_driver, (True, "StorageDriver")),
    "driver with node topology": (lambda c: add_driver(c, "lvm.test", ["lvm.test/node"]), (True, "StorageDriver")),
    "network driver": (lambda c: add_driver(c, "nfs.csi.k8s.io", ["topology.kubernetes.io/zone"]), DELETED),
}


@pytest.mark.matrix
@pytest.mark.parametrize("storage", STORAGE)
def test_auto_keeps_only_node_with_local_storage(cluster, storage):
    add_storage, expected = STORAGE[storage]
    claim = boot(cluster)
    add_storage(cluster)
    power_off(cluster, claim)
    assert outcome(cluster) == expected


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("setting", "add_storage", "expected"),
    [("Keep", lambda _: None, (True, "PoolSetting")), ("Delete", add_driver, (False, "DeletedDespiteStorage"))],
)
def test_pool_setting_overrides_storage(cluster, setting, add_storage, expected):
    cluster.apply_group(nodeObjects=setting)
    claim = boot(cluster)
    add_storage(cluster)
    power_off(cluster, claim)
    assert outcome(cluster) == expected


# The OnRemove handlers in pkg/node/controller.go and pkg/etcd/member_controller.go of https://github.com/k3s-io/k3s
K3S_FINALIZERS = ["wrangler.cattle.io/node", "wrangler.cattle.io/managed-etcd-controller"]


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("setting", "add_storage", "expected"),
    [
        ("Auto", lambda _: None, (True, "DistributionFinalizer")),
        ("Auto", lambda c: deny_reads(c, ".*/csinodes/.*"), (True, "DistributionFinalizer")),
        ("Auto", add_volume, (True, "PinnedVolume")),
        ("Auto", add_finalizer, (True, "Finalizer")),
        ("Delete", lambda _: None, (False, "PoolSetting")),
        ("Delete", add_volume, (False, "DeletedDespiteStorage")),
        ("Delete", add_finalizer, (False, "DeletedDespiteStorage")),
    ],
)
def test_finalizers_of_k3s_keep_the_node_and_neither_indicate_nor_hide_storage(cluster, setting, add_storage, expected):
    cluster.apply_group(nodeObjects=setting)
    claim = boot(cluster)
    set_finalizers(cluster, K3S_FINALIZERS)
    add_storage(cluster)
    cluster.delete_claim(claim)
    cluster.until("off", lambda: cluster.power() == "off", step=5)
    cluster.run(5)
    if cluster.node().deleting:
        set_finalizers(cluster, None)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone", step=5)
    assert outcome(cluster) == expected


@pytest.mark.exhaustive
def test_k3s_finalizer_that_is_stored_as_storage_gets_its_own_reason_at_the_next_boot(cluster):
    claim = boot(cluster)
    set_finalizers(cluster, K3S_FINALIZERS)
    power_off(cluster, claim)
    stored = LocalStorage(StorageReason.FINALIZER, f"the node has the finalizer {K3S_FINALIZERS[0]}")
    record = replace(RememberedNode.read(cluster.slot()), local_storage=stored)
    cluster.annotate(cluster.slot(), record.changes_to(cluster.slot()))
    cluster.run(5)
    assert outcome(cluster) == (True, "Finalizer")
    power_off(cluster, boot(cluster))
    assert outcome(cluster) == (True, "DistributionFinalizer")


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("path", [".*/persistentvolumes", ".*/csinodes/.*"])
def test_node_is_kept_if_storage_cannot_be_checked(cluster, path):
    deny_reads(cluster, path)
    boot(cluster)
    # An ordinary shutdown waits while the volumes are unknown, because one of them may be a share of this node.
    modes.set_off(Actor(cluster.client, cluster.clock), cluster.slot(), None, force=True)
    cluster.until("the claim is gone", lambda: not cluster.claims(), step=5)
    assert cluster.power() == "off"
    assert outcome(cluster) == (True, "StorageUnknown")


@pytest.mark.exhaustive
def test_driver_that_deregisters_keeps_node_until_machine_has_run_without_it(cluster):
    claim = boot(cluster)
    add_driver(cluster)
    power_off(cluster, claim, lambda: (remove_driver(cluster), cluster.restart()))
    assert outcome(cluster) == (True, "StorageDriver")

    power_off(cluster, boot(cluster))  # Before the driver could register again.
    assert outcome(cluster) == (True, "StorageDriver")

    claim = boot(cluster)
    cluster.until("forgotten", lambda: not cluster.condition(cluster.slot(), "NodeKept"), step=60)
    power_off(cluster, claim)
    assert outcome(cluster) == DELETED


@pytest.mark.exhaustive
def test_volume_that_appears_during_drain_keeps_node_until_it_is_deleted(cluster):
    power_off(cluster, boot(cluster), lambda: add_volume(cluster))
    assert outcome(cluster) == (True, "PinnedVolume")
    claim = boot(cluster)
    cluster.client.delete(PersistentVolume, "data")
    power_off(cluster, claim)
    assert outcome(cluster) == DELETED


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize("setting", ["Keep", "Delete"])
def test_driver_is_remembered_when_the_setting_changes_to_auto(cluster, setting):
    cluster.apply_group(nodeObjects=setting)
    claim = boot(cluster)
    add_driver(cluster)
    power_off(cluster, claim, lambda: (remove_driver(cluster), cluster.apply_group(nodeObjects="Auto")))
    assert outcome(cluster) == (True, "StorageDriver")


def replace_slot(cluster):
    """Remove all annotations, as `kubectl replace` does."""
    cluster.annotate(cluster.slot(), dict.fromkeys(cluster.slot().metadata.annotations))


def recreate_slot(cluster):
    cluster.client.delete(Node, "m", "lab")
    cluster.until("deleted", lambda: cluster.slot() is None)
    cluster.client.create_json(Node, cluster.slot_body("m"), "lab")


@pytest.mark.slow
@pytest.mark.parametrize("change", [replace_slot, recreate_slot])
@pytest.mark.matrix
def test_node_with_driver_survives_loss_of_stored_answer(cluster, change):
    claim = boot(cluster)
    add_driver(cluster)
    uid = cluster.node().uid
    power_off(cluster, claim, lambda: remove_driver(cluster))
    change(cluster)
    cluster.run(5)
    assert outcome(cluster) == (True, "StorageUnknown")
    boot(cluster)
    assert cluster.node().uid == uid


def test_node_with_driver_survives_replacement_of_slot_during_drain(cluster):
    claim = boot(cluster)
    add_driver(cluster)
    power_off(cluster, claim, lambda: (remove_driver(cluster), replace_slot(cluster)))
    assert outcome(cluster) == (True, "StorageUnknown")


def test_node_with_driver_survives_restore_of_slot_without_status(cluster):
    def restore_without_status():
        cluster.kill_operator()
        remove_driver(cluster)
        cluster.client.patch_status(cluster.slot(), dict.fromkeys(cluster.slot().status.to_json()))
        assert not cluster.slot().status.conditions
        cluster.start()

    claim = boot(cluster)
    add_driver(cluster)
    power_off(cluster, claim, restore_without_status)
    assert outcome(cluster) == (True, "StorageDriver")
