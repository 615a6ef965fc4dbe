"""A frozen pool powers, drains and cordons nothing, and claim deadlines are extended accordingly."""

from contextlib import nullcontext
from datetime import timedelta

import pytest
from virtual.cli import run_cli
from virtual.queries import job_commands
from virtual.request_hooks import RequestHook, is_job_creation

from homelab_api.core import Job
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Group, GroupCondition, NodeReclaim
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.commands import freeze as cli_freeze
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.provider.errors import CallError
from homelab_autoscaler.provider.state.pool import NodeRef
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.boot.record import Boot, Origin
from homelab_autoscaler.slot.freeze import Freeze

pytestmark = pytest.mark.faults


def set_freeze_annotation(cluster, value):
    """Set the pool's freeze annotation to a raw value. None removes it."""
    metadata = {"annotations": {Freeze.annotation: value}}
    cluster.client.patch(Group, "pool", "lab", MergePatch({"metadata": metadata}))


def freeze(cluster, seconds, reason="new breaker", since=None):
    now = cluster.time.now().replace(microsecond=0)
    set_freeze_annotation(cluster, Freeze(now + timedelta(seconds=seconds), since or now, reason).serialize())


def frozen_condition(cluster):
    return cluster.condition(cluster.get(Group, "pool"), GroupCondition.FROZEN)


def workloads(cluster):
    return [pod for pod in cluster.pods() if pod.name.startswith("app")]


def test_frozen_pool_reports_end_time_reason_and_unfreeze(cluster):
    cluster.add_machine()
    freeze(cluster, 600)
    cluster.run(1)
    text = frozen_condition(cluster).message
    assert "new breaker" in text
    assert format_time(cluster.time.now().replace(microsecond=0) + timedelta(seconds=599)) in text
    operator_writes = cluster.operator.client.transport.writes
    operator_writes.clear()
    cluster.run(590)
    assert operator_writes == [], "an idle frozen pool must cause no writes"
    cluster.run(15)
    assert frozen_condition(cluster) is None
    assert [reason for reason in cluster.reasons("pool") if reason in {"Frozen", "Unfrozen"}] == ["Frozen", "Unfrozen"]


@pytest.mark.slow
def test_claim_with_suspended_job_can_be_deleted_during_freeze(cluster):
    cluster.add_machine()
    claim = cluster.create_claim()
    RequestHook(cluster, is_job_creation, action=lambda: freeze(cluster, 36000))
    cluster.run(100)
    cluster.delete_claim(claim)
    cluster.until("ended", lambda: cluster.phase(claim) in {"completed", "gone"}, within=300)
    assert job_commands(cluster) == []
    assert cluster.client.list(Job, "lab").items == []


@pytest.mark.exhaustive
def test_reclaim_works_during_freeze(cluster):
    cluster.add_machine(slot={"killIfCommands": ["game"]})
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    freeze(cluster, 3600)
    cluster.run(5)
    body = {"metadata": {"name": "m", "namespace": "lab"}, "spec": {"slotRef": {"name": "m"}, "reason": "game"}}
    cluster.client.create_json(NodeReclaim, body, "lab")
    cluster.until("reclaimed", lambda: cluster.get(NodeReclaim, "m").status.phase == "Held", within=60)
    assert workloads(cluster) == []
    assert cluster.reason(claim) == "EmergencyReclaim"
    assert cluster.power() == "up"
    assert job_commands(cluster) == ["on"]


@pytest.mark.exhaustive
def test_unreachable_machine_does_not_fail_claim_during_freeze(cluster):
    cluster.add_machine("m")
    claim = cluster.claim_and_wait_until_ready()
    freeze(cluster, 3600, "new router")
    cluster.run(5)
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.run(1500)
    assert cluster.phase(claim) == "ready"
    set_freeze_annotation(cluster, None)
    cluster.run(cluster.settings.boot_window() - 60)
    assert cluster.phase(claim) == "ready", "the grace period restarts after the freeze"
    cluster.until("claim failed", lambda: cluster.reason(claim) == "MachineGone", within=200)


