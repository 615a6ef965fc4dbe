"""`on`, `off` and `auto` with `--pool`, on virtual time."""

from contextlib import nullcontext
from datetime import timedelta

import pytest
from virtual.cli import run_cli
from virtual.cluster import NAMESPACE
from virtual.pending_pods import create_pending_pod
from virtual.ups import LOW_BATTERY, MAINS, UPS_SPEC

from homelab_api.v2alpha1 import Call, NodeReclaim
from homelab_autoscaler.actions.errors import InvalidInputError
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.commands import modes as commands
from homelab_autoscaler.cli.commands.modes import auto, off, on
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.slot.requests import Off, StoredRequests, current_mode

pytestmark = pytest.mark.faults


class RunningClock:
    """Lets the cluster run while a command waits."""

    def __init__(self, cluster):
        self.now, self.monotonic, self.sleep = cluster.clock.now, cluster.clock.monotonic, cluster.run


@pytest.fixture(autouse=True)
def _connect_commands(cluster, monkeypatch):
    monkeypatch.setattr(
        commands, "open_cluster", lambda *_: nullcontext(Cluster(cluster.client, RunningClock(cluster)))
    )


def add_machines(cluster, *names, **options):
    for name in names:
        cluster.add_machine(name, boot_seconds=3, stop_seconds=1, **options)
    cluster.run(2)


def requested(cluster):
    live = (entry for entry in cluster.claims() if entry.wants_machine)
    return {entry.slot_name: {request.source for request in entry.status.requests} for entry in live}


@pytest.mark.slow
def test_on_skips_off_reports_a_reclaimed_machine_and_boots_the_others(cluster, capsys):
    cluster.apply_group("other")
    add_machines(cluster, "free", "kept", "reclaimed")
    cluster.annotate(cluster.slot("kept"), StoredRequests(off=Off()).to_annotation())
    add_machines(cluster, "foreign", group="other")
    body = {"metadata": {"name": "reclaimed"}, "spec": {"slotRef": {"name": "reclaimed"}}}
    cluster.client.create_json(NodeReclaim, body, NAMESPACE)
    cluster.run(5)
    with pytest.raises(CommandError, match=r"reclaimed cannot be powered on: it is reclaimed"):
        on(pools=["pool"], wait=True)
    assert "skipped kept, because it is set to off" in capsys.readouterr().err
    assert requested(cluster) == {"free": {Call.MANUAL}}
    auto(pools=["pool"], wait=True)
    assert (cluster.commands("free"), cluster.commands("kept")) == (["on", "off"], [])
    assert StoredRequests.read(cluster.slot("kept")).off == Off()


@pytest.mark.parametrize(
    ("script", "mode", "hours"),
    [
        ("off m; on --pool pool --for 1h", "off", None),
        ("off m; off --pool pool --for 1h", "off", None),
        ("off m; off --pool pool; auto --pool pool", "off", None),
        ("off m --for 1h; off --pool pool --for 2h; auto --pool pool", "off", 2),
        ("on m; off --pool pool", "on", None),
        ("on m --for 2h; on --pool pool --for 1h; auto --pool pool", "on", 2),
        ("on m --for 1h; on --pool pool --for 2h", "on", 2),
        ("on --pool pool; on m; auto --pool pool", "on", None),
        ("off --pool pool; on --pool pool", "off", None),
        ("off --pool pool; auto --pool pool", "auto", None),
        ("on --pool pool; off --pool pool --for 1h", "off", 1),
        ("on --pool pool; on --pool pool --for 1h", "on", 1),
        ("off m; on m", "on", None),
    ],
)
def test_pool_command_never_ends_or_shortens_a_mode_that_was_set_by_name(cluster, script, mode, hours):
    add_machines(cluster, "m")
    for command in script.split("; "):
        run_cli(cluster, command)
    now = cluster.clock.now()
    assert current_mode(cluster.slot(), now) == (mode, hours and now + timedelta(hours=hours))


def test_on_applies_after_a_timed_off_has_ended(cluster):
    add_machines(cluster, "m")
    off(["m"], duration="5s")
    cluster.run(5)
    on(pools=["pool"])
    assert current_mode(cluster.slot(), cluster.clock.now()) == ("on", None)


