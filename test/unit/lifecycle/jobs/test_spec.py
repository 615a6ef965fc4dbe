import pytest
from control_plane_taints import TAINTS_BY_DISTRIBUTION, assert_runs_only_on_servers_that_stay_on, fits
from harness.builders import timestamp_at

from homelab_api import names
from homelab_api.core import Job
from homelab_api.v2alpha1 import MinimalPodSpec
from homelab_autoscaler.lifecycle.jobs.client import (
    is_awaiting_unsuspend,
    job_timeout_start,
    was_unsuspended_by_operator,
)
from homelab_autoscaler.lifecycle.jobs.command import (
    PowerCommand,
    build_access_check_command,
    build_mac_lookup_command,
    build_power_probe_command,
)
from homelab_autoscaler.lifecycle.jobs.command import build_power_command as power_command
from homelab_autoscaler.lifecycle.jobs.spec import JobOptions, build_job, shutdown_job_name, startup_job_name
from homelab_autoscaler.power.request import PowerAction

POD = MinimalPodSpec.model_validate(
    {
        "image": "registry.example.com/power:1",
        "command": ["wake"],
        "env": [{"name": "MAC", "value": "aa:bb"}, {"name": "HOMELAB_SLOT", "value": "forged"}],
        "volumes": [{"name": "bmc", "mountPath": "/secrets", "secretName": "bmc-01"}],
        "timeoutSeconds": 120,
    }
)


def build_startup_job(make, claim=None):
    return build_job("j", "startup", make.slot(), claim, PowerCommand(POD), JobOptions(), ["node-worker-02"])


def test_job_starts_suspended_runs_once_and_has_deadline(make):
    spec = build_startup_job(make, make.claim())["spec"]
    assert spec["suspend"] is True
    assert spec["backoffLimit"] == 0
    assert spec["activeDeadlineSeconds"] == 120
    assert spec["ttlSecondsAfterFinished"] == 600
    pod = spec["template"]["spec"]
    assert pod["restartPolicy"] == "Never"
    assert pod["terminationGracePeriodSeconds"] == 1


def test_memory_request_equals_limit_unless_slot_sets_resources(make):
    def resources(command):
        job = build_job("j", "startup", make.slot(), None, command, JobOptions(), [])
        return job["spec"]["template"]["spec"]["containers"][0]["resources"]

    driver_slot = make.slot(spec={"power": {"redfish": {"address": "https://bmc.example", "secretName": "bmc"}}})
    for command, memory in ((PowerCommand(POD), "256Mi"), (build_power_probe_command(driver_slot, "ours"), "128Mi")):
        assert resources(command) == {"requests": {"cpu": "10m", "memory": memory}, "limits": {"memory": memory}}
    own = {"requests": {"memory": "1Gi"}}
    assert resources(PowerCommand(POD.model_copy(update={"resources": own}))) == own


def test_pod_is_restricted_and_has_no_token(make):
    pod = build_startup_job(make)["spec"]["template"]["spec"]
    assert pod["automountServiceAccountToken"] is False
    assert pod["serviceAccountName"] == "homelab-autoscaler-job"
    context = pod["containers"][0]["securityContext"]
    assert context["runAsNonRoot"] is True
    assert context["allowPrivilegeEscalation"] is False
    assert context["capabilities"] == {"drop": ["ALL"]}
    assert not {"hostNetwork", "hostPID", "hostIPC"} & set(pod)


def test_env_contains_only_slot_variables_and_job_context(make, monkeypatch):
    for name in ("HTTPS_PROXY", "NO_PROXY", "KUBECONFIG"):
        monkeypatch.setenv(name, "the manager's")
    pod = build_startup_job(make)["spec"]["template"]["spec"]
    env_names = [entry["name"] for entry in pod["containers"][0]["env"]]
    context = [
        "HOMELAB_SLOT",
        "HOMELAB_SLOT_UID",
        "HOMELAB_JOB_TYPE",
        "HOMELAB_CLAIM_UID",
        "HOMELAB_CLAIM",
        "HOMELAB_NODE",
        "JOB_NAME",
    ]
    assert env_names == ["MAC", *context]
    assert pod["enableServiceLinks"] is False


def test_pod_avoids_pool_nodes_and_is_not_safe_to_evict(make):
    template = build_startup_job(make)["spec"]["template"]
    assert node_exclusions(template) == (
        [{"key": key, "operator": "DoesNotExist"} for key in (names.LABEL_GROUP, names.LABEL_NAMESPACE)],
        ["node-worker-01", "node-worker-02"],
    )
    assert template["metadata"]["annotations"][names.ANNOTATION_SAFE_TO_EVICT] == "false"


