"""A newer claim waits for the boot of the claim that it supersedes, without a second power-on."""

import pytest
from virtual.drivers import redfish_slot_spec
from virtual.queries import is_off_and_idle, job_commands
from virtual.request_hooks import RequestHook

from homelab_api.core import Job
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import NodeClaim
from homelab_autoscaler.actions import modes
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.faults

NO_NETWORK = {"key": "node.cilium.io/agent-not-ready", "effect": "NoSchedule"}


def supersede_during_boot(cluster, script=None, **machine):
    cluster.add_machine(**{"boot_seconds": 20} | machine)
    cluster.set_power_script("on", "m", **script or {})
    cluster.create_claim()
    cluster.run(3)
    return cluster.create_manual_claim("newer")


@pytest.mark.parametrize("script", [{}, {"seconds": 30}, {"seconds": 5, "code": 1}], ids=["done", "running", "failing"])
def test_newer_claim_gets_the_machine_across_a_restart_and_powers_it_off_later(cluster, script):
    claim = supersede_during_boot(cluster, script)
    cluster.run(1)
    cluster.restart()
    cluster.run(5)
    assert cluster.condition(cluster.refetch(claim), "Waiting").reason == "EarlierStartupRunning"
    assert len(cluster.jobs()) == 1
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=60)
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster), step=5)
    assert cluster.commands() == ["on", "off"]


def test_job_that_is_missing_from_the_cache_is_not_repeated(cluster):
    cluster.operator.paused_kinds.add(Job)
    claim = supersede_during_boot(cluster, {"seconds": 14})
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=60)
    assert cluster.commands() == ["on"]


@pytest.mark.slow
@pytest.mark.parametrize("script", [{}, {"seconds": 2000}])
def test_claim_runs_its_own_script_only_after_the_window_of_the_earlier_boot(cluster, script):
    claim = supersede_during_boot(cluster, script, never_boots=True)
    cluster.run(720)
    assert (cluster.phase(claim), cluster.commands()) == ("pending", ["on"])
    cluster.run(240)
    assert cluster.commands() == ["on", "on"]


@pytest.mark.slow
@pytest.mark.parametrize("code", [1, 0])
def test_harmless_startup_is_repeated_when_its_job_has_had_no_effect(cluster, code):
    script = {"seconds": 5, "code": code, "commands_sent": 0}
    claim = supersede_during_boot(cluster, script, slot=redfish_slot_spec("m"))
    cluster.set_power_script("on", "m")
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=120)
    assert job_commands(cluster) == ["on"]


@pytest.mark.slow
def test_script_is_not_repeated_if_the_node_loses_its_heartbeat_at_the_gate(cluster):
    claim = supersede_during_boot(cluster, taints=(NO_NETWORK,))
    cluster.until("committed", lambda: cluster.refetch(claim).committed)
    cluster.set_behaviour("m", kubelet_hung=True)
    cluster.run(90)
    cluster.set_behaviour("m", kubelet_hung=False)
    cluster.set_taints()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=90)
    assert cluster.commands() == ["on"]


def test_newer_claim_does_not_wait_for_a_job_that_was_never_unsuspended(cluster):
    cluster.add_machine(boot_seconds=5)
    cluster.kill_operator()
    cluster.create_claim()
    cluster.run(2)
    cluster.start()
    RequestHook(cluster, lambda _, __, body: b'"booting"' in body, action=lambda: cluster.create_manual_claim("newer"))
    cluster.run(30)
    assert ({claim.phase for claim in cluster.claims()}, cluster.commands()) == ({"failed", "ready"}, ["on"])


def test_third_claim_does_not_wait_for_a_boot_that_has_finished(cluster):
    claim = supersede_during_boot(cluster)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready")
    cluster.press_power_button()
    cluster.run(90)
    third = cluster.create_manual_claim("third")
    cluster.until("ready", lambda: cluster.phase(third) == "ready", within=60)


@pytest.mark.slow
def test_timeout_at_the_gate_keeps_a_pod_that_started_during_an_operator_outage(cluster):
    claim = supersede_during_boot(cluster)
    cluster.until("committed", lambda: cluster.refetch(claim).committed, step=0.2)
    cluster.kill_operator()
    cluster.create_pod("app")
    cluster.run(300)
    cluster.set_taints(NO_NETWORK)
    cluster.start()
    cluster.run(60)
    assert cluster.commands() == ["on"]


@pytest.mark.parametrize("boot_seconds", [20, pytest.param(900, marks=pytest.mark.slow)])
def test_waiting_claim_that_expires_powers_the_machine_off_after_its_boot(cluster, boot_seconds):
    claim = supersede_during_boot(cluster, boot_seconds=boot_seconds)
    cluster.run(1)
    expiry = MergePatch({"spec": {"expiresAt": format_time(cluster.time.now())}})
    cluster.client.patch(NodeClaim, claim.name, claim.namespace, expiry)
    cluster.run(boot_seconds - 10)
    assert cluster.commands() == ["on"]
    cluster.until("off", lambda: is_off_and_idle(cluster), within=1200, step=5)
    assert cluster.commands() == ["on", "off"]


def test_deleting_the_waiting_claim_powers_the_machine_off(cluster):
    claim = supersede_during_boot(cluster, {"seconds": 30})
    cluster.run(2)
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster), within=200, step=5)


def test_boot_of_a_superseded_claim_counts_on_its_circuit(cluster):
    circuit = {"circuit": {"name": "garage"}}
    supersede_during_boot(cluster, slot=circuit)
    cluster.add_machine("n", slot=circuit)
    cluster.create_claim("n")
    assert cluster.until("n boots", lambda: cluster.commands("n"), within=40) > 15


@pytest.mark.slow
def test_boot_that_fails_at_the_gate_gets_one_shutdown_once_it_is_no_longer_requested(cluster):
    supersede_during_boot(cluster, taints=(NO_NETWORK,))
    cluster.run(1200)
    assert (cluster.commands(), cluster.slot().status.display_status) == (["on"], "Problem")
    modes.set_auto(Actor(cluster.client, cluster.clock), cluster.slot())
    cluster.run(120)
    assert (cluster.commands(), any(claim.committed for claim in cluster.claims())) == (["on", "off"], False)
