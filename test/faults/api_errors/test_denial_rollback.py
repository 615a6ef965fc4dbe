"""A read or write denied during an operation causes a rollback, a backoff and one reported denial."""

import orjson
import pytest
from virtual.queries import is_off_and_idle, job_commands

from homelab_api.core import Pod
from homelab_api.v2alpha1 import Group, SlotCondition
from homelab_autoscaler.runtime import ForbiddenError

pytestmark = pytest.mark.faults

FORBIDDEN_BODY = orjson.dumps(
    {"kind": "Status", "code": 403, "reason": "Forbidden", "message": "is forbidden: not for a manager"}
)


@pytest.fixture
def deny_requests(cluster):
    """Return a function that denies operator requests matching a (method, path, body) predicate.

    Each call replaces the previous predicate.
    """
    bodies = {"": b""}

    def deny(is_denied):
        def record_body(method, target, body):
            bodies[f"{method} {target}"] = body

        def respond(method, target):
            path = target.partition("?")[0]
            if "dryRun" not in target and is_denied(method, path, bodies.get(f"{method} {target}", b"")):
                return 403, FORBIDDEN_BODY
            return None

        cluster.operator.client.transport.before = record_body
        cluster.intercept_requests(respond)

    return deny


def matches_nothing(method, path, body):
    del method, path, body
    return False


def created_jobs(cluster):
    return [write.name for write in cluster.writes() if write.resource == "jobs" and write.verb == "create"]


def is_attempt_count_patch(method, path, body):
    return method == "PATCH" and path.endswith("/status") and b'"shutdownAttempts":1' in body


def is_job_create(method, path, body):
    del body
    return method == "POST" and path.endswith("/jobs")


def is_job_unsuspend(method, path, body):
    del body
    return method == "PATCH" and "/jobs/" in path


