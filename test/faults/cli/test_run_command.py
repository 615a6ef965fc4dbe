"""The request of `run MACHINE -- COMMAND` on virtual time. test/e2e/test_run_command_process.py runs real commands."""

from types import SimpleNamespace

import pytest
from virtual.pending_pods import CAPACITY

from homelab_autoscaler.cli import script
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.runtime import TransportError

pytestmark = pytest.mark.faults

PAST_EXPIRY = 330


def add_machine(cluster, **options):
    cluster.add_machine(**{"boot_seconds": 3, "stop_seconds": 1, "slot": {"nodeCapacity": CAPACITY}, **options})
    cluster.run(2)


def start(cluster, timeout=900):
    clock = SimpleNamespace(now=cluster.clock.now, monotonic=cluster.clock.monotonic, sleep=cluster.run)
    connection = Cluster(cluster.client, clock)
    request = script.HeldMachine(connection, cluster.slot())
    script.wait_until_ready(connection, [request], timeout)
    return request


def work(cluster, seconds, *requests):
    for _ in range(int(seconds / script.CHECK_INTERVAL)):
        cluster.run(script.CHECK_INTERVAL)
        for request in requests:
            request.extend()


def current(cluster):
    (claim,) = (entry for entry in cluster.claims() if entry.wants_machine)
    return claim


def fail_requests(cluster, after, seconds):
    begin = cluster.clock.monotonic() + after

    def fail(*_):
        if begin <= cluster.clock.monotonic() < begin + seconds:
            raise TransportError("connection refused")

    cluster.client.before_request(fail)


@pytest.mark.slow
def test_machine_stays_on_until_the_last_of_two_scripts_has_ended(cluster):
    add_machine(cluster)
    first, second = start(cluster), start(cluster)
    work(cluster, 40, first, second)
    work(cluster, PAST_EXPIRY, second)
    assert cluster.commands() == ["on"]
    cluster.until("off", lambda: cluster.commands() == ["on", "off"], within=PAST_EXPIRY, step=10)


def test_command_runs_once_the_machine_is_ready(cluster, capfd):
    def sleep(seconds, stop=None):
        return cluster.run(seconds) if stop is None else True  # The virtual cluster has only one thread.

    add_machine(cluster)
    clock = SimpleNamespace(now=cluster.clock.now, monotonic=cluster.clock.monotonic, sleep=sleep)
    command = ["sh", "-c", "echo started >&2; exit 7"]
    assert script.run(Cluster(cluster.client, clock), [cluster.slot()], command, 60) == 7
    assert capfd.readouterr().err.endswith("m is ready\nstarted\n")


def test_script_does_not_end_mode_off(cluster, cli):
    add_machine(cluster)
    cli("off", "m")
    with pytest.raises(CommandError, match=r"not run.*set to off"):
        start(cluster)
    assert not cluster.claims()


@pytest.mark.exhaustive
class TestWait:
    def test_boot_may_take_longer_than_the_expiry(self, cluster):
        add_machine(cluster, boot_seconds=PAST_EXPIRY)
        start(cluster)
        assert (current(cluster).phase, cluster.commands()) == ("ready", ["on"])

    @pytest.mark.parametrize(("timeout", "reason"), [(900, "its boot failed"), (20, r"after 20s \(Starting")])
    def test_machine_that_does_not_boot_is_reported_and_not_requested_again(self, cluster, timeout, reason):
        add_machine(cluster)
        cluster.make_unbootable("m")
        with pytest.raises(CommandError, match=reason):
            start(cluster, timeout)
        cluster.run(PAST_EXPIRY)
        assert not any(entry.wants_machine for entry in cluster.claims())


@pytest.mark.exhaustive
class TestOtherRequests:
    def test_short_keep_for_is_extended(self, cluster):
        cluster.apply_group(manualPowerOn={"keepFor": "2m"})
        add_machine(cluster)
        cluster.run(60)
        cluster.press_power_button()
        cluster.until("claimed", cluster.claims)
        work(cluster, PAST_EXPIRY, start(cluster))
        assert "off" not in cluster.commands()
        cluster.until("off", lambda: "off" in cluster.commands(), within=PAST_EXPIRY, step=10)

    def test_script_outlasts_a_pool_claim(self, cluster, cli):
        add_machine(cluster)
        cli("on", "--pool", "pool")
        request = start(cluster)
        cli("auto", "--pool", "pool")
        work(cluster, PAST_EXPIRY, request)
        assert cluster.commands() == ["on"]

    def test_script_outlasts_a_window(self, cluster):
        add_machine(cluster)
        cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "09:02"}]})
        cluster.run(20)
        work(cluster, 480, start(cluster))
        assert cluster.commands() == ["on"]


@pytest.mark.exhaustive
class TestLostClaim:
    @pytest.mark.parametrize("arguments", [[], ["off", "--force"], ["off"]], ids=["delete", "force", "off"])
    def test_script_warns_once_and_does_not_undo_a_users_power_off(self, cluster, cli, capsys, arguments):
        add_machine(cluster)
        request = start(cluster)
        if arguments:
            cli(*arguments, "m")
        else:
            cluster.delete_claim(current(cluster), "DeletedByHand")
        request.extend()
        work(cluster, PAST_EXPIRY, request)
        assert capsys.readouterr().err.count("Warning: cannot keep m on") == 1
        assert cluster.commands() == ["on", "off"]

    def test_script_warns_while_a_kill_switch_overrules_it(self, cluster, capsys):
        add_machine(cluster)
        request = start(cluster)
        for is_on, message in ((True, "kill switch of its schedule is on"), (False, "m is kept on again")):
            cluster.apply_schedule(schedule={"windows": [{"from": "20:00", "to": "21:00"}]}, killSwitch=is_on)
            work(cluster, 30, request)
            assert capsys.readouterr().err.count(message) == 1

    @pytest.mark.parametrize("outage", [240, PAST_EXPIRY])
    def test_running_machine_is_claimed_again_after_an_api_outage(self, cluster, capsys, outage):
        add_machine(cluster)
        request = start(cluster)
        cluster.create_pod("slow", labels={"app": "slow"})
        cluster.create_pdb("slow", {"app": "slow"})
        fail_requests(cluster, after=0, seconds=outage)
        work(cluster, outage + 90, request)
        errors = capsys.readouterr().err
        assert (errors.count("connection refused"), errors.count("m is kept on again")) == (1, 1)
        assert (current(cluster).phase, cluster.commands()) == ("ready", ["on"])
