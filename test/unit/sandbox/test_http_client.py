"""The sandbox's client for API servers in other processes."""

import asyncio
import socket
import ssl
from concurrent.futures import ThreadPoolExecutor

import pytest

from kube_sandbox.apiserver.transport.certificates import self_signed
from kube_sandbox.client import HttpClient

TIMEOUT_SECONDS = 30


def test_cancelled_watch_closes_its_socket_even_if_the_server_is_silent(tmp_path):
    pair = self_signed(host="")
    (tmp_path / "pair.pem").write_bytes(pair.certificate + pair.key)
    server_tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    server_tls.load_cert_chain(tmp_path / "pair.pem")

    def serve(listener):
        with server_tls.wrap_socket(listener.accept()[0], server_side=True) as connection:
            connection.settimeout(TIMEOUT_SECONDS)
            connection.recv(4096)
            connection.sendall(b'HTTP/1.1 200 OK\r\n\r\n{"type": "ADDED", "object": {}}\n')
            # Read below the TLS layer until the socket is closed. This times out if the client waits for a reply.
            while socket.socket.recv(connection, 4096):
                pass

    async def watch_first_event(port):
        tls = ssl.create_default_context(cadata=pair.certificate.decode())
        async with HttpClient(f"https://127.0.0.1:{port}", tls=tls) as client:
            async for _ in client.watch("/api/v1/pods"):
                asyncio.current_task().cancel()

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
        listener.settimeout(TIMEOUT_SECONDS)
        served = pool.submit(serve, listener)
        with pytest.raises(asyncio.CancelledError):
            asyncio.run(watch_first_event(listener.getsockname()[1]))
        served.result()
