"""The cluster's objects are those of an hour ago, and its machines have moved on: docs/operations.md."""

import pytest
from virtual.backup import Backup
from virtual.queries import is_off_and_idle, job_commands
from virtual.request_hooks import RequestHook

from homelab_api import names
from homelab_api.core import Job, Pod
from homelab_api.v2alpha1 import Call, Group, NodeReclaim

pytestmark = [pytest.mark.faults, pytest.mark.timeout(400), pytest.mark.requirement("OPS-1")]


def restore_after_an_hour(cluster, backup):
    cluster.kill()
    cluster.run(3600)
    backup.restore()


def backup_at_release(cluster, ask):
    """The worst moment: a Job is released and has not started, so its own deadline does not run yet."""
    made = []
    RequestHook(
        cluster,
        lambda method, target, _: method == "PATCH" and "/jobs/" in target,
        action=lambda: made.append(Backup(cluster)),
    )
    ask()
    cluster.run(300)
    return made[0]


def freeze(cluster, until):
    cluster.annotate(cluster.get(Group, "pool"), {names.ANNOTATION_FREEZE: until})


@pytest.mark.slow
def test_what_is_concluded_of_machines_that_stayed_went_and_came(cluster):
    stayed, went = (cluster.claim(cluster.machine(name)) for name in ("stayed", "went"))
    for name in ("came", "unseen"):
        cluster.machine(name)
    cluster.run(120)
    backup = Backup(cluster)
    cluster.delete_claim(went)
    for name in ("came", "unseen"):
        cluster.claim(name)
    cluster.run(300)
    restore_after_an_hour(cluster, backup)
    cluster.start()
    cluster.call_in_loop(cluster.at("came").reboot)

    cluster.until("it is given up", lambda: cluster.reason(went) == "MachineGone", step=10)
    assert cluster.commands("went") == job_commands(cluster, "came") == ["on", "off"]
    assert (cluster.slot("unseen").status.phase, cluster.power("unseen")) == ("off", "up")

    in_vain = cluster.claim("unseen")
    cluster.until("off", lambda: cluster.phase(in_vain) == "failed" and is_off_and_idle(cluster, "unseen"), step=10)
    for name in ("went", "came", "unseen"):
        cluster.ready(name)
    assert (cluster.phase(stayed), cluster.commands("stayed")) == ("ready", ["on"])


def test_a_machine_that_an_old_startup_job_switches_on_again_is_not_left_on(cluster):
    cluster.machine()
    backup = backup_at_release(cluster, cluster.claim)
    (claim,) = cluster.claims()
    cluster.delete_claim(claim)
    cluster.run(300)
    restore_after_an_hour(cluster, backup)
    cluster.run(15)
    cluster.start()
    cluster.run(900)
    assert cluster.phase(claim) == "failed"
    assert cluster.commands() == ["on", "off", "on", "off"]
    assert is_off_and_idle(cluster)


@pytest.fixture
def going_off_then(cluster):
    """Restored: `m` was being switched off and serves again; `desk` was off and is its owner's since."""
    claim = cluster.ready(cluster.machine())
    cluster.machine("desk")
    backup = backup_at_release(cluster, lambda: cluster.delete_claim(claim))
    for name in ("m", "desk"):
        cluster.ready(name)
    hold_desk(cluster)
    restore_after_an_hour(cluster, backup)
    return cluster


def hold_desk(cluster):
    cluster.client.create_json(
        NodeReclaim, {"metadata": {"name": "desk"}, "spec": {"slotRef": {"name": "desk"}}}, "lab"
    )


@pytest.mark.slow
def test_an_old_shutdown_job_runs_again_and_its_slot_is_free_after_it(going_off_then):
    cluster = going_off_then
    cluster.run(15)
    assert cluster.commands() == ["on", "off", "on", "off"]
    cluster.start()
    cluster.until("rest", lambda: is_off_and_idle(cluster), step=10)
    cluster.ready()


@pytest.mark.slow
def test_with_the_steps_of_the_page_no_machine_is_switched(going_off_then):
    cluster = going_off_then
    freeze(cluster, "restored")
    for kind in (Job, Pod):
        for found in cluster.client.list(kind, "lab").items:
            cluster.client.delete(kind, found.name, "lab", grace_period=0, propagation="Background")
    cluster.start()
    cluster.call_in_loop(cluster.at("desk").reboot)
    cluster.run(600)
    hold_desk(cluster)
    (old,) = cluster.claims()
    cluster.annotate(old, {names.ANNOTATION_ABANDON: old.uid})
    cluster.run(10)
    claim = cluster.claim(call=Call.MANUAL)
    freeze(cluster, None)
    cluster.run(900)
    assert (cluster.commands(), job_commands(cluster, "desk")) == (["on", "off", "on"], ["on"])
    assert cluster.phase(claim) == "ready"
    assert not cluster.node().spec.unschedulable
