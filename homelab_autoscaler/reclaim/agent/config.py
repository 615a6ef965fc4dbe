"""The agent's configuration: parsing `reclaim.toml` and watching the ConfigMap that contains it.

The manager writes one ConfigMap per node. The file format is that of https://github.com/finos/5-spot.
"""

import logging
import re
import tomllib
from dataclasses import dataclass, replace
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Final

from homelab_autoscaler.minimal_client import RequestError
from homelab_autoscaler.reclaim.config_map import CONFIG_KEY, POLL_INTERVAL_MS, config_map_name

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.minimal_client import MinimalClient
    from homelab_autoscaler.reclaim.agent.procfs import Process

_MIN_POLL_INTERVAL_MS: Final = 20
"""Minimum poll interval in milliseconds. Faster polling would take too much CPU from the machine's owner."""
_MAX_POLL_INTERVAL_MS: Final = 60_000
_MAX_QUOTED_LENGTH: Final = 200
_KEY_PART: Final = r"""(?:"(?:[^"\\\n]|\\.)*+"|'[^'\n]*+'|[\w-]++)"""
_LONG_DOTTED_KEY: Final = re.compile(rf"(?:^|[{{,])[ \t\[]*+(?:{_KEY_PART}[ \t]*+\.[ \t]*+){{130}}", re.MULTILINE)
"""The TOML parser needs quadratic memory for a key such as `a.a.a`. A long one would exceed the pod's limit.

A pattern of 256 bytes has too few dots to be mistaken for such a key.
"""


class AgentConfigError(ValueError):
    """The configuration is invalid. The message says where and why."""


@dataclass(frozen=True, slots=True)
class AgentConfig:
    """The process patterns that trigger a reclaim.

    Attributes:
        commands: Exact process names.
        arguments: Substrings of command lines.
        poll_interval: Seconds between scans of the process list, if the kernel does not report process starts.
    """

    commands: tuple[bytes, ...] = ()
    arguments: tuple[bytes, ...] = ()
    poll_interval: float = POLL_INTERVAL_MS / 1000

    @property
    def is_empty(self) -> bool:
        """Whether there are no patterns."""
        return not self.commands and not self.arguments

    def match(self, process: Process) -> str | None:
        """Return the first pattern that matches the process, or None. Names are checked before command lines."""
        if process.comm in self.commands:
            return process.comm.decode(errors="replace")
        for pattern in self.arguments:
            if pattern in process.cmdline:
                return pattern.decode(errors="replace")
        return None

    def without_matching(self, cmdline: bytes) -> AgentConfig:
        """Return a copy without the argument patterns that match this command line."""
        return replace(self, arguments=tuple(pattern for pattern in self.arguments if pattern not in cmdline))


def parse_config(text: str) -> AgentConfig:
    """Parse the content of `reclaim.toml`.

    Raises:
        AgentConfigError: The text is malformed. Unknown keys are rejected, because they may be typos.
    """
    if _LONG_DOTTED_KEY.search(text):
        raise AgentConfigError("keys are nested too deeply")
    try:
        values: dict[str, Any] = tomllib.loads(text)
    except RecursionError as error:
        raise AgentConfigError("values are nested too deeply") from error
    except ValueError as error:  # Invalid TOML, or an integer with too many digits.
        raise AgentConfigError(str(error)[-_MAX_QUOTED_LENGTH:]) from error
    commands = _pop_patterns(values, "match_commands")
    arguments = _pop_patterns(values, "match_argv_substrings")
    interval = values.pop("poll_interval_ms", POLL_INTERVAL_MS)
    if type(interval) is not int or not 0 < interval <= _MAX_POLL_INTERVAL_MS:
        # The value is left out, because formatting a huge or deeply nested one can fail too.
        raise AgentConfigError(f"poll_interval_ms must be an integer from 1 to {_MAX_POLL_INTERVAL_MS}")
    if values:
        raise AgentConfigError(f"unknown key {', '.join(sorted(values))[:_MAX_QUOTED_LENGTH]}")
    return AgentConfig(commands, arguments, max(interval, _MIN_POLL_INTERVAL_MS) / 1000)


def _pop_patterns(values: dict[str, Any], key: str) -> tuple[bytes, ...]:
    value = values.pop(key, [])
    if not isinstance(value, list) or not all(isinstance(item, str) and item for item in value):
        raise AgentConfigError(f"{key} must be a list of non-empty strings")
    return tuple(item.encode() for item in value)


_LOG: Final = logging.getLogger("agent.config")


class ConfigStore:
    """Holds the last valid configuration from the agent's ConfigMap.

    Args:
        namespace: The namespace of the agents.
        node: The name of the agent's node.
        on_update: Called after every update, even if the configuration did not change.
    """

    def __init__(self, namespace: str, node: str, on_update: Callable[[AgentConfig], None]) -> None:
        self.name = config_map_name(node)
        self.collection_path = f"/api/v1/namespaces/{namespace}/configmaps"
        self._on_update = on_update
        self._last_valid = AgentConfig()
        self._last_invalid_text = ""

    def update(self, config_map: dict[str, Any] | None) -> AgentConfig:
        """Load the configuration from a ConfigMap and return it.

        A missing ConfigMap or key gives an empty configuration. A malformed one keeps the previous configuration.
        """
        data = (config_map or {}).get("data") or {}
        text = data.get(CONFIG_KEY) or ""
        try:
            self._last_valid = parse_config(text)
            self._last_invalid_text = ""
        except AgentConfigError as error:
            if text != self._last_invalid_text:  # Log each invalid text only once.
                self._last_invalid_text = text
                _LOG.error(
                    "%s in ConfigMap %s is invalid, keeping the previous configuration: %s",
                    CONFIG_KEY,
                    self.name,
                    error,
                )
        self._on_update(self._last_valid)
        return self._last_valid

    def refresh(self, api: MinimalClient) -> AgentConfig:
        """Fetch the ConfigMap from the API server and return the current configuration.

        Raises:
            RequestError: The request failed.
        """
        try:
            return self.update(api.get(f"{self.collection_path}/{self.name}"))
        except RequestError as error:
            if error.status == HTTPStatus.NOT_FOUND:
                return self.update(None)
            raise
