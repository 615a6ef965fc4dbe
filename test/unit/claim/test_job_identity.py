"""A lifecycle Job is told from what nobody can change of it."""

import pytest

from homelab_api import names
from homelab_api.core import Job
from homelab_autoscaler.lifecycle.jobs.command import PowerCommand
from homelab_autoscaler.lifecycle.jobs.spec import JobOptions, build_job
from homelab_autoscaler.slot.job_identity import JobIdentity, identify_job, is_requested_by, job_slot_name, job_type

OWNERS = [{"apiVersion": "v1", "kind": "NodeClaim", "name": "x", "uid": "u", "controller": True}]


def built(make, kind="shutdown", claim=None):
    slot = make.slot(spec={"shutdownPodSpec": {"image": "i", "env": [{"name": "HOMELAB_SLOT", "value": "other"}]}})
    body = build_job(f"job-{kind}", kind, slot, claim, PowerCommand(slot.spec.shutdown_pod_spec), JobOptions())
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
def test_rewriting_labels_and_owners_changes_nothing_about_whose_job_it_is(make, rewritten, with_claim):
    claim = make.claim(committed=True) if with_claim else None
    body = built(make, claim=claim)
    body["metadata"] |= rewritten
    asker = claim.uid if claim else "uid-worker-01"
    assert identify_job(Job.from_json(body)) == JobIdentity("shutdown", "worker-01", asker, from_env=True)


def test_a_job_of_an_earlier_version_is_told_by_its_labels_and_owners(make):
    job = make.job("startup", owner="uid-c")
    assert (job_type(job), job_slot_name(job), is_requested_by(job, "uid-c")) == ("startup", "worker-01", True)
    assert not identify_job(job).from_env


@pytest.mark.parametrize(
    "template",
    [{}, {"spec": None}, {"spec": {"containers": "x"}}, {"spec": {"containers": [None]}}, {"spec": {"containers": []}}],
)
def test_other_peoples_jobs_of_any_shape_are_none_of_ours(template):
    job = Job.from_json({"metadata": {"name": "j", "namespace": "lab"}, "spec": {"template": template}})
    assert (job_type(job), job_slot_name(job), is_requested_by(job, "")) == ("", "", False)


@pytest.mark.parametrize("env", [None, {}, [1], [{"name": 1}], [{"name": "HOMELAB_OPERATION", "value": "dance"}]])
def test_nonsense_in_a_containers_environment_is_no_job_of_ours(env):
    spec = {"containers": [{"name": "c", "env": env}]}
    assert identify_job(Job.from_json({"metadata": {"name": "j"}, "spec": {"template": {"spec": spec}}})) is None
