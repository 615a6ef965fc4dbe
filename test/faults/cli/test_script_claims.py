"""The claim of `claim MACHINE -- COMMAND` on virtual time. test/e2e/test_claim_command.py runs real commands."""

from datetime import timedelta
from types import SimpleNamespace

import pytest
from virtual.pending_pods import CAPACITY

from homelab_api.v2alpha1 import Call
from homelab_autoscaler.actions import claims
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.claim.sources import INIT_REQUESTER
from homelab_autoscaler.cli import script
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.runtime import TransportError

pytestmark = pytest.mark.faults

PAST_EXPIRY = 330


def add_machine(cluster, **options):
    cluster.add_machine(**{"boot_seconds": 3, "stop_seconds": 1, "slot": {"nodeCapacity": CAPACITY}, **options})
    cluster.run(2)


def start(cluster, timeout=900, *, force=False):
    clock = SimpleNamespace(now=cluster.clock.now, monotonic=cluster.clock.monotonic, sleep=cluster.run)
    connection = Cluster(cluster.client, clock)
    request = script.ScriptClaim(connection, cluster.slot(), force=force)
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


def before_next(cluster, verb, action):
    """Run the action once, just before the script's next request with this verb."""
    pending = [action]
    cluster.client.before_request(lambda request, _: pending.pop()() if pending and request.verb == verb else None)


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


def test_claim_that_a_user_makes_during_an_extension_is_not_shortened(cluster, capsys):
    add_machine(cluster)
    request = start(cluster)
    before_next(cluster, "patch", lambda: claims.claim(Actor(cluster.client, cluster.clock), cluster.slot(), None))
    work(cluster, 40, request)
    assert current(cluster).spec.expires_at is None
    assert "Warning" not in capsys.readouterr().err


def test_command_runs_once_the_machine_is_ready(cluster, capfd):
    def sleep(seconds, stop=None):
        return cluster.run(seconds) if stop is None else True  # The virtual cluster has only one thread.

    add_machine(cluster)
    clock = SimpleNamespace(now=cluster.clock.now, monotonic=cluster.clock.monotonic, sleep=sleep)
    command = ["sh", "-c", "echo started >&2; exit 7"]
    assert script.run(Cluster(cluster.client, clock), [cluster.slot()], command, 60, force=False) == 7
    assert capfd.readouterr().err.endswith("m is ready\nstarted\n")


def test_script_does_not_end_a_keep_off(cluster, cli):
    add_machine(cluster)
    cli("keep-off", "m")
    with pytest.raises(CommandError, match=r"not run.*kept off"):
        start(cluster, force=True)
    assert not cluster.claims()


@pytest.mark.exhaustive
class TestWait:
    def test_boot_may_take_longer_than_the_expiry(self, cluster):
        add_machine(cluster, boot_seconds=PAST_EXPIRY)
        start(cluster)
        assert (current(cluster).phase, cluster.commands()) == ("ready", ["on"])

    @pytest.mark.parametrize(("timeout", "reason"), [(900, "its claim failed"), (20, r"after 20s \(Booting")])
    def test_machine_that_does_not_boot_is_reported_and_not_requested_again(self, cluster, timeout, reason):
        add_machine(cluster)
        cluster.make_unbootable("m")
        with pytest.raises(CommandError, match=reason):
            start(cluster, timeout)
        cluster.run(PAST_EXPIRY)
        assert not any(entry.wants_machine for entry in cluster.claims())

    def test_scripts_that_start_at_the_same_time_share_a_claim(self, cluster):
        add_machine(cluster)
        before_next(cluster, "create", lambda: start(cluster))
        start(cluster)
        assert (len(cluster.claims()), cluster.commands()) == (1, ["on"])


@pytest.mark.exhaustive
class TestOtherRequests:
    @pytest.mark.parametrize("origin", ["open-ended", "longer", "power test", "autoscaler", "adoption", "power button"])
    def test_longer_request_is_left_as_it_is(self, cluster, origin):
        cluster.apply_group(adoptRunningMachines=origin == "adoption", manualPowerOn={"keepFor": "2h"})
        add_machine(cluster, on=origin == "adoption")
        if origin == "power button":
            cluster.run(60)
            cluster.press_power_button()
        elif origin != "adoption":
            cluster.create_claim(
                call=Call.INCREASE_SIZE if origin == "autoscaler" else Call.MANUAL,
                expires_at=cluster.clock.now() + timedelta(hours=2) if origin == "longer" else None,
                requested_by=INIT_REQUESTER if origin == "power test" else None,
            )
        cluster.until("ready", lambda: any(entry.phase == "ready" for entry in cluster.claims()))
        before = current(cluster)
        work(cluster, 40, start(cluster))
        assert (current(cluster).uid, current(cluster).spec.expires_at) == (before.uid, before.spec.expires_at)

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
        cli("claim", "--pool", "pool")
        request = start(cluster)
        cli("unclaim", "--pool", "pool")
        work(cluster, PAST_EXPIRY, request)
        assert cluster.commands() == ["on"]

    @pytest.mark.parametrize("force", [False, True])
    def test_script_outlasts_a_window_only_with_force(self, cluster, capsys, force):
        add_machine(cluster)
        cluster.apply_schedule(schedule={"windows": [{"from": "09:00", "to": "09:02"}]})
        cluster.run(20)
        work(cluster, 480, start(cluster, force=force))
        assert ("Use --force to keep it on" in capsys.readouterr().err) is not force
        assert cluster.commands() == (["on"] if force else ["on", "off"])


@pytest.mark.exhaustive
class TestLostClaim:
    @pytest.mark.parametrize("arguments", [["unclaim"], ["unclaim", "--force"], ["keep-off", "--for=1m"]], ids=" ".join)
    def test_script_warns_once_and_does_not_undo_a_users_power_off(self, cluster, cli, capsys, arguments):
        add_machine(cluster)
        request = start(cluster)
        cli(*arguments, "m")
        request.extend()
        work(cluster, 180, request)
        assert capsys.readouterr().err.count("Warning: cannot extend") == 1
        assert cluster.commands() == ["on", "off"]

    @pytest.mark.parametrize("outage", [240, PAST_EXPIRY])
    def test_running_machine_is_claimed_again_after_an_api_outage(self, cluster, capsys, outage):
        add_machine(cluster)
        request = start(cluster)
        cluster.create_pod("slow", labels={"app": "slow"})
        cluster.create_pdb("slow", {"app": "slow"})
        fail_requests(cluster, after=0, seconds=outage)
        work(cluster, outage + 90, request)
        errors = capsys.readouterr().err
        assert (errors.count("connection refused"), errors.count("m is claimed again")) == (1, 1)
        assert (current(cluster).phase, cluster.commands()) == ("ready", ["on"])
