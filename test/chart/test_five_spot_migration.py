"""Runs the commands of the guide for migrating from finos/5-spot, on a real API server."""

import json
import re

import pytest
from capi.backend_harness import capi_cluster_body
from doc_snippets import code_blocks
from harness.schedule import ALWAYS_CLOSED, ALWAYS_OPEN
from installed.cluster import OPERATOR_NAMESPACE, ROOT
from installed.helm import HelmCluster
from installed.schedule_versions import assert_both_versions_are_validated
from upstream import five_spot
from upstream.crds import upstream_crd

from homelab_api.core import CoreNode
from homelab_api.core.apps import Deployment
from homelab_api.fivespot.v1beta1 import ANNOTATION_MACHINE_UID, GROUP, SCHEDULE_PROVIDER_GROUP, ScheduledMachine
from homelab_api.meta import ResourceInfo
from homelab_api.spotschedules.v1alpha1 import TimeBasedSpotSchedule
from homelab_autoscaler.install.roles import MANAGER
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.schedule.backend.capi.discovery import model_for
from homelab_simulation.clusterapi import ClusterApi

pytestmark = [pytest.mark.chart, pytest.mark.timeout(500), pytest.mark.exhaustive]

STOP, DELETE_POLICY, ADOPT, INSTALL, _ = code_blocks("integrations/migrate-from-5-spot.md", "sh", nested=True)
KINDS = ClusterApi("v1beta2").kinds
CLUSTER, MACHINE, BOOTSTRAP, CHASSIS = (
    model_for(ResourceInfo(kind.group, kind.version, kind.kind, kind.plural))
    for kind in (KINDS.cluster, KINDS.machine, KINDS.bootstrap, KINDS.chassis)
)


def apply(world, *objects):
    world.kubectl("apply", "-f-", stdin="\n---\n".join(map(json.dumps, objects)))


def install_five_spot(world, version):
    """Install the CRDs, Deployments whose pods never start, and a policy that accepts only references."""

    def deployment(name):
        labels = {"app": name}
        pod = {"schedulerName": "none", "containers": [{"name": "main", "image": "previous"}]}
        spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
        metadata = {"name": name, "namespace": "5spot-system"}
        return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}

    def admission(kind, name, **spec):
        return {"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}

    machine_fields, provider_fields = five_spot.SPEC_FIELDS.values()
    if version == "v1alpha1":
        machine_fields = [*machine_fields, *(f"schedule.{name}" for name in (*ALWAYS_OPEN, *ALWAYS_CLOSED))]
    rule = {"apiGroups": [GROUP], "apiVersions": ["v1beta1"], "resources": ["scheduledmachines"], "operations": ["*"]}
    policy = "scheduledmachine-validation"
    apply(
        world,
        *({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}} for name in ("5spot-system", "lab")),
        *KINDS.definitions(),
        upstream_crd(GROUP, "ScheduledMachine", "scheduledmachines", version, machine_fields),
        upstream_crd(
            SCHEDULE_PROVIDER_GROUP, "TimeBasedSpotSchedule", "timebasedspotschedules", "v1alpha1", provider_fields
        ),
        *map(deployment, ("5spot-controller", "spot-schedule-time-based")),
        admission(
            "ValidatingAdmissionPolicy",
            policy,
            matchConstraints={"resourceRules": [rule]},
            validations=[{"expression": "has(object.spec.schedule.kind)"}],
        ),
        admission(
            "ValidatingAdmissionPolicyBinding", f"{policy}-binding", policyName=policy, validationActions=["Deny"]
        ),
    )
    world.kubectl("wait", "crd", "--all", "--for=condition=Established", "--timeout=80s")


def create(world, kind, body, status=None, namespace="lab"):
    created = world.client.create_json(kind, body, namespace)
    return world.client.patch_status(created, status) if status else created


def create_running_machine(world, owner):
    """Create the Machine `web` with its two objects and its node, as 5-Spot and Cluster API leave them."""
    metadata = {"name": "web", "labels": {f"{GROUP}/scheduled-machine": "web", "cluster.x-k8s.io/cluster-name": "home"}}

    def owned_by(obj):
        return {
            **metadata,
            "ownerReferences": [obj.owner_reference(controller=True, block_owner_deletion=True).to_json()],
        }

    bootstrap, chassis = (
        {"apiGroup": kind.group, "kind": kind.kind, "name": "web"} for kind in (KINDS.bootstrap, KINDS.chassis)
    )
    provider_id = {"providerID": "simulated://web"}
    spec = {"clusterName": "home", "bootstrap": {"configRef": bootstrap}, "infrastructureRef": chassis, **provider_id}
    machine = create(world, MACHINE, {"metadata": owned_by(owner), "spec": spec}, {"nodeRef": {"name": "web"}})
    for kind in (BOOTSTRAP, CHASSIS):
        create(world, kind, {"metadata": owned_by(machine)})
    record = json.dumps([{key: five_spot.TAINT[key] for key in ("key", "effect")}])
    node_metadata = {"name": "web", "annotations": {f"{GROUP}/applied-taints": record}}
    create(
        world,
        CoreNode,
        {"metadata": node_metadata, "spec": {**provider_id, "taints": [five_spot.TAINT]}},
        namespace=None,
    )


