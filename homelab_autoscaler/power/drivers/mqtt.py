"""A plug behind an MQTT broker, like those of Zigbee2MQTT and Tasmota.

A broker keeps the last message of a plug that was unplugged months ago, so only what is said while this Job listens
counts. The broker's answer to a command (MQTT 5) says whether this user may publish it.
Source: MQTT 5.0, sections 3.4 and 4.3.2.
"""

from __future__ import annotations

import contextlib
import json
import ssl
from threading import Condition
from typing import TYPE_CHECKING, Any, ClassVar, Final
from urllib.parse import urlsplit

from paho.mqtt import client as paho
from paho.mqtt.enums import CallbackAPIVersion, MQTTErrorCode, MQTTProtocolVersion

from homelab_api.drivers import Mqtt
from homelab_autoscaler.power.driver import (
    ConnectError,
    CredentialsError,
    Driver,
    RefusedError,
    Says,
    Tools,
    UnprovenError,
)
from homelab_autoscaler.power.meter import parse_number
from homelab_autoscaler.power.trust import trusting

if TYPE_CHECKING:
    from paho.mqtt.properties import Properties
    from paho.mqtt.reasoncodes import ReasonCode

_PORTS: Final = {"mqtt": 1883, "mqtts": 8883}
_ANSWER: Final = 5.0
"""Seconds in which a broker or a plug answers."""
_FRESH: Final = 60.0
"""Seconds for which a plug that nobody can ask is taken at its last word."""
_WORDS: Final = {"on": Says.ON, "true": Says.ON, "1": Says.ON, "off": Says.OFF, "false": Says.OFF, "0": Says.OFF}


