"""`homelab-autoscaler version`."""

from __future__ import annotations

import importlib.metadata
import platform

import typer

from homelab_autoscaler import zones
from homelab_autoscaler.cli.app import single


def package_version() -> str:
    """The installed version; "unknown" when run from a tree that was not installed."""
    try:
        return importlib.metadata.version("homelab-autoscaler")
    except importlib.metadata.PackageNotFoundError:
        return "unknown"


def version() -> None:
    """Print the version, the Python that runs it, and the release of the time zones that schedules go by."""
    python = platform.python_version()
    typer.echo(f"homelab-autoscaler {package_version()} (Python {python}, time zones {zones.VERSION})")


app = single(version)
