"""Rollouts also wake the machines of a pool without wake on demand. Pods must not take such a pool over."""

from datetime import timedelta

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.cluster import NAMESPACE
from virtual.drivers import redfish_slot_spec
from virtual.kept_nodes import boots, sleeping_pool
from virtual.pending_pods import create_pending_pod

from homelab_api.core import Pod
from homelab_api.core.apps import Deployment
from homelab_api.v2alpha1 import Call, NodeReclaim
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from kube_sandbox.kubelet.runtime import RUN_SECONDS

pytestmark = pytest.mark.exhaustive

ON_MACHINE = {"nodeSelector": {"kubernetes.io/hostname": "node-m"}}
SHARED_PC = {"killIfCommands": ["game"], "activityCheck": ACTIVITY_CHECK}
TOLERATE_ALL = [{"operator": "Exists"}]


def deploy(cluster, **spec):
    labels, pod = {"app": "web"}, {"containers": [{"name": "c", "image": "app"}], **ON_MACHINE, **spec}
    body = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    cluster.client.create_json(Deployment, {"metadata": {"name": "web"}, "spec": body}, NAMESPACE)


def unclaim(cluster):
    return " ".join(modes.set_auto(Actor(cluster.client, cluster.clock), cluster.slot()).messages)


@pytest.mark.parametrize("is_claimed", [False, True])
def test_deployment_does_not_keep_the_machine_on_after_a_rollout(cluster, is_claimed):
    agent = sleeping_pool(cluster, pool={})
    if is_claimed:
        cluster.claim_and_wait_until_ready(call=Call.MANUAL, expires_at=cluster.time.now() + timedelta(seconds=200))
    deploy(cluster)
    agent.set_image("v2")
    cluster.run(480)
    assert (boots(cluster), cluster.power()) == (1, "off")


def test_task_that_starts_during_a_rollout_finishes(cluster):
    agent = sleeping_pool(cluster, pool={})
    deploy(cluster)
    metadata = {"annotations": {RUN_SECONDS: "500"}}
    create_pending_pod(cluster.client, "task", metadata=metadata, restartPolicy="Never", **ON_MACHINE)
    agent.set_image("v2")
    cluster.run(1300)
    assert (cluster.get(Pod, "task").status.phase, boots(cluster), cluster.power()) == ("Succeeded", 1, "off")


@pytest.mark.parametrize("case", ["button", "owner", "claim"])
def test_pod_that_tolerates_everything_does_not_undo_a_manual_shutdown(cluster, case):
    slot = SHARED_PC if case == "owner" else None
    sleeping_pool(cluster, pool={"manualPowerOn": {"keepFor": "2h"}}, slot=slot)
    if case == "claim":
        cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    else:
        cluster.press_power_button()
    cluster.run(60)
    deploy(cluster, tolerations=TOLERATE_ALL)
    cluster.run(30)
    cluster.press_power_button()
    cluster.run(70)
    if case == "claim":
        unclaim(cluster)
    cluster.run(1200)
    assert (boots(cluster), cluster.power()) == (1, "off")


@pytest.mark.parametrize("suspends", [False, True])
def test_rollout_wakes_a_pc_that_its_owner_turned_off_or_suspended_and_powers_it_off_again(cluster, suspends):
    agent = sleeping_pool(cluster, pool={}, slot=redfish_slot_spec("m") | SHARED_PC)
    cluster.set_behaviour("m", suspends=suspends)
    for seconds in (100, 900):
        cluster.press_power_button()
        cluster.run(seconds)
    agent.set_image("v2")
    cluster.run(1500)
    assert agent.images() == {"v2"}
    assert (cluster.power(), cluster.get(NodeReclaim, "m")) == ("off", None)
