"""A frozen pool: nothing is switched, drained or cordoned, and no claim loses time by it. On virtual time."""

from contextlib import nullcontext
from datetime import timedelta

import pytest
from virtual.queries import is_off_and_idle, job_commands
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.core import Job
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, GroupCondition, NodeClaim, NodeReclaim
from homelab_autoscaler.cli.commands import freeze as cli_freeze
from homelab_autoscaler.cli.commands import freeze as cli_thaw
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.provider.errors import CallError
from homelab_autoscaler.provider.state.pool import NodeRef
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.freeze import FreezeAnnotation

pytestmark = pytest.mark.faults


def write(cluster, value):
    """What a person's command, or kubectl, makes of the annotation."""
    metadata = {"annotations": {names.ANNOTATION_FREEZE: value}}
    cluster.client.patch(Group, "pool", "lab", MergePatch({"metadata": metadata}))


def freeze(cluster, seconds, reason="new breaker", since=None):
    now = cluster.time.now().replace(microsecond=0)
    write(cluster, FreezeAnnotation(now + timedelta(seconds=seconds), since or now, reason).serialize())


def thaw(cluster):
    """As `homelab-autoscaler thaw` does."""
    known = FreezeAnnotation.read(cluster.get(Group, "pool"))
    write(cluster, FreezeAnnotation(cluster.time.now().replace(microsecond=0), known.since, known.reason).serialize())


def frozen(cluster):
    return cluster.condition(cluster.get(Group, "pool"), GroupCondition.FROZEN)


def waits(cluster, obj):
    found = cluster.condition(obj, "Waiting")
    return found is not None and found.reason == "Frozen"


def left(cluster, claim):
    """Seconds until the claim's deadline."""
    return (cluster.refetch(claim).spec.deadline_at - cluster.time.now()).total_seconds()


def marks(cluster):
    """What a drain put on the node, and what runs there."""
    node = cluster.node()
    return node.spec.unschedulable, sorted(taint.key for taint in node.spec.taints), len(workloads(cluster))


def workloads(cluster):
    return [pod for pod in cluster.pods() if pod.name.startswith("app")]


@pytest.mark.slow
@pytest.mark.requirement("FREEZE-4")
@pytest.mark.parametrize("restarted", [False, True])
def test_a_claim_in_a_frozen_pool_waits_without_losing_time_and_its_machine_comes_after_the_end(cluster, restarted):
    cluster.machine()
    freeze(cluster, 2400)
    cluster.run(1)
    claim = cluster.claim()
    window = left(cluster, claim)
    cluster.run(1200)
    if restarted:
        cluster.restart()
    cluster.run(1190)
    assert cluster.phase(claim) == "pending"
    assert waits(cluster, cluster.refetch(claim))
    assert waits(cluster, cluster.slot())
    assert cluster.jobs() == []
    cluster.until("the end of the freeze", lambda: frozen(cluster) is None, within=30)
    assert left(cluster, claim) == pytest.approx(window, abs=12)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=window)
    assert cluster.refetch(claim).status.attempt == 1
    assert job_commands(cluster) == ["on"]


@pytest.mark.requirement("FREEZE-11")
def test_a_frozen_pool_says_until_when_and_why_and_that_it_is_over(cluster):
    cluster.machine()
    freeze(cluster, 600)
    cluster.run(1)
    text = frozen(cluster).message
    assert "new breaker" in text
    assert format_time(cluster.time.now().replace(microsecond=0) + timedelta(seconds=599)) in text
    ours = cluster.operator.client.transport.writes
    ours.clear()
    cluster.run(590)
    assert ours == [], "a pool at rest writes nothing while it is frozen"
    cluster.run(15)
    assert frozen(cluster) is None
    assert [reason for reason in cluster.reasons("pool") if reason in {"Frozen", "Thawed"}] == ["Frozen", "Thawed"]


@pytest.mark.slow
@pytest.mark.requirement("FREEZE-5")
@pytest.mark.parametrize("end", ["thaw", "removed", "removed while no manager runs"])
def test_an_early_end_gives_a_claim_back_what_was_left_of_its_time(cluster, end):
    cluster.machine(boot_seconds=400)
    cluster.script("on", "m", seconds=1)
    claim = cluster.claim()
    cluster.run(100)
    assert cluster.phase(claim) == "booting"
    before = left(cluster, claim)
    freeze(cluster, 36000)
    cluster.run(100)
    assert left(cluster, claim) > 36000 - 200
    if end == "removed while no manager runs":
        cluster.kill()
    thaw(cluster) if end == "thaw" else write(cluster, None)
    if cluster.operator is None:
        cluster.run(60)
        cluster.start()
    cluster.run(2)
    assert left(cluster, claim) == pytest.approx(before, abs=4)


