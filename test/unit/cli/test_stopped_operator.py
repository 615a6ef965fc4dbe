"""The leader Lease shows whether the operator has stopped."""

from datetime import UTC, datetime, timedelta

import pytest

from homelab_api.core import Lease
from homelab_autoscaler.views.operator import have_expired

RENEWED = datetime(2026, 3, 4, tzinfo=UTC)


@pytest.mark.parametrize(("seconds", "has_stopped"), [(3, False), (30, True)])
@pytest.mark.parametrize(("holder", "duration"), [("manager", 15), ("", 1)], ids=["held", "released"])
def test_operator_counts_as_stopped_only_after_the_time_for_a_handover(holder, duration, seconds, has_stopped):
    spec = {"holderIdentity": holder, "leaseDurationSeconds": duration, "renewTime": f"{RENEWED:%FT%T}.000000Z"}
    lease = Lease.from_json({"metadata": {"name": "leader"}, "spec": spec})
    assert have_expired([lease], RENEWED + timedelta(seconds=seconds)) == has_stopped
