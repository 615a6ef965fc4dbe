"""A crash test that the fault plans do not cover. It kills the manager after a write, before the response arrives.

A crash before a write leaves the same state as a crash after the previous write, so both are covered.
"""

import pytest
from capi.backend_harness import CapiBackendHarness


@pytest.mark.exhaustive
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
