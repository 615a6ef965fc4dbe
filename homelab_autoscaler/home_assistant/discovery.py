"""The MQTT topics, and the retained messages that describe a device to Home Assistant.

See https://www.home-assistant.io/integrations/mqtt/#device-discovery-payload.
"""

from __future__ import annotations

import json
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import DisplayStatus, Node
from homelab_autoscaler import package_version
from homelab_autoscaler.home_assistant.devices import MAX_KEEP_OFF_HOURS, Switch
from homelab_autoscaler.views.base import to_json
from homelab_autoscaler.views.power_off import is_wake_only

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.home_assistant.devices import HomeAssistantDevice

ON: Final = "ON"
OFF: Final = "OFF"
ONLINE: Final = "online"
OFFLINE: Final = "offline"
SWITCH_NAMES: Final = {
    Switch.KEEP_ON: "Keep on",
    Switch.KEEP_OFF: "Keep off",
    Switch.RECLAIM: "Reclaim",
    Switch.FREEZE: "Freeze",
}

_ROOT: Final = "homelab-autoscaler"
_ORIGIN: Final = {"name": "Homelab Autoscaler", "sw_version": package_version()}
_SWITCH_OPTIONS: Final[dict[Switch, JsonObject]] = {
    # Not a power symbol, because this switch is off while a pod or a schedule keeps the machine on.
    Switch.KEEP_ON: {"icon": "mdi:pin"},
    # Actions on an area, floor or device skip an entity with a category, and voice assistants do not get it.
    Switch.KEEP_OFF: {"icon": "mdi:power-off", "entity_category": "config"},
    Switch.RECLAIM: {"icon": "mdi:account", "entity_category": "config"},
    Switch.FREEZE: {"icon": "mdi:snowflake", "entity_category": "config"},
}
_REPLACED_KEYS: Final = {Switch.RECLAIM: "reclaim_config", Switch.FREEZE: "freeze_config"}
"""These had no category in version 0.2.0. Home Assistant would keep the old entities exposed to voice assistants."""
_KEEP_OFF_HOURS: Final = "keep_off_hours"
_HOURS_OPTIONS: Final[JsonObject] = {
    **_SWITCH_OPTIONS[Switch.KEEP_OFF],
    "name": "Keep off for",
    "unit_of_measurement": "h",
    "mode": "box",
    "min": 0,
    "max": MAX_KEEP_OFF_HOURS,
    "command_template": f"{{{{ value ~ 'h' if value else '{OFF}' }}}}",
}
_SENSORS: Final[dict[str, JsonObject]] = {
    "running": {
        "platform": "binary_sensor",
        "name": "Running",
        "device_class": "running",
        "payload_on": "True",
        "payload_off": "False",
    },
    "status": {"name": "Status", "icon": "mdi:server", "device_class": "enum", "options": list(DisplayStatus)},
    "reason": {"name": "Reason", "icon": "mdi:information-outline"},
    "requests": {
        "name": "Requests",
        "icon": "mdi:format-list-bulleted",
        "json_attributes_template": (
            "{{ {'requests': value_json.request_list, 'power_off_delays': value_json.delay_list} | tojson }}"
        ),
    },
    "power": {"name": "Power", "device_class": "power", "state_class": "measurement", "unit_of_measurement": "W"},
    "energy": {
        "name": "Energy",
        "device_class": "energy",
        "state_class": "total_increasing",
        "unit_of_measurement": "kWh",
    },
    "machines_on": {"name": "Machines on", "icon": "mdi:server", "state_class": "measurement"},
    "frozen_until": {"name": "Frozen until", "device_class": "timestamp"},
}


@dataclass(frozen=True, slots=True)
class Topics:
    """The topics of one cluster. A method returns a subscription filter if it is called without arguments.

    Attributes:
        cluster: A DNS label that distinguishes the clusters on one broker.
        discovery_prefix: The discovery prefix of Home Assistant's MQTT integration.
        cluster_uid: The UID of the namespace kube-system.
    """

    cluster: str
    discovery_prefix: str
    cluster_uid: str

    @property
    def client_id(self) -> str:
        """The bridge's MQTT client ID."""
        return f"{_ROOT}-{self.cluster}"

    @property
    def availability(self) -> str:
        """The topic of the bridge's last will."""
        return f"{_ROOT}/{self.cluster}/availability"

    @property
    def owner(self) -> str:
        """The topic with the `cluster_uid` of the cluster that uses these topics."""
        return f"{_ROOT}/{self.cluster}/owner"

    @property
    def home_assistant_status(self) -> str:
        """The topic on which Home Assistant announces that it has started."""
        return f"{self.discovery_prefix}/status"

    def config(self, device_id: str = "") -> str:
        """Return the discovery topic of a device. The filter also matches the devices of other clusters."""
        return f"{self.discovery_prefix}/device/{_ROOT}/{f'{self.cluster}_{device_id}' if device_id else '+'}/config"

    def state(self, device_id: str = "+") -> str:
        """Return the topic with the values of all entities of a device."""
        return f"{_ROOT}/{self.cluster}/{device_id}/state"

    def command(self, device_id: str = "+", switch: str = "+") -> str:
        """Return the command topic of a switch."""
        return f"{_ROOT}/{self.cluster}/{device_id}/{switch}/set"

    def describes_own_device(self, topic: str) -> bool:
        """Return whether this is the discovery topic or the state topic of a device of this cluster."""
        is_config = topic.startswith(f"{self.discovery_prefix}/device/{_ROOT}/{self.cluster}_")
        return is_config or (topic.startswith(f"{_ROOT}/{self.cluster}/") and topic.endswith("/state"))


