from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from typer.testing import CliRunner

from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.commands import claim, explain, status


@pytest.fixture
def cli(cluster, monkeypatch):
    """Run a command against the virtual cluster, and return the output on one line."""

    def open_cluster(_kubeconfig, _context, namespace, *_):
        clock = SimpleNamespace(now=cluster.clock.now, monotonic=cluster.clock.monotonic, sleep=cluster.run)
        return nullcontext(Cluster(cluster.client, clock, namespace))

    def run(command, *arguments, answers=""):
        module = {"explain": explain, "status": status}.get(command, claim)
        monkeypatch.setattr(module, "open_cluster", open_cluster)
        app = {"unclaim": claim.unclaim_app, "keep-off": claim.keep_off_app}.get(command, module.app)
        result = CliRunner().invoke(app, list(arguments), answers, catch_exceptions=False, env={"COLUMNS": "300"})
        return " ".join(result.output.split())

    return run
