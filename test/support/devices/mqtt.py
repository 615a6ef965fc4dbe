"""A mosquitto broker with simulated plugs. Their topics are those of the examples in docs/guides/power/mqtt.md."""

import contextlib
import json
import threading
from types import MappingProxyType

from paho.mqtt import client as paho
from paho.mqtt.enums import CallbackAPIVersion

from devices.base import Device, Fault, RejectedCommandError
from devices.mosquitto import Mosquitto

_TIMEOUT = 30


class _BrokerDevice(Device):
    """A plug behind a broker. To reject commands, it uses a topic that the broker's ACL denies.

    Like Zigbee2MQTT with some settings, the plug has a persistent session, for which the broker queues messages.

    Attributes:
        fields: The slot's topics, payloads and fields.
        last_will: The topic and payload that the broker publishes when the plug is disconnected.
    """

    driver = "mqtt"
    last_will = ("", "")
    immune_to = MappingProxyType(
        {
            Fault.TRANSITION: "a plug is either on or off",
            Fault.BUSY: "a plug does not answer a command",
            Fault.REFUSAL_AFTER_COMMAND: "the broker does not deliver a command that it rejects",
        }
    )

    def __init__(self, folder, **fields):
        super().__init__(folder)
        self.fields = fields
        self.secrets = {"username": "autoscaler", "password": "s3cret-pw-7"}
        self.wrong_secrets = {"username": "autoscaler", "password": "an0ther"}
        self._broker = Mosquitto(self.folder)
        self.port, self.secure_port = self._broker.port, self._broker.secure_port
        self.authority, self.stranger = self._broker.authority, self._broker.stranger
        self._plug = None

    def settings(self):
        locked = {"commandTopic": "locked/set"} if self.machine.rejects_commands else {}
        return {"broker": f"mqtt://127.0.0.1:{self.port}", "secretName": "device", **self.fields, **locked}

    def receive(self, topic, payload):
        """Handle a message as the plug's firmware does."""
        raise NotImplementedError

    def publish(self, topic, payload, *, retain=False):
        text = payload if isinstance(payload, str) else json.dumps(payload)
        return self._plug.publish(topic, text, qos=1, retain=retain)

    def __enter__(self):
        acl = "user plug\ntopic readwrite #\nuser autoscaler\ntopic deny locked/#\ntopic readwrite #\n"
        self._broker.start({"plug": "plug", self.secrets["username"]: self.secrets["password"]}, acl)
        self.plug_in()
        return self

    def plug_in(self):
        """Connect the plug, and return once it has received the messages that the broker queued for it."""
        subscribed = threading.Event()
        self._plug = paho.Client(CallbackAPIVersion.VERSION2, "plug", clean_session=False)
        topics = [(f"{self.fields[field].rpartition('/')[0]}/#", 1) for field in ("commandTopic", "queryTopic")]
        self._plug.on_connect = lambda client, *_: client.subscribe(topics)
        self._plug.on_subscribe = lambda *_: subscribed.set()
        self._plug.on_message = lambda _client, _data, message: self.receive(message.topic, message.payload.decode())
        self._plug.username_pw_set("plug", "plug")
        self._plug.connect("127.0.0.1", self.port)
        self._plug.loop_start()
        assert subscribed.wait(_TIMEOUT)

    def unplug(self):
        """Disconnect the plug. The broker keeps its session and its retained messages."""
        if self._plug is None:
            return
        self.publish(*self.last_will, retain=True).wait_for_publish(_TIMEOUT)
        self._plug.disconnect()
        with contextlib.suppress(AttributeError):  # See BrokerClient.close.
            self._plug.loop_stop()
        self._plug = None  # Destroying the client closes its internal sockets.

    def stop(self):
        self.unplug()
        self._broker.stop()

    def _switch(self, payload):
        with contextlib.suppress(RejectedCommandError):
            self.machine.command(on=payload.upper() == "ON")

    def _state(self):
        return self.machine.report(on="ON", off="OFF")


