"""A manual claim without an end keeps requesting its machine after the claim has failed. See docs/design/claims.md."""

from contextlib import nullcontext
from datetime import timedelta
from itertools import pairwise

import pytest
from virtual.cluster import NAMESPACE
from virtual.queries import job_commands

from homelab_api.fivespot.v1beta1 import ANNOTATION_OUTSIDE_WINDOW
from homelab_api.v2alpha1 import Call, NodeClaim, NodeReclaim
from homelab_autoscaler.claim.names import claim_provider_id
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.commands import claim as cli_claim
from homelab_autoscaler.cli.commands import explain as cli_explain
from homelab_autoscaler.provider.errors import CallError
from homelab_autoscaler.provider.state.pool import NodeRef
from homelab_autoscaler.slot.manual_request import ManualRequest
from homelab_autoscaler.slot.record import operator_only_annotations
from homelab_autoscaler.views.slot_summary import summarize_slots
from homelab_autoscaler.views.snapshot import read_pool_snapshot

pytestmark = pytest.mark.faults

ALL_DAY = {"windows": [{"from": "00:00", "to": "24:00"}]}
TONIGHT = {"windows": [{"from": "22:00", "to": "23:00"}]}


@pytest.fixture(autouse=True)
def _connect_commands(cluster, monkeypatch):
    for module in (cli_claim, cli_explain):
        monkeypatch.setattr(module, "open_cluster", lambda *_: nullcontext(Cluster(cluster.client, cluster.clock)))


def request(cluster):
    record = ManualRequest.read(cluster.slot())
    return record and record.claim_uid


def active(cluster):
    return [claim for claim in cluster.claims() if claim.active]


def power_on_manually(cluster):
    cluster.call_in_loop(lambda: cluster.simulated_machine("m").command("on", "hand"))


def exhaust(cluster, **request):
    """Let three startups of a manual claim fail, and return the last claim."""
    cluster.add_machine(boot_seconds=3, slot={"killIfCommands": ["game"]})
    cluster.set_power_script("on", "m", code=1, commands_sent=0)
    cluster.create_claim(call=Call.MANUAL, **request)
    cluster.until("exhausted", lambda: cluster.condition(cluster.slot(), "Exhausted"), step=10)
    cluster.run(5)
    return max(cluster.claims(), key=lambda claim: claim.status.attempt)


@pytest.mark.exhaustive
@pytest.mark.parametrize(("minutes", "boot_seconds"), [(13, 3), (18, 300)])
def test_machine_that_returns_after_a_power_cut_is_claimed_and_never_powered_off(cluster, minutes, boot_seconds):
    cluster.add_machine(boot_seconds=3)
    first = cluster.claim_and_wait_until_ready(call=Call.MANUAL)
    cluster.set_power_script("on", "m", commands_sent=0)
    cluster.call_in_loop(cluster.simulated_machine("m").cut_power)
    cluster.run(minutes * 30)
    cluster.restart()
    cluster.run(minutes * 30 + 30)
    assert cluster.reason(first) == "MachineGone"
    cluster.set_behaviour("m", boot_seconds=boot_seconds)
    power_on_manually(cluster)
    cluster.until("ready", lambda: [c.phase for c in active(cluster)] == ["ready"], within=boot_seconds + 40)
    (renewal,) = active(cluster)
    assert (renewal.spec.request.call, request(cluster)) == (Call.MANUAL, renewal.uid)
    assert job_commands(cluster) == ["on"]


@pytest.mark.slow
def test_renewals_back_off_keep_counting_and_are_reported(cluster, capsys):
    exhaust(cluster)
    claims = sorted(cluster.claims(), key=lambda claim: claim.spec.requested_at)
    assert [claim.status.attempt for claim in claims] == [1, 2, 3]
    for (failed, renewal), backoff in zip(pairwise(claims), (10, 20), strict=True):
        assert renewal.spec.requested_at >= failed.status.finished_at + timedelta(seconds=backoff)

    (row,) = summarize_slots(read_pool_snapshot(cluster.client, NAMESPACE, cluster.clock))
    assert "new claim at 2026-03-04T09:3" in row.reason
    cli_explain.explain(["m"])
    assert "keeps claiming it until that claim ends" in capsys.readouterr().out
    assert cluster.condition(cluster.slot(), "Ready") is None

    power_on_manually(cluster)
    cluster.until("claimed", lambda: active(cluster), within=20)
    cluster.until("ready", lambda: [claim.phase for claim in active(cluster)] == ["ready"], step=10)
    assert active(cluster)[0].status.attempt == 4


