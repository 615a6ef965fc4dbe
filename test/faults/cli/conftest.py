from functools import partial

import pytest
from typer.testing import CliRunner
from virtual.cli import open_virtual_cluster

from homelab_autoscaler.cli.commands import claim, explain, status


@pytest.fixture
def cli(cluster, monkeypatch):
    """Run a command against the virtual cluster, and return the output on one line."""

    def run(command, *arguments, answers=""):
        module = {"explain": explain, "status": status}.get(command, claim)
        monkeypatch.setattr(module, "open_cluster", partial(open_virtual_cluster, cluster))
        app = {"unclaim": claim.unclaim_app, "keep-off": claim.keep_off_app}.get(command, module.app)
        result = CliRunner().invoke(app, list(arguments), answers, catch_exceptions=False, env={"COLUMNS": "300"})
        return " ".join(result.output.split())

    return run
