"""The MQTT topics, and the retained messages that describe a device to Home Assistant.

See https://www.home-assistant.io/integrations/mqtt/#device-discovery-payload.
"""

import json
from dataclasses import dataclass
from datetime import timedelta
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import DisplayStatus, Node
from homelab_autoscaler import package_version
from homelab_autoscaler.actions.modes import MAX_DURATION
from homelab_autoscaler.formats.from_1.mqtt_topics import REMOVED_COMPONENTS
from homelab_autoscaler.home_assistant.devices import Control
from homelab_autoscaler.views.base import to_json

if TYPE_CHECKING:
    from collections.abc import Mapping

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.home_assistant.devices import HomeAssistantDevice

ONLINE: Final = "online"
OFFLINE: Final = "offline"
CONTROLS: Final[dict[Control, JsonObject]] = {
    Control.MODE: {"platform": "select", "name": "Mode", "icon": "mdi:power-settings"},
    Control.WAKE: {"platform": "button", "name": "Wake", "icon": "mdi:power"},
    Control.WAKE_FOR: {
        "platform": "number",
        "name": "Wake for",
        "icon": "mdi:timer-outline",
        "unit_of_measurement": "min",
        "mode": "box",
        "min": 0,
        "max": MAX_DURATION // timedelta(minutes=1),
        "command_template": "{{ value }}m",
    },
    Control.RECLAIM: {"platform": "switch", "name": "Reclaim", "icon": "mdi:account"},
    Control.FREEZE: {"platform": "switch", "name": "Freeze", "icon": "mdi:snowflake"},
}

_ROOT: Final = "homelab-autoscaler"
_ORIGIN: Final = {"name": "Homelab Autoscaler", "sw_version": package_version()}
_CONFIG_KEYS: Final = {Control.RECLAIM: "reclaim_config", Control.FREEZE: "freeze_config"}
"""The keys that differ from their control's name. They are part of the unique IDs, so they must not change."""
_IS_RUNNING: Final = {
    "platform": "binary_sensor",
    "device_class": "running",
    "payload_on": "True",
    "payload_off": "False",
}
_SENSORS: Final[dict[str, JsonObject]] = {
    "running": {"name": "Running", **_IS_RUNNING},
    "operator": {"name": "Operator", **_IS_RUNNING},
    "mode_until": {"name": "Mode until", "device_class": "timestamp"},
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
    def format(self) -> str:
        """The topic with the format number. It is published once Home Assistant has no old entities."""
        return f"{_ROOT}/{self.cluster}/format"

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

    def command(self, device_id: str = "+", control: str = "+") -> str:
        """Return the command topic of a control."""
        return f"{_ROOT}/{self.cluster}/{device_id}/{control}/set"

    def describes_own_device(self, topic: str) -> bool:
        """Return whether this is the discovery topic or the state topic of a device of this cluster."""
        is_config = topic.startswith(f"{self.discovery_prefix}/device/{_ROOT}/{self.cluster}_")
        return is_config or (topic.startswith(f"{_ROOT}/{self.cluster}/") and topic.endswith("/state"))


def device_messages(
    topics: Topics, device: HomeAssistantDevice, last_command: Mapping[str, str | None] | None
) -> dict[str, str]:
    """Return the payloads by topic. The discovery message comes first, because the state may use its new options.

    Args:
        topics: The cluster's topics.
        device: The device.
        last_command: The `result` of the device's last command, and the time `at` which it ended.
    """
    state: JsonObject = {
        **device.sensors,
        # A control that is being removed still reads its key.
        **{control: device.controls.get(control) for control in Control},
        "last_command": last_command or {"result": None, "at": None},
        "request_list": [to_json(entry) for entry in device.requests],
        "delay_list": [to_json(entry) for entry in device.delays],
    }
    return {
        topics.config(device.id): json.dumps(device_config(topics, device)),
        topics.state(device.id): json.dumps(state),
    }


def device_config(topics: Topics, device: HomeAssistantDevice) -> JsonObject:
    """Return the discovery message of a device."""
    target, identifier = device.target, f"{_ROOT}/{topics.cluster}/{device.id}"
    is_machine = isinstance(target, Node)
    name = target.name if is_machine else f"Pool {target.name}"

    def entity(key: str, options: JsonObject) -> JsonObject:
        template = f"{{{{ value_json['{key}'] }}}}"
        return {"platform": "sensor", "unique_id": f"{identifier}/{key}", "value_template": template, **options}

    components = {key: entity(key, _SENSORS[key]) for key in device.sensors}
    if "requests" in components:
        components["requests"]["json_attributes_topic"] = topics.state(device.id)
    # A component that has only a platform removes its entity. Leaving the component out would keep the entity.
    components |= REMOVED_COMPONENTS
    components |= {_CONFIG_KEYS.get(key, key): {"platform": CONTROLS[key]["platform"]} for key in Control}
    components["last_command"] = {"platform": "sensor"}
    for control, state in device.controls.items():
        # Actions on an area, floor or device skip an entity with a category, and voice assistants do not get it.
        options: JsonObject = {"entity_category": "config", "command_topic": topics.command(device.id, control)}
        if key := _CONFIG_KEYS.get(control):
            options |= {"unique_id": f"{identifier}/{key}", "default_entity_id": f"switch.{name}_{control}"}
        if control is Control.MODE:
            options["options"] = device.mode_options(state)
        components[key or control] = entity(control, CONTROLS[control] | options)
    if device.controls:
        options = {
            "name": "Last command",
            "icon": "mdi:message-text-outline",
            "value_template": "{{ value_json.last_command.result }}",
            # The time makes Home Assistant see a change when two commands have the same result.
            "json_attributes_topic": topics.state(device.id),
            "json_attributes_template": "{{ {'at': value_json.last_command.at} | tojson }}",
        }
        components["last_command"] = entity("last_command", options)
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
