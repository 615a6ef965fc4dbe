"""A PDU, using snmpsim behind a UDP proxy that records commands."""

import os
import socket
import sys
import threading
from pathlib import Path

from pyasn1.codec.ber import decoder, encoder
from pyasn1.error import PyAsn1Error
from pysnmp.proto import api

from devices.base import Device, RejectedCommandError
from devices.process import ServerProcess, udp_ready
from kube_sandbox.net import free_port

OUTLET = 3
STATE_OID = f"1.3.6.1.4.1.318.1.1.12.3.3.1.1.4.{OUTLET}"
METER_OID = f"1.3.6.1.4.1.318.1.1.26.9.4.3.1.7.{OUTLET}"
COMMUNITY = "s3cret-community"
_GENERAL_ERROR = 5
"""The SNMP error status genErr."""
_MAX_DATAGRAM_BYTES = 65507
_V2C = api.PROTOCOL_MODULES[api.SNMP_VERSION_2C]


class Pdu(Device):
    """An APC PDU. `secrets` has the v2c community, and `user` has the v3 credentials."""

    driver = "snmp"

    def __init__(self, folder):
        super().__init__(folder)
        self.secrets, self.wrong_secrets = {"community": COMMUNITY}, {"community": "reader-0nly"}
        self.user = {"username": "switcher", "authPassword": "auth-s3cret-1", "privPassword": "priv-s3cret-1"}
        self._server = self._proxy = None
        self.port = 0

    def settings(self):
        return {"address": "127.0.0.1", "port": self.port, "outlet": OUTLET, "secretName": "device"}

    def __enter__(self):
        data = self.folder / "outlets"
        data.mkdir()
        for community in (COMMUNITY, "self"):
            (data / f"{community}.snmprec").write_text(f"{STATE_OID}|2:writecache|value=2\n{METER_OID}|66|0\n")
        (data / "reader-0nly.snmprec").write_text(
            f"{STATE_OID}|2:error|op=set,status=notwritable,value=2\n{METER_OID}|66|0\n"
        )
        backend_port = free_port()
        command = [
            Path(sys.executable).with_name("snmpsim-command-responder"),
            *(f"--data-dir={data}", f"--cache-dir={self.folder / 'cache'}"),
            *(f"--v3-user={self.user['username']}", f"--v3-auth-key={self.user['authPassword']}"),
            *("--v3-auth-proto=SHA", f"--v3-priv-key={self.user['privPassword']}", "--v3-priv-proto=AES"),
            f"--agent-udpv4-endpoint=127.0.0.1:{backend_port}",
            *(("--process-user=root", "--process-group=root") if os.geteuid() == 0 else ()),
        ]
        self._server = ServerProcess(command, self.folder / "snmpsim.log", udp_ready(backend_port))
        self._proxy = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._proxy.bind(("127.0.0.1", free_port()))
        self.port = self._proxy.getsockname()[1]
        self._thread = threading.Thread(target=self._serve, args=(self._proxy, backend_port), daemon=True)
        self._thread.start()
        return self

    def stop(self):
        if self._server is not None:
            self._server.stop()
            self._server = None
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as last:
                last.sendto(b"", ("127.0.0.1", self.port))
            self._thread.join()
            self._proxy.close()

    def _serve(self, proxy, backend_port):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as backend:
            backend.connect(("127.0.0.1", backend_port))
            backend.settimeout(60)
            while True:
                request, sender = proxy.recvfrom(_MAX_DATAGRAM_BYTES)
                if not request:
                    return
                response = self._intercept_set(request)
                if response is None:
                    backend.send(request)
                    response = backend.recv(_MAX_DATAGRAM_BYTES)
                proxy.sendto(response, sender)

    def _intercept_set(self, request):
        """Record a SET request. Return the proxy's own response, or None to forward the request to snmpsim."""
        try:
            message, _ = decoder.decode(request, asn1Spec=_V2C.Message())
        except PyAsn1Error:  # Version 3 messages are encrypted, so they are only forwarded.
            return None
        pdu = _V2C.apiMessage.get_pdu(message)
        if not pdu.isSameTypeWith(_V2C.SetRequestPDU()) or COMMUNITY.encode() not in request:
            return None
        ((_, value),) = _V2C.apiPDU.get_varbinds(pdu)
        response = _V2C.apiMessage.get_response(message)
        response_pdu = _V2C.apiMessage.get_pdu(response)
        _V2C.apiPDU.set_varbinds(response_pdu, _V2C.apiPDU.get_varbinds(pdu))
        try:
            self.machine.command(on=int(value) == 1)
        except RejectedCommandError:
            _V2C.apiPDU.set_error_status(response_pdu, _GENERAL_ERROR)
            return encoder.encode(response)
        return encoder.encode(response) if self.machine.ignores_commands else None
