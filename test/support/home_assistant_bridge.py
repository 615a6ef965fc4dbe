"""The Home Assistant bridge as a process, and an MQTT client that takes the place of Home Assistant."""

import json
import signal
import subprocess
import sys
import threading

import released
from devices.mosquitto import Mosquitto
from doc_snippets import code_blocks
from paho.mqtt.subscribeoptions import SubscribeOptions
from runtime_helpers import eventually

from homelab_api.core import Namespace
from homelab_autoscaler.power.transport.mqtt_client import close_client, new_client

GUIDE = "guides/home-assistant.md"
PASSWORDS = {"homelab-autoscaler": "s3cret-pw-7", "home-assistant": "ha", "zigbee2mqtt": "z2m"}
ALL_CONTROLS = (*(f"--control={name}" for name in ("mode", "wake", "wake-for", "reclaim", "freeze")), "--mode-off")
_TIMEOUT = 90


class DocumentedBroker(Mosquitto):
    """A running broker with the ACL from the guide."""

    def start(self, acl=None):
        super().start(PASSWORDS, acl or code_blocks(GUIDE, "text")[0])

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()


def write_credentials(folder):
    folder.mkdir(exist_ok=True)
    (folder / "username").write_text("homelab-autoscaler")
    (folder / "password").write_text(f"{PASSWORDS['homelab-autoscaler']}\n")
    return folder


class BridgeProcess:
    """Runs the command. Later flags replace earlier ones. On exit, the log must show no crash and no password."""

    def __init__(self, folder, broker, kubeconfig, *flags):
        self.credentials = write_credentials(folder / "credentials")
        self._log = folder / f"bridge-{id(self)}.log"
        self._command = [
            *(sys.executable, "-m", "homelab_autoscaler.cli", "home-assistant", f"--kubeconfig={kubeconfig}"),
            *(f"--broker=mqtt://127.0.0.1:{broker.port}", f"--credentials={self.credentials}", *flags),
        ]

    def start(self):
        with self._log.open("a") as log:
            self._process = subprocess.Popen(self._command, stdout=log, stderr=log)
        return self

    __enter__ = start

    def stop(self, number=signal.SIGTERM):
        self._process.send_signal(number)
        return self._process.wait(_TIMEOUT)

    def __exit__(self, *_):
        code = self.stop()
        print(self.log())  # noqa: T201 - shown if the test fails
        assert code in {0, -signal.SIGKILL}
        assert "Traceback" not in self.log()
        assert PASSWORDS["homelab-autoscaler"] not in self.log()

    def log(self):
        return self._log.read_text()

    def until_logged(self, text):
        eventually(lambda: text in self.log(), real_timeout=_TIMEOUT)


class Observer:
    """Subscribes to all topics, and finds entities through their discovery messages as Home Assistant does.

    Attributes:
        retained: The retained payload of each topic.
        history: The topic and payload of each retained message, in order.
        commands: The control of each command, in order.
    """

    def __init__(self, broker, user="home-assistant"):
        self.retained, self.history, self.commands = {}, [], []
        subscribed = threading.Event()
        self._client = new_client((user, PASSWORDS[user]), None)
        self._client.on_connect = lambda client, *_: client.subscribe(
            "#", options=SubscribeOptions(retainAsPublished=True)
        )
        self._client.on_subscribe = lambda *_: subscribed.set()
        self._client.on_message = self._on_message
        self._client.connect(broker.host, broker.port)
        self._client.loop_start()
        assert subscribed.wait(_TIMEOUT)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        close_client(self._client)
        self._client = None  # Destroying the client closes its internal sockets.

    def _on_message(self, _client, _data, message):
        if message.topic.endswith("/set"):
            self.commands.append(message.topic.split("/")[-2])
        if message.retain:
            retained = self.retained | {message.topic: message.payload.decode()}
            self.retained = {topic: payload for topic, payload in retained.items() if payload}
            self.history.append((message.topic, message.payload.decode()))

    def publish(self, topic, payload, *, retain=False):
        self._client.publish(topic, payload, qos=1, retain=retain).wait_for_publish(_TIMEOUT)

    def until(self, predicate):
        try:
            eventually(predicate, real_timeout=_TIMEOUT)
        except TimeoutError as error:
            states = {topic: payload for topic, payload in self.retained.items() if not topic.endswith("/config")}
            raise AssertionError(states) from error

    def devices(self):
        """Return the discovery messages by device name."""
        configs = (json.loads(payload) for topic, payload in self.retained.items() if topic.endswith("/config"))
        return {config["device"]["name"]: config for config in configs}

    def entities(self, name):
        return {key for key, entity in self.devices()[name]["components"].items() if "unique_id" in entity}

    def state(self, name):
        """Return a device's values, or {} if it is missing or unavailable."""
        config, retained = self.devices().get(name), self.retained
        if config is None or retained.get(config["availability_topic"]) != "online":
            return {}
        return json.loads(retained.get(config["state_topic"], "{}"))

    def until_state(self, name, **values):
        self.until(lambda: (state := self.state(name)) and values.items() <= state.items())

    def command_topic(self, name, control):
        self.until(lambda: self.state(name))
        topics = (entity.get("command_topic", "") for entity in self.devices()[name]["components"].values())
        return next(topic for topic in topics if topic.endswith(f"/{control}/set"))

    def send(self, name, control, payload, result, *, retain=False):
        """Send a command, and wait until the device reports a result that contains `result`."""
        self.publish(self.command_topic(name, control), payload, retain=retain)
        self.until(lambda: result in (self.state(name).get("last_command", {}).get("result") or ""))


def publish_release(observer, lab, version):
    """Retain what the bridge of a released version left for the lab's pool and machine, in the cluster `home`."""
    observer.publish("homelab-autoscaler/home/owner", lab.pool.client.get(Namespace, "kube-system").uid, retain=True)
    for topic, payload in released.retained_messages(version, lab.pool.namespace, lab.machine).items():
        observer.publish(topic, json.dumps(payload), retain=True)
