"""The objects of the demo's day: a pool, its slots, and pods that need machines."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from homelab_api import names

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.meta import JsonObject

NAMESPACE: Final = "default"
GROUP: Final = "rack"
API: Final = f"{names.GROUP}/v2alpha1"
CREDENTIALS: Final = "bmc"
MACHINE: Final = {"cpu": "4", "memory": "8Gi", "pods": "110"}
WATTS: Final = {"idle": 95, "max": 240, "standby": 6}
TARIFF: Final = {"pricePerKWh": "0.32", "currency": "EUR"}
_POD_CPU: Final = "3"
"""More than half a machine: each pod needs one of its own."""


def slot_name(number: int) -> str:
    """`rack-1` is the first."""
    return f"{GROUP}-{number}"


def machines(names: Iterable[str]) -> list[JsonObject]:
    """The simulated metal: small computers that are off and boot in well under a minute."""
    behaviour = {"boot_seconds": 40.0, "stop_seconds": 5.0}
    return [{"name": name, "capacity": MACHINE, "behaviour": behaviour} for name in names]


def group(machines: int, time_factor: float) -> JsonObject:
    """The pool.

    It sets none of the autoscaler's scaling options: an autoscaler from 1.35 on that is told options forgets how long a
    node may take to start, and asks for one machine too many when it looks while a node is registered but not ready.
    """
    return {
        "apiVersion": API,
        "kind": "Group",
        "metadata": {"name": GROUP, "namespace": NAMESPACE},
        "spec": {
            "minSize": 0,
            "maxSize": machines,
            "nodeReadinessTaints": [],
            "template": {"capacity": MACHINE, "labels": {"kubernetes.io/os": "linux"}},
            "drain": {"timeout": seconds(300 / time_factor), "force": True},
            "energy": TARIFF,
        },
    }


def slot(number: int, bmc: str) -> JsonObject:
    """A slot whose Jobs really run: each is a process on this machine that talks Redfish with the simulated BMC."""
    name = slot_name(number)
    return {
        "apiVersion": API,
        "kind": "Node",
        "metadata": {"name": name, "namespace": NAMESPACE, "labels": {names.LABEL_GROUP: GROUP}},
        "spec": {
            "kubernetesNodeName": name,
            "power": power(name, bmc),
            "pricing": {"hourlyRate": f"0.0{number}"},
            "watts": WATTS,
        },
    }


def power(machine: str, bmc: str) -> JsonObject:
    """How a simulated machine is switched: as a server in a rack would be."""
    return {"redfish": {"address": bmc, "system": machine, "secretName": CREDENTIALS}}


def credentials() -> JsonObject:
    """User and password of the BMC."""
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": CREDENTIALS, "namespace": NAMESPACE},
        "stringData": {"username": "demo", "password": "demo"},
    }


def pod(number: int) -> JsonObject:
    """A pod that fits on a machine of the pool and nowhere else."""
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": f"work-{number}", "namespace": NAMESPACE, "labels": {"app": "work"}},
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


def seconds(value: float) -> str:
    """A duration as the API writes it; the API knows milliseconds."""
    return f"{max(1, round(value * 1000))}ms"
