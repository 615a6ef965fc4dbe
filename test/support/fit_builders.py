"""Builds the inputs of the fit check and of the choice of machines."""

from decimal import Decimal

from homelab_autoscaler.demand.pod_fit.matching import PendingPod
from homelab_autoscaler.demand.pod_fit.packing import MachineOption
from homelab_autoscaler.demand.pod_fit.pods import PodSummary
from homelab_autoscaler.demand.pod_fit.rooms import make_room

HOSTNAME = "kubernetes.io/hostname"


def anti_affinity(key=HOSTNAME, app="web", **term):
    term = {"topologyKey": key, "labelSelector": {"matchLabels": {"app": app}}, **term}
    return {"affinity": {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}}


def spread(key=HOSTNAME, app="web", **constraint):
    required = {"topologyKey": key, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
    return {"topologySpreadConstraints": [{**required, "labelSelector": {"matchLabels": {"app": app}}, **constraint}]}


def pod_spec(cpu="1", memory="1Gi", resources=None, **spec):
    requests = {"cpu": str(cpu), "memory": memory, **(resources or {})}
    return {"containers": [{"name": "app", "resources": {"requests": requests}}], **spec}


def pod(name="app", *, metadata=None, status=None, **spec):
    metadata = {"name": name, "namespace": "apps", **(metadata or {})}
    return PodSummary.from_json({"metadata": metadata, "spec": pod_spec(**spec), "status": status or {}})


def pending(name="app", *, excluded=None, **spec):
    summary = pod(name, **spec)
    return PendingPod(summary, summary.needs, excluded or {})


def machine(name, cpu=4, memory="64Gi", cost=0, pool="lab", labels=None, resources=None, **fields):
    allocatable = {"cpu": str(cpu), "memory": memory, "pods": "110", **(resources or {})}
    room = make_room(name, {HOSTNAME: name, **(labels or {})}, [], allocatable)
    return MachineOption(name, pool, room, Decimal(cost), **fields)