@pytest.mark.exhaustive
def test_request_outlasts_the_cooldown_the_ttl_of_its_claim_and_a_closed_window(cluster):
    cluster.kill_operator()
    cluster.settings = cluster.settings.model_copy(update={"claim_ttl": 120.0, "exhausted_after": 400.0})
    cluster.start()
    cluster.apply_schedule(schedule=TONIGHT)
    exhaust(cluster, annotations={ANNOTATION_OUTSIDE_WINDOW: "true"})
    cluster.set_power_script("on", "m")
    cluster.run(300)
    assert active(cluster) == []
    cluster.until("ready", lambda: [claim.phase for claim in active(cluster)] == ["ready"], within=200, step=5)


def reclaim(cluster, _failed):
    body = {"metadata": {"name": "m"}, "spec": {"slotRef": {"name": "m"}, "source": "Manual"}}
    cluster.client.create_json(NodeReclaim, body, NAMESPACE)
    cluster.run(5)
    cluster.client.delete(NodeReclaim, "m", NAMESPACE)


def delete_other_claim(cluster, _failed):
    other = cluster.create_claim(call=Call.ADOPT)
    cluster.kill_operator()
    cli_claim.unclaim([other.name])
    cluster.start()


ENDINGS = {
    "unclaim": lambda cluster, _: cli_claim.unclaim(["m"]),
    "unclaim of another claim": delete_other_claim,
    "delete": lambda cluster, failed: cluster.client.delete(NodeClaim, failed.name, NAMESPACE),
    "reclaim": reclaim,
    "kill switch": lambda cluster, _: cluster.apply_schedule(schedule=ALL_DAY, killSwitch=True),
    "end of window": lambda cluster, _: cluster.apply_schedule(schedule=TONIGHT),
    "claim with an end": lambda cluster, _: cli_claim.claim(["m"], duration="1m"),
}


@pytest.mark.exhaustive
@pytest.mark.parametrize("ending", ENDINGS)
def test_request_ends_while_no_claim_is_active(cluster, ending):
    ENDINGS[ending](cluster, exhaust(cluster))
    cluster.run(10)
    assert request(cluster) is None


def test_claim_that_misses_its_deadline_while_the_operator_is_down_is_renewed(cluster):
    cluster.add_machine(boot_seconds=3)
    cluster.kill_operator()
    cluster.create_claim(call=Call.MANUAL)
    cluster.run(800)
    cluster.start()
    cluster.until("on", lambda: cluster.power() == "up", within=60)


def test_autoscaler_cannot_cancel_a_manual_request(cluster):
    cluster.add_machine()
    claim = cluster.create_claim(call=Call.MANUAL)
    cluster.run(2)
    _, scaler = cluster.provider()
    with pytest.raises(CallError):
        scaler.decrease("pool", -1)
    instance = claim_provider_id(claim)
    assert scaler.delete("pool", [NodeRef(name=instance, provider_id=instance)]) == []
    assert cluster.refetch(claim).wants_machine


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "value", ["true", "[" * 5000, "the UID of a claim that had an end"], ids=["true", "junk", "uid"]
)
def test_forged_annotation_is_removed_and_starts_nothing(cluster, value):
    assert ManualRequest.annotation in operator_only_annotations()
    cluster.add_machine()
    expired = cluster.create_claim(call=Call.MANUAL, expires_at=cluster.clock.now())
    cluster.run(1)
    text = ManualRequest(expired.uid).serialize() if "UID" in value else value
    cluster.annotate(cluster.slot(), {ManualRequest.annotation: text})
    cluster.run(20)
    assert ManualRequest.annotation not in cluster.slot().metadata.annotations
    assert any(event.reason == "AnnotationUnreadable" for event in cluster.reported) == ("UID" not in value)
    assert (request(cluster), active(cluster), cluster.jobs()) == (None, [], [])
