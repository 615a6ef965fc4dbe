from contextlib import nullcontext

import pytest
from typer.testing import CliRunner

from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.commands import claim, explain, status


@pytest.fixture
def cli(cluster, monkeypatch):
    """Run a command against the virtual cluster, and return the output on one line."""

    def open_cluster(_kubeconfig, _context, namespace, *_):
        return nullcontext(Cluster(cluster.client, cluster.clock, namespace))

    def run(command, *arguments, answers=""):
        module = {"explain": explain, "status": status, "unclaim": claim, "keep-off": claim}[command]
        monkeypatch.setattr(module, "open_cluster", open_cluster)
        app = {"unclaim": claim.unclaim_app, "keep-off": claim.keep_off_app}.get(command, module.app)
        result = CliRunner().invoke(app, list(arguments), answers, catch_exceptions=False, env={"COLUMNS": "300"})
        return " ".join(result.output.split())

    return run
