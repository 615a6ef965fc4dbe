"""A power Job is identified by its immutable pod template, not by labels or owners."""

import pytest

from homelab_api import names
from homelab_api.core import Job
from homelab_autoscaler.lifecycle.jobs.command import PowerCommand
from homelab_autoscaler.lifecycle.jobs.spec import JobOptions, build_job
from homelab_autoscaler.slot.job_identity import JobIdentity, identify_job, is_requested_by, job_slot_name, job_type

OWNERS = [{"apiVersion": "v1", "kind": "NodeClaim", "name": "x", "uid": "u", "controller": True}]


def job_body(make, operation="shutdown", claim=None):
    slot = make.slot(spec={"shutdownPodSpec": {"image": "i", "env": [{"name": "HOMELAB_SLOT", "value": "other"}]}})
    body = build_job(
        f"job-{operation}", operation, slot, claim, PowerCommand(slot.spec.shutdown_pod_spec), JobOptions()
    )
    return body | {"metadata": body["metadata"] | {"uid": "uid-job"}}


@pytest.mark.parametrize(
    "rewritten",
    [
        {"labels": {}},
        {"labels": {names.LABEL_NODE: "worker-02", names.LABEL_JOB_TYPE: "startup"}},
        {"ownerReferences": []},
        {"ownerReferences": OWNERS, "labels": {}},
    ],
)
@pytest.mark.parametrize("with_claim", [True, False])
def test_identity_ignores_changed_labels_and_owners(make, rewritten, with_claim):
    claim = make.claim(committed=True) if with_claim else None
    body = job_body(make, claim=claim)
    body["metadata"] |= rewritten
    requester_uid = claim.uid if claim else "uid-worker-01"
    assert identify_job(Job.from_json(body)) == JobIdentity("shutdown", "worker-01", requester_uid)


def test_labels_and_owners_do_not_identify_a_job(make):
    assert identify_job(Job.from_json(make.job("startup").to_json() | {"spec": {"template": {}}})) is None


@pytest.mark.parametrize(
    "template",
    [{}, {"spec": None}, {"spec": {"containers": "x"}}, {"spec": {"containers": [None]}}, {"spec": {"containers": []}}],
)
def test_foreign_job_of_any_shape_has_no_identity(template):
    job = Job.from_json({"metadata": {"name": "j", "namespace": "lab"}, "spec": {"template": template}})
    assert job_type(job) == ""
    assert job_slot_name(job) == ""
    assert is_requested_by(job, "") is False


@pytest.mark.parametrize("env", [None, {}, [1], [{"name": 1}], [{"name": "HOMELAB_JOB_TYPE", "value": "dance"}]])
def test_job_with_malformed_env_has_no_identity(env):
    spec = {"containers": [{"name": "c", "env": env}]}
    assert identify_job(Job.from_json({"metadata": {"name": "j"}, "spec": {"template": {"spec": spec}}})) is None
