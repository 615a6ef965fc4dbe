"""Tests of CRD validation without the webhook. Errors must name the field, the value and the fix.

The same cases run against the embedded API server and a real one.
"""

import copy

import pytest

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from kube_sandbox.apimachinery.status import ApiStatusError

GROUPS, NODES, CLAIMS, RECLAIMS, SCHEDULES = "groups", "nodes", "nodeclaims", "nodereclaims", "scheduledmachines"
KINDS = {GROUPS: Group, NODES: Node, CLAIMS: NodeClaim, RECLAIMS: NodeReclaim, SCHEDULES: ScheduledMachine}

POD = {"image": "busybox"}
VALID_SPECS = {
    GROUPS: {},
    NODES: {"kubernetesNodeName": "w1", "startupPodSpec": POD, "shutdownPodSpec": POD},
    CLAIMS: {"slotRef": {"name": "w1"}, "request": {"call": "Manual", "group": "rack"}},
    RECLAIMS: {"slotRef": {"name": "w1"}},
    SCHEDULES: {"slotRef": {"name": "w1"}, "schedule": {"daysOfWeek": ["mon-fri"], "hoursOfDay": ["9-17"]}},
}
EMBEDDED_OBJECT = {"apiVersion": "anything", "kind": "", "spec": {"any": {"thing": [1]}}}
LOOSEST_FIVE_SPOT_SPEC = {
    # A malformed spec that the finos/5-spot CRD accepts. Our CRD must accept it too, because it is within the size
    # limits. The controller reports the errors.
    "schedule": {"daysOfWeek": ["x" * 1024] * 256, "hoursOfDay": [""], "timezone": "Z" * 64},
    "clusterName": "A" * 62 + ".",
    "bootstrapSpec": EMBEDDED_OBJECT,
    "infrastructureSpec": EMBEDDED_OBJECT,
    "machineTemplate": {"labels": dict.fromkeys(map(str, range(200)), "x" * 300), "annotations": {"a b": ""}},
    "priority": 255,
    "gracefulShutdownTimeout": "",
    "nodeDrainTimeout": "soon" * 256,
    "killSwitch": True,
    "killIfCommands": [" " * 256] * 100,
    "nodeTaints": [{"key": "k" * 900, "value": None, "effect": "NoExecute"}] * 50,
}

MOUNT = {"name": "a", "mountPath": "/a", "secretName": "s"}


def tolerating(**toleration):
    return {"tolerations": [toleration]}


def resources(limits, requests=None):
    return {"resources": {"limits": limits, "requests": requests or {}}}


def ignoring(**entry):
    return {"wakeOnDemand": {"ignorePods": [entry]}}


def ignoring_labels(key, operator, *values):
    return ignoring(labelSelector={"matchExpressions": [{"key": key, "operator": operator, "values": values}]})


