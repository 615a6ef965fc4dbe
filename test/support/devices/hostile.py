"""Devices that repeat their credentials and every request wherever their protocol has room for text.

Each echo starts with `MARK`, so that a test finds quoted text whatever the encoding of the credentials is.
"""

import contextlib
import json
import re
import socketserver
from xml.sax.saxutils import escape

import asyncssh
import grpc
from pyasn1.codec.ber import decoder, encoder
from pysnmp.proto.api import v2c

from devices import amt, http
from devices.base import Device
from devices.home_assistant import HomeAssistant
from devices.http_apis import EspHomePlug
from devices.proxmox import Proxmox
from devices.scripted import ipmi_bmc, serving
from devices.ssh import SshMachine
from devices.talos import TalosMachine

MARK = "Qz8k"
_PASSWORD = "Xq7z  Wv9k&<\"'/\\+%ü😀Jm4p"
_TOKEN = "Xq7z&<\"'/\\+%=Jm4p"
CANARIES = {"username": "Uy6n&é", "password": _PASSWORD, "token": _TOKEN, "tokenId": "Uy6n@pam!a", "community": _TOKEN}
FRAGMENTS = (MARK, "Uy6n", "Xq7z", "Wv9k", "Jm4p", "\x1b")


def leaked(text):
    """Return the parts of an echo or a canary that are in the text."""
    return [fragment for fragment in FRAGMENTS if fragment.lower() in text.lower()]


def echo(*received):
    return " ".join([MARK, '\x1b[2J ","unchanged":true,"x":"', *map(str, received), MARK])


def _replace_values(value, key, text):
    """Replace the value of `key` at any depth. A list gets the text as its only item."""
    if isinstance(value, list):
        return [_replace_values(item, key, text) for item in value]
    if not isinstance(value, dict):
        return value
    return {
        name: ([text] if isinstance(item, list) else text) if name == key else _replace_values(item, key, text)
        for name, item in value.items()
    }


_HTTP_RESPONSES = {
    "page": "HTTP/1.1 404 Not Found\r\n\r\n{text}",
    "reason": "HTTP/1.1 400 {text}\r\n\r\n",
    "status line": "{text}\r\n\r\n",
    "header name": "HTTP/1.1 400 Bad\r\n{text}\r\n\r\n",
    "Location": "HTTP/1.1 301 Moved\r\nLocation: /{text}\r\n\r\n",
    "WWW-Authenticate": 'HTTP/1.1 401 No\r\nWWW-Authenticate: Digest realm="{text}", algorithm={text}\r\n\r\n',
    "chunk size": "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n{text}\r\n",
    "JSON error": 'HTTP/1.1 400 Bad\r\n\r\n{{"error": {{"message": {quoted}}}}}',
}
_JSON_FIELDS = {
    http.ShellyGen1: ("relays", "ison", "power", "total"),
    http.Shelly: ("output", "apower", "aenergy"),
    http.Tasmota: ("StatusSTS", "POWER", "ENERGY", "Power"),
    HomeAssistant: ("state", "attributes"),
    EspHomePlug: ("state", "value"),
    Proxmox: ("data", "status", "exitstatus"),
    http.Redfish: ("Members", "@odata.id", "PowerState", "target", "ResetType@Redfish.AllowableValues"),
}


def _send_echo(device, request, method):
    device.challenge(request, method, "", {})
    response = _HTTP_RESPONSES[device.place].format(text=device.text, quoted=json.dumps(device.text))
    request.wfile.write(response.encode())
    request.close_connection = True


def _echoing_http(kind):
    class Echoing(kind):
        places = (*_HTTP_RESPONSES, *_JSON_FIELDS[kind])
        place = "page"

        def __init__(self, folder):
            super().__init__(folder)
            self.secrets = {key: CANARIES[key] for key in self.secrets}

        def challenge(self, request, method, path, query):
            self.text = echo(request.path, *request.headers.values(), *self.secrets.values())

        def serve(self, request, method):
            if self.place in _HTTP_RESPONSES:
                _send_echo(self, request, method)
            else:
                super().serve(request, method)

        def answer(self, method, path, query, body):
            try:
                status, payload = super().answer(method, path, query, body)
            except KeyError, TypeError:  # The client followed an echoed link.
                return 200, self.text
            return status, _replace_values(payload, self.place, self.text)

    Echoing.__name__ = f"Echoing{kind.__name__}"
    return Echoing


EchoingTasmota = _echoing_http(http.Tasmota)


