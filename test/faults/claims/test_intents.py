"""A claim source that consists of one intent function, as in docs/contributing/extending.md. Runs on virtual time."""

from datetime import datetime, timedelta

import pytest
from virtual.cluster import VirtualCluster
from virtual.queries import is_off_and_idle, job_commands

from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Call, Reason
from homelab_autoscaler.claim.create import NewClaim
from homelab_autoscaler.claim.sources import AUTOSCALER, source_of
from homelab_autoscaler.controllers import intents, setup
from homelab_autoscaler.lifecycle.intent import Intent, IntentRow, Release
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.views.explain import expiry

pytestmark = pytest.mark.faults

BACKUP = AUTOSCALER  # A source of its own would need a change of the CRD.
BACKUP_UNTIL = "example.org/backup-until"
KEEP_RUNNING = "example.org/keep-running"


def backup_intent(inputs):
    snapshot, claim = inputs.snapshot, inputs.snapshot.owning_claim
    text = snapshot.slot.metadata.annotations.get(BACKUP_UNTIL)
    if text and snapshot.now < (until := datetime.fromisoformat(text)):
        return Intent(request=NewClaim(BACKUP), recheck_at=until)
    if KEEP_RUNNING in snapshot.slot.metadata.annotations:
        return Intent(successor=NewClaim(BACKUP))
    if claim is not None and source_of(claim) is BACKUP:
        return Intent(release=Release(Reason.EXPIRED))
    return Intent()


@pytest.fixture
def cluster(monkeypatch):
    for module in (setup, expiry):
        monkeypatch.setattr(
            module, "intent_table", lambda *args: (*intents.intent_table(*args), IntentRow(backup_intent))
        )
    with VirtualCluster() as running:
        running.start()
        running.add_machine(boot_seconds=2, stop_seconds=1)
        yield running


def request_backup(cluster, seconds):
    cluster.annotate(cluster.slot(), {BACKUP_UNTIL: format_time(cluster.time.now() + timedelta(seconds=seconds))})


def ready_calls(cluster):
    return [claim.spec.request.call for claim in cluster.claims() if claim.phase == "ready" and claim.wants_machine]


def test_machine_is_on_until_the_time_that_the_source_names(cluster):
    request_backup(cluster, 60)
    cluster.run(58)
    assert ready_calls(cluster) == [BACKUP.call]
    cluster.run(3)
    assert ready_calls(cluster) == []
    cluster.until("off", lambda: is_off_and_idle(cluster))
    assert job_commands(cluster) == ["on", "off"]


def test_expiring_claim_hands_its_machine_over_as_explain_predicts(cluster):
    claim = cluster.claim_and_wait_until_ready(call=Call.MANUAL, expires_at=cluster.time.now() + timedelta(seconds=40))
    request_backup(cluster, 600)
    cluster.run(1)
    snapshot = cluster.operator.dependencies.snapshots.read("lab", "m")
    prediction = expiry.describe_expiry(snapshot, snapshot.owning_claim, claim.spec.expires_at, Settings())
    assert "stays on, because Cluster Autoscaler requests it then" in prediction
    cluster.until("handed over", lambda: ready_calls(cluster) == [BACKUP.call])
    assert job_commands(cluster) == ["on"]


def test_successor_keeps_a_running_machine_on_but_starts_none(cluster):
    cluster.annotate(cluster.slot(), {KEEP_RUNNING: "true"})
    cluster.run(2)
    assert cluster.claims() == []
    cluster.claim_and_wait_until_ready(call=Call.MANUAL, expires_at=cluster.time.now() + timedelta(seconds=40))
    cluster.until("handed over", lambda: ready_calls(cluster) == [BACKUP.call], within=60)
    assert job_commands(cluster) == ["on"]