IGNORED = "spec.wakeOnDemand.ignorePods[0]"
REQUIREMENT = f"{IGNORED}.labelSelector.matchExpressions[0]"
INVALID_CASES = [
    # Columns: plural, name, change to a valid spec, then the field, value and fix expected in the error.
    (GROUPS, "w1", {"template": {"capacity": {"cpu": "16 cores"}}}, "spec.template.capacity", '"16 cores"', '"500m"'),
    (NODES, "w1", {"nodeCapacity": {"memory": "32 GB"}}, "spec.nodeCapacity", '"32 GB"', '"32Gi"'),
    (NODES, "w1", {"nodeCapacity": {"cpu": -16}}, "spec.nodeCapacity", '"-16"', '"500m"'),
    (NODES, "w1", {"nodeCapacity": {"cpu": "-1m"}}, "spec.nodeCapacity", '"-1m"', '"500m"'),
    (NODES, "w1", {"nodeAnnotations": {"my note": ""}}, "spec.nodeAnnotations", '"my note"', "DOMAIN/NAME"),
    (NODES, "w1", {"nodeAnnotations": dict.fromkeys("ab", "x" * 2**16)}, "spec.nodeAnnotations", "128 KiB", "shorten"),
    (GROUPS, "w1", ignoring(), IGNORED, "every pod", "set namespace"),
    (GROUPS, "w1", ignoring(name="typo"), IGNORED, "every pod", "set namespace"),
    (GROUPS, "w1", ignoring(namespace="*"), f"{IGNORED}.namespace", '"*"', "lower-case letters"),
    (
        GROUPS,
        "w1",
        ignoring(namespace="a", labelSelector={"app": "b"}),
        f"{IGNORED}.labelSelector",
        "every pod",
        "set matchLabels",
    ),
    (
        GROUPS,
        "w1",
        ignoring(labelSelector={"matchLabels": {"a b": ""}}),
        f"{IGNORED}.labelSelector.matchLabels",
        '"a b"',
        "NAME",
    ),
    (GROUPS, "w1", ignoring_labels("app", "DoesNotExist"), IGNORED, "every pod", "In or Exists"),
    (GROUPS, "w1", ignoring_labels("app", "In"), f"{REQUIREMENT}.values", "operator", "list values for In"),
    (GROUPS, "w1", ignoring_labels("app", "Equals", "a"), f"{REQUIREMENT}.operator", '"Equals"', '"In"'),
    (GROUPS, "w1", ignoring_labels("app", "In", "a*"), f"{REQUIREMENT}.values[0]", '"a*"', "use letters"),
    (GROUPS, "w1", {"scaleDownUnneededTime": "10"}, "spec.scaleDownUnneededTime", '"10"', "1h30m or 14d"),
    (GROUPS, "w1", {"scaleDownUnneededTime": 10}, "spec.scaleDownUnneededTime", '"10"', "1h30m or 14d"),
    (GROUPS, "w1", {"drain": {"timeout": "5 minutes"}}, "spec.drain.timeout", '"5 minutes"', "1h30m or 14d"),
    (GROUPS, "w1", {"maintenance": {"afterOff": "2w"}}, "spec.maintenance.afterOff", '"2w"', "1h30m or 14d"),
    (GROUPS, "w1", {"maintenance": {"afterOff": 14}}, "spec.maintenance.afterOff", '"14"', "1h30m or 14d"),
    (GROUPS, "w1", {"maintenance": {"afterOff": "1000d1s"}}, "spec.maintenance.afterOff", '"1000d1s"', "at most 1000d"),
    (GROUPS, "w1", {"maintenance": {"afterOff": "24001h"}}, "spec.maintenance.afterOff", '"24001h"', "at most 1000d"),
    (GROUPS, "w1", {"maintenance": {"afterOff": "0d"}}, "spec.maintenance.afterOff", '"0d"', "greater than zero"),
    (GROUPS, "w1", {"maxNodeProvisionTime": "0s"}, "spec.maxNodeProvisionTime", '"0s"', "greater than zero"),
    (
        GROUPS,
        "w1",
        {"scaleDownUtilizationThreshold": "50%"},
        "spec.scaleDownUtilizationThreshold",
        '"50%"',
        "such as 0.5",
    ),
    (
        GROUPS,
        "w1",
        {"scaleDownUtilizationThreshold": -0.5},
        "spec.scaleDownUtilizationThreshold",
        "-0.5",
        "greater than",
    ),
    (GROUPS, "w1", {"minSize": -1}, "spec.minSize", "-1", "greater than or equal to 0"),
    (GROUPS, "w1", {"minSize": 3, "maxSize": 2}, "spec.minSize", "maxSize", "raise maxSize"),
    (
        GROUPS,
        "w1",
        {"nodeTaints": [{"key": "a b", "effect": "NoSchedule"}]},
        "spec.nodeTaints[0].key",
        '"a b"',
        "DOMAIN/NAME",
    ),
    (
        GROUPS,
        "w1",
        {"nodeTaints": [{"key": "a", "effect": "Never"}]},
        "spec.nodeTaints[0].effect",
        '"Never"',
        '"NoExecute"',
    ),
    (GROUPS, "w1", {"nodeTaints": [{"key": "a"}]}, "spec.nodeTaints[0].effect", "Required", "Required"),
    (
        GROUPS,
        "w1",
        {"nodeTaints": [{"key": "a", "effect": "NoExecute"}] * 2},
        "spec.nodeTaints[1]",
        "Duplicate",
        "NoExecute",
    ),
    (GROUPS, "w1", {"nodeLabels": {"my rack": "1"}}, "spec.nodeLabels", '"my rack"', "DOMAIN/NAME"),
    (GROUPS, "w1", {"nodeLabels": {"rack": "top shelf"}}, "spec.nodeLabels", '"top shelf"', "use letters"),
    (GROUPS, "g" * 64, {}, "metadata.name", "g" * 64, "choose a shorter name"),
    (NODES, "n" * 64, {}, "metadata.name", "n" * 64, "choose a shorter name"),
    (NODES, "w1", {"kubernetesNodeName": "W_1"}, "spec.kubernetesNodeName", '"W_1"', "lower-case"),
    (NODES, "w1", {"kubernetesNodeName": ""}, "spec.kubernetesNodeName", '""', "at least 1"),
    (NODES, "w1", {"startupPodSpec": {}}, "spec.startupPodSpec.image", "Required", "Required"),
    *(
        (NODES, "w1", {"startupPodSpec": POD | pod}, f"spec.startupPodSpec.{field}".rstrip("."), value, fix)
        for pod, field, value, fix in (
            (tolerating(key="k", operator="Exists", value="true"), "tolerations[0].value", '"true"', "operator Equal"),
            (tolerating(operator="Equal"), "tolerations[0].operator", "if key is empty", "use Exists"),
            (tolerating(key="k", tolerationSeconds=5), "tolerations[0].tolerationSeconds", "tolerationSeconds", "set"),
            (tolerating(key="a..b/k"), "tolerations[0].key", '"a..b/k"', "DOMAIN/NAME"),
            (resources({"gpu": "1"}), "resources.limits", '"gpu"', "example.com/gpu"),
            (resources({"storage": "1Gi"}), "resources.limits", '"storage"', "ephemeral-storage"),
            (resources({"pods": "1"}), "resources.limits", '"pods"', "use cpu, memory"),
            (resources({"cpu": "1"}, {"cpu": "2"}), "resources.requests", 'cpu "2"', "raise the limit"),
            (resources({"cpu": "1e999"}), "resources.limits", '"1e999"', "500m"),
            (resources({"example.com/gpu": "500m"}), "resources.limits", '"500m"', 'use a device count such as "1"'),
            (resources({}, {"example.com/gpu": "1"}), "resources.requests", "example.com/gpu", "set the limit"),
            (resources({"hugepages-2Mi": "4Mi"}), "resources", "hugepages-2Mi", "requires cpu or memory"),
            (resources({"hugepages-2Mi": "3Mi", "cpu": "1"}), "resources.limits", '"3Mi"', "multiple of the page size"),
            ({"volumes": [MOUNT, MOUNT | {"name": "b"}]}, "volumes", "same mountPath", "change one of them"),
            ({"nodeSelector": {"-a-/k": "v"}}, "nodeSelector", '"-a-/k"', "DOMAIN/NAME"),
            ({"command": ["x" * 32768] * 8, "args": ["x"]}, "", "262144", "mount a ConfigMap"),
        )
    ),
    (
        GROUPS,
        "w1",
        {"nodeTaints": [{"key": "node.cilium.io/agent-not-ready", "effect": "NoExecute"}]},
        "spec.nodeTaints",
        "nodeReadinessTaints",
        "remove it from one of the two lists",
    ),
    (
        NODES,
        "w1",
        {"startupPodSpec": POD | {"image": "busy box"}},
        "spec.startupPodSpec.image",
        '"busy box"',
        "remove the spaces",
    ),
    (
        NODES,
        "w1",
        {"shutdownPodSpec": POD | {"priorityClassName": "Very High"}},
        "spec.shutdownPodSpec.priorityClassName",
        '"Very High"',
        "lower-case letters",
    ),
    (
        NODES,
        "w1",
        {"startupPodSpec": POD | {"volumes": [{"name": "bmc", "mountPath": "/bmc"}]}},
        "spec.startupPodSpec.volumes[0]",
        '"bmc"',
        "exactly one of secretName and configMapName",
    ),
    (
        NODES,
        "w1",
        {"startupPodSpec": POD | {"volumes": [{"name": "bmc", "mountPath": "bmc", "secretName": "bmc"}]}},
        "spec.startupPodSpec.volumes[0].mountPath",
        '"bmc"',
        "use an absolute path",
    ),
    (
        NODES,
        "w1",
        {"startupPodSpec": POD | {"env": [{"name": "BMC HOST"}]}},
        "spec.startupPodSpec.env[0]",
        '"BMC HOST"',
        "use letters",
    ),
    (NODES, "w1", {"pricing": {"hourlyRate": "cheap"}}, "spec.pricing.hourlyRate", '"cheap"', "0.012"),
    (NODES, "w1", {"watts": {"idle": 90, "max": 60}}, "spec.watts", "watts.idle", "lower idle or raise max"),
    (NODES, "w1", {"circuit": {"name": "Garage 1"}}, "spec.circuit.name", '"Garage 1"', "lower-case"),
    (NODES, "w1", {"circuit": {"name": "g", "maxBooting": 0}}, "spec.circuit.maxBooting", "0", "greater than or equal"),
    (NODES, "w1", {"killIfCommands": [""]}, "spec.killIfCommands[0]", '""', "at least 1"),
    (CLAIMS, "c1", {"slotRef": {"name": "W1"}}, "spec.slotRef.name", '"W1"', "lower-case"),
    (CLAIMS, "c1", {"request": {"call": "manual", "group": "rack"}}, "spec.request.call", '"manual"', '"Manual"'),
    (CLAIMS, "c1", {"request": {"call": "Manual"}}, "spec.request.group", "Required", "Required"),
    (CLAIMS, "c1", {"deadlineAt": "tomorrow"}, "spec.deadlineAt", '"tomorrow"', "date-time"),
    (
        CLAIMS,
        "c1",
        {"ttlSecondsAfterFinished": -1},
        "spec.ttlSecondsAfterFinished",
        "-1",
        "greater than or equal to 0",
    ),
    (CLAIMS, "c1", {"drainTimeout": "24h1s"}, "spec.drainTimeout", '"24h1s"', "at most 24h"),
    (CLAIMS, "c1", {"drainTimeout": "25h1µs"}, "spec.drainTimeout", '"25h1µs"', "at most 24h"),
    *(
        (
            CLAIMS,
            "c1",
            {"request": {"call": call, "group": "rack"}, "expiresAt": "2026-12-24T18:00:00Z"},
            "spec.expiresAt",
            f'"{call}"',
            "remove expiresAt",
        )
        for call in ("IncreaseSize", "Schedule", "Adopt")
    ),
    (CLAIMS, "c1", {"drainTimeout": 0}, "spec.drainTimeout", '"0"', "1h30m or 14d"),
    (RECLAIMS, "w2", {}, "metadata.name", '"w2"', "one NodeReclaim per slot"),
    (SCHEDULES, "s", {"slotRef": None}, "spec", "clusterName", "set either slotRef"),
    (SCHEDULES, "s", {"clusterName": "home"}, "spec", "for Cluster API", "remove them, or remove slotRef"),
    (SCHEDULES, "s", {"mode": "always"}, "spec.mode", '"always"', '"Always"'),
    (SCHEDULES, "s", {"schedule": {"windows": [{"from": "9:00"}]}}, "spec.schedule.windows[0].to", "Req", "Required"),
    (SCHEDULES, "s", {"schedule": {"hoursOfDay": [9.5]}}, "spec.schedule.hoursOfDay[0]", "number", "string"),
    (SCHEDULES, "s", {"killIfCommands": [""]}, "spec.killIfCommands[0]", '""', "at least 1"),
]


