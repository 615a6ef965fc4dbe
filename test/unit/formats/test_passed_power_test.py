"""A machine that passed its power test with 0.4.0 or 0.5.0 stays tested."""

import pytest

from homelab_api.names import ANNOTATION_POWER_TEST_PASSED
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.formats.from_2.power_test import convert_passed_test
from homelab_autoscaler.slot.power_test import has_passed_test, needs_retest

DIGESTS = [
    (None, "74234e98afe7498f"),
    ({"ipmi": {"address": "bmc.lan", "port": 623, "secretName": "bmc"}, "timeoutSeconds": 400}, "545a8e0c47ea55ea"),
    (
        {
            "sleep": "restart",
            "startup": {"wakeOnLan": {"mac": "52:54:00:ab:cd:ef", "port": 9, "lan": "true"}, "timeoutSeconds": 300},
            "shutdown": {"ssh": {"host": "mü.lan"}, "timeoutSeconds": 300},
        },
        "691666156ffc1551",
    ),
    (
        {
            "startup": {
                "plug": {"address": "http://p"},
                "after": {
                    "image": "a",
                    "env": [{"name": "A"}],
                    "volumes": [{"name": "v", "mountPath": "/v", "secretName": "s"}],
                },
                "tolerations": [{"operator": "Exists"}],
            },
            "shutdown": {
                "sequence": [{"ssh": {"host": "m"}, "thenWaitSeconds": 5}, {"plug": {"address": "http://p"}}],
                "before": {"image": "b", "args": ["x"]},
                "nodeSelector": {"a": "b"},
            },
        },
        "eb79fa76b6c9fd6a",
    ),
]
"""Values of `spec.power`, each with the digest that the models of both versions give."""


def stored_slot(power, digest):
    spec = {"power": power} if power else {"startupPodSpec": {"image": "on"}, "shutdownPodSpec": {"image": "off"}}
    annotations = {ANNOTATION_POWER_TEST_PASSED: digest} if digest else {}
    return {"metadata": {"name": "m", "annotations": annotations}, "spec": {"kubernetesNodeName": "m", **spec}}


@pytest.mark.parametrize(("power", "digest"), DIGESTS)
def test_unchanged_machine_stays_tested(power, digest):
    stored = stored_slot(power, digest)
    converted = convert_passed_test(stored)
    assert has_passed_test(Node.from_json(converted))
    assert convert_passed_test(converted) == converted
    assert stored == stored_slot(power, digest)


@pytest.mark.parametrize("digest", [None, DIGESTS[0][1]], ids=["never tested", "changed after its test"])
def test_other_machine_does_not_wait_for_a_test(digest):
    stored = stored_slot(DIGESTS[1][0], digest)
    assert convert_passed_test(stored) == stored
    assert not has_passed_test(Node.from_json(stored))
    assert not needs_retest(Node.from_json(stored))