@pytest.mark.requirement("FREEZE-5")
def test_a_freeze_that_came_and_went_while_no_manager_ran_costs_no_claim_its_time(cluster):
    cluster.machine()
    cluster.operator.paused_kinds.add(NodeClaim)
    claim = cluster.claim()
    cluster.kill()
    freeze(cluster, 1800)
    cluster.run(1900)
    cluster.start()
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=600)


@pytest.mark.slow
@pytest.mark.requirement("FREEZE-5")
def test_a_prolonged_freeze_and_a_second_one_take_nothing_either(cluster):
    cluster.machine()
    freeze(cluster, 600)
    cluster.run(1)
    claim = cluster.claim()
    window = left(cluster, claim)
    cluster.run(500)
    freeze(cluster, 1500)
    cluster.run(1495)
    assert frozen(cluster)
    freeze(cluster, 100)
    cluster.run(90)
    assert left(cluster, claim) == pytest.approx(window + 10, abs=5)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=window)


@pytest.mark.slow
@pytest.mark.requirement("FREEZE-3")
def test_a_drain_stops_where_it_is_and_has_its_whole_time_when_it_goes_on(cluster):
    cluster.machine()
    claim = cluster.ready()
    for number in range(3):
        cluster.pod(f"app{number}", labels={"app": "web"})
    cluster.create_pdb("web", {"app": "web"})
    cluster.delete_claim(claim)
    cluster.run(200)
    before = marks(cluster)
    assert before == (True, [names.TAINT_DRAINING, "node.kubernetes.io/unschedulable"], 3)
    freeze(cluster, 900)
    cluster.run(890)
    assert marks(cluster) == before
    assert waits(cluster, cluster.slot())
    assert job_commands(cluster) == ["on"]
    cluster.run(10 + 290)
    assert cluster.power() == "up", "the pods have the whole limit again"
    assert len(workloads(cluster)) == 3
    cluster.until("off", lambda: is_off_and_idle(cluster), within=900)
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.requirement("FREEZE-2")
def test_nothing_is_cordoned_while_a_pool_is_frozen_whoever_withdraws_a_claim(cluster):
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    freeze(cluster, 3600)
    cluster.run(1)
    cluster.delete_claim(claim)
    cluster.run(900)
    assert marks(cluster) == (False, [], 1)
    thaw(cluster)
    cluster.until("off", lambda: is_off_and_idle(cluster), within=900)


def makes_job(method, target, body):
    """A lifecycle Job is created, suspended: the second read comes next."""
    del body
    return method == "POST" and target.partition("?")[0].endswith("/jobs") and "dryRun" not in target


@pytest.mark.slow
@pytest.mark.requirement("FREEZE-1")
@pytest.mark.parametrize("kills", [False, True])
@pytest.mark.parametrize("kind", ["startup", "shutdown"])
def test_a_job_that_a_freeze_overtakes_waits_suspended_and_runs_after_it(cluster, kind, kills):
    cluster.machine()
    claim = cluster.claim() if kind == "startup" else cluster.ready()
    strike = RequestHook(cluster, makes_job, action=lambda: freeze(cluster, 1200), kills=kills)
    if kind == "shutdown":
        cluster.delete_claim(claim)
    cluster.until("the freeze", lambda: strike.triggered, within=60)
    if kills:
        cluster.restart()
    cluster.run(1100)
    [job] = [job for job in cluster.jobs() if not job.finished]
    assert job.suspended
    before = job_commands(cluster)
    assert before == ([] if kind == "startup" else ["on"])
    cluster.run(200)
    if kind == "startup":
        cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=600)
        assert cluster.refetch(claim).status.attempt == 1
    else:
        cluster.until("off", lambda: is_off_and_idle(cluster), within=600)
    assert job_commands(cluster) == [*before, "on" if kind == "startup" else "off"]


@pytest.mark.requirement("FREEZE-8")
def test_a_claim_whose_job_waits_in_a_frozen_pool_can_be_withdrawn(cluster):
    cluster.machine()
    claim = cluster.claim()
    RequestHook(cluster, makes_job, action=lambda: freeze(cluster, 36000))
    cluster.run(100)
    cluster.delete_claim(claim)
    cluster.until("it ended", lambda: cluster.phase(claim) in {"completed", "gone"}, within=300)
    assert job_commands(cluster) == []
    assert cluster.client.list(Job, "lab").items == []


@pytest.mark.slow
@pytest.mark.requirement("FREEZE-7")
def test_an_owner_gets_their_machine_back_out_of_a_frozen_pool(cluster):
    cluster.machine(slot={"killIfCommands": ["game"]})
    claim = cluster.ready()
    cluster.pod("app")
    freeze(cluster, 3600)
    cluster.run(5)
    body = {"metadata": {"name": "m", "namespace": "lab"}, "spec": {"slotRef": {"name": "m"}, "reason": "game"}}
    cluster.client.create_json(NodeReclaim, body, "lab")
    cluster.until("held", lambda: cluster.get(NodeReclaim, "m").status.phase == "Held", within=60)
    assert workloads(cluster) == []
    assert cluster.reason(claim) == "EmergencyReclaim"
    assert cluster.power() == "up"
    assert job_commands(cluster) == ["on"]


