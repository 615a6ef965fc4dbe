"""A simulator of the Talos Linux Machine API, built on grpcio."""

import base64
import contextlib
import ipaddress
import json
import select
import socket
import socketserver
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import grpc
from cryptography import x509
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.x509.oid import NameOID
from sandbox_helpers import protobuf

from devices.base import ANSWERS_ONLY_WHILE_ON, Device, RejectedCommandError
from devices.unresponsive import UnresponsivePort
from homelab_api.externalgrpc.talos_pb2 import ShutdownRequest
from kube_sandbox.net import free_port

_DAY = timedelta(days=1)
_TIMEOUT = 30


def _issue(organization, authority=None):
    """Return an Ed25519 (certificate, key) pair. Without an authority, the certificate is a self-signed CA."""
    key, now = Ed25519PrivateKey.generate(), datetime.now(UTC)
    subject = x509.Name([x509.NameAttribute(NameOID.ORGANIZATION_NAME, organization)])
    issuer, signer = subject, key
    if authority:
        ca_certificate, signer = authority
        issuer = ca_certificate.subject
    builder = (
        x509.CertificateBuilder(issuer, subject, key.public_key(), x509.random_serial_number(), now - _DAY, now + _DAY)
        .add_extension(x509.BasicConstraints(ca=authority is None, path_length=None), critical=True)
        .add_extension(x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address("127.0.0.1"))]), critical=False)
    )
    return builder.sign(signer, None), key


def _pem(certificate, key):
    pem, unencrypted = serialization.Encoding.PEM, serialization.NoEncryption()
    private = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, unencrypted)
    return certificate.public_bytes(pem).decode(), private.decode()


class _TlsProxy(socketserver.ThreadingTCPServer):
    """Terminates TLS in front of grpcio, whose TLS library does not accept Ed25519 client certificates."""

    allow_reuse_address = True
    daemon_threads = True

    def __init__(self, context, backend_port):
        super().__init__(("127.0.0.1", free_port()), None)
        self._context, self._backend = context, ("127.0.0.1", backend_port)

    def finish_request(self, request, _address):
        request.settimeout(_TIMEOUT)
        with (
            contextlib.suppress(OSError),
            self._context.wrap_socket(request, server_side=True) as client,
            socket.create_connection(self._backend, _TIMEOUT) as backend,
        ):
            peers = {client: backend, backend: client}
            for peer in peers:
                peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while readable := select.select(list(peers), [], [], _TIMEOUT)[0]:
                data = readable[0].recv(65536)
                if not data:
                    return
                peers[readable[0]].sendall(data)


class TalosMachine(Device):
    """A Talos machine that stops responding when it is off.

    Args:
        folder: For temporary files.
        authority: (certificate, key) of the Talos CA. By default a new one is created.
        role: The role in the client certificate.
    """

    driver = "talos"
    off_only = True
    runs_on_machine = True
    immune_to = ANSWERS_ONLY_WHILE_ON

    def __init__(self, folder, authority=None, role="os:operator"):
        super().__init__(folder)
        authority = authority or _issue("talos")
        trusted = _pem(*authority)[0]
        own = folder / "talos-node.pem"
        own.write_text("".join(_pem(*_issue("node", authority))))
        self._tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._tls.load_cert_chain(own)
        self._tls.load_verify_locations(cadata=trusted)
        self._tls.verify_mode = ssl.CERT_REQUIRED
        self._tls.set_alpn_protocols(["h2"])

        def secret(signer):
            certificate, key = _pem(*_issue(role, signer))
            # talosctl writes PKCS #8 under a PEM label of its own.
            key = key.replace("PRIVATE KEY-----", "ED25519 PRIVATE KEY-----")
            return {"ca.crt": trusted, "tls.crt": certificate, "tls.key": key}

        self.secrets, self.wrong_secrets = secret(authority), secret(_issue("talos"))
        self._server = self._proxy = self._dead_port = None
        self._stop_lock = threading.Lock()
        self.port = 0
        self.requested_nodes = []
        self.proxy_error = ""
        """If set, the error with which this endpoint reports that the target node is unreachable."""
        self.loses_shutdown_reply = False

    def settings(self):
        return {"node": "127.0.0.1", "secretName": "device"}

    def __enter__(self):
        self._server = grpc.server(ThreadPoolExecutor(2))
        methods = {
            "Version": self._version,
            "Shutdown": self._shutdown,
            "GenerateClientConfiguration": self._configuration,
        }
        handlers = {name: grpc.unary_unary_rpc_method_handler(method) for name, method in methods.items()}
        self._server.add_generic_rpc_handlers(
            (grpc.method_handlers_generic_handler("machine.MachineService", handlers),)
        )
        self._proxy = _TlsProxy(self._tls, self._server.add_insecure_port(f"127.0.0.1:{free_port()}"))
        self.port = self._proxy.server_address[1]
        self._server.start()
        threading.Thread(target=self._proxy.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.stop()
        self._dead_port.close()

    def stop(self):
        with self._stop_lock:
            if self._dead_port is None:
                self._proxy.shutdown()
                self._proxy.server_close()
                self._server.stop(0).wait()
                self._dead_port = UnresponsivePort(self.port)

    def settle(self):
        if not self.machine.on:
            self.stop()

    def talosconfig(self):
        parts = {"ca": "ca.crt", "crt": "tls.crt", "key": "tls.key"}
        login = {name: base64.b64encode(self.secrets[key].encode()).decode() for name, key in parts.items()}
        return json.dumps({"context": "lab", "contexts": {"lab": {"endpoints": [f"127.0.0.1:{self.port}"], **login}}})

    def _configuration(self, request, _context):
        assert b"os:operator" in request
        return protobuf.bytes_field(1, protobuf.bytes_field(5, self.talosconfig().encode()))

    def _version(self, _request, context):
        self.requested_nodes.append(dict(context.invocation_metadata()).get("node"))
        if self.proxy_error:
            context.abort(grpc.StatusCode.UNAVAILABLE, self.proxy_error)
        return b"\n\x02\x12\x00"  # A response with a field that the client does not know.

    def _shutdown(self, request, context):
        assert ShutdownRequest.FromString(request).force
        try:
            self.machine.command(on=False)
        except RejectedCommandError:
            context.abort(grpc.StatusCode.FAILED_PRECONDITION, "an upgrade is under way")
        if self.loses_shutdown_reply:
            context.abort(grpc.StatusCode.UNAVAILABLE, "error reading from server: EOF")
        if not self.machine.on:
            context.add_callback(threading.Thread(target=self.stop).start)
        return b""
