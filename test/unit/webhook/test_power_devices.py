"""The webhook's checks of `spec.power`: one slot per device, and warnings for risky settings."""

import pytest

from homelab_api.driver_catalog import DRIVERS
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime.webhook import AdmissionRequest
from homelab_autoscaler.slot.device_conflicts import index_by_device
from homelab_autoscaler.slot.pod_policy import PodPolicy
from homelab_autoscaler.webhook.slots import SlotValidator


def step(driver, **defaults):
    return lambda **settings: {driver: defaults | settings}


wol = step("wakeOnLan", mac="52:54:00:ab:cd:ef")
ssh = step("ssh", host="box.lan")
virsh = step("ssh", host="box.lan", otherHost=True, command="virsh shutdown a")
talos = step("talos", node="box.lan")
ipmi = step("ipmi", address="bmc.lan")
redfish = step("redfish", address="https://bmc.lan")
shelly = step("plug", kind="shelly", address="http://plug.lan")
tasmota = step("plug", kind="tasmota", address="http://plug.lan")
hass = step("plug", kind="homeassistant", address="http://ha.lan:8123", entity="switch.a")
mqtt = step("mqtt", broker="mqtt://broker", commandTopic="z2m/a/set")
proxmox = step("proxmox", address="https://pve-1:8006", node="pve-1", vmid=100, secretName="a")
pdu = step("snmp", address="pdu.lan", outlet=3)
poe = step("snmp", address="pdu.lan", outlet=3, profile="poe")
oid = step("snmp", address="pdu.lan", profile="custom", commandOid="1.3.6.1.4.1.9.3")
amt = step("amt", address="https://bmc.lan")


def http(path="/off?a=1&node=1", address="http://pi.lan", secret="a", **request):
    status = {"path": "/status"}
    return {"http": {"address": address, "secretName": secret, "powerOff": {"path": path, **request}, "status": status}}


