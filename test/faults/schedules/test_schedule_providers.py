"""ScheduledMachines that refer to a third-party schedule provider, on virtual time starting at 09:00 UTC."""

from datetime import timedelta

import pytest
from capi.cluster import CapiCluster
from harness.schedule import ALWAYS_CLOSED, ALWAYS_OPEN
from harness.schedule_provider import NOT_READY, REFERENCE, REPLACE_INLINE, ThirdPartyProvider
from virtual.cluster import NAMESPACE
from virtual.metrics import MetricsProbe

from homelab_api.fivespot.v1beta1 import ANNOTATION_OVERRIDE, ScheduledMachine
from homelab_api.meta import format_time
from homelab_autoscaler.runtime import ForbiddenError, MergePatch

pytestmark = pytest.mark.faults
TYPO = {**REPLACE_INLINE, "name": "harbour"}


@pytest.fixture
def provider(cluster):
    cluster.add_machine()
    provider = ThirdPartyProvider(cluster.client, NAMESPACE)
    provider.install()
    return provider


def define(cluster, schedule=REFERENCE, **spec):
    body = {"metadata": {"name": "hours"}, "spec": {"slotRef": {"name": "m"}, "schedule": schedule, **spec}}
    cluster.client.create_json(ScheduledMachine, body, NAMESPACE)
    cluster.run(1)


def change(cluster, name="hours", **spec):
    cluster.client.patch(ScheduledMachine, name, NAMESPACE, MergePatch({"spec": spec}))
    cluster.run(1)


def condition(cluster, condition_type, name="hours"):
    return next(entry for entry in cluster.scheduled_machine(name).status.conditions if entry.type == condition_type)


def reason(cluster, name="hours"):
    return condition(cluster, "SpotScheduleResolved", name).reason


def wait_until_ready(cluster):
    cluster.until("ready", lambda: any(claim.wants_machine and claim.phase == "ready" for claim in cluster.claims()))


def wait_until_off(cluster):
    cluster.until("off", lambda: cluster.power() == "off" and not any(claim.active for claim in cluster.claims()))


def assert_stays_on(cluster):
    cluster.run(420)  # Longer than the grace period.
    assert cluster.commands() == ["on"]
    assert [claim.wants_machine for claim in cluster.claims()] == [True]
    assert not cluster.node().spec.unschedulable


@pytest.fixture
def running(cluster, provider):
    provider.report(active=True)
    define(cluster)
    wait_until_ready(cluster)
    return provider


@pytest.mark.exhaustive
def test_answer_is_stored_before_the_claim_is_created_and_inactive_starts_the_grace_period(cluster, running):
    writes = cluster.writes()
    first_claim = next(index for index, write in enumerate(writes) if write.resource == "nodeclaims")
    *_, stored = (write.after for write in writes[:first_claim] if write.resource == "scheduledmachines")
    assert stored["status"]["spotSchedule"]["active"]
    assert "harbor" in condition(cluster, "Scheduled").message
    cluster.create_pod("work")

    running.report(active=False, observedGeneration=7)
    cluster.run(240)

    status = cluster.scheduled_machine().status
    assert (status.phase, status.spot_schedule.provider_generation, cluster.power()) == ("ShuttingDown", 7, "up")
    assert cluster.node().spec.unschedulable
    wait_until_off(cluster)
    assert cluster.commands() == ["on", "off"]


@pytest.mark.slow
def test_last_answer_holds_through_every_unresolved_case_and_a_restart(cluster, running):
    def fail_watch():
        cluster.operator.cache.watches[0].fail(ForbiddenError("tideschedules is forbidden", status=403))

    for step, expected in (
        (lambda: running.report(active=False, conditions=NOT_READY), "ProviderNotReady"),
        (lambda: running.report(active="false"), "StatusActiveMissing"),
        (lambda: running.report(active=False, padding="x" * 200_000), "ProviderUnreadable"),
        (running.delete, "ProviderNotFound"),
        (running.uninstall, "ProviderCRDNotInstalled"),
        (lambda: running.install("Cluster"), "ProviderCRDNotInstalled"),
    ):
        step()
        cluster.run(16)
        assert reason(cluster) == expected
        cluster.restart()
        cluster.run(1)
        assert (reason(cluster), condition(cluster, "Ready").status) == (expected, "False")
        assert expected in cluster.reasons("hours")
    assert MetricsProbe(cluster)["schedule_provider_unresolved"] == {"lab/hours": 1}
    assert "cluster-scoped" in cluster.scheduled_machine().status.spot_schedule.message
    assert_stays_on(cluster)

    running.uninstall()
    cluster.run(1)
    running.install()
    running.report(active=True)
    cluster.until("resolved", lambda: reason(cluster) == "Resolved", within=40)
    assert MetricsProbe(cluster)["schedule_provider_unresolved"] == {}
    fail_watch()
    cluster.run(1)
    assert reason(cluster) == "ProviderUnreadable"
    assert "Allow the operator to list and watch" in cluster.scheduled_machine().status.spot_schedule.message
    running.report(active=False)
    wait_until_off(cluster)


