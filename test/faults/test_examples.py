"""Takes each use case in examples/ through a power cycle. Power Jobs and containers are simulated."""

from dataclasses import replace
from pathlib import Path

import pytest
import yaml
from virtual.cluster import VirtualCluster, run_sync
from virtual.ups import BATTERY, MAINS

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.v2alpha1 import Node, NodeReclaim
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.init.standalone import describe_shares
from homelab_autoscaler.cli.power_test import PowerCycleRunner
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.pod_policy import PodPolicy
from homelab_simulation.machines.spec import Behaviour, MachineSpec
from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.apimachinery.types import ResourceInfo
from kube_sandbox.client import MERGE_PATCH
from kube_sandbox.kubelet.node_agent import NodeSpec
from kube_sandbox.kubelet.runtime import RUN_SECONDS

pytestmark = pytest.mark.faults

EXAMPLES = Path(__file__).parents[2] / "examples"


@pytest.fixture
def cluster():
    with VirtualCluster() as running:
        running.create_namespace(POOLS_NAMESPACE)
        policy = PodPolicy(allow_wake_on_lan=True)
        running.assembly = replace(running.assembly, namespace=POOLS_NAMESPACE, pod_policy=policy)
        running.start()
        yield running


def read(file):
    return list(yaml.safe_load_all((EXAMPLES / file).read_text()))


def create(cluster, *bodies):
    for body in bodies:
        group, _, version = body["apiVersion"].rpartition("/")
        resource = ResourceInfo(group, version, body["kind"], f"{body['kind'].lower()}s")
        path = resources.path(resource, objects.namespace(body))
        run_sync(cluster.plane.server.local().create(path, body, fieldValidation="Strict"))


def add_running_machine(cluster, slot):
    name = objects.name(slot)
    node = NodeSpec(slot["spec"]["kubernetesNodeName"])
    node.capacity.update(slot["spec"].get("nodeCapacity", {}))
    spec = MachineSpec(name, node, Behaviour(boot_seconds=20, stop_seconds=5), initially_on=True)
    cluster.call_in_loop(lambda: cluster.room.fleet.add(spec))
    for command in ("on", "off"):
        cluster.set_power_script(command, name)


def add_nas(cluster):
    """Add the example's NAS, which is off, and a node for its clients."""
    _, slot = read("nas/pool.yaml")
    spec = MachineSpec("nas", NodeSpec("nas"), Behaviour(boot_seconds=20, stop_seconds=5, join_refused=True))
    cluster.call_in_loop(lambda: cluster.room.fleet.add(spec))
    for command in ("on", "off"):
        cluster.set_power_script(command, "nas")
    cluster.prober.addresses["nas"] = slot["spec"]["probe"]["tcpSocket"]["host"]
    add_running_machine(cluster, {"metadata": {"name": "worker"}, "spec": {"kubernetesNodeName": "worker"}})


def apply_pool(cluster, example):
    """Apply the pool while its machines are running, and check that they stay on at first."""
    bodies = read(f"{example}/pool.yaml")
    for body in bodies:
        if body["kind"] == "Node":
            add_running_machine(cluster, body)
    cluster.run(30)
    create(cluster, *bodies)
    cluster.run(100)
    assert not any(ledger(cluster).values())


def start_job(cluster, job, seconds):
    job["spec"]["template"]["metadata"] = {"annotations": {RUN_SECONDS: str(seconds)}}
    create(cluster, job)


def start_daemon_set(cluster, name, *tolerations):
    labels, pod = {"app": name}, {"containers": [{"name": "c", "image": name}], "tolerations": list(tolerations)}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    metadata = {"name": name, "namespace": "kube-system"}
    create(cluster, {"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": metadata, "spec": spec})


def daemons_on(cluster, node):
    pods = cluster.client.list(Pod, "kube-system", field_selector=f"spec.nodeName={node}").items
    return {pod.metadata.labels["app"] for pod in pods}


def ledger(cluster):
    return {machine.name: cluster.commands(machine.name) for machine in cluster.room.fleet}


def wait_for_pods(cluster, namespace, *phases):
    def current():
        return tuple(pod.status.phase for pod in cluster.client.list(Pod, namespace).items)

    cluster.until(f"pods are {phases}", lambda: current() == phases, within=900, step=10)


