"""A client can choose its DNS name, and a lookup can hang."""

import socket
import threading
from ipaddress import IPv4Address

import pytest

from homelab_autoscaler.connections.watcher.client_names import ClientNames
from kube_sandbox.testing.sync import eventually

TV = IPv4Address("192.168.1.20")


@pytest.mark.parametrize(
    ("answer", "name"), [("tv.lan", "tv.lan"), ("<b>tv</b>", ""), ("tv\x1b[2J", ""), ("tv.lan\n", ""), ("a" * 254, "")]
)
def test_only_a_plain_name_is_used(monkeypatch, answer, name):
    monkeypatch.setattr(socket, "getnameinfo", lambda *_: (answer, "0"))
    names = ClientNames()
    assert eventually(lambda: names.find([TV]), "the lookup has ended") == {TV: name}


def test_lookups_that_hang_do_not_block_and_use_few_threads(monkeypatch):
    started, may_end = [], threading.Event()

    def hang(address, _flags):
        started.append(address)
        may_end.wait()
        raise socket.gaierror

    monkeypatch.setattr(socket, "getnameinfo", hang)
    try:
        assert ClientNames().find([TV + number for number in range(100)]) == {}
        eventually(lambda: len(started) == 4, "four lookups are running")
    finally:
        may_end.set()