@pytest.mark.exhaustive
def test_provider_that_never_answered_is_inactive_also_after_an_override(cluster, provider):
    provider.report(active=True, conditions=NOT_READY)
    define(cluster)
    cluster.run(60)
    status = cluster.scheduled_machine().status
    assert (status.phase, status.spot_schedule.active, cluster.claims()) == ("Inactive", None, [])

    until = format_time(cluster.time.now().replace(microsecond=0) + timedelta(minutes=5))
    cluster.annotate(cluster.scheduled_machine(), {ANNOTATION_OVERRIDE: f"{until}/on"})

    wait_until_ready(cluster)
    wait_until_off(cluster)


@pytest.mark.slow
@pytest.mark.parametrize("before", ["inline", "reference", "manual claim"])
@pytest.mark.matrix
def test_mistyped_reference_keeps_a_running_machine_on(cluster, provider, before):
    provider.report(active=True)
    if before == "manual claim":
        cluster.create_manual_claim("m")
        wait_until_ready(cluster)
        define(cluster, {**REFERENCE, "name": "harbour"})
    else:
        define(cluster, ALWAYS_OPEN if before == "inline" else REFERENCE)
        wait_until_ready(cluster)
        change(cluster, schedule=TYPO)

    assert_stays_on(cluster)
    assert "harbour" in condition(cluster, "SpotScheduleResolved").message


@pytest.mark.exhaustive
@pytest.mark.usefixtures("provider")
def test_mistyped_reference_does_not_keep_a_machine_on_beyond_another_sources_claim(cluster):
    assert cluster.increase_size()
    wait_until_ready(cluster)
    define(cluster)
    cluster.run(30)
    (claim,) = cluster.claims()
    assert claim.wants_machine
    assert "stays until" in condition(cluster, "Scheduled").message
    assert not [key for key in cluster.node().metadata.annotations if "scale-down-disabled" in key]

    cluster.client.delete(type(claim), claim.name, NAMESPACE)
    wait_until_off(cluster)
    cluster.run(30)

    assert cluster.commands() == ["on", "off"]
    assert not cluster.increase_size()


@pytest.mark.usefixtures("provider")
def test_mistyped_reference_does_not_inherit_an_open_window(cluster):
    define(cluster, ALWAYS_OPEN, mode="OnDemand")
    change(cluster, schedule=TYPO, mode="Always")
    cluster.run(30)
    assert cluster.claims() == []


def test_restart_acts_on_the_current_answer_and_not_on_the_stored_one(cluster, provider):
    provider.report(active=True)
    define(cluster, enabled=False)
    cluster.kill_operator()
    provider.report(active=False)
    change(cluster, enabled=True)

    cluster.start()
    cluster.run(60)

    assert [write for write in cluster.writes() if write.resource == "nodeclaims"] == []


def test_watch_stops_when_no_schedule_refers_to_its_kind(cluster, provider):
    provider.report(active=False)
    define(cluster)
    assert len(cluster.operator.cache.watches) == 1

    change(cluster, schedule={**dict.fromkeys(REFERENCE), **ALWAYS_CLOSED})

    status = cluster.scheduled_machine().status
    assert (cluster.operator.cache.watches, status.spot_schedule) == ([], None)
    assert "SpotScheduleResolved" not in [entry.type for entry in status.conditions]


@pytest.mark.slow
@pytest.mark.parametrize("stored", [{"resolved": True, "active": True}, None])
def test_cluster_api_machine_stays_when_the_provider_is_missing_after_a_restart(stored):
    with CapiCluster() as cluster:
        cluster.start()
        cluster.start_machine()
        cluster.kill_operator()
        change(cluster, "web", schedule=REPLACE_INLINE)
        status = {"spotSchedule": stored, "conditions": None}
        cluster.client.patch(ScheduledMachine, "web", NAMESPACE, MergePatch({"status": status}), subresource="status")

        cluster.start()
        cluster.run(120)

        assert (reason(cluster, "web"), len(cluster.capi_objects())) == ("ProviderCRDNotInstalled", 3)
        assert cluster.is_machine_ready()
