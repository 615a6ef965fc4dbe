"""A TCP or UDP proxy that injects network faults between a driver and any test device, including a real server."""

import contextlib
import json
import math
import re
import select
import socket
import struct
import threading

from devices.unresponsive import UnresponsivePort
from kube_sandbox.net import free_port

_HOST = "127.0.0.1"
_BUFFER_SIZE = 65536
_POLL_INTERVAL = 0.01
_CONNECT_TIMEOUT = 0.2


class FaultProxy:
    """Takes the place of `device` in a test, and forwards its traffic.

    Attributes:
        failures: The number of upcoming connections that are reset, or datagrams that are dropped.
        delays: The seconds by which each of the next replies is delayed.
        command_reply: If not None, it replaces the first reply after each command, and the connection is then closed.
        lost_replies: The number of replies that were replaced.
        max_lost_replies: No reply is replaced beyond this number.
    """

    def __init__(self, device):
        self._device = device
        self.port = free_port()
        self.failures = self.lost_replies = self._commands_seen = 0
        self.delays = iter(())
        self.command_reply = None
        self.max_lost_replies = math.inf
        self._is_udp = device.transport == "udp"
        self._stopping = threading.Event()
        self._threads = []
        self._dead_port = None

    def __getattr__(self, name):
        return getattr(self._device, name)

    def settings(self):
        return json.loads(re.sub(rf"\b{self._device.port}\b", str(self.port), json.dumps(self._device.settings())))

    def settle(self):
        """Stop responding when the machine does, because a driver could mistake the proxy for the machine."""
        self._device.settle()
        if self._device.runs_on_machine and self._device.commands() and self._dead_port is None:
            try:
                socket.create_connection((_HOST, self._device.port), _CONNECT_TIMEOUT).close()
            except OSError:
                self.__exit__()
                self._dead_port = UnresponsivePort(self.port)

    def __enter__(self):
        if self._is_udp:
            self._listener = socket.socket(type=socket.SOCK_DGRAM)
            self._listener.bind((_HOST, self.port))
        else:
            self._listener = socket.create_server((_HOST, self.port))
        self._start(self._forward_datagrams if self._is_udp else self._accept)
        return self

    def __exit__(self, *_):
        self._stopping.set()
        for thread in self._threads:
            thread.join()
        self._listener.close()
        if self._dead_port:
            self._dead_port.close()

    def _start(self, target, *arguments):
        thread = threading.Thread(target=target, args=arguments, daemon=True)
        thread.start()
        self._threads.append(thread)

    def _readable(self, sockets):
        while not self._stopping.is_set():
            yield from select.select(list(sockets), [], [], _POLL_INTERVAL)[0]

    def _fails(self):
        self.failures -= 1
        return self.failures >= 0

    def _replaces_reply(self):
        """Delay a reply. Return whether `command_reply` replaces it."""
        self._stopping.wait(next(self.delays, 0))
        seen, self._commands_seen = self._commands_seen, len(self._device.commands())
        if self.command_reply is None or seen == self._commands_seen or self.lost_replies >= self.max_lost_replies:
            return False
        self.lost_replies += 1
        return True

    def _accept(self):
        for listener in self._readable([self._listener]):
            self._start(self._forward_stream, listener.accept()[0])

    def _forward_stream(self, client):
        with client, contextlib.suppress(OSError):
            if self._fails():
                select.select(
                    [client], [], [], _CONNECT_TIMEOUT
                )  # `ssl` leaks a socket that is reset before it starts.
                client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # Close with a reset.
                return
            with socket.create_connection((_HOST, self._device.port), _CONNECT_TIMEOUT) as server:
                peers = {client: server, server: client}
                for peer in peers:
                    peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                for source in self._readable(peers):
                    if not (data := source.recv(_BUFFER_SIZE)):
                        return
                    if source is server and self._replaces_reply():
                        client.sendall(self.command_reply)
                        return
                    peers[source].sendall(data)

    def _forward_datagrams(self):
        client = None
        with socket.socket(type=socket.SOCK_DGRAM) as server:
            for source in self._readable([self._listener, server]):
                data, sender = source.recvfrom(_BUFFER_SIZE)
                if source is server:
                    if reply := self.command_reply if self._replaces_reply() else data:
                        self._listener.sendto(reply, client)
                elif not self._fails():
                    client = sender
                    server.sendto(data, (_HOST, self._device.port))
