"""Manifests for the schedule and reclaim scenarios: a workstation, its schedule and a workload."""

from datetime import timedelta
from typing import TYPE_CHECKING, ClassVar, Final

from homelab_api import names
from homelab_api.fivespot.v1beta1 import GROUP as SCHEDULE_API_GROUP
from homelab_api.meta import KubeObject, ResourceInfo
from homelab_autoscaler.util import time_zones
from homelab_simulation.demo import pool

if TYPE_CHECKING:
    from datetime import date, datetime

    from homelab_api.meta import JsonObject

NAME: Final = "workstation"
"""The name of the machine, its slot and its ScheduledMachine."""
ZONE: Final = time_zones.load_zone("Europe/Berlin")
WINDOW_START_HOUR: Final = 19
"""The hour at which the nightly window opens."""
WINDOW_LENGTH: Final = timedelta(hours=12)
"""The length of the window. The demo uses a Tuesday night, which has no daylight saving change."""
WORKLOAD_NAME: Final = "night-shift"
_POOL_NAME: Final = "desks"
_TUESDAY: Final = 1
_MIN_LEAD_TIME: Final = timedelta(hours=1)


class Deployment(KubeObject):
    """An apps/v1 Deployment."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("apps", "v1", "Deployment", "deployments")


def next_window_start(now: datetime) -> datetime:
    """Return the start of the next Tuesday window that is at least an hour away.

    The margin ensures that the demo never has to set the clock back.
    """
    local_now = now.astimezone(ZONE)
    start = local_now.replace(hour=WINDOW_START_HOUR, minute=0, second=0, microsecond=0)
    start += timedelta(days=(_TUESDAY - local_now.weekday()) % 7)
    return start if start - now >= _MIN_LEAD_TIME else start + timedelta(days=7)


def group() -> JsonObject:
    """Return the Group, which has a single machine."""
    return {
        "apiVersion": pool.API_VERSION,
        "kind": "Group",
        "metadata": {"name": _POOL_NAME},
        "spec": {
            "minSize": 0,
            "maxSize": 1,
            "template": {"capacity": pool.MACHINE_CAPACITY},
            "energy": {**pool.TARIFF, "timeZone": str(ZONE)},
        },
    }


def slot(bmc: str) -> JsonObject:
    """Return the workstation's slot. `bmc` is the URL of the simulated BMC."""
    return {
        "apiVersion": pool.API_VERSION,
        "kind": "Node",
        "metadata": {"name": NAME, "labels": {names.LABEL_GROUP: _POOL_NAME}},
        "spec": {
            "kubernetesNodeName": NAME,
            "power": pool.power(NAME, bmc),
            "watts": pool.WATTS,
        },
    }


def nightly_schedule(first_day: date, time_factor: float) -> JsonObject:
    """Return a ScheduledMachine that runs every night and on weekends, with an exception 3 days after `first_day`."""
    return _scheduled_machine(
        schedule={
            "timezone": str(ZONE),
            "windows": [
                {"from": "19:00", "to": "07:00"},
                {"days": ["sat", "sun"], "from": "07:00", "to": "19:00"},
            ],
            "exceptions": [{"from": str(first_day + timedelta(days=3)), "reason": "release day"}],
        },
        # The demo runs `time_factor` times faster, but the manager does not scale these. They must be whole seconds.
        gracefulShutdownTimeout=f"{max(1, round(100 / time_factor))}s",
        nodeDrainTimeout=f"{max(10, round(300 / time_factor))}s",
    )


def always_on_schedule(program: str) -> JsonObject:
    """Return a ScheduledMachine that is always on, and is reclaimed when a command line contains `program`."""
    return _scheduled_machine(
        schedule={"windows": [{"from": "00:00", "to": "24:00"}]},
        killIfCommands=[f"argv:{program}"],
    )


def _scheduled_machine(**spec: object) -> JsonObject:
    return {
        "apiVersion": f"{SCHEDULE_API_GROUP}/v1beta1",
        "kind": "ScheduledMachine",
        "metadata": {"name": NAME},
        "spec": {"slotRef": {"name": NAME}, **spec},
    }


def workload(pods: int = 1) -> JsonObject:
    """Return a Deployment whose pods can run only on the workstation."""
    labels = {"app": WORKLOAD_NAME}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": WORKLOAD_NAME},
        "spec": {
            "replicas": pods,
            "selector": {"matchLabels": labels},
            "template": {
                "metadata": {"labels": labels},
                "spec": {
                    "nodeSelector": {names.LABEL_GROUP: _POOL_NAME},
                    "terminationGracePeriodSeconds": 1,
                    "containers": [{"name": "work", "image": "local/work", "command": ["sleep", "infinity"]}],
                },
            },
        },
    }
