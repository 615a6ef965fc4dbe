"""The spec fields of finos/5-spot 0.3, and objects in the shape that its users and its controllers write."""

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject

API_VERSION = "5spot.finos.org/v1beta1"
PROVIDER_API_VERSION = "spotschedules.5spot.finos.org/v1alpha1"
FINALIZER = "5spot.finos.org/scheduledmachine"
TAINT = {"key": "example.com/borrowed", "value": "nightly", "effect": "NoSchedule"}
_TIME = "2026-03-04T08:00:01.123456789+00:00"
_EMBEDDED_FIELDS = ("apiVersion", "kind", "metadata.labels", "metadata.annotations", "spec")

SPEC_FIELDS = {
    "ScheduledMachine": (
        *("clusterName", "enabled", "priority", "gracefulShutdownTimeout", "nodeDrainTimeout"),
        *("killSwitch", "killIfCommands"),
        *(f"schedule.{name}" for name in ("apiVersion", "kind", "name")),
        *(f"{part}.{name}" for part in ("bootstrapSpec", "infrastructureSpec") for name in _EMBEDDED_FIELDS),
        *(f"machineTemplate.{name}" for name in ("labels", "annotations")),
        *(f"nodeTaints[].{name}" for name in ("key", "value", "effect")),
        *(f"kubeconfigSecretRef.{name}" for name in ("name", "key")),
        *(f"kata.{name}" for name in ("kind", "name", "namespace", "key", "restartService")),
    ),
    "TimeBasedSpotSchedule": ("daysOfWeek", "hoursOfDay", "timezone", "enabled"),
}


def provider_reference(name: str = "always") -> JsonObject:
    return {"apiVersion": PROVIDER_API_VERSION, "kind": "TimeBasedSpotSchedule", "name": name}


def time_based_schedule(name: str = "always", **spec: Any) -> JsonObject:
    """Return a TimeBasedSpotSchedule that sets every field and is always active."""
    fields = {"daysOfWeek": ["mon-wed,thu-sun"], "hoursOfDay": ["0-11", "12-23"], "timezone": "Europe/Oslo"}
    spec = {**fields, "enabled": True, **spec}
    return {
        "apiVersion": PROVIDER_API_VERSION,
        "kind": "TimeBasedSpotSchedule",
        "metadata": {"name": name},
        "spec": spec,
    }


def scheduled_machine(name: str = "web", **spec: Any) -> JsonObject:
    """Return a ScheduledMachine that sets every field. A field that is passed as None is left out."""

    def embedded(group: str, kind: str, object_spec: JsonObject) -> JsonObject:
        metadata = {"labels": {"example.com/part": group}, "annotations": {"example.com/ticket": f"{group} 17"}}
        api_version = f"{group}.cluster.x-k8s.io/v1beta2"
        return {"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": object_spec}

    fields = {
        "clusterName": "home",
        "enabled": True,
        "schedule": provider_reference(),
        "bootstrapSpec": embedded("bootstrap", "SimulatedBootstrap", {}),
        "infrastructureSpec": embedded("infrastructure", "SimulatedChassis", {"bootSeconds": 1, "stopSeconds": 1}),
        "machineTemplate": {
            "labels": {
                "node-role.kubernetes.io/worker": "",
                "topology.kubernetes.io/zone": "attic",
                "5spot.finos.org/target-cluster": "home",
            },
            "annotations": {"5spot.finos.org/scheduled-by": name},
        },
        "nodeTaints": [TAINT],
        "kubeconfigSecretRef": {"name": "home-admin", "key": "admin.conf"},
        "kata": {"kind": "Secret", "name": "vm", "namespace": "vms", "key": "vm.toml", "restartService": "a@b.service"},
        "priority": 255,
        "gracefulShutdownTimeout": "0s",
        "nodeDrainTimeout": "90s",
        "killSwitch": False,
        "killIfCommands": ["blender"],
    }
    spec = {key: value for key, value in (fields | spec).items() if value is not None}
    return {"apiVersion": API_VERSION, "kind": "ScheduledMachine", "metadata": {"name": name}, "spec": spec}


def _ready_condition(reason: str) -> JsonObject:
    return {"type": "Ready", "status": "True", "reason": reason, "message": "ok", "lastTransitionTime": _TIME}


def time_based_status(*, active: bool = True) -> JsonObject:
    times = {"lastTransitionTime": _TIME, "nextTransitionTime": "2026-03-04T18:00:00+00:00"}
    return {"active": active, "conditions": [_ready_condition("Evaluated")], "observedGeneration": 1, **times}


def active_status(name: str = "web", namespace: str = "lab") -> JsonObject:
    """Return the status of a ScheduledMachine whose machine is running, with every field."""

    def reference(group: str, kind: str) -> JsonObject:
        return {"apiVersion": f"{group}cluster.x-k8s.io/v1beta2", "kind": kind, "name": name, "namespace": namespace}

    answer = {"resolved": True, "active": True, "reason": "Resolved", "message": "ok", "providerGeneration": 1}
    return {
        "phase": "Active",
        "ready": True,
        "inSchedule": True,
        "message": "running",
        "observedGeneration": 1,
        **dict.fromkeys(("lastScheduledTime", "nextActivation", "nextCleanup"), _TIME),
        "machineRef": reference("", "Machine"),
        "bootstrapRef": reference("bootstrap.", "SimulatedBootstrap"),
        "infrastructureRef": reference("infrastructure.", "SimulatedChassis"),
        "nodeRef": {"apiVersion": "v1", "kind": "Node", "name": name, "uid": "5b0e"},
        "providerID": f"simulated://{name}",
        "appliedNodeTaints": [TAINT],
        "spotSchedule": {**answer, "lastTransitionTime": _TIME},
        "conditions": [_ready_condition("MachineCreated")],
    }
