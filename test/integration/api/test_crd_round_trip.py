"""Tests that every model field survives a round trip through the API server."""

from datetime import UTC, datetime, timedelta

import pytest

from homelab_api.crd import definitions
from homelab_api.crd.retired_fields import RETIRED_FIELDS
from homelab_api.fivespot.v1beta1 import (
    ClaimRef,
    EmbeddedObject,
    ExtraMetadata,
    MachinePhase,
    Mode,
    NodeTaint,
    ObjectRef,
    ReclaimStatus,
    Schedule,
    ScheduledMachine,
    ScheduledMachineSpec,
    ScheduledMachineStatus,
    ScheduleException,
    TimeWindow,
)
from homelab_api.meta import Condition, ObjectMeta
from homelab_api.v2alpha1 import (
    Call,
    Circuit,
    ClaimPhase,
    ClaimSlotRef,
    DisplayStatus,
    DisplayStatusChange,
    Drain,
    EnvVar,
    Group,
    GroupHealth,
    GroupSpec,
    GroupStatus,
    LastClaim,
    MinimalPodSpec,
    Node,
    NodeClaim,
    NodeClaimRequest,
    NodeClaimSpec,
    NodeClaimStatus,
    NodeHistory,
    NodeReclaim,
    NodeReclaimSpec,
    NodeReclaimStatus,
    NodeTemplate,
    OnDrainTimeout,
    PowerState,
    Pricing,
    Reason,
    ReclaimPhase,
    ReclaimSource,
    SlotPhase,
    SlotRef,
    SlotSpec,
    SlotStatus,
    SlotTransition,
    Volume,
    Watts,
)
from homelab_api.v2alpha1.group import DEFAULT_READINESS_TAINTS

TIMESTAMP = datetime(2026, 3, 4, 9, 38, 15, 250000, tzinfo=UTC)
TAINT = DEFAULT_READINESS_TAINTS[1].model_copy(update={"value": "x", "time_added": TIMESTAMP})
CONDITION = Condition(
    type="Ready",
    status="Unknown",
    reason="Why",
    message="because",
    last_transition_time=TIMESTAMP,
    observed_generation=2,
)
POD = MinimalPodSpec(
    image="example/power:1",
    command=["power"],
    args=["on"],
    env=[EnvVar(name="HOST", value="bmc")],
    volumes=[
        Volume(name="secret", mount_path="/secret", secret_name="bmc"),
        Volume(name="config", mount_path="/config", config_map_name="bmc"),
    ],
    service_account="power",
    priority_class_name="high",
    ttl_seconds_after_finished=700,
    timeout_seconds=90,
    node_selector={"role": "infra"},
    tolerations=[
        {"key": "a", "operator": "Equal", "value": "b", "effect": "NoExecute", "tolerationSeconds": 5},
        {"operator": "Exists"},
    ],
    resources={"requests": {"cpu": "10m"}, "limits": {"memory": "16Mi"}},
)
METADATA = ObjectMeta(name="w1")
REF = ObjectRef(api_version="cluster.x-k8s.io/v1beta2", kind="Machine", name="m", namespace="lab", uid="u")
EMBEDDED_OBJECT = EmbeddedObject(
    api_version="k0smotron.io/v1beta1",
    kind="Part",
    metadata={"name": "n", "namespace": "ns", "labels": {"a": "b"}, "annotations": {"c": "d"}},
    spec={"any": [{"thing": 1}]},
)
SCHEDULE = Schedule(
    days_of_week=["mon-fri"],
    hours_of_day=["9-17"],
    windows=[TimeWindow(days=["sat"], from_="22:30", to="06:00")],
    exceptions=[ScheduleException(from_="2026-12-24", to="2026-12-26", reason="Christmas")],
    timezone="Europe/Berlin",
    enabled=True,
)
REFERENCE = Schedule(api_version="spotschedules.5spot.finos.org/v1alpha1", kind="TimeBasedSpotSchedule", name="days")

