"""Install, upgrade, roll back and uninstall the operator with Helm or with Kustomize."""

import json
import os
import subprocess
import tempfile
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

import yaml
from installed.cluster import OPERATOR_NAMESPACE, ROOT, kubectl
from installed.helm import CHART

from environments.cluster import KubectlCluster
from environments.config import Environment
from homelab_autoscaler.install.permissions import HOME_ASSISTANT_ACCOUNT
from homelab_autoscaler.install.policies.wake_on_lan import WAKE_IMAGE_POLICY
from homelab_autoscaler.install.roles import MANAGER

AUTOSCALER = "homelab-cluster-autoscaler"
CONTAINER = "/spec/template/spec/containers/0"
_SEPARATOR = "\n---\n"
# By default, the autoscaler waits ten minutes before it removes a node.
_AUTOSCALER_FLAGS = (
    "--scale-down-unneeded-time=30s",
    "--scale-down-delay-after-add=30s",
    "--unremovable-node-recheck-timeout=10s",
)


@dataclass(frozen=True)
class Release:
    image: str
    host_access: bool = False
    """Whether to enable the reclaim agent and Wake-on-LAN, whose pods run in the namespaces of a node."""
    ups_server: str = ""
    """The address of a NUT server that the operator may contact."""
    mqtt_broker: str = ""
    """The URL of the broker for the Home Assistant bridge."""
    web_ui: bool = False
    """Whether to expose the web UI with a sign-in."""
    following_apps: bool = False
    """Whether the operator may scale the apps that follow a machine."""
    allowed_probe: str = ""
    """An address that the operator may probe."""


def kustomize_patch(kind: str, name: str, *values: tuple[str, object]) -> dict:
    """Return an entry of a kustomization's `patches` that sets values at JSON paths."""
    steps = [{"op": "add", "path": path, "value": value} for path, value in values]
    return {"target": {"kind": kind, "name": name}, "patch": yaml.safe_dump(steps)}


def autoscaler_image(env: Environment, cluster: KubectlCluster) -> str:
    """Return E2E_AUTOSCALER_IMAGE, or the chart's Cluster Autoscaler image for this Kubernetes version."""
    minor = cluster.minor_version()
    repository = yaml.safe_load((CHART / "values.yaml").read_text())["clusterAutoscaler"]["image"]["repository"]
    tags = yaml.safe_load((CHART / "cluster-autoscaler-tags.yaml").read_text())
    tag = tags.get(str(minor), tags[max(tags)])
    return env.autoscaler_image or f"{repository}:{tag}"


class Helm:
    def __init__(self, env: Environment, cluster: KubectlCluster) -> None:
        self._env = env
        self._cluster = cluster
        self._documents: dict[str, None] = {}

    def apply(self, release: Release) -> None:
        values = {
            "image": _image_values(release.image),
            "crds": {"keep": False},
            "agent": {"enabled": release.host_access},
            "wakeOnLan": {"enabled": release.host_access},
            "ups": {"servers": [{"address": release.ups_server}] if release.ups_server else []},
            "webUI": {"enabled": release.web_ui},
            "followingApps": {"enabled": release.following_apps},
            "probes": {"allowed": [release.allowed_probe] if release.allowed_probe else []},
            "homeAssistant": {"broker": release.mqtt_broker},
            "clusterAutoscaler": {
                "enabled": True,
                "image": _image_values(autoscaler_image(self._env, self._cluster)),
                "extraArgs": _AUTOSCALER_FLAGS,
            },
        }
        chart = [self._env.chart, "--plain-http"] if self._env.chart else [str(CHART)]
        if self._env.chart and release.image == self._env.image:
            del values["image"]  # A published chart must find its own image.
        elif self._env.chart:
            values["image"]["digest"] = ""
        files = [f"--values={path}" for path in ("-", self._env.values) if path]
        self._helm("upgrade", "--install", "--create-namespace", MANAGER, *chart, *files, stdin=json.dumps(values))
        self._documents |= dict.fromkeys(self._helm("get", "manifest", MANAGER).split(_SEPARATOR))
        levels = (f"pod-security.kubernetes.io/{mode}=restricted" for mode in ("enforce", "warn"))
        self._cluster.kubectl("label", "--overwrite", "namespace", OPERATOR_NAMESPACE, *levels)

    def roll_back(self, _release: Release) -> None:
        self._helm("rollback", MANAGER)

    def manifests(self) -> str:
        """Return the objects of all releases so far, because an upgrade keeps some."""
        return _SEPARATOR.join(_deletable(self._documents))

    def uninstall(self) -> None:
        """Also delete the release's namespace and the objects that the chart keeps on purpose."""
        self._helm("uninstall", MANAGER)
        kept = _SEPARATOR.join(text for text in _deletable(self._documents) if "helm.sh/resource-policy: keep" in text)
        self._cluster.kubectl("delete", "--ignore-not-found", "--wait=false", "-f", "-", stdin=kept)
        self._cluster.delete(f"/api/v1/namespaces/{OPERATOR_NAMESPACE}")

    def _helm(self, *arguments: str, stdin: str | None = None) -> str:
        command = ["helm", f"--kubeconfig={self._env.kubeconfig}", f"--namespace={OPERATOR_NAMESPACE}", *arguments]
        result = subprocess.run(
            command, input=stdin, capture_output=True, text=True, timeout=self._env.patience, check=False
        )
        assert result.returncode == 0, f"helm {' '.join(arguments)}: {result.stdout}{result.stderr}"
        return result.stdout


