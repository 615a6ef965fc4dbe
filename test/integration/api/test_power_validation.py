"""Tests of CRD validation for `spec.power` and `spec.activityCheck`."""

import pytest

from homelab_api.v2alpha1 import Node
from kube_sandbox.apimachinery.status import ApiStatusError

KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIO6n3BFXYGOkQGZ9dNWnYDbb1U2fvB1xN2Pz0r8MnJ6q"
SSH = {"host": "10.0.0.31", "secretName": "key", "hostKey": KEY}
BMC = {"address": "https://10.0.0.21", "secretName": "bmc", "insecureSkipVerify": True}
PLUG = {"kind": "shelly", "address": "http://10.0.0.41"}
IPMI = {"address": "10.0.0.22", "secretName": "bmc"}
MQTT = {"broker": "mqtt://10.0.0.5", "commandTopic": "a/set", "stateTopic": "a"}
PDU = {"address": "10.0.0.51", "secretName": "pdu", "outlet": 3, "cutRunning": True}
CUSTOM_PDU = {**PDU, "profile": "custom", "commandOid": "1.3.6.1.{outlet}", "onValue": 1, "offValue": 0}
HTTP = {"address": "http://10.0.0.47", "powerOn": {"path": "/on"}, "powerOff": {"path": "/off"}}
HTTP_RELAY = {**HTTP, "offEffect": "cutPower"}
SCRIPT = {**PLUG, "kind": "homeassistant", "secretName": "ha", "entity": "script.off", "toggle": False}
SENSOR = {"address": "http://10.0.0.5", "request": {"path": "/desk"}, "inUseValues": ["on"], "idleValues": ["off"]}


def power_spec(shutdown, startup=None):
    return {"startup": startup or {"redfish": BMC}, "shutdown": shutdown}


