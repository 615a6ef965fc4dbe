"""A new operator process replaces one that was killed, as in an upgrade or a rollback. Uses virtual time."""

import pytest
from virtual.queries import is_off_and_idle
from virtual.request_hooks import RequestHook

from homelab_api.v2alpha1 import NodeReclaim

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]


def restart(cluster):
    cluster.kill_operator()
    cluster.run(2)
    cluster.start()


def test_new_operator_unsuspends_the_existing_job_and_sends_each_command_once(cluster):
    def restart_before_unsuspend(trigger, commands):
        crash = RequestHook(
            cluster,
            lambda method, target, _: method == "PATCH" and "/jobs/" in target,
            before=True,
            kills_operator=True,
        )
        trigger()
        cluster.until("the operator is killed", lambda: crash.triggered)
        (suspended,) = (job for job in cluster.jobs() if job.suspended)
        restart(cluster)
        # Shorter than the lock timeout: the new process must not wait for the old lock to expire.
        cluster.until("the power command is sent", lambda: cluster.commands() == commands, within=30)
        assert suspended.uid in {job.uid for job in cluster.jobs()}
        cluster.run(200)
        assert cluster.commands() == commands

    cluster.add_machine()
    restart_before_unsuspend(cluster.create_claim, ["on"])
    restart_before_unsuspend(lambda: cluster.delete_claim(cluster.claims()[0]), ["on", "off"])
    assert is_off_and_idle(cluster)


def test_restart_does_not_change_ready_off_reclaimed_or_scheduled_machines(cluster):
    slots = ("claimed", "released", "reclaimed", "scheduled")
    for name in slots:
        cluster.add_machine(name)
    claims = {name: cluster.create_claim(name) for name in ("claimed", "released", "reclaimed")}
    cluster.apply_schedule(slot="scheduled", schedule={"windows": [{"from": "09:00", "to": "18:00"}]})
    cluster.run(120)
    cluster.delete_claim(claims["released"])
    reclaim = {"metadata": {"name": "reclaimed"}, "spec": {"slotRef": {"name": "reclaimed"}}}
    cluster.client.create_json(NodeReclaim, reclaim, "lab")
    cluster.run(300)
    annotations = [cluster.slot(name).metadata.annotations for name in slots]

    restart(cluster)
    cluster.run(300)

    assert [cluster.slot(name).metadata.annotations for name in slots] == annotations
    assert [cluster.slot(name).status.phase for name in slots] == ["ready", "off", "reclaimed", "ready"]
    assert [cluster.commands(name) for name in slots] == [["on"], ["on", "off"], ["on"], ["on"]]
