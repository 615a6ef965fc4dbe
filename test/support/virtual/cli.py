"""Runs commands of the CLI against a cluster on virtual time."""

import importlib
from contextlib import nullcontext
from unittest.mock import patch

from structlog.testing import capture_logs
from typer.testing import CliRunner

from homelab_autoscaler.cli.app import app
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.errors import CommandError
from virtual.cluster import VirtualClock

_MODULES = {"unclaim": "claim", "keep-off": "claim", "return": "reclaim", "uninstall-check": "uninstall_check"}


def run_cli(cluster, command):
    """Return the output of a command, followed by its error. The cluster runs while the command waits."""
    name = command.split()[0]
    module = importlib.import_module(f"homelab_autoscaler.cli.commands.{_MODULES.get(name, name)}")
    clock = VirtualClock(cluster.time)
    clock.sleep = lambda seconds, *_: cluster.run(seconds)
    with (
        capture_logs(),
        patch.object(module, "open_cluster", lambda *_, **__: nullcontext(Cluster(cluster.client, clock))),
    ):
        result = CliRunner().invoke(app, command, env={"COLUMNS": "1000"})
    if result.exception and not isinstance(result.exception, CommandError):
        raise result.exception
    return result.output + (f"Error: {result.exception}" if result.exception else "")