def wait_for_power(cluster, state, *machines):
    cluster.until(state, lambda: all(cluster.power(name) == state for name in machines), within=900, step=10)


def test_ollama_machine_is_on_until_the_deployment_is_scaled_to_zero(cluster):
    apply_pool(cluster, "ollama")
    wait_for_power(cluster, "off", "ollama-1")

    namespace, claim, *application = read("ollama/ollama.yaml")
    claim["spec"]["volumeName"] = "nas"  # the sandbox has no provisioner
    volume = {"capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce"], "nfs": {"server": "nas", "path": "/"}}
    create(cluster, {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "nas"}, "spec": volume})
    create(cluster, namespace, claim, *application)
    wait_for_pods(cluster, "ollama", "Running")
    start_daemon_set(cluster, "longhorn-csi-plugin")  # mounts the models, and has no toleration by default
    cluster.run(5)
    assert daemons_on(cluster, "ollama-1") == {"longhorn-csi-plugin"}

    _, scaler = read("ollama/keda.yaml")
    target = f"/apis/apps/v1/namespaces/ollama/deployments/{scaler['spec']['scaleTargetRef']['name']}"
    scaled_down = {"spec": {"replicas": scaler["spec"]["minReplicaCount"]}}
    run_sync(cluster.plane.server.local().patch(target, scaled_down, MERGE_PATCH))
    wait_for_power(cluster, "off", "ollama-1")
    assert ledger(cluster) == {"ollama-1": ["off", "on", "off"]}


def test_one_runner_wakes_one_machine_and_three_builds_wake_both(cluster):
    apply_pool(cluster, "ci-runners")
    wait_for_power(cluster, "off", "ci-1", "ci-2")

    (values,) = read("ci-runners/runner-values.yaml")
    metadata = {"name": "runner", "namespace": "default"}
    create(cluster, {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, **values["template"]})
    wait_for_pods(cluster, "default", "Running")
    assert sorted(ledger(cluster).values()) == [["off"], ["off", "on"]]
    cluster.client.delete(Pod, "runner", "default")

    start_job(cluster, *read("ci-runners/job.yaml"), seconds=60)
    wait_for_pods(cluster, "default", *["Succeeded"] * 3)
    wait_for_power(cluster, "off", "ci-1", "ci-2")
    assert ledger(cluster) == {"ci-1": ["off", "on", "off"], "ci-2": ["off", "on", "off"]}


def test_backup_that_outlasts_the_idle_timeout_finishes_before_the_power_off(cluster):
    apply_pool(cluster, "backup")
    *storage, cron_job = read("backup/backup.yaml")
    create(cluster, *storage, cron_job)
    wait_for_power(cluster, "off", "backup-1")

    # The sandbox has no CronJob controller.
    start_job(cluster, cron_job | {"kind": "Job"} | cron_job["spec"]["jobTemplate"], seconds=420)
    wait_for_pods(cluster, "backup", "Succeeded")
    wait_for_power(cluster, "off", "backup-1")
    assert ledger(cluster) == {"backup-1": ["off", "on", "off"]}


def test_nas_wakes_for_its_nfs_volume_and_stays_on_during_a_copy(cluster):
    group, slot = read("nas/pool.yaml")
    (cron_job,) = read("nas/backup.yaml")
    cron_job["metadata"]["namespace"] = "default"
    add_nas(cluster)
    pod = cron_job["spec"]["jobTemplate"]["spec"]["template"]["spec"]
    pod["volumes"][0] = {"name": "data", "nfs": {"server": "other.lan", "path": "/"}}
    create(cluster, group, slot, cron_job)
    shares = "\n".join(describe_shares(cluster.client, Node.from_json(slot), ""))
    assert "uses them:\n  nas.example.com: cronjob/default/nightly\n" in shares
    assert "keep it on:\n  other.lan: cronjob/default/nightly\nIf such a server is nas" in shares

    start_job(cluster, cron_job | {"kind": "Job"} | cron_job["spec"]["jobTemplate"], seconds=120)
    wait_for_power(cluster, "up", "nas")
    with pytest.raises(CommandError, match="mounts its share"):
        PowerCycleRunner(cluster.client, cluster.clock, cluster.settings, Node.from_json(slot)).run(confirmed=True)
    cluster.scripts.use["nas"].program = "sftp"
    wait_for_pods(cluster, "default", "Succeeded")
    cluster.run(800)
    assert cluster.commands("nas") == ["on"]
    cluster.scripts.use["nas"].program = ""
    wait_for_power(cluster, "off", "nas")


