"""The sample slots of the examples, which `init` replaces with the user's machines."""

import json
import re
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.cli.init.machine import probe_host

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.core import CoreNode
    from homelab_api.meta import JsonObject

_DOCUMENTATION_ADDRESS: Final = re.compile(r"\b192\.0\.2\.\d+")
"""No real machine has such an address. See https://www.rfc-editor.org/rfc/rfc5737."""
_MACHINE_FIELDS: Final = frozenset(
    {"kubernetesNodeName", "probe", "power", "activityCheck", "watts", "nodeCapacity", "wakeOnConnection"}
)


def is_sample(slot: Node, nodes: Iterable[CoreNode]) -> bool:
    """Return whether the slot's power settings have an address for documentation, in a cluster that uses none."""
    power = json.dumps(slot.spec.power.to_json() if slot.spec.power else None)
    is_range_in_use = any(_DOCUMENTATION_ADDRESS.match(node.internal_ip) for node in nodes)
    return bool(_DOCUMENTATION_ADDRESS.search(power)) and not is_range_in_use


def use_case_settings(sample: JsonObject, body: JsonObject) -> dict[tuple[str, ...], object]:
    """Return the fields that a slot's manifest lacks and takes over from the sample, such as `killIfCommands`."""
    spec = {name: value for name, value in sample["spec"].items() if name not in _MACHINE_FIELDS}
    probe = sample["spec"].get("probe", {})
    probe = {
        "readiness": probe.get("readiness"),
        "aliases": [alias for alias in probe.get("aliases", ()) if not alias.endswith(".example.com")],
    }
    if old_host := probe_host(Node.from_json(sample)):
        probe = json.loads(json.dumps(probe).replace(f'"{old_host}"', f'"{probe_host(Node.from_json(body))}"'))
    sections = {
        ("metadata", "labels"): (sample["metadata"].get("labels", {}), body["metadata"].get("labels", {})),
        ("metadata", "annotations"): (
            sample["metadata"].get("annotations", {}),
            body["metadata"].get("annotations", {}),
        ),
        ("spec",): (spec, body["spec"]),
        ("spec", "probe"): (probe, body["spec"].get("probe", {})),
    }
    return {
        (*path, name): value
        for path, (offered, present) in sections.items()
        for name, value in offered.items()
        if value and name not in present
    }
