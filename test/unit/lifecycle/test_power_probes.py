"""The record of power probes on a slot, and the index of probe Jobs."""

import pytest

from homelab_autoscaler.lifecycle.probes import power_mismatch_condition
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.slot.job_identity import slot_of_probe
from homelab_autoscaler.slot.probe_record import ProbeOutcome, ProbeRecord


@pytest.mark.parametrize(("contradictions", "status"), [(0, None), (1, None), (2, "True"), (3, "True")])
def test_record_is_read_back_and_two_contradictions_are_a_mismatch(make, contradictions, status):
    record = ProbeRecord(
        request="1",
        started_at=make.now,
        job_uid="uid",
        message="off",
        watts=0.0,
        mac_address="52:54:00:12:34:ab",
        mismatches=contradictions,
    )
    slot = make.slot(metadata={"annotations": {ProbeRecord.annotation: record.serialize()}})
    assert ProbeRecord.read(slot) == record
    assert getattr(power_mismatch_condition(slot), "status", None) == status


@pytest.mark.parametrize(("contradictions", "outcome"), [(0, ProbeOutcome.PASSED), (1, ProbeOutcome.FAILED)])
def test_check_fails_if_the_device_reports_off_for_a_ready_node(contradictions, outcome):
    result = ProbeRecord(
        message="snmp: off", power_state=PowerAction.OFF, outcome=ProbeOutcome.PASSED, mismatches=contradictions
    ).result
    assert (result.outcome, "the node is Ready" in result.message) == (outcome, bool(contradictions))


@pytest.mark.parametrize("text", ["{}", "{", "[]", '{"mismatches": "x"}'])
def test_empty_or_malformed_record_reads_as_no_probe(make, text):
    assert ProbeRecord.read(make.slot(metadata={"annotations": {ProbeRecord.annotation: text}})) == ProbeRecord(
        "", None, "", "", 0
    )


@pytest.mark.parametrize(
    ("job_type", "owned", "keys"), [("probe", True, ["lab/m"]), ("probe", False, []), ("startup", True, [])]
)
def test_only_probe_jobs_owned_by_a_slot_are_indexed(make, job_type, owned, keys):
    job = make.job(job_type)
    if owned:
        job.metadata.owner_references[:] = [make.slot("m").owner_reference(controller=True)]
    assert list(slot_of_probe(job)) == keys
