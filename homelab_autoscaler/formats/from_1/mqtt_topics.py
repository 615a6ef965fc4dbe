"""The Home Assistant entities that the bridge of version 0.4.0 announced.

A component that has only a platform removes its entity, but only if Home Assistant has discovered that entity since its
own start. After an upgrade during which it was down, it therefore needs each old entity once more.
"""

from typing import Any, Final

REMOVED_COMPONENTS: Final = {
    **{key: {"platform": "switch"} for key in ("keep-on", "keep-off", "reclaim", "freeze")},
    "keep_off_hours": {"platform": "number"},
}
_FORMER_DEFAULTS: Final = {
    "Machine": ("keep-on", "keep-off", "keep_off_hours", "reclaim_config"),
    "Pool": ("freeze_config", "last_command"),
}
"""By device model, the entities that version 0.4.0 or 0.5.0 offered by default, and that this version may not."""


def may_have_old_entities(owner: bytes, stored_format: bytes) -> bool:
    """Return whether the retained owner and format come from a bridge that did not publish its format."""
    return bool(owner) and not stored_format


def with_old_entities(config: dict[str, Any]) -> dict[str, Any]:
    """Return a device's discovery message with an inactive entity for each old one that it removes."""
    device, components = config["device"], dict(config["components"])
    for key in _FORMER_DEFAULTS[device["model"]]:
        if "unique_id" not in components[key]:
            components[key] = components[key] | {
                "unique_id": f"{device['identifiers'][0]}/{key}",
                "name": "Removed",
                "entity_category": "diagnostic",
                "value_template": "None",
                "command_topic": config["state_topic"].removesuffix("state") + "removed/set",
            }
    return config | {"components": components}