@pytest.mark.slow
@pytest.mark.requirement("FREEZE-6")
def test_machines_that_a_new_router_cut_off_are_not_given_up(cluster):
    cluster.machine("m")
    claim = cluster.ready()
    freeze(cluster, 3600, "new router")
    cluster.run(5)
    cluster.call_in_loop(cluster.at("m").cut_power)
    cluster.run(1500)
    assert cluster.phase(claim) == "ready"
    write(cluster, None)
    cluster.run(cluster.settings.boot_window() - 60)
    assert cluster.phase(claim) == "ready", "a whole grace, from the end of the freeze"
    cluster.until("given up", lambda: cluster.reason(claim) == "MachineGone", within=200)


@pytest.mark.slow
@pytest.mark.requirement("FREEZE-12")
@pytest.mark.parametrize("value", ["", "18:00", "tomorrow", "[]", '{"until": 5}', '{"reason": "breaker"}'])
def test_a_freeze_that_cannot_be_read_lasts_until_somebody_corrects_it(cluster, value):
    cluster.machine()
    write(cluster, value)
    cluster.run(1)
    claim = cluster.claim()
    cluster.run(1800)
    assert cluster.phase(claim) == "pending"
    assert frozen(cluster).reason == "FreezeUnreadable"
    assert names.ANNOTATION_FREEZE in frozen(cluster).message
    write(cluster, None)
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=600)


@pytest.mark.slow
def test_an_instant_alone_is_a_freeze(cluster):
    cluster.machine()
    write(cluster, format_time(cluster.time.now().replace(microsecond=0) + timedelta(seconds=1800)))
    cluster.run(1)
    claim = cluster.claim()
    cluster.run(1790)
    assert cluster.phase(claim) == "pending"
    cluster.until("ready", lambda: cluster.phase(claim) == "ready", within=300)


@pytest.mark.requirement("FREEZE-9")
def test_the_autoscaler_finds_a_frozen_pool_neither_larger_nor_smaller(cluster):
    for name in ("m", "n"):
        cluster.machine(name)
    claim = cluster.ready("m")
    freeze(cluster, 600)
    cluster.run(1)
    pool, scaler = cluster.provider()
    view = pool.view("pool")
    assert (view.min_size, view.target, view.max_size) == (1, 1, 1)
    with pytest.raises(CallError, match=r"n: pool pool is frozen until .*: new breaker"):
        scaler.increase("pool", 1)
    node = cluster.node("m")
    with pytest.raises(CallError, match="m stays: pool pool is frozen until"):
        scaler.delete("pool", [NodeRef(node.name, node.spec.provider_id)])
    assert cluster.phase(claim) == "ready"
    assert not cluster.refetch(claim).deleting
    cluster.run(600)
    pool, _ = cluster.provider()
    assert (pool.view("pool").min_size, pool.view("pool").max_size) == (0, 2)


def test_the_commands_freeze_pools_and_let_them_go_on(cluster, monkeypatch, capsys):
    def printed():
        said = capsys.readouterr()
        return [line for line in said.out.splitlines() if line.startswith("pool")], said.err

    for command in (cli_freeze, cli_thaw):
        monkeypatch.setattr(command, "connected", lambda *_: nullcontext((cluster.client, "lab", cluster.clock)))
    cluster.group("other")
    cluster.machine(boot_seconds=100)
    claim = cluster.claim()
    cluster.script("on", "m", seconds=30)
    cluster.run(5)
    cli_freeze.freeze(until="90m", reason="new breaker")
    lines, warned = printed()
    assert [line.split(" until ")[0] for line in lines] == ['pool "other" is frozen', 'pool "pool" is frozen']
    assert all(" Mar " in line and line.endswith(", for 1 h 30 min") for line in lines)
    assert f"still running: Job {claim.name}-startup" in warned
    cluster.run(5)
    assert "new breaker" in frozen(cluster).message
    begun = FreezeAnnotation.read(cluster.get(Group, "pool")).since
    cli_freeze.freeze("pool", until="2h")
    assert FreezeAnnotation.read(cluster.get(Group, "pool")).since == begun, "a longer one is the same one"
    cluster.run(5)
    capsys.readouterr()
    cli_thaw.thaw("pool")
    cli_thaw.thaw("pool")
    assert printed()[0] == ['pool "pool" goes on', 'pool "pool" is not frozen']
    cluster.run(5)
    assert frozen(cluster) is None
    assert cluster.condition(cluster.get(Group, "other"), GroupCondition.FROZEN)
    write(cluster, "nonsense")
    cli_thaw.thaw()
    cluster.run(5)
    assert frozen(cluster) is None
    with pytest.raises(CommandError, match='no pool "rack" in namespace lab; there is: other, pool'):
        cli_freeze.freeze("rack", until="90m")
