"""The flags that name Prometheus servers."""

from pathlib import Path

import pytest

from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.manager.prometheus import parse_prometheus_servers


def test_each_server_gets_its_own_credentials_directory():
    servers = parse_prometheus_servers(["a=http://[::1]:9090", "b-2=https://mimir.example/prometheus/"])
    assert {name: (server.url, server.credentials) for name, server in servers.items()} == {
        "a": ("http://[::1]:9090", Path("/etc/prometheus-servers/a")),
        "b-2": ("https://mimir.example/prometheus/", Path("/etc/prometheus-servers/b-2")),
    }


@pytest.mark.parametrize(
    "flags",
    [
        ["a=http://user:hunter2@host"],
        ["http://host?token=hunter2"],
        ["a=file:///etc"],
        ["../a=http://host"],
        ["a=http://one", "a=http://two"],
    ],
)
def test_invalid_server_is_rejected_without_showing_a_password(flags):
    with pytest.raises(UsageError, match=r"^--prometheus-server: ") as caught:
        parse_prometheus_servers(flags)
    assert "hunter2" not in str(caught.value)