class Kustomize:
    def __init__(self, env: Environment, cluster: KubectlCluster) -> None:
        self._env = env
        self._cluster = cluster
        self._documents: dict[str, None] = {}

    def apply(self, release: Release) -> None:
        self._apply(self._render(release))

    def roll_back(self, release: Release) -> None:
        """Leave the CRDs as they are, as docs/guides/upgrade.md requires."""
        self._apply([text for text in self._render(release) if "\nkind: CustomResourceDefinition\n" not in text])

    def manifests(self) -> str:
        """Return the objects of all releases so far, because `kubectl apply` deletes none."""
        return _SEPARATOR.join(_deletable(self._documents))

    def uninstall(self) -> None:
        self._cluster.kubectl("delete", "--ignore-not-found", "--wait=false", "-f", "-", stdin=self.manifests())

    def _apply(self, documents: list[str]) -> None:
        self._documents |= dict.fromkeys(documents)
        self._cluster.kubectl("apply", "-f", "-", stdin=_SEPARATOR.join(documents))

    def _render(self, release: Release) -> list[str]:
        config = ROOT / "config"
        resources, components = [config / "default"], [config / "components/cluster-autoscaler"]
        if release.host_access:
            resources.append(config / "agent")
            components.append(config / "components/wake-on-lan")
        if release.mqtt_broker:
            components.append(config / "components/home-assistant")
        if release.web_ui:
            components.append(config / "components/web-ui")
        if release.following_apps:
            components.append(config / "components/following-apps")
        if self._env.component:
            components.append(self._env.component)
        image = (f"{CONTAINER}/image", release.image)
        addresses = {"--ups-server": release.ups_server, "--allowed-probe": release.allowed_probe}
        flags = [(f"{CONTAINER}/args/-", f"{flag}={address}") for flag, address in addresses.items() if address]
        broker = (f"{CONTAINER}/args/-", f"--broker={release.mqtt_broker}")
        autoscaler = kustomize_patch(
            "Deployment",
            AUTOSCALER,
            ("/spec/replicas", 0),
            (f"{CONTAINER}/image", autoscaler_image(self._env, self._cluster)),
            *((f"{CONTAINER}/args/-", flag) for flag in _AUTOSCALER_FLAGS),
        )
        with tempfile.TemporaryDirectory() as name:
            folder = Path(name).resolve()
            overlay = {  # Kustomize does not accept absolute paths.
                "resources": [os.path.relpath(path.resolve(), folder) for path in resources],
                "components": [os.path.relpath(path.resolve(), folder) for path in components],
                "patches": [
                    kustomize_patch("Deployment", MANAGER, image, *flags),
                    kustomize_patch("DaemonSet", "reclaim-agent", image),
                    kustomize_patch("Deployment", HOME_ASSISTANT_ACCOUNT, image, broker),
                    autoscaler,
                ],
            }
            (folder / "kustomization.yaml").write_text(yaml.safe_dump(overlay))
            return kubectl("kustomize", name).stdout.split(_SEPARATOR)


def _deletable(documents: Iterable[str]) -> list[str]:
    """Leave out the policy that docs/guides/uninstall.md keeps. Deleting it breaks Wake-on-LAN after a reinstall."""
    return [text for text in documents if f"\n  name: {WAKE_IMAGE_POLICY}\n" not in text]


def _image_values(image: str) -> dict[str, str]:
    repository, _, tag = image.rpartition(":")
    return {"repository": repository, "tag": tag}
