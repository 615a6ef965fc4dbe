import socket
import subprocess
import sys

import pytest

from kube_sandbox.net import free_port

ALL_THAT_ONE_BEGINS_WITH = """
import os
from kube_sandbox.net import free_port

os.getpid = os.getppid  # It begins where the test's process did.
print(*(free_port() for _ in range(300)))
"""


def test_no_port_is_given_twice_though_nobody_listens_yet():
    ours = [free_port() for _ in range(60)]
    theirs = map(int, subprocess.check_output([sys.executable, "-c", ALL_THAT_ONE_BEGINS_WITH]).split())
    assert len({*ours, *theirs}) == 360


@pytest.mark.parametrize("kind", [socket.SOCK_STREAM, socket.SOCK_DGRAM])
def test_one_that_a_stranger_has_is_passed_over(kind, monkeypatch):
    taken, other = free_port(), free_port()
    monkeypatch.setattr("kube_sandbox.net._reserved_ports", lambda _: [taken, other])
    with socket.socket(type=kind) as stranger:
        stranger.bind(("127.0.0.1", taken))
        assert free_port() == other
