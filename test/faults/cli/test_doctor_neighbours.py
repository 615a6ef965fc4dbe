"""What `doctor` reports about Longhorn, the descheduler, DaemonSets and the servers that wake machines."""

import json
import shlex

import pytest
from virtual.cluster import NAMESPACE, VirtualCluster

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_api.core.config_map import ConfigMap
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.cli.commands.doctor import run_checks
from homelab_autoscaler.demand.pod_fit.pods import DaemonSetSummary
from homelab_autoscaler.doctor.neighbours import (
    CronJob,
    LonghornNode,
    LonghornReplica,
    Service,
    UntypedDeployment,
    read_neighbours,
)
from homelab_autoscaler.doctor.state import CrdWithSchemas, DoctorState, DoctorTarget, read_doctor_state
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

LABELS = {"app": "a"}
POD = {"containers": [{"name": "c", "image": "c"}]}
TAINT = {"key": "dedicated", "value": "games", "effect": "NoSchedule"}
SSH = {"host": "192.0.2.8", "user": "u", "secretName": "s", "hostKey": "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5"}
WAKE_ON_LAN = {"wakeOnLan": {"mac": "52:54:00:00:02:41"}}
ON_DEMAND = {"wakeOnDemand": {}}


@pytest.fixture
def cluster():
    with VirtualCluster() as running:
        running.create_namespace("apps")
        yield running


def create(cluster, kind, name, **body):
    namespace = "apps" if kind.resource.namespaced else None
    cluster.client.create_json(kind, {"metadata": {"name": name, "labels": LABELS}, **body}, namespace)


def workload(**pod):
    return {"selector": {"matchLabels": LABELS}, "template": {"metadata": {"labels": LABELS}, "spec": POD | pod}}


def diagnose(cluster, check, pool=None, **slot):
    """Return a check's findings for a pool with the machine "m", whose node is "nas". The node "small" stays on."""
    metadata = {"name": "m", "namespace": NAMESPACE, "labels": {names.LABEL_GROUP: "pool"}}
    nodes = tuple(
        CoreNode.from_json(
            {"metadata": {"name": name}, "status": {"addresses": [{"type": "InternalIP", "address": ip}]}}
        )
        for name, ip in {"nas": "fd00::7", "small": "192.0.2.1"}.items()
    )
    state = DoctorState(
        DoctorTarget((NAMESPACE,), "apps"),
        (Group.from_json({"metadata": metadata | {"name": "pool"}, "spec": pool or {}}),),
        (Node.from_json({"metadata": metadata, "spec": {"kubernetesNodeName": "nas", **slot}}),),
        nodes=nodes,
        neighbours=read_neighbours(cluster.client),
    )
    return [finding for finding in run_checks(state) if finding.check == check]


def outcomes(findings):
    return " ".join(finding.status for finding in findings)


def install_longhorn(cluster):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    versions = [{"name": "v1beta2", "served": True, "storage": True, "schema": schema}]
    for kind, plural in (("Node", "nodes"), ("Replica", "replicas")):
        spec = {"group": "longhorn.io", "scope": "Namespaced", "names": {"kind": kind, "plural": plural}}
        create(cluster, CrdWithSchemas, f"{plural}.longhorn.io", spec=spec | {"versions": versions})


def install_descheduler(cluster, policy, kind=CronJob, args=(), **spec):
    pod = {
        "containers": [{"name": "c", "image": "descheduler:v0.36.0", "args": list(args)}],
        "volumes": [{"name": f"v{len(name)}", "configMap": {"name": name}} for name in ("..", "gone", "policy")],
    }
    job = {"spec": {"template": {"spec": pod | {"restartPolicy": "Never"}}}}
    spec |= {"schedule": "*/2 * * * *", "jobTemplate": job} if kind is CronJob else workload(**pod)
    create(cluster, kind, "balance", spec=spec)
    create(cluster, ConfigMap, "policy", data={"policy.yaml": policy})


def policy_with(plugin="RemoveDuplicates", point="balance", **args):
    configs = [{"name": "LowNodeUtilization"}, {"name": plugin, "args": args}]
    profile = {"name": "default", "pluginConfig": configs, "plugins": {point: {"enabled": [plugin]}}}
    return f"kind: DeschedulerPolicy\nprofiles: {json.dumps([profile])}\n"


