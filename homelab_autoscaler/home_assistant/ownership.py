"""Checks before each connection that no other installation uses the bridge's topics.

The retained owner topic identifies another cluster even while its bridge is down. A copy from an etcd snapshot has the
same UIDs, so it is detected only while the other bridge runs.
"""

from typing import TYPE_CHECKING, Final

from homelab_autoscaler.home_assistant.broker import BrokerError, Connection
from homelab_autoscaler.home_assistant.discovery import ONLINE

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.home_assistant.broker import Broker
    from homelab_autoscaler.home_assistant.discovery import Topics
    from homelab_autoscaler.runtime import Clock, StopSignal

REPLY_TIMEOUT: Final = 30.0
"""Seconds. This is longer than a command can keep the other bridge busy."""
_POLL_INTERVAL: Final = 0.05
_RENAME: Final = "Set the Helm value homeAssistant.clusterName (the flag --cluster-name) to another name"


class TopicsInUseError(Exception):
    """Another installation uses the topics. The message tells the user what to change."""


def check_ownership(broker: Broker, topics: Topics, clock: Clock, stop: StopSignal) -> tuple[bytes, bytes]:
    """Return if the bridge may use the topics, or if `stop` is set. This does not disturb another bridge.

    Returns:
        The retained owner and format. Each is empty if the broker has none.

    Raises:
        TopicsInUseError: The topics belong to another cluster, or another bridge is running.
        BrokerError: The connection has failed.
    """
    latest: dict[str, bytes] = {}
    probe = Connection(topics, clock, lambda topic, data, _: latest.update({topic: data}), lambda: None, is_probe=True)

    def wait_until(condition: Callable[[], bool]) -> bool:
        deadline = clock.monotonic() + REPLY_TIMEOUT
        while not condition() and not clock.sleep(_POLL_INTERVAL, stop):
            probe.raise_if_failed()
            if clock.monotonic() > deadline:
                return False
        return True

    with probe.open(broker):
        if not wait_until(lambda: probe.is_subscribed):
            raise BrokerError("the broker has not confirmed a subscription. Check the broker's log")
        if latest.get(topics.owner, b"") not in {b"", topics.cluster_uid.encode()}:
            raise TopicsInUseError(
                f'the topics of "{topics.cluster}" belong to another cluster. {_RENAME}. If this cluster replaces '
                f"the other one, run `mosquitto_pub -r -n -t {topics.owner}` instead, and restart this bridge"
            )
        # After a crash of the bridge's node or of the broker, the stored availability is outdated.
        if latest.pop(topics.availability, b"") == ONLINE.encode():
            probe.request_availability()
            wait_until(lambda: topics.availability in latest)
        if latest.get(topics.availability) == ONLINE.encode():
            raise TopicsInUseError(
                f'the topics of "{topics.cluster}" belong to a running bridge, probably in another cluster. {_RENAME}, '
                "or stop the other bridge and restart this one"
            )
    return latest.get(topics.owner, b""), latest.get(topics.format, b"")
