"""Crash tests that kill the manager after each write, before it receives the response.

A crash before a write leaves the same state as a crash after the previous write, so both are covered.
"""

import pytest
from capi.backend_harness import CapiBackendHarness

TAINT = {"key": "example.com/night", "value": "yes", "effect": "NoSchedule"}


def start_machine(world):
    world.define({"bootSeconds": 1, "stopSeconds": 1}, nodeTaints=[TAINT])
    world.until("tainted", lambda: world.reported("NodeTainted")[0] == "Applied")
    world.create_pod("work")
    world.run(5)


def close_window(world):
    start_machine(world)
    world.set_window(is_open=False)
    world.until("gone", lambda: not world.capi_objects)
    world.run(60)
    status = world.read().status
    assert (status.machine_ref, status.bootstrap_ref, status.infrastructure_ref, status.node_ref) == (None,) * 4


def delete_scheduled_machine(world):
    start_machine(world)
    world.delete()
    world.until("gone", lambda: world.read() is None)


def set_kill_switch(world):
    start_machine(world)
    world.edit(killSwitch=True)
    world.until("gone", lambda: not world.capi_objects)


def run(scenario, crash_after=None):
    """Run the scenario, crashing after write number `crash_after`. Return the number of writes sent."""
    with CapiBackendHarness() as world:
        world.crash_after_write = crash_after
        scenario(world)
        assert world.capi_objects == []
        assert world.node() is None
        assert world.created() == ["simulatedbootstraps", "simulatedchassis", "machines"]
        assert not world.reconciler.errors, world.reconciler.errors
        assert world.crash_after_write is None, f"write {crash_after} never came"
        return world.write_count


@pytest.mark.slow
@pytest.mark.timeout(300)
@pytest.mark.parametrize("scenario", [close_window, delete_scheduled_machine, set_kill_switch])
@pytest.mark.matrix
def test_crash_at_any_write_converges_without_duplicates(scenario):
    write_count = run(scenario)
    assert write_count > 10
    for number in range(1, write_count + 1):
        try:
            run(scenario, crash_after=number)
        except AssertionError as error:
            raise AssertionError(f"killed after write {number} of {write_count}") from error


@pytest.mark.timeout(300)
def test_changing_kinds_after_crash_leaks_no_objects():
    """Crash at each write up to the Machine's creation, then edit the spec and close the window."""
    for number in range(1, 6):
        with CapiBackendHarness() as world:
            world.crash_after_write = number
            world.define()
            world.until("killed", lambda world=world: world.crash_after_write is None)
            group_version = f"cluster.x-k8s.io/{world.capi.kinds.version}"
            world.edit(
                bootstrapSpec={"apiVersion": f"bootstrap.{group_version}", "kind": "Other", "spec": {}},
                infrastructureSpec={"apiVersion": f"infrastructure.{group_version}", "kind": "Other", "spec": {}},
            )
            remaining = world.capi_objects
            world.set_window(is_open=False)
            world.until(f"gone after write {number}: {remaining}", lambda world=world: not world.capi_objects)
    assert remaining == ["machine", "bootstrap", "chassis"]