class MqttPlug(_BrokerDevice):
    """A plug behind Zigbee2MQTT 2.12, as in its lib/extension/publish.ts and lib/state.ts.

    Attributes:
        cache: The last value of each field. Every message repeats them.
        filtered_cache: The device option that keeps fields out of the cache.
        readable: The fields for which the plug's converter supports `/get`.
    """

    TOPIC = "zigbee2mqtt/desk-5"
    last_will = (f"{TOPIC}/availability", {"state": "offline"})

    def __init__(self, folder):
        topic = self.TOPIC
        super().__init__(folder, commandTopic=f"{topic}/set", stateTopic=topic, queryTopic=f"{topic}/get")
        self.cache = {"linkquality": 120}
        self.filtered_cache = set()
        self.readable = {"state", "power"}

    def report(self, **values):
        """Publish new values together with the cached ones."""
        message = self.cache | values
        self.cache = {field: value for field, value in message.items() if field not in self.filtered_cache}
        return self.publish(self.TOPIC, message, retain=True)

    def receive(self, topic, payload):
        if topic == f"{self.TOPIC}/set":
            self._switch(payload)
            self.report(state=payload)  # Optimistic: the plug has only acknowledged the command.
        elif topic == f"{self.TOPIC}/get":
            for field in json.loads(payload).keys() & self.readable:
                self.report(**{field: self._state() if field == "state" else self.machine.watts})


class TasmotaMqttPlug(_BrokerDevice):
    """Tasmota, as in its support_command.ino and xdrv_02_9_mqtt.ino.

    Attributes:
        relays: The number of relays. The machine is on the last one.
        set_option_26: Call a single relay POWER1 instead of POWER.
    """

    last_will = ("tele/desk-6/LWT", "Offline")

    def __init__(self, folder):
        topics = {"commandTopic": "cmnd/desk-6/POWER", "queryTopic": "cmnd/desk-6/STATUS0"}
        fields = {"stateField": "StatusSTS.POWER", "powerField": "StatusSNS.ENERGY.Power"}
        super().__init__(folder, **topics, **fields, stateTopic="stat/desk-6/STATUS0")
        self.relays = 1
        self.set_option_26 = False

    def sensors(self):
        watts = [0] * (self.relays - 1) + [self.machine.watts]
        return {"ENERGY": {"Power": watts if self.relays > 1 else watts[0]}}

    def receive(self, topic, payload):
        command = topic.removeprefix("cmnd/desk-6/").upper()
        name = f"POWER{self.relays}" if self.relays > 1 or self.set_option_26 else "POWER"
        others = {f"POWER{number}": "OFF" for number in range(1, self.relays)}
        status = {"10": {"StatusSNS": self.sensors()}, "11": {"StatusSTS": {**others, name: self._state()}}}
        if command == "STATUS0":
            self.publish("stat/desk-6/STATUS0", status["10"] | status["11"])
        elif command == "STATUS":
            for number in status.keys() if payload == "0" else status.keys() & {payload}:
                self.publish(f"stat/desk-6/STATUS{number}", status[number])
        elif command in {name, f"POWER{self.relays}"} or (command, self.relays) == ("POWER", 1):
            if payload.upper() in {"ON", "OFF"}:
                self._switch(payload)
            self.publish("stat/desk-6/RESULT", {name: self._state()})
            self.publish(f"stat/desk-6/{name}", self._state())


class ShellyMqttPlug(_BrokerDevice):
    """A Shelly of the second or a later generation, with MQTT control enabled."""

    last_will = ("desk-8/online", "false")

    def __init__(self, folder):
        super().__init__(folder, commandTopic="desk-8/command/switch:0", queryTopic="desk-8/command/switch:0")

    def receive(self, topic, payload):
        if topic == "desk-8/command/switch:0" and payload in {"on", "off"}:
            self._switch(payload)
        elif topic == "desk-8/command/switch:0" and payload == "status_update":
            self.publish("desk-8/status/switch:0", {"id": 0, "output": self.machine.on, "apower": self.machine.watts})


class ShellyGen1MqttPlug(_BrokerDevice):
    """A first-generation Shelly, which publishes each value as plain text on its own topic."""

    last_will = ("shellies/desk-9/online", "false")

    def __init__(self, folder):
        super().__init__(folder, commandTopic="shellies/desk-9/relay/0/command", queryTopic="shellies/desk-9/command")

    def receive(self, topic, payload):
        if topic == "shellies/desk-9/relay/0/command" and payload in {"on", "off"}:
            self._switch(payload)
        elif topic == "shellies/desk-9/command" and payload == "update":
            self.publish("shellies/desk-9/relay/0", self._state().lower())
            self.publish("shellies/desk-9/relay/0/power", f"{self.machine.watts:.2f}")
