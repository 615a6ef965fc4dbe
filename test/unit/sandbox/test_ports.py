import socket
import subprocess
import sys

import pytest

from kube_sandbox.net import free_port

ALLOCATE_PORTS_SCRIPT = """
import os
from kube_sandbox.net import free_port

os.getpid = os.getppid  # Start from the same port range as the test process.
print(*(free_port() for _ in range(300)))
"""


def test_unbound_port_is_not_allocated_twice_across_processes():
    ours = [free_port() for _ in range(60)]
    theirs = map(int, subprocess.check_output([sys.executable, "-c", ALLOCATE_PORTS_SCRIPT]).split())
    assert len({*ours, *theirs}) == 360


@pytest.mark.parametrize("kind", [socket.SOCK_STREAM, socket.SOCK_DGRAM])
def test_port_in_use_is_skipped(kind, monkeypatch):
    taken, other = free_port(), free_port()
    monkeypatch.setattr("kube_sandbox.net._reserved_ports", lambda _: [taken, other])
    with socket.socket(type=kind) as listener:
        listener.bind(("127.0.0.1", taken))
        assert free_port() == other