def body(plural, name, change=None):
    """Build a valid object and apply `change` to its spec. A value of None removes the field."""
    info = KINDS[plural].resource
    spec = {key: value for key, value in (VALID_SPECS[plural] | (change or {})).items() if value is not None}
    return copy.deepcopy({"apiVersion": info.api_version, "kind": info.kind, "metadata": {"name": name}, "spec": spec})


@pytest.fixture
def create_valid(api, collection_path):
    """Return a function that creates a valid object of the given resource."""

    def create(plural, name, change=None):
        return api.create(collection_path(KINDS[plural]), body(plural, name, change))

    return create


@pytest.mark.parametrize(("plural", "name", "change", "field", "value", "fix"), INVALID_CASES)
@pytest.mark.matrix
def test_invalid_spec_is_rejected_with_field_value_and_fix(
    api, collection_path, plural, name, change, field, value, fix
):
    with pytest.raises(ApiStatusError) as rejected:
        api.create(collection_path(KINDS[plural]), body(plural, name, change))
    message = str(rejected.value)
    assert rejected.value.code == 422
    assert field in message
    assert value in message
    assert fix in message


@pytest.mark.parametrize("plural", VALID_SPECS)
def test_minimal_object_is_accepted_and_parsed(create_valid, plural):
    kind = KINDS[plural]
    read = kind.from_json(create_valid(plural, "w1"))
    assert read.name == "w1"
    assert read.to_json()["kind"] == kind.resource.kind


