"""Debugging output of a scenario: a timeline and, after a failure, pod logs and object dumps."""

import io
from datetime import UTC
from pathlib import Path

import yaml
from installed.cluster import OPERATOR_NAMESPACE
from rich.console import Console

from environments import workload
from environments.cluster import KubectlCluster
from environments.pool import CLAIMS, GROUPS, JOBS, RECLAIMS, SCHEDULES, SLOTS, E2EPool
from homelab_api.names import WATCHER_NAMESPACE
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_simulation.demo import summary

_AGENT_NAMESPACE = "homelab-autoscaler-agent"
_NAMESPACES = (OPERATOR_NAMESPACE, POOLS_NAMESPACE, _AGENT_NAMESPACE, WATCHER_NAMESPACE, workload.NAMESPACE)
# Leave out Secrets and unrelated namespaces, because users may share the output folder.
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
    # These include Cluster Autoscaler's status and the watcher's reports.
    "configmaps": [f"/api/v1/namespaces/{name}/configmaps" for name in (OPERATOR_NAMESPACE, WATCHER_NAMESPACE)],
    "deployments": [f"/apis/apps/v1/namespaces/{name}/deployments" for name in _NAMESPACES],
    "budgets": [f"/apis/policy/v1/namespaces/{workload.NAMESPACE}/poddisruptionbudgets"],
    "leases": [
        f"/apis/coordination.k8s.io/v1/namespaces/{name}/leases" for name in (OPERATOR_NAMESPACE, "kube-node-lease")
    ],
}


def render_timeline(pool: E2EPool) -> str:
    """Render each machine's phases and power commands in the format of the demo."""
    console = Console(file=io.StringIO(), width=120)
    if slots := pool.last_known_slots():
        console.print(summary.timeline([Node.from_json(slot) for slot in slots]))
    if ledger := pool.ledger():
        console.print(summary.commands_table(ledger, UTC))
    return "\n".join(line.rstrip() for line in console.file.getvalue().splitlines() if line.strip(" ─"))


def save_artifacts(cluster: KubectlCluster, folder: Path, files: dict[str, str]) -> None:
    """Write `files`, object dumps and pod logs to `folder`."""
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        (folder / name).write_text(text)
    for name, paths in _OBJECTS.items():
        bodies = [body for path in paths for body in cluster.items(path)]
        for body in bodies:
            body["metadata"].pop("managedFields", None)
        (folder / f"{name}.yaml").write_text(yaml.safe_dump_all(bodies))
    for namespace in (OPERATOR_NAMESPACE, POOLS_NAMESPACE, _AGENT_NAMESPACE, WATCHER_NAMESPACE):
        for name, text in cluster.logs(namespace).items():
            (folder / name).write_text(text)
