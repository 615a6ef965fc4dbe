"""The sample slots of the examples, which `init` replaces with the user's machines."""

from __future__ import annotations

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
_MACHINE_FIELDS: Final = frozenset({"kubernetesNodeName", "probe", "power", "activityCheck", "watts", "nodeCapacity"})


def is_sample(slot: Node, nodes: Iterable[CoreNode]) -> bool:
    """Return whether the slot's power devices have an address for documentation, and no node has one."""
    power = json.dumps(slot.spec.power.to_json() if slot.spec.power else None)
    is_range_in_use = any(_DOCUMENTATION_ADDRESS.match(node.internal_ip) for node in nodes)
    return bool(_DOCUMENTATION_ADDRESS.search(power)) and not is_range_in_use


def use_case_settings(sample: JsonObject, slot: Node) -> dict[tuple[str, ...], object]:
    """Return the fields that the slot takes over from the sample, such as `killIfCommands`, by their path."""
    spec, own = sample["spec"], slot.spec.model_dump(by_alias=True, exclude_defaults=True)
    fields: dict[tuple[str, ...], object] = {
        ("spec", name): value for name, value in spec.items() if name not in _MACHINE_FIELDS and name not in own
    }
    if (readiness := spec.get("probe", {}).get("readiness")) and slot.spec.probe and not slot.spec.probe.readiness:
        text = json.dumps(readiness).replace(probe_host(Node.from_json(sample)), probe_host(slot))
        fields["spec", "probe", "readiness"] = json.loads(text)
    return fields
