"""Whether the controller that ScheduledMachines come from leads."""

from datetime import UTC, datetime, timedelta

import pytest

from homelab_api.core import Lease
from homelab_autoscaler.runtime import ForbiddenError, ObjectList, UnavailableError
from homelab_autoscaler.schedule.five_spot import FiveSpotDetector

NOW = datetime(2026, 3, 4, 9, tzinfo=UTC)


class Leases:
    """An API server that holds Leases of that name, or fails."""

    def __init__(self, *held, error=None):
        self.held = held
        self.error = error
        self.asked = 0

    def list(self, kind, namespace, *, field_selector):
        assert (kind, namespace, field_selector) == (Lease, None, "metadata.name=5spot-leader")
        self.asked += 1
        if self.error is not None:
            raise self.error
        return ObjectList(list(self.held), "1")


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
def test_it_leads_as_long_as_somebody_holds_its_lease(held, leads):
    said = FiveSpotDetector(Leases(*held)).active_controller(NOW)
    assert (said is not None) is leads


def test_people_are_told_who_it_is_where_and_what_to_do():
    assert FiveSpotDetector(Leases(lease())).active_controller(NOW) == (
        '"5spot-0" holds the Lease 5spot-system/5spot-leader, so the original controller serves ScheduledMachines: '
        "stop it, and this one takes over what it made"
    )


def test_it_is_asked_for_once_in_a_few_seconds_however_many_want_to_know():
    server = Leases(lease())
    original = FiveSpotDetector(server)
    for seconds in (0, 1, 4.9, 5, 6, -60):  # the last: the clock was put back
        original.active_controller(NOW + timedelta(seconds=seconds))
    assert server.asked == 3


def test_whoever_may_not_look_takes_it_for_a_no():
    refused = ForbiddenError("no right", status=403)
    assert FiveSpotDetector(Leases(error=refused)).active_controller(NOW) is None


def test_a_server_that_does_not_answer_is_no_answer():
    with pytest.raises(UnavailableError):
        FiveSpotDetector(Leases(error=UnavailableError("starting", status=503))).active_controller(NOW)