def create_objects(world, version):
    """Create a running machine, one outside its window and one that is disabled."""
    create(world, CLUSTER, capi_cluster_body(KINDS))
    create(world, TimeBasedSpotSchedule, five_spot.time_based_schedule(), five_spot.time_based_status())
    create(
        world,
        TimeBasedSpotSchedule,
        five_spot.time_based_schedule("never", enabled=False),
        five_spot.time_based_status(active=False),
    )
    is_inline = version == "v1alpha1"
    active = ALWAYS_OPEN if is_inline else five_spot.provider_reference()
    inactive = ALWAYS_CLOSED if is_inline else five_spot.provider_reference("never")
    kind = model_for(ResourceInfo(GROUP, version, "ScheduledMachine", "scheduledmachines"))

    def scheduled_machine(name, status, **spec):
        body = five_spot.scheduled_machine(name, kubeconfigSecretRef=None, **spec)
        metadata = {"name": name, "finalizers": [five_spot.FINALIZER]}
        return create(world, kind, {"metadata": metadata, "spec": body["spec"]}, status)

    create_running_machine(world, scheduled_machine("web", five_spot.active_status(), schedule=active))
    scheduled_machine("idle", {"phase": "Inactive"}, schedule=inactive)
    scheduled_machine("paused", {"phase": "Disabled"}, schedule=active, enabled=False)


def part_states(world):
    parts = [part for kind in (MACHINE, BOOTSTRAP, CHASSIS) for part in world.client.list(kind, "lab").items]
    return [(part.uid, part.deleting, part.spec) for part in parts]


def migration_findings(world):
    output = world.shell("homelab-autoscaler doctor --no-probe -o json || test $? = 1")
    return [entry for entry in json.loads(output) if entry["status"] == "FAIL" or entry["check"] == "Migration"]


@pytest.mark.parametrize("stored_version", ["v1beta1", "v1alpha1"])
def test_a_release_adopts_the_machines_of_five_spot(tmp_path, stored_version):
    with HelmCluster(tmp_path) as world:
        install_five_spot(world, stored_version)
        create_objects(world, stored_version)
        spec = world.client.get(MACHINE, "web", "lab").spec
        unrelated = create(world, MACHINE, {"metadata": {"name": "unrelated"}, "spec": spec}, namespace="default")
        parts = part_states(world)
        assert len(parts) == 3
        assert sum("5-Spot" in entry["message"] for entry in migration_findings(world)) == 2

        world.shell(f"{STOP}\n{DELETE_POLICY}\n{ADOPT}\n{INSTALL.strip()} --set replicaCount=0", ROOT)
        world.kubectl("wait", "crd", "--all", "--for=condition=Established", "--timeout=80s")
        world.create_prerequisites()
        world.route_webhook_to_manager()
        arguments = world.client.get(Deployment, MANAGER, OPERATOR_NAMESPACE).spec.template.spec.containers[0].args

        def phases():
            machines = world.client.list(ScheduledMachine, "lab").items
            reconciled = [
                machine for machine in machines if "KataIgnored" in [c.type for c in machine.status.conditions]
            ]
            return {machine.name: machine.status.phase for machine in reconciled}

        def wait(what, predicate):
            world.pool().until(what, predicate)

        with world.manager(*(flag for flag in arguments[1:] if "-address=" not in flag)):
            wait("all are reconciled", lambda: phases() == {"web": "Active", "idle": "Inactive", "paused": "Disabled"})
            assert_both_versions_are_validated(world, "lab")
            assert migration_findings(world) == []
            assert re.search(r"sm/web +home +Active", world.shell("homelab-autoscaler status"))
            web, machine = world.client.get(ScheduledMachine, "web", "lab"), world.client.get(MACHINE, "web", "lab")
            assert (web.status.ready, web.metadata.finalizers) == (True, [five_spot.FINALIZER])
            assert (machine.metadata.annotations[ANNOTATION_MACHINE_UID], machine.metadata.owner_references) == (
                web.uid,
                [],
            )
            assert not world.client.get(CoreNode, "web").spec.unschedulable
            assert part_states(world) == parts
            assert world.client.get(MACHINE, "unrelated", "default") == unrelated

            # The operator's token can create a Machine with a version, and can remove the adopted one.
            for name, enabled in (("web", False), ("paused", True)):
                world.client.patch(ScheduledMachine, name, "lab", MergePatch({"spec": {"enabled": enabled}}))
            wait(
                "one replaces the other",
                lambda: [m.name for m in world.client.list(MACHINE, "lab").items] == ["paused"],
            )
            server_version = json.loads(world.kubectl("get", "--raw=/version").stdout)["gitVersion"]
            assert world.client.get(MACHINE, "paused", "lab").spec["version"] == server_version
        assert "is forbidden: User" not in world.log()
