"""What a story leaves for people: its timeline, and after a failure logs and objects."""

import io
from datetime import UTC
from pathlib import Path

import yaml
from installed.world import OWN
from rich.console import Console

from grounds import workload
from grounds.cluster import Cluster
from grounds.pool import CLAIMS, GROUPS, JOBS, RECLAIMS, SCHEDULES, SLOTS, Pool
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_simulation.demo import summary

_AGENT = "homelab-autoscaler-agent"
_NAMESPACES = (OWN, POOLS_NAMESPACE, _AGENT, workload.NAMESPACE)
# No Secrets, and nothing of other people's namespaces: the folder may be handed on.
_OBJECTS = {
    "groups": [GROUPS],
    "slots": [SLOTS],
    "claims": [CLAIMS],
    "reclaims": [RECLAIMS],
    "schedules": [SCHEDULES],
    "jobs": [JOBS],
    "nodes": ["/api/v1/nodes"],
    "pods": [f"/api/v1/namespaces/{name}/pods" for name in _NAMESPACES],
    "events": [f"/api/v1/namespaces/{name}/events" for name in _NAMESPACES],
    "configmaps": [f"/api/v1/namespaces/{OWN}/configmaps"],  # Cluster Autoscaler writes its status into one.
    "deployments": [f"/apis/apps/v1/namespaces/{name}/deployments" for name in _NAMESPACES],
    "budgets": [f"/apis/policy/v1/namespaces/{workload.NAMESPACE}/poddisruptionbudgets"],
    "leases": [f"/apis/coordination.k8s.io/v1/namespaces/{name}/leases" for name in (OWN, "kube-node-lease")],
}


def timeline(pool: Pool) -> str:
    """The phases of each machine and the commands that it received, as the demo shows them."""
    console = Console(file=io.StringIO(), width=120)
    if slots := pool.last_seen():
        console.print(summary.timeline([Node.from_json(slot) for slot in slots]))
    if ledger := pool.ledger():
        console.print(summary.commands_table(ledger, UTC))
    return "\n".join(line.rstrip() for line in console.file.getvalue().splitlines() if line.strip(" ─"))


def keep(cluster: Cluster, folder: Path, files: dict[str, str]) -> None:
    """Write these files, the objects, and the logs of the pods that are there."""
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        (folder / name).write_text(text)
    for name, paths in _OBJECTS.items():
        found = [body for path in paths for body in cluster.items(path)]
        for body in found:
            body["metadata"].pop("managedFields", None)
        (folder / f"{name}.yaml").write_text(yaml.safe_dump_all(found))
    for namespace in (OWN, POOLS_NAMESPACE, _AGENT):
        for name, text in cluster.logs(namespace).items():
            (folder / name).write_text(text)
