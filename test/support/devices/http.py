"""Simulators of HTTP devices, based on each vendor's API documentation."""

import base64
import hashlib
import json
import re
import socket
import ssl
import threading
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

from devices.base import NOT_A_RELAY, BusyCommandError, Device, Fault, RejectedCommandError
from kube_sandbox.net import free_port

USER, PASSWORD = "admin", "s3cret-of-the-device"
_TLS_HANDSHAKE = b"\x16"
RELAY_HAS_NO_TRANSITION = {Fault.TRANSITION: "a relay switches at once"}


class HttpDevice(Device):
    """An HTTP device. Subclasses implement `answer(method, path, query, body)`, which returns (status, JSON).

    Attributes:
        tls: A server context. With one, the device's port also accepts HTTPS, and redirects HTTP to it.
        logins: The Authorization header of each request that had one.
    """

    tls = None

    def __init__(self, folder):
        super().__init__(folder)
        self.secrets = {"username": USER, "password": PASSWORD}
        self.wrong_secrets = {"username": USER, "password": "an0ther-secret"}
        self._server = None
        self.address, self.port = "", 0
        self.logins = []

    def __enter__(self):
        device = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            wbufsize = -1  # Buffer the response, so that it is sent in one packet.
            disable_nagle_algorithm = True

            def setup(self):
                if device.tls and self.request.recv(1, socket.MSG_PEEK) == _TLS_HANDSHAKE:
                    self.request = device.tls.wrap_socket(self.request, server_side=True, do_handshake_on_connect=False)
                super().setup()

            def handle(self):
                with suppress(ssl.SSLError, ConnectionError):  # The client has rejected the certificate.
                    super().handle()

            def finish(self):
                super().finish()
                if isinstance(self.request, ssl.SSLSocket):
                    self.request.close()

            def log_message(self, *_):
                pass

            def do_GET(self):
                device.serve(self, "GET")

            def do_POST(self):
                device.serve(self, "POST")

            def do_DELETE(self):
                device.serve(self, "DELETE")

        self._server = ThreadingHTTPServer(("127.0.0.1", self.port or free_port()), Handler)
        self._server.daemon_threads = True
        threading.Thread(target=self._server.serve_forever, kwargs={"poll_interval": 0.01}, daemon=True).start()
        self.port = self._server.server_port
        self.address = f"http://127.0.0.1:{self.port}"
        return self

    def stop(self):
        if self._server is not None:
            self._server.shutdown()
            self._server.server_close()
            self._server = None

    def serve(self, request, method):
        url = urlsplit(request.path)
        text = request.rfile.read(int(request.headers.get("Content-Length", 0))).decode()
        form = "form" in request.headers.get("Content-Type", "")
        body = {key: values[0] for key, values in parse_qs(text).items()} if form else json.loads(text or "null")
        query = {key: values[0] for key, values in parse_qs(url.query).items()}
        challenge = self.challenge(request, method, url.path, query)
        headers = {"Content-Type": "application/json"}
        moved = self.moved(url.path)
        self.logins += request.headers.get_all("Authorization", [])
        if self.tls and not isinstance(request.connection, ssl.SSLSocket):
            status, payload = 307, None
            headers["Location"] = self.https_origin() + request.path
        elif moved:
            status, payload = 308, None
            headers["Location"] = moved
        elif challenge is not None:
            status, payload = 401, {"message": "unauthorized"}
            if challenge:
                headers["WWW-Authenticate"] = challenge
        else:
            try:
                status, payload = self.answer(method, url.path, query, body)
            except BusyCommandError:
                status, payload = 429, None
            except RejectedCommandError:
                status, payload = self.rejection_response()
        data = json.dumps(payload).encode() if payload is not None else b""
        request.send_response(status)
        for name, value in headers.items():
            request.send_header(name, value)
        request.send_header("Content-Length", str(len(data)))
        request.end_headers()
        request.wfile.write(data)

    def refuse_request(self, number, clock, *, status, retry_after):
        """Refuse one of the next requests, counted from 0. Return a list that receives the time of each request."""
        times = []

        def serve(request, method):
            times.append(clock.monotonic())
            if len(times) != number + 1:
                type(self).serve(self, request, method)
                return
            request.rfile.read(int(request.headers.get("Content-Length", 0)))
            request.send_response(status)
            request.send_header("Retry-After", retry_after)
            request.send_header("Content-Length", 0)
            request.end_headers()

        self.serve = serve
        return times

    def https_origin(self):
        """Return the start of the URL to which HTTP is redirected."""
        return f"https://127.0.0.1:{self.port}"

    def present(self, pair):
        """Serve HTTPS with this certificate from now on."""
        (self.folder / "server.pem").write_bytes(pair.certificate + pair.key)
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(self.folder / "server.pem")

    def moved(self, path):
        """Return the redirect target for `path`, or None."""

    def challenge(self, request, method, path, query):
        """Return None if the credentials are correct. Otherwise return the WWW-Authenticate value, which may be ""."""
        expected = base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()
        return None if request.headers.get("Authorization") == f"Basic {expected}" else 'Basic realm="device"'

    def has_digest(self, request, algorithm, realm, nonce):
        """Return whether the request has the correct answer to a Digest challenge (RFC 7616)."""
        sent = dict(re.findall(r'(\w+)="?([^",]+)"?', request.headers.get("Authorization", "")))

        def digest(*parts):
            return hashlib.new(algorithm, ":".join(parts).encode()).hexdigest()

        ha1, ha2 = digest(USER, realm, PASSWORD), digest(request.command, request.path)
        expected = digest(ha1, nonce, sent.get("nc", ""), sent.get("cnonce", ""), "auth", ha2)
        return sent.get("response") == expected and sent.get("uri") == request.path

    def answer(self, method, path, query, body):
        raise NotImplementedError

    def rejection_response(self):
        return 400, {"message": "not now"}


