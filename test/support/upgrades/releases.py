"""The releases from which users upgrade: their source, their program and their chart."""

import io
import shutil
import subprocess
import sys
import tarfile
import tomllib
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from installed.cluster import ROOT

if TYPE_CHECKING:
    from pathlib import Path

COMMITS: Final = {1: "9f1a7b89", 2: "16ff4190", 3: "4f4d4576"}
"""The last commit that wrote each earlier format."""
CURRENT_FORMAT: Final = max(COMMITS) + 1
_CHART: Final = "charts/homelab-autoscaler"
_PROGRAM: Final = """#!/bin/sh
PYTHONPATH={source}:{source}/api exec {python} -P -m homelab_autoscaler.cli "$@"
"""


@dataclass(frozen=True)
class Release:
    """A version of the project that runs on the libraries of this environment."""

    format: int
    program: Path
    chart: Path


def unpack_release(number: int, folder: Path, webhook_port: int) -> Release:
    """Set up the release that writes this format in a new folder. The current format is that of the working tree."""
    folder.mkdir()
    source = ROOT if number == CURRENT_FORMAT else _extract(COMMITS[number], folder / "source")
    program = folder / "homelab-autoscaler"
    program.write_text(_PROGRAM.format(source=source, python=sys.executable))
    program.chmod(0o755)
    chart = shutil.copytree(source / _CHART, folder / "chart")
    _route_webhook(chart, webhook_port)
    return Release(number, program, chart)


def _extract(commit: str, target: Path) -> Path:
    command = ["git", "archive", commit, "api", "homelab_autoscaler", "pyproject.toml", _CHART]
    archive = subprocess.run(command, cwd=ROOT, capture_output=True, check=False)
    assert archive.returncode == 0, (
        f"cannot read commit {commit}: {archive.stderr.decode()}In a shallow clone, run `git fetch --unshallow`."
    )
    with tarfile.open(fileobj=io.BytesIO(archive.stdout)) as files:
        files.extractall(target, filter="data")
    # Without its own metadata, the release would report the version that is installed in this environment.
    version = tomllib.loads((target / "pyproject.toml").read_text())["project"]["version"]
    metadata = target / f"homelab_autoscaler-{version}.dist-info"
    metadata.mkdir()
    (metadata / "METADATA").write_text(f"Name: homelab-autoscaler\nVersion: {version}\n")
    return target


def _route_webhook(chart: Path, port: int) -> None:
    """Point the webhook to localhost, because there is no service network. Helm would undo a change in the cluster."""
    template = chart / "templates/generated/webhook.yaml"
    text = template.read_text()
    service = "\nspec:\n  ports:\n"
    assert service in text
    text = text.replace(service, "\nspec:\n  type: ExternalName\n  externalName: localhost\n  ports:\n")
    template.write_text(text.replace("port: 443\n", f"port: {port}\n"))
