"""Test that the local control plane listens on both the IPv4 and the IPv6 loopback address."""

import contextlib
import json
import socket
from urllib.request import urlopen

import pytest

from kube_sandbox.cluster.control_plane import ControlPlaneOptions
from kube_sandbox.testing.hosted import HostedControlPlane


def loopbacks():
    found = []
    for family, host in ((socket.AF_INET, "127.0.0.1"), (socket.AF_INET6, "::1")):
        with contextlib.suppress(OSError), socket.socket(family) as probe:
            probe.bind((host, 0))
            found.append(f"[{host}]" if ":" in host else host)
    return found


@pytest.mark.parametrize("host", ["localhost", "::"])
def test_server_responds_on_every_loopback_address(host):
    hosted = HostedControlPlane(ControlPlaneOptions(host=host))
    url = hosted.start()
    try:
        port = url.rpartition(":")[2]
        assert url == f"http://127.0.0.1:{port}"
        for address in loopbacks():
            with urlopen(f"http://{address}:{port}/version", timeout=10) as answer:
                assert json.load(answer)["major"] == "1"
    finally:
        hosted.stop()