@pytest.mark.slow
def test_longhorn_warnings_end_after_the_fix(cluster):
    def findings():
        state = read_doctor_state(cluster.client, cluster.clock, DoctorTarget((NAMESPACE,)))
        return [finding for finding in run_checks(state) if finding.check == "Longhorn"]

    cluster.add_machine()
    install_longhorn(cluster)
    for node in ("node-m", "small"):
        create(cluster, LonghornNode, node, spec={"allowScheduling": True, "disks": {"a": {"allowScheduling": True}}})
        create(cluster, LonghornReplica, node, spec={"nodeID": node, "volumeName": f"pvc-{node}"})

    replicas, scheduling = findings()
    assert replicas.message.endswith(": pvc-node-m.")
    command = scheduling.fix.split("`")[1]
    assert command in replicas.fix
    _, _, namespace, _, _, name, *_, patch = shlex.split(command)
    cluster.client.patch(LonghornNode, name, namespace, MergePatch(json.loads(patch)))
    assert findings() == [replicas]
    cluster.client.delete(LonghornReplica, name, namespace)
    assert outcomes(findings()) == "PASS"


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ({"allowScheduling": True, "disks": 7, "nodeID": "nas", "volumeName": {}}, "WARN WARN"),
        ({"allowScheduling": True, "disks": {"a": {"allowScheduling": False}, "b": 7}}, "PASS"),
        ({"allowScheduling": {}, "nodeID": [[7]]}, "PASS"),
        ("text", "PASS"),
        (None, "PASS"),
    ],
)
def test_readable_fields_of_malformed_longhorn_objects_are_used(cluster, spec, expected):
    install_longhorn(cluster)
    for kind in (LonghornNode, LonghornReplica):
        create(cluster, kind, "nas", spec=spec)
    assert outcomes(diagnose(cluster, "Longhorn")) == expected


@pytest.mark.matrix
@pytest.mark.parametrize("reply", [(403, b"{}"), (500, b"{}"), (503, b""), (200, b"<html>")])
@pytest.mark.parametrize(
    ("check", "plural"),
    [
        ("Longhorn", "replicas"),
        ("Descheduler", "cronjobs"),
        ("Descheduler", "configmaps"),
        ("DaemonSets", "daemonsets"),
        ("UPS", "services"),
    ],
)
def test_unreadable_neighbour_is_skipped(cluster, check, plural, reply):
    install_descheduler(cluster, policy_with())
    cluster.client.transport.interceptor = lambda _, target: reply if f"/{plural}" in target else None
    findings = diagnose(cluster, check, ON_DEMAND | ups("ups.lan"), nodeTaints=[TAINT])
    assert {finding.status for finding in findings} == {"SKIP"}
    assert findings[0].message.startswith("Cannot ")


@pytest.mark.parametrize("kind", [CronJob, UntypedDeployment])
def test_descheduler_warning_ends_after_the_fix(cluster, kind):
    install_descheduler(cluster, policy_with(), kind)
    assert diagnose(cluster, "Descheduler", {"wakeOnDemand": {"preferNoSchedule": False}}) == []
    (finding,) = diagnose(cluster, "Descheduler", ON_DEMAND)
    assert (finding.status, finding.subject) == ("WARN", "apps/balance")
    fixed = {"policy.yaml": policy_with() + finding.fix.split("`")[1]}
    cluster.client.patch(ConfigMap, "policy", "apps", MergePatch({"data": fixed}))
    assert outcomes(diagnose(cluster, "Descheduler", ON_DEMAND)) == "PASS"


SPREAD = "RemovePodsViolatingTopologySpreadConstraint"
SOFT_TAINTS = {"plugin": "RemovePodsViolatingNodeTaints", "point": "deschedule", "includePreferNoSchedule": True}
DESCHEDULERS = {
    "utilization": (policy_with("LowNodeUtilization"), {}, "WARN"),
    "hard spread": (policy_with(SPREAD), {}, "PASS"),
    "soft spread": (policy_with(SPREAD, constraints=["ScheduleAnyway"]), {}, "WARN"),
    "soft taints": (policy_with(**SOFT_TAINTS), {}, "WARN"),
    "excluded taint": (policy_with(**SOFT_TAINTS, excludedTaints=[names.TAINT_ON_DEMAND]), {}, "PASS"),
    "other taint": (policy_with(**SOFT_TAINTS, includedTaints=["a"]), {}, "PASS"),
    "null selector": (policy_with() + "nodeSelector: null", {}, "WARN"),
    "wide selector": (policy_with() + "nodeSelector: kubernetes.io/os=linux,a!=b", {}, "WARN"),
    "narrow selector": (policy_with() + f"nodeSelector: a!=b, {names.LABEL_GROUP} notin (a, pool)", {}, "PASS"),
    "suspended": (policy_with(), {"suspend": True}, ""),
    "scaled down": (policy_with(), {"kind": UntypedDeployment, "replicas": 0}, ""),
    "dry run": (policy_with(), {"args": ["--dry-run"]}, ""),
    "not YAML": ("a: [", {}, "SKIP"),
    "other shape": ("profiles: [7, [a]]", {}, "SKIP"),
}