@pytest.mark.slow
def test_autoscaler_cannot_resize_frozen_pool(cluster):
    for name in ("m", "n"):
        cluster.add_machine(name)
    claim = cluster.claim_and_wait_until_ready("m")
    freeze(cluster, 600)
    cluster.run(1)
    pool, scaler = cluster.provider()
    view = pool.view("pool")
    assert view.min_size == 1
    assert view.target == 1
    assert view.max_size == 1
    with pytest.raises(CallError, match=r"n: pool pool is frozen until .*: new breaker"):
        scaler.increase("pool", 1)
    node = cluster.node("m")
    with pytest.raises(CallError, match="cannot remove m: pool pool is frozen until"):
        scaler.delete("pool", [NodeRef(node.name, node.spec.provider_id)])
    assert cluster.phase(claim) == "ready"
    assert not cluster.refetch(claim).deleting
    cluster.run(600)
    pool, _ = cluster.provider()
    assert pool.view("pool").min_size == 0
    assert pool.view("pool").max_size == 2


def test_longer_freeze_is_shortened_only_if_its_pool_is_named(cluster):
    def remaining(pool):
        return Freeze.read(cluster.get(Group, pool)).until - cluster.time.now()

    cluster.apply_group("other")
    freeze(cluster, 7200)
    assert 'pool "pool" stays frozen until' in run_cli(cluster, "freeze --for 1h")
    assert (remaining("pool"), remaining("other")) == (timedelta(hours=2), timedelta(hours=1))
    run_cli(cluster, "freeze pool --for 1h")
    assert remaining("pool") == timedelta(hours=1)


def test_freeze_and_unfreeze_commands_change_pools(cluster, monkeypatch, capsys):
    def printed():
        """Return the lines about pools on stdout, and all of stderr."""
        output = capsys.readouterr()
        return [line for line in output.out.splitlines() if line.startswith("pool")], output.err

    monkeypatch.setattr(cli_freeze, "open_cluster", lambda *_: nullcontext(Cluster(cluster.client, cluster.clock)))
    cluster.apply_group("other")
    cluster.add_machine(boot_seconds=100)
    claim = cluster.create_claim()
    cluster.set_power_script("on", "m", seconds=30)
    cluster.run(5)
    cli_freeze.freeze(duration="90m", reason="new breaker")
    lines, stderr = printed()
    assert [line.split(" until ")[0] for line in lines] == ['pool "other" frozen', 'pool "pool" frozen']
    assert all(" Mar " in line and line.endswith(", for 1h30m") for line in lines)
    assert f"may power a machine on or off: {claim.name}-startup" in stderr
    cluster.run(5)
    assert "new breaker" in frozen_condition(cluster).message
    frozen_since = Freeze.read(cluster.get(Group, "pool")).since
    cli_freeze.freeze(["pool"], duration="2h")
    assert Freeze.read(cluster.get(Group, "pool")).since == frozen_since, "extending a freeze keeps its start time"
    cluster.run(5)
    capsys.readouterr()
    cli_freeze.unfreeze(["pool"])
    cli_freeze.unfreeze(["pool"])
    ended, repeated = printed()[0]
    assert ended.startswith('pool "pool" unfrozen. Before, it was frozen until ')
    assert repeated == 'pool "pool" is not frozen'
    cluster.run(5)
    assert frozen_condition(cluster) is None
    assert cluster.condition(cluster.get(Group, "other"), GroupCondition.FROZEN)
    set_freeze_annotation(cluster, "nonsense")
    cli_freeze.unfreeze()
    cluster.run(5)
    assert frozen_condition(cluster) is None
    with pytest.raises(CommandError, match=r'pool "rack" not found\. Available: other, pool'):
        cli_freeze.freeze(["rack"], duration="90m")


