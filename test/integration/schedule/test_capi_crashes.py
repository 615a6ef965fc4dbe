"""The manager is killed after each write of a story, before it hears the reply.

To be killed before a write leaves the same behind as to be killed after the one before.
"""

import pytest
from capi.backend_harness import CapiBackendHarness

TAINT = {"key": "example.com/night", "value": "yes", "effect": "NoSchedule"}


def serve(world):
    world.define({"bootSeconds": 1, "stopSeconds": 1}, nodeTaints=[TAINT])
    world.until("tainted", lambda: world.reported("NodeTainted")[0] == "Applied")
    world.pod("work")
    world.run(5)


def ends_with_its_window(world):
    serve(world)
    world.set_window(is_open=False)
    world.until("gone", lambda: not world.capi_objects)
    world.run(60)
    status = world.read().status
    assert (status.machine_ref, status.bootstrap_ref, status.infrastructure_ref, status.node_ref) == (None,) * 4


def ends_with_its_scheduled_machine(world):
    serve(world)
    world.delete()
    world.until("gone", lambda: world.read() is None)


def ends_by_the_kill_switch(world):
    serve(world)
    world.edit(killSwitch=True)
    world.until("gone", lambda: not world.capi_objects)


def run(story, dies=None):
    """Live the story, in which the manager dies after its write of that number; how many it sent."""
    with CapiBackendHarness() as world:
        world.crash_after_write = dies
        story(world)
        assert world.capi_objects == []
        assert world.node() is None
        assert world.created() == ["simulatedbootstraps", "simulatedchassis", "machines"]
        assert not world.sm.errors, world.sm.errors
        assert world.crash_after_write is None, f"write {dies} never came"
        return world.write_count


@pytest.mark.slow
@pytest.mark.timeout(300)
@pytest.mark.parametrize("story", [ends_with_its_window, ends_with_its_scheduled_machine, ends_by_the_kill_switch])
@pytest.mark.matrix
def test_a_crash_at_any_write_changes_nothing_of_the_end_and_makes_nothing_twice(story):
    sent = run(story)
    assert sent > 10
    for number in range(1, sent + 1):
        try:
            run(story, dies=number)
        except AssertionError as error:
            raise AssertionError(f"killed after write {number} of {sent}") from error


@pytest.mark.timeout(300)
def test_a_spec_that_names_other_kinds_after_a_crash_leaves_no_part_behind():
    """The crash comes at any write up to the Machine's; then the spec is edited, and the window closes."""
    for number in range(1, 6):
        with CapiBackendHarness() as world:
            world.crash_after_write = number
            world.define()
            world.until("killed", lambda world=world: world.crash_after_write is None)
            where = f"cluster.x-k8s.io/{world.capi.kinds.version}"
            world.edit(
                bootstrapSpec={"apiVersion": f"bootstrap.{where}", "kind": "Other", "spec": {}},
                infrastructureSpec={"apiVersion": f"infrastructure.{where}", "kind": "Other", "spec": {}},
            )
            left = world.capi_objects
            world.set_window(is_open=False)
            world.until(f"gone after write {number}: {left}", lambda world=world: not world.capi_objects)
    assert left == ["machine", "bootstrap", "chassis"]
