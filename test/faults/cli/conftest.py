from functools import partial

import pytest
from typer.testing import CliRunner
from virtual.cli import open_virtual_cluster

from homelab_autoscaler.cli.app import COMMANDS
from homelab_autoscaler.cli.commands import explain, modes, status


@pytest.fixture
def cli(cluster, monkeypatch):
    """Run a command against the virtual cluster, and return the output on one line."""

    def run(command, *arguments, answers=""):
        module = {"explain": explain, "status": status}.get(command, modes)
        monkeypatch.setattr(module, "open_cluster", partial(open_virtual_cluster, cluster))
        app = getattr(module, COMMANDS[command].attribute)
        result = CliRunner().invoke(app, list(arguments), answers, catch_exceptions=False, env={"COLUMNS": "300"})
        return " ".join(result.output.split())

    return run
