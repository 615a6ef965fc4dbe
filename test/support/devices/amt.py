"""A stand-in for Intel AMT. It rejects every request that differs from those of Intel's own client.

The sources are "Change System Power State" in the Intel AMT Implementation and Reference Guide, and the requests and
recorded responses in https://github.com/device-management-toolkit/go-wsman-messages.
"""

import hashlib
import secrets
from urllib.request import parse_http_list, parse_keqv_list
from xml.etree import ElementTree as ET
from xml.sax.saxutils import escape

from devices.base import NOT_A_RELAY, BusyCommandError, RejectedCommandError
from devices.http import HttpDevice

_CIM = "http://schemas.dmtf.org/wbem/wscim/1/cim-schema/2/"
_GET = "http://schemas.xmlsoap.org/ws/2004/09/transfer/Get"
_SERVICE, _ASSOCIATION = f"{_CIM}CIM_PowerManagementService", f"{_CIM}CIM_AssociatedPowerManagementService"
_NAMESPACES = {
    "a": "http://www.w3.org/2003/05/soap-envelope",
    "b": "http://schemas.xmlsoap.org/ws/2004/08/addressing",
    "c": "http://schemas.dmtf.org/wbem/wsman/1/wsman.xsd",
    "service": _SERVICE,
}
_ANONYMOUS = f"{_NAMESPACES['b']}/role/anonymous"
_REALM = "Digest:0A1B0000000000000000000000000000"
_SERVICE_KEYS = {
    "CreationClassName": "CIM_PowerManagementService",
    "Name": "Intel(r) AMT Power Management Service",
    "SystemCreationClassName": "CIM_ComputerSystem",
    "SystemName": "Intel(r) AMT",
}
_HOST_KEYS = {"CreationClassName": "CIM_ComputerSystem", "Name": "ManagedSystem"}


class _FaultError(Exception):
    """The argument is the subcode of a SOAP fault."""


def _require(condition, subcode):
    if not condition:
        raise _FaultError(subcode)


def _text(element, path):
    return element.findtext(path, "", _NAMESPACES).strip()


def _selectors(element, path):
    entries = element.findall(f"{path}/c:SelectorSet/c:Selector", _NAMESPACES)
    # The PyPI package `amt`, which is used with real machines, puts the attribute in a namespace.
    return {entry.get("Name") or entry.get(f"{{{_NAMESPACES['c']}}}Name"): entry.text for entry in entries}


def _md5(*parts):
    return hashlib.md5(":".join(parts).encode(), usedforsecurity=False).hexdigest()


def envelope(body, resource="", action="", message_id=""):
    """Return a reply as AMT formats it. The prefix `g` stands for `resource`."""
    prefixes = {**_NAMESPACES, "g": resource or _ASSOCIATION}
    declarations = " ".join(f'xmlns:{prefix}="{prefixes[prefix]}"' for prefix in "abcg")
    return (
        f'<?xml version="1.0" encoding="UTF-8"?><a:Envelope {declarations}><a:Header><b:To>{_ANONYMOUS}</b:To>'
        f'<b:RelatesTo>{escape(message_id)}</b:RelatesTo><b:Action a:mustUnderstand="true">{action}Response</b:Action>'
        f"<c:ResourceURI>{resource}</c:ResourceURI></a:Header><a:Body>{body}</a:Body></a:Envelope>"
    )


def fault(subcode, reason="The request is not valid."):
    code = f"<a:Code><a:Value>a:Sender</a:Value><a:Subcode><a:Value>{subcode}</a:Value></a:Subcode></a:Code>"
    return envelope(f'<a:Fault>{code}<a:Reason><a:Text xml:lang="en-US">{reason}</a:Text></a:Reason></a:Fault>')


