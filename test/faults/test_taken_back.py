"""What is refused once an operation has begun is taken back, rests, and is said as one refusal; reads count as well."""

import orjson
import pytest
from virtual.queries import is_off_and_idle, job_commands

from homelab_api.v2alpha1 import SlotCondition

pytestmark = pytest.mark.faults

NO = orjson.dumps({"kind": "Status", "code": 403, "reason": "Forbidden", "message": "is forbidden: not for a manager"})


@pytest.fixture
def refuse(cluster):
    """Refuse every request of the operator of which (method, path, body) is true; call it again to change that."""
    bodies = {"": b""}

    def refuse(unwanted):
        def look(method, target, body):
            bodies[f"{method} {target}"] = body

        def answer(method, target):
            path = target.partition("?")[0]
            if "dryRun" not in target and unwanted(method, path, bodies.get(f"{method} {target}", b"")):
                return 403, NO
            return None

        cluster.operator.client.transport.before = look
        cluster.intercept_requests(answer)

    return refuse


def nothing(method, path, body):
    del method, path, body
    return False


def jobs_made(cluster):
    return [write.name for write in cluster.writes() if write.resource == "jobs" and write.verb == "create"]


def counts_the_attempt(method, path, body):
    return method == "PATCH" and path.endswith("/status") and b'"shutdownAttempts":1' in body


def creates_the_job(method, path, body):
    del body
    return method == "POST" and path.endswith("/jobs")


def releases_the_job(method, path, body):
    del body
    return method == "PATCH" and "/jobs/" in path


@pytest.mark.requirement("FIELD-160")
@pytest.mark.parametrize("unwanted", [counts_the_attempt, creates_the_job, releases_the_job])
def test_what_is_refused_after_a_drain_is_taken_back_and_tried_once_per_idle_resync(cluster, refuse, unwanted):
    cluster.machine()
    claim = cluster.ready()
    cluster.pod("app")
    refuse(unwanted)
    cluster.delete_claim(claim)
    cluster.until("drained", lambda: not [pod for pod in cluster.pods() if pod.name == "app"])
    cluster.run(5)
    first = cluster.condition(cluster.slot(), SlotCondition.REFUSED)
    assert "not for a manager" in first.message
    assert cluster.node().spec.unschedulable is not True, "it goes on as before"
    assert not cluster.node().spec.taints
    assert cluster.refetch(claim).status.shutdown_attempts == 0
    assert cluster.refetch(claim).status.last_shutdown_attempt_at is None
    for _ in range(10):
        cluster.run(cluster.settings.idle_resync / 10)
        cluster.operator.resync()
    cluster.run(60)
    assert len(jobs_made(cluster)) <= 1 + 2, "the boot's, and one for each try"
    again = cluster.condition(cluster.slot(), SlotCondition.REFUSED)
    assert again.last_transition_time == first.last_transition_time, "one refusal, and not one per try"
    assert again.message.partition(" since ")[2] == first.message.partition(" since ")[2]
    refuse(nothing)
    cluster.until("off", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.slow
@pytest.mark.requirement("FIELD-161", "FIELD-163")
@pytest.mark.parametrize("of", ["/nodes/node-m", "/nodes/m", "/jobs", "/nodereclaims/m"])
def test_a_second_read_that_is_refused_makes_no_job_after_the_other_and_is_what_ended_the_boot(cluster, refuse, of):
    cluster.machine()
    refuse(lambda method, path, _: method == "GET" and path.endswith(of))
    claim = cluster.claim()
    cluster.run(600)
    assert cluster.condition(cluster.slot(), SlotCondition.REFUSED)
    cluster.run(1400)
    ended = cluster.refetch(claim)
    assert cluster.reason(claim) == "DeadlineExceeded", "its Job was never released"
    assert "not for a manager" in ended.status.message
    assert cluster.slot().status.last_claim.attempt == 0, "a boot that was refused is none that failed"
    assert len(jobs_made(cluster)) <= 1 + 2000 / cluster.settings.idle_resync
    assert job_commands(cluster) == []
    refuse(nothing)
    cluster.until("at rest", lambda: is_off_and_idle(cluster))
    assert "on" not in job_commands(cluster)


@pytest.mark.requirement("FIELD-163")
@pytest.mark.parametrize("restarted", [False, True])
def test_a_release_that_is_refused_ends_the_boot_at_its_deadline_in_the_servers_words(cluster, refuse, restarted):
    cluster.machine()
    refuse(releases_the_job)
    claim = cluster.claim()
    cluster.run(320)
    if restarted:
        cluster.restart()
    cluster.run(1000)
    ended = cluster.refetch(claim)
    assert ended.status.reason == "DeadlineExceeded"
    assert "patch Job" in ended.status.message
    assert "not for a manager" in ended.status.message
    assert cluster.slot().status.last_claim.attempt == 0, "a boot that was refused is none that failed"
    refuse(nothing)
    cluster.until("at rest", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == [], "nothing was asked of it, and nothing is owed"


@pytest.mark.requirement("FIELD-157")
@pytest.mark.parametrize("restarted", [False, True])
def test_a_drain_that_may_not_see_the_pods_ends_at_its_limit(cluster, refuse, restarted):
    cluster.group(drain={"timeout": "120s"})
    cluster.machine()
    claim = cluster.ready()
    refuse(lambda method, path, _: (method, path) == ("GET", "/api/v1/pods"))
    cluster.delete_claim(claim)
    cluster.run(60)
    said = cluster.condition(cluster.slot(), SlotCondition.DRAIN_BLOCKED)
    assert "cannot be listed" in said.message
    assert "not for a manager" in said.message
    if restarted:
        cluster.restart()
    cluster.until("off", lambda: is_off_and_idle(cluster), within=400)
    assert job_commands(cluster) == ["on", "off"]
    assert [entry.reason for entry in cluster.reported].count("DrainForced") == 1


def test_a_lease_that_may_not_be_read_hides_no_report_and_ends_nothing_in_a_guess(cluster, refuse):
    cluster.machine()
    claim = cluster.ready()
    refuse(lambda method, path, _: method == "GET" and "/leases/" in path)
    cluster.delete_claim(claim)
    cluster.until("off", lambda: cluster.power() == "off")
    cluster.run(300)
    slot = cluster.slot()
    assert cluster.condition(slot, SlotCondition.REFUSED)
    assert next(entry for entry in slot.status.conditions if entry.type == "Observed").reason == "Off"
    assert cluster.refetch(claim) is not None, "nobody has proven that its kubelet is silent"
    refuse(nothing)
    cluster.until("at rest", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["on", "off"]


@pytest.mark.requirement("FIELD-164")
def test_a_refusal_of_an_operation_that_is_over_is_said_no_more(cluster, refuse):
    """Its claim ended at its deadline and its machine went off meanwhile: nobody asks for it again, ever."""
    cluster.group(adoptRunningMachines=True)
    refuse(
        lambda method, path, _: method == "PATCH" and path.endswith(tuple(f"/{one.name}" for one in cluster.claims()))
    )
    cluster.machine(on=True)
    cluster.until("said", lambda: cluster.condition(cluster.slot(), SlotCondition.REFUSED), within=120)
    cluster.until("off", lambda: is_off_and_idle(cluster, by_us=False), within=1200)
    cluster.run(2 * cluster.settings.idle_resync)
    assert not cluster.condition(cluster.slot(), SlotCondition.REFUSED)
    assert job_commands(cluster) == ["off"]