@pytest.mark.slow
def test_pool_that_is_frozen_before_its_slots_exist_powers_no_machine(cluster):
    freeze(cluster, 86400)
    cluster.add_machine(on=True)
    cluster.add_machine("off")
    cluster.create_claim("off")
    cluster.run(600)
    assert (cluster.commands(), cluster.commands("off"), cluster.node().spec.unschedulable) == ([], [], False)
    set_freeze_annotation(cluster, None)
    cluster.until("both act", lambda: (cluster.commands(), cluster.commands("off")) == (["off"], ["on"]), step=5)


@pytest.mark.exhaustive
def test_frozen_pool_adopts_running_workstation_afterwards_and_keeps_its_pods(cluster):
    cluster.apply_group(adoptRunningMachines=True)
    set_freeze_annotation(cluster, format_time(cluster.time.now() + timedelta(hours=1)))
    cluster.add_machine(on=True, slot={"killIfCommands": ["game"]}, boot_seconds=2, stop_seconds=1)
    cluster.until("the Node registers", cluster.node, within=10)
    cluster.create_pod("app")
    cluster.run(90)
    assert cluster.get(NodeReclaim, "m") is None
    assert cluster.claims() == []
    cluster.annotate(cluster.get(Group, "pool"), {Freeze.annotation: None})
    cluster.run(10)
    assert [claim.spec.request.call for claim in cluster.claims()] == [Call.ADOPT]
    assert [(pod.name, pod.deleting) for pod in cluster.pods()] == [("app", False)]


@pytest.mark.slow
@pytest.mark.parametrize(("lifetime", "commands"), [(60, []), (600, ["on", "off"])])
@pytest.mark.matrix
def test_freeze_does_not_move_the_expiry_of_a_waiting_claim(cluster, lifetime, commands):
    cluster.add_machine()
    freeze(cluster, 120)
    cluster.run(1)
    cluster.create_claim("m", Call.MANUAL, expires_at=cluster.time.now() + timedelta(seconds=lifetime))
    cluster.run(lifetime + 5)
    assert not any(claim.wants_machine for claim in cluster.claims())
    cluster.run(300)
    assert (cluster.commands(), cluster.slot().status.last_claim.reason) == (commands, "Expired")


def cut_power_during_freeze(cluster, window_end, **slot):
    """A window powers the machine on. It loses power at 09:02, in a freeze that lasts until 09:20."""
    cluster.add_machine(slot=slot, boot_seconds=3)
    cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": window_end}]}, gracefulShutdownTimeout="1s")
    cluster.advance_to("09:02")
    freeze(cluster, 18 * 60)
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)


@pytest.mark.slow
def test_machine_that_its_owner_powers_on_during_freeze_stays_on(cluster):
    cut_power_during_freeze(cluster, "09:05", killIfCommands=["steam"])
    cluster.advance_to("09:18")
    cluster.press_power_button()
    cluster.advance_to("09:21")
    cluster.restart()
    cluster.run(90)
    assert job_commands(cluster) == ["on"]
    assert cluster.get(NodeReclaim, "m") is not None


@pytest.mark.exhaustive
def test_kill_switch_that_a_freeze_postponed_does_not_apply_to_owners_next_power_on(cluster):
    cut_power_during_freeze(cluster, "10:00", killIfCommands=["steam"])
    cluster.apply_schedule(killSwitch=True)
    cluster.advance_to("09:05")
    cluster.press_power_button()
    cluster.advance_to("09:22")
    assert job_commands(cluster) == ["on"]


@pytest.mark.exhaustive
def test_reboot_in_an_open_window_during_freeze_is_no_manual_power_on(cluster):
    cut_power_during_freeze(cluster, "09:10", killIfCommands=["steam"])
    cluster.advance_to("09:04")
    cluster.press_power_button()
    cluster.advance_to("09:22")
    assert Boot.read(cluster.slot()).origin is Origin.OPERATOR
    assert (job_commands(cluster), cluster.get(NodeReclaim, "m")) == (["on"], None)
    assert cluster.condition(cluster.slot(), "Waiting").reason == "LeftOn", "it has an owner and no activity check"