@pytest.mark.parametrize(
    ("power", "field", "fix"),
    [
        ({"redfish": BMC, "ipmi": IPMI}, "spec.power", "set at most one of"),
        ({"redfish": BMC, **power_spec({"ssh": SSH})}, "spec.power", "remove startup and shutdown"),
        ({"redfish": {**BMC, "insecureSkipVerify": None}}, "redfish", "for https, set exactly one of"),
        ({"redfish": {**BMC, "caSecretName": "ca"}}, "redfish", "for https, set exactly one of"),
        ({"redfish": {**BMC, "address": "http://10.0.0.21"}}, "redfish", "for http, set none"),
        (
            {"redfish": {**BMC, "address": "https://me:pw@10.0.0.21"}},
            "redfish.address",
            "put the username and password in",
        ),
        ({"redfish": {**BMC, "address": "10.0.0.21"}}, "redfish.address", "use https://HOST"),
        ({"redfish": {**BMC, "hardAfterSeconds": 280}}, "timeoutSeconds", "at least hardAfterSeconds + 60"),
        (
            power_spec({"sequence": [{"ssh": SSH}, {"redfish": {**BMC, "hardAfterSeconds": 200}}]}),
            "timeoutSeconds",
            "for each step of the sequence",
        ),
        (
            {"ipmi": {**IPMI, "address": "https://10.0.0.22"}},
            "ipmi.address",
            "use a lower-case host name or an IP address",
        ),
        (power_spec({"ssh": SSH}, {"ssh": SSH}), "startup.ssh", "ssh cannot reach a machine that is off"),
        (power_spec({"ssh": SSH}, {"ssh": {**SSH, "otherHost": True}}), "ssh.command", "otherHost requires a command"),
        (power_spec({"ssh": {**SSH, "hostKey": "0123456789abcdef0123"}}), "ssh.hostKey", "power hostkey HOST"),
        (power_spec({"plug": PLUG}), "shutdown.plug", "plug alone removes power from a running machine"),
        (power_spec({"sequence": [{"ssh": SSH}, {"plug": PLUG}]}), "sequence[1].plug", "set idleBelowWatts"),
        (power_spec({"sequence": [{"ssh": SSH}]}), "shutdown.sequence", "at least 2 items"),
        (
            power_spec({"plug": {**PLUG, "idleBelowWatts": 8, "cutRunning": True}}),
            "shutdown.plug",
            "mutually exclusive",
        ),
        (
            power_spec({"plug": {**PLUG, "kind": "homeassistant", "cutRunning": True}}),
            "plug",
            "requires entity and secretName",
        ),
        (power_spec({"plug": SCRIPT}), "shutdown.plug", "set offEffect"),
        (power_spec({"sequence": [{"ssh": SSH}, {"plug": SCRIPT}]}), "sequence[1].plug", "set offEffect"),
        (power_spec({"plug": {**SCRIPT, "offEffect": "cutPower"}}), "shutdown.plug", "plug alone removes power"),
        (power_spec({"ssh": SSH}, {"plug": {**SCRIPT, "toggle": None}}), "startup.plug", "set stateEntity"),
        (power_spec({"ssh": SSH}, {"plug": {**SCRIPT, "entity": "switch.a", "toggle": True}}), "plug", "stateEntity"),
        (power_spec({"ssh": SSH}, {"plug": {**SCRIPT, "idleBelowWatts": 8}}), "startup.plug", "requires a switch"),
        (power_spec({"plug": {**PLUG, "offEffect": "shutdown"}}), "shutdown.plug", "require kind homeassistant"),
        (power_spec({"mqtt": {**MQTT, "broker": "10.0.0.5"}}), "mqtt.broker", "use mqtts://HOST"),
        (power_spec({"mqtt": {**MQTT, "caSecretName": "ca", "cutRunning": True}}), "mqtt", "no effect without TLS"),
        (power_spec({"mqtt": {**MQTT, "stateTopic": "a/+"}}), "mqtt.stateTopic", "remove the + or #"),
        (power_spec({"snmp": {**PDU, "outlet": None}}), "snmp", "set outlet"),
        (power_spec({"snmp": {**PDU, "powerOid": "1.3.6.1.0"}}), "snmp", "write {outlet}"),
        (power_spec({"snmp": {**PDU, "powerOid": "MIB::watts.{outlet}"}}), "snmp.powerOid", "not a numeric OID"),
        (power_spec({"snmp": {**CUSTOM_PDU, "outlet": None}}), "snmp", "set outlet"),
        (power_spec({"snmp": {**CUSTOM_PDU, "profile": None}}), "snmp", "no other profile uses them"),
        (power_spec({"snmp": {**CUSTOM_PDU, "offValue": None}}), "snmp", "requires commandOid, onValue and offValue"),
        (power_spec({"snmp": {**CUSTOM_PDU, "offValue": 1}}), "snmp", "different values"),
        (power_spec({"snmp": {**CUSTOM_PDU, "stateOnValue": 2}}), "snmp", "stateOnValue and stateOffValue"),
        (power_spec({"http": HTTP}), "shutdown.http", "set offEffect"),
        (power_spec({"http": HTTP_RELAY}), "shutdown.http", "http alone removes power from a running machine"),
        (power_spec({"sequence": [{"ssh": SSH}, {"http": HTTP_RELAY}]}), "sequence[1].http", "set idleBelowWatts"),
        (power_spec({"http": {**HTTP, "powerOff": None}}), "shutdown.http", "set powerOff"),
        (power_spec({"ssh": SSH}, {"http": {**HTTP_RELAY, "powerOn": None}}), "startup.http", "set powerOn"),
        (power_spec({"ssh": SSH}, {"http": {**HTTP_RELAY, "idleBelowWatts": 8}}), "http", "requires status and meter"),
        (power_spec({"http": {**HTTP, "offEffect": "shutdown", "cutRunning": True}}), "http", "offEffect: cutPower"),
        (power_spec({"http": {**HTTP, "offEffect": "shutdown", "toggle": True}}), "http", "set status"),
        (power_spec({"http": {**HTTP, "offEffect": "shutdown", "auth": "basic"}}), "http", "set secretName"),
        ({"sleep": "restart", **power_spec({"ssh": SSH}, {"http": HTTP_RELAY})}, "sleep", "loses its memory"),
        (power_spec({"ssh": SSH, "ipmi": IPMI}), "spec.power.shutdown", "set exactly one of"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_invalid_power_config_is_rejected_with_field_and_fix(api, collection_path, power, field, fix):
    power = without_none(power)
    slot = {"apiVersion": "infra.homecluster.dev/v2alpha1", "kind": "Node", "metadata": {"name": "rack-1"}}
    with pytest.raises(ApiStatusError) as rejected:
        api.create(collection_path(Node), {**slot, "spec": {"kubernetesNodeName": "rack-1", "power": power}})
    assert field in str(rejected.value)
    assert fix in str(rejected.value)


@pytest.mark.parametrize(
    ("check", "field", "fix"),
    [
        ({}, "", "set exactly one of ssh, http"),
        ({"ssh": SSH, "http": SENSOR}, "", "set exactly one of ssh, http"),
        ({"ssh": SSH | {"host": "me@desk"}}, ".ssh.host", "use a lower-case host name"),
        ({"http": SENSOR | {"auth": "bearer"}}, ".http", "set secretName"),
        ({"http": SENSOR | {"address": "https://10.0.0.5"}}, ".http", "for https, set exactly one of"),
        ({"http": SENSOR | {"request": {"path": "desk"}}}, ".http.request.path", "start the path with a slash"),
        ({"http": SENSOR | {"idleValues": ["off", "ON"]}}, ".http.idleValues", "remove it from one list"),
    ],
)
def test_invalid_activity_check_is_rejected_with_field_and_fix(api, collection_path, check, field, fix):
    slot = {"apiVersion": "infra.homecluster.dev/v2alpha1", "kind": "Node", "metadata": {"name": "rack-1"}}
    spec = {"kubernetesNodeName": "rack-1", "power": {"redfish": BMC}}
    with pytest.raises(ApiStatusError, match=f"spec.activityCheck{field}: .*{fix}"):
        api.create(collection_path(Node), {**slot, "spec": spec | {"activityCheck": check}})
    api.create(collection_path(Node), {**slot, "spec": spec | {"activityCheck": {"http": SENSOR}}})


def without_none(value):
    if isinstance(value, dict):
        return {key: without_none(one) for key, one in value.items() if one is not None}
    return value
