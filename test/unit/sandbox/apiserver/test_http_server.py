import asyncio
import socket
import ssl
from contextlib import suppress
from urllib.parse import urlsplit

import pytest

from kube_sandbox.apiserver import ApiServer, ApiServerOptions


@pytest.mark.parametrize("loop_iterations", range(6))
def test_stop_closes_a_connection_that_is_still_being_accepted(loop_iterations):
    async def connect_and_stop(client):
        server = ApiServer()
        address = urlsplit(await server.start())
        client.connect((address.hostname, address.port))
        for _ in range(loop_iterations):
            await asyncio.sleep(0)
        await server.stop()

    with socket.socket() as client:
        client.settimeout(10)
        asyncio.run(connect_and_stop(client))
        with suppress(ConnectionResetError):
            assert client.recv(1) == b""


def test_stop_closes_a_tls_connection_whose_client_does_not_answer():
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE

    async def connect_and_stop(client):
        server = ApiServer(options=ApiServerOptions(rbac=True))
        address = urlsplit(await server.start())
        await asyncio.to_thread(client.connect, (address.hostname, address.port))
        client.sendall(b"GET /readyz HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert b"200 OK" in await asyncio.to_thread(client.recv, 4096)
        await server.stop()

    with context.wrap_socket(socket.socket()) as client:
        client.settimeout(10)
        asyncio.run(connect_and_stop(client))
        # Read below the TLS layer, because a close_notify alert does not show that the socket is closed.
        with socket.socket(fileno=client.detach()) as tcp, suppress(ConnectionResetError):
            tcp.settimeout(10)
            while tcp.recv(4096):
                pass
