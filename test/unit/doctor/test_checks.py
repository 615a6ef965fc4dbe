"""Each doctor check reports its problems, and a healthy cluster has no findings."""

import base64
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest
from control_plane_taints import TAINTS_BY_DISTRIBUTION

from homelab_api import names
from homelab_api.core import CoreNode, Lease, Pod
from homelab_api.core.admission import ValidatingWebhookConfiguration
from homelab_api.core.apps import Deployment
from homelab_api.crd import definitions
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim, SlotPower
from homelab_api.v2alpha1.node import SlotStatus
from homelab_autoscaler.cli.commands.doctor import run_checks
from homelab_autoscaler.doctor.finding import CheckOutcome, DoctorCheck
from homelab_autoscaler.doctor.state import INVALID_TEST_FIELD, CrdWithSchemas, DoctorState, DoctorTarget
from homelab_autoscaler.install.permissions import WEB_ACCOUNT
from homelab_autoscaler.install.policies import default_policies
from homelab_autoscaler.install.policies.agent import agent_policies
from homelab_autoscaler.install.policies.operator_jobs import JOBS_POLICY
from homelab_autoscaler.install.policies.wake_on_lan import wake_on_lan_policies
from homelab_autoscaler.install.roles import InstallNamespaces
from homelab_autoscaler.lifecycle.jobs.command import meter_ids
from homelab_autoscaler.runtime import ApiError, ForbiddenError
from homelab_autoscaler.runtime.certs import create_ca
from homelab_autoscaler.slot.probe_record import ProbeOutcome, ProbeResult

ALL_POLICIES = [*default_policies(InstallNamespaces()), *wake_on_lan_policies(InstallNamespaces()), *agent_policies()]
NOW = datetime(2027, 3, 1, 12, tzinfo=UTC)
POD = {"image": "power"}


def timestamp(seconds=0):
    return (NOW + timedelta(seconds=seconds)).strftime("%Y-%m-%dT%H:%M:%S.000000Z")


def node(name, labels=(), *, ready="True", taints=()):
    conditions = [{"type": "Ready", "status": ready}]
    return CoreNode.from_json(
        {
            "metadata": {"name": name, "labels": dict(labels)},
            "spec": {"taints": list(taints)},
            "status": {"conditions": conditions},
        }
    )


def slot(name, node_name, conditions=(), **spec):
    return Node.from_json(
        {
            "metadata": {"name": name, "namespace": "pool", "uid": name, "labels": {names.LABEL_GROUP: "rack"}},
            "spec": {"kubernetesNodeName": node_name, "startupPodSpec": POD, "shutdownPodSpec": POD, **spec},
            "status": {"observedGeneration": 1, "conditions": list(conditions)},
        }
    )


def redfish_slot(*conditions, **more):
    """Return a slot that uses a Redfish power driver."""
    return with_power(
        slot("one", "w1", conditions), {"redfish": {"address": "http://bmc", "secretName": "bmc"}, **more}
    )


def with_power(made, power):
    return made.model_copy(update={"spec": made.spec.model_copy(update={"power": SlotPower.model_validate(power)})})


def condition(kind, status="True", message="said so"):
    return {"type": kind, "status": status, "reason": "R", "message": message, "lastTransitionTime": timestamp()}


def group(*conditions, **spec):
    metadata = {"name": "rack", "namespace": "pool"}
    status = {"conditions": list(conditions)}
    return Group.from_json({"metadata": metadata, "spec": {"nodeReadinessTaints": [], **spec}, "status": status})


def lease(name, renewed=0):
    spec = {"holderIdentity": f"{name}-holder", "leaseDurationSeconds": 15, "renewTime": timestamp(renewed)}
    return Lease.from_json({"metadata": {"name": name}, "spec": spec})


def webhook(bundle):
    encoded = base64.b64encode(bundle).decode()
    return ValidatingWebhookConfiguration.from_json(
        {"metadata": {"name": "h"}, "webhooks": [{"name": "w", "clientConfig": {"caBundle": encoded}}]}
    )


def deployment(*arguments):
    container = {"name": "ca", "command": ["./cluster-autoscaler", *arguments]}
    return Deployment.from_json(
        {"metadata": {"name": "ca"}, "spec": {"template": {"spec": {"containers": [container]}}}}
    )


@pytest.fixture(scope="module")
def bundle():
    return create_ca("doctor", NOW, timedelta(days=3650)).certificate


