"""What is applied: config/default or the chart, with the ground's images and its component."""

import os
import shutil
import subprocess
import tempfile
from pathlib import Path

import previous
import yaml
from installed.charted import CHART
from installed.world import OWN, ROOT, kubectl

from grounds.ground import Ground
from homelab_autoscaler.install.roles import MANAGER

AUTOSCALER = "homelab-cluster-autoscaler"
CONTAINER = "/spec/template/spec/containers/0"
# By its defaults it would wait ten minutes before it gives a machine back.
_HASTE = (
    "--scale-down-unneeded-time=1m",
    "--scale-down-delay-after-add=1m",
    "--unremovable-node-recheck-timeout=10s",
)


def patch(kind: str, name: str, *values: tuple[str, object]) -> dict:
    """An entry of a kustomization's `patches` that puts values at paths."""
    steps = [{"op": "add", "path": path, "value": value} for path, value in values]
    return {"target": {"kind": kind, "name": name}, "patch": yaml.safe_dump(steps)}


def this_release(ground: Ground, minor: int) -> str:
    """With Cluster Autoscaler for Kubernetes 1.<minor>, at no replica: it would give back what other stories adopt."""
    repository = yaml.safe_load((CHART / "values.yaml").read_text())["clusterAutoscaler"]["image"]["repository"]
    tag = yaml.safe_load((CHART / "cluster-autoscaler-tags.yaml").read_text()).get(str(minor), f"v1.{minor}.0")
    autoscaler = patch(
        "Deployment",
        AUTOSCALER,
        ("/spec/replicas", 0),
        (f"{CONTAINER}/image", ground.autoscaler_image or f"{repository}:{tag}"),
        *((f"{CONTAINER}/args/-", flag) for flag in _HASTE),
    )
    if ground.install == "chart":
        base, components = _chart(minor), []
    else:
        base, components = _default(ROOT / "config"), [ROOT / "config/components/cluster-autoscaler"]
    return _overlaid(ground, base, components, [_image(ground.image), autoscaler])


def previous_release(ground: Ground, *, definitions: bool) -> str:
    """Its config/default; on the way back without its CRDs."""
    config = previous.release().config
    assert ground.previous_image, (
        f"E2E_PREVIOUS_IMAGE is not set: name an image of commit {previous.COMMIT[:7]}, "
        "or leave this story out with -k 'not upgrade'"
    )
    patches = [_image(ground.previous_image)]
    if not definitions:
        kind = {"kind": "CustomResourceDefinition"}
        patches += [{"target": kind, "patch": yaml.safe_dump({**kind, "metadata": {"name": "*"}, "$patch": "delete"})}]
    return _overlaid(ground, _default(config), [], patches)


def _image(image: str) -> dict:
    return patch("Deployment", MANAGER, (f"{CONTAINER}/image", image))


def _default(config: Path) -> str:
    return kubectl("kustomize", str(config / "default")).stdout


def _chart(minor: int) -> str:
    assert shutil.which("helm"), 'E2E_INSTALL="chart": put helm on the PATH'
    values = f"clusterAutoscaler.enabled=true,clusterAutoscaler.kubernetesMinor={minor}"
    flags = [f"--namespace={OWN}", "--no-hooks", f"--kube-version=1.{minor}.0", f"--set={values}"]
    rendered = subprocess.check_output(["helm", "template", MANAGER, CHART, *flags], text=True, timeout=90)
    return (ROOT / "config/manager/namespace.yaml").read_text() + rendered


def _overlaid(ground: Ground, base: str, components: list[Path], patches: list[dict]) -> str:
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name).resolve()
        # kustomize takes no absolute path.
        relative = [os.path.relpath(path.resolve(), folder) for path in (*components, ground.component) if path]
        (folder / "base.yaml").write_text(base)
        overlay = {"resources": ["base.yaml"], "components": relative, "patches": patches}
        (folder / "kustomization.yaml").write_text(yaml.safe_dump(overlay))
        return kubectl("kustomize", name).stdout
