"""The `version` command."""

from __future__ import annotations

import importlib.metadata
import platform

import typer

from homelab_autoscaler import zones
from homelab_autoscaler.cli.app import single_command_app


def package_version() -> str:
    """Return the installed version, or "unknown" when running from a source tree that is not installed."""
    try:
        return importlib.metadata.version("homelab-autoscaler")
    except importlib.metadata.PackageNotFoundError:
        return "unknown"


def version() -> None:
    """Print the versions of this program, of Python, and of the time zone database that schedules use."""
    python = platform.python_version()
    typer.echo(f"homelab-autoscaler {package_version()} (Python {python}, time zones {zones.VERSION})")


app = single_command_app(version)
