"""PowerOrder: what the manager tells a Job that runs drivers, and where the Job finds what it needs."""

from __future__ import annotations

import json
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import JsonObject

ENV_ORDER: Final = "HOMELAB_POWER_ORDER"
"""The order as JSON. It comes from an annotation of the pod, whose text no kubelet expands."""
ENV_RELEASED: Final = "HOMELAB_POWER_RELEASED"
"""The token of the release, from the pod's annotation. Without it nothing is sent."""
ENV_SECRETS: Final = "HOMELAB_POWER_SECRETS"
"""Directories, one for each Secret and called like it, with colons between them."""
ENV_MESSAGE: Final = "HOMELAB_POWER_MESSAGE"
"""File for the one line that says how it ended: the container's termination message."""
CONTAINER: Final = "power"
"""Name of the container that switches the machine."""
COMMAND: Final = ("homelab-autoscaler", "power", "run")
"""What it runs."""
ASK_COMMAND: Final = ("homelab-autoscaler", "power", "probe")
"""What it runs in a Job that only asks."""
SENT_NOTHING: Final = frozenset({10, 11, 12, 13, 15})
"""Exit codes (`driver.Exit`) that say that no command reached a device."""
NOBODY_THERE: Final = 15
"""The one of them that says that nobody answered, from the first try to the last."""
SECRETS_PATH: Final = "/var/run/homelab/secrets"
MESSAGE_PATH: Final = "/dev/termination-log"
_ADDRESSES: Final = ("address", "host", "node")
"""Fields of drivers that say where their device is."""
_SECRET: Final = "ecretName"  # noqa: S105 - how fields are called


class Way(StrEnum):
    """What the machine is asked for."""

    ON = "on"
    OFF = "off"
    ASK = "ask"
    """Nothing: its device is asked whether it is on."""


@dataclass(frozen=True, slots=True)
class Step:
    """One device.

    Attributes:
        driver: its field in the slot, like `redfish`.
        settings: what the slot says there.
        then_wait: seconds before the next step.
    """

    driver: str
    settings: JsonObject
    then_wait: int = 0

    @property
    def address(self) -> str:
        """Where the device answers; "" for one that is not asked at an address of its own."""
        said = (self.settings.get(field) for field in _ADDRESSES)
        return next((value for value in said if isinstance(value, str) and value), "")

    def secrets(self) -> Iterator[tuple[str, str]]:
        """(field, name) of each Secret that the driver reads."""
        for field, value in self.settings.items():
            if field.endswith(_SECRET) and isinstance(value, str) and value:
                yield field, value


@dataclass(frozen=True, slots=True)
class PowerOrder:
    """What one Job has to do.

    Attributes:
        way: on or off.
        steps: devices in their order; the last one proves the end.
        timeout: seconds from the Job's start until it is ended.
    """

    way: Way
    steps: tuple[Step, ...]
    timeout: int

    def text(self) -> str:
        """As JSON on one line; equal orders give equal text."""
        steps = [{"driver": step.driver, "settings": step.settings, "thenWait": step.then_wait} for step in self.steps]
        return json.dumps({"way": self.way, "steps": steps, "timeout": self.timeout}, sort_keys=True)

    @classmethod
    def read(cls, text: str) -> PowerOrder:
        """The order of a text.

        Raises:
            ValueError: it is none.
        """
        try:
            found: JsonObject = json.loads(text)
            steps = tuple(Step(step["driver"], step["settings"], int(step["thenWait"])) for step in found["steps"])
            return cls(Way(found["way"]), steps, int(found["timeout"]))
        except (KeyError, TypeError, AttributeError, OverflowError, RecursionError) as error:
            raise ValueError(f"no power order: {error!r} in {text[:200]!r}") from error