@pytest.mark.exhaustive
def test_media_server_wakes_the_nas_while_keda_runs_it(cluster):
    add_nas(cluster)
    create(cluster, *read("nas/pool.yaml"))
    claim, deployment, service = read("nas/apps/jellyfin.yaml")
    claim["spec"]["volumeName"], deployment["spec"]["replicas"] = "config", 0  # the sandbox has no provisioner
    volume = {"capacity": {"storage": "20Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/config"}}
    create(cluster, {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "config"}, "spec": volume})
    create(cluster, claim, deployment, service)
    route, scaler, ingress = read("nas/apps/jellyfin-keda.yaml")
    assert route["spec"]["target"] == {"service": objects.name(service), "port": service["spec"]["ports"][0]["port"]}
    assert route["spec"]["rules"][0]["hosts"] == [ingress["spec"]["rules"][0]["host"]]
    target = f"/apis/apps/v1/namespaces/default/deployments/{scaler['spec']['scaleTargetRef']['name']}"

    for field, power in (("maxReplicaCount", "up"), ("minReplicaCount", "off")):
        run_sync(cluster.plane.server.local().patch(target, {"spec": {"replicas": scaler["spec"][field]}}, MERGE_PATCH))
        wait_for_power(cluster, power, "nas")
        cluster.run(900)
        assert cluster.power("nas") == power
    assert cluster.commands("nas") == ["on", "off"]


def test_gaming_pc_wakes_for_a_job_and_is_never_powered_off_while_its_owner_has_it(cluster):
    cluster.create_namespace(names.AGENT_NAMESPACE)
    # The default tolerations in the chart of NVIDIA's device plugin
    start_daemon_set(cluster, "plugin", {"key": "nvidia.com/gpu", "operator": "Exists", "effect": "NoSchedule"})
    start_daemon_set(cluster, "discovery", {"key": "nvidia.com/gpu", "value": "present", "effect": "NoSchedule"})
    cluster.scripts.use["gaming-pc"].login = "alice is logged in"
    apply_pool(cluster, "gaming-pc")
    cluster.run(720)
    assert "alice is logged in" in cluster.condition(cluster.get(Node, "gaming-pc", POOLS_NAMESPACE), "Waiting").message
    assert ledger(cluster) == {"gaming-pc": []}
    cluster.press_power_button("gaming-pc")  # the first "off" in the ledger
    wait_for_power(cluster, "off", "gaming-pc")
    cluster.scripts.use["gaming-pc"].login = ""

    start_job(cluster, *read("gaming-pc/job.yaml"), seconds=300)
    wait_for_pods(cluster, "default", "Running")
    agent_request = {"metadata": {"annotations": {names.ANNOTATION_RECLAIM_REQUESTED: "true"}}}
    cluster.client.patch(CoreNode, "gaming-pc", None, MergePatch(agent_request))
    cluster.run(720)
    wait_for_pods(cluster, "default", "Pending")
    assert ledger(cluster) == {"gaming-pc": ["off", "on"]}

    cluster.client.delete(NodeReclaim, "gaming-pc", POOLS_NAMESPACE)
    wait_for_pods(cluster, "default", "Succeeded")
    assert daemons_on(cluster, "gaming-pc") == {"plugin", "discovery"}
    wait_for_power(cluster, "off", "gaming-pc")
    assert ledger(cluster) == {"gaming-pc": ["off", "on", "off"]}


def test_power_cut_powers_storage_off_last_and_on_first(cluster):
    apply_pool(cluster, "power-cut")

    cluster.ups.report(BATTERY)
    wait_for_power(cluster, "off", "compute-1")
    assert ledger(cluster) == {"compute-1": ["off"], "storage-1": []}
    wait_for_power(cluster, "off", "storage-1")

    cluster.ups.report(MAINS)
    wait_for_power(cluster, "up", "storage-1")
    assert cluster.power("compute-1") == "off"
    wait_for_power(cluster, "up", "compute-1")
    assert ledger(cluster) == {"compute-1": ["off", "on"], "storage-1": ["off", "on"]}
