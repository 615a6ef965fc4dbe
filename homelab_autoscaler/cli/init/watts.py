"""Asks for the idle power of a machine, from which the operator estimates energy use and savings."""

import re
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.quantity import parse_quantity, valid_quantities
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.init.answers import by_node

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from homelab_api.core import CoreNode
    from homelab_autoscaler.cli.init.answers import Terminal

_STANDALONE_WATTS: Final = 40
_GPU_RESOURCES: Final = ("nvidia.com/gpu", "amd.com/gpu")


def parse_watts_flags(values: Iterable[str]) -> dict[str, float]:
    """Return the values of `--watts` by node name, where "" means all nodes. Raises UsageError."""
    return by_node("--watts", values, _parse_watts)


def check_watts_names(watts: Iterable[str], machines: Sequence[str]) -> None:
    """Raise UsageError if `--watts` names another machine."""
    if name := min({*watts} - {"", *machines}, default=None):
        raise UsageError(f'--watts: "{name}" is not a selected node. Use one of {", ".join(machines)}.')


def _parse_watts(text: str) -> float:
    match = re.fullmatch(r"([1-9][0-9]{0,4})([.][0-9]{1,2})? ?[wW]?", text)
    if match is None:
        raise UsageError(f'"{text}" is invalid. Use a number of watts from 1 to 99999, such as 45 or 6.5.')
    return float(match[1] + match[2]) if match[2] else int(match[1])


def estimate_watts(node: CoreNode) -> int:
    """Return a rough guess of the idle watts, from the node's CPU architecture, CPU count and graphics card."""
    resources = {name: parse_quantity(amount) for name, amount in valid_quantities(node.status.capacity).items()}
    base, per_cpu = (2, 0.5) if node.metadata.labels.get(names.LABEL_ARCH, "").startswith("arm") else (6, 2)
    # The number of GPUs is ignored, because time slicing multiplies it.
    gpu = 25 if any(map(resources.get, _GPU_RESOURCES)) else 0
    return round(base + per_cpu * float(resources.get("cpu", 4)) + gpu)


def ask_watts(terminal: Terminal, node: CoreNode | None) -> float:
    """Return the user's answer, or the estimate if there is no terminal."""
    estimate = estimate_watts(node) if node else _STANDALONE_WATTS
    if terminal.is_interactive:
        return terminal.ask_until_valid("  Watts when idle, or Enter for a rough estimate", _parse_watts, str(estimate))
    terminal.print(
        f"  Using a rough estimate of {estimate} W when idle. To correct it, edit the slot's spec.watts.idle."
    )
    return estimate
