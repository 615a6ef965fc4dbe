import asyncio
import socket
from contextlib import suppress
from urllib.parse import urlsplit

import pytest

from kube_sandbox.apiserver import ApiServer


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