@pytest.fixture
def healthy(bundle):
    return DoctorState(
        target=DoctorTarget(("pool",), autoscaler=("kube-system", "ca")),
        groups=(group(),),
        slots=(redfish_slot(condition("Observed"), condition("NodeKept")),),
        nodes=(
            node("w1", {names.LABEL_GROUP: "rack", names.LABEL_RECLAIM_AGENT: "enabled"}),
            node("cp", {"node-role.kubernetes.io/control-plane": ""}),
        ),
        agent_pods=[
            Pod.from_json({"spec": {"nodeName": "w1"}, "status": {"conditions": [{"type": "Ready", "status": "True"}]}})
        ],
        at=NOW,
        crds={crd["metadata"]["name"]: CrdWithSchemas.from_json(crd) for crd in definitions()},
        webhook_errors={
            "pool": ForbiddenError("denied", status=403, details={"causes": [{"field": INVALID_TEST_FIELD}]})
        },
        enforced_policies=frozenset(policy.name for policy in ALL_POLICIES),
        policy_errors={"pool": ForbiddenError("policy homelab-autoscaler-slot-annotations denied it", status=403)},
        claims=(NodeClaim.from_json(CLAIM | {"status": {"readyAt": timestamp(-450), "jobName": "c-startup"}}),),
        probes=[(slot("one", "w1"), ProbeResult(ProbeOutcome.PASSED, "logged in"))],
        webhook=webhook(bundle),
        leader_leases=[lease("homelab-autoscaler", -5)],
        kubelet_leases={"w1": lease("w1", -3)},
        autoscaler=deployment("--cloud-provider=externalgrpc"),
    )


def findings(inputs, check):
    return [entry for entry in run_checks(inputs) if entry.check is check and entry.status is not CheckOutcome.PASS]


@pytest.mark.parametrize("distribution", TAINTS_BY_DISTRIBUTION)
def test_tainted_server_can_run_jobs(healthy, distribution):
    nodes = (healthy.nodes[0], node("server", taints=TAINTS_BY_DISTRIBUTION[distribution]))
    assert findings(replace(healthy, nodes=nodes), DoctorCheck.JOB_PLACEMENT) == []


def test_healthy_cluster_passes_every_check(healthy):
    results = run_checks(healthy)
    assert [entry for entry in results if entry.status is not CheckOutcome.PASS] == []
    assert {entry.check for entry in results} == set(DoctorCheck) - {
        DoctorCheck.FOLLOWING_APPS,
        DoctorCheck.LONGHORN,
        DoctorCheck.DAEMON_SETS,
        DoctorCheck.DESCHEDULER,
        DoctorCheck.PROBES,
        DoctorCheck.VOLUMES,
        DoctorCheck.DEPENDENCIES,
        DoctorCheck.ACTIVITY,
        DoctorCheck.TIMETABLE,
        DoctorCheck.MAC_ADDRESSES,
        DoctorCheck.MIGRATION,
        DoctorCheck.SCHEDULES,
        DoctorCheck.WORKLOAD_CLUSTERS,
        DoctorCheck.POWER_METERS,
        DoctorCheck.SCHEDULE_PROVIDERS,
        DoctorCheck.WAKE_ON_DEMAND,
        DoctorCheck.WAKE_ON_CONNECTION,
        DoctorCheck.UPS,
        DoctorCheck.MAINTENANCE,
    }, "MAC addresses are checked only on request, and optional features only if they are used"


def test_running_five_spot_controller_fails_the_migration_check(healthy):
    state = replace(healthy, five_spot_controller="the 5-Spot controller is still running")
    (finding,) = findings(state, DoctorCheck.MIGRATION)
    assert finding.status is CheckOutcome.FAIL
    assert "5spot-controller" in finding.fix


def test_meter_passes_only_if_it_was_verified_with_the_current_settings(healthy):
    def metered(watts):
        return with_power(slot("one", "w1"), {"startup": {"plug": {"address": "http://a", "idleBelowWatts": watts}}})

    def outcome(verified):
        status = SlotStatus.model_validate({"meters": verified and {"verified": sorted(meter_ids(verified))}})
        checked = metered(8).model_copy(update={"status": status})
        results = run_checks(replace(healthy, slots=(checked,)))
        return [entry.status for entry in results if entry.check is DoctorCheck.POWER_METERS]

    assert (outcome(None), outcome(metered(9)), outcome(metered(8))) == ([WARN], [WARN], [PASS])


