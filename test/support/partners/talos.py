"""A machine with the Machine API of Talos Linux, on grpcio: nobody offers one to test against."""

import base64
import json
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import grpc
import protobuf

from homelab_api.externalgrpc.talos_pb2 import ShutdownRequest
from homelab_autoscaler.provider.certificates import issue, make_authority
from kube_sandbox.ports import free_port
from partners.partner import Partner, RefusalError
from partners.silence import SilentPort

_DAY = timedelta(days=1)


class TalosMachine(Partner):
    """The machine itself: its port is silent once it is off."""

    driver = "talos"
    off_only = True
    is_the_machine = True

    def __init__(self, folder):
        super().__init__(folder)
        now = datetime.now(UTC)
        self._authority, stranger = (make_authority("talos", now, _DAY) for _ in range(2))
        self._own = issue(self._authority, "node", now, _DAY, hosts=("127.0.0.1",), server=True)

        def secret(authority):
            client = issue(authority, "os:operator", now, _DAY, server=False)
            trust = self._authority.certificate.decode()
            return {"ca.crt": trust, "tls.crt": client.certificate.decode(), "tls.key": client.key.decode()}

        self.secrets, self.wrong = secret(self._authority), secret(stranger)
        self._server = self._silence = None
        self._leaving = threading.Lock()
        self.port = 0
        self.asked = []
        self.beyond = ""
        """Why the machine behind this one is not reached."""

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
        pair = [(self._own.key, self._own.certificate)]
        login = grpc.ssl_server_credentials(pair, self._authority.certificate, require_client_auth=True)
        self.port = self._server.add_secure_port(f"127.0.0.1:{free_port()}", login)
        self._server.start()
        return self

    def __exit__(self, *_):
        self.leave()
        self._silence.close()

    def leave(self):
        with self._leaving:
            if self._silence is None:
                self._server.stop(0).wait()
                self._silence = SilentPort(self.port)

    def settle(self):
        if not self.machine.on:
            self.leave()

    def talosconfig(self):
        parts = {"ca": "ca.crt", "crt": "tls.crt", "key": "tls.key"}
        login = {name: base64.b64encode(self.secrets[key].encode()).decode() for name, key in parts.items()}
        return json.dumps({"context": "lab", "contexts": {"lab": {"endpoints": [f"127.0.0.1:{self.port}"], **login}}})

    def _configuration(self, request, _context):
        assert b"os:operator" in request
        return protobuf.data(1, protobuf.data(5, self.talosconfig().encode()))

    def _version(self, _request, context):
        self.asked.append(dict(context.invocation_metadata()).get("node"))
        if self.beyond:
            context.abort(grpc.StatusCode.UNAVAILABLE, self.beyond)
        return b"\n\x02\x12\x00"  # an answer with a field that the client does not know

    def _shutdown(self, request, context):
        assert ShutdownRequest.FromString(request).force
        try:
            self.machine.command(on=False)
        except RefusalError:
            context.abort(grpc.StatusCode.FAILED_PRECONDITION, "an upgrade is under way")
        if not self.machine.on:
            context.add_callback(threading.Thread(target=self.leave).start)
        return b""
