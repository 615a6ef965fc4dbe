"""Tests requests and streams through a proxy, as configured by `proxy-url` in a kubeconfig."""

import contextlib
import socket
import ssl
import threading
from datetime import UTC, datetime, timedelta

import pytest
import urllib3
from runtime_helpers import eventually

from homelab_autoscaler.runtime import ClientConfig, SystemClock
from homelab_autoscaler.runtime.certs import create_ca, issue_server_certificate
from homelab_autoscaler.runtime.client import Reply, Transport
from homelab_autoscaler.runtime.errors import StallError


class Listener:
    """A TCP server that calls `serve` in a new thread for each connection."""

    def __init__(self, serve):
        self.serve = serve
        self.open = []
        self.sock = socket.create_server(("127.0.0.1", 0))
        self.port = self.sock.getsockname()[1]
        self.threads = [threading.Thread(target=self._accept)]
        self.threads[0].start()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                connection, _ = self.sock.accept()
                self.open.append(connection)
                self.threads.append(threading.Thread(target=self._run, args=(connection,)))
                self.threads[-1].start()

    def _run(self, connection):
        with contextlib.suppress(OSError):
            self.serve(connection)

    def close(self):
        for sock in (self.sock, *self.open):
            with contextlib.suppress(OSError):
                sock.shutdown(socket.SHUT_RDWR)
            sock.close()
        for thread in self.threads:
            thread.join(5)
            assert not thread.is_alive()


def read_head(connection):
    head = b""
    while b"\r\n\r\n" not in head:
        part = connection.recv(4096)
        if not part:
            raise OSError
        head += part
    return head


def pipe(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(4096):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


@pytest.fixture
def proxied(tmp_path):
    """Yield a transport that uses a CONNECT proxy, the list of tunnel targets, and the TLS server's address."""
    now = datetime.now(UTC)
    authority = create_ca("test", now, timedelta(days=1))
    serving = issue_server_certificate(authority, ["localhost"], now, timedelta(days=1))
    for name, content in (("ca", authority.certificate), ("crt", serving.certificate), ("key", serving.key)):
        (tmp_path / name).write_bytes(content)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(tmp_path / "crt", tmp_path / "key")

    def serve(connection):
        with context.wrap_socket(connection, server_side=True) as tls:
            while True:
                if b"watch=true" in read_head(tls).split(b"\r\n")[0]:
                    tls.sendall(b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n4\r\none\n\r\n")
                    tls.recv(1)
                    return
                tls.sendall(b"HTTP/1.1 404 Not Found\r\nContent-Length: 2\r\n\r\n{}")

    server = Listener(serve)
    targets = []

    def tunnel(connection):
        targets.append(read_head(connection).split()[1])
        upstream = socket.create_connection(("127.0.0.1", server.port))
        back = threading.Thread(target=pipe, args=(upstream, connection))
        connection.sendall(b"HTTP/1.1 200 Connection established\r\n\r\n")
        back.start()
        with upstream:
            pipe(connection, upstream)
            back.join(5)

    proxy = Listener(tunnel)
    host = f"https://localhost:{server.port}"

    def make_pool(size):
        manager = urllib3.ProxyManager(f"http://127.0.0.1:{proxy.port}", maxsize=size, ca_certs=str(tmp_path / "ca"))
        return manager.connection_from_url(host)

    transport = Transport(ClientConfig(host=host, make_pool=make_pool), SystemClock())
    yield transport, targets, b"localhost:%d" % server.port
    transport.close()
    proxy.close()
    server.close()


def test_request_goes_through_the_proxy(proxied):
    transport, targets, server = proxied
    assert transport.request("GET", "/x").status == 404
    assert targets == [server]


def test_closing_a_proxied_stream_wakes_its_reader(proxied):
    transport, targets, server = proxied
    stream = transport.stream("/x?watch=true", inactivity=60)
    lines = []
    thread = threading.Thread(target=lambda: [lines.append(line) for line in stream.lines()])
    thread.start()
    eventually(lambda: lines)
    stream.close()
    thread.join(5)
    assert not thread.is_alive()
    assert targets == [server]


def test_proxied_stream_reports_inactivity_and_error_responses(proxied):
    transport, _, _ = proxied
    stream = transport.stream("/x?watch=true", inactivity=0.2)
    lines = stream.lines()
    assert next(lines) == b"one"
    with pytest.raises(StallError):
        next(lines)
    assert transport.stream("/y", inactivity=5) == Reply(404, {"content-length": "2"}, b"{}")


def test_plain_http_request_is_sent_to_the_proxy_with_an_absolute_url(script):
    host = "http://api.invalid:8080"
    config = ClientConfig(host=host, make_pool=lambda _: urllib3.ProxyManager(script.url).connection_from_url(host))
    script.reply(200, {})
    with contextlib.closing(Transport(config, SystemClock())) as transport:
        transport.request("GET", "/api")
    assert (script.seen[0].target, script.seen[0].headers["Host"]) == (f"{host}/api", "api.invalid:8080")