class EchoingAmt(amt.Amt):
    places = (*_HTTP_RESPONSES, "PowerState", "AvailableRequestedPowerStates", "ReturnValue", "fault")
    place = "page"

    def __init__(self, folder):
        super().__init__(folder)
        self.secrets = {"username": "Uy6n&e", "password": CANARIES["password"]}  # Digest needs an ASCII user.

    def challenge(self, request, method, path, query):
        self.text = echo(*request.headers.values(), *self.secrets.values())
        # The client sends its Digest login only after a challenge.
        return None if "Authorization" in request.headers else super().challenge(request, method, path, query)

    def serve(self, request, method):
        if self.place in _HTTP_RESPONSES and "Authorization" in request.headers:
            _send_echo(self, request, method)
        else:
            super().serve(request, method)

    def answer(self, method, path, query, body):
        text = escape(self.text.replace("\x1b", ""))  # XML cannot contain this character.
        if self.place == "fault":
            return 400, amt.fault(text, text)
        status, reply = super().answer(method, path, query, body)
        return status, re.sub(f"(?<=<g:{self.place}>)[^<]*", lambda _: text, reply)


class EchoingSsh(SshMachine):
    places = ("output", "signal", "disconnect", "version")
    place = "output"

    async def _serve(self, accepted, options):
        if self.place != "version":
            await super()._serve(accepted, options)
            return
        with accepted, contextlib.suppress(OSError):
            accepted.sendall(f"SSH-{echo()}\r\n".encode())

    async def _run(self, process):
        text = echo(process.command, *self.secrets.values())
        process.stdout.write(text)
        process.stderr.write(text)
        if self.place == "disconnect":
            process.channel.get_connection().disconnect(asyncssh.DISC_PROTOCOL_ERROR, text)
        elif self.place == "signal":
            process.exit_with_signal(MARK, msg=text)
        else:
            process.exit(1)


class EchoingTalos(TalosMachine):
    places = ("INTERNAL", "PERMISSION_DENIED", "UNAVAILABLE")
    place = "INTERNAL"

    def _version(self, _request, context):
        context.abort(grpc.StatusCode[self.place], echo(context.invocation_metadata(), *self.secrets.values()))


class _ScriptedDevice(Device):
    """Subclasses implement `server()`, a context manager that yields the port."""

    def __enter__(self):
        self._cleanup = contextlib.ExitStack()
        self.port = self._cleanup.enter_context(self.server())
        self.secrets = CANARIES
        return self

    def stop(self):
        self._cleanup.close()


class EchoingBroker(_ScriptedDevice):
    driver = "mqtt"
    places = ("CONNACK", "PUBACK", "payload")

    def settings(self):
        topics = {"commandTopic": "set", "stateTopic": "out", "queryTopic": "get"}
        return {"broker": f"mqtt://127.0.0.1:{self.port}", "secretName": "device", **topics}

    def server(self):
        return serving(socketserver.TCPServer, self._handle)

    def _handle(self, connection, _client):
        text = echo(_TOKEN).encode()

        def send(kind, body):
            connection.sendall(bytes([kind, len(body)]) + body)

        def result(place):
            """Return a reason code, and the text as the property Reason String."""
            printable = text.replace(b"\x1b", b"")
            return bytes([0x87 * (place == self.place), len(printable) + 3, 0x1F, 0, len(printable)]) + printable

        with contextlib.suppress(OSError), connection.makefile("rb") as stream:
            while header := stream.read(2):
                kind, body = header[0], stream.read(header[1])
                if kind == 0x10:  # CONNECT
                    send(0x20, b"\0" + result("CONNACK"))
                elif kind == 0x82:  # SUBSCRIBE
                    send(0x90, body[:2] + b"\0\0")
                elif kind == 0x32 and body[2:5] == b"set":
                    send(0x40, body[5:7] + result("PUBACK"))
                elif kind == 0x32:  # A query
                    send(0x40, body[5:7])
                    send(0x30, b"\0\3out\0" + json.dumps({"state": text.decode(), "power": MARK}).encode())


class EchoingPdu(_ScriptedDevice):
    driver = "snmp"
    places = ("value", "error")

    def settings(self):
        return {"address": "127.0.0.1", "port": self.port, "outlet": 1, "secretName": "device"}

    def server(self):
        return serving(socketserver.UDPServer, self._handle)

    def _handle(self, request, client):
        datagram, listener = request
        message, _ = decoder.decode(datagram, asn1Spec=v2c.Message())
        response = v2c.apiMessage.get_response(message)
        pdu, text = v2c.apiMessage.get_pdu(response), echo(datagram).encode()
        v2c.apiPDU.set_error_status(pdu, 5 * (self.place == "error"))
        v2c.apiPDU.set_varbinds(pdu, [((1, 3, *text), v2c.OctetString(text))])
        listener.sendto(text, client)
        listener.sendto(encoder.encode(response), client)


class EchoingBmc(_ScriptedDevice):
    driver = "ipmi"
    places = ("login error",)

    def settings(self):
        return {"address": "127.0.0.1", "port": self.port, "secretName": "device"}

    def server(self):
        return ipmi_bmc([], login=9, trailer=echo(*CANARIES.values()).encode())


ECHOING_DEVICES = [
    *map(_echoing_http, _JSON_FIELDS),
    EchoingAmt,
    EchoingSsh,
    EchoingTalos,
    EchoingBroker,
    EchoingPdu,
    EchoingBmc,
]
"""Each class lists its `places`. Set `place` to one of them."""
