"""A Redfish BMC with TLS, using the sushy-tools emulator. Its power changes take 1 to 11 seconds."""

import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

import bcrypt

from devices.base import Device
from devices.process import ServerProcess, tcp_ready
from homelab_autoscaler.runtime.certs import create_ca, issue_server_certificate
from kube_sandbox.net import free_port

_DAY = timedelta(days=1)


class SushyBmc(Device):
    """A BMC with one fake system that is initially off."""

    driver = "redfish"

    def __init__(self, folder, age=timedelta()):
        super().__init__(folder)
        self.secrets = {"username": "admin", "password": "s3cret-of-sushy"}
        self._server = None
        self.port = free_port()
        now = datetime.now(UTC)
        self.stranger = create_ca("other", now, _DAY).certificate.decode()
        signer = create_ca("bmc-authority", now, _DAY)
        self.authority = signer.certificate.decode()
        self._key_pair = issue_server_certificate(signer, ["127.0.0.1"], now - age, _DAY)

    def settings(self):
        return {"address": f"https://127.0.0.1:{self.port}", "secretName": "device", "caSecretName": "device"}

    def __enter__(self):
        certificate, key, users, conf = (
            self.folder / name for name in ("bmc.crt", "bmc.key", "users", "emulator.conf")
        )
        certificate.write_bytes(self._key_pair.certificate)
        key.write_bytes(self._key_pair.key)
        users.write_text(f"admin:{bcrypt.hashpw(self.secrets['password'].encode(), bcrypt.gensalt(4)).decode()}\n")
        state = "On" if self.machine.on else "Off"
        settings = {
            "LISTEN_IP": "127.0.0.1",
            "LISTEN_PORT": self.port,
            "SSL_CERT": str(certificate),
            "SSL_KEY": str(key),
            "AUTH_FILE": str(users),
            "STATE_DIR": str(self.folder),
            "FAKE_DRIVER": True,
            "FAKE_SYSTEMS": [{"uuid": "rack-1", "name": "rack-1", "power_state": state, "nics": []}],
        }
        conf.write_text("".join(f"SUSHY_EMULATOR_{name} = {value!r}\n" for name, value in settings.items()))
        command = [Path(sys.executable).with_name("sushy-emulator"), "--config", conf, "--fake"]
        self._server = ServerProcess(command, self.folder / "sushy.log", tcp_ready(self.port))
        return self

    def stop(self):
        if self._server is not None:
            self._server.stop()
            self._server = None
