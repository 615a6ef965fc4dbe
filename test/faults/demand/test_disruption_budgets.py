"""Replicas that share a PodDisruptionBudget leave an idle machine one after the other."""

from datetime import timedelta

import pytest
from virtual.cluster import NAMESPACE

from homelab_api.core.apps import Deployment
from homelab_api.core.policy import PodDisruptionBudget
from homelab_api.v2alpha1 import Call
from kube_sandbox.kubelet.runtime import READY_SECONDS

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]

LABELS = {"app": "web"}


def place_replicas(cluster, replicas, ready_seconds, drain=None, budget=None, *, expires=False):
    """Run all replicas on machine m, and then add a node that stays on."""
    cluster.apply_group(wakeOnDemand={"idleTimeout": "1m"}, drain=drain or {})
    for machine in ("m", "other"):
        cluster.add_machine(machine, boot_seconds=3, stop_seconds=1)
    expiry = {"expires_at": cluster.time.now() + timedelta(seconds=ready_seconds + 120)} if expires else {}
    cluster.create_claim("m", Call.MANUAL if expires else Call.WAKE_ON_DEMAND, **expiry)
    metadata = {"labels": LABELS, "annotations": {READY_SECONDS: str(ready_seconds)}}
    template = {"metadata": metadata, "spec": {"containers": [{"name": "c", "image": "app"}]}}
    specs = {
        Deployment: {"replicas": replicas, "template": template},
        PodDisruptionBudget: budget or {"maxUnavailable": 1},
    }
    for kind, spec in specs.items():
        body = {"metadata": {"name": "web"}, "spec": {"selector": {"matchLabels": LABELS}, **spec}}
        cluster.client.create_json(kind, body, NAMESPACE)
    cluster.until("ready", lambda: nodes_of_ready_replicas(cluster) == ["node-m"] * replicas, step=10)
    cluster.claim_and_wait_until_ready("other", call=Call.MANUAL)


def nodes_of_ready_replicas(cluster):
    pods = (pod for pod in cluster.pods() if pod.metadata.labels.get("app") == "web" and not pod.deleting)
    return [p.spec.node_name for p in pods if any((c.type, c.status) == ("Ready", "True") for c in p.status.conditions)]


def follow(cluster, seconds):
    """Run until machine m is off. Return the fewest ready replicas and the number of claims that m has had."""
    counts, claims = [], set()
    while len(counts) * 10 < seconds and cluster.power() != "off":
        counts.append(len(nodes_of_ready_replicas(cluster)))
        claims |= {claim.uid for claim in cluster.claims() if claim.slot_name == "m"}
        cluster.run(10)
    return min(counts), len(claims)


@pytest.mark.parametrize(
    ("replicas", "ready_seconds", "options"),
    [
        (2, 30, {}),
        (2, 30, {"budget": {"minAvailable": 1}, "expires": True}),
        (2, 30, {"drain": {"onTimeout": "Force"}}),
        (4, 150, {}),
    ],
)
def test_replicas_move_in_one_drain_despite_a_restart(cluster, replicas, ready_seconds, options):
    place_replicas(cluster, replicas, ready_seconds, **options)
    cluster.until("the first eviction", lambda: len(nodes_of_ready_replicas(cluster)) < replicas, within=200)
    cluster.restart()
    assert (follow(cluster, 900), cluster.power()) == ((replicas - 1, 1), "off")


@pytest.mark.parametrize("drain", [{}, {"onTimeout": "Force"}, {"onTimeout": "Force", "timeout": "30s"}])
def test_slow_replacement_cancels_the_drain_until_it_is_ready(cluster, drain):
    place_replicas(cluster, 2, 400, drain)
    assert (follow(cluster, 900), cluster.power()) == ((1, 2), "off")


def test_machine_stays_on_if_its_pool_would_delete_both_replicas_at_once(cluster):
    place_replicas(cluster, 2, 30, {"onTimeout": "Force", "timeout": "0s"})
    assert (follow(cluster, 200), cluster.power()) == ((2, 1), "up")
