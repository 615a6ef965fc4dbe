"""Tests for detecting another project's running controller by its leader election Lease."""

from datetime import UTC, datetime, timedelta

import pytest

from homelab_api.core import Lease
from homelab_autoscaler.lifecycle.other_controllers import FIVE_SPOT, ControllerDetector
from homelab_autoscaler.runtime import ForbiddenError, ObjectList, UnavailableError

NOW = datetime(2026, 3, 4, 9, tzinfo=UTC)


class FakeLeaseClient:
    """A fake client that lists the given Leases or raises an error."""

    def __init__(self, *held, error=None):
        self.held = held
        self.error = error
        self.list_count = 0

    def list(self, kind, namespace, *, field_selector):
        assert (kind, namespace, field_selector) == (Lease, None, "metadata.name=5spot-leader")
        self.list_count += 1
        if self.error is not None:
            raise self.error
        return ObjectList(list(self.held), "1")


def detector(client):
    return ControllerDetector(client, FIVE_SPOT)


def lease(holder="5spot-0", ago=1, duration=15, **spec):
    renewed = {"renewTime": NOW - timedelta(seconds=ago)} if ago is not None else {}
    spec = {"holderIdentity": holder, "leaseDurationSeconds": duration, **renewed, **spec}
    return Lease.model_validate({"metadata": {"name": "5spot-leader", "namespace": "5spot-system"}, "spec": spec})


@pytest.mark.parametrize(
    ("held", "leads"),
    [
        ([], False),
        ([lease()], True),
        ([lease(ago=14)], True),
        ([lease(ago=15)], False),
        ([lease(ago=3600, duration=7200)], True),
        ([lease(ago=16, duration=None)], False),
        ([lease(holder="")], False),
        ([lease(ago=None)], False),
        ([lease(ago=None, acquireTime=NOW)], True),
        ([lease(ago=99), lease(holder="other")], True),
    ],
)
def test_five_spot_is_active_while_its_lease_is_held(held, leads):
    message = detector(FakeLeaseClient(*held)).describe_active_controller(NOW)
    assert (message is not None) is leads


def test_message_names_lease_holder_and_fix():
    assert detector(FakeLeaseClient(lease())).describe_active_controller(NOW) == (
        'the 5-Spot controller is still running ("5spot-0" holds the Lease 5spot-system/5spot-leader). '
        "The operator does not act on ScheduledMachines until you stop it"
    )


def test_lease_lookup_is_cached_for_five_seconds():
    server = FakeLeaseClient(lease())
    original = detector(server)
    for seconds in (0, 1, 4.9, 5, 6, -60):  # The last value simulates the clock moving backwards.
        original.describe_active_controller(NOW + timedelta(seconds=seconds))
    assert server.list_count == 3


def test_forbidden_lease_lookup_means_not_active():
    forbidden = ForbiddenError("no right", status=403)
    assert detector(FakeLeaseClient(error=forbidden)).describe_active_controller(NOW) is None


def test_unavailable_api_server_error_is_raised():
    with pytest.raises(UnavailableError):
        detector(FakeLeaseClient(error=UnavailableError("starting", status=503))).describe_active_controller(NOW)