REQUESTS = [
    {"source": "Manual", "requester": "a user", "until": TIMESTAMP, "end": "never", "wakes": True, "overruledBy": "off"}
]
CLAIM_ENERGY = {"onSeconds": 60, "joules": 3600, "source": "measured"}
ENERGY_COUNTERS = {"onSeconds": 60, "measuredJoules": 3600, "savedJoules": 5}
ENERGY_RECORD = {
    "since": TIMESTAMP,
    "openInterval": {
        "from": TIMESTAMP,
        "state": "on",
        "watts": 60,
        "savedWatts": 1,
        "source": "measured",
        "meterJoules": 2**40,
        "pricePerKWh": "0.32",
    },
    "days": [
        {
            "date": "2026-03-29",
            "joules": 3600,
            "unknownSeconds": 1,
            "unknownWattsSeconds": 2,
            **ENERGY_COUNTERS,
        }
    ],
    "totalJoules": 3600,
    "lastSession": {"from": TIMESTAMP, "until": TIMESTAMP, "watts": 60, "measuredJoules": 3600},
    "counters": {"since": TIMESTAMP, "estimatedJoules": 1, "costMicros": 320, **ENERGY_COUNTERS},
}

PERIOD = {"from": TIMESTAMP, "until": TIMESTAMP}
STRETCH = {"from": TIMESTAMP, "causes": ["a user (alice)"], "intent": "User"}
TOTALS = dict.fromkeys(
    ("onSeconds", "joules", "measuredJoules", "savedJoules", "unknownSeconds", "unknownWattsSeconds"), 5
)
HISTORY = {
    "since": TIMESTAMP,
    "boots": [PERIOD | {"startInSlot": TIMESTAMP, "wokenBy": "a schedule", "stretches": [STRETCH], "ending": "Off"}],
    "gaps": [PERIOD | {"cause": "OperatorDown"}],
    "months": [{"month": "2026-03", "currency": "EUR", "costMicros": 1, "savedCostMicros": 2, **TOTALS}],
    "checkpoint": {
        "at": TIMESTAMP,
        "since": TIMESTAMP,
        "days": [{"date": "2026-03-04", **TOTALS}],
        "openInterval": ENERGY_RECORD["openInterval"] | {"watts": 1.5},
        "pricePerKWh": "0.32",
        "currency": "EUR",
    },
    "pool": "pool",
    "reportedCause": "a user (alice)",
}
CONNECTIONS = {"ports": [445], "ignoreClients": ["192.0.2.8/29"]}
PROBE = {
    "tcpSocket": {"host": "nas.lan", "port": 22},
    "timeoutSeconds": 3,
    "readiness": {"httpGet": {"host": "nas.lan", "port": 443, "path": "/ready", "scheme": "HTTPS"}},
    "aliases": ["192.0.2.7"],
}
FULL_OBJECTS = [
    Group(
        metadata=METADATA,
        spec=GroupSpec(
            energy={"pricePerKWh": "0.32", "currency": "EUR", "timeZone": "Europe/Berlin"},
            scale_down_utilization_threshold="0.5",
            scale_down_gpu_utilization_threshold="1.0",
            scale_down_unneeded_time=timedelta(minutes=10),
            scale_down_unready_time=timedelta(minutes=20),
            max_node_provision_time=timedelta(minutes=15),
            zero_or_max_node_scaling=True,
            ignore_daemon_sets_utilization=True,
            node_readiness_taints=[TAINT.model_copy(update={"key": "example.com/starting"})],
            node_taints=[TAINT],
            node_labels={"example.com/rack": "1"},
            min_size=1,
            max_size=3,
            template=NodeTemplate(
                capacity={"cpu": "8"}, allocatable={"cpu": "7500m"}, labels={"disk": "nvme"}, taints=[TAINT]
            ),
            drain=Drain(timeout=timedelta(seconds=90.5), on_timeout=OnDrainTimeout.FORCE),
            adopt_running_machines=True,
            wake_for_rollouts=True,
            node_objects="Keep",
            manual_power_on={"keepFor": "2h"},
            wake_on_demand={
                "pods": "Pinned",
                "idleTimeout": "5m",
                "preferNoSchedule": True,
                "ignorePods": [
                    {"namespace": "a"},
                    {
                        "namespace": "b",
                        "labelSelector": {
                            "matchLabels": {"c": "d"},
                            "matchExpressions": [{"key": "e", "operator": "NotIn", "values": ["f"]}],
                        },
                    },
                ],
            },
            ups={
                "nut": {"address": "ups.lan:3493", "name": "rack", "secretName": "nut"},
                "shedBelowCharge": 40,
                "resumeAboveCharge": 60,
            },
            maintenance={"afterOff": "7d", "windows": [{"days": ["sat"], "from": "22:30", "to": "06:00"}]},
        ),
        status=GroupStatus(
            wake_on_demand={
                "namespaces": ["default"],
                "priorityCutoff": -10,
                "unservedPods": 1,
                "firstUnservedPod": "default/web",
            },
            ups={
                "state": "OnBattery",
                "since": TIMESTAMP,
                "charge": 80,
                "unreachableSince": TIMESTAMP,
                "resumedAt": TIMESTAMP,
                "lowWhileChargedSince": TIMESTAMP,
            },
            manager_outages=[{"from": TIMESTAMP, "until": TIMESTAMP}],
            slots=3,
            on=1,
            off=2,
            target=1,
            health=GroupHealth.DEGRADED,
            last_scale_at=TIMESTAMP,
            last_scale_action="0 -> 1",
            conditions=[CONDITION],
            observed_generation=2,
        ),
    ),
    Node(
        metadata=METADATA,
        spec=SlotSpec(
            kubernetes_node_name="node-1.lan",
            depends_on=["host"],
            min_off_time=timedelta(seconds=30),
            startup_pod_spec=POD,
            shutdown_pod_spec=POD,
            reclaim_pod_spec=POD,
            pricing=Pricing(hourly_rate="0.012", pod_rate="0.001"),
            watts=Watts(idle=20, max=90, standby=3),
            circuit=Circuit(name="garage", max_booting=2),
            node_capacity={"nvidia.com/gpu": "1"},
            node_annotations={"example.com/serial": "A 1"},
            node_labels={"disk": "nvme"},
            node_taints=[TAINT],
            taints_to_remove=[TAINT],
            kill_if_commands=["steam"],
            allow_control_plane=True,
        ),
        status=SlotStatus(
            power_state=PowerState.ON,
            phase=SlotPhase.DRAINING,
            claim="w1-7f4b9c00",
            requests=REQUESTS,
            power_off_delays=[{"reason": "InUse", "message": "in use: guest 100 is running"}],
            obstacles=[{"reason": "DeviceShared", "message": "another slot has the plug", "blocksPowerOn": True}],
            last_claim=LastClaim(
                name="w1-00000000",
                uid="u",
                phase=ClaimPhase.FAILED,
                attempt=2,
                call=Call.INCREASE_SIZE,
                group="rack",
                reason=Reason.STARTUP_JOB_FAILED,
                requested_at=TIMESTAMP,
                deadline_at=TIMESTAMP,
                finished_at=TIMESTAMP,
                scaled_down_at=TIMESTAMP,
                shutdown_attempts=1,
                last_shutdown_attempt_at=TIMESTAMP,
                reached_ready=True,
                last_failure_at=TIMESTAMP,
                energy=CLAIM_ENERGY,
            ),
            last_transition_time=TIMESTAMP,
            previous_phase=SlotPhase.READY,
            display_status=DisplayStatus.STOPPING,
            display_status_since=TIMESTAMP,
            display_status_history=[DisplayStatusChange(at=TIMESTAMP, to=DisplayStatus.STOPPING)],
            recent_transitions=[
                SlotTransition(at=TIMESTAMP, from_phase=SlotPhase.READY, to=SlotPhase.DRAINING, claim="c", reason="r")
            ],
            recent_activations=[TIMESTAMP],
            energy=ENERGY_RECORD,
            meters={"verified": ["0123456789ab"], "resetAt": TIMESTAMP},
            activations_total=7,
            activations_last24_h=1,
            probe={"state": "NotReady", "message": "HTTP status 503", "address": "192.0.2.7", "since": TIMESTAMP},
            health="healthy",
            last_startup_time=TIMESTAMP,
            last_shutdown_time=TIMESTAMP,
            conditions=[CONDITION],
            observed_generation=2,
        ),
    ),
    NodeClaim(
        metadata=METADATA,
        spec=NodeClaimSpec(
            slot_ref=ClaimSlotRef(
                name="w1",
                api_version="infra.homecluster.dev/v2alpha1",
                kind="Node",
                namespace="lab",
                uid="u",
                resource_version="7",
                field_path="spec",
            ),
            request=NodeClaimRequest(call=Call.MANUAL, group="rack.left", delta=-2, nodes=["node-1"]),
            requested_by="ada",
            requested_at=TIMESTAMP,
            deadline_at=TIMESTAMP,
            expires_at=TIMESTAMP,
            max_node_provision_time=timedelta(minutes=15),
            ttl_seconds_after_finished=120,
            drain_timeout=timedelta(hours=24),
        ),
        status=NodeClaimStatus(
            energy=CLAIM_ENERGY,
            phase=ClaimPhase.BOOTING,
            reason=Reason.STARTUP_JOB_CREATED,
            message="Job w1-startup",
            attempt=2,
            node_name="node-1.lan",
            job_name="w1-startup",
            shutdown_attempts=1,
            last_shutdown_attempt_at=TIMESTAMP,
            requests=REQUESTS,
            used_by_pods=True,
            stray_pod={"name": "apps/web", "since": TIMESTAMP},
            shutdown_job_name="w1-shutdown-1",
            started_at=TIMESTAMP,
            power_requested_at=TIMESTAMP,
            ready_at=TIMESTAMP,
            finished_at=TIMESTAMP,
            conditions=[CONDITION],
            observed_generation=2,
        ),
    ),
    NodeHistory(metadata=METADATA, spec=HISTORY),
    NodeReclaim(
        metadata=METADATA,
        spec=NodeReclaimSpec(
            slot_ref=SlotRef(name="w1"),
            node_uid="u",
            reason="steam",
            requested_at=TIMESTAMP,
            source=ReclaimSource.AGENT,
            scheduled_machine="evenings",
        ),
        status=NodeReclaimStatus(
            phase=ReclaimPhase.HELD,
            node_name="desk",
            conditions=[CONDITION],
            observed_generation=2,
            deleted_replacements=[{"workload": "w", "podUid": "u"}],
        ),
    ),
    ScheduledMachine(
        metadata=METADATA,
        spec=ScheduledMachineSpec(
            schedule=SCHEDULE,
            mode=Mode.ALWAYS,
            cluster_name="home",
            bootstrap_spec=EMBEDDED_OBJECT,
            infrastructure_spec=EMBEDDED_OBJECT,
            machine_template=ExtraMetadata(labels={"a": "b"}, annotations={"c": "d"}),
            version="v1.34.1",
            kata={"kind": "Secret", "name": "kata"},
            kubeconfig_secret_ref={"name": "home"},
            priority=7,
            graceful_shutdown_timeout="1m",
            node_drain_timeout="2m",
            kill_switch=True,
            kill_if_commands=["steam"],
            node_taints=[NodeTaint(key="a", value="b", effect="NoExecute")],
        ),
        status=ScheduledMachineStatus(
            phase=MachinePhase.SHUTTING_DOWN,
            message="why",
            ready=True,
            workload_cluster={"secretName": "home-kubeconfig", "serverHash": "ab12"},
            in_schedule=True,
            spot_schedule={
                "resolved": True,
                "active": True,
                "reason": "Resolved",
                "message": "m",
                "providerGeneration": 2,
                "lastTransitionTime": TIMESTAMP,
            },
            next_activation=TIMESTAMP,
            next_cleanup=TIMESTAMP,
            last_scheduled_time=TIMESTAMP,
            shutdown_started_at=TIMESTAMP,
            node_ref=REF,
            provider_id="p",
            machine_ref=REF,
            bootstrap_ref=REF,
            infrastructure_ref=REF,
            claim_ref=ClaimRef(name="c", uid="u", call=Call.SCHEDULE),
            applied_node_taints=[NodeTaint(key="a", value="b", effect="NoExecute")],
            reclaim=ReclaimStatus(
                node_name="n",
                node_uid="u",
                reason="steam",
                requested_at="then",
                handled_at=TIMESTAMP,
                disabled_generation=3,
                by_hand=True,
                returned_at=TIMESTAMP,
                returns=1,
            ),
            conditions=[CONDITION],
            observed_generation=2,
        ),
    ),
    ScheduledMachine(metadata=METADATA, spec=ScheduledMachineSpec(schedule=REFERENCE, slot_ref=SlotRef(name="w1"))),
    Node(metadata=METADATA, spec=SlotSpec(probe=PROBE, wake_on_connection=CONNECTIONS, startup_pod_spec=POD)),
]
IDS = [f"{type(entry).__name__}{number}" for number, entry in enumerate(FULL_OBJECTS)]
LAST_EXAMPLE_FIELDS = {
    ".spec.slotRef",
    ".spec.slotRef.name",
    *(f".spec.schedule.{name}" for name in ("apiVersion", "kind", "name")),
}
"""Fields that only the last ScheduledMachine sets. They exclude the Cluster API fields and inline windows."""


