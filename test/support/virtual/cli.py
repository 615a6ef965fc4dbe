"""Runs commands of the CLI against a cluster on virtual time."""

import importlib
from contextlib import nullcontext
from functools import partial
from types import SimpleNamespace
from unittest.mock import patch

from structlog.testing import capture_logs
from typer.testing import CliRunner

from homelab_autoscaler.cli.app import COMMANDS, app
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.errors import CommandError


def open_virtual_cluster(cluster, _kubeconfig, _context, namespace=None, *_):
    """Replace `open_cluster`, once `cluster` is bound."""
    clock = SimpleNamespace(now=cluster.clock.now, monotonic=cluster.clock.monotonic, sleep=cluster.run)
    return nullcontext(Cluster(cluster.client, clock, namespace))


def run_cli(cluster, command):
    """Return the output of a command, followed by its error. The cluster runs while the command waits."""
    name = command.split()[0]
    module = importlib.import_module(f"homelab_autoscaler.cli.commands.{COMMANDS[name].module}")
    with capture_logs(), patch.object(module, "open_cluster", partial(open_virtual_cluster, cluster)):
        result = CliRunner().invoke(app, command, env={"COLUMNS": "1000"})
    if result.exception and not isinstance(result.exception, CommandError):
        raise result.exception
    return result.output + (f"Error: {result.exception}" if result.exception else "")
