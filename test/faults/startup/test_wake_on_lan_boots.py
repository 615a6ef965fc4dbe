"""A Wake-on-LAN Job that gets no answer: the machine stays off, boots slowly, or has a new address."""

import json
from datetime import datetime

import pytest
from virtual.activity import ACTIVITY_CHECK
from virtual.cli import run_cli
from virtual.queries import is_off_and_idle
from virtual.wake_on_lan import network_card, wake_on_lan_slot_spec

from homelab_api import names

pytestmark = pytest.mark.faults

NO_ANSWER = "the machine did not answer at its last address 127.0.0.9"


@pytest.fixture
def card(cluster):
    with network_card(cluster, "m") as connected:
        cluster.restart()
        yield connected


def add_machine(cluster, boot_seconds=10, **slot):
    cluster.add_machine(slot=wake_on_lan_slot_spec() | slot, boot_seconds=boot_seconds, stop_seconds=1)
    cluster.annotate(cluster.slot(), {names.ANNOTATION_LAST_ADDRESS: "127.0.0.9"})
    cluster.run(1)


@pytest.mark.slow
@pytest.mark.usefixtures("card")
def test_address_is_recorded_only_for_a_ready_machine_with_wake_on_lan(cluster):
    add_machine(cluster)
    cluster.add_machine("other", boot_seconds=2)
    for name in ("m", "other"):
        cluster.claim_and_wait_until_ready(name)
        addresses = [{"type": "InternalIP", "address": "127.0.0.31"}]
        cluster.client.patch_status(cluster.node(name), {"addresses": addresses})
    cluster.run(1)
    recorded = [cluster.slot(name).metadata.annotations.get(names.ANNOTATION_LAST_ADDRESS) for name in ("m", "other")]
    assert recorded == ["127.0.0.31", None]


def test_machine_that_stays_off_is_reported_after_two_minutes_and_fails_when_announced(cluster, card):
    card.drops_packets = True
    add_machine(cluster)
    claim = cluster.create_claim()
    cluster.run(60)
    assert NO_ANSWER not in run_cli(cluster, "explain m")
    (deadline,) = json.loads(run_cli(cluster, "explain m -o json"))["deadlines"]
    cluster.run(65)
    for command in ("explain m", "status"):
        output = run_cli(cluster, command)
        assert all(text in output for text in (NO_ANSWER, "firmware", "ErP", "subnet")), output
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", step=10)
    status = cluster.refetch(claim).status
    assert status.finished_at.replace(microsecond=0) == datetime.fromisoformat(deadline["at"])
    assert NO_ANSWER in status.message
    assert "kubelet" not in status.message

    cluster.create_manual_claim("again")
    cluster.until("booting again", lambda: cluster.slot().status.display_status == "Starting", step=10)
    assert NO_ANSWER not in run_cli(cluster, "status")


def test_power_test_names_the_causes_before_it_fails(cluster, card, monkeypatch):
    monkeypatch.setattr("signal.signal", lambda *_: None)  # Keep the signal handlers of pytest.
    card.drops_packets = True
    add_machine(cluster)
    output = run_cli(cluster, "power test m --yes")
    before, _, after = output.partition("To stop it, press Ctrl-C.")
    assert NO_ANSWER in before
    assert before.count("Still waiting") < after.count("Still waiting")
    assert "did not power on" in after
    assert "kubelet" not in output


@pytest.mark.parametrize("is_released", [False, True])
def test_machine_that_boots_after_the_job_is_used_or_powered_off(cluster, card, is_released):
    add_machine(cluster, boot_seconds=200)
    claim = cluster.create_claim()
    cluster.run(130)
    assert NO_ANSWER in run_cli(cluster, "status")
    if not is_released:
        cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=90, step=10)
    cluster.delete_claim(claim)
    cluster.run(100)
    cluster.until("off", lambda: is_off_and_idle(cluster), step=10)


@pytest.mark.parametrize(
    "slot", [{}, {"killIfCommands": ["steam"], "activityCheck": ACTIVITY_CHECK}], ids=["plain", "owned"]
)
def test_claim_is_ready_with_its_node_although_the_last_address_does_not_answer(cluster, card, slot):
    card.drops_probes = True
    cluster.apply_group(nodeObjects="Keep")
    add_machine(cluster, **slot)
    for _ in range(2):  # The second boot finds a kept Node.
        cluster.annotate(cluster.slot(), {names.ANNOTATION_LAST_ADDRESS: "127.0.0.9"})
        claim = cluster.create_claim()
        cluster.run(20)
        assert cluster.phase(claim) == "ready"
        cluster.delete_claim(claim, "DeletedByHand")
        cluster.until("off", lambda: cluster.slot().status.display_status == "Off", step=10)
    assert cluster.commands() == ["on", "off"] * 2
    assert "JobDeleted" not in cluster.reasons()


def test_shutdown_waits_until_the_pod_of_the_stopped_job_has_ended(cluster, card):
    add_machine(cluster)
    cluster.set_power_script("on", "m", hangs=True)
    claim = cluster.create_claim()
    cluster.run(3)
    (pod,) = cluster.pods()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=20)
    cluster.delete_claim(claim)
    while any(other.uid == pod.uid and not other.ended for other in cluster.pods()):
        assert cluster.commands() == ["on"]
        cluster.run(0.1)
    cluster.until("off", lambda: is_off_and_idle(cluster), step=10)
