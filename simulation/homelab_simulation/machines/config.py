"""Parses and validates machine definitions from JSON or a YAML file."""

from typing import TYPE_CHECKING, Any, Final

import yaml

from homelab_simulation.machines.spec import Behaviour, MachineSpec
from kube_sandbox.apimachinery.quantity import parse_quantity
from kube_sandbox.kubelet.node_agent import NodeSpec

if TYPE_CHECKING:
    from pathlib import Path

    from homelab_api.meta import JsonObject

_FIELDS: Final = (
    "name",
    "nodeName",
    "address",
    "initiallyOn",
    "labels",
    "annotations",
    "taints",
    "providerID",
    "systemUUID",
    "machineID",
    "capacity",
    "behaviour",
)


def machine_from_json(entry: object, location: str) -> MachineSpec:
    """Parse one machine definition.

    Only `name` is required. The optional fields are `nodeName`, `address`, `initiallyOn`, `labels`, `annotations`,
    `taints`, `providerID`, `systemUUID`, `machineID`, `capacity` (quantities by resource name) and `behaviour` (fields
    of `Behaviour`, with times in seconds).

    Args:
        entry: The definition.
        location: The prefix for error messages, for example `machines[0]`.

    Raises:
        ValueError: A field is unknown or invalid.
    """
    if not isinstance(entry, dict):
        raise ValueError(f"{location}: must be a mapping")  # noqa: TRY004 - all invalid input raises ValueError
    unknown = set(entry) - set(_FIELDS)
    if unknown:
        raise ValueError(f"{location}.{min(unknown, key=str)}: unknown field. Valid fields: {', '.join(_FIELDS)}")
    name = entry.get("name")
    if not isinstance(name, str) or not name:
        raise ValueError(f"{location}.name: every machine needs a name")
    capacity = _string_map(entry, "capacity", location)
    for resource, text in capacity.items():
        try:
            parse_quantity(text)
        except ValueError as error:
            raise ValueError(f"{location}.capacity.{resource}: {error}") from None
    taints = entry.get("taints") or []
    if not isinstance(taints, list) or not all(isinstance(item, dict) and item.get("key") for item in taints):
        raise ValueError(f"{location}.taints: must be a list of taints with key and effect")
    # Without a capacity, NodeSpec uses its default. 110 is the kubelet's default pod limit.
    capacity_argument: JsonObject = {"capacity": {"pods": "110", **capacity}} if capacity else {}
    node = NodeSpec(
        str(entry.get("nodeName") or name),
        labels=_string_map(entry, "labels", location),
        annotations=_string_map(entry, "annotations", location),
        taints=tuple(taints),
        provider_id=str(entry.get("providerID") or ""),
        address=str(entry.get("address") or "127.0.0.1"),
        system_uuid=str(entry.get("systemUUID") or ""),
        machine_id=str(entry.get("machineID") or ""),
        **capacity_argument,
    )
    try:
        behaviour = Behaviour().with_changes(entry.get("behaviour") or {})
    except ValueError as error:
        raise ValueError(f"{location}.behaviour: {error}") from None
    return MachineSpec(name, node, behaviour, initially_on=bool(entry.get("initiallyOn")))


def _string_map(entry: JsonObject, field: str, location: str) -> dict[str, str]:
    mapping: Any = entry.get(field) or {}
    if not isinstance(mapping, dict):
        raise ValueError(f"{location}.{field}: must be a mapping")  # noqa: TRY004 - all invalid input raises ValueError
    return {str(key): str(value) for key, value in mapping.items()}


def machines_from_file(path: Path) -> tuple[MachineSpec, ...]:
    """Read machines from a YAML file that holds a list, either at the top level or under `machines`.

    Raises:
        ValueError: The file is unreadable or invalid.
    """
    try:
        document: Any = yaml.safe_load(path.read_text(encoding="utf-8"))
    except OSError as error:
        raise ValueError(f"{path}: {error.strerror or error}") from None
    except yaml.YAMLError as error:
        raise ValueError(f"{path}: not YAML: {error}") from None
    entries = document.get("machines") if isinstance(document, dict) else document
    if not isinstance(entries, list):
        raise ValueError(f"{path}: must contain a list of machines")  # noqa: TRY004 - all invalid input raises ValueError
    return tuple(machine_from_json(entry, f"{path}: machines[{index}]") for index, entry in enumerate(entries))