SAME = [
    (wol(), wol(mac="52-54-00-AB-CD-EF")),
    (ssh(), ssh(host="box.lan.", port=22, user="other", command="halt")),
    (ssh(), talos(endpoints=["cp"])),
    (virsh(), virsh(command=" virsh  shutdown a\n")),
    (ipmi(), ipmi(port=623)),
    (ipmi(address="fd00::a"), ipmi(address="FD00:0:0:0:0:0:0:000A")),
    (ipmi(address="fd00::a"), redfish(address="https://[fd00:0::A]:443/")),
    (ipmi(address="10.0.0.21"), ipmi(address="::ffff:10.0.0.21")),
    (ipmi(address="10.0.0.21"), ipmi(address="10.21")),
    (ipmi(), redfish(system="1")),
    (redfish(), redfish(address="http://BMC.lan.:80//")),
    (redfish(), redfish(system="System.Embedded.1")),
    (redfish(system="Self"), redfish(system="self")),
    (shelly(), shelly(kind="shelly-gen1", entity="00")),
    (tasmota(), tasmota(entity="1")),
    (hass(), hass(address="https://ha.lan/", entity="switch.A", powerEntity="sensor.b")),
    (mqtt(), mqtt(broker="mqtts://BROKER:8883", commandTopic="z2m/a/set/state", stateTopic="b")),
    (mqtt(), mqtt(offPayload='{"state": "OFF"}')),
    (mqtt(commandTopic="cmnd/a/POWER"), mqtt(commandTopic="cmnd/a/Power1")),
    (mqtt(offPayload='{"state_l1": "OFF"}'), mqtt(offPayload='{"state_l1":"off"}')),
    (proxmox(), proxmox(address="https://pve-1/", node="pve-2", secretName="b")),
    (proxmox(), proxmox(address="https://pve-2:8006", node="pve-2")),
    (pdu(), pdu(port=161, profile="eaton")),
    (poe(), poe(group=1)),
    (poe(), oid(commandOid=".1.3.6.1.2.1.105.1.1.1.3.1.3")),
    (oid(), oid(commandOid=".1.3.6.1.4.1.9.{outlet}", outlet=3)),
    (amt(), amt(address="http://bmc.lan:16992")),
    (amt(address="https://bmc.lan:16993"), ipmi()),
    (amt(), ssh(host="bmc.lan")),
    (http(), http("/?node=1&a=1", "https://PI.lan/off/", method="PUT", headers={"X-Key": "$(secret.key)"})),
    (http(body='{"a": 1, "b": 2}'), http(body='{"b":2,"a":1}', secret="b")),
    (http("/hook/$(secret.id)"), http("/hook/$(secret.id)")),
]
DIFFERENT = [
    (wol(), wol(mac="52:54:00:ab:cd:ee")),
    (ssh(), ssh(port=2222)),
    (ssh(), virsh()),
    (virsh(), virsh(command="virsh shutdown b")),
    (talos(endpoints=["cp"]), talos(node="other.lan", endpoints=["cp"])),
    (ipmi(port=6230), ipmi(port=6231)),
    (ipmi(address="fd00::1", port=624), ipmi(address="fd00::1:624")),
    (redfish(system="1"), redfish(system="2")),
    (redfish(address="https://proxy/a"), redfish(address="https://proxy/b")),
    (shelly(), shelly(entity="1")),
    (tasmota(), tasmota(entity="2")),
    (hass(), hass(entity="switch.b")),
    (hass(entity="script.a", stateEntity="sensor.a"), hass(entity="button.a", stateEntity="sensor.b")),
    (mqtt(), mqtt(commandTopic="z2m/b/set")),
    (mqtt(), mqtt(broker="mqtt://other")),
    (mqtt(commandTopic="cmnd/a/POWER1"), mqtt(commandTopic="cmnd/a/POWER11")),
    (mqtt(offPayload='{"state_l1": "OFF"}'), mqtt(offPayload='{"state_l2": "OFF"}')),
    (proxmox(), proxmox(vmid=101)),
    (proxmox(), proxmox(address="https://other:8006", secretName="b")),
    (pdu(), pdu(outlet=4)),
    (poe(), poe(group=2)),
    (oid(), oid(commandOid="1.3.6.1.4.1.9.30")),
    (amt(), amt(address="https://other.lan")),
    (http(), http("/off?a=1&node=2")),
    (http("/off"), http()),
    (http(body='{"port": 1}'), http(body='{"port": 2}')),
    (http(headers={"X-Port": "1"}), http(headers={"X-Port": "2"})),
    (http("/hook/$(secret.id)"), http("/hook/$(secret.id)", secret="b")),
]


def slot(name, power, namespace="lab", **spec):
    metadata = {"name": name, "namespace": namespace, "uid": f"{namespace}-{name}"}
    return {"metadata": metadata, "spec": {"kubernetesNodeName": f"{namespace}-{name}", "power": power, **spec}}


def alone(driver):
    return {"startup" if "wakeOnLan" in driver else "shutdown": driver}


def review(body, *existing, old=None):
    """Return the errors by field, and the warnings about drivers and the activity check."""
    index = index_by_device(map(Node.from_json, (*existing, *([old] if old else []))))
    policy = PodPolicy(allow_wake_on_lan=True, forbidden_secrets=frozenset({"webhook-tls"}))
    validator = SlotValidator(lambda *_: None, lambda _: (), lambda *_: (), policy, bool, device_index=lambda: index)
    operation = "UPDATE" if old else "CREATE"
    decision = validator(
        AdmissionRequest(
            uid="1", operation=operation, namespace="lab", name="", user="", subresource="", object=body, old_object=old
        )
    )
    errors = {cause.path: cause.message for cause in decision.causes}
    return errors, [text for text in decision.warnings if text.startswith(("spec.power", "spec.activityCheck"))]


def test_every_driver_has_examples_of_one_device_and_of_two():
    for pairs in (SAME, DIFFERENT):
        assert {driver for pair in pairs for entry in pair for driver in entry} == set(DRIVERS)


