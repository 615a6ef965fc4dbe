"""Servers on loopback that stand between the operator and a workload cluster, or pose as one."""

import base64
import contextlib
import socket
import socketserver
import ssl
import threading

from capi.workload import kubeconfig
from homelab_autoscaler.util.memory_file import in_memory_file
from kube_sandbox.apiserver.transport.certificates import self_signed


class LoopbackServer(socketserver.ThreadingTCPServer):
    """Calls `serve` with each connection, in a thread. Use it as a context manager."""

    request_queue_size = 64

    def __init__(self):
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        self.url = f"https://127.0.0.1:{self.server_address[1]}"
        self.stopping = threading.Event()
        self._open = set()

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.05,)).start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
        self.shutdown()
        self.drop_connections()
        self.server_close()

    def finish_request(self, request, _address):
        with request.dup() as handle, contextlib.suppress(OSError):  # Wrapping a socket in TLS detaches the original.
            self._open.add(handle)
            if not self.stopping.is_set():
                self.serve(request)
        self._open.discard(handle)

    def drop_connections(self):
        for connection in list(self._open):
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)


class Relay(LoopbackServer):
    """Forwards connections to a port. While `hangs` is set, it accepts new ones and never responds."""

    def __init__(self, port):
        super().__init__()
        self._port = port
        self.hangs = False

    def serve(self, client):
        if self.hangs:
            while client.recv(65536):
                pass
            return
        with socket.create_connection(("127.0.0.1", self._port)) as server:
            responses = threading.Thread(target=_copy, args=(server, client))
            responses.start()
            _copy(client, server)
            responses.join()


def _copy(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
    with contextlib.suppress(OSError):
        target.shutdown(socket.SHUT_RDWR)


class HostileServer(LoopbackServer):
    """An HTTPS server that responds to each request with the chunks that `respond` yields, and then sends nothing more.

    Attributes:
        requests: The bytes of each request.
    """

    def __init__(self, respond=lambda _: ()):
        super().__init__()
        self.requests = []
        self.respond = respond
        self.identity = self_signed("")
        self._tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        with in_memory_file(self.identity.certificate) as certificate, in_memory_file(self.identity.key) as key:
            self._tls.load_cert_chain(certificate, key)

    def kubeconfig(self, **cluster):
        ca = base64.b64encode(self.identity.certificate).decode()
        return kubeconfig(self.url, {"certificate-authority-data": ca, **cluster})

    def serve(self, client):
        with self._tls.wrap_socket(client, server_side=True) as connection:
            while request := connection.recv(65536):
                self.requests.append(request)
                for chunk in self.respond(request):
                    connection.sendall(chunk)