class ShellyGen1(HttpDevice):
    """A Shelly Gen1 plug with Basic authentication."""

    driver = "plug"
    immune_to = RELAY_HAS_NO_TRANSITION

    def settings(self):
        return {"kind": "shelly-gen1", "address": self.address, "secretName": "device"}

    def challenge(self, request, method, path, query):
        return None if path == "/shelly" else super().challenge(request, method, path, query)

    def answer(self, method, path, query, body):
        if path == "/shelly":
            return 200, {"type": "SHPLG-S", "auth": True, "fw": "1.14"}
        if path == "/settings/relay/0":
            return 200, {"auto_on": 0.0, "auto_off": 0.0}
        if path == "/relay/0":
            self.machine.command(on=query["turn"] == "on")
            return 200, {"ison": self.machine.on, "has_timer": False}
        watts = {"power": self.machine.watts, "is_valid": True, "total": 120}
        return 200, {"relays": [{"ison": self.machine.report(on=True, off=False)}], "meters": [watts]}


class Shelly(HttpDevice):
    """A Shelly Gen2 plug with the RPC API and SHA-256 Digest authentication."""

    driver = "plug"
    immune_to = RELAY_HAS_NO_TRANSITION
    nonce = "6a1f"

    def settings(self):
        return {"kind": "shelly", "address": self.address, "secretName": "device"}

    def challenge(self, request, method, path, query):
        if path == "/shelly":
            return None
        if self.has_digest(request, "sha256", "shellyplusplugs-1", self.nonce):
            return None
        return f'Digest qop="auth", realm="shellyplusplugs-1", nonce="{self.nonce}", algorithm=SHA-256'

    def answer(self, method, path, query, body):
        if path == "/shelly":
            return 200, {"id": "shellyplusplugs-1", "gen": 2, "auth_en": True}
        if path == "/rpc/Switch.GetConfig":
            return 200, {"id": 0, "auto_off": False, "auto_off_delay": 60.0}
        if path == "/rpc/Switch.Set":
            was = self.machine.on
            self.machine.command(on=body["on"])
            return 200, {"was_on": was}
        output = self.machine.report(on=True, off=False)
        return 200, {"id": 0, "output": output, "apower": self.machine.watts, "aenergy": {"total": 1.5}}


class Tasmota(HttpDevice):
    """A Tasmota plug. Each command is a GET of `/cm` with the credentials as query parameters."""

    driver = "plug"
    immune_to = RELAY_HAS_NO_TRANSITION
    has_http_api = True
    """`SetOption128`. Without it, `HandleHttpCommand` in xdrv_01_9_webserver.ino returns before it sends anything."""

    def serve(self, request, method):
        if self.has_http_api:
            super().serve(request, method)
        else:
            request.close_connection = True

    def settings(self):
        return {"kind": "tasmota", "address": self.address, "secretName": "device"}

    def challenge(self, request, method, path, query):
        return None

    def answer(self, method, path, query, body):
        if (query.get("user"), query.get("password")) != (self.secrets["username"], self.secrets["password"]):
            return 200, {"WARNING": "Need user=<username>&password=<password>"}
        command, _, value = query["cmnd"].partition(" ")
        if command == "PulseTime1":
            return 200, {command: {"Set": 0, "Remaining": 0}}
        if command == "Status":
            power = self.machine.report(on="ON", off="OFF")
            meter = {"ENERGY": {"Total": 3.1, "Power": self.machine.watts}}
            return 200, {"Status": {"Topic": "rack"}, "StatusSTS": {"POWER": power}, "StatusSNS": meter}
        self.machine.command(on=value == "ON")
        return 200, {"POWER": value}

    def rejection_response(self):
        return 200, {"Command": "Unknown"}


class Redfish(HttpDevice):
    """A Redfish BMC. Unlike the sushy-tools emulator, it can reject or ignore commands."""

    driver = "redfish"
    immune_to = NOT_A_RELAY
    path = "/redfish/v1/Systems/1"
    resets = ("On", "GracefulShutdown", "ForceOff")

    def settings(self):
        return {"address": self.address, "secretName": "device"}

    def answer(self, method, path, query, body):
        if path == "/redfish/v1/Systems":
            return 200, {"Members": [{"@odata.id": self.path}]}
        if path == self.path:
            reset = {"target": f"{self.path}/Actions/Reset", "ResetType@Redfish.AllowableValues": list(self.resets)}
            power = self.machine.report(
                on="On", off="Off", powering_on="PoweringOn", powering_off="PoweringOff", unknown="Unknown"
            )
            return 200, {"PowerState": power, "Actions": {"#ComputerSystem.Reset": reset}}
        if body["ResetType"] == "PushPowerButton":
            self.machine.command(on=not self.machine.on)
        else:
            self.machine.command(on=body["ResetType"] == "On")
        return 204, None

    def rejection_response(self):
        extended_info = {"@Message.ExtendedInfo": [{"MessageId": "Base.1.8.ResourceInStandby", "Message": "Standby."}]}
        return 400, {"error": {"code": "Base.1.8.GeneralError", "message": "See ExtendedInfo", **extended_info}}