def test_pod_runs_on_a_tainted_server_unless_a_slot_names_it(make):
    pod = build_startup_job(make)["spec"]["template"]["spec"]
    assert_runs_only_on_servers_that_stay_on(pod)
    for name in ("node-worker-01", "node-worker-02"):
        assert not fits(pod, TAINTS_BY_DISTRIBUTION["k3s"], name)


def node_exclusions(template):
    """Return the pod's node affinity as (label requirements, names of excluded Nodes)."""
    terms = template["spec"]["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    (term,) = terms["nodeSelectorTerms"]
    assert all((item["key"], item["operator"]) == ("metadata.name", "NotIn") for item in term["matchFields"])
    return term["matchExpressions"], [node for item in term["matchFields"] for node in item["values"]]


def test_excluded_nodes_start_with_own_node_and_are_sorted_and_capped(make):
    others = [f"node-{number:04}" for number in range(1000)]
    jobs = [
        build_job("j", "startup", make.slot(), None, PowerCommand(POD), JobOptions(), nodes)
        for nodes in (others, [*reversed(others), "node-worker-01"])
    ]
    assert jobs[0] == jobs[1]
    _, excluded = node_exclusions(jobs[0]["spec"]["template"])
    assert excluded == ["node-worker-01", *others[:255]]


def test_invalid_node_names_are_left_out_of_affinity(make):
    long = ".".join(["n" * 60] * 4)
    others = ["node-worker-02", "Upper", "with space", "n" * 254, "", "-a", long]
    _, excluded = node_exclusions(
        build_job("j", "startup", make.slot(), None, PowerCommand(POD), JobOptions(), others)["spec"]["template"]
    )
    assert excluded == ["node-worker-01", long, "node-worker-02"]


def test_job_is_controlled_by_claim_and_also_owned_by_slot(make):
    owners = build_startup_job(make, make.claim())["metadata"]["ownerReferences"]
    assert [(owner["kind"], owner.get("controller")) for owner in owners] == [("NodeClaim", True), ("Node", None)]
    owners_without_claim = build_startup_job(make)["metadata"]["ownerReferences"]
    assert [(owner["kind"], owner.get("controller")) for owner in owners_without_claim] == [("Node", True)]


def test_secrets_are_mounted_and_context_variables_cannot_be_overridden(make):
    pod = build_startup_job(make, make.claim())["spec"]["template"]["spec"]
    assert pod["volumes"] == [{"name": "bmc", "secret": {"secretName": "bmc-01"}}]
    env = {entry["name"]: entry["value"] for entry in pod["containers"][0]["env"]}
    assert env["HOMELAB_SLOT"] == "worker-01"
    assert env["MAC"] == "aa:bb"


def test_job_names_are_deterministic_and_fit_in_label(make):
    assert startup_job_name("worker-01-7f4b9c00", "u") == "worker-01-7f4b9c00-startup"
    assert shutdown_job_name(make.slot(), 4) == "worker-01-shutdown-4"
    assert len(startup_job_name("c" * 80, "0123-4567-89ab")) <= 63
    assert startup_job_name("c" * 80, "01234567") != startup_job_name("c" * 80, "76543210")


TOKEN_MOUNT_PATH = "/var/run/secrets/kubernetes.io/serviceaccount"


def build_pod_spec(make, options=None, **fields):
    pod = MinimalPodSpec.model_validate({"image": "i", **fields})
    job = build_job("j", "startup", make.slot(), None, PowerCommand(pod), options or JobOptions())
    return job["spec"]["template"]["spec"]


def test_token_is_mounted_only_for_allowed_service_accounts(make):
    allow_power_accounts = JobOptions(token_accounts=("power-*",))
    for options, account in ((None, "power-1"), (allow_power_accounts, "other"), (allow_power_accounts, None)):
        pod = build_pod_spec(make, options, **({"serviceAccount": account} if account else {}))
        assert pod["serviceAccountName"] == (account or "homelab-autoscaler-job")
        assert (pod["automountServiceAccountToken"], pod["volumes"]) == (False, [])
    pod = build_pod_spec(
        make, allow_power_accounts, serviceAccount="power-1", volumes=[volume("service-account-token", "/a")]
    )
    _, projected = pod["volumes"]
    assert pod["automountServiceAccountToken"] is False
    assert projected["name"] == "service-account-token-0"
    token, ca, namespace = projected["projected"]["sources"]
    assert token["serviceAccountToken"]["path"] == "token"
    assert ca["configMap"]["name"] == "kube-root-ca.crt"
    assert namespace["downwardAPI"]["items"][0]["path"] == "namespace"
    mounts = pod["containers"][0]["volumeMounts"]
    assert mounts[-1] == {"name": projected["name"], "mountPath": TOKEN_MOUNT_PATH, "readOnly": True}


@pytest.mark.parametrize(
    ("pod_fields", "reports_log"),
    [
        ({}, True),
        ({"volumes": [{"name": "script", "mountPath": "/script", "configMapName": "script"}]}, True),
        ({"volumes": [{"name": "login", "mountPath": "/login", "secretName": "login"}]}, False),
        ({"serviceAccount": "power"}, False),
    ],
)
def test_failed_script_reports_its_log_only_if_it_has_no_credentials(make, pod_fields, reports_log):
    (container,) = build_pod_spec(make, JobOptions(token_accounts=("*",)), **pod_fields)["containers"]
    assert (container.get("terminationMessagePolicy") == "FallbackToLogsOnError") == reports_log


@pytest.mark.parametrize(("job_timeout", "token_lifetime"), [(60, 600), (300, 600), (601, 601), (86400, 86400)])
def test_token_lifetime_is_job_timeout_but_at_least_ten_minutes(make, job_timeout, token_lifetime):
    options = JobOptions(token_accounts=("*",))
    pod = build_pod_spec(make, options, serviceAccount="power", timeoutSeconds=job_timeout)
    (source, *_) = pod["volumes"][0]["projected"]["sources"]
    assert source["serviceAccountToken"]["expirationSeconds"] == token_lifetime


def test_user_volume_at_token_path_replaces_token(make):
    pod = build_pod_spec(
        make, JobOptions(token_accounts=("*",)), serviceAccount="power", volumes=[volume("own", TOKEN_MOUNT_PATH)]
    )
    assert [entry["name"] for entry in pod["volumes"]] == ["own"]


def volume(name, path):
    return {"name": name, "mountPath": path, "secretName": "s"}


BMC = {"redfish": {"address": "https://bmc.example", "secretName": "bmc"}}
SSH = {"ssh": {"host": "10.0.0.31", "secretName": "key"}}
WAKE = {"wakeOnLan": {"mac": "52:54:00:12:34:56"}}
HOOK = {
    "image": "hook",
    "args": ["-v"],
    "volumes": [{"name": "power-secrets-0", "mountPath": "/c", "configMapName": "c"}],
}


def slot_with_drivers(make, **power):
    return make.slot(spec={"startupPodSpec": None, "shutdownPodSpec": None, "power": power})


def placement(zone):
    return {"nodeSelector": {"zone": zone}, "tolerations": [{"key": zone, "operator": "Exists"}]}


@pytest.mark.parametrize(
    ("action", "order"), [(PowerAction.ON, ("power", "after")), (PowerAction.OFF, ("before", "power"))]
)
def test_driver_and_hook_run_in_order_with_their_own_read_only_volumes(make, action, order):
    slot = slot_with_drivers(make, startup={**BMC, "after": HOOK}, shutdown={**BMC, "before": HOOK})
    job = build_job(
        "j", "startup", slot, None, power_command(slot, action, "manager"), JobOptions(priority_class="high")
    )
    pod = job["spec"]["template"]["spec"]
    (first,), (second,) = pod["initContainers"], pod["containers"]
    assert (first["name"], second["name"]) == order
    assert pod["priorityClassName"] == "high"
    driver, hook = (first, second) if action is PowerAction.ON else (second, first)
    assert pod["volumes"] == [
        {"name": "power-secrets-0", "configMap": {"name": "c"}},
        {"name": "power-secrets-1", "secret": {"secretName": "bmc", "defaultMode": 0o444}},
    ]
    assert [(mount["name"], mount["readOnly"]) for mount in driver["volumeMounts"]] == [("power-secrets-1", True)]
    assert hook["volumeMounts"] == [{"name": "power-secrets-0", "mountPath": "/c", "readOnly": True}]
    assert hook["args"] == ["-v"]
    assert "command" not in hook
    assert hook["securityContext"]["runAsUser"] == 65532


def test_each_driver_job_uses_the_placement_and_devices_of_its_direction(make):
    sequence = [{**SSH, "thenWaitSeconds": 30}, {**BMC, "thenWaitSeconds": 5}]
    slot = slot_with_drivers(
        make, startup={**WAKE, **placement("a")}, shutdown={"sequence": sequence, **placement("b")}
    )
    for found, zone, steps in (
        (power_command(slot, PowerAction.ON, "i"), "a", [("wakeOnLan", 0)]),
        (power_command(slot, PowerAction.OFF, "i"), "b", [("ssh", 30), ("redfish", 5)]),
        (build_power_probe_command(slot, "i"), "b", [("redfish", 0)]),
        (build_access_check_command(slot, "i"), "b", [("wakeOnLan", 0), ("ssh", 0), ("redfish", 0)]),
        (build_mac_lookup_command(slot, "i"), "a", [("wakeOnLan", 0)]),
    ):
        assert {"nodeSelector": found.pod.node_selector, "tolerations": found.pod.tolerations} == placement(zone)
        assert [(step.driver, step.then_wait_seconds) for step in found.request.steps] == steps
    assert not build_access_check_command(slot, "i").lan, "a pod with the SSH key must not use the host network"
    assert build_power_probe_command(slot, "i").pod.timeout_seconds == 120
    assert build_power_probe_command(slot_with_drivers(make, startup=WAKE, shutdown=SSH), "i") is None
    assert build_mac_lookup_command(slot_with_drivers(make, **BMC), "i") is None


def test_digest_changes_with_the_script_the_device_and_the_hook(make):
    other = {"redfish": {**BMC["redfish"], "system": "2"}}
    slots = [
        make.slot(),
        *(slot_with_drivers(make, startup=on, shutdown=SSH) for on in (BMC, other, {**BMC, "after": HOOK})),
    ]
    digests = {power_command(slot, PowerAction.ON, "i").digest() for slot in slots}
    assert len(digests | {PowerCommand(POD).digest()}) == 5


def test_node_name_of_the_maximum_length_is_excluded_by_name(make):
    job = build_job("j", "startup", make.slot(), None, PowerCommand(POD), JobOptions(), ["n" * 253])
    assert node_exclusions(job["spec"]["template"])[1] == ["node-worker-01", "n" * 253]


def stored_job(make, *, suspend=False, token=None, unsuspended_at=None, **status):
    body = build_startup_job(make, make.claim("c"))
    annotations = {
        names.ANNOTATION_UNSUSPEND_TOKEN: token,
        names.ANNOTATION_UNSUSPENDED_AT: unsuspended_at and timestamp_at(unsuspended_at),
    }
    body["metadata"]["creationTimestamp"] = timestamp_at(-100)
    body["spec"]["suspend"] = suspend
    body["spec"]["template"]["metadata"]["annotations"] = {key: value for key, value in annotations.items() if value}
    return Job.from_json({**body, "status": status})


@pytest.mark.parametrize(
    ("job", "start"),
    [
        ({"suspend": True, "startTime": timestamp_at(-10)}, -100),
        ({"startTime": timestamp_at(-10), "unsuspended_at": -20}, -10),
        ({"unsuspended_at": -20}, -20),
        ({"unsuspended_at": -500}, -100),
        ({"unsuspended_at": 500}, 0),
        ({}, -100),
    ],
)
def test_job_timeout_counts_from_start_then_unsuspend_then_creation(make, job, start):
    """The start is kept between the creation of the Job (-100) and now (0)."""
    assert job_timeout_start(stored_job(make, **job), make.now) == make.at(start)


@pytest.mark.parametrize(
    "change",
    [
        {"suspend": False},
        {"token": "t"},
        {"startTime": timestamp_at(0)},
        {"active": 1},
        {"succeeded": 1},
        {"failed": 1},
    ],
)
def test_job_never_ran_only_if_it_is_suspended_without_any_sign_of_a_start(make, change):
    assert is_awaiting_unsuspend(stored_job(make, suspend=True))
    assert not is_awaiting_unsuspend(stored_job(make, **{"suspend": True, **change}))


def test_job_was_unsuspended_by_the_operator_only_with_a_token_for_its_claim(make):
    assert was_unsuspended_by_operator(stored_job(make, token="lease/1/uid-c")) is True
    for token in ("lease/1/uid-other", "1/uid-c", "a/lease/1/uid-c", None):
        assert was_unsuspended_by_operator(stored_job(make, token=token)) is False
