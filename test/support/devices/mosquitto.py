"""A real Mosquitto broker with logins, an ACL and a TLS port."""

import shutil
import signal
import subprocess
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta

from devices.process import ServerProcess, tcp_ready
from homelab_autoscaler.runtime.certs import create_ca, issue_server_certificate
from kube_sandbox.net import free_port

_DAY = timedelta(days=1)
_PROGRAM = shutil.which("mosquitto") or "/usr/sbin/mosquitto"


class Mosquitto:
    """A broker that forgets its retained messages when it stops.

    Attributes:
        authority: The CA of the broker's certificate, as PEM.
        stranger: Another CA.
    """

    def __init__(self, folder, host="127.0.0.1"):
        self.folder, self.host = folder, host
        self.port, self.secure_port = free_port(), free_port()
        now = datetime.now(UTC)
        signer, stranger = (create_ca(name, now, _DAY) for name in ("home", "other"))
        self.authority, self.stranger = signer.certificate.decode(), stranger.certificate.decode()
        self._key_pair = issue_server_certificate(signer, ["127.0.0.1"], now, _DAY)
        self._server = None

    def start(self, passwords, acl_text):
        users, acl, conf = (self.folder / name for name in ("users", "acl", "mosquitto.conf"))
        users.write_text("".join(f"{user}:{password}\n" for user, password in passwords.items()))
        acl.write_text(acl_text)
        for path in (users, acl):
            path.chmod(0o600)
        subprocess.run(["mosquitto_passwd", "-U", users], check=True, capture_output=True)
        for name, data in (("tls.crt", self._key_pair.certificate), ("tls.key", self._key_pair.key)):
            (self.folder / name).write_bytes(data)
        conf.write_text(
            f"listener {self.secure_port} 127.0.0.1\ncertfile {self.folder / 'tls.crt'}\n"
            f"keyfile {self.folder / 'tls.key'}\nlistener {self.port} {self.host}\nallow_anonymous false\nuser root\n"
            f"password_file {users}\nacl_file {acl}\npersistence false\nset_tcp_nodelay true\n"
        )
        ready = tcp_ready(self.port, self.host)
        self._server = ServerProcess([_PROGRAM, "-c", conf], self.folder / "mosquitto.log", ready)

    @contextmanager
    def paused(self):
        """Keep the connections open, but process nothing."""
        self._server.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self._server.send_signal(signal.SIGCONT)

    def stop(self):
        if self._server is not None:
            self._server.stop()
            self._server = None
