"""One MQTT 5 connection to the broker. Neither side keeps anything for the next connection."""

import ssl
from collections import deque
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.reasoncodes import ReasonCode
from paho.mqtt.subscribeoptions import SubscribeOptions

from homelab_autoscaler.home_assistant.discovery import OFFLINE
from homelab_autoscaler.power.replies import describe_error
from homelab_autoscaler.power.transport.mqtt_client import close_client, connect_client, new_client
from homelab_autoscaler.power.transport.tls import context_for_pem

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from paho.mqtt import client as paho

    from homelab_autoscaler.home_assistant.discovery import Topics
    from homelab_autoscaler.runtime import Clock

ACKNOWLEDGEMENT_TIMEOUT: Final = 30.0
"""Seconds. Mosquitto drops acknowledgements during a flood, and paho stops publishing once 20 are missing."""
_DISCONNECT_WITH_WILL: Final = 0x04
_LOGIN_FAILURES: Final = frozenset({0x86, 0x87})
"""Bad user name or password, and not authorized."""
_CREDENTIALS: Final = "the Secret in the Helm value homeAssistant.secretName"


class BrokerError(Exception):
    """The connection failed or has ended. The message tells the user why, and contains no credentials."""


@dataclass(frozen=True, slots=True)
class Broker:
    """How to reach the broker.

    Attributes:
        credentials: A directory with the optional files `username`, `password` and `ca.crt`. They are read for each
            connection, so they can change without a restart.
    """

    host: str
    port: int
    uses_tls: bool
    credentials: Path | None

    def read_login(self) -> tuple[str, str] | None:
        """Return the user name and password, or None to connect anonymously."""
        username, password = self._read("username"), self._read("password")
        if password and not username:
            raise BrokerError(f"there is a password but no user name. Add the key username to {_CREDENTIALS}")
        return (username, password) if username else None

    def read_tls_context(self) -> ssl.SSLContext | None:
        """Return the TLS context, or None for an unencrypted connection."""
        ca = self._read("ca.crt")
        if not self.uses_tls:
            if ca:  # The user expects encryption, so do not send the password without it.
                raise BrokerError(
                    f"ca.crt has no effect without TLS. Use mqtts://, or remove ca.crt from {_CREDENTIALS}"
                )
            return None
        try:
            return context_for_pem(ca)
        except ssl.SSLError, TypeError:
            raise BrokerError(f"ca.crt is not a PEM certificate. Correct it in {_CREDENTIALS}") from None

    def _read(self, key: str) -> str:
        try:
            return (self.credentials / key).read_text(encoding="utf-8").rstrip("\r\n") if self.credentials else ""
        except FileNotFoundError:
            return ""
        except (OSError, UnicodeError) as error:
            raise BrokerError(f"cannot read {key} as text ({describe_error(error)}). Check {_CREDENTIALS}") from None


