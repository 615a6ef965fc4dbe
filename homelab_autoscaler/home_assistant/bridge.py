"""Keeps the broker's retained messages equal to the cluster's state, and passes commands to the `CommandRunner`."""

import json
import random
import threading
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Final

import structlog

from homelab_api.conditions import sanitize_message
from homelab_api.meta import format_time
from homelab_autoscaler.formats.from_1.mqtt_topics import may_have_old_entities, with_old_entities
from homelab_autoscaler.formats.version import FORMAT
from homelab_autoscaler.home_assistant.broker import BrokerError, Connection
from homelab_autoscaler.home_assistant.commands import Command, reject_action_on_all_switches
from homelab_autoscaler.home_assistant.discovery import OFFLINE, ONLINE, device_config, device_messages
from homelab_autoscaler.home_assistant.ownership import TopicsInUseError, check_ownership
from homelab_autoscaler.runtime import ApiError
from homelab_autoscaler.runtime.cache.backoff import Backoff, BackoffOptions
from homelab_autoscaler.runtime.deadline import time_limit
from homelab_autoscaler.views.operator import OperatorReading, OperatorStatus, read_operator
from homelab_autoscaler.views.snapshot import snapshot_from_cache

if TYPE_CHECKING:
    from homelab_autoscaler.home_assistant.broker import Broker
    from homelab_autoscaler.home_assistant.commands import CommandRunner
    from homelab_autoscaler.home_assistant.devices import Control, DeviceReader, HomeAssistantDevice
    from homelab_autoscaler.home_assistant.discovery import Topics
    from homelab_autoscaler.runtime import Cache, StopSignal

MIN_INTERVAL: Final = 0.5
"""Seconds between two updates. Commands are collected for as long, so each control runs at most one per second."""
MAX_INTERVAL: Final = 5.0
"""Seconds after which the caches are read without a change, because energy totals and freezes depend on the time."""
STALE_AFTER: Final = 10.0
"""Seconds for which a watch may fail before the devices become unavailable. Brief failures are normal."""
MAX_STORED_TOPICS_LENGTH: Final = 500_000
"""How many characters of stored topics one connection cleans up. A client can store more than fit in memory."""
_LEASE_INTERVAL: Final = 15.0
"""Seconds between two reads of the operator's Lease. It is also read before commands run."""
_LEASE_RETRY_INTERVAL: Final = 2.0
"""The same while the operator is not known to run."""
_LIVENESS_TIMEOUT: Final = 300.0
_RECONNECT_BACKOFF: Final = BackoffOptions(base=0.5, cap=15.0)
_log = structlog.get_logger(__name__)


@dataclass(slots=True)
class _Inbox:
    """What the thread of paho, the MQTT library, has received since the last update. A flood cannot make it grow.

    Attributes:
        commands: The latest command on each topic, in the order of arrival.
        outdated_topics: The topics to publish again, or to delete if their device does not exist.
        has_home_assistant_started: Home Assistant has announced its start.
        unknown_topic: The topic of the latest command for a control that does not exist, or "".
        are_commands_due: The commands have waited for one update, so that those of one action are handled together.
    """

    commands: dict[str, Command] = field(default_factory=dict)
    outdated_topics: set[str] = field(default_factory=set)
    has_home_assistant_started: bool = False
    unknown_topic: str = ""
    are_commands_due: bool = False


