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
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.x509.oid import NameOID
from sandbox_helpers import protobuf

from devices.base import ANSWERS_ONLY_WHILE_ON, Device, RejectedCommandError
from devices.unresponsive import UnresponsivePort
from homelab_api.externalgrpc.talos_pb2 import ShutdownRequest
from kube_sandbox.net import free_port

_DAY = timedelta(days=1)
_TIMEOUT = 30


def issue(organization, authority=None, key=None, age=timedelta()):
    """Return a (certificate, key) pair, by default with Ed25519. Without an authority, it is a self-signed CA."""
    key, now = key or Ed25519PrivateKey.generate(), datetime.now(UTC) - age
    subject = x509.Name([x509.NameAttribute(NameOID.ORGANIZATION_NAME, organization)])
    issuer, signer = subject, key
    if authority:
        ca_certificate, signer = authority
        issuer = ca_certificate.subject
    names = [x509.IPAddress(ipaddress.ip_address("127.0.0.1")), x509.DNSName("desk.lan")]
    builder = (
        x509.CertificateBuilder(issuer, subject, key.public_key(), x509.random_serial_number(), now - _DAY, now + _DAY)
        .add_extension(x509.BasicConstraints(ca=authority is None, path_length=None), critical=True)
        .add_extension(x509.SubjectAlternativeName(names), critical=False)
    )
    return builder.sign(signer, None if isinstance(signer, Ed25519PrivateKey) else hashes.SHA256()), key


def _pem(certificate, key):
    """Return a certificate and its key as talosctl writes them. An Ed25519 key has a PEM label of its own."""
    is_ed25519 = isinstance(key, Ed25519PrivateKey)
    key_format = serialization.PrivateFormat.PKCS8 if is_ed25519 else serialization.PrivateFormat.TraditionalOpenSSL
    private = key.private_bytes(serialization.Encoding.PEM, key_format, serialization.NoEncryption()).decode()
    private = private.replace("PRIVATE KEY", "ED25519 PRIVATE KEY") if is_ed25519 else private
    return certificate.public_bytes(serialization.Encoding.PEM).decode(), private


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

    If a request names another node, the simulator acts as an endpoint that forwards it and stays up itself.
    """

    driver = "talos"
    off_only = True
    runs_on_machine = True
    immune_to = ANSWERS_ONLY_WHILE_ON

    def __init__(self, folder, authority=None, role="os:operator"):
        super().__init__(folder)
        self.authority = authority = authority or issue("talos")
        trusted = _pem(*authority)[0]
        own = folder / "talos-node.pem"
        own.write_text("".join(_pem(*issue("node", authority))).replace("ED25519 PRIVATE", "PRIVATE"))
        self._tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._tls.load_cert_chain(own)
        self._tls.load_verify_locations(cadata=trusted)
        self._tls.verify_mode = ssl.CERT_REQUIRED
        self._tls.set_alpn_protocols(["h2"])
        self.secrets, self.wrong_secrets = self.login(issue(role, authority)), self.login(issue(role, issue("talos")))
        self._server = self._proxy = self._dead_port = None
        self._stop_lock = threading.Lock()
        self.port = 0
        self.requested_nodes = []
        self.proxy_error = ""
        """If set, the error with which this endpoint reports that the target node is unreachable."""
        self.loses_shutdown_reply = False
        self.errors_after_shutdown = ["dial tcp 10.0.0.37:50000: connect: no route to host"]
        """The next values of `proxy_error` once the machine has shut down. The last one stays."""
        self._is_endpoint = False

    def login(self, pair):
        """Return the Secret with separate keys for a client's (certificate, key) pair."""
        certificate, key = _pem(*pair)
        return {"ca.crt": _pem(*self.authority)[0], "tls.crt": certificate, "tls.key": key}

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
        if not self.machine.on and not self._is_endpoint:
            self.stop()

    def talosconfig(self):
        parts = {"ca": "ca.crt", "crt": "tls.crt", "key": "tls.key"}
        login = {name: base64.b64encode(self.secrets[key].encode()).decode() for name, key in parts.items()}
        return json.dumps({"context": "lab", "contexts": {"lab": {"endpoints": [f"127.0.0.1:{self.port}"], **login}}})

    def _configuration(self, request, _context):
        assert b"os:operator" in request
        return protobuf.bytes_field(1, protobuf.bytes_field(5, self.talosconfig().encode()))

    def _version(self, _request, context):
        metadata = dict(context.invocation_metadata())
        self.requested_nodes.append(metadata.get("node") or metadata.get("nodes"))
        self._is_endpoint = self.requested_nodes[-1] is not None
        if self._is_endpoint and not self.machine.on and self.errors_after_shutdown:
            self.proxy_error = self.errors_after_shutdown.pop(0)
        error = f'connection error: desc = "transport: Error while dialing: {self.proxy_error}"'
        if self.proxy_error and "nodes" in metadata:  # The error is in Metadata.error of a successful response.
            return protobuf.bytes_field(1, protobuf.bytes_field(1, protobuf.bytes_field(2, error.encode())))
        if self.proxy_error:
            context.abort(grpc.StatusCode.UNAVAILABLE, error)
        return protobuf.bytes_field(1, protobuf.bytes_field(2, protobuf.bytes_field(1, b"v1.12.6")))

    def _shutdown(self, request, context):
        assert ShutdownRequest.FromString(request).force
        try:
            self.machine.command(on=False)
        except RejectedCommandError:
            context.abort(grpc.StatusCode.FAILED_PRECONDITION, "an upgrade is under way")
        if self.loses_shutdown_reply:
            context.abort(grpc.StatusCode.UNAVAILABLE, "error reading from server: EOF")
        if not self.machine.on and not self._is_endpoint:
            context.add_callback(threading.Thread(target=self.stop).start)
        return protobuf.bytes_field(1, protobuf.bytes_field(2, b"actor"))
