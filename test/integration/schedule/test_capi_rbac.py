"""Test that the Cluster API component's role is sufficient and minimal for a machine's lifecycle."""

import pytest
from capi.backend_harness import MANAGER, CapiBackendHarness

from homelab_api.fivespot.v1beta1 import GROUP
from homelab_autoscaler.install.permissions import CLUSTER_API_PERMISSIONS
from homelab_autoscaler.install.roles import InstallNamespaces, cluster_api_roles, manager_roles
from kube_sandbox.apimachinery.types import ResourceInfo
from kube_sandbox.apiserver import ApiServerOptions

PROVIDERS = ("bootstrap.cluster.x-k8s.io", "infrastructure.cluster.x-k8s.io")


def grant(world):
    """Create the cluster-scoped RBAC objects of an installation."""
    for body in [*manager_roles(InstallNamespaces()), *cluster_api_roles(InstallNamespaces())]:
        namespaced = "namespace" in body["metadata"]
        if not namespaced:
            kind = body["kind"]
            resource = ResourceInfo("rbac.authorization.k8s.io", "v1", kind, f"{kind.lower()}s", namespaced=False)
            world.create(resource, body)


@pytest.mark.slow
def test_lifecycle_needs_exactly_the_cluster_api_permissions():
    decisions = []
    with CapiBackendHarness(server=ApiServerOptions(rbac=True)) as world:
        grant(world)
        world.plane.server.on_decision(lambda user, entry, allowed: decisions.append((user.name, entry, allowed)))
        world.define(nodeTaints=[{"key": "example.com/night", "effect": "NoSchedule"}])
        world.wait_until_ready()
        kinds = world.capi.kinds
        # Force-delete the Machine so that the operator must delete the leftover objects.
        for kind in (kinds.bootstrap, kinds.chassis):
            world.patch(kind, "web", {"metadata": {"ownerReferences": None}})
        world.patch(kinds.machine, "web", {"metadata": {"finalizers": None}})
        world.delete_object(kinds.machine)
        world.set_window(is_open=False)
        world.until("gone", lambda: not world.capi_objects)
        world.set_window(is_open=True)
        world.wait_until_ready()
        world.create_pod("work")
        world.run(5)
        world.delete()
        world.until("gone", lambda: world.read() is None)
    requests = [(entry, allowed) for user, entry, allowed in decisions if user == MANAGER.name and entry.resource]
    assert (
        sorted({f"{entry.verb} {entry.group}/{entry.full_resource}" for entry, allowed in requests if not allowed})
        == []
    )
    used = {(entry.verb, entry.group) for entry, _ in requests}
    permissions = [
        permission for permission in CLUSTER_API_PERMISSIONS if permission.group in {"cluster.x-k8s.io", *PROVIDERS}
    ]
    assert len(permissions) == 4
    assert {(verb, permission.group) for permission in permissions for verb in permission.verbs} - used == set()
    assert {entry.group for entry, _ in requests} >= {GROUP, "cluster.x-k8s.io", *PROVIDERS}
