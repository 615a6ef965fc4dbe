import pytest

from homelab_api import names
from homelab_api.v2alpha1 import MinimalPodSpec
from homelab_autoscaler.lifecycle.job_spec import JobOptions, build_job, shutdown_job_name, startup_job_name
from homelab_autoscaler.lifecycle.power_command import PowerCommand, ask_command

POD = MinimalPodSpec.model_validate(
    {
        "image": "registry.example.com/power:1",
        "command": ["wake"],
        "env": [{"name": "MAC", "value": "aa:bb"}, {"name": "HOMELAB_SLOT", "value": "forged"}],
        "volumes": [{"name": "bmc", "mountPath": "/secrets", "secretName": "bmc-01"}],
        "timeoutSeconds": 120,
    }
)


def build(make, claim=None):
    return build_job("j", "startup", make.slot(), claim, PowerCommand(POD), JobOptions(), ["node-worker-02"])


@pytest.mark.requirement("CLAIM-151")
def test_a_lifecycle_job_starts_suspended_runs_once_and_has_an_end(make):
    spec = build(make, make.claim())["spec"]
    assert spec["suspend"] is True
    assert spec["backoffLimit"] == 0
    assert spec["activeDeadlineSeconds"] == 120
    assert spec["ttlSecondsAfterFinished"] == 600
    pod = spec["template"]["spec"]
    assert pod["restartPolicy"] == "Never"
    assert pod["terminationGracePeriodSeconds"] == 1


@pytest.mark.requirement("FIELD-8")
def test_a_container_asks_for_the_memory_that_it_may_use_unless_its_slot_knows_better(make):
    def resources(command):
        job = build_job("j", "startup", make.slot(), None, command, JobOptions(), [])
        return job["spec"]["template"]["spec"]["containers"][0]["resources"]

    driven = make.slot(spec={"power": {"redfish": {"address": "https://bmc.example", "secretName": "bmc"}}})
    for command, memory in ((PowerCommand(POD), "256Mi"), (ask_command(driven, "ours"), "128Mi")):
        assert resources(command) == {"requests": {"cpu": "10m", "memory": memory}, "limits": {"memory": memory}}
    own = {"requests": {"memory": "1Gi"}}
    assert resources(PowerCommand(POD.model_copy(update={"resources": own}))) == own


@pytest.mark.requirement("CLAIM-224", "FAULT-124")
def test_its_pod_is_restricted_and_carries_no_token(make):
    pod = build(make)["spec"]["template"]["spec"]
    assert pod["automountServiceAccountToken"] is False
    assert pod["serviceAccountName"] == "homelab-autoscaler-job"
    context = pod["containers"][0]["securityContext"]
    assert context["runAsNonRoot"] is True
    assert context["allowPrivilegeEscalation"] is False
    assert context["capabilities"] == {"drop": ["ALL"]}
    assert not {"hostNetwork", "hostPID", "hostIPC"} & set(pod)


@pytest.mark.requirement("FAULT-124")
def test_its_environment_is_what_the_slot_declares_and_its_context_alone(make, monkeypatch):
    for name in ("HTTPS_PROXY", "NO_PROXY", "KUBECONFIG"):
        monkeypatch.setenv(name, "the manager's")
    pod = build(make)["spec"]["template"]["spec"]
    declared = [entry["name"] for entry in pod["containers"][0]["env"]]
    context = [
        "HOMELAB_SLOT",
        "HOMELAB_SLOT_UID",
        "HOMELAB_OPERATION",
        "HOMELAB_CLAIM_UID",
        "HOMELAB_CLAIM",
        "HOMELAB_NODE",
        "JOB_NAME",
    ]
    assert declared == ["MAC", *context]
    assert pod["enableServiceLinks"] is False


@pytest.mark.requirement("CLAIM-217")
def test_it_never_runs_on_a_machine_of_a_pool_and_is_not_evicted_for_one(make):
    template = build(make)["spec"]["template"]
    assert away(template) == (
        [{"key": names.LABEL_GROUP, "operator": "DoesNotExist"}],
        ["node-worker-01", "node-worker-02"],
    )
    assert template["metadata"]["annotations"][names.ANNOTATION_SAFE_TO_EVICT] == "false"


