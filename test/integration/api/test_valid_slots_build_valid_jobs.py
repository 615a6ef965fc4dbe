"""Property tests: every slot that passes CRD validation produces Jobs that the API server accepts."""

import itertools

import orjson
import pytest
from hypothesis import event, given, settings
from hypothesis import strategies as st

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.jobs.command import (
    PowerCommand,
    build_activity_check_command,
    build_power_command,
    check_request,
)
from homelab_autoscaler.lifecycle.jobs.spec import JobOptions, build_job, shutdown_job_name
from homelab_autoscaler.power.request import PowerAction

JSON = {"content-type": "application/json"}
JOBS = "/apis/batch/v1/namespaces/default/jobs"
SLOTS = "/apis/infra.homecluster.dev/v2alpha1/namespaces/default/nodes"
NAMES = st.sampled_from(
    [
        "w1",
        "W1",
        "w_1",
        "a" * 63,
        "b" * 64,
        f"{'c' * 63}.{'d' * 63}",
        "-w",
        "w.",
        "a..b",
        "x" * 253,
        "y" * 254,
        "é",
        "9",
    ]
)
KEYS = st.sampled_from(
    [
        "k",
        "example.com/k",
        "",
        "a b",
        "-a-/k",
        "a..b/k",
        "/k",
        "a/b/c",
        f"{'a.' * 126}b/k",
        f"{'a.' * 127}b/k",
        "k" * 64,
    ]
)
VALUES = st.sampled_from(["", "v", "V_1", "a b", "v" * 63, "v" * 64, "-v", "ü"])
QUANTITIES = st.sampled_from(
    [
        *("0", "1", "2", "1000m", "500m", "1001m", "-1", "1.5", "1n", ".5", "5.", "1e3", "1E3", "1e99", "1e999", "+1"),
        *("2Mi", "3Mi", "4Mi", "1Gi", "16Ei", "17Ei", "1k", "0.1k", "99999999999999999999", "1 ", "one", "1Ki5", ""),
    ]
)
RESOURCES = st.sampled_from(
    [
        *("cpu", "memory", "ephemeral-storage", "gpu", "storage", "pods", "hugepages-2Mi", "hugepages-", "hugepages-3"),
        *("a b", "example.com/gpu", "kubernetes.io/part", "requests.cpu", "requests.example.com/gpu"),
        f"{'a.' * 122}b/gpu",
    ]
)
PATHS = st.sampled_from(["/a", "/a/", "/b", "a", "", "/", "/a:b", "/var/run/secrets/kubernetes.io/serviceaccount"])


def fields(**strategies):
    """Return a strategy for dicts with any subset of the given fields."""
    return st.fixed_dictionaries({}, optional=strategies)


TOLERATIONS = fields(
    key=KEYS,
    operator=st.sampled_from(["Exists", "Equal", "", "Gt", "exists"]),
    value=VALUES,
    effect=st.sampled_from(["NoSchedule", "PreferNoSchedule", "NoExecute", "", "Never"]),
    tolerationSeconds=st.sampled_from([0, -1, 30, 2**62, 2**63]),
)
VOLUMES = st.fixed_dictionaries(
    {"name": st.sampled_from(["a", "b", "A", "a.b", "n" * 64, "token", "kube-api-access"]), "mountPath": PATHS},
    optional={"secretName": NAMES, "configMapName": NAMES},
)
AMOUNTS = st.dictionaries(RESOURCES, QUANTITIES, max_size=3)
PODS = st.fixed_dictionaries(
    {"image": st.sampled_from(["busybox", "", " ", "a b", "x" * 512, "x" * 513])},
    optional={
        "command": st.lists(st.sampled_from(["", "x", "\u0000", "ü" * 32768]), max_size=9),
        "args": st.lists(st.sampled_from(["", "x" * 32768, "x" * 32769]), max_size=3),
        "env": st.lists(
            st.fixed_dictionaries(
                {"name": st.sampled_from(["A", "B", "a-b", "1", "A=B", ""])}, optional={"value": VALUES}
            ),
            max_size=3,
        ),
        "volumes": st.lists(VOLUMES, max_size=3),
        "serviceAccount": NAMES,
        "timeoutSeconds": st.sampled_from([0, 1, 599, 86400, 86401, 2**31]),
        "ttlSecondsAfterFinished": st.sampled_from([-1, 599, 600, 604800, 2**31]),
        "nodeSelector": st.dictionaries(KEYS, VALUES, max_size=2),
        "tolerations": st.lists(TOLERATIONS, max_size=2),
        "resources": fields(requests=AMOUNTS, limits=AMOUNTS),
    },
)


OPTIONS = JobOptions(token_accounts=("*",))


def dry_run_create(api, path, body):
    """Send a dry-run create and return the status code and body."""
    response = api.request("POST", f"{path}?dryRun=All", body=orjson.dumps(body), headers=JSON)
    return response.status, orjson.loads(response.body)


