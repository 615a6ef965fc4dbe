"""Builds config/ with Kustomize, and wraps each component's changes in the condition that enables it."""

import os
import subprocess
import sys
import tempfile
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from chart.template import InAction
from homelab_autoscaler.install.permissions import HOME_ASSISTANT_OPT_IN_ROLES

ROOT = Path(__file__).resolve().parents[2]
CONFIG = ROOT / "config"
COMPONENTS = {
    "components/all-namespaces": ".Values.allNamespaces.enabled",
    "components/allow-control-plane": ".Values.nodes.allowControlPlane",
    "components/cert-manager": ".Values.certManager.enabled",
    "components/cluster-api": ".Values.clusterAPI.enabled",
    "components/cluster-autoscaler": ".Values.clusterAutoscaler.enabled",
    "components/following-apps": ".Values.followingApps.enabled",
    "components/grafana": ".Values.dashboard.enabled",
    "components/high-availability": ".Values.highAvailability.enabled",
    "components/notifications": ".Values.notifications.enabled",
    "components/wake-on-connection": ".Values.wakeOnConnection.enabled",
    "components/wake-on-lan": ".Values.wakeOnLan.enabled",
    "components/web-ui": ".Values.webUI.enabled",
    "components/web-ui-forward-auth": ".Values.webUI.forwardAuth.enabled",
    "components/web-ui-http-route": ".Values.webUI.httpRoute.enabled",
    "components/web-ui-ingress": ".Values.webUI.ingress.enabled",
    "components/web-ui-plaintext": ".Values.webUI.plaintext",
    "components/webhook-client-auth": ".Values.webhookClientAuth.enabled",
    "components/workload-clusters": ".Values.clusterAPI.workloadClusters.enabled",
    "prometheus": ".Values.serviceMonitor.enabled",
}
"""The Helm value that enables each folder."""
_BRIDGE = "components/home-assistant"
_BRIDGE_FOLDERS = (_BRIDGE, *(f"{_BRIDGE}-{role}" for role in HOME_ASSISTANT_OPT_IN_ROLES))
"""The Home Assistant bridge with all controls. `substitutions` adds the condition of each control."""
_OTHER_FOLDERS = {
    "default",
    *_BRIDGE_FOLDERS,
    f"{_BRIDGE}-all-namespaces",
    "agent",
    "agent-older-kernels",
    "samples",
    "components/guaranteed",
    "workload-cluster",
}
"""Folders that `read_config` handles explicitly, and three that the chart omits.

A chart cannot install `samples` together with their CRDs, and the `resources` value replaces `components/guaranteed`.
`workload-cluster` is for another cluster.
"""


class ObjectKey(NamedTuple):
    """Identifies a Kubernetes object."""

    kind: str
    namespace: str
    name: str


ObjectsByKey = dict[ObjectKey, dict[str, Any]]


@dataclass
class Manifest:
    """A Kubernetes object of the chart.

    Attributes:
        part: The name of the template file to write it to.
        kind: Its kind.
        name: Its name in config/.
        body: The object, which may contain template nodes.
        actions: The template actions that enclose it, outermost first.
    """

    part: str
    kind: str
    name: str
    body: dict[str, Any]
    actions: list[str] = field(default_factory=list)