class MqttDriver(Driver):
    """One plug."""

    model = Mqtt
    relay: ClassVar[bool] = True

    def __init__(self, settings: Mqtt, tools: Tools) -> None:
        super().__init__(settings, tools)
        self._settings = settings
        self._client = paho.Client(CallbackAPIVersion.VERSION2, protocol=MQTTProtocolVersion.MQTTv5)
        if settings.secret_name:
            user, password = (tools.secret(settings.secret_name, key) for key in ("username", "password"))
            self._client.username_pw_set(user, password)
        self._broker = urlsplit(settings.broker)
        if self._broker.scheme == "mqtts":
            secret = settings.ca_secret_name
            trust = trusting(tools.secret(secret, "ca.crt"), secret) if secret else ssl.create_default_context()
            self._client.tls_set_context(trust)
        self._client.on_connect = self._on_connect
        self._client.on_subscribe = self._on_subscribe
        self._client.on_publish = self._on_publish
        self._client.on_message = self._on_message
        self._news = Condition()
        self._ready: ReasonCode | None = None
        self._taken: dict[int, ReasonCode] = {}
        self._told = False
        self._heard = 0
        self._words = {**_WORDS, settings.on_payload.lower(): Says.ON, settings.off_payload.lower(): Says.OFF}
        self._last: tuple[Says, float | None] = (Says.UNKNOWN, None)
        self._heard_at = float("-inf")

    def read(self) -> Says:
        """What the plug says of its relay."""
        try:
            return self._state()[0]
        except _QuietError:
            if self._settings.query_topic or self._told:
                raise
            return Says.UNKNOWN  # many say nothing until they are switched

    def watts(self) -> float | None:
        """What the plug says of its meter."""
        return self._state()[1]

    def switch_on(self) -> None:
        """Publish what switches on."""
        self._say(self._settings.on_payload)

    def switch_off(self) -> None:
        """Publish what switches off."""
        self._say(self._settings.off_payload)

    def unseen(self) -> str:
        """The state has no word for on or off."""
        return f'what it says on {self._settings.state_topic} has no on or off in "{self._settings.state_field}"'

    def close(self) -> None:
        """Leave the broker."""
        self._client.disconnect()
        with contextlib.suppress(AttributeError):  # the library's thread forgot itself just before it was joined
            self._client.loop_stop()
        self._client._reset_sockets()  # noqa: SLF001 - else it leaves those that wake its thread to the collector
        self._ready = None

    def _connect(self) -> None:
        """Be connected and listen to the plug."""
        if self._ready is not None and self._client.is_connected():
            return
        self.close()  # The thread of an earlier try would read, and close, the socket of this one.
        where, port = self._broker.hostname or "", self._broker.port or _PORTS[self._broker.scheme]
        try:
            self._client.connect(where, port)
        except ssl.SSLError as error:
            raise CredentialsError(f"the certificate of {where} is not the expected one: check caSecretName") from error
        except OSError as error:
            raise ConnectError(f"no broker answers at {where}:{port} ({error}): check broker and network") from error
        self._client.loop_start()
        with self._news:
            self._news.wait_for(lambda: self._ready is not None, _ANSWER)
        if self._ready is None:
            raise ConnectError(f"the broker at {where}:{port} says nothing: it has to speak MQTT 5")
        if self._ready.is_failure:
            said = self._ready
            self.close()
            raise CredentialsError(f"the broker at {where} refuses ({said}): check the Secret and what its user may do")

    def _state(self) -> tuple[Says, float | None]:
        self._connect()
        asked = self._settings.query_topic
        with self._news:
            before, now = self._heard, self.tools.clock.monotonic()
            if not asked and now - self._heard_at <= _FRESH:
                return self._last
        if asked:
            self._client.publish(asked, self._settings.query_payload)
        with self._news:
            if not self._news.wait_for(lambda: self._heard > before, _ANSWER):
                fix = "check its topics" if asked else "set queryTopic, so that it can be asked"
                raise _QuietError(f"the plug says nothing on {self._settings.state_topic}: {fix}")
            return self._last

    def _say(self, payload: str) -> None:
        self._connect()
        with self._news:
            self._heard_at = float("-inf")  # what it said before the command proves nothing
        self._told = True
        sent = self._client.publish(self._settings.command_topic, payload, qos=1)
        if sent.rc != MQTTErrorCode.MQTT_ERR_SUCCESS:
            raise UnprovenError(f"the broker was lost ({sent.rc.name})")
        with self._news:
            if not self._news.wait_for(lambda: sent.mid in self._taken, _ANSWER):
                raise UnprovenError("the broker did not confirm the command")
            answer = self._taken[sent.mid]
        if answer.is_failure:
            raise RefusedError(f"the broker refuses to pass on the command ({answer}): check what its user may publish")

    def _on_connect(self, client: paho.Client, _data: object, _flags: object, code: ReasonCode, _more: object) -> None:
        if code.is_failure:
            self._tell(code)
        else:
            client.subscribe(self._settings.state_topic, qos=1)

    def _on_subscribe(
        self, _client: paho.Client, _data: object, _mid: int, codes: list[ReasonCode], _more: object
    ) -> None:
        self._tell(codes[0])

    def _tell(self, code: ReasonCode) -> None:
        with self._news:
            self._ready = code
            self._news.notify_all()

    def _on_publish(self, _client: paho.Client, _data: object, mid: int, code: ReasonCode, _more: Properties) -> None:
        with self._news:
            self._taken[mid] = code
            self._news.notify_all()

    def _on_message(self, _client: paho.Client, _data: object, message: paho.MQTTMessage) -> None:
        if message.retain:
            return
        text = message.payload.decode("utf-8", "replace")
        state, watts = _field(text, self._settings.state_field), _field(text, self._settings.power_field)
        with self._news:
            says = self._words.get(str(state).lower(), self._last[0])
            self._last = (says, parse_number(watts) if watts is not None else self._last[1])
            self._heard += 1
            self._heard_at = self.tools.clock.monotonic()
            self._news.notify_all()


class _QuietError(ConnectError):
    """The broker answers, the plug does not."""


def _field(text: str, path: str) -> Any:
    """A field of the JSON, dots between levels; the text itself for no path; None if it is not there."""
    if not path:
        return text
    try:
        found: Any = json.loads(text)
    except (ValueError, RecursionError):
        return None
    for name in path.split("."):
        found = found.get(name) if isinstance(found, dict) else None
    return found
