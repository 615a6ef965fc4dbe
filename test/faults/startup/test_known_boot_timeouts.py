"""Boots that end near or after their deadline.

Reproduces bug reports of other projects. See "Boot timeouts" in test/field-reports.md.
"""

import pytest

from homelab_api.v2alpha1 import Call


@pytest.mark.exhaustive
def test_machine_that_always_times_out_is_tried_three_times_then_backs_off(cluster):
    cluster.add_machine(never_boots=True)
    cluster.run_autoscaler(1, 1700)
    assert cluster.commands() == ["on"] * 3, "one startup for each claim, then no commands"
    assert cluster.condition(cluster.slot(), "Exhausted")
    assert cluster.reasons("m").count("Exhausted") == 1
    cluster.run_autoscaler(1, 2900)
    assert cluster.commands() == ["on"] * 6, "three more attempts after the backoff"


@pytest.mark.exhaustive
def test_boot_that_outlasts_its_claim_is_not_interrupted_and_serves_the_next_claim(cluster):
    cluster.add_machine(boot_seconds=cluster.settings.job_timeout + cluster.settings.registration_wait + 30)
    cluster.run_autoscaler(1, 700)
    assert "off" not in cluster.commands()
    assert sorted(claim.phase for claim in cluster.claims()) == ["failed", "ready"]


@pytest.mark.exhaustive
@pytest.mark.parametrize(("boot_seconds", "script_seconds"), [(385.0, 0.0), (150.0, 290.0)])
def test_boot_timeout_does_not_depend_on_script_duration(cluster, boot_seconds, script_seconds):
    cluster.add_machine(boot_seconds=boot_seconds)
    cluster.set_power_script("on", "m", seconds=script_seconds)
    assert cluster.increase_size()
    (claim,) = cluster.claims()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=730)
    cluster.run(1000)
    assert cluster.phase(claim) == "ready"
    assert cluster.commands() == ["on"]
    assert len(cluster.claims()) == 1


@pytest.mark.exhaustive
def test_custom_startup_job_timeout_extends_registration_timeout(cluster):
    cluster.add_machine(slot={"startupPodSpec": {"image": "power", "command": ["on", "m"], "timeoutSeconds": 500}})
    cluster.set_behaviour("m", boot_seconds=560.0)
    claim = cluster.claim_and_wait_until_ready()
    assert cluster.commands() == ["on"]
    assert cluster.refetch(claim).status.attempt == 1


@pytest.mark.exhaustive
def test_registration_timeout_is_not_reset_by_operator_restarts(cluster):
    cluster.add_machine(never_boots=True)
    claim = cluster.create_claim()
    cluster.until("the Job runs", lambda: any(job.status.start_time for job in cluster.jobs()))
    began = cluster.seconds
    for _ in range(7):
        cluster.run(50)
        assert cluster.phase(claim) == "booting"
        cluster.restart()
    cluster.until("failed", lambda: cluster.phase(claim) == "failed", within=60)
    assert 388 <= cluster.seconds - began <= 395
    assert cluster.refetch(claim).status.message.startswith("node node-m did not register within 6m30s. ")


@pytest.mark.exhaustive
def test_slow_machine_boots_within_max_node_provision_time(cluster):
    cluster.apply_group(maxNodeProvisionTime="25m")
    cluster.add_machine(boot_seconds=1200)
    assert cluster.increase_size()
    claim = cluster.claims()[0]
    allowed = (claim.spec.deadline_at - claim.spec.requested_at).total_seconds()
    assert allowed >= 25 * 60
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=allowed)
    assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
def test_machines_that_never_become_ready_do_not_accumulate_powered_on(cluster):
    taint = {"key": "node.cilium.io/agent-not-ready", "effect": "NoExecute"}
    for number in range(4):
        cluster.add_machine(f"m{number}", startup_taints=(taint,), startup_taints_clear=None)
    max_on = 0
    for _ in range(360):
        missing = 2 - cluster.target_size()
        if missing > 0 and not cluster.increase_size(missing):
            cluster.increase_size(1)
        cluster.run(10)
        target_size = cluster.target_size()
        on = sum(cluster.power(f"m{number}") != "off" for number in range(4))
        shutting_down = sum(claim.committed and not claim.wants_machine for claim in cluster.claims())
        assert on <= target_size + shutting_down
        max_on = max(max_on, on)
    assert max_on >= 2
    for number in range(4):
        assert cluster.commands(f"m{number}").count("on") <= 6, "at most two rounds of attempts per hour"
    cluster.run(1200)
    assert all(cluster.power(f"m{number}") == "off" for number in range(4)), "no failed boot is left running"


@pytest.mark.exhaustive
def test_machine_that_joins_after_its_claim_is_gone_is_powered_off(cluster):
    cluster.add_machine(boot_seconds=60)
    cluster.set_behaviour("m", join_refused=True)
    cluster.set_power_script("off", "m", commands_sent=0, code=0)
    claim = cluster.create_claim(ttl_seconds_after_finished=120)
    cluster.until("the claim is collected", lambda: cluster.phase(claim) == "gone")
    assert cluster.power() == "up", "the shutdown script succeeded without effect"
    cluster.run(3600)
    cluster.scripts.scripts.clear()
    cluster.set_behaviour("m", join_refused=False)
    cluster.until("Node registered", lambda: cluster.node() is not None)
    assert cluster.target_size() == 0
    cluster.until("off again", lambda: cluster.power() == "off", within=300)
    writes = [str(write) for write in cluster.writes() if "node-m" in str(write)]
    assert cluster.commands() == ["on", "off"]
    assert writes


@pytest.mark.exhaustive
@pytest.mark.parametrize("seconds_late", [-1, 0])
def test_boot_that_ends_at_its_deadline_is_either_ready_or_failed(cluster, seconds_late):
    timeout = cluster.settings.job_timeout + cluster.settings.registration_wait
    cluster.add_machine(boot_seconds=timeout + seconds_late, firmware_delay=0)
    claim = cluster.create_claim()
    cluster.until("ready or failed", lambda: cluster.phase(claim) in {"ready", "failed"})
    cluster.run(600)
    outcomes = [reason for reason in cluster.reasons(claim.name) if reason in {"ClaimReady", "ClaimFailed"}]
    assert len(outcomes) == 1
    if outcomes == ["ClaimReady"]:
        assert cluster.commands() == ["on"]
        assert cluster.phase(claim) == "ready"
    else:
        assert cluster.commands() == ["on", "off"]
        assert cluster.power() == "off"


@pytest.mark.exhaustive
def test_claim_deleted_just_before_node_joins_leaves_no_node_and_powers_off(cluster):
    cluster.add_machine(boot_seconds=60, firmware_delay=1)
    claim = cluster.create_claim()
    cluster.until("booting", lambda: cluster.power() == "booting")
    cluster.run(59.8)
    cluster.delete_claim(claim, "DeletedByHand")
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    cluster.run(300)
    assert cluster.power() == "off"
    assert cluster.node() is None
    assert cluster.commands() == ["on", "off"]
    next_claim = cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    assert not cluster.node().spec.unschedulable
    assert cluster.phase(next_claim) == "ready"
