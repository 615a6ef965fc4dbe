"""Loopback servers whose replies a test decides."""

import contextlib
import hmac
import json
import socketserver
import threading
import time

from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes

from devices.http import PASSWORD, HttpDevice


class ScriptedServer(HttpDevice):
    """Serves `pages`: the end of a URL maps to a body, to (status, body, *headers), or to None to disconnect."""

    def __init__(self, pages):
        super().__init__(None)
        self.pages = pages
        self.bodies = []
        self.logins = []

    def serve(self, request, method):
        body = request.rfile.read(int(request.headers.get("Content-Length", 0))).decode()
        if method == "POST":
            self.bodies.append(body)
        self.logins.append(request.headers.get("Authorization"))
        page = next((page for end, page in self.pages.items() if (request.path + body).endswith(end)), (404, ""))
        request.close_connection = page is None
        if page is not None:
            status, content, *headers = page if isinstance(page, tuple) else (200, page)
            data = (content if isinstance(content, str) else json.dumps(content)).encode()
            request.send_response(status)
            for header in (*headers, ("Content-Length", len(data))):
                request.send_header(*header)
            request.end_headers()
            request.wfile.write(data)


@contextlib.contextmanager
def serving(kind, handle):
    """Run `handle(request, client_address)` for each request to a loopback port, and yield the port."""
    with kind(("127.0.0.1", 0), lambda request, client, _: handle(request, client)) as server:
        threading.Thread(target=server.serve_forever, args=(0.005,), daemon=True).start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()


def ipmi_bmc(requests, code=0, power=0, login=0, *, has_version_2=True, trailer=b"", control_codes=()):
    """A BMC with only cipher suite 3 (IPMI 2.0, section 13). It answers chassis commands with `code` and `power`.

    It answers the start of a login with the status `login`, followed by `trailer`. `control_codes` replace `code` for
    the first power commands, and None loses the reply.
    """
    control_codes = iter(control_codes)
    session, zeros = {}, bytes(16)  # The BMC's random number, GUID and IV are all zero.

    def sign(key, data):
        return hmac.digest(key, data, "sha1")

    def answer(message):
        function, command = message[1] >> 2, message[5]
        if (function, command) == (6, 0x3C):
            requests.append("Close Session")
        if (function, command) == (6, 0x39):
            requests.append("IPMI 1.5 login")
        capabilities = [0, 1, 0x80 if has_version_2 else 0x17, 4, 2, 0, 0, 0, 0]
        data = {0x38: capabilities, 0x3B: [0, 4], 0x3C: [0]}.get(command, [code, power, 0, 0])
        if function != 6:
            requests.append((function, command, *message[6:-1]))
        if (function, command) == (0, 2):
            data[0] = next(control_codes, code)
            if data[0] is None:
                raise TimeoutError
        parts = ([0x81, (function + 1) << 2], [0x20, message[4], command, *data])
        return b"".join(bytes([*part, -sum(part) % 256]) for part in parts)

    def respond(packet):
        time.sleep(0.005)  # pyghmi overlooks a reply that arrives before it starts to wait.
        if packet[4] == 0:  # Get Channel Authentication Capabilities precedes the session.
            return bytes(9) + b"\x10" + answer(packet[14:])
        kind, body = packet[5], packet[16 : 16 + packet[14]]
        if kind == 0x10:  # Open Session
            session["id"] = body[4:8]
            requests.append({1: "HMAC-SHA1", 3: "HMAC-SHA256"}[body[12]])
            status = login if body[12] == 1 else 0x11  # No cipher suite matches.
            data = bytes([body[0], status, 4, 0]) + body[4:8] + b"BMC1" + body[8:] + trailer
        elif kind == 0x12:  # RAKP 1
            random, user = body[8:24], body[24:25] + body[27:]
            session.update(random=random, key=sign(PASSWORD.encode(), random + zeros + user))
            proof = sign(PASSWORD.encode(), session["id"] + b"BMC1" + random + zeros * 2 + user)
            data = bytes([body[0], 0, 0, 0]) + session["id"] + zeros * 2 + proof
        elif kind == 0x14:  # RAKP 3
            proof = sign(session["key"], session["random"] + b"BMC1" + zeros)[:12]
            data = bytes([body[0], 0, 0, 0]) + session["id"] + proof
        else:
            key = algorithms.AES(sign(session["key"], b"\2" * 20)[:16])
            plain = Cipher(key, modes.CBC(body[:16])).decryptor().update(body[16:])
            data = answer(plain[: -plain[-1] - 1])
            data += bytes([*range(1, 16 - len(data)), 15 - len(data)])
            data = zeros + Cipher(key, modes.CBC(zeros)).encryptor().update(data)
            signed = b"\6\xc0" + session["id"] + packet[10:14] + b"\x20\0" + data + b"\xff\xff\2\7"
            return signed + sign(sign(session["key"], b"\1" * 20), signed)[:12]
        return bytes([6, kind + 1, *bytes(8), len(data), 0]) + data

    def handle(got, client):
        with contextlib.suppress(TimeoutError):
            got[1].sendto(got[0][:4] + respond(got[0]), client)

    return serving(socketserver.UDPServer, handle)
