"""What kustomize makes of config/, with what each option changes in it under that option's condition."""

from __future__ import annotations

import os
import subprocess
import sys
import tempfile
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from chart.template import Within

ROOT = Path(__file__).resolve().parents[2]
CONFIG = ROOT / "config"
COMPONENTS = {
    "components/all-namespaces": ".Values.allNamespaces.enabled",
    "components/cert-manager": ".Values.certManager.enabled",
    "components/cluster-api": ".Values.clusterAPI.enabled",
    "components/cluster-autoscaler": ".Values.clusterAutoscaler.enabled",
    "components/grafana": ".Values.dashboard.enabled",
    "components/high-availability": ".Values.highAvailability.enabled",
    "components/notify": ".Values.notify.enabled",
    "components/page": ".Values.page.enabled",
    "components/wake-on-lan": ".Values.wakeOnLan.enabled",
    "prometheus": ".Values.serviceMonitor.enabled",
}
"""Folder to the value that switches it on."""
_OTHERS = {"default", "agent", "agent-older-kernels", "samples", "components/guaranteed"}
"""Read by name below, but for two: a chart cannot bring objects of its own kinds, and has the value `resources`."""

Objects = dict[tuple[str, str, str], dict[str, Any]]


@dataclass
class Manifest:
    """An object: the file that it goes to, its kind and name in config/, and the actions that it stands in."""

    part: str
    kind: str
    name: str
    body: dict[str, Any]
    within: list[str] = field(default_factory=list)


def read_config() -> list[Manifest]:
    """Every object that config/ can install.

    Raises:
        SystemExit: it has a folder that nothing here names.
    """
    parts = [Path(entry).name for entry in _load(CONFIG / "default" / "kustomization.yaml")["resources"]]
    folders = {path.parent.relative_to(CONFIG).as_posix() for path in CONFIG.rglob("kustomization.yaml")}
    if lacking := sorted(folders - {*parts, *COMPONENTS, *_OTHERS}):
        raise SystemExit(f"the chart lacks {', '.join(lacking)} of config/: see COMPONENTS in hack/chart/sources.py")
    found: dict[tuple[str, str, str], Manifest] = {}

    def add(part: str, before: Objects, after: Objects, *within: str) -> None:
        for key, body in after.items():
            if key in before:
                found[key].body = _merged(found[key].body, before[key], body, within[-1])
            else:
                found[key] = Manifest(part, key[0], key[2], body, list(within))

    for part in parts:
        add(part, {}, _built([part]))
    parts.remove("crd")  # Most of the text, and no component changes it.
    base = _built(parts)
    for folder, value in COMPONENTS.items():
        add(Path(folder).name, base, _built(parts, folder), f"if {value}")
    agent, enabled = _built(["agent"]), "if .Values.agent.enabled"
    add("agent", {}, agent, enabled)
    add("agent", agent, _built(["agent-older-kernels"]), enabled, "if .Values.agent.olderKernels")
    further = [
        Manifest("further-pools", kind, name, body, ["range $pools := .Values.allNamespaces.prepare", "with $"])
        for (kind, _, name), body in _built(["pool"]).items()
        if not kind.startswith("Role")
    ]
    return [*found.values(), *further]


def _load(path: Path) -> Any:
    return yaml.safe_load(path.read_text(encoding="utf-8"))


def _built(resources: list[str], *components: str) -> Objects:
    with tempfile.TemporaryDirectory() as folder:
        config = os.path.relpath(CONFIG, Path(folder).resolve())
        overlay = {
            "resources": [f"{config}/{name}" for name in resources],
            "components": [f"{config}/{name}" for name in components],
        }
        Path(folder, "kustomization.yaml").write_text(yaml.safe_dump(overlay), encoding="utf-8")
        text = subprocess.check_output([Path(sys.executable).with_name("kubectl"), "kustomize", folder])
    return {
        (body["kind"], body["metadata"].get("namespace", ""), body["metadata"]["name"]): {
            **dict.fromkeys(("apiVersion", "kind", "metadata")),
            **body,
        }
        for body in yaml.load_all(text, yaml.CSafeLoader)
    }


def _merged(so_far: Any, before: Any, after: Any, action: str) -> Any:
    """`so_far`, which is `before` with the choices of other options, with the choice of `after` as well."""
    if before == after:
        return so_far
    if isinstance(so_far, dict) and before.keys() <= after.keys():
        return so_far | {
            key: _merged(so_far[key], before[key], value, action) if key in before else Within(action, value)
            for key, value in after.items()
        }
    if isinstance(so_far, list) and len(before) <= len(after):
        known = [_merged(*three, action) for three in zip(so_far, before, after, strict=False)]
        return [*known, *so_far[len(before) :], *(Within(action, value) for value in after[len(before) :])]
    return Within(action, after, so_far)
