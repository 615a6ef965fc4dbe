"""A new operator process replaces one that was killed, as in an upgrade or a rollback. Uses virtual time."""

import pytest
from virtual.queries import is_off_and_idle
from virtual.request_hooks import RequestHook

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