@pytest.mark.exhaustive
def test_accepted_pod_spec_builds_valid_job_regardless_of_other_slots(api):
    neighbours = []
    numbers = itertools.count()

    # Vary at most two fields of a valid pod. With more random fields, almost no slot would be accepted.
    pod_specs = PODS.flatmap(
        lambda pod: st.sets(st.sampled_from(sorted(pod)), max_size=2).map(
            lambda kept: {"image": "busybox", **{key: pod[key] for key in kept}}
        )
    )

    @settings(max_examples=150, deadline=None)
    @given(st.one_of(st.just("w1"), NAMES), pod_specs, pod_specs, pod_specs)
    def check(node, startup, shutdown, reclaim):
        spec = {
            "kubernetesNodeName": node,
            "startupPodSpec": startup,
            "shutdownPodSpec": shutdown,
            "reclaimPodSpec": reclaim,
        }
        body = {"apiVersion": "infra.homecluster.dev/v2alpha1", "kind": "Node", "spec": spec}
        body["metadata"] = {"name": f"s{next(numbers)}-{'x' * 33}"}
        status, accepted = dry_run_create(api, SLOTS, body)
        event(f"slot: {status}")
        if status != 201:
            assert status in {400, 422}, accepted
            return
        slot = Node.model_validate(accepted)
        neighbours.append(slot.spec.kubernetes_node_name)
        pods = (slot.spec.startup_pod_spec, slot.spec.shutdown_pod_spec, slot.spec.reclaim_pod_spec)
        for kind, pod in zip(("startup", "shutdown", "reclaim"), pods, strict=True):
            job = build_job(
                shutdown_job_name(slot, 1), kind, slot, None, PowerCommand(pod), OPTIONS, [*neighbours, "B" * 80]
            )
            status, response = dry_run_create(api, JOBS, {"apiVersion": "batch/v1", "kind": "Job", **job})
            assert status == 201, response

    check()
    assert neighbours


SECRET_NAMES = st.sampled_from(["bmc", "a.b", "A", "", "s" * 253, "s" * 254, "x_y"])
STEPS = st.fixed_dictionaries(
    {"image": st.just("busybox")},
    optional={
        "volumes": st.lists(
            st.fixed_dictionaries(
                {"name": st.sampled_from(["power-secrets-0", "power-secrets-1", "own"]), "mountPath": PATHS},
                optional={"secretName": SECRET_NAMES, "configMapName": SECRET_NAMES},
            ),
            max_size=2,
        ),
        "command": st.lists(st.sampled_from(["", "$(HOSTNAME)", "x"]), max_size=2),
    },
)
VALID_BMC = {"address": "http://10.0.0.1:8000/x", "secretName": "bmc"}


def with_varied_field(good, **strategies):
    """Return a strategy for the valid object or, half the time, a copy with one field varied."""
    variants = [value.map(lambda found, key=key: {**good, key: found}) for key, value in strategies.items()]
    return st.one_of(*(st.just(good) for _ in variants), *variants)


BMCS = with_varied_field(
    VALID_BMC,
    address=st.sampled_from(["https://bmc", "bmc", "https://u@h", "http://h?x=1"]),
    secretName=SECRET_NAMES,
    caSecretName=SECRET_NAMES,
    hardAfterSeconds=st.sampled_from([9, 10, 240, 241, 3600]),
)
JOB_SETTINGS = {
    "timeoutSeconds": st.sampled_from([29, 30, 300, 3600, 3601]),
    "nodeSelector": st.dictionaries(KEYS, VALUES, max_size=2),
    "tolerations": st.lists(TOLERATIONS, max_size=1),
}


@pytest.mark.exhaustive
def test_accepted_driver_config_builds_valid_job(api):
    numbers = itertools.count()
    accepted_count = itertools.count()

    @settings(max_examples=150, deadline=None)
    @given(
        BMCS,
        BMCS,
        with_varied_field({}, after=STEPS, **JOB_SETTINGS),
        with_varied_field({}, before=STEPS, **JOB_SETTINGS),
    )
    def check(startup_bmc, shutdown_bmc, startup, shutdown):
        power = {"startup": {"redfish": startup_bmc, **startup}, "shutdown": {"redfish": shutdown_bmc, **shutdown}}
        body = {"apiVersion": "infra.homecluster.dev/v2alpha1", "kind": "Node"}
        body |= {"metadata": {"name": f"s{next(numbers)}"}, "spec": {"kubernetesNodeName": "w1", "power": power}}
        status, accepted = dry_run_create(api, SLOTS, body)
        if status != 201:
            return
        next(accepted_count)
        slot = Node.from_json(accepted)
        for kind, action in (("startup", PowerAction.ON), ("shutdown", PowerAction.OFF)):
            job = build_job(
                shutdown_job_name(slot, 1), kind, slot, None, build_power_command(slot, action, "power"), OPTIONS
            )
            status, response = dry_run_create(api, JOBS, {"apiVersion": "batch/v1", "kind": "Job", **job})
            assert status == 201, response

    check()
    assert next(accepted_count) >= 20, "too few slots were accepted for the test to be meaningful"


SSH_CHECK = {"host": "desk", "secretName": "a", "hostKey": "ssh-ed25519 AAAA", "command": "x", "allowSharedUser": True}
HTTP_CHECK = {
    "address": "https://ha",
    "caSecretName": "ca",
    "secretName": "a",
    "auth": "bearer",
    "reasonField": "why",
    "request": {"path": "/desk", "field": "state"},
    "inUseValues": ["on"],
    "idleValues": ["off"],
}


@pytest.mark.slow
@pytest.mark.parametrize(("method", "check"), [("ssh", SSH_CHECK), ("http", HTTP_CHECK)])
def test_slot_with_scripts_builds_valid_activity_check_job(api, method, check):
    scripts = {"startupPodSpec": {"image": "busybox"}, "shutdownPodSpec": {"image": "busybox"}}
    body = {"apiVersion": "infra.homecluster.dev/v2alpha1", "kind": "Node", "metadata": {"name": "desk"}}
    body["spec"] = {"kubernetesNodeName": "desk", "activityCheck": {method: check}, **scripts}
    slot = Node.model_validate(dry_run_create(api, SLOTS, body)[1])
    request = check_request(slot)
    assert request.step.settings.keys() >= check.keys()
    job = build_job("check", "probe", slot, None, build_activity_check_command(slot, request, "operator"), OPTIONS)
    status, response = dry_run_create(api, JOBS, {"apiVersion": "batch/v1", "kind": "Job", **job})
    assert status == 201, response
