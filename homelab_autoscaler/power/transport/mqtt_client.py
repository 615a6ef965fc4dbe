"""A connection to an MQTT broker on which no message is kept for later.

MQTT 5 is required. Its acknowledgement (PUBACK) reports whether the user may publish a message and whether any client
subscribes to it, and its messages can expire. See MQTT 5.0, sections 3.3.2.3.3 and 3.4.
"""

import contextlib
import ssl
import time
from threading import Condition
from typing import TYPE_CHECKING, Final
from urllib.parse import urlsplit

from paho.mqtt import client as paho
from paho.mqtt.enums import CallbackAPIVersion, MQTTProtocolVersion
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties
from paho.mqtt.subscribeoptions import SubscribeOptions

from homelab_api.driver_catalog import MQTT_MESSAGE_EXPIRY
from homelab_autoscaler.power.driver import (
    BusyError,
    CommandRejectedError,
    ConnectError,
    CredentialsError,
    SettingError,
    UnconfirmedError,
)
from homelab_autoscaler.power.replies import decode_body, describe_error
from homelab_autoscaler.power.transport.tls import context_for_ca, context_for_pem, describe_tls, tls_error

if TYPE_CHECKING:
    from collections.abc import Callable

    from paho.mqtt.reasoncodes import ReasonCode

    from homelab_api.drivers import Mqtt
    from homelab_autoscaler.power.driver import DriverContext

_PORTS: Final = {"mqtt": 1883, "mqtts": 8883}
_MAX_PACKET_BYTES: Final = 64 * 1024
"""A broker can ignore this, and paho has no limit of its own. The Job's watchdog then bounds the memory."""
_KEEPALIVE: Final = 30
"""Seconds. The broker publishes the last will of a client that has sent nothing for 1.5 times as long."""
_STOP_CHECK_INTERVAL: Final = 1.0
_NO_SUBSCRIBERS: Final = 0x10
_UNSUPPORTED_PROTOCOL_VERSION: Final = 0x84
_TEMPORARY_FAILURES: Final = frozenset({0x88, 0x89, 0x97, 0x9F})
"""Server unavailable, server busy, quota exceeded and connection rate exceeded."""


def split_broker_url(url: str) -> tuple[str, int, bool]:
    """Return the host and port of an `mqtt://` or `mqtts://` URL, and whether it uses TLS. May raise ValueError."""
    parts = urlsplit(url)
    return parts.hostname or "", parts.port or _PORTS[parts.scheme], parts.scheme == "mqtts"


def new_client(login: tuple[str, str] | None, tls: ssl.SSLContext | None, client_id: str = "") -> paho.Client:
    """Return an MQTT 5 client for one connection. Without `client_id`, the broker assigns an ID."""
    client = paho.Client(
        CallbackAPIVersion.VERSION2, client_id, protocol=MQTTProtocolVersion.MQTTv5, reconnect_on_failure=False
    )
    if login is not None:
        client.username_pw_set(*login)
    if tls is not None:
        client.tls_set_context(tls)
    return client


def connect_client(client: paho.Client, host: str, port: int) -> None:
    """Start a session that ends with the connection, so that the broker queues no messages. May raise OSError."""
    properties = Properties(PacketTypes.CONNECT)  # type: ignore[no-untyped-call]
    properties.MaximumPacketSize = _MAX_PACKET_BYTES  # The broker then skips larger messages.
    client.connect(host, port, keepalive=_KEEPALIVE, clean_start=True, properties=properties)


def close_client(client: paho.Client, reason: ReasonCode | None = None) -> None:
    """Disconnect, and wait for paho's thread."""
    client.disconnect(reason)
    with contextlib.suppress(AttributeError):  # paho's thread may clear its own reference just before it is joined.
        client.loop_stop()


