"""Series of machines, read from the caches at the scrape: nothing is kept for a slot."""

from __future__ import annotations

from typing import TYPE_CHECKING

from prometheus_client.core import GaugeMetricFamily
from prometheus_client.registry import Collector

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from prometheus_client import Metric

    from homelab_api.v2alpha1 import Node


class FleetCollector(Collector):
    """Says what holds of each slot."""

    def __init__(self, slots: Callable[[], Iterable[Node]]) -> None:
        self._slots = slots

    def collect(self) -> Iterator[Metric]:
        """One scrape."""
        family = GaugeMetricFamily(
            "homelab_autoscaler_slot_condition",
            "1 for each condition that holds of a slot",
            labels=("group", "slot", "condition"),
        )
        for slot in self._slots():
            for held in slot.status.conditions:
                if held.status == "True":
                    family.add_metric((slot.group, slot.name, held.type), 1)
        yield family