@pytest.mark.parametrize(("pairs", "is_rejected"), [(SAME, True), (DIFFERENT, False)], ids=["same", "different"])
def test_second_slot_is_rejected_only_for_the_same_device(pairs, is_rejected):
    for first, second in (*pairs, *map(reversed, pairs)):
        errors, _ = review(slot("b", alone(second)), slot("a", alone(first)))
        assert any("also used by slot a" in text for text in errors.values()) == is_rejected, (first, second)


@pytest.mark.parametrize(
    ("power", "path"),
    [
        (ipmi(), "spec.power.ipmi"),
        ({"startup": ipmi()}, "spec.power.startup.ipmi"),
        ({"shutdown": {"sequence": [ssh(), ipmi()]}}, "spec.power.shutdown.sequence[1].ipmi"),
    ],
)
def test_device_is_found_in_every_position(power, path):
    assert set(review(slot("b", power), slot("a", redfish()))[0]) == {path}
    assert set(review(slot("b", redfish()), slot("a", power))[0]) == {"spec.power.redfish"}


def test_slot_in_another_namespace_is_not_named():
    errors, _ = review(slot("b", ipmi()), slot("hidden", redfish(system="hidden"), namespace="hidden"))

    assert "BMC bmc.lan is also used by a slot in another namespace" in errors["spec.power.ipmi"]
    assert "hidden" not in errors["spec.power.ipmi"]


def test_secrets_of_the_same_name_in_two_namespaces_are_not_one_proxmox_cluster():
    assert review(slot("b", proxmox(address="https://other")), slot("a", proxmox(), namespace="other"))[0] == {}


def test_update_is_rejected_only_if_it_adds_the_device():
    other, conflicting = slot("a", ipmi()), slot("b", ipmi())

    assert review(conflicting, other, old=slot("b", ipmi(address="own")))[0]
    errors, (warning,) = review(slot("b", ipmi(secretName="new"), nodeLabels={"a": "b"}), other, old=conflicting)
    assert errors == {}
    assert "also used by slot a" in warning
    assert review(slot("b", ipmi(address="own")), other, old=conflicting) == ({}, [])


@pytest.mark.parametrize(
    ("driver", "field"),
    [
        (shelly(cutRunning=True), "plug.cutRunning"),
        (pdu(cutRunning=True), "snmp.cutRunning"),
        (ipmi(hardAfterSeconds=60), "ipmi.hardAfterSeconds"),
        (ipmi(hardIfNoSoft=True), "ipmi.hardIfNoSoft"),
        (redfish(insecureSkipVerify=True), "redfish.insecureSkipVerify"),
        (redfish(legacyTls=True), "redfish.legacyTls"),
        (redfish(address="http://bmc.lan"), "redfish.address"),
    ],
)
def test_risky_setting_causes_a_warning_when_the_power_settings_change(driver, field):
    safe = slot("a", {"shutdown": {"sequence": [ssh(), shelly(cutRunning=False, idleBelowWatts=8)]}})
    risky = slot("a", {"shutdown": {"sequence": [ssh(), driver]}})

    for old in (None, safe):
        errors, (warning,) = review(risky, old=old)
        assert errors == {}
        assert warning.startswith(f"spec.power.shutdown.sequence[1].{field} ")
    assert review(safe) == review(risky, old=risky) == ({}, [])


@pytest.mark.parametrize(
    ("startup", "last_step", "warns"),
    [
        (shelly(), None, True),
        (wol(), shelly(idleBelowWatts=8), True),
        (shelly(idleBelowWatts=8), None, False),
        (shelly(), shelly(idleBelowWatts=8), False),
        (wol(), None, False),
    ],
)
def test_startup_that_cannot_undo_the_shutdown_causes_a_warning(startup, last_step, warns):
    shutdown = {"sequence": [ssh(), last_step]} if last_step else ssh()
    _, warnings = review(slot("a", {"startup": startup, "shutdown": shutdown}))
    assert any("cannot boot" in text for text in warnings) == warns


