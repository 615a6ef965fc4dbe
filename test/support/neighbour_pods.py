"""Builds manifests from the table in `neighbour_pods.yaml`, whose header describes the fields of a row."""

from pathlib import Path

import yaml
from fit_builders import HOSTNAME, anti_affinity, spread

NEIGHBOURS = yaml.load(Path(__file__).with_suffix(".yaml").read_text(), yaml.CSafeLoader)


def pod_template(name, row, node=""):
    """Return the row's pod template. `node` is the node of a pinned pod."""
    ports = [{"containerPort": port, "hostPort": port} for port in row.get("hostPorts", ())]
    tolerations = (entry.partition(":") for entry in row.get("tolerations", ()))
    empty_dirs = (entry.partition("=") for entry in row.get("emptyDirs", ()))
    mounts = [{"name": name, "mountPath": path} for name, _, path in empty_dirs if path]
    spec = {
        "containers": [{"name": "c", "image": "v1", "ports": ports, "volumeMounts": mounts}],
        "restartPolicy": row.get("restartPolicy", "OnFailure" if row["owner"] == "Job" else "Always"),
        "volumes": list(_volumes(name, row)),
        "nodeSelector": row.get("nodeSelector", {}) | ({HOSTNAME: node} if row.get("pinned") else {}),
        "tolerations": [
            {"key": "" if key == "any" else key, "operator": "Exists", "effect": effect}
            for key, _, effect in tolerations
        ],
    }
    if row.get("spread"):
        spec |= spread(app=name)
    if row.get("antiAffinity") == "required":
        spec |= anti_affinity(app=name)
    elif row.get("antiAffinity") == "preferred":
        term = {"topologyKey": HOSTNAME, "labelSelector": {"matchLabels": {"app": name}}}
        preferred = [{"weight": 1, "podAffinityTerm": term}]
        spec["affinity"] = {"podAntiAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}}
    return {"metadata": {"labels": {"app": name, **row.get("labels", {})}}, "spec": spec}


def _volumes(pod_name, row):
    for number, entry in enumerate(row.get("hostPaths", ())):
        name, _, path = entry.rpartition("=")
        yield {"name": name or f"host-{number}", "hostPath": {"path": path}}
    for entry in row.get("emptyDirs", ()):
        name, _, medium = entry.partition("=")[0].partition(":")
        yield {"name": name, "emptyDir": {"medium": medium}}
    if "claim" in row:
        yield {"name": "claim", "persistentVolumeClaim": {"claimName": pod_name}}
