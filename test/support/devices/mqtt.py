"""A mosquitto broker with a simulated Zigbee2MQTT plug."""

import contextlib
import json
import subprocess
import threading
from datetime import UTC, datetime, timedelta

from paho.mqtt import client as paho
from paho.mqtt.enums import CallbackAPIVersion

from devices.base import Device, RejectedCommandError
from devices.process import ServerProcess, tcp_ready
from homelab_autoscaler.runtime.certs import create_ca, issue_server_certificate
from kube_sandbox.net import free_port

_DAY = timedelta(days=1)
TOPIC = "zigbee2mqtt/rack-1"


class MqttPlug(Device):
    """A plug behind a broker. To reject commands, it uses a topic that the broker's ACL denies."""

    driver = "mqtt"

    def __init__(self, folder):
        super().__init__(folder)
        self.secrets = {"username": "autoscaler", "password": "s3cret-mqtt"}
        self.wrong_secrets = {"username": "autoscaler", "password": "an0ther"}
        self.port, self.secure_port = free_port(), free_port()
        now = datetime.now(UTC)
        signer, stranger = (create_ca(name, now, _DAY) for name in ("home", "other"))
        self.authority, self.stranger = signer.certificate.decode(), stranger.certificate.decode()
        self._key_pair = issue_server_certificate(signer, ["127.0.0.1"], now, _DAY)
        self._server = None
        self._plug = paho.Client(CallbackAPIVersion.VERSION2)
        self._plug.on_connect = lambda client, *_: client.subscribe(f"{TOPIC}/+")
        self._subscribed = threading.Event()
        self._plug.on_subscribe = lambda *_: self._subscribed.set()
        self._plug.on_message = self._on_message

    def settings(self):
        command = "locked/set" if self.machine.rejects_commands else f"{TOPIC}/set"
        topics = {"commandTopic": command, "stateTopic": TOPIC, "queryTopic": f"{TOPIC}/get"}
        return {"broker": f"mqtt://127.0.0.1:{self.port}", "secretName": "device", **topics}

    def __enter__(self):
        users, acl, conf = (self.folder / name for name in ("users", "acl", "mosquitto.conf"))
        for number, (name, password) in enumerate([("plug", "plug"), tuple(self.secrets.values())]):
            flags = ["-b", "-c"] if not number else ["-b"]
            subprocess.run(["mosquitto_passwd", *flags, users, name, password], check=True, capture_output=True)
        acl.write_text(f"user plug\ntopic readwrite #\nuser autoscaler\ntopic readwrite {TOPIC}/#\n")
        for path in (users, acl):
            path.chmod(0o600)
        for name, data in (("tls.crt", self._key_pair.certificate), ("tls.key", self._key_pair.key)):
            (self.folder / name).write_bytes(data)
        conf.write_text(
            f"listener {self.secure_port} 127.0.0.1\ncertfile {self.folder / 'tls.crt'}\n"
            f"keyfile {self.folder / 'tls.key'}\nlistener {self.port} 127.0.0.1\nallow_anonymous false\nuser root\n"
            f"password_file {users}\nacl_file {acl}\npersistence false\n"
        )
        self._server = ServerProcess(["mosquitto", "-c", conf], self.folder / "mosquitto.log", tcp_ready(self.port))
        self._plug.username_pw_set("plug", "plug")
        self._plug.connect("127.0.0.1", self.port)
        self._plug.loop_start()
        assert self._subscribed.wait(30)
        return self

    def unplug(self):
        """Disconnect the plug. The broker keeps its retained state."""
        if self._plug is None:
            return
        self._plug.disconnect()
        with contextlib.suppress(AttributeError):  # See MqttDriver.close.
            self._plug.loop_stop()
        self._plug = None  # Destroying the client closes its internal sockets.

    def stop(self):
        if self._server is not None:
            self.unplug()
            self._server.stop()
            self._server = None

    def _on_message(self, client, _data, message):
        if message.topic.endswith("/set"):
            try:
                self.machine.command(on=message.payload == b"ON")
            except RejectedCommandError:
                return
        state = {"state": self.machine.report(on="ON", off="OFF"), "power": self.machine.watts, "linkquality": 120}
        client.publish(TOPIC, json.dumps(state), retain=True)
