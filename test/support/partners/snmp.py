"""A power distribution unit: snmpsim, and before it a gate that notes what is written."""

import os
import socket
import sys
import threading
from pathlib import Path

from pyasn1.codec.ber import decoder, encoder
from pyasn1.error import PyAsn1Error
from pysnmp.proto import api

from kube_sandbox.ports import free_port
from partners.partner import Partner, RefusalError
from partners.process import ServerProcess, hears

OUTLET = 3
NAME = f"1.3.6.1.4.1.318.1.1.12.3.3.1.1.4.{OUTLET}"
METER = f"1.3.6.1.4.1.318.1.1.26.9.4.3.1.7.{OUTLET}"
COMMUNITY = "s3cret-community"
_WORDS = api.PROTOCOL_MODULES[api.SNMP_VERSION_2C]


class Pdu(Partner):
    """An APC unit. `secrets` speak version 2c, `user` is one of version 3."""

    driver = "snmp"

    def __init__(self, folder):
        super().__init__(folder)
        self.secrets, self.wrong = {"community": COMMUNITY}, {"community": "reader-0nly"}
        self.user = {"username": "switcher", "authPassword": "auth-s3cret-1", "privPassword": "priv-s3cret-1"}
        self._server = self._gate = None
        self.port = 0

    def settings(self):
        return {"address": "127.0.0.1", "port": self.port, "outlet": OUTLET, "secretName": "device"}

    def __enter__(self):
        data = self.folder / "outlets"
        data.mkdir()
        for community in (COMMUNITY, "self"):
            (data / f"{community}.snmprec").write_text(f"{NAME}|2:writecache|value=2\n{METER}|66|0\n")
        (data / "reader-0nly.snmprec").write_text(f"{NAME}|2:error|op=set,status=notwritable,value=2\n{METER}|66|0\n")
        behind = free_port()
        command = [
            Path(sys.executable).with_name("snmpsim-command-responder"),
            *(f"--data-dir={data}", f"--cache-dir={self.folder / 'cache'}"),
            *(f"--v3-user={self.user['username']}", f"--v3-auth-key={self.user['authPassword']}"),
            *("--v3-auth-proto=SHA", f"--v3-priv-key={self.user['privPassword']}", "--v3-priv-proto=AES"),
            f"--agent-udpv4-endpoint=127.0.0.1:{behind}",
            *(("--process-user=root", "--process-group=root") if os.geteuid() == 0 else ()),
        ]
        self._server = ServerProcess(command, self.folder / "snmpsim.log", hears(behind))
        self._gate = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._gate.bind(("127.0.0.1", free_port()))
        self.port = self._gate.getsockname()[1]
        self._thread = threading.Thread(target=self._serve, args=(self._gate, behind), daemon=True)
        self._thread.start()
        return self

    def leave(self):
        if self._server is not None:
            self._server.stop()
            self._server = None
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as last:
                last.sendto(b"", ("127.0.0.1", self.port))
            self._thread.join()
            self._gate.close()

    def _serve(self, gate, behind):
        with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as unit:
            unit.connect(("127.0.0.1", behind))
            unit.settimeout(60)
            while True:
                request, sender = gate.recvfrom(65507)
                if not request:
                    return
                answer = self._written(request)
                if answer is None:
                    unit.send(request)
                    answer = unit.recv(65507)
                gate.sendto(answer, sender)

    def _written(self, request):
        """Notes a command; the gate's own answer, or None if the unit shall answer."""
        try:
            message, _ = decoder.decode(request, asn1Spec=_WORDS.Message())
        except PyAsn1Error:  # version 3 is encrypted
            return None
        pdu = _WORDS.apiMessage.get_pdu(message)
        if not pdu.isSameTypeWith(_WORDS.SetRequestPDU()) or COMMUNITY.encode() not in request:
            return None
        ((_, value),) = _WORDS.apiPDU.get_varbinds(pdu)
        answer = _WORDS.apiMessage.get_response(message)
        said = _WORDS.apiMessage.get_pdu(answer)
        _WORDS.apiPDU.set_varbinds(said, _WORDS.apiPDU.get_varbinds(pdu))
        try:
            self.machine.command(on=int(value) == 1)
        except RefusalError:
            _WORDS.apiPDU.set_error_status(said, 5)
            return encoder.encode(answer)
        return encoder.encode(answer) if self.machine.deaf else None
