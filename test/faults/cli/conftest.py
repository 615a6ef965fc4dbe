from contextlib import nullcontext

import pytest
from typer.testing import CliRunner

from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.commands import claim, explain, status


@pytest.fixture
def cli(cluster, monkeypatch):
    """Run `explain`, `status` or `unclaim` against the virtual cluster, and return the output on one line."""

    def open_cluster(_kubeconfig, _context, namespace, *_):
        return nullcontext(Cluster(cluster.client, cluster.clock, namespace))

    def run(command, *arguments):
        module = {"explain": explain, "status": status, "unclaim": claim}[command]
        monkeypatch.setattr(module, "open_cluster", open_cluster)
        app = claim.unclaim_app if command == "unclaim" else module.app
        result = CliRunner().invoke(app, list(arguments), catch_exceptions=False, env={"COLUMNS": "300"})
        return " ".join(result.output.split())

    return run