@pytest.mark.matrix
@pytest.mark.parametrize(("policy", "options", "expected"), DESCHEDULERS.values(), ids=DESCHEDULERS)
def test_descheduler_is_reported_only_if_it_conflicts_with_the_taint(cluster, policy, options, expected):
    install_descheduler(cluster, policy, **options)
    assert outcomes(diagnose(cluster, "Descheduler", ON_DEMAND)) == expected


def test_daemon_set_is_named_if_only_a_taint_excludes_it(cluster):
    for name, pod in {
        "gpu": {"tolerations": [{"key": "nvidia.com/gpu", "operator": "Exists"}]},
        "pinned": {"nodeSelector": {names.LABEL_GROUP: "pool"}},
        "network": {"tolerations": [{"operator": "Exists"}]},
        "tolerant": {"tolerations": [TAINT]},
        "windows": {"nodeSelector": {names.LABEL_OS: "windows"}},
    }.items():
        create(cluster, DaemonSetSummary, name, spec=workload(**pod))

    (finding,) = diagnose(cluster, "DaemonSets", {"nodeTaints": [TAINT]})
    assert finding.message == "The taint dedicated=games:NoSchedule excludes these DaemonSets: apps/gpu, apps/pinned."
    assert diagnose(cluster, "DaemonSets", nodeTaints=[TAINT]) == [finding]
    assert diagnose(cluster, "DaemonSets", nodeTaints=[TAINT | {"effect": "PreferNoSchedule"}]) == []


def ups(address):
    return {"ups": {"nut": {"address": address, "name": "rack"}}}


def install_server(cluster, *pods):
    spec = {"type": "NodePort", "externalIPs": ["192.0.2.99"], "ports": [{"port": 3493, "nodePort": 30493}]}
    create(cluster, Service, "server", spec=spec | {"selector": LABELS})
    create(cluster, Service, "alias", spec={"type": "ExternalName", "externalName": "nas.lan"})
    for index, pod in enumerate(pods):
        create(cluster, Pod, f"server-{index}", spec=POD | pod)
    return cluster.get(Service, "server", "apps").spec["clusterIP"]


def test_nut_server_on_a_machine_is_found_by_each_of_its_addresses(cluster):
    def warns(address):
        power = {"startup": WAKE_ON_LAN, "shutdown": {"ssh": SSH}}
        return outcomes(diagnose(cluster, "UPS", ups(address), power=power)) == "WARN"

    machine = ["nas", "NAS.lan:3493", "[fd00:0::7]:3493", "192.0.2.8", "alias.apps"]
    service = ["server", "server.apps", "a.server.apps.svc.cluster.local", "192.0.2.99", "192.0.2.1:30493"]
    service.append(install_server(cluster, {"nodeName": "nas"}))
    others = ["small", "192.0.2.1", "192.0.2.99:80", "server.other.svc", "nas2.lan", "nas:99999"]
    assert list(filter(warns, machine + service + others)) == machine + service


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("pods", "warns"),
    [
        ([{"nodeSelector": {names.LABEL_HOSTNAME: "nas"}}], True),
        ([{}], False),
        ([{"nodeName": "nas"}, {"nodeName": "small"}], False),
        ([], False),
    ],
)
def test_nut_service_is_reported_only_if_it_needs_a_machine(cluster, pods, warns):
    install_server(cluster, *pods)
    assert ("WARN" in outcomes(diagnose(cluster, "UPS", ups("server.apps")))) is warns


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("startup", "warns"),
    [
        ({"mqtt": {"broker": "mqtt://server.apps"}}, True),
        ({"plug": {"kind": "homeassistant", "address": "http://[fd00::7]:8123"}}, True),
        ({"ssh": SSH | {"host": "fd00::7", "otherHost": True}}, True),
        ({"ssh": SSH | {"otherHost": True}}, False),
        ({"plug": {"kind": "shelly", "address": "http://nas.plugs.lan"}}, False),
        ({"amt": {"address": "https://nas:16993"}}, False),
    ],
)
def test_power_server_is_reported_only_if_it_runs_on_a_machine(cluster, startup, warns):
    install_server(cluster, {"nodeName": "nas"})
    power = {"startup": startup, "shutdown": {"ssh": SSH | {"otherHost": True}}}
    assert ("WARN" in outcomes(diagnose(cluster, "PowerControl", power=power))) is warns