def away(template):
    """What keeps the pod off nodes: the requirements of labels, and the nodes that are named one by one."""
    terms = template["spec"]["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    (term,) = terms["nodeSelectorTerms"]
    assert all((item["key"], item["operator"]) == ("metadata.name", "NotIn") for item in term["matchFields"])
    return term["matchExpressions"], [node for item in term["matchFields"] for node in item["values"]]


def test_its_own_node_is_named_first_and_of_the_others_as_many_as_fit_in_one_order(make):
    others = [f"node-{number:04}" for number in range(1000)]
    jobs = [
        build_job("j", "startup", make.slot(), None, PowerCommand(POD), JobOptions(), nodes)
        for nodes in (others, [*reversed(others), "node-worker-01"])
    ]
    assert jobs[0] == jobs[1]
    _, named = away(jobs[0]["spec"]["template"])
    assert named == ["node-worker-01", *others[:255]]


@pytest.mark.requirement("FIELD-119")
def test_a_name_that_no_node_can_have_stays_out_of_the_jobs_of_others(make):
    long = ".".join(["n" * 60] * 4)
    others = ["node-worker-02", "Upper", "with space", "n" * 254, "", "-a", long]
    _, named = away(
        build_job("j", "startup", make.slot(), None, PowerCommand(POD), JobOptions(), others)["spec"]["template"]
    )
    assert named == ["node-worker-01", long, "node-worker-02"]


@pytest.mark.requirement("CLAIM-150", "STATE-153")
def test_the_claim_is_its_controller_owner_and_the_slot_the_second(make):
    owners = build(make, make.claim())["metadata"]["ownerReferences"]
    assert [(owner["kind"], owner.get("controller")) for owner in owners] == [("NodeClaim", True), ("Node", None)]
    alone = build(make)["metadata"]["ownerReferences"]
    assert [(owner["kind"], owner.get("controller")) for owner in alone] == [("Node", True)]


@pytest.mark.requirement("FAULT-129")
def test_secrets_reach_the_script_as_files_and_its_context_cannot_be_forged(make):
    pod = build(make, make.claim())["spec"]["template"]["spec"]
    assert pod["volumes"] == [{"name": "bmc", "secret": {"secretName": "bmc-01"}}]
    env = {entry["name"]: entry["value"] for entry in pod["containers"][0]["env"]}
    assert env["HOMELAB_SLOT"] == "worker-01"
    assert env["MAC"] == "aa:bb"


@pytest.mark.requirement("CLAIM-142", "FAULT-131")
def test_names_are_deterministic_and_fit_into_a_label(make):
    assert startup_job_name("worker-01-7f4b9c00", "u") == "worker-01-7f4b9c00-startup"
    assert shutdown_job_name(make.slot(), 4) == "worker-01-shutdown-4"
    assert len(startup_job_name("c" * 80, "0123-4567-89ab")) <= 63
    assert startup_job_name("c" * 80, "01234567") != startup_job_name("c" * 80, "76543210")


TOKENS = "/var/run/secrets/kubernetes.io/serviceaccount"


def pod_of(make, options=None, **fields):
    pod = MinimalPodSpec.model_validate({"image": "i", **fields})
    job = build_job("j", "startup", make.slot(), None, PowerCommand(pod), options or JobOptions())
    return job["spec"]["template"]["spec"]


@pytest.mark.requirement("FIELD-191")
def test_a_token_is_mounted_only_for_an_account_that_the_installation_names(make):
    named = JobOptions(token_accounts=("power-*",))
    for options, account in ((None, "power-1"), (named, "other"), (named, None)):
        pod = pod_of(make, options, **({"serviceAccount": account} if account else {}))
        assert pod["serviceAccountName"] == (account or "homelab-autoscaler-job")
        assert (pod["automountServiceAccountToken"], pod["volumes"]) == (False, [])
    pod = pod_of(make, named, serviceAccount="power-1", volumes=[volume("service-account-token", "/a")])
    _, projected = pod["volumes"]
    assert pod["automountServiceAccountToken"] is False
    assert projected["name"] == "service-account-token-0"
    token, authority, namespace = projected["projected"]["sources"]
    assert token["serviceAccountToken"]["path"] == "token"
    assert authority["configMap"]["name"] == "kube-root-ca.crt"
    assert namespace["downwardAPI"]["items"][0]["path"] == "namespace"
    mounts = pod["containers"][0]["volumeMounts"]
    assert mounts[-1] == {"name": projected["name"], "mountPath": TOKENS, "readOnly": True}


@pytest.mark.parametrize(("seconds", "token"), [(60, 600), (300, 600), (601, 601), (86400, 86400)])
def test_a_token_lasts_as_long_as_the_script_may_and_no_less_than_a_server_issues(make, seconds, token):
    options = JobOptions(token_accounts=("*",))
    pod = pod_of(make, options, serviceAccount="power", timeoutSeconds=seconds)
    (source, *_) = pod["volumes"][0]["projected"]["sources"]
    assert source["serviceAccountToken"]["expirationSeconds"] == token


def test_a_volume_at_the_place_of_the_token_keeps_it(make):
    pod = pod_of(make, JobOptions(token_accounts=("*",)), serviceAccount="power", volumes=[volume("own", TOKENS)])
    assert [entry["name"] for entry in pod["volumes"]] == ["own"]


def volume(name, path):
    return {"name": name, "mountPath": path, "secretName": "s"}
