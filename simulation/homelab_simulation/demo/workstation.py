"""The objects of the demo's night and evening: somebody's workstation, its hours, and work that waits for it."""

from __future__ import annotations

from datetime import timedelta
from typing import TYPE_CHECKING, ClassVar, Final

from homelab_api import names
from homelab_api.fivespot.v1alpha1 import GROUP as SCHEDULES
from homelab_api.meta import KubeObject, ResourceInfo
from homelab_autoscaler import zones
from homelab_simulation.demo import pool

if TYPE_CHECKING:
    from datetime import date, datetime

    from homelab_api.meta import JsonObject

NAME: Final = "workstation"
"""Of the machine, its slot and its schedule."""
ZONE: Final = zones.zone("Europe/Berlin")
OPENS: Final = 19
"""The hour at which a night begins."""
NIGHT: Final = timedelta(hours=12)
"""How long it is; no zone changes its clocks in the night to a Wednesday."""
WORK: Final = "night-shift"
_GROUP: Final = "desks"
_TUESDAY: Final = 1
_LEAD: Final = timedelta(hours=1)


class Deployment(KubeObject):
    """appsv1 Deployment."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("apps", "v1", "Deployment", "deployments")


def evening(now: datetime) -> datetime:
    """When the next night to a Wednesday begins, at least an hour ahead: the demo never turns a clock back."""
    wall = now.astimezone(ZONE)
    begins = wall.replace(hour=OPENS, minute=0, second=0, microsecond=0)
    begins += timedelta(days=(_TUESDAY - wall.weekday()) % 7)
    return begins if begins - now >= _LEAD else begins + timedelta(days=7)


def group() -> JsonObject:
    """The pool of one."""
    return {
        "apiVersion": pool.API,
        "kind": "Group",
        "metadata": {"name": _GROUP, "namespace": pool.NAMESPACE},
        "spec": {
            "minSize": 0,
            "maxSize": 1,
            "template": {"capacity": pool.MACHINE},
            "energy": {**pool.TARIFF, "timeZone": str(ZONE)},
        },
    }


def slot(bmc: str) -> JsonObject:
    """The machine, and how it is switched."""
    return {
        "apiVersion": pool.API,
        "kind": "Node",
        "metadata": {"name": NAME, "namespace": pool.NAMESPACE, "labels": {names.LABEL_GROUP: _GROUP}},
        "spec": {
            "kubernetesNodeName": NAME,
            "power": pool.power(NAME, bmc),
            "watts": pool.WATTS,
        },
    }


def hours(first_day: date, time_factor: float) -> JsonObject:
    """It serves when its owner is away: every night and on weekends, but for one day of that week."""
    return _scheduled(
        schedule={
            "timezone": str(ZONE),
            "windows": [
                {"from": "19:00", "to": "07:00"},
                {"days": ["sat", "sun"], "from": "07:00", "to": "19:00"},
            ],
            "exceptions": [{"from": str(first_day + timedelta(days=3)), "reason": "release day"}],
        },
        # Durations of a schedule are whole seconds, and true ones.
        gracefulShutdownTimeout=f"{max(1, round(100 / time_factor))}s",
        nodeDrainTimeout=f"{max(10, round(300 / time_factor))}s",
    )


def always(program: str) -> JsonObject:
    """It serves around the clock, until its owner starts that program: part of a command line."""
    return _scheduled(
        schedule={"windows": [{"from": "00:00", "to": "24:00"}]},
        killIfCommands=[f"argv:{program}"],
    )


def _scheduled(**spec: object) -> JsonObject:
    return {
        "apiVersion": f"{SCHEDULES}/v1alpha1",
        "kind": "ScheduledMachine",
        "metadata": {"name": NAME, "namespace": pool.NAMESPACE},
        "spec": {"slotRef": {"name": NAME}, **spec},
    }


def work(pods: int = 1) -> JsonObject:
    """Pods that are wanted day and night, and have no other machine to run on."""
    labels = {"app": WORK}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": WORK, "namespace": pool.NAMESPACE},
        "spec": {
            "replicas": pods,
            "selector": {"matchLabels": labels},
            "template": {
                "metadata": {"labels": labels},
                "spec": {
                    "nodeSelector": {names.LABEL_GROUP: _GROUP},
                    "terminationGracePeriodSeconds": 1,
                    "containers": [{"name": "work", "image": "local/work", "command": ["sleep", "infinity"]}],
                },
            },
        },
    }
