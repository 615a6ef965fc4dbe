"""Finds keys without a value, such as `wakeOnDemand:`. They seem to enable a feature, but in Kubernetes they do not."""

from typing import TYPE_CHECKING, Final

from pydantic.alias_generators import to_camel

from homelab_autoscaler.util.last_applied import last_applied

if TYPE_CHECKING:
    from homelab_api.v2alpha1 import Group, Node

_EFFECTS: Final = {
    "wake_on_demand": "wake on demand is off. To turn it on, write `wakeOnDemand: {}`",
    "maintenance": "maintenance wake is off. To turn it on, write `maintenance: {}`",
    "ups": "the pool ignores power cuts. To use a UPS, set spec.ups.nut",
    "activity_check": "the machine can be powered off while it is in use. To check first, set spec.activityCheck.ssh",
    "wake_on_connection": "no connection wakes the machine. To change that, set spec.wakeOnConnection.ports",
}
"""What follows from each empty field. These fields are `Nullable`, so that the API server stores the empty value."""


def empty_key_notes(obj: Group | Node) -> list[str]:
    """Return a sentence with the effect and the fix for each empty key of the spec."""
    applied = last_applied(obj).get("spec")  # On an update, `kubectl apply` removes the key, so only this has it.
    empty_in_file = [key for key, value in applied.items() if value is None] if isinstance(applied, dict) else []
    return [
        f"spec.{to_camel(name)} is empty, so {_EFFECTS[name]}. Otherwise, remove the key"
        for name, value in obj.spec
        if name in _EFFECTS and value is None and (name in obj.spec.model_fields_set or to_camel(name) in empty_in_file)
    ]
