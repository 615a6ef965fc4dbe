"""Modes and freezes survive a GitOps tool, and a user who may not set the mode *off* cannot get rid of it."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext
from dataclasses import replace

import pytest
import yaml
from harness import gitops

from homelab_api import names
from homelab_api.core import ConfigMap
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.install.policies.saved import saved_settings_policy
from homelab_autoscaler.install.roles import POOLS_NAMESPACE, InstallNamespaces
from homelab_autoscaler.runtime import ForbiddenError, MergePatch
from homelab_autoscaler.saved.entry import NAME_PREFIX, Subject
from homelab_autoscaler.saved.marker import marker_for
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import Mode, StoredRequests, current_mode

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]


@pytest.fixture(scope="module")
def admin(cluster):
    return cluster.actor("gitops", "homelab-autoscaler-admin")


def reread(pool, obj):
    return pool.client.get(type(obj), obj.name, obj.namespace)


def setting(obj):
    if isinstance(obj, Group):
        return Freeze.read(obj)
    record = StoredRequests.read(obj)
    return record.off or record.on


def wait_until_saved(pool, *objects):
    def is_saved(obj):
        current = reread(pool, obj)
        annotations = current.metadata.annotations
        return annotations.get(names.ANNOTATION_SAVED) == marker_for(current, annotations)

    pool.until("the settings are saved", lambda: all(map(is_saved, objects)))


def kubectl(cluster, user, command, *objects, check=True):
    manifests = yaml.safe_dump_all(map(gitops.manifest_of, objects))
    return cluster.kubectl(*command.split(), "-f", "-", user=user.name, stdin=manifests, check=check)


def add_pool(pool, name):
    body = {"metadata": {"name": name}, "spec": {"adoptRunningMachines": False}}
    return pool.client.create_json(Group, body, POOLS_NAMESPACE)


def add_slot(cluster, pool, name, group="pool"):
    labels = MergePatch({"metadata": {"labels": {names.LABEL_GROUP: group}}})
    return pool.client.patch(Node, cluster.add_machine(pool, name), POOLS_NAMESPACE, labels)


class Lab:
    """The objects that one sync covers: a pool with two machines, and a pool to freeze with one."""

    def __init__(self, cluster, pool, name):
        own_pool, self.frozen_pool = add_pool(pool, name), add_pool(pool, f"{name}-frozen")
        self.off, self.on = (add_slot(cluster, pool, f"{name}-{mode}", name) for mode in ("off", "on"))
        self.frozen = add_slot(cluster, pool, f"{name}-frozen", self.frozen_pool.name)
        self.objects = (self.off, self.on, own_pool, self.frozen_pool, self.frozen)


def is_held_back(slot):
    return any(entry.reason == "Frozen" and entry.status == "True" for entry in slot.status.conditions)


@contextmanager
def operator_stopped(cluster):
    cluster.stop_operator()
    yield
    cluster.start_operator()


@pytest.mark.matrix
@pytest.mark.usefixtures("operator")
@pytest.mark.parametrize("is_down", [False, True], ids=["running", "down"])
def test_modes_and_freeze_survive_a_prune_and_a_forced_replace(cluster, pool, admin, is_down):
    """While the operator is down, it sees neither the commands nor the beginning of the sync."""
    syncs = {"pruned": ("delete", "create"), "forced": ("replace --force",)}
    labs = {name: Lab(cluster, pool, f"{name}-{'down' if is_down else 'up'}") for name in syncs}
    objects = [obj for lab in labs.values() for obj in lab.objects]
    kept = [obj for lab in labs.values() for obj in (lab.off, lab.on, lab.frozen_pool)]
    for lab in labs.values():
        cluster.command(admin, "on", lab.on.name, "--for=2h")
    pool.until("they are on", lambda: all(reread(pool, lab.on).status.phase == "ready" for lab in labs.values()))
    wait_until_saved(pool, *objects)

    def sync(name):
        for command in syncs[name]:
            kubectl(cluster, admin, command, *labs[name].objects)

    with ThreadPoolExecutor() as background:
        with operator_stopped(cluster) if is_down else nullcontext():
            for lab in labs.values():
                cluster.command(admin, "off", lab.off.name, "--for=1h")
                cluster.command(admin, "on", lab.on.name, "--for=1h")
                cluster.command(admin, "freeze", lab.frozen_pool.name, "--for=1h")
                cluster.command(admin, "on", lab.frozen.name)
            before = [setting(reread(pool, obj)) for obj in kept]
            synced = background.map(sync, syncs)
            if is_down:  # kubectl waits for the finalizers.
                pool.until("all are being deleted", lambda: all(reread(pool, obj).deleting for obj in objects))
        list(synced)

    wait_until_saved(pool, *objects)
    assert all(before)
    assert [setting(reread(pool, obj)) for obj in kept] == before
    assert all(reread(pool, obj).uid != obj.uid for obj in objects)
    for lab in labs.values():
        pool.until("the new slot is ready", lambda lab=lab: reread(pool, lab.on).status.phase == "ready")
        pool.until("the freeze delays a boot", lambda lab=lab: is_held_back(reread(pool, lab.frozen)))
        assert [cluster.commands(slot.name) for slot in (lab.off, lab.on, lab.frozen)] == [[], ["on"], []]
    for obj in objects:
        pool.client.delete(type(obj), obj.name, obj.namespace)


@pytest.mark.usefixtures("operator")
def test_replace_keeps_a_saved_setting_and_is_denied_for_an_unsaved_one(cluster, pool, admin):
    saved, unsaved = ((add_slot(cluster, pool, name, name), add_pool(pool, name)) for name in ("saved", "unsaved"))

    def keep_off_and_freeze(slot, group):
        cluster.command(admin, "off", slot.name)
        cluster.command(admin, "freeze", group.name, "--for=1h")

    keep_off_and_freeze(*saved)
    wait_until_saved(pool, *saved, *unsaved)
    with operator_stopped(cluster):
        keep_off_and_freeze(*unsaved)
        before = [setting(reread(pool, obj)) for obj in (*saved, *unsaved)]
        assert kubectl(cluster, admin, "replace", *saved, *unsaved, check=False).stderr.count("has not saved yet") == 2
        assert [setting(reread(pool, obj)) for obj in saved] == [None, None]
    wait_until_saved(pool, *saved, *unsaved)
    assert all(before)
    assert [setting(reread(pool, obj)) for obj in (*saved, *unsaved)] == before


@pytest.mark.usefixtures("operator")
def test_user_without_keep_off_cannot_remove_or_forge_off(cluster, pool, admin):
    """The user may claim machines, delete slots, and write all ConfigMaps in the operator's namespace."""
    delete_slots = {"apiGroups": [names.GROUP], "resources": ["nodes"], "verbs": ["delete"]}
    write_config_maps = {"apiGroups": [""], "resources": ["configmaps"], "verbs": ["*"]}
    cluster.actor("remover", rules=[write_config_maps], namespace=names.DEFAULT_NAMESPACE)
    user = cluster.actor("remover", "homelab-autoscaler-operator", rules=[delete_slots])
    slot = add_slot(cluster, pool, "guarded")
    cluster.command(admin, "off", slot.name)
    wait_until_saved(pool, slot)
    kubectl(cluster, user, "delete", slot)
    assert "forbidden" in kubectl(cluster, user, "create", slot, check=False).stderr

    entry = (ConfigMap, Subject.of(slot).config_map_name, names.DEFAULT_NAMESPACE)
    with pytest.raises(ForbiddenError, match="keep-off"):
        user.client.delete(*entry)
    assert user.api.request("DELETE", f"/api/v1/namespaces/{entry[2]}/configmaps").status == 403
    for client in (user.client, pool.client):
        with pytest.raises(ForbiddenError, match="only the operator"):
            client.patch(*entry, MergePatch({"data": {"annotations": "{}"}}))
        with pytest.raises(ForbiddenError, match="only the operator"):
            client.create_json(ConfigMap, {"metadata": {"name": f"{entry[1]}-2"}}, entry[2])

    with operator_stopped(cluster):
        kubectl(cluster, admin, "create", slot)
        for command in ("on", "auto"):
            assert "may have to restore the mode off" in cluster.command(user, command, slot.name)
        marker = {names.ANNOTATION_SAVED: marker_for(reread(pool, slot), {})}
        with pytest.raises(ForbiddenError):
            user.client.patch(Node, slot.name, slot.namespace, MergePatch({"metadata": {"annotations": marker}}))
        claim = {"slotRef": {"name": slot.name}, "request": {"call": "Manual", "group": "pool"}}
        claim = user.client.create_json(NodeClaim, {"metadata": {"name": "guarded"}, "spec": claim}, slot.namespace)
    pool.until("the claim has ended", lambda: gitops.is_gone(pool.client, claim) or not reread(pool, claim).active)
    assert (current_mode(reread(pool, slot), pool.now())[0], cluster.commands(slot.name)) == (Mode.OFF, [])

    pool.client.delete(*entry)


def test_namespace_controller_can_delete_the_saved_settings_with_the_operators_namespace(cluster):
    namespace, name = "uninstalled", f"{NAME_PREFIX}pool.lab.pool"
    config_maps, admin = f"/api/v1/namespaces/{namespace}/configmaps", cluster.plane.client
    admin.create("/api/v1/namespaces", {"metadata": {"name": namespace}})
    # The finalizer keeps the simulated namespace controller from finishing.
    admin.create(config_maps, {"metadata": {"name": name, "finalizers": ["example.com/test"]}})
    policy = replace(saved_settings_policy(InstallNamespaces(manager=namespace)), name=namespace)
    cluster.apply_objects(policy.manifests())
    controller = cluster.actor("namespaces", "system:controller:namespace-controller", namespace=namespace).api
    assert controller.request("DELETE", config_maps).status == 403
    admin.delete(f"/api/v1/namespaces/{namespace}")
    cluster.plane.eventually(lambda: controller.request("DELETE", config_maps).status == 200, "the deletion is allowed")
    admin.patch(f"{config_maps}/{name}", {"metadata": {"finalizers": None}})
