"""Driver for a smart plug behind an MQTT broker, for example with Zigbee2MQTT or Tasmota.

The driver publishes commands on the command topic, and the plug publishes its state and watts on the state topic. If
there is a query topic, a message on it asks the plug to publish its state now.

Retained messages are ignored, because the plug may have been disconnected long ago. MQTT 5 is required, because its
acknowledgement (PUBACK) reports whether the MQTT user may publish the command. See MQTT 5.0, sections 3.4 and 4.3.2.
"""

from __future__ import annotations

import contextlib
import ssl
from threading import Condition
from typing import TYPE_CHECKING, Final, NamedTuple
from urllib.parse import urlsplit

from paho.mqtt import client as paho
from paho.mqtt.enums import CallbackAPIVersion, MQTTErrorCode, MQTTProtocolVersion
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

from homelab_api.drivers import Mqtt
from homelab_autoscaler.power.driver import (
    CommandRejectedError,
    ConnectError,
    CredentialsError,
    DeviceState,
    Driver,
    DriverContext,
    SettingError,
    UnconfirmedError,
)
from homelab_autoscaler.power.meter import PowerDraw, parse_number
from homelab_autoscaler.power.replies import decode_json, describe_error, json_field, json_text
from homelab_autoscaler.power.tls import context_for_ca, tls_error

if TYPE_CHECKING:
    from paho.mqtt.reasoncodes import ReasonCode

_PORTS: Final = {"mqtt": 1883, "mqtts": 8883}
_RESPONSE_TIMEOUT: Final = 5.0
"""Seconds to wait for a response from the broker or the plug."""
_MAX_STATE_AGE: Final = 60.0
"""Seconds for which the last message is trusted if the plug has no query topic."""
_MAX_PACKET_BYTES: Final = 64 * 1024
"""A broker can ignore this, and paho has no limit of its own. The Job's watchdog then bounds the memory."""
_UNSUPPORTED_PROTOCOL_VERSION: Final = 0x84
_STATE_VALUES: Final = {
    "on": DeviceState.ON,
    "true": DeviceState.ON,
    "1": DeviceState.ON,
    "off": DeviceState.OFF,
    "false": DeviceState.OFF,
    "0": DeviceState.OFF,
}


class _PlugStatus(NamedTuple):
    state: DeviceState
    watts: float | None


