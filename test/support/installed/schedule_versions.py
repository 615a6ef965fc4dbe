"""Checks that no version of ScheduledMachine bypasses the webhook or the admission policies."""

import json

from harness.schedule import ALWAYS_CLOSED
from upstream import five_spot

from homelab_api.fivespot.v1beta1 import GROUP
from homelab_autoscaler.install.roles import POOLS_NAMESPACE


def assert_both_versions_are_validated(world, namespace=POOLS_NAMESPACE):
    """Send dry runs in each version. The operator must be running."""

    def denial(version, **spec):
        body = five_spot.scheduled_machine("checked", **spec) | {"apiVersion": f"{GROUP}/{version}"}
        arguments = ("create", "-n", namespace, "--dry-run=server", "-f-")
        return world.kubectl(*arguments, stdin=json.dumps(body), check=False).stderr

    bad_zone = {**ALWAYS_CLOSED, "timezone": "Europe/Nowhere"}
    bad_label = {"labels": {"node-role.kubernetes.io/control-plane": ""}}
    world.pool().until("the webhook is active", lambda: denial("v1beta1", schedule=bad_zone))
    for version in ("v1beta1", "v1alpha1"):
        assert denial(version) == ""
        assert '"Europe/Nowhere" is not a known time zone' in denial(version, schedule=bad_zone)
        assert "homelab-autoscaler-reserved-keys" in denial(version, machineTemplate=bad_label)