def read_config() -> list[Manifest]:
    """Return every object that config/ can install.

    Raises:
        SystemExit: config/ contains a folder that this module does not list.
    """
    parts = [Path(entry).name for entry in _load_yaml(CONFIG / "default" / "kustomization.yaml")["resources"]]
    folders = {path.parent.relative_to(CONFIG).as_posix() for path in CONFIG.rglob("kustomization.yaml")}
    if unlisted := sorted(folders - {*parts, *COMPONENTS, *_OTHER_FOLDERS}):
        raise SystemExit(f"No Helm value enables {', '.join(unlisted)}. Add it to COMPONENTS in hack/chart/sources.py.")
    manifests: dict[ObjectKey, Manifest] = {}

    def add(part: str, before: ObjectsByKey, after: ObjectsByKey, *actions: str) -> None:
        """Add the objects that are new in `after`, and make its changes to existing objects conditional."""
        for key in before.keys() - after.keys():
            manifests[key].actions.append(_negated(actions[-1]))
        for key, body in after.items():
            if key in before:
                manifests[key].body = _merge_conditional(manifests[key].body, before[key], body, actions[-1])
            else:
                manifests[key] = Manifest(part, key.kind, key.name, body, list(actions))

    for part in parts:
        add(part, {}, _kustomize_build([part]))
    parts.remove("crd")  # The CRDs are by far the largest part and no component changes them, so build them only once.
    base = _kustomize_build(parts)
    for folder, value in COMPONENTS.items():
        add(Path(folder).name, base, _kustomize_build(parts, folder), f"if {value}")
    bridge, has_broker = _kustomize_build(parts, *_BRIDGE_FOLDERS), "if .Values.homeAssistant.broker"
    add("home-assistant", base, bridge, has_broker)
    cluster_wide = _kustomize_build(parts, *_BRIDGE_FOLDERS, f"{_BRIDGE}-all-namespaces")
    add("home-assistant", bridge, cluster_wide, has_broker, "if .Values.allNamespaces.enabled")
    agent = _kustomize_build(["agent"])
    enabled = "if .Values.agent.enabled"
    add("agent", {}, agent, enabled)
    add("agent", agent, _kustomize_build(["agent-older-kernels"]), enabled, "if .Values.agent.olderKernels")
    extra_pool_manifests = [
        Manifest("extra-namespaces", kind, name, body, ["range $pools := .Values.allNamespaces.namespaces", "with $"])
        for (kind, _, name), body in _kustomize_build(["pool"]).items()
    ]
    return [*manifests.values(), *extra_pool_manifests]


def _negated(action: str) -> str:
    return f"if not ({action.removeprefix('if ')})"


def _load_yaml(path: Path) -> Any:
    return yaml.safe_load(path.read_text(encoding="utf-8"))


def _kustomize_build(resources: list[str], *components: str) -> ObjectsByKey:
    with tempfile.TemporaryDirectory() as folder:
        config = os.path.relpath(CONFIG, Path(folder).resolve())
        overlay = {
            "resources": [f"{config}/{name}" for name in resources],
            "components": [f"{config}/{name}" for name in components],
        }
        Path(folder, "kustomization.yaml").write_text(yaml.safe_dump(overlay), encoding="utf-8")
        text = subprocess.check_output([Path(sys.executable).with_name("kubectl"), "kustomize", folder])
    objects = {}
    for body in yaml.load_all(text, yaml.CSafeLoader):
        key = ObjectKey(body["kind"], body["metadata"].get("namespace", ""), body["metadata"]["name"])
        objects[key] = dict.fromkeys(("apiVersion", "kind", "metadata")) | body  # Puts these three fields first.
    return objects


def _merge_conditional(merged: Any, before: Any, after: Any, action: str) -> Any:
    """Return `merged` with the difference between `before` and `after` added under the condition `action`.

    `merged` is `before` plus the conditional changes of the components processed so far.
    """
    if before == after:
        return merged
    if isinstance(merged, dict) and before.keys() <= after.keys():
        result = dict(merged)
        for key, value in after.items():
            if key in before:
                result[key] = _merge_conditional(merged[key], before[key], value, action)
            else:
                result[key] = InAction(action, value)
        return result
    if isinstance(merged, list) and len(before) <= len(after):
        common = [_merge_conditional(*versions, action) for versions in zip(merged, before, after, strict=False)]
        return [*common, *merged[len(before) :], *(InAction(action, value) for value in after[len(before) :])]
    if isinstance(merged, list) and before[1:] == after:
        return [InAction(_negated(action), merged[0]), *merged[1:]]
    return InAction(action, after, merged)