def field_paths(schema, path=""):
    """Yield the path of every field in a schema, including fields of list items."""
    for name, child in schema.get("properties", {}).items():
        yield f"{path}.{name}"
        yield from field_paths(child.get("items", child), f"{path}.{name}")


def has_value(value, names):
    """Return whether the field path has a non-empty value, in any item of a list."""
    if isinstance(value, list):
        return any(has_value(entry, names) for entry in value)
    if not names:
        return value not in (None, "", [], {}, 0)
    return isinstance(value, dict) and has_value(value.get(names[0]), names[1:])


@pytest.mark.exhaustive
@pytest.mark.parametrize("full", FULL_OBJECTS[:-2], ids=IDS[:-2])
def test_example_sets_every_schema_field(full):
    """Every field has a value, so the round trip below covers it. The last two examples only add a few fields."""
    crd = next(crd for crd in definitions() if crd["spec"]["names"]["kind"] == full.resource.kind)
    schema = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]
    body = full.to_json()
    for part in {"spec", "status"} & set(schema["properties"]):
        for path in field_paths(schema["properties"][part], f".{part}"):
            if path.startswith((".spec.power", ".spec.activityCheck")):
                continue  # Drivers exclude each other and pod specs. See test_valid_slots_build_valid_jobs.py.
            if path.startswith((".spec.probe", ".spec.wakeOnConnection")):
                continue  # These exclude a node name, so the last example has them.
            if path in {f".{field.section}.{field.name}" for field in RETIRED_FIELDS}:
                continue  # The models do not have them.
            assert path in LAST_EXAMPLE_FIELDS or has_value(body, path.strip(".").split(".")), path


@pytest.mark.exhaustive
@pytest.mark.parametrize("full", FULL_OBJECTS, ids=IDS)
def test_round_trip_preserves_spec_and_status(api, collection_path, full):
    body = full.to_json()
    path = collection_path(full)
    created = api.create(path, body, fieldValidation="Strict")
    assert created["spec"] == body["spec"]
    if "status" in body:
        status = {"observedGeneration": None, **body["status"]}  # Remove the CRD's default.
        patched = api.patch(f"{path}/{full.name}/status", {"status": status}, fieldValidation="Strict")
        assert patched["status"] == body["status"]
    read = type(full).from_json(api.get(f"{path}/{full.name}"))
    assert read.model_copy(update={"metadata": full.metadata}) == full
