"""Driver for a smart plug behind an MQTT broker, for example with Zigbee2MQTT, Tasmota or Shelly firmware.

The driver publishes commands on the command topic, and the plug publishes its state and watts. If there is a query
topic, a message on it asks the plug to publish them now.

A message can repeat old data. The broker repeats retained messages, and Zigbee2MQTT adds its cached values
to every message.
"""

import json
import math
import re
import time
from datetime import datetime
from functools import cached_property
from typing import TYPE_CHECKING, Final, NamedTuple, override

from homelab_api.drivers import Mqtt
from homelab_autoscaler.power.driver import (
    ConnectError,
    DeviceState,
    Driver,
    DriverContext,
    NoMeterError,
    SettingError,
    UnconfirmedError,
)
from homelab_autoscaler.power.meter import PowerDraw, parse_number
from homelab_autoscaler.power.replies import decode_json, json_text
from homelab_autoscaler.power.transport.mqtt_client import BrokerClient

if TYPE_CHECKING:
    from collections.abc import Callable

_RESPONSE_TIMEOUT: Final = 5.0
"""Seconds to wait for a message before the query is repeated, or before the driver continues without the message."""
_MAX_MESSAGE_AGE: Final = 60.0
"""Seconds for which a state is trusted without a query topic, and the limit for Zigbee2MQTT's `last_seen`."""
_POWER_QUERY_TEST_COUNT, _POWER_QUERY_TEST_TIMEOUT = 5, 3.0
"""A plug answers power queries if it replies this often in this many seconds. No plug reports that fast unasked."""
_ZIGBEE_QUERY_TOPIC: Final = re.compile(r"(.+/get)(/[^/]+)?")
_STATE_VALUES: Final = {
    **dict.fromkeys(("on", "true", "1"), DeviceState.ON),
    **dict.fromkeys(("off", "false", "0"), DeviceState.OFF),
}
_OFFLINE_VALUES: Final = frozenset({"offline", "false", "0"})


class _PowerReport(NamedTuple):
    """A power value. `received_at` is minus infinity if the value may come from a cache."""

    watts: float | None
    received_at: float


