"""The probe of an SSH port leaves room for logins under a limit of five connections in 30 seconds."""

from datetime import timedelta

import pytest
from virtual.activity import ACTIVITY_CHECK

from homelab_api.v2alpha1 import Call
from homelab_autoscaler.util.ssh_limits import Reply

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]


def port(number):
    return {"tcpSocket": {"host": "m.lan", "port": number}}


def most_in_window(cluster, number):
    times = [at for at, _, probed in cluster.prober.connections if probed == number]
    return max(sum(first <= at <= first + timedelta(seconds=30) for at in times) for first in times)


def boot(cluster):
    claim = cluster.create_claim(call=Call.MANUAL)
    cluster.until("up", lambda: cluster.power() == "up")
    return claim


def wait_until_ready(cluster, claim, within):
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=within)


@pytest.mark.parametrize("number", [22, 2222])
@pytest.mark.parametrize("closed_for", [0, 3, 12, 90])
def test_boot_uses_three_connections_and_running_machine_two(cluster, number, closed_for):
    check = {"ssh": ACTIVITY_CHECK["ssh"] | {"port": number}}
    cluster.add_standalone_machine(slot={"probe": port(number), "activityCheck": check})
    cluster.prober.replies["m", number] = Reply.ANSWERED
    claim = boot(cluster)
    cluster.run(closed_for)
    cluster.prober.replies.clear()
    wait_until_ready(cluster, claim, within=17)
    cluster.run(40)
    assert most_in_window(cluster, number) <= 3
    cluster.prober.connections.clear()
    cluster.run(120)
    assert most_in_window(cluster, number) == 2


def test_other_port_is_not_slowed_down(cluster):
    cluster.add_standalone_machine(slot={"probe": port(445)})
    cluster.prober.replies["m", 445] = Reply.ANSWERED
    claim = boot(cluster)
    cluster.run(20)
    cluster.prober.replies.clear()
    wait_until_ready(cluster, claim, within=2)


@pytest.mark.parametrize(("first", "readiness", "within"), [(22, 445, 2), (445, 22, 17)])
def test_readiness_probe_waits_only_for_its_own_port(cluster, first, readiness, within):
    cluster.add_standalone_machine(slot={"probe": port(first) | {"readiness": port(readiness)}})
    cluster.prober.not_ready.add("m")
    claim = boot(cluster)
    cluster.run(50)
    cluster.prober.not_ready.clear()
    wait_until_ready(cluster, claim, within)
    assert most_in_window(cluster, 22) <= 3


def test_unknown_port_is_slowed_down_once_a_firewall_has_rejected_it(cluster):
    cluster.add_standalone_machine(slot={"probe": port(2200)})
    cluster.prober.replies["m", 2200] = Reply.BLOCKED
    claim = boot(cluster)
    cluster.run(100)
    assert most_in_window(cluster, 2200) == 1
    cluster.prober.replies.clear()
    wait_until_ready(cluster, claim, within=33)
    cluster.run(120)
    assert most_in_window(cluster, 2200) == 2


def test_block_by_other_clients_does_not_make_running_machine_look_off(cluster):
    cluster.add_standalone_machine()
    cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    before = cluster.slot().status.probe
    cluster.prober.replies["m", 22] = Reply.BLOCKED
    cluster.run(90)
    cluster.prober.replies.clear()
    cluster.run(40)
    assert (cluster.slot().status.probe, cluster.commands()) == (before, ["on"])