def test_unresolved_schedule_provider_fails(healthy):
    answer = {"resolved": False, "reason": "ProviderNotFound", "message": "it does not exist"}
    body = {"metadata": {"name": "hours"}, "spec": {"schedule": {}}, "status": {"spotSchedule": answer}}
    state = replace(healthy, schedules=[ScheduledMachine.from_json(body)])
    (finding,) = findings(state, DoctorCheck.SCHEDULE_PROVIDERS)
    assert (finding.status, finding.subject) == (CheckOutcome.FAIL, "sm/hours")
    assert finding.message == "ProviderNotFound: it does not exist"


def test_nothing_passes_if_nothing_could_be_read():
    results = run_checks(DoctorState(DoctorTarget(("pool",)), at=NOW))
    assert [entry for entry in results if entry.status is CheckOutcome.PASS] == []


def probed(outcome, message):
    return {"probes": [(redfish_slot(), ProbeResult(outcome, message))]}


def outdated_crd(crd):
    """Return the CRD without spec.power, as an older release would have installed it."""
    version = crd.spec.versions[0]
    spec = version.schema_["openAPIV3Schema"]["properties"]["spec"]
    kept = {name: value for name, value in spec["properties"].items() if name != "power"}
    properties = {**version.schema_["openAPIV3Schema"]["properties"], "spec": {**spec, "properties": kept}}
    older = version.model_copy(update={"schema_": {"openAPIV3Schema": {"properties": properties}}})
    return crd.model_copy(update={"spec": crd.spec.model_copy(update={"versions": [older]})})


SLOTS = "nodes.infra.homecluster.dev"
READY_TAINT = {"key": "example.com/agent", "effect": "NoSchedule"}
CLAIM = {
    "metadata": {"name": "c", "namespace": "pool", "creationTimestamp": timestamp(-500)},
    "spec": {
        "slotRef": {"name": "one"},
        "request": {"call": "Manual", "group": "rack"},
        "requestedAt": timestamp(-90000),
    },
    "status": {"readyAt": timestamp(-10), "jobName": "c-startup"},
}