def device_messages(
    topics: Topics, device: HomeAssistantDevice, last_command: Mapping[str, str | None] | None
) -> dict[str, str]:
    """Return the payloads by topic. The state comes first, so that a new entity does not begin with an old one.

    Args:
        topics: The cluster's topics.
        device: The device.
        last_command: The `result` of the device's last command, and the time `at` which it ended.
    """
    # A switch that is being removed still reads its key.
    positions: dict[str, str | None] = dict.fromkeys(Switch)
    positions |= {switch: ON if is_on else OFF for switch, is_on in device.switches.items()}
    state: JsonObject = {
        **device.sensors,
        **positions,
        "last_command": last_command or {"result": None, "at": None},
        _KEEP_OFF_HOURS: device.keep_off_hours,
        "request_list": [to_json(entry) for entry in device.requests],
        "delay_list": [to_json(entry) for entry in device.delays],
    }
    return {topics.state(device.id): json.dumps(state), topics.config(device.id): json.dumps(_config(topics, device))}


def _config(topics: Topics, device: HomeAssistantDevice) -> JsonObject:
    target, identifier = device.target, f"{_ROOT}/{topics.cluster}/{device.id}"
    is_machine = isinstance(target, Node)
    name = target.name if is_machine else f"Pool {target.name}"

    def entity(platform: str, key: str, options: JsonObject) -> JsonObject:
        template = f"{{{{ value_json['{key}'] }}}}"
        return {"platform": platform, "unique_id": f"{identifier}/{key}", "value_template": template, **options}

    components = {key: entity("sensor", key, _SENSORS[key]) for key in device.sensors}
    if "requests" in components:
        components["requests"]["json_attributes_topic"] = topics.state(device.id)
    # A component that has only a platform removes its entity. Leaving the component out would keep the entity.
    components |= {key: {"platform": "switch"} for key in (*Switch, *_REPLACED_KEYS.values())}
    components["last_command"] = {"platform": "sensor"}
    for switch in device.switches:
        command_topic = topics.command(device.id, switch)
        options = {"name": SWITCH_NAMES[switch], "command_topic": command_topic, **_SWITCH_OPTIONS[switch]}
        if key := _REPLACED_KEYS.get(switch):  # Reuse the old entity's ID, so that automations keep working.
            options |= {"unique_id": f"{identifier}/{key}", "default_entity_id": f"switch.{name}_{switch}"}
        components[key or switch] = entity("switch", switch, options)
    components[_KEEP_OFF_HOURS] = {"platform": "number"}
    if Switch.KEEP_OFF in device.switches:
        options = {**_HOURS_OPTIONS, "command_topic": topics.command(device.id, Switch.KEEP_OFF)}
        components[_KEEP_OFF_HOURS] = entity("number", _KEEP_OFF_HOURS, options)
        if isinstance(target, Node) and is_wake_only(target):
            components[Switch.KEEP_OFF] |= {"name": "Do not wake", "icon": "mdi:sleep"}
            components[_KEEP_OFF_HOURS] |= {"name": "Do not wake for", "icon": "mdi:sleep"}
    if device.switches:
        options = {
            "name": "Last command",
            "icon": "mdi:message-text-outline",
            "value_template": "{{ value_json.last_command.result }}",
            # The time makes Home Assistant see a change when two commands have the same result.
            "json_attributes_topic": topics.state(device.id),
            "json_attributes_template": "{{ {'at': value_json.last_command.at} | tojson }}",
        }
        components["last_command"] = entity("sensor", "last_command", options)
    return {
        "device": {
            "identifiers": [identifier],
            "name": name,
            "manufacturer": _ORIGIN["name"],
            "model": "Machine" if is_machine else "Pool",
            "model_id": f"{topics.cluster}/{target.namespace}",
        },
        "origin": _ORIGIN,
        "availability_topic": topics.availability,
        "state_topic": topics.state(device.id),
        "components": components,
    }