def test_slot_accepts_an_unquoted_quantity_and_capitals_in_an_annotation_key(create_valid):
    stored = create_valid(NODES, "w1", {"nodeCapacity": {"cpu": 16}, "nodeAnnotations": {"Example.com/Note": "a b"}})
    spec = Node.from_json(stored).spec
    assert (spec.node_capacity, spec.node_annotations) == ({"cpu": "16"}, {"Example.com/Note": "a b"})


def test_server_defaults_match_model_defaults(create_valid):
    assert Group.from_json(create_valid(GROUPS, "w3")).spec == Group().spec
    plain = Node.from_json(body(NODES, "w3"))
    assert Node.from_json(create_valid(NODES, "w3")).spec == plain.spec


@pytest.mark.parametrize(
    ("change", "expected_error"),
    [
        ({"slotRef": {"name": "w2"}}, "spec.slotRef is immutable: delete this claim and create a new one"),
        ({"request": {"call": "Schedule"}}, "spec.request.call is immutable: delete this claim and create a new one"),
        ({"request": {"group": "other"}}, "spec.request.group is immutable: delete this claim and create a new one"),
    ],
)
def test_claim_slot_call_and_group_are_immutable(api, base_path, create_valid, change, expected_error):
    create_valid(CLAIMS, "c2")
    with pytest.raises(ApiStatusError) as rejected:
        api.patch(f"{base_path}/{CLAIMS}/c2", {"spec": change})
    assert expected_error in str(rejected.value)