PASS, WARN, FAIL, SKIP = CheckOutcome
CASES = {
    "CRD is missing": (
        lambda well: {"crds": {name: crd for name, crd in well.crds.items() if name != SLOTS}},
        (DoctorCheck.CRDS, FAIL, "not installed"),
    ),
    "two slots use one BMC": (
        lambda well: {"slots": (*well.slots, with_power(slot("two", "w2"), {"ipmi": {"address": "bmc."}}))},
        (DoctorCheck.SHARED_DEVICES, FAIL, "BMC bmc is also used by slot"),
    ),
    "CRD is outdated": (
        lambda well: {"crds": {**well.crds, SLOTS: outdated_crd(well.crds[SLOTS])}},
        (DoctorCheck.CRDS, FAIL, "spec.power"),
    ),
    "CRDs may not be read": (lambda _: {"crds": None}, (DoctorCheck.CRDS, SKIP, "permission")),
    "Lease has expired": (lambda _: {"leader_leases": [lease("l", -60)]}, (DoctorCheck.OPERATOR, FAIL, "not running")),
    "Lease may not be read": (lambda _: {"leader_leases": None}, (DoctorCheck.OPERATOR, SKIP, "--operator-namespace")),
    "no leader election": (lambda _: {"leader_leases": []}, (DoctorCheck.OPERATOR, WARN, "no leader Lease")),
    "not installed": (lambda _: {"leader_leases": [], "slots": ()}, (DoctorCheck.OPERATOR, FAIL, "Helm chart")),
    "slot was never reconciled": (
        lambda _: {"slots": (slot("one", "w1").model_copy(update={"status": type(slot("a", "b").status)()}),)},
        (DoctorCheck.OPERATOR, FAIL, "pools.namespace"),
    ),
    "no webhook": (lambda _: {"webhook_errors": {"pool": None}}, (DoctorCheck.WEBHOOK, FAIL, "not active")),
    "webhook is unreachable": (
        lambda _: {"webhook_errors": {"pool": ApiError("connection refused", status=500)}},
        (DoctorCheck.WEBHOOK, FAIL, "connection refused"),
    ),
    "slots may not be written": (
        lambda _: {"webhook_errors": {"pool": ForbiddenError("nodes is forbidden", status=403)}},
        (DoctorCheck.WEBHOOK, SKIP, "nodes is forbidden"),
    ),
    "no admission policy": (
        lambda state: {"policy_errors": state.webhook_errors},
        (DoctorCheck.ADMISSION_POLICY, WARN, "not active"),
    ),
    "ServiceAccount for actions without its policy": (
        lambda _: {"action_accounts": [WEB_ACCOUNT]},
        (DoctorCheck.ADMISSION_POLICY, WARN, WEB_ACCOUNT),
    ),
    "watcher without its policy": (
        lambda _: {"slots": (redfish_slot(condition("WakeOnConnectionReady")),)},
        (DoctorCheck.ADMISSION_POLICY, WARN, "homelab-autoscaler-watcher"),
    ),
    "missing admission policy": (
        lambda state: {"enforced_policies": state.enforced_policies - {JOBS_POLICY}},
        (DoctorCheck.ADMISSION_POLICY, WARN, JOBS_POLICY),
    ),
    "no CA": (lambda _: {"webhook": webhook(b"")}, (DoctorCheck.CERTIFICATES, FAIL, "no CA")),
    "CA expires soon": (lambda _: {"at": NOW + timedelta(days=3645)}, (DoctorCheck.CERTIFICATES, WARN, "expires on")),
    "CA has expired": (lambda _: {"at": NOW + timedelta(days=36500)}, (DoctorCheck.CERTIFICATES, FAIL, "expired on")),
    "no webhook configuration": (lambda _: {"webhook": None}, (DoctorCheck.CERTIFICATES, SKIP, "does not exist")),
    "client clock skew": (lambda _: {"local_clock_skew": -3600.0}, (DoctorCheck.CLOCKS, WARN, "3600s behind")),
    "node clock skew": (lambda _: {"kubelet_leases": {"w1": lease("w1", 90)}}, (DoctorCheck.CLOCKS, WARN, "90s ahead")),
    "node clocks may not be read": (lambda _: {"kubelet_leases": None}, (DoctorCheck.CLOCKS, SKIP, "not checked")),
    "no machines": (lambda _: {"slots": ()}, (DoctorCheck.POOLS, WARN, "namespace pool")),
    "node name has a domain": (
        lambda _: {"slots": (slot("one", "W1.lan"),)},
        (DoctorCheck.NODE_NAMES, FAIL, 'kubernetesNodeName to "w1"'),
    ),
    "node has no slot": (
        lambda well: {"nodes": (*well.nodes, node("w9", {names.LABEL_GROUP: "rack"}))},
        (DoctorCheck.UNMANAGED_NODES, WARN, "w9"),
    ),
    "no node for Jobs": (
        lambda well: {"nodes": (well.nodes[0], node("x", taints=[{"key": "gpu", "effect": "NoSchedule"}]))},
        (DoctorCheck.JOB_PLACEMENT, FAIL, "No node can run"),
    ),
    "slow boot": (
        lambda _: {"claims": (NodeClaim.from_json(CLAIM),)},
        (DoctorCheck.BOOT_TIME, WARN, "490s of the 730s"),
    ),
    "adopted machine": (
        lambda _: {"claims": (NodeClaim.from_json(CLAIM | {"status": {"readyAt": timestamp(-10)}}),)},
        (DoctorCheck.BOOT_TIME, SKIP, "No running machine"),
    ),
    "probe failed": (
        lambda _: probed(ProbeOutcome.FAILED, "wrong password"),
        (DoctorCheck.POWER_CONTROL, FAIL, "wrong password"),
    ),
    "probe is incomplete": (
        lambda _: probed(ProbeOutcome.INCOMPLETE, "sudo was not checked"),
        (DoctorCheck.POWER_CONTROL, SKIP, "power test one"),
    ),
    "probe was skipped": (lambda _: probed(ProbeOutcome.SKIPPED, "off"), (DoctorCheck.POWER_CONTROL, SKIP, "off")),
    "no probes": (lambda _: {"probes": ()}, (DoctorCheck.POWER_CONTROL, SKIP, "--no-probe")),
    "problem condition": (
        lambda _: {"slots": (slot("one", "w1", [condition("PowerUnknown"), condition("Locked", "False")]),)},
        (DoctorCheck.CONDITIONS, FAIL, "PowerUnknown: said so"),
    ),
    "frozen pool": (lambda _: {"groups": (group(condition("Frozen")),)}, (DoctorCheck.CONDITIONS, WARN, "Frozen")),
    "agent pods are not readable": (lambda _: {"agent_pods": None}, (DoctorCheck.RECLAIM_AGENT, SKIP, "permission")),
    "no agent pod": (lambda _: {"agent_pods": []}, (DoctorCheck.RECLAIM_AGENT, WARN, "describe daemonset")),
    "no such autoscaler": (lambda _: {"autoscaler": None}, (DoctorCheck.AUTOSCALER, FAIL, "does not exist")),
    "autoscaler is not connected": (
        lambda _: {"groups": (group(condition("AutoscalerConnected", "False", "has not called")),)},
        (DoctorCheck.AUTOSCALER, FAIL, "Pool rack: has not called"),
    ),
    "another provider": (
        lambda _: {"autoscaler": deployment("--cloud-provider", "aws")},
        (DoctorCheck.AUTOSCALER, FAIL, "externalgrpc"),
    ),
    "unknown startup taint": (
        lambda _: {"groups": (group(nodeReadinessTaints=[READY_TAINT]),)},
        (DoctorCheck.AUTOSCALER, FAIL, "--startup-taint=example.com/agent"),
    ),
    "taint to remove is no readiness taint": (
        lambda _: {"slots": (slot("one", "w1", taintsToRemove=[READY_TAINT]),)},
        (DoctorCheck.POOLS, WARN, "nodeReadinessTaints"),
    ),
    "provision time is too short": (
        lambda _: {"autoscaler": deployment("--cloud-provider=externalgrpc", "--max-node-provision-time=5m")},
        (DoctorCheck.AUTOSCALER, FAIL, "--max-node-provision-time=730s"),
    ),
    "node is deleted although it has storage": (
        lambda _: {
            "slots": (slot("one", "w1", [condition("NodeKept", "False") | {"reason": "DeletedDespiteStorage"}]),)
        },
        (DoctorCheck.NODE_OBJECTS, WARN, "Set spec.nodeObjects of the Group to Auto"),
    ),
    "storage cannot be checked": (
        lambda _: {"slots": (slot("one", "w1", [condition("NodeKept") | {"reason": "StorageUnknown"}]),)},
        (DoctorCheck.NODE_OBJECTS, WARN, "list PersistentVolumes"),
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_each_problem_gives_one_finding(healthy, case):
    change, (check, status, expected_text) = CASES[case]
    (finding,) = findings(replace(healthy, **change(healthy)), check)
    assert finding.status is status
    assert expected_text in f"{finding.message} {finding.fix}"
    assert bool(finding.fix) == (status is not SKIP)


@pytest.mark.parametrize(
    ("host", "is_on", "probe", "expected"),
    [
        ("10.0.0.31", True, ProbeOutcome.FAILED, "connects to 10.0.0.31, but node w1 has the address 10.0.0.77."),
        ("10.0.0.31", False, ProbeOutcome.SKIPPED, "connects to 10.0.0.31, but node w1 last had the address 10.0.0.77"),
        ("10.0.0.31", True, ProbeOutcome.PASSED, ""),
        ("10.0.0.77", True, ProbeOutcome.FAILED, ""),
        ("w1.lan", True, ProbeOutcome.FAILED, ""),
    ],
)
def test_ssh_host_is_compared_with_the_addresses_of_the_node(healthy, host, is_on, probe, expected):
    shutdown = {"ssh": {"host": host, "secretName": "ssh", "hostKey": f"ssh-ed25519 {'A' * 68}"}}
    body = slot("one", "w1", shutdownPodSpec=None, power={"shutdown": shutdown}).to_json()
    body["metadata"]["annotations"] = {names.ANNOTATION_LAST_ADDRESS: "10.0.0.77"}
    machine, running = Node.from_json(body), node("w1").to_json()
    running["status"]["addresses"] = [{"type": "InternalIP", "address": "10.0.0.77"}]
    nodes = (CoreNode.from_json(running),) if is_on else ()
    state = replace(healthy, slots=(machine,), nodes=nodes, probes=((machine, ProbeResult(probe, "probed")),))
    messages = [finding.message for finding in run_checks(state) if "connects to" in finding.message]
    assert [expected in message for message in messages] == ([True] if expected else [])
