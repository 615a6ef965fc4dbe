"""Manifests for the Cluster Autoscaler scenario: a pool, its slots, and pods that each need a machine.

The other scenarios reuse some of them, and the definitions of the simulated machines.
"""

from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_autoscaler.install.roles import POOLS_NAMESPACE

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.meta import JsonObject

NAMESPACE: Final = POOLS_NAMESPACE
GROUP: Final = "rack"
"""The name of the pool's Group object. `names.GROUP` is the API group."""
API_VERSION: Final = f"{names.GROUP}/v2alpha1"
CREDENTIALS_SECRET: Final = "bmc"  # noqa: S105 - a name, not a credential
MACHINE_CAPACITY: Final = {"cpu": "4", "memory": "8Gi", "pods": "110"}
WATTS: Final = {"idle": 95, "max": 240, "standby": 6}
TARIFF: Final = {"pricePerKWh": "0.32", "currency": "EUR"}
_POD_CPU: Final = "3"
"""More than half of a machine's CPU, so that each pod needs its own machine."""


def slot_name(number: int, pool: str = GROUP) -> str:
    """Return the name of a slot. Numbering starts at `rack-1`."""
    return f"{pool}-{number}"


def machines(machine_names: Iterable[str]) -> list[JsonObject]:
    """Return definitions of small simulated machines that start powered off and boot in 40 seconds."""
    behaviour = {"boot_seconds": 40.0, "stop_seconds": 5.0}
    return [{"name": name, "capacity": MACHINE_CAPACITY, "behaviour": behaviour} for name in machine_names]


def group(size: int, time_factor: float, name: str = GROUP) -> JsonObject:
    """Return the Group for a pool of `size` machines. Its drain timeout is divided by `time_factor`.

    It sets no autoscaler options on purpose. From 1.35 on, Cluster Autoscaler uses a node startup time of zero for a
    group with options. It then requests an extra machine if it sees a node that is registered but not yet ready.
    """
    return {
        "apiVersion": API_VERSION,
        "kind": "Group",
        "metadata": {"name": name},
        "spec": {
            "minSize": 0,
            "maxSize": size,
            "nodeReadinessTaints": [],
            "template": {"capacity": MACHINE_CAPACITY, "labels": {"kubernetes.io/os": "linux"}},
            "drain": {"timeout": format_duration(300 / time_factor), "onTimeout": "Force"},
            "energy": TARIFF,
        },
    }


def slot(number: int, bmc: str, pool: str = GROUP) -> JsonObject:
    """Return a slot whose lifecycle Jobs call the simulated BMC over Redfish. `bmc` is the BMC's URL."""
    name = slot_name(number, pool)
    return {
        "apiVersion": API_VERSION,
        "kind": "Node",
        "metadata": {"name": name, "labels": {names.LABEL_GROUP: pool}},
        "spec": {
            "kubernetesNodeName": name,
            "power": power(name, bmc),
            "pricing": {"hourlyRate": f"0.0{number}"},
            "watts": WATTS,
        },
    }


def office_schedule(slot: str, now: datetime) -> JsonObject:
    """Return a ScheduledMachine whose daily window opens in about two hours, so that the slot stays off for now."""
    hours = [str((now.astimezone(UTC).hour + ahead) % 24) for ahead in range(2, 6)]
    return {
        "apiVersion": ScheduledMachine.resource.api_version,
        "kind": "ScheduledMachine",
        "metadata": {"name": "office"},
        "spec": {
            "slotRef": {"name": slot},
            "schedule": {"daysOfWeek": ["mon-sun"], "hoursOfDay": hours, "timezone": "UTC"},
        },
    }


def power(machine: str, bmc: str) -> JsonObject:
    """Return the `spec.power` that controls a simulated machine over Redfish."""
    return {"redfish": {"address": bmc, "system": machine, "secretName": CREDENTIALS_SECRET}}


def credentials() -> JsonObject:
    """Return the Secret with the BMC's username and password."""
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": CREDENTIALS_SECRET},
        "stringData": {"username": "demo", "password": "demo"},
    }


def pod(number: int) -> JsonObject:
    """Return a pod that fits only on a machine of the pool."""
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": f"work-{number}", "labels": {"app": "work"}},
        "spec": {
            "nodeSelector": {names.LABEL_GROUP: GROUP},
            "terminationGracePeriodSeconds": 1,
            "containers": [
                {
                    "name": "work",
                    "image": "local/work",
                    "command": ["sleep", "infinity"],
                    "resources": {"requests": {"cpu": _POD_CPU, "memory": "1Gi"}},
                }
            ],
        },
    }


def format_duration(seconds: float) -> str:
    """Format seconds as an API duration in whole milliseconds, at least `1ms`."""
    return f"{max(1, round(seconds * 1000))}ms"