@pytest.mark.slow
@pytest.mark.parametrize("is_denied", [is_attempt_count_patch, is_job_create, is_job_unsuspend])
@pytest.mark.matrix
def test_denial_after_drain_is_rolled_back_and_retried_once_per_idle_resync(cluster, deny_requests, is_denied):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.create_pod("app")
    deny_requests(is_denied)
    cluster.delete_claim(claim)
    cluster.until("drained", lambda: not [pod for pod in cluster.pods() if pod.name == "app"])
    cluster.run(5)
    first = cluster.condition(cluster.slot(), SlotCondition.REQUEST_DENIED)
    assert "not for a manager" in first.message
    assert cluster.node().spec.unschedulable is not True, "the cordon is rolled back"
    assert not cluster.node().spec.taints
    assert cluster.refetch(claim).status.shutdown_attempts == 0
    assert cluster.refetch(claim).status.last_shutdown_attempt_at is None
    for _ in range(10):
        cluster.run(cluster.settings.idle_resync / 10)
        cluster.operator.resync()
    cluster.run(60)
    assert len(created_jobs(cluster)) <= 1 + 2, "one startup Job and one Job per retry"
    again = cluster.condition(cluster.slot(), SlotCondition.REQUEST_DENIED)
    assert again.last_transition_time == first.last_transition_time, "retries must not reset the condition"
    assert again.message.partition(" since ")[2] == first.message.partition(" since ")[2]
    deny_requests(matches_nothing)
    cluster.until("off", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("denied_path", ["/nodes/node-m", "/nodes/m", "/jobs", "/nodereclaims/m"])
def test_denied_uncached_check_limits_job_creation_and_is_reported_on_claim(cluster, deny_requests, denied_path):
    cluster.add_machine()
    deny_requests(lambda method, path, _: method == "GET" and path.endswith(denied_path))
    claim = cluster.create_claim()
    cluster.run(600)
    assert cluster.condition(cluster.slot(), SlotCondition.REQUEST_DENIED)
    cluster.run(1400)
    ended = cluster.refetch(claim)
    assert cluster.reason(claim) == "DeadlineExceeded", "its Job was never unsuspended"
    assert "not for a manager" in ended.status.message
    assert cluster.slot().status.last_claim.attempt == 0, "a denied boot is not a failed attempt"
    assert len(created_jobs(cluster)) <= 1 + 2000 / cluster.settings.idle_resync
    assert job_commands(cluster) == []
    deny_requests(matches_nothing)
    cluster.until("idle", lambda: is_off_and_idle(cluster))
    assert "on" not in job_commands(cluster)


@pytest.mark.parametrize("restarted", [False, True])
@pytest.mark.matrix
def test_denied_unsuspend_fails_claim_at_deadline_with_server_message(cluster, deny_requests, restarted):
    cluster.add_machine()
    deny_requests(is_job_unsuspend)
    claim = cluster.create_claim()
    cluster.run(320)
    if restarted:
        cluster.restart()
    cluster.run(1000)
    ended = cluster.refetch(claim)
    assert ended.status.reason == "DeadlineExceeded"
    assert "patch Job" in ended.status.message
    assert "not for a manager" in ended.status.message
    assert cluster.slot().status.last_claim.attempt == 0, "a denied boot is not a failed attempt"
    deny_requests(matches_nothing)
    cluster.until("idle", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == [], "no power-on was sent, so no shutdown is pending"


@pytest.mark.exhaustive
@pytest.mark.parametrize("restarted", [False, True])
def test_forced_drain_ends_at_timeout_when_listing_pods_is_denied(cluster, deny_requests, restarted):
    cluster.apply_group(drain={"timeout": "120s", "onTimeout": "Force"})
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    deny_requests(lambda method, path, _: (method, path) == ("GET", "/api/v1/pods"))
    cluster.delete_claim(claim)
    cluster.run(60)
    condition = cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED)
    assert "cannot list the pods" in condition.message
    assert "not for a manager" in condition.message
    if restarted:
        cluster.restart()
    cluster.until("off", lambda: is_off_and_idle(cluster), within=400)
    assert job_commands(cluster) == ["on", "off"]
    assert [entry.reason for entry in cluster.reported].count("DrainForced") == 1


@pytest.mark.exhaustive
def test_denied_lease_read_is_reported_and_shutdown_stays_unconfirmed(cluster, deny_requests):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    deny_requests(lambda method, path, _: method == "GET" and "/leases/" in path)
    cluster.delete_claim(claim)
    cluster.until("off", lambda: cluster.power() == "off")
    cluster.run(300)
    slot = cluster.slot()
    assert cluster.condition(slot, SlotCondition.REQUEST_DENIED)
    assert next(entry for entry in slot.status.conditions if entry.type == "Observed").reason == "Off"
    assert cluster.refetch(claim) is not None, "the missing heartbeat is not confirmed"
    deny_requests(matches_nothing)
    cluster.until("idle", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.exhaustive
def test_denial_condition_is_cleared_when_operation_is_obsolete(cluster, deny_requests):
    """The claim was deleted and the machine was powered off, so the denied request is never retried."""
    cluster.apply_group(adoptRunningMachines=True)
    deny_requests(
        lambda method, path, _: (
            method == "PATCH" and path.endswith(tuple(f"/{claim.name}" for claim in cluster.claims()))
        )
    )
    cluster.add_machine(on=True)
    cluster.until(
        "condition is set", lambda: cluster.condition(cluster.slot(), SlotCondition.REQUEST_DENIED), within=120
    )
    (claim,) = cluster.claims()
    cluster.apply_group(adoptRunningMachines=False)  # A claim that never got its finalizer leaves the slot unused.
    cluster.delete_claim(claim)
    cluster.until("off", lambda: is_off_and_idle(cluster, expect_node_deleted=False), within=1200)
    cluster.run(2 * cluster.settings.idle_resync)
    assert not cluster.condition(cluster.slot(), SlotCondition.REQUEST_DENIED)
    assert job_commands(cluster) == ["off"]


@pytest.mark.parametrize("is_own_namespace", [True, False])
def test_pool_reports_a_denial_in_another_namespace_without_naming_its_object(cluster, deny_requests, is_own_namespace):
    cluster.add_machine()
    namespace = cluster.slot().namespace if is_own_namespace else "tenant"
    deny_requests(lambda _method, path, _body: path.endswith("/pods/payroll"))
    with pytest.raises(ForbiddenError):
        cluster.operator.client.get(Pod, "payroll", namespace)

    def denial():
        return cluster.condition(cluster.get(Group, "pool"), "RequestDenied")

    cluster.until("the pool reports it", denial, within=60)
    assert ("payroll" in denial().message) is is_own_namespace
    assert any("payroll" in event.message for event in cluster.reported) is is_own_namespace
