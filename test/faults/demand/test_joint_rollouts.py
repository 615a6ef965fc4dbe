"""A rollout that needs several machines to be on together completes once they can be, and never loops."""

import pytest
from virtual.cluster import NAMESPACE
from virtual.kept_nodes import NEVER_READY, boots, sleeping_pool, wait_until_off

from homelab_api.v2alpha1 import Call, Node, NodeReclaim
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.requests import Off, StoredRequests

pytestmark = pytest.mark.exhaustive


def keep_off(cluster, name):
    cluster.annotate(cluster.slot(name), StoredRequests(off=Off()).to_annotation())
    return lambda: cluster.annotate(cluster.slot(name), {StoredRequests.annotation: None})


def reclaim(cluster, name):
    body = {"metadata": {"name": name}, "spec": {"slotRef": {"name": name}}}
    cluster.client.create_json(NodeReclaim, body, NAMESPACE)
    return lambda: cluster.client.delete(NodeReclaim, name, NAMESPACE)


def close_window(cluster, name):
    cluster.apply_schedule(slot=name, schedule={"windows": [{"from": "09:33", "to": "09:37"}]})
    return lambda: None


def assert_completes(cluster, agent, within=150, **expected_boots):
    cluster.until("rolled out", agent.is_rolled_out, within=within, step=5)
    cluster.run(120)
    assert agent.is_rolled_out()
    wait_until_off(cluster)
    cluster.run(300)
    assert agent.images() == {"v2"}
    assert {name: boots(cluster, name) for name in expected_boots} == expected_boots


@pytest.mark.parametrize(
    ("block", "seconds", "wakes", "options"),
    [
        (keep_off, 1800, 2, {"graceful": True}),
        (keep_off, 910, 1, {}),
        (keep_off, 935, 2, {}),
        (reclaim, 1800, 2, {"tolerations": []}),
        (close_window, 1800, 2, {}),
    ],
)
def test_rollout_completes_when_the_second_machine_becomes_available(cluster, block, seconds, wakes, options):
    agent = sleeping_pool(cluster, "ab", **options)
    unblock = block(cluster, "b")
    agent.set_image("v2")
    cluster.run(seconds)
    assert boots(cluster, "b") == 0
    cluster.restart()
    unblock()
    assert_completes(cluster, agent, a=wakes, b=1)


def test_first_machine_waits_for_throttled_boots(cluster):
    agent = sleeping_pool(cluster, "abc")
    cluster.apply_group(maxNodeProvisionTime="20m", maxSize=1)
    for name in "abc":
        cluster.client.patch(Node, name, NAMESPACE, MergePatch({"spec": {"circuit": {"name": "rack"}}}))
        cluster.set_behaviour(name, boot_seconds=500.0)
    agent.set_image("v2")
    cluster.until("rolled out", agent.is_rolled_out, within=1800, step=5)
    wait_until_off(cluster)
    assert [boots(cluster, name) for name in "abc"] == [1, 1, 1]


def test_machine_that_leaves_after_the_rollout_does_not_keep_the_other_on(cluster):
    agent = sleeping_pool(cluster, "ab")
    agent.set_image("v2")
    cluster.run(100)
    keep_off(cluster, "b")
    wait_until_off(cluster, within=300)


def test_version_that_never_becomes_ready_is_given_up_after_the_machines_were_on_together(cluster):
    agent = sleeping_pool(cluster, "ab")
    allow = keep_off(cluster, "b")
    agent.set_image("v2", NEVER_READY)
    cluster.run(1000)
    allow()
    cluster.run(1200)
    cluster.create_claim("b", Call.MANUAL)
    cluster.run(120)
    assert (boots(cluster, "a"), cluster.power("a")) == (2, "off")


def test_machine_is_woken_at_most_three_times_if_another_keeps_leaving(cluster):
    agent = sleeping_pool(cluster, "ab")
    agent.set_image("v2", NEVER_READY)
    for _ in range(4):
        cluster.run(100)
        allow = keep_off(cluster, "b")
        cluster.run(1000)
        allow()
    assert boots(cluster, "a") == 3