class Connection:
    """A connection with a last will and the bridge's subscriptions. The callbacks run in paho's thread.

    Args:
        topics: The cluster's topics.
        clock: Used for the timeout of acknowledgements.
        on_message: Receives the topic, the payload and the retain flag.
        on_change: Called when the subscription has succeeded or the connection has failed.
        is_probe: Receive only the owner, the format and the availability. A probe has no last will, and does not use
            the bridge's client ID, which would disconnect a running bridge.

    Attributes:
        is_subscribed: Commands are being received. For a probe, the retained messages have arrived.
    """

    def __init__(
        self,
        topics: Topics,
        clock: Clock,
        on_message: Callable[[str, bytes, bool], None],
        on_change: Callable[[], None],
        *,
        is_probe: bool = False,
    ) -> None:
        self._is_probe = is_probe
        self._topics = topics
        self._clock = clock
        self._deliver = on_message
        self._on_change = on_change
        self._client: paho.Client | None = None
        self._failure = ""
        self._unacknowledged_since: deque[float] = deque()
        self.is_subscribed = False

    @contextmanager
    def open(self, broker: Broker) -> Iterator[None]:
        """Connect, and have the broker publish the last will when the block ends.

        Raises:
            BrokerError: The credentials are unusable, or the broker is unreachable or not trusted.
        """
        client_id = "" if self._is_probe else self._topics.client_id
        client = new_client(broker.read_login(), broker.read_tls_context(), client_id)
        if not self._is_probe:
            client.will_set(self._topics.availability, OFFLINE, qos=1, retain=True)
        client.on_connect = self._on_connect
        client.on_subscribe = self._on_subscribe
        client.on_unsubscribe = self._on_ready
        client.on_publish = self._on_publish
        client.on_message = self._on_message
        client.on_disconnect = self._on_disconnect
        try:
            connect_client(client, broker.host, broker.port)
        except (OSError, UnicodeError) as error:
            is_untrusted = isinstance(error, ssl.SSLCertVerificationError)
            fix = f"ca.crt in {_CREDENTIALS}" if is_untrusted else "the Helm value homeAssistant.broker and the network"
            raise BrokerError(f"cannot connect ({describe_error(error)}). Check {fix}") from None
        self._client = client
        client.loop_start()
        try:
            yield
        finally:
            self._client = None
            close_client(client, ReasonCode(PacketTypes.DISCONNECT, identifier=_DISCONNECT_WITH_WILL))

    def retain(self, topic: str, payload: str) -> None:
        """Publish a retained message. An empty payload deletes the topic's retained message."""
        assert self._client is not None
        self._unacknowledged_since.append(self._clock.monotonic())
        self._client.publish(topic, payload, qos=1, retain=True)

    def request_availability(self) -> None:
        """Send a payload that Home Assistant ignores, and that a running bridge replaces with its availability."""
        assert self._client is not None
        self._unacknowledged_since.append(self._clock.monotonic())
        self._client.publish(self._topics.availability, "probe", qos=1)

    def raise_if_failed(self) -> None:
        """Raise `BrokerError` if the connection has ended, or if messages no longer reach the broker."""
        if self._failure:
            raise BrokerError(self._failure)
        with suppress(IndexError):  # All messages are acknowledged.
            if self._clock.monotonic() - self._unacknowledged_since[0] > ACKNOWLEDGEMENT_TIMEOUT:
                raise BrokerError("the broker has not acknowledged a message. Check the broker's log")

    def _fail(self, message: str) -> None:
        self._failure = self._failure or message
        self._on_change()

    def _on_connect(self, client: paho.Client, _data: object, _flags: object, code: ReasonCode, _: object) -> None:
        if code.is_failure:
            fix = f"Check {_CREDENTIALS}" if code.value in _LOGIN_FAILURES else "It must support MQTT 5. Check its log"
            self._fail(f"the broker rejected the connection ({code}). {fix}")
            return
        topics = self._topics
        of_bridge = (topics.owner, topics.format, topics.availability)
        if self._is_probe:
            client.subscribe([(topic, SubscribeOptions(noLocal=True)) for topic in of_bridge])
            return
        # The broker never replays a retained command, and keeps the retain flag of a live one.
        commands = SubscribeOptions(retainAsPublished=True, retainHandling=SubscribeOptions.RETAIN_DO_NOT_SEND)
        # On the other topics, the flag marks the messages that the broker had stored before.
        others = (topics.config(), topics.state(), *of_bridge, topics.home_assistant_status)
        client.subscribe([(topics.command(), commands), *((topic, SubscribeOptions(noLocal=True)) for topic in others)])

    def _on_subscribe(self, client: paho.Client, _data: object, _mid: int, codes: list[ReasonCode], _: object) -> None:
        if denial := next((code for code in codes if code.is_failure), None):
            self._fail(f"the broker rejected a subscription ({denial}). Check the broker's ACL")
        elif self._is_probe:  # MQTT does not mark the last retained message, but this response comes after it.
            client.unsubscribe(self._topics.home_assistant_status)
        else:
            self._on_ready()

    def _on_ready(self, *_: object) -> None:
        self.is_subscribed = True
        self._on_change()

    def _on_publish(self, _client: paho.Client, _data: object, _mid: int, code: ReasonCode, _: object) -> None:
        self._unacknowledged_since.popleft()
        if code.is_failure:  # The next connection publishes everything again.
            self._fail(f"the broker rejected a message ({code}). Check the broker's ACL")

    def _on_message(self, _client: paho.Client, _data: object, message: paho.MQTTMessage) -> None:
        with suppress(UnicodeError):  # paho decodes the topic on access.
            self._deliver(message.topic, bytes(message.payload), bool(message.retain))

    def _on_disconnect(self, _client: paho.Client, _data: object, _flags: object, code: ReasonCode, _: object) -> None:
        self._fail(f"the connection has ended ({code}). If this repeats, check the broker's log")