def test_five_spot_manifest_can_be_created_disabled_and_deleted(api, collection_path):
    path = collection_path(ScheduledMachine)
    api.create(path, body(SCHEDULES, "from-before", {**LOOSEST_FIVE_SPOT_SPEC, "slotRef": None}))
    changed = api.patch(f"{path}/from-before", {"spec": {"schedule": {"enabled": False}, "killSwitch": False}})
    assert not ScheduledMachine.from_json(changed).spec.schedule.enabled
    api.patch(f"{path}/from-before", {"metadata": {"finalizers": ["5spot.finos.org/scheduledmachine"]}})
    api.delete(f"{path}/from-before")
    api.patch(f"{path}/from-before", {"metadata": {"finalizers": None}})
    assert api.request("GET", f"{path}/from-before").status == 404


@pytest.mark.parametrize("slot", [{"name": "w2"}, None])
def test_scheduled_machine_slot_ref_is_immutable(api, collection_path, create_valid, slot):
    create_valid(SCHEDULES, "s2")
    with pytest.raises(ApiStatusError) as rejected:
        api.patch(f"{collection_path(ScheduledMachine)}/s2", {"spec": {"slotRef": slot}})
    assert "slotRef is immutable: delete this ScheduledMachine and create a new one" in str(rejected.value)


def test_claim_deadline_can_be_cleared_and_set(api, base_path, create_valid):
    create_valid(CLAIMS, "c3", {"deadlineAt": "2026-03-04T09:53:15.123456Z", "maxNodeProvisionTime": "15m"})
    path = f"{base_path}/{CLAIMS}/c3"
    assert NodeClaim.from_json(api.patch(path, {"spec": {"deadlineAt": None}})).spec.deadline_at is None
    later = api.patch(path, {"spec": {"deadlineAt": "2026-03-04T10:53:15Z"}})
    assert later["spec"]["deadlineAt"] == "2026-03-04T10:53:15Z"


def test_shutdown_attempts_can_be_reset(api, base_path, create_valid):
    create_valid(CLAIMS, "c4")
    path = f"{base_path}/{CLAIMS}/c4/status"
    api.patch(path, {"status": {"shutdownAttempts": 3, "lastShutdownAttemptAt": "2026-03-04T10:53:15Z"}})
    reset = api.patch(path, {"status": {"shutdownAttempts": 0, "lastShutdownAttemptAt": None}})
    assert NodeClaim.from_json(reset).status.shutdown_attempts == 0
    assert NodeClaim.from_json(reset).status.last_shutdown_attempt_at is None


def test_status_is_dropped_on_create(api, base_path, create_valid):
    create_valid(CLAIMS, "c5")
    assert api.get(f"{base_path}/{CLAIMS}/c5")["status"] == {"observedGeneration": -1}


@pytest.mark.parametrize("status", [{"phase": "running"}, {"shutdownAttempts": -1}])
def test_invalid_claim_status_is_rejected(api, base_path, create_valid, status):
    create_valid(CLAIMS, "c6")
    with pytest.raises(ApiStatusError) as rejected:
        api.patch(f"{base_path}/{CLAIMS}/c6/status", {"status": status})
    # Older servers omit the "status." prefix.
    assert rejected.value.status["details"]["causes"][0]["field"].removeprefix("status.") in status


def test_strict_validation_names_misspelled_field(api, base_path):
    misspelled = body(NODES, "w4")
    misspelled["spec"]["kubernetesNodename"] = "w4"
    with pytest.raises(ApiStatusError) as rejected:
        api.create(f"{base_path}/{NODES}", misspelled, fieldValidation="Strict")
    assert 'unknown field "spec.kubernetesNodename"' in str(rejected.value)
