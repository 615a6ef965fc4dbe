"""What a user sees and can do when the last replica of a Longhorn volume blocks a drain."""

import re

import pytest
from virtual.longhorn import Longhorn

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]


@pytest.fixture
def longhorn(cluster):
    cluster.apply_group(wakeOnDemand={"idleTimeout": "3m"})
    cluster.add_machine(boot_seconds=3, stop_seconds=1)
    longhorn = Longhorn(cluster)
    longhorn.nodes_with_last_replica.add("node-m")
    cluster.claim_and_wait_until_ready(call=Call.WAKE_ON_DEMAND)
    cluster.run(10)  # A PodDisruptionBudget does not protect a pod that has not started.
    return longhorn


def wait_until_drain_is_given_up(cluster):
    cluster.until("cordoned", lambda: cluster.node().spec.unschedulable, within=200, step=5)
    cluster.until("uncordoned", lambda: not cluster.node().spec.unschedulable, within=360, step=5)
    cluster.run(30)


@pytest.mark.parametrize("drain", [{}, {"onTimeout": "Force", "timeout": "10s"}])
def test_explain_names_the_command_that_powers_off_after_the_replica_has_moved(cluster, cli, longhorn, drain):
    cluster.apply_group(drain=drain)
    wait_until_drain_is_given_up(cluster)
    text = cli("explain", "m")
    assert "Once that is solved, `homelab-autoscaler off m --for 10m`" in text
    assert ("Power it off, which can lose data" in text) == bool(drain)
    messages = [entry.message for obj in (cluster.slot(), *cluster.claims()) for entry in obj.status.conditions]
    assert min(re.findall(r"\d{4}-\S+Z", " ".join([text, *messages]))) > format_time(cluster.time.now())
    assert cluster.commands() == ["on"]
    longhorn.nodes_with_last_replica.clear()
    cli("off", "m", "--for", "10m")
    cluster.until("off", lambda: cluster.power() == "off", within=60)


@pytest.mark.usefixtures("longhorn")
def test_explain_warns_before_it_offers_to_force_the_drain(cluster, cli):
    cli("off", "m")
    cluster.run(330)
    assert re.search("only healthy replica .* can lose data, run `[^`]+ --force`", cli("explain", "m"))