class BrokerClient:
    """Publishes messages, and passes the messages on some topics to a callback.

    Args:
        settings: The broker's address and Secrets.
        context: The Job's context.
        topics: The topics to subscribe to.
        on_message: Receives the topic, the payload and whether the message was retained. It runs in the network thread
            of paho, the MQTT library, and never at the same time as a condition of `wait_for`.
    """

    def __init__(
        self, settings: Mqtt, context: DriverContext, topics: list[str], on_message: Callable[[str, bytes, bool], None]
    ) -> None:
        self._context = context
        self._topics = topics
        self._deliver = on_message
        self._login = None
        if settings.secret_name:
            username, password = (context.secret(settings.secret_name, key) for key in ("username", "password"))
            self._login = (username, password)
        try:
            self._host, self._port, uses_tls = split_broker_url(settings.broker)
        except ValueError as error:
            raise SettingError(f'broker "{settings.broker}" is not valid. Use mqtt://HOST:PORT') from error
        self._tls = None
        if uses_tls:
            ca_secret = settings.ca_secret_name
            self._tls = context_for_ca(context, ca_secret) if ca_secret else context_for_pem(None)
        self._client = self._new_client()
        self._updated = Condition()
        self._connect_result: ReasonCode | None = None
        """The broker's rejection of the connection, or else its response to the subscription. None until then."""
        self._is_closed = True
        self._publish_results: dict[int, ReasonCode] = {}
        """The broker's acknowledgements by message ID, which paho calls `mid`."""

    @property
    def is_connected(self) -> bool:
        """Whether messages on the topics are being received."""
        return self._connect_result is not None and not self._is_closed

    def connect(self) -> None:
        """Start a new session and subscribe to the topics."""
        self.close()  # The thread of an earlier attempt would read from the new socket and close it.
        address = f"{self._host}:{self._port}"
        self._context.transcript.sent("CONNECT and SUBSCRIBE", *self._topics)
        try:
            connect_client(self._client, self._host, self._port)
        except ssl.SSLError as error:
            raise tls_error(self._host, error, "caSecretName") from error
        except OSError as error:
            raise ConnectError(
                f"cannot connect to {address} ({describe_error(error)}). Check broker and the network"
            ) from error
        if tls := describe_tls(self._client.socket()):
            self._context.transcript.note(tls)
        self._is_closed = False
        self._client.loop_start()
        self.wait_for(lambda: self._connect_result is not None, self._context.query_timeout())
        result = self._connect_result
        if result is None:
            raise ConnectError(f"the broker at {address} does not respond. It must support MQTT 5")
        self._context.transcript.received(result)
        if result.is_failure:
            self.close()
            if result.value == _UNSUPPORTED_PROTOCOL_VERSION:
                raise SettingError(f"the broker at {self._host} does not support MQTT 5. Update the broker")
            if result.value in _TEMPORARY_FAILURES:
                raise BusyError(f"the broker at {self._host} is busy ({result}). Check the broker")
            fix = self._context.login_fix("the broker's ACL")
            raise CredentialsError(f"the broker at {self._host} denied access ({result}). {fix}")

    def publish(self, topic: str, payload: str) -> None:
        """Publish a message that is neither retained nor sent again after a reconnect.

        Raises:
            UnconfirmedError: The broker did not acknowledge the message.
            ConnectError: No client subscribes to the topic.
            CommandRejectedError: The broker rejected the message.
        """
        properties = Properties(PacketTypes.PUBLISH)  # type: ignore[no-untyped-call]
        properties.MessageExpiryInterval = MQTT_MESSAGE_EXPIRY
        self._context.before_send()
        self._context.transcript.sent("PUBLISH", topic, data=decode_body(payload.encode()))
        message_id = self._client.publish(topic, payload, qos=1, properties=properties).mid
        if not self._wait(lambda: message_id in self._publish_results, self._context.query_timeout()):
            self.close()
            raise UnconfirmedError(f"the broker did not acknowledge the message to {topic}. Check the broker")
        result = self._publish_results.pop(message_id)
        if result.value:
            self._context.transcript.received("PUBACK", result)
        if result.value == _NO_SUBSCRIBERS:
            raise ConnectError(f"no client subscribes to {topic}. Check the topic, and that the plug is online")
        if result.is_failure:
            kind = BusyError if result.value in _TEMPORARY_FAILURES else CommandRejectedError
            raise kind(f"the broker rejected the message ({result}). Allow the user to publish to {topic}")

    def wait_for(self, condition: Callable[[], bool], seconds: float) -> bool:
        """Wait until the condition holds, the time is up or the connection is lost. Return whether it holds."""
        deadline = time.monotonic() + seconds
        while not self._wait(condition, min(_STOP_CHECK_INTERVAL, deadline - time.monotonic())):
            if self._is_closed or time.monotonic() >= deadline:
                return False
            self._context.raise_if_stopped()
        return True

    def close(self) -> None:
        """Disconnect from the broker, and discard the messages that it has not acknowledged."""
        close_client(self._client)
        self._client = self._new_client()  # paho closes its internal sockets only when the client is destroyed.
        self._connect_result = None
        self._publish_results.clear()  # The new client reuses message IDs.

    def _wait(self, condition: Callable[[], bool], seconds: float) -> bool:
        with self._updated:
            self._updated.wait_for(lambda: condition() or self._is_closed, seconds)
            return condition()

    def _new_client(self) -> paho.Client:
        client = new_client(self._login, self._tls)
        client.on_connect = self._on_connect
        client.on_disconnect = self._on_disconnect
        client.on_subscribe = self._on_subscribe
        client.on_publish = self._on_publish
        client.on_message = self._on_message
        return client

    def _on_connect(
        self, client: paho.Client, _data: object, _flags: object, code: ReasonCode, _properties: object
    ) -> None:
        if code.is_failure:
            self._set_connect_result(code)
        else:
            # Without noLocal, a command on a topic that also carries the state would confirm itself.
            client.subscribe([(topic, SubscribeOptions(noLocal=True)) for topic in self._topics])

    def _on_disconnect(self, *_: object) -> None:
        with self._updated:
            self._is_closed = True
            self._updated.notify_all()

    def _on_subscribe(
        self, _client: paho.Client, _data: object, _mid: int, codes: list[ReasonCode], _properties: object
    ) -> None:
        self._set_connect_result(max(codes, key=lambda code: code.is_failure))

    def _set_connect_result(self, code: ReasonCode) -> None:
        with self._updated:
            self._connect_result = code
            self._updated.notify_all()

    def _on_publish(self, _client: paho.Client, _data: object, mid: int, code: ReasonCode, _properties: object) -> None:
        with self._updated:
            self._publish_results[mid] = code
            self._updated.notify_all()

    def _on_message(self, _client: paho.Client, _data: object, message: paho.MQTTMessage) -> None:
        payload = bytes(message.payload)
        if len(payload) > _MAX_PACKET_BYTES or message.topic not in self._topics:
            return
        if self._context.transcript.is_recording:
            label = "retained" if message.retain else ""
            self._context.transcript.received(message.topic, label, data=decode_body(payload))
        with self._updated:
            self._deliver(message.topic, payload, bool(message.retain))
            self._updated.notify_all()