INVALID_ADDRESSES = [
    (redfish(address="https://fd00::21"), "[fd00::21]"),
    (redfish(address="https://[fd00::21"), "brackets"),
    (redfish(address="https://[10.0.0.1]"), "brackets"),
    (redfish(address="https://bmc.lan/#/login"), "remove the #"),
    (amt(address="https://bmc.lan:169930"), "65535"),
    (proxmox(address="https://:8006"), "host name"),
    (shelly(address="http://192.168.1.300"), "255"),
    (http(address="http://http://pi.lan"), "scheme"),
    (mqtt(broker="mqtt://broker:mqtt"), "65535"),
    (ipmi(address="10.0.0.21:623"), "port"),
    (pdu(address="pdu..lan"), "host name"),
    (ssh(host="52:54:00:12:34:56"), "IP address"),
    (ssh(host="fe80::1"), "link-local"),
    (talos(node="0.0.0.0"), "own address"),
    (talos(endpoints=["cp", "10.0.0.10:50000"]), "port"),
    (wol(broadcast="ff02::1"), "IPv4"),
]


def test_address_that_can_never_work_is_rejected_only_if_it_is_new():
    assert {name for driver, _ in INVALID_ADDRESSES for name in driver} == set(DRIVERS)
    for driver, fix in INVALID_ADDRESSES:
        stored = slot("a", alone(driver))
        (message,) = review(stored)[0].values()
        assert fix in message.partition("is invalid")[2], driver
        assert not review(slot("a", alone(driver), nodeLabels={"a": "b"}), old=stored)[0]


def test_unusual_addresses_are_accepted():
    unusual = [wol(broadcast="255.255.255.255"), ssh(host="1_a.2b"), shelly(address="http://büro.lan:/a:b")]
    for driver in (*unusual, *(driver for pair in SAME for driver in pair)):
        assert not review(slot("a", alone(driver)))[0]


sensor = step("http", address="http://pi.lan/", request={"path": "/use"})


@pytest.mark.parametrize(
    ("shutdown", "check", "field", "fix"),
    [
        (ssh(secretName="off"), ssh(secretName="off"), "ssh.secretName", "Create a separate key"),
        (ssh(), ssh(host="10.0.0.9", user="root"), "ssh.user", "set allowSharedUser: true"),
        ({"sequence": [ipmi(), ssh(user="homelab-check")]}, ssh(), "ssh.user", "Use another user"),
        (virsh(hostKey="a"), ssh(user="root", hostKey="b"), "ssh.user", "Use another user"),
        (ssh(command="halt"), ssh(command="halt"), "ssh.command", "changes nothing"),
        (http("/use"), sensor(), "http.request", "changes nothing"),
        (ipmi(), ssh(host="10.0.0.300"), "ssh.host", "from 0 to 255"),
        (ipmi(), sensor(address="http://pi.lan:0"), "http.address", "use a port"),
        (ipmi(), sensor(caSecretName="webhook-tls"), "http.caSecretName", "separate Secret"),
        (ipmi(), sensor(request={"path": "/$(secret.id)"}), "http.secretName", "Set secretName"),
        (ipmi(), sensor(request={"path": "/", "pattern": "("}), "http.request.pattern", "Correct it"),
    ],
)
def test_invalid_activity_check_is_rejected_unless_it_is_unchanged(shutdown, check, field, fix):
    body = slot("a", alone(shutdown), activityCheck=check)
    assert fix in review(body, old=slot("a", alone(shutdown)))[0][f"spec.activityCheck.{field}"]
    assert review(body, old=body)[0] == {}


@pytest.mark.parametrize(
    ("shutdown", "check"),
    [
        (ssh(secretName="off"), ssh(secretName="check")),
        (ssh(), ssh(user="root", allowSharedUser=True)),
        (virsh(hostKey="a"), ssh(host="guest.lan", user="root", hostKey="b")),
        (http(secret="a"), sensor(secretName="a")),
    ],
)
def test_activity_check_that_cannot_power_off_is_accepted(shutdown, check):
    assert review(slot("a", alone(shutdown), activityCheck=check)) == ({}, [])


def test_new_activity_check_without_certificate_verification_gets_a_warning():
    _, [warning] = review(slot("a", ipmi(), activityCheck=sensor(insecureSkipVerify=True)), old=slot("a", ipmi()))
    assert warning.startswith("spec.activityCheck.http.insecureSkipVerify")
