"""Homelab Autoscaler: a Kubernetes operator that powers physical machines on and off.

Start reading at `controllers.setup`, which registers every controller, and at `phase.decision_table`, which decides
when a machine is powered on or off. Project terms are defined in docs/reference/glossary.md.
"""

from functools import cache


@cache
def package_version() -> str:
    """Return the installed version, or "unknown" when running from a source tree that is not installed."""
    import importlib.metadata  # noqa: PLC0415 - this import would delay the start of every power Job

    try:
        return importlib.metadata.version("homelab-autoscaler")
    except importlib.metadata.PackageNotFoundError:
        return "unknown"