def test_off_with_wait_fails_if_a_machine_keeps_its_own_on(cluster):
    add_machines(cluster, "kept", "other")
    on(["kept"])
    with pytest.raises(CommandError, match=r"skipped kept, because it is set to on .* `homelab-autoscaler off kept`"):
        off(pools=["pool"], wait=True)
    assert current_mode(cluster.slot("other"), cluster.clock.now()) == ("off", None)


@pytest.mark.parametrize("command", [on, off, auto])
def test_pool_command_leaves_an_unreadable_mode(cluster, capsys, command):
    add_machines(cluster, "m")
    cluster.annotate(cluster.slot(), {StoredRequests.annotation: '{"off":'})
    command(pools=["pool"])
    assert "skipped m" in capsys.readouterr().err
    assert cluster.slot().metadata.annotations[StoredRequests.annotation] == '{"off":'


@pytest.mark.slow
def test_auto_leaves_machines_on_for_pods_schedules_and_the_autoscaler(cluster):
    cluster.apply_group(wakeOnDemand={})
    add_machines(cluster, "woken", "scheduled", "scaled")
    cluster.apply_schedule(slot="scheduled", schedule={"windows": [{"from": "09:00", "to": "10:00"}]})
    cluster.claim_and_wait_until_ready("woken", call=Call.WAKE_ON_DEMAND)
    cluster.claim_and_wait_until_ready("scaled")
    create_pending_pod(cluster.client, "job", NAMESPACE, nodeName="node-woken")
    cluster.run(5)
    before = requested(cluster)
    on(pools=["pool"], wait=True)
    cluster.run(5)
    assert requested(cluster) == {name: sources | {Call.MANUAL} for name, sources in before.items()}
    auto(pools=["pool"], wait=True)
    cluster.run(30)
    assert requested(cluster) == before
    assert [cluster.commands(name) for name in before] == [["on"]] * 3
    assert "job" in [pod.name for pod in cluster.pods() if not pod.deleting]


def test_for_and_until_cannot_be_combined(cluster):
    add_machines(cluster, "m")
    with pytest.raises(InvalidInputError, match="cannot be combined"):
        on(pools=["pool"], duration="2h", until="18:00")


def test_auto_ends_on_after_a_failed_boot(cluster):
    add_machines(cluster, "m")
    cluster.set_power_script("on", "m", code=1, commands_sent=0)
    on(pools=["pool"])
    cluster.until("claimed again", lambda: len(cluster.claims()) > 1, step=5)
    auto(pools=["pool"])
    cluster.set_power_script("on", "m", code=0, commands_sent=1)
    cluster.run(400)
    assert (requested(cluster), cluster.power()) == ({}, "off")


@pytest.mark.matrix
@pytest.mark.slow
@pytest.mark.parametrize("is_restored", [False, True])
def test_auto_ends_on_during_or_after_a_power_cut(cluster, is_restored):
    cluster.apply_group(ups={**UPS_SPEC, "resumeAfter": "10s"})
    add_machines(cluster, "m")
    on(pools=["pool"], wait=True)
    cluster.ups.report(LOW_BATTERY)
    cluster.until("shed", lambda: not any(entry.holds_machine for entry in cluster.claims()), step=5)
    cluster.ups.report(MAINS)
    if is_restored:
        cluster.until("restored", lambda: requested(cluster), step=5)
    auto(pools=["pool"])
    cluster.run(60)
    assert requested(cluster) == {}


@pytest.mark.parametrize("arguments", [{}, {"machines": ["m"], "pools": ["pool"]}, {"pools": ["pool"], "force": True}])
def test_ambiguous_arguments_are_rejected(arguments):
    with pytest.raises(UsageError):
        off(**arguments)


def test_pool_modes_include_standalone_machines_and_leave_an_untested_machine_on(cluster):
    add_machines(cluster, "new", on=True)
    cluster.annotate(cluster.slot("new"), StoredRequests(untested=True).to_annotation())
    cluster.add_standalone_machine("nas")
    on(pools=["pool"])
    assert [current_mode(cluster.slot(name), cluster.time.now())[0] for name in ("nas", "new")] == ["on", "on"]
    auto(pools=["pool"])
    cluster.run(200)
    assert (cluster.commands("new"), requested(cluster)) == ([], {"new": {Call.POWER_TEST}})
