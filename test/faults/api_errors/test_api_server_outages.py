"""API server outages during a shutdown and while a machine is ready.

The tests use virtual time with the default timeouts.
"""

import pytest
from virtual.operator import WATCHED_KINDS
from virtual.queries import is_off_and_idle

from homelab_autoscaler.runtime.errors import InternalServerError, TransportError

pytestmark = [pytest.mark.faults, pytest.mark.exhaustive]

RECOVERY_SECONDS = 15 * 60
"""Seconds after any outage within which a machine must reach its requested state."""


JOB_TTL_SECONDS = 600


def unreachable(_method, target, _body):
    raise TransportError(f"{target}: no response", sent=False)


def read_only(method, target, _body):
    if method != "GET":
        raise InternalServerError(f"{method} {target}: etcdserver: mvcc: database space exceeded", status=500)


class Outage:
    """Makes the operator's API requests fail for a period of time."""

    def __init__(self, cluster, fail_request):
        self.cluster = cluster
        self.fail_request = fail_request

    def run_for(self, seconds):
        operator = self.cluster.operator
        operator.client.transport.before = self.fail_request
        if self.fail_request is unreachable:
            operator.paused_kinds.update(WATCHED_KINDS)
        # Resync several times so that the controllers send requests during the outage.
        for _ in range(6):
            operator.resync()
            self.cluster.run(seconds / 6)
        operator.client.transport.before = lambda *_: None
        operator.paused_kinds.clear()


class TestApiServerOutage:
    """The API server is unreachable, or rejects writes because etcd is full or has no quorum."""

    @pytest.mark.parametrize(("fail_request", "minutes"), [(read_only, 10), (unreachable, 60)])
    def test_ready_machine_stays_ready(self, cluster, fail_request, minutes):
        cluster.add_machine()
        claim = cluster.claim_and_wait_until_ready()
        Outage(cluster, fail_request).run_for(minutes * 60)
        cluster.run(RECOVERY_SECONDS)
        assert cluster.phase(claim) == "ready"
        assert cluster.slot().status.phase == "ready"
        assert cluster.commands() == ["on"]

    @pytest.mark.parametrize(("fail_request", "minutes"), [(unreachable, 1), (read_only, 10)])
    def test_shutdown_finishes_afterwards_with_one_command(self, cluster, fail_request, minutes):
        cluster.add_machine(stop_seconds=30)
        claim = cluster.claim_and_wait_until_ready()
        cluster.delete_claim(claim)
        cluster.until("power-off sent", lambda: cluster.commands() == ["on", "off"])
        Outage(cluster, fail_request).run_for(minutes * 60)
        # The TTL may have removed the Job that proved the power-off. The Node object then stays until the next startup.
        cluster.until(
            "off and idle",
            lambda: is_off_and_idle(cluster, expect_node_deleted=minutes * 60 < JOB_TTL_SECONDS),
            within=RECOVERY_SECONDS,
        )
        assert cluster.commands() == ["on", "off"]
