"""Reads what the operator reports in dry-run mode."""

from dataclasses import replace

from virtual.cluster import VirtualCluster


def restart_and_read_dry_run(cluster: VirtualCluster) -> str:
    """Restart the operator in dry-run mode, and return its report for the default slot, or ""."""
    cluster.assembly = replace(cluster.assembly, dry_run=True)
    cluster.restart()
    cluster.run(2)
    waiting = cluster.condition(cluster.slot(), "Waiting")
    return waiting.message if waiting is not None and waiting.reason == "DryRun" else ""
