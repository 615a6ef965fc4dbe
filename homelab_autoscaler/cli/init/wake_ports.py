"""Works out which ports wake a standalone machine. See docs/guides/wake-on-connection.md."""

import re
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1.connections import MAX_PORTS
from homelab_autoscaler.cli.errors import UsageError

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from homelab_autoscaler.cli.init.answers import Terminal

COMMON_PORTS: Final = {
    22: "SSH",
    80: "HTTP",
    443: "HTTPS",
    445: "SMB",
    2049: "NFS",
    2283: "Immich",
    3389: "RDP",
    5001: "DSM",
    8006: "Proxmox",
    8096: "Jellyfin",
    11434: "Ollama",
    32400: "Plex",
    47989: "Sunshine",
}
_PORT_BY_NAME: Final = {name.lower(): port for port, name in COMMON_PORTS.items()}
_YES: Final = frozenset({"y", "yes"})
_NONE: Final = frozenset({"n", "no", "none"})
_FIX: Final = "Use numbers from 1 to 65535, such as 445,8096, or none"
_CONNECT_TIMEOUT: Final = 2.0


def parse_ports(text: str, offered: Collection[int] = ()) -> tuple[int, ...]:
    """Return the sorted ports in a list of numbers, ranges and names of services. "yes" stands for `offered`.

    Raises:
        UsageError: An entry is not a port, or there are too many.
    """
    with_ranges = re.sub(r"(?<=\d)\s*(?:[-\u2013]|to)\s*(?=\d)", "-", text.lower().strip().rstrip("."))
    words = [word for word in re.findall(r"""[^\s,;&+()\[\]"']+""", with_ranges) if word != "and"]
    if len(words) == 1 and words[0] in _NONE:
        return ()
    ports = {port for word in words for port in (offered if offered and word in _YES else _ports_in(word))}
    if not ports:
        raise UsageError(f'"{text}" has no port. {_FIX}.')
    if len(ports) > MAX_PORTS:
        raise UsageError(f'"{text}" has {len(ports)} ports. List at most {MAX_PORTS}, which clients connect to first.')
    return tuple(sorted(ports))


def _ports_in(word: str) -> Iterable[int]:
    if word in _PORT_BY_NAME:
        return [_PORT_BY_NAME[word]]
    if word.endswith("/udp"):
        raise UsageError(f'"{word}" cannot wake a machine. List only TCP ports.')
    match = re.fullmatch(r"([0-9]{1,5})(?:-([0-9]{1,5}))?(?:/tcp)?", word)
    ends = sorted(int(end) for end in match.groups() if end) if match else []
    if not ends or ends[0] < 1 or ends[-1] > 65535:
        raise UsageError(f'"{word}" is not a port. {_FIX}.')
    return range(ends[0], ends[-1] + 1)


def parse_wake_ports_flag(values: Collection[str]) -> tuple[int, ...] | None:
    """Return the ports of each `--wake-ports`, or None without the flag. Raises UsageError."""
    try:
        return parse_ports(",".join(values)) if values else None
    except UsageError as error:
        raise UsageError(f"--wake-ports: {error}") from error


def format_ports(ports: Iterable[int]) -> str:
    """Return the ports as a value of `--wake-ports`."""
    return ",".join(map(str, ports)) or "none"


def find_open_ports(address: str, ports: Collection[int] = COMMON_PORTS.keys()) -> set[int]:
    """Return the ports on which an IP address accepts a connection from this computer. Nothing is sent."""

    def is_open(port: int) -> bool:
        with suppress(OSError), socket.create_connection((address, port), _CONNECT_TIMEOUT):
            return True
        return False

    with ThreadPoolExecutor(len(ports)) as threads:
        return {port for port, found in zip(ports, threads.map(is_open, ports), strict=True) if found}


def ask_ports(
    terminal: Terminal, name: str, open_ports: Collection[int], suggested: Collection[int]
) -> tuple[int, ...]:
    """Return the ports that the user chooses. The default has the open ones, and those that the file suggests."""
    closed = sorted({*suggested} - {*open_ports})
    offered = sorted([*sorted(open_ports), *closed][:MAX_PORTS])
    terminal.print(f"  A connection can wake {name}. Open ports: {_describe(open_ports) or 'none found'}.")
    if closed:
        terminal.print(f"  The file also suggests {_describe(closed)}.")
    question = f"  Which ports should wake {name}? (Enter to accept, other ports, or none)"
    return terminal.ask_until_valid(question, partial(parse_ports, offered=offered), format_ports(offered))


def _describe(ports: Iterable[int]) -> str:
    return ", ".join(f"{port} ({COMMON_PORTS[port]})" if port in COMMON_PORTS else str(port) for port in sorted(ports))