class MqttDriver(Driver):
    """Controls one plug through an MQTT broker."""

    model = Mqtt

    def __init__(self, settings: Mqtt, context: DriverContext) -> None:
        super().__init__(settings, context)
        self._settings = settings
        self._state_values = {
            **_STATE_VALUES,
            settings.on_payload.lower(): DeviceState.ON,
            settings.off_payload.lower(): DeviceState.OFF,
        }
        query = settings.query_payload.strip().lower()
        if settings.query_topic == settings.command_topic and query in {*self._state_values, "2", "toggle"}:
            raise SettingError("queryPayload would switch the plug, because queryTopic is commandTopic. Change one")
        zigbee = _ZIGBEE_QUERY_TOPIC.fullmatch(settings.query_topic or "")
        self._zigbee_topic = zigbee[1] if zigbee else None
        """The topic on which Zigbee2MQTT accepts a query for any field, or None for other plugs."""
        self._power_topic = settings.power_topic or settings.state_topic
        topics = dict.fromkeys(filter(None, (settings.state_topic, self._power_topic, settings.availability_topic)))
        self._client = BrokerClient(settings, context, list(topics), self._on_message)
        self._has_sent_command = False
        # `_on_message` changes the following attributes from another thread.
        self._state = DeviceState.UNKNOWN
        self._state_at = -math.inf
        self._state_count = 0
        self._has_other_messages = False
        """Whether a message on the state topic had no state."""
        self._power: _PowerReport | None = None
        self._power_count = 0
        self._previous_power: list[str | None] = []
        """The power field of the previous message on this connection. Empty before the first message."""
        self._is_offline = False
        self._last_seen: str | None = None

    @override
    def read(self) -> DeviceState:
        """Return the relay state that the plug publishes."""
        self._connect()
        if topic := self._settings.query_topic:
            # The first message may be Zigbee2MQTT's optimistic echo of a command, or a repeat of its cache.
            for _ in range(2 if self._zigbee_topic else 1):
                self._query_state(topic)
        elif not self._client.wait_for(self._has_recent_state, _RESPONSE_TIMEOUT):
            if self._has_sent_command or self._is_offline or not self._client.is_connected:
                raise self._no_state_error()
            return DeviceState.NOT_REPORTED  # Many plugs publish nothing until they are switched.
        return self._state

    @override
    def watts(self) -> PowerDraw | None:
        """Return the last power draw that the plug published, after a query if there is a query topic."""
        self._connect()
        if self._answers_power_queries and self._query_power(_RESPONSE_TIMEOUT):
            watts = self._power.watts if self._power else None
            return None if watts is None else PowerDraw(watts, report_id=self._last_seen)
        if topic := self._settings.query_topic:
            self._query_state(topic)
        if self._power is None and not self._zigbee_topic:
            if self._settings.query_topic and self._power_topic == self._settings.state_topic:
                raise NoMeterError(
                    f'the message on {self._power_topic} has no number in "{self._settings.power_field}"'
                )
            self._client.wait_for(lambda: self._power is not None, _RESPONSE_TIMEOUT)
        report = self._power
        if report is None or report.watts is None or self._is_offline:
            return None
        return PowerDraw(report.watts, self.context.clock.monotonic() - report.received_at, str(report.received_at))

    @override
    def power_on(self) -> None:
        """Publish the on payload."""
        self._publish_command(self._settings.on_payload)

    @override
    def power_off(self) -> None:
        """Publish the off payload."""
        self._publish_command(self._settings.off_payload)

    @override
    def check(self, state: DeviceState) -> str:
        """Describe the state, and warn of a meter whose cached values the driver cannot trust."""
        self._connect()
        if self._settings.idle_below_watts is None or not self._zigbee_topic or self._answers_power_queries:
            return super().check(state)
        return (
            f"{super().check(state)}. Zigbee2MQTT cannot read this plug's meter on request, so idleBelowWatts needs "
            f'"{self._settings.power_field}" in the plug\'s filtered_cache, and regular reports'
        )

    @override
    def close(self) -> None:
        """Disconnect from the broker."""
        self._client.close()

    def _connect(self) -> None:
        if not self._client.is_connected:
            self._client.close()
            self._state_at, self._power, self._previous_power = -math.inf, None, []  # Messages may have been missed.
            self._client.connect()

    def _has_recent_state(self) -> bool:
        return self.context.clock.monotonic() - self._state_at <= _MAX_MESSAGE_AGE and not self._is_offline

    def _publish_command(self, payload: str) -> None:
        self._connect()
        if self._is_offline:
            raise self._no_state_error()
        self._state_at = -math.inf  # A state from before the command cannot confirm it.
        self._has_sent_command = True
        self._client.publish(self._settings.command_topic, payload)

    def _query(self, topic: str, payload: str, is_answered: Callable[[], bool], seconds: float) -> bool:
        try:
            self._client.publish(topic, payload)
        except UnconfirmedError as error:
            raise ConnectError(str(error)) from error  # A query changes nothing.
        return self._client.wait_for(lambda: is_answered() and not self._is_offline, seconds)

    def _query_state(self, topic: str) -> None:
        """Repeat the query until the plug publishes its state."""
        count, deadline = self._state_count, time.monotonic() + self.context.query_timeout()
        while not self._query(
            topic,
            self._settings.query_payload,
            lambda: self._state_count > count,
            min(_RESPONSE_TIMEOUT, deadline - time.monotonic()),
        ):
            if self._has_other_messages and not self._state_count:
                raise SettingError(
                    f'the message on {self._settings.state_topic} has no field "{self._settings.state_field}". Check '
                    "stateField"
                )
            if self._is_offline or not self._client.is_connected or time.monotonic() >= deadline:
                raise self._no_state_error()

    def _query_power(self, seconds: float) -> bool:
        """Ask Zigbee2MQTT for only the power, so that a reply proves that it has read the meter."""
        count, payload = self._power_count, json.dumps({self._settings.power_field: ""})
        return self._query(self._zigbee_topic or "", payload, lambda: self._power_count > count, seconds)

    @cached_property
    def _answers_power_queries(self) -> bool:
        """Whether Zigbee2MQTT can read this plug's meter. A single reply could be an unrelated message."""
        deadline = time.monotonic() + _POWER_QUERY_TEST_TIMEOUT
        return self._zigbee_topic is not None and all(
            self._query_power(deadline - time.monotonic()) for _ in range(_POWER_QUERY_TEST_COUNT)
        )

    def _no_state_error(self) -> ConnectError:
        if not self._client.is_connected:
            return ConnectError("the connection to the broker was lost. Check the broker")
        if self._is_offline:
            return ConnectError(f"the plug is offline according to {self._settings.availability_topic}. Check the plug")
        if _is_outdated(self._last_seen):
            return ConnectError("last_seen in the plug's message is too old. Check the plug and the server's clock")
        fix = "Check the plug, stateTopic and queryTopic" if self._settings.query_topic else "Set queryTopic"
        return ConnectError(
            f"the plug published nothing on {self._settings.state_topic}. {fix}, and allow the user to read the topic"
        )

    def _on_message(self, topic: str, payload: bytes, is_retained: bool) -> None:  # noqa: FBT001 - a callback
        settings = self._settings
        if topic == settings.availability_topic:
            value = _payload_field(payload, "state") or _payload_field(payload, "") or ""
            self._is_offline = value.lower() in _OFFLINE_VALUES
            return
        if is_retained:
            return
        self._last_seen = _payload_field(payload, "last_seen")
        if _is_outdated(self._last_seen):
            return
        state = _payload_field(payload, settings.state_field) if topic == settings.state_topic else None
        if state is not None:
            self._state = self._state_values.get(state.lower(), DeviceState.UNKNOWN)
            self._state_at = self.context.clock.monotonic()
            self._state_count += 1
        elif topic == settings.state_topic:
            self._has_other_messages = True
        if topic == self._power_topic and (settings.power_field or state is None):
            may_be_cached = self._zigbee_topic is not None or (state is not None and not settings.query_topic)
            self._record_power(_payload_field(payload, settings.power_field), may_be_cached=may_be_cached)

    def _record_power(self, value: str | None, *, may_be_cached: bool) -> None:
        """Keep a power value. If it may come from a cache, it is a new report only if the previous message differed."""
        previous, self._previous_power = self._previous_power, [value]
        if value is None:
            return
        if not may_be_cached or (previous and previous != [value]):
            self._power = _PowerReport(parse_number(value), self.context.clock.monotonic())
        elif not previous:
            self._power = _PowerReport(parse_number(value), -math.inf)
        self._power_count += 1


def _payload_field(payload: bytes, path: str) -> str | None:
    """Return the JSON value at a dotted path, or None if there is none. An empty path returns the whole payload."""
    if not path:
        return payload.decode("utf-8", "replace").strip()
    return json_text(decode_json(payload), *path.split(".")) or None


def _is_outdated(last_seen: str | None) -> bool:
    """Return whether the text is a time in ISO 8601 or in milliseconds since 1970, and too long ago."""
    if (milliseconds := parse_number(last_seen)) is not None:
        return time.time() - milliseconds / 1000 > _MAX_MESSAGE_AGE
    try:
        return time.time() - datetime.fromisoformat(last_seen or "").timestamp() > _MAX_MESSAGE_AGE
    except ValueError, OverflowError:
        return False