class MqttDriver(Driver):
    """Controls one plug through an MQTT broker."""

    model = Mqtt

    def __init__(self, settings: Mqtt, context: DriverContext) -> None:
        super().__init__(settings, context)
        self._settings = settings
        self._login = None
        if settings.secret_name:
            self._login = tuple(context.secret(settings.secret_name, key) for key in ("username", "password"))
        self._broker = urlsplit(settings.broker)
        self._tls = None
        if self._broker.scheme == "mqtts":
            ca_secret = settings.ca_secret_name
            self._tls = context_for_ca(context, ca_secret) if ca_secret else ssl.create_default_context()
        self._client = self._new_client()
        self._updated = Condition()
        """Notified by the `_on_*` callbacks, which run in the network thread of paho, the MQTT library."""
        self._connect_result: ReasonCode | None = None
        """The broker's rejection of the connection, or else its response to the subscription. None until then."""
        self._publish_results: dict[int, ReasonCode] = {}
        """The broker's acknowledgements by message ID, which paho calls `mid`."""
        self._command_sent = False
        self._message_count = 0
        """The number of messages received on the state topic. `_status` waits for it to increase."""
        self._state_values = {
            **_STATE_VALUES,
            settings.on_payload.lower(): DeviceState.ON,
            settings.off_payload.lower(): DeviceState.OFF,
        }
        self._last_status = _PlugStatus(DeviceState.UNKNOWN, watts=None)
        self._last_message_at: float | None = None
        self._power_message = (0.0, 0)
        """The time and the number of the last message that contained the power draw."""

    def read(self) -> DeviceState:
        """Return the relay state that the plug publishes."""
        try:
            return self._status().state
        except _NoStateError:
            if self._settings.query_topic or self._command_sent:
                raise  # The plug should have responded to the query or the command.
            return DeviceState.NOT_REPORTED  # Many plugs publish nothing until they are switched.

    def watts(self) -> PowerDraw | None:
        """Return the power draw that the plug publishes."""
        watts = self._status().watts
        reported_at, number = self._power_message
        return None if watts is None else PowerDraw(watts, self.context.clock.monotonic() - reported_at, str(number))

    def power_on(self) -> None:
        """Publish the on payload."""
        self._publish_command(self._settings.on_payload)

    def power_off(self) -> None:
        """Publish the off payload."""
        self._publish_command(self._settings.off_payload)

    def explain_unknown_state(self) -> str:
        """Explain that the state message has no recognized on or off value."""
        return f'the message on {self._settings.state_topic} has no on or off value in "{self._settings.state_field}"'

    def close(self) -> None:
        """Disconnect from the broker. The next read or command connects again."""
        self._client.disconnect()
        with contextlib.suppress(AttributeError):  # paho's thread may clear its own reference just before it is joined.
            self._client.loop_stop()
        self._client = self._new_client()  # paho closes its internal sockets only when the client is destroyed.
        self._connect_result = None
        self._publish_results.clear()  # The new client reuses message IDs.

    def _new_client(self) -> paho.Client:
        client = paho.Client(
            CallbackAPIVersion.VERSION2, protocol=MQTTProtocolVersion.MQTTv5, reconnect_on_failure=False
        )
        if self._login is not None:
            client.username_pw_set(*self._login)
        if self._tls is not None:
            client.tls_set_context(self._tls)
        client.on_connect = self._on_connect
        client.on_subscribe = self._on_subscribe
        client.on_publish = self._on_publish
        client.on_message = self._on_message
        return client

    def _connect(self) -> None:
        """Connect and subscribe to the state topic, unless already connected."""
        if self._connect_result is not None and self._client.is_connected():
            return
        self.close()  # The thread of an earlier attempt would read from the new socket and close it.
        host = self._broker.hostname or ""
        port = self._broker.port or _PORTS[self._broker.scheme]
        properties = Properties(PacketTypes.CONNECT)  # type: ignore[no-untyped-call]
        properties.MaximumPacketSize = _MAX_PACKET_BYTES  # The broker then skips larger messages.
        try:
            self._client.connect(host, port, properties=properties)
        except ssl.SSLError as error:
            raise tls_error(host, error, "caSecretName") from error
        except OSError as error:
            raise ConnectError(
                f"cannot connect to {host}:{port} ({describe_error(error)}). Check broker and the network"
            ) from error
        self._client.loop_start()
        with self._updated:
            self._updated.wait_for(lambda: self._connect_result is not None, _RESPONSE_TIMEOUT)
        if self._connect_result is None:
            raise ConnectError(f"the broker at {host}:{port} does not respond. It must support MQTT 5")
        if self._connect_result.is_failure:
            reason = self._connect_result
            self.close()
            if reason.value == _UNSUPPORTED_PROTOCOL_VERSION:
                raise SettingError(f"the broker at {host} does not support MQTT 5. Update the broker")
            raise CredentialsError(
                f"the broker at {host} denied access ({reason}). Check the Secret and the broker's ACL"
            )

    def _status(self) -> _PlugStatus:
        """Query the plug. Without a query topic, use a recent message or wait for the next one."""
        self._connect()
        query_topic = self._settings.query_topic
        with self._updated:
            count_before = self._message_count
            now = self.context.clock.monotonic()
            is_recent = self._last_message_at is not None and now - self._last_message_at <= _MAX_STATE_AGE
            if is_recent and not query_topic:
                return self._last_status
        if query_topic:
            self._client.publish(query_topic, self._settings.query_payload)
        with self._updated:
            if not self._updated.wait_for(lambda: self._message_count > count_before, _RESPONSE_TIMEOUT):
                fix = "Check stateTopic and queryTopic" if query_topic else "Set queryTopic"
                raise _NoStateError(f"the plug published nothing on {self._settings.state_topic}. {fix}")
            return self._last_status

    def _publish_command(self, payload: str) -> None:
        self._connect()
        with self._updated:
            self._last_message_at = None  # A state from before the command cannot confirm it.
        self._command_sent = True
        sent = self._client.publish(self._settings.command_topic, payload, qos=1)
        if sent.rc != MQTTErrorCode.MQTT_ERR_SUCCESS:
            raise UnconfirmedError(f"the connection to the broker was lost ({sent.rc.name})")
        with self._updated:
            if not self._updated.wait_for(lambda: sent.mid in self._publish_results, _RESPONSE_TIMEOUT):
                raise UnconfirmedError("the broker did not confirm the command")
            result = self._publish_results[sent.mid]
        if result.is_failure:
            raise CommandRejectedError(
                f"the broker rejected the command ({result}). Allow the user to publish to commandTopic"
            )

    def _on_connect(
        self, client: paho.Client, _data: object, _flags: object, code: ReasonCode, _properties: object
    ) -> None:
        if code.is_failure:
            self._set_connect_result(code)
        else:
            client.subscribe(self._settings.state_topic, qos=1)

    def _on_subscribe(
        self, _client: paho.Client, _data: object, _mid: int, codes: list[ReasonCode], _properties: object
    ) -> None:
        self._set_connect_result(codes[0])

    def _set_connect_result(self, code: ReasonCode) -> None:
        with self._updated:
            self._connect_result = code
            self._updated.notify_all()

    def _on_publish(
        self, _client: paho.Client, _data: object, mid: int, code: ReasonCode, _properties: Properties
    ) -> None:
        with self._updated:
            self._publish_results[mid] = code
            self._updated.notify_all()

    def _on_message(self, _client: paho.Client, _data: object, message: paho.MQTTMessage) -> None:
        if message.retain or len(message.payload) > _MAX_PACKET_BYTES:
            return
        state = _payload_field(bytes(message.payload), self._settings.state_field)
        watts = _payload_field(bytes(message.payload), self._settings.power_field)
        with self._updated:
            # A message may contain only one of the two values. The other one keeps its last value.
            new_state = self._state_values.get(str(state).lower(), self._last_status.state)
            new_watts = self._last_status.watts if watts is None else parse_number(watts)
            self._last_status = _PlugStatus(new_state, new_watts)
            self._message_count += 1
            self._last_message_at = self.context.clock.monotonic()
            if watts is not None:
                self._power_message = (self._last_message_at, self._message_count)
            self._updated.notify_all()


class _NoStateError(ConnectError):
    """The broker is reachable, but the plug published no state."""


def _payload_field(payload: bytes, path: str) -> str | None:
    """Return the JSON field at a dotted path, or None if it is missing. An empty path returns the whole payload."""
    if not path:
        return payload.decode("utf-8", "replace")
    value = json_field(decode_json(payload), *path.split("."))
    return None if value is None else json_text(value)