class Amt(HttpDevice):
    """The management engine of one machine.

    Attributes:
        has_lms: Intel's Local Manageability Service runs in the operating system, so a graceful shutdown is possible.
        has_session: A KVM, serial or storage redirection session is open.
        state_while_off: The PowerState of a machine that does not run: 8 is off, 4 is asleep and 7 is hibernating.
        return_values: The results of the next commands, which then have no effect.
        stale_nonces: The number of upcoming correct logins whose nonce has expired.
        requested: The PowerState of each command that arrived.
    """

    driver = "amt"
    immune_to = NOT_A_RELAY
    challenge_format = 'Digest realm="{realm}", nonce="{nonce}",stale="{stale}",qop="auth"'

    def __init__(self, folder):
        super().__init__(folder)
        self.has_lms = True
        self.has_session = False
        self.state_while_off = 8
        self.return_values = []
        self.stale_nonces = 0
        self.requested = []
        self._counts = {}  # The last nonce count of each nonce.

    def settings(self):
        return {"address": self.address, "secretName": "device"}

    def serve(self, request, method):
        document = request.rfile.read(int(request.headers.get("Content-Length", 0)))
        headers = {"Content-Type": "application/soap+xml; charset=UTF-8", "Transfer-Encoding": "chunked"}
        if challenge := self.challenge(request, method, request.path, {}):
            status, text = 401, "<html><h2>Log on failed.</html>"
            headers = {"WWW-Authenticate": challenge, "Content-Length": len(text), "Connection": "close"}
        elif (method, request.path) != ("POST", "/wsman"):
            status, text = 404, "<html></html>"
        elif not request.headers.get("Content-Type", "application/soap+xml").startswith("application/soap+xml"):
            status, text = 415, "<html></html>"
        else:
            status, text = self.answer(method, request.path, {}, document)
        request.send_response(status)
        for header in headers.items():
            request.send_header(*header)
        request.end_headers()
        data = text.encode()
        request.wfile.write(data if challenge else b"%x\r\n%s\r\n0\r\n\r\n" % (len(data), data))

    def challenge(self, request, method, path, query):
        is_correct = self._is_correct_login(request.headers.get("Authorization", ""), method, path)
        if is_correct and not self.stale_nonces:
            return None
        self.stale_nonces -= is_correct
        nonce = secrets.token_urlsafe(24)
        self._counts[nonce] = 0
        return self.challenge_format.format(realm=_REALM, nonce=nonce, stale=str(is_correct).lower())

    def _is_correct_login(self, header, method, path):
        if not header.startswith("Digest "):
            return False
        login = parse_keqv_list(parse_http_list(header.removeprefix("Digest ")))
        nonce, count = login["nonce"], login.get("nc", "0")
        if nonce not in self._counts or int(count, 16) <= self._counts[nonce]:
            return False
        self._counts[nonce] = int(count, 16)
        user, password = self.secrets["username"], self.secrets["password"]
        proof = _md5(_md5(user, _REALM, password), nonce, count, login["cnonce"], "auth", _md5(method, path))
        expected = {"username": user, "realm": _REALM, "uri": path, "qop": "auth", "response": proof}
        return expected.items() <= login.items()

    def answer(self, method, path, query, body):
        try:
            return 200, self._dispatch(ET.fromstring(body))
        except _FaultError as error:
            return 400, fault(error)

    def _dispatch(self, root):
        _require(root.tag == f"{{{_NAMESPACES['a']}}}Envelope", "c:SchemaValidationError")
        names = ("b:Action", "c:ResourceURI", "b:MessageID", "b:To", "b:ReplyTo/b:Address")
        action, resource, message_id, to, reply_to = (_text(root, f"a:Header/{name}") for name in names)
        _require(message_id and reply_to == _ANONYMOUS, "b:MessageInformationHeaderRequired")
        _require(to.endswith("/wsman") and resource in {_SERVICE, _ASSOCIATION}, "b:DestinationUnreachable")
        body = root.find("a:Body", _NAMESPACES)
        if (resource, action) == (_ASSOCIATION, _GET):
            _require(body is not None and not len(body), "c:SchemaValidationError")
            _require(not _selectors(root, "a:Header"), "c:InvalidSelectors")
            fields = [*(("AvailableRequestedPowerStates", state) for state in self.available()), self.power_state()]
            content = "".join(f"<g:{name}>{value}</g:{name}>" for name, value in fields)
            name = "CIM_AssociatedPowerManagementService"
        else:
            _require((resource, action) == (_SERVICE, f"{_SERVICE}/RequestPowerStateChange"), "b:ActionNotSupported")
            _require(_selectors(root, "a:Header").items() <= _SERVICE_KEYS.items(), "c:InvalidSelectors")
            content = f"<g:ReturnValue>{self._change_state(self._requested_state(body))}</g:ReturnValue>"
            name = "RequestPowerStateChange_OUTPUT"
        return envelope(f"<g:{name}>{content}</g:{name}>", resource, action, message_id)

    def _requested_state(self, body):
        arguments = body.find("service:RequestPowerStateChange_INPUT", _NAMESPACES)
        expected = [f"{{{_SERVICE}}}{name}" for name in ("PowerState", "ManagedElement")]
        _require(arguments is not None and [child.tag for child in arguments] == expected, "c:SchemaValidationError")
        reference = "service:ManagedElement/b:ReferenceParameters"
        _require(_text(arguments, "service:ManagedElement/b:Address"), "c:SchemaValidationError")
        _require(_text(arguments, f"{reference}/c:ResourceURI") == f"{_CIM}CIM_ComputerSystem", "c:InvalidParameter")
        keys = _selectors(arguments, reference)
        _require("Name" in keys and keys.items() <= _HOST_KEYS.items(), "c:InvalidSelectors")
        return int(_text(arguments, "service:PowerState"))

    def power_state(self):
        # AMT has no state for a shutdown in progress. 5 is a power cycle and 14 is a graceful reset.
        states = {"on": 2, "off": self.state_while_off, "powering_on": 5, "powering_off": 14, "unknown": 1}
        return "PowerState", self.machine.report(**states)

    def available(self):
        if not self.machine.on:
            return [2] if self.state_while_off == 8 else [2, 8, 5]
        if self.has_session:
            return [10, 11]
        return [10, 8, 5, 11, *([4, 7, 14, 12] if self.has_lms else [])]

    def _change_state(self, state):
        self.requested.append(state)
        if self.return_values:
            return self.return_values.pop(0)
        if state not in self.available():
            return 2
        try:
            self.machine.command(on=state == 2)
        except RejectedCommandError as error:
            return 2 if isinstance(error, BusyCommandError) else 4
        self.state_while_off = 8
        return 0
