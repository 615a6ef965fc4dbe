"""The name and content of the agent's ConfigMap. The agent imports this module, so it must stay lightweight.

Each `killIfCommands` pattern is matched both as an exact process name and as a substring of the command line. The
prefix `comm:` or `argv:` selects only one of the two. The kernel truncates process names to 15 bytes, so a longer
pattern without a prefix is only matched against the command line.
"""

import json
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.claim.names import truncate_name

if TYPE_CHECKING:
    from collections.abc import Sequence

AGENT_LABELS: Final = {"app.kubernetes.io/name": "homelab-autoscaler", "app.kubernetes.io/component": "reclaim-agent"}
"""The labels on all of the agent's objects."""
CONFIG_MAP_PREFIX: Final = "reclaim-agent-"
CONFIG_KEY: Final = "reclaim.toml"
"""The only key in the ConfigMap."""
POLL_INTERVAL_MS: Final = 250
"""Default interval between process scans when kernel events are not available."""
MAX_COMM_BYTES: Final = 15
"""The kernel truncates a process name (`/proc/<pid>/comm`) to this many bytes."""
COMM_PREFIX: Final = "comm:"
ARGV_PREFIX: Final = "argv:"


def split_patterns(patterns: Sequence[str]) -> tuple[list[str], list[str]]:
    """Split patterns into process names and command-line substrings, in order and without duplicates."""
    process_names: list[str] = []
    substrings: list[str] = []
    for pattern in patterns:
        if pattern.startswith(COMM_PREFIX):
            process_names.append(pattern.removeprefix(COMM_PREFIX))
        elif pattern.startswith(ARGV_PREFIX):
            substrings.append(pattern.removeprefix(ARGV_PREFIX))
        else:
            substrings.append(pattern)
            if len(pattern.encode()) <= MAX_COMM_BYTES:
                process_names.append(pattern)
    return list(dict.fromkeys(process_names)), list(dict.fromkeys(substrings))


def render_config(patterns: Sequence[str]) -> str:
    """Return the content of `reclaim.toml` for the patterns."""
    process_names, substrings = split_patterns(patterns)
    return (
        "# Written by homelab-autoscaler from killIfCommands. Do not edit.\n"
        f"match_commands = {_toml_array(process_names)}\n"
        f"match_argv_substrings = {_toml_array(substrings)}\n"
        f"poll_interval_ms = {POLL_INTERVAL_MS}\n"
    )


def _toml_array(texts: list[str]) -> str:
    """Format a TOML array. TOML strings use JSON's escapes, except that DEL must be escaped too."""
    return json.dumps(texts, ensure_ascii=False).replace("\x7f", "\\u007f")


_MAX_NAME_LENGTH: Final = 253


def config_map_name(node: str) -> str:
    """Return `reclaim-agent-<node>`, shortened to the maximum length of an object name."""
    # `uid` only provides the suffix that keeps shortened names distinct, and the node's name is unique too.
    return truncate_name(f"{CONFIG_MAP_PREFIX}{node}", uid=node, limit=_MAX_NAME_LENGTH)
