"""A tenant who has the built-in `edit` role in a namespace of their own."""

import pytest
from installed.claims import create_claim

from homelab_api import names
from homelab_api.core import Lease, Pod, VolumeAttachment
from homelab_api.core.apps import Deployment
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.init.installation import Installation
from homelab_autoscaler.doctor.state import DoctorTarget, read_doctor_state
from homelab_autoscaler.install.permissions import LEADER_LEASE
from homelab_autoscaler.install.roles import AUTOSCALER
from homelab_autoscaler.lifecycle.other_controllers import OTHER_CONTROLLERS
from homelab_autoscaler.runtime import ForbiddenError, MergePatch, SystemClock

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]

TOLERATE_ALL = [{"operator": "Exists"}]
# The garbage collector ignores an owner of an unknown kind.
FAKE_DAEMON_SET = {"apiVersion": "example.com/v1", "kind": "DaemonSet", "name": "d", "uid": "d", "controller": True}


def start_machine(cluster, pool, name, group="pool"):
    slot = cluster.add_machine(pool, name)
    pool.client.patch(Node, slot, pool.namespace, MergePatch({"metadata": {"labels": {names.LABEL_GROUP: group}}}))
    claim = create_claim(pool.client, name, slot, group=group)
    pool.until("the claim is ready", lambda: pool.phase(claim) == "ready")
    return slot, f"node-{slot}"


def run_hostile_pods(cluster, tenant, slot):
    """Run pods that resist their removal in various ways, and return their URL paths."""
    node = f"node-{slot}"
    like_a_job = {names.LABEL_NODE: slot, names.LABEL_JOB_TYPE: "shutdown", names.LABEL_LEADER: "true"}
    pods = {
        "fake-daemon": ({"ownerReferences": [FAKE_DAEMON_SET]}, {}),
        "finalizer": ({"finalizers": ["example.com/forever"]}, {}),
        "long-grace": ({}, {"terminationGracePeriodSeconds": 9_000_000_000}),
        "overflowing-grace": ({}, {"terminationGracePeriodSeconds": 2**63 - 1}),
        "like-a-job": ({"labels": like_a_job, "annotations": {names.ANNOTATION_SAFE_TO_EVICT: "false"}}, {}),
    }
    paths = [
        cluster.run_pod(tenant, node, name, metadata, tolerations=TOLERATE_ALL, **spec)
        for name, (metadata, spec) in pods.items()
    ]
    cluster.forbid_evictions(tenant)
    return paths


def attach_volume_and_name_invalid_claims(cluster, tenant, node):
    """Attach a volume, so that the operator looks up the PersistentVolumeClaims of a pod that no drain removes."""
    spec = {"attacher": "csi.example", "nodeName": node, "source": {"persistentVolumeName": node}}
    cluster.client.create_json(VolumeAttachment, {"metadata": {"name": node}, "spec": spec}, None)
    claim_names = ["..", "x" * 100_000]
    volumes = [{"name": f"v{i}", "persistentVolumeClaim": {"claimName": name}} for i, name in enumerate(claim_names)]
    metadata = {"name": "volumes", "annotations": {names.ANNOTATION_MIRROR_POD: "fake"}}
    spec = {"nodeName": node, "containers": [{"name": "c", "image": "c"}], "volumes": volumes}
    pod = {"metadata": metadata, "spec": {**spec, "tolerations": TOLERATE_ALL}}
    tenant.api.create(f"/api/v1/namespaces/{tenant.name}/pods", pod)


@pytest.mark.usefixtures("operator")
def test_reclaim_stops_every_pod_of_a_hostile_tenant(cluster, pool):
    slot, _ = start_machine(cluster, pool, "tenant-desk")
    tenant = cluster.tenant("reclaimed-tenant")
    paths = run_hostile_pods(cluster, tenant, slot)
    pool.reclaim(slot)

    def is_stopped(path):
        response = tenant.api.request("GET", path)
        return response.status == 404 or response.json()["status"]["phase"] != "Running"

    pool.until("no pod is running", lambda: all(map(is_stopped, paths)))
    assert cluster.commands(slot) == ["on"]
    with pytest.raises(ForbiddenError):
        tenant.client.delete(NodeReclaim, slot, pool.namespace)


@pytest.mark.slow
@pytest.mark.usefixtures("operator")
def test_tenant_cannot_keep_a_machine_on_if_its_pool_forces_the_drain(cluster, pool):
    group = {"metadata": {"name": "forcing"}, "spec": {"drain": {"timeout": "1s", "onTimeout": "Force"}}}
    pool.client.create_json(Group, group, pool.namespace)
    slot, node = start_machine(cluster, pool, "tenant-rack", group="forcing")
    tenant = cluster.tenant("drained-tenant")
    run_hostile_pods(cluster, tenant, slot)
    attach_volume_and_name_invalid_claims(cluster, tenant, node)
    pool.client.delete(NodeClaim, "tenant-rack", pool.namespace)
    pool.until("the machine is powered off", lambda: cluster.commands(slot) == ["on", "off"])
    cluster.client.delete(VolumeAttachment, node)


def test_only_a_controller_of_all_namespaces_can_pause_the_operator_with_a_lease(cluster):
    tenant = cluster.tenant("lease-tenant")
    for other in OTHER_CONTROLLERS:
        lease = {"metadata": {"name": other.lease}, "spec": {"holderIdentity": "tenant"}}
        with pytest.raises(ForbiddenError, match=f"pauses all {other.objects}"):
            tenant.client.create_json(Lease, lease, tenant.name)
        cluster.client.create_json(Lease, lease, tenant.name, dry_run=True)
    tenant.client.create_json(Lease, {"metadata": {"name": "other"}}, tenant.name)


@pytest.mark.usefixtures("operator")
def test_init_and_doctor_ignore_a_tenant_who_imitates_the_operator(cluster, pool):
    tenant = cluster.tenant("a-tenant")
    held = {"holderIdentity": "tenant", "leaseDurationSeconds": 15, "renewTime": "2999-01-01T00:00:00.000000Z"}
    tenant.client.create_json(Lease, {"metadata": {"name": LEADER_LEASE}, "spec": held}, tenant.name)
    labels, spec = {names.LABEL_LEADER: "true"}, {"nodeName": "chosen", "containers": [{"name": "c", "image": "c"}]}
    template = {"metadata": {"name": "leader", "labels": labels}, "spec": spec}
    tenant.client.create_json(Pod, template, tenant.name)
    deployment = {"replicas": 0, "selector": {"matchLabels": labels}, "template": template}
    tenant.client.create_json(Deployment, {"metadata": {"name": AUTOSCALER}, "spec": deployment}, tenant.name)

    installation = Installation(Cluster(cluster.client, SystemClock(), pool.namespace), timeout=1)
    state = read_doctor_state(cluster.client, SystemClock(), DoctorTarget((pool.namespace,)))

    assert installation.operator_namespace == names.DEFAULT_NAMESPACE
    assert "chosen" not in installation.operator_nodes
    assert [lease.namespace for lease in state.leader_leases] == [names.DEFAULT_NAMESPACE]
    assert state.autoscaler is None
