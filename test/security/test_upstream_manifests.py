"""Manifests in the shape of homecluster-dev/homelab-autoscaler pass the webhook and the admission policies."""

import sys

import pytest
from harness.pool import POWER_SCRIPT
from upstream import homelab

from homelab_api import names
from homelab_api.core import ConfigMap
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.runtime import ApiError

pytestmark = [pytest.mark.security, pytest.mark.timeout(300), pytest.mark.usefixtures("operator")]

NAME = "upstream"


def power_pod(action):
    volumes = [
        {"name": "bmc", "mountPath": "/etc/bmc", "secretName": "bmc"},
        {"name": "hosts", "mountPath": "/hosts", "configMapName": NAME},
    ]
    return homelab.pod(action, NAME, command=[sys.executable, "-SEc", POWER_SCRIPT], volumes=volumes)


@pytest.fixture(scope="module")
def author(cluster):
    return cluster.actor("upstream-user", "homelab-autoscaler-admin").client


@pytest.mark.exhaustive
def test_upstream_manifests_boot_a_machine_and_power_it_off(cluster, pool, author):
    cluster.add_hardware(NAME)
    cluster.client.create_json(ConfigMap, {"metadata": {"name": NAME}}, pool.namespace)
    author.create_json(Group, homelab.group(NAME), pool.namespace)
    slot = homelab.slot(NAME, NAME, startupPodSpec=power_pod("on"), shutdownPodSpec=power_pod("off"))
    author.create_json(Node, slot, pool.namespace)
    claim = author.create_json(NodeClaim, homelab.claim(NAME, NAME), pool.namespace)

    pool.until("the claim is ready", lambda: pool.phase(claim) == "ready")
    node = pool.node(f"node-{NAME}")
    assert node.metadata.labels.items() >= slot["spec"]["nodeLabels"].items() | {(names.LABEL_GROUP, NAME)}
    assert node.metadata.annotations.items() >= slot["spec"]["nodeAnnotations"].items()
    assert [taint.key for taint in node.spec.taints] == ["example.com/batch"]

    author.delete(NodeClaim, claim.name, pool.namespace)
    pool.until("the shutdown is confirmed", lambda: pool.slot(NAME).status.last_shutdown_time)
    assert (cluster.power(NAME), cluster.commands(NAME)) == ("off", ["on", "off"])
    author.delete(Node, NAME, pool.namespace)
    author.delete(Group, NAME, pool.namespace)


def test_slot_with_different_group_labels_is_rejected(pool, author):
    slot = homelab.slot("two-pools", "desk")
    slot["metadata"]["labels"][names.LABEL_GROUP] = "pool"
    with pytest.raises(ApiError, match='"group: desk" name different pools'):
        author.create_json(Node, slot, pool.namespace)