class Bridge:
    """Runs the bridge. It keeps no state that matters after a restart.

    Args:
        cache: Informers for `WATCHED_KINDS`. They must be synced before `run`, or existing devices would be removed.
        broker: The MQTT broker.
        topics: The cluster's topics.
        reader: Builds the devices.
        runner: Executes commands.
    """

    def __init__(
        self, cache: Cache, broker: Broker, topics: Topics, reader: DeviceReader, runner: CommandRunner
    ) -> None:
        self._cache = cache
        self._broker = broker
        self._topics = topics
        self._reader = reader
        self._runner = runner
        self._clock = runner.actor.clock
        self._changed = threading.Condition()  # Guards the next four fields.
        self._has_work = False
        self._inbox = _Inbox()
        self._controls: dict[str, tuple[HomeAssistantDevice, Control]] = {}
        """The device and the control of each command topic."""
        self._stored_topics_length = 0
        self._published: dict[str, str | None] = {}
        """The payload that the broker retains on each topic, or None if it must be published again."""
        self._last_commands: dict[str, dict[str, str]] = {}
        self._stale_since: float | None = None
        self._conflict = ""
        self._has_old_entities = False
        self._operator = OperatorReading(OperatorStatus.NO_ANSWER)
        self._has_lease_read_failed = False
        self._active_at = self._lease_due_at = self._clock.monotonic()
        for informer in cache.informers():
            informer.add_handler(lambda _: self._wake(), name="home-assistant", direct=True)

    def check_ready(self) -> None:
        """Raise an error unless the devices are available in Home Assistant."""
        if self._published.get(self._topics.availability) != ONLINE:
            raise RuntimeError(self._conflict or "the broker or the API server is not connected")

    def check_live(self) -> None:
        """Raise an error if the main loop is stuck. The broker would not notice, because paho's thread still runs."""
        if not self._conflict and self._clock.monotonic() - self._active_at > _LIVENESS_TIMEOUT:
            raise RuntimeError("the main loop is stuck")

    def run(self, stop: StopSignal) -> None:
        """Connect to the broker, and reconnect after each failure, until `stop` is set."""
        stop.on_set(self._wake)
        backoff = Backoff(self._clock, random.Random(), _RECONNECT_BACKOFF)  # noqa: S311 - only used for jitter
        while not stop.is_set():
            self._active_at = self._clock.monotonic()
            connection = Connection(self._topics, self._clock, self._receive, self._wake)
            try:
                owner, stored_format = check_ownership(self._broker, self._topics, self._clock, stop)
                self._has_old_entities |= may_have_old_entities(owner, stored_format)
                if not stop.is_set():
                    with connection.open(self._broker):
                        self._serve(connection, stop)
            except TopicsInUseError as error:
                self._conflict = str(error)
                _log.error("the bridge has stopped", reason=self._conflict)
                # A retry, or an exit and a restart, would take the topics when the other bridge or the broker restarts.
                stop.wait(None, self._clock)
            except BrokerError as error:
                _log.error("not connected to the MQTT broker", host=self._broker.host, reason=str(error))
            self._published, self._inbox, self._controls, self._stored_topics_length = {}, _Inbox(), {}, 0
            backoff.wait(stop)

    def _serve(self, connection: Connection, stop: StopSignal) -> None:
        while not stop.is_set():
            self._active_at = self._clock.monotonic()
            connection.raise_if_failed()
            if connection.is_subscribed:
                self._update(connection)
                self._clock.sleep(MIN_INTERVAL, stop)
            with self._changed:
                if not self._has_work:
                    self._clock.wait(self._changed, MAX_INTERVAL)
                self._has_work = False

    def _wake(self) -> None:
        with self._changed:
            self._has_work = True
            self._changed.notify()

    def _receive(self, topic: str, payload: bytes, retained: bool) -> None:  # noqa: FBT001 - a callback
        with self._changed:
            inbox = self._inbox
            if topic in self._controls:
                now = self._clock.monotonic()
                command = Command.parse(*self._controls[topic], payload, retained=retained, received_at=now)
                if not command.problem:  # An invalid message does not replace a command.
                    # A short "Wake for" must not replace a longer one that is still waiting.
                    earlier = inbox.commands.pop(topic, command)
                    command = replace(command, duration=max(command.duration, earlier.duration))
                inbox.commands.setdefault(topic, command)
            elif topic.endswith("/set"):
                inbox.unknown_topic = topic
            elif topic == self._topics.home_assistant_status:
                inbox.has_home_assistant_started |= payload == ONLINE.encode() and not retained
            elif retained:  # The broker had stored the message before this connection.
                if self._topics.describes_own_device(topic) and self._stored_topics_length < MAX_STORED_TOPICS_LENGTH:
                    self._stored_topics_length += len(topic)
                    inbox.outdated_topics.add(topic)
            elif topic in self._published and payload.decode(errors="replace") not in {"", self._published.get(topic)}:
                # Another client has overwritten the message. An empty one is left alone: a user has deleted the device.
                inbox.outdated_topics.add(topic)
            self._wake()

    def _update(self, connection: Connection) -> None:
        topics = self._topics
        if self._inbox.are_commands_due or self._clock.monotonic() >= self._lease_due_at:
            self._check_operator()
        snapshot = snapshot_from_cache(self._cache, self._clock.now())
        devices = self._reader.read(snapshot.with_operator(self._operator))
        controls = {
            topics.command(device.id, control): (device, control)
            for device in devices.values()
            for control in device.controls
        }
        with self._changed:
            inbox, self._inbox, self._controls = self._inbox, _Inbox(), controls
            if inbox.commands and not inbox.are_commands_due:
                self._inbox, inbox.commands = _Inbox(inbox.commands, are_commands_due=True), {}
                self._wake()
        if inbox.unknown_topic:
            _log.warning("ignoring a command for an unknown control", topic=sanitize_message(inbox.unknown_topic, 500))
        if inbox.has_home_assistant_started:
            self._published = dict.fromkeys(self._published)
        self._published |= dict.fromkeys(inbox.outdated_topics)
        commands = [command for topic, command in inbox.commands.items() if topic in controls]
        if self._is_stale():
            if commands:
                _log.warning("ignoring commands, because the API server is unreachable", count=len(commands))
            self._publish(connection, {topics.availability: OFFLINE})
            return
        for command in reject_action_on_all_switches(commands):
            result = self._runner.run(command)
            self._last_commands[command.device.id] = {"result": result, "at": format_time(self._clock.now())}
        if inbox.has_home_assistant_started and self._has_old_entities:
            for key, device in devices.items():  # The device's next message removes these entities.
                connection.retain(topics.config(key), json.dumps(with_old_entities(device_config(topics, device))))
            self._has_old_entities = False
        self._publish_devices(connection, devices)

    def _publish_devices(self, connection: Connection, devices: dict[str, HomeAssistantDevice]) -> None:
        self._last_commands = {key: entry for key, entry in self._last_commands.items() if key in devices}
        # The format comes first, because an owner without a format means an earlier version.
        messages = {} if self._has_old_entities else {self._topics.format: str(FORMAT)}
        messages[self._topics.owner] = self._topics.cluster_uid
        for key, device in devices.items():
            messages |= device_messages(self._topics, device, self._last_commands.get(key))
        messages[self._topics.availability] = ONLINE  # Last, so that Home Assistant never shows an old state.
        # Delete a device before its state. Otherwise its entities would fail to parse the empty state.
        for topic in sorted(self._published.keys() - messages.keys(), key=lambda topic: topic.endswith("/state")):
            connection.retain(topic, "")
            del self._published[topic]
        self._publish(connection, messages)

    def _publish(self, connection: Connection, messages: dict[str, str]) -> None:
        for topic, payload in messages.items():
            if self._published.get(topic) != payload:
                connection.retain(topic, payload)
                self._published[topic] = payload
                if topic == self._topics.availability:
                    _log.info("published the availability", availability=payload, cluster=self._topics.cluster)

    def _check_operator(self) -> None:
        """Read the operator's Lease. Brief failures are normal, so the last answer outlives the first one."""
        try:
            with time_limit(self._clock, MAX_INTERVAL):
                answer = read_operator(self._runner.actor.client, self._clock)
        except ApiError:
            answer = OperatorReading(OperatorStatus.NO_ANSWER)
        if answer.status is not OperatorStatus.NO_ANSWER or self._has_lease_read_failed:
            self._operator = answer
        self._has_lease_read_failed = answer.status is OperatorStatus.NO_ANSWER
        interval = _LEASE_INTERVAL if answer.status is OperatorStatus.RUNNING else _LEASE_RETRY_INTERVAL
        self._lease_due_at = self._clock.monotonic() + interval

    def _is_stale(self) -> bool:
        now = self._clock.monotonic()
        if not self._cache.stale():
            self._stale_since = None
        elif self._stale_since is None:
            self._stale_since = now
        return self._stale_since is not None and now - self._stale_since >= STALE_AFTER
