"""What `explain pod/NAME` prints while the operator runs, on virtual time."""

import json
from dataclasses import replace

import pytest
from dra_objects import uses
from fit_builders import anti_affinity

from homelab_api import names
from homelab_api.core import Pod
from homelab_api.v2alpha1 import Group
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.pods import pending_pod_references
from homelab_autoscaler.demand.pod_fit.device_summaries import SliceSummary
from homelab_autoscaler.demand.trigger import Trigger
from homelab_autoscaler.runtime import ForbiddenError
from homelab_autoscaler.slot.freeze import Freeze

pytestmark = pytest.mark.faults

CAPACITY = {"nodeCapacity": {"cpu": "4", "memory": "8Gi"}}
LARGE = {"containers": [{"name": "c", "image": "app", "resources": {"requests": {"cpu": "3"}}}]}


@pytest.fixture(autouse=True)
def _pool(cluster):
    cluster.apply_group(wakeOnDemand={})
    cluster.add_machine(slot=CAPACITY, boot_seconds=10)
    cluster.create_namespace("media")


def create_pod(cluster, name="app", namespace="media", annotations=None, **spec):
    body = {"metadata": {"name": name, "annotations": annotations or {}}, "spec": LARGE | spec}
    cluster.client.create_json(Pod, body, namespace)
    cluster.run(3)


def test_pod_is_followed_from_the_wake_until_it_runs(cluster, cli):
    cluster.add_machine("small", slot={"nodeCapacity": {"cpu": "1", "memory": "8Gi"}})
    create_pod(cluster)
    output = cli("explain", "pod/app")
    assert "Pod media/app: it waits for machine m." in output
    assert "small has too little free cpu. Lower the requests" in output
    assert "m is Starting: requested by pod media/app" in cli("explain", "m")
    assert "requested by pod media/app" in cli("status")
    cluster.run(40)
    explanation = json.loads(cli("explain", "pod/app", "-o", "json"))
    assert "already scheduled on node node-m" in explanation["summary"]
    assert explanation["actions"][0]["command"] == "homelab-autoscaler explain m"


@pytest.mark.slow
def test_machine_that_anti_affinity_excludes_has_a_reason_and_a_fix(cluster, cli):
    for name in ("first", "second"):
        body = {"metadata": {"name": name, "labels": {"app": "web"}}, "spec": LARGE | anti_affinity()}
        cluster.client.create_json(Pod, body, "media")
    cluster.run(3)
    assert "m is excluded by pod anti-affinity on kubernetes.io/hostname. Add a" in cli("explain", "pod/second")


@pytest.mark.slow
@pytest.mark.matrix(short=2)
@pytest.mark.parametrize(
    ("pool", "pod", "reason", "fix"),
    [
        ({}, {"nodeSelector": {"disk": "ssd"}}, "node selector", "nodeLabels"),
        ({"maxSize": 0}, {}, "maxSize", "Raise spec.maxSize"),
        ({"nodeTaints": [{"key": "gpu", "effect": "NoSchedule"}]}, {}, "taint gpu", "toleration"),
        ({"wakeOnDemand": {"pods": "Pinned"}}, {}, "tied to it", "kubernetes.io/hostname"),
        ({}, {"annotations": {names.ANNOTATION_WAKE_SLOT: "x"}}, "annotation", names.ANNOTATION_WAKE_SLOT),
        (
            {},
            {"containers": [{"name": "c", "image": "a", "resources": {"limits": {"a.io/b": "1"}}}]},
            "no a.io/b",
            "nodeCapacity",
        ),
    ],
)
def test_machine_that_is_not_woken_has_a_reason_and_a_fix(cluster, cli, pool, pod, reason, fix):
    cluster.apply_group(**pool)
    create_pod(cluster, **pod)
    (machine,) = json.loads(cli("explain", "pod/app", "-o", "json"))["machines"]
    assert cluster.claims() == []
    assert reason in machine["reason"]
    assert fix in machine["fix"]


def test_pod_that_bypasses_the_scheduler_gets_advice(cluster, cli):
    create_pod(cluster, nodeName="node-m")
    assert "A pod with spec.nodeName wakes no machine. Use a node selector" in cli("explain", "pod/app")


def test_frozen_pool_is_explained_and_the_pod_is_named(cluster, cli):
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: "2026-03-04T12:00:00Z"})
    create_pod(cluster)
    assert "m is in a frozen pool. Run `homelab-autoscaler unfreeze POOL`." in cli("explain", "pod/app")
    assert "No machine can take pending pod media/app." in cli("status")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("trigger", "expected"),
    [(Trigger(namespaces=("lab",)), 'namespace "media" may not'), (Trigger(priority_cutoff=5), "below the cutoff 5")],
)
def test_limits_of_the_running_operator_apply(cluster, cli, trigger, expected):
    cluster.assembly = replace(cluster.assembly, wake_trigger=trigger)
    cluster.restart()
    create_pod(cluster)
    assert expected in cli("explain", "pod/app")


def test_pod_is_found_and_completed_in_any_namespace(cluster, cli):
    gated = {"schedulingGates": [{"name": "example.org/wait"}]}
    create_pod(cluster, **gated)
    for arguments in (["pod/app", "-n", "media"], ["po/app", "-n", "lab"], ["pods/media/app", "-n", "default"]):
        assert "Pod media/app: it wakes no machine, because it has scheduling gates" in cli("explain", *arguments)
    create_pod(cluster, namespace="default", **gated)
    for arguments, error in (
        (["pod/ap"], 'pod "ap" not found. Did you mean "app"'),
        (["pod/app", "-n", "kube-system"], 'pod "app" not found in namespace kube-system'),
        (["pod/"], "Use pod/NAME or pod/NAMESPACE/NAME"),
        (["pod/app"], "several namespaces: default, media"),
    ):
        with pytest.raises(CommandError, match=error):
            cli("explain", *arguments)
    connection = Cluster(cluster.client, cluster.clock)
    assert set(pending_pod_references(connection, "pod/a")) == {"pod/app"}
    assert pending_pod_references(connection, "pod/media/") == ["pod/media/app"]


def test_pod_that_requests_a_device_is_not_compared_with_machines_if_the_user_may_not_list_devices(
    cluster, cli, monkeypatch
):
    list_objects = cluster.client.list

    def deny_slices(kind, *arguments, **options):
        if kind is SliceSummary:
            raise ForbiddenError("cannot list resourceslices", status=403)
        return list_objects(kind, *arguments, **options)

    monkeypatch.setattr(cluster.client, "list", deny_slices)
    create_pod(cluster)
    create_pod(cluster, "gpu", **uses("gpu"))
    create_pod(
        cluster, "extended", containers=[{"name": "c", "image": "c", "resources": {"limits": {"nvidia.com/gpu": "1"}}}]
    )
    assert "it waits for machine m" in cli("explain", "pod/app")
    for name in ("pod/gpu", "pod/extended"):
        assert "cannot be compared with the machines: cannot list resourceslices" in cli("explain", name)
