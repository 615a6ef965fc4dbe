"""The digest of the startup settings changes with exactly those settings that can affect a startup."""

import pytest
import yaml
from harness.cluster import CRDS

from homelab_autoscaler.formats.startup_digest import startup_digest

MAC = "52:54:00:ab:cd:ef"
IPMI = {"address": "bmc.lan", "secretName": "bmc"}
POD = {"image": "power", "args": ["on"], "env": [{"name": "HOST"}]}


def wake(**settings):
    return {"startup": {"wakeOnLan": {"mac": MAC, **settings}}}


def test_digest_is_the_same_in_every_version():
    assert [startup_digest(wake(), None), startup_digest(None, POD)] == [
        "startup-9bd70b1cc31683c5",
        "startup-036a584dbef2eade",
    ]


@pytest.mark.parametrize(
    ("before", "after", "is_changed"),
    [
        (wake(), wake(mac="52:54:00:ab:cd:ee"), True),
        (wake(), wake(port=7), True),
        (wake(), {"startup": wake()["startup"] | {"nodeSelector": {"lan": ""}}}, True),
        ({"ipmi": IPMI}, {"ipmi": IPMI | {"address": "bmc2.lan"}}, True),
        ({"ipmi": IPMI}, {"redfish": IPMI}, True),
        ({"startup": {"snmp": {"onValue": 0}}}, {"startup": {"snmp": {}}}, True),
        (wake(), wake(mac="52-54-00-AB-CD-EF"), False),
        (wake(), wake() | {"shutdown": {"ssh": {"host": "m.lan"}}, "sleep": "restart"}, False),
        (wake(), {"startup": wake()["startup"] | {"timeoutSeconds": 600, "after": POD}}, False),
        ({"ipmi": IPMI}, {"ipmi": IPMI | {"hardAfterSeconds": 60}, "timeoutSeconds": 600}, False),
        ({"ipmi": IPMI}, {"startup": {"ipmi": IPMI}, "shutdown": {"ipmi": IPMI}}, False),
    ],
)
def test_power_settings(before, after, is_changed):
    assert (startup_digest(before, None) != startup_digest(after, None)) is is_changed


@pytest.mark.parametrize(
    ("change", "is_changed"),
    [
        ({"image": "other"}, True),
        ({"args": ["on", ""]}, True),
        ({"env": [{"name": "HOST", "value": "m"}]}, True),
        ({"env": [{"name": "HOST", "value": ""}], "command": [], "timeoutSeconds": 60}, False),
    ],
)
def test_pod_spec(change, is_changed):
    assert (startup_digest(None, POD) != startup_digest(None, POD | change)) is is_changed


def defaults_of(schema):
    nested = {key: defaults_of(child) for key, child in schema.get("properties", {}).items()}
    return schema.get("default", nested or None)


def test_no_default_of_the_crd_changes_the_digest():
    """The API server adds a new default to every stored slot."""
    crd = yaml.load((CRDS / "infra.homecluster.dev_nodes.yaml").read_bytes(), yaml.CSafeLoader)
    spec = defaults_of(crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"])
    assert startup_digest(spec["power"], spec["startupPodSpec"]) == startup_digest(None, None)
