"""Mutation tests: disable one safeguard and check that the fault scenarios detect it.

This shows that the scenarios and their invariant monitors are able to fail. Codes such as "S3" and "S4" identify the
invariants, which the monitors in test/support/harness/monitors/ check.
"""

import pytest
from harness.faults.campaign import run_clean

from homelab_api import names
from homelab_api.core import CoreNode, Job
from homelab_autoscaler.controllers.claim import cleanup as claim_cleanup
from homelab_autoscaler.lifecycle.jobs import unsuspend
from homelab_autoscaler.lifecycle.jobs.client import JobClient
from homelab_autoscaler.lifecycle.node.writer import NodeWriter
from homelab_autoscaler.runtime import JsonPatch

pytestmark = pytest.mark.faults

TOKEN_PATH = "/spec/template/metadata/annotations/" + names.ANNOTATION_UNSUSPEND_TOKEN.replace("/", "~1")
UNSUSPEND_OP = {"op": "replace", "path": "/spec/suspend", "value": False}


def violated_invariants(name):
    return {line.partition(":")[0] for line in run_clean(name).violations}


@pytest.mark.exhaustive
def test_detects_claim_completed_before_power_off(monkeypatch):
    monkeypatch.setattr(claim_cleanup, "can_finalize_claim", lambda _: True)
    assert "S3" in violated_invariants("shutdown")


@pytest.mark.exhaustive
def test_detects_node_deleted_without_preconditions(monkeypatch):
    monkeypatch.setattr(NodeWriter, "delete", lambda self, node: self._client.delete(CoreNode, node.name))
    assert "S4" in violated_invariants("shutdown")


@pytest.mark.exhaustive
def test_detects_job_unsuspended_without_preconditions(monkeypatch):
    def unsuspend_blindly(self, job, token):
        add_token = {"op": "add", "path": TOKEN_PATH, "value": token}
        self._client.patch(Job, job.name, job.namespace, JsonPatch([add_token, UNSUSPEND_OP]))
        return True

    monkeypatch.setattr(JobClient, "unsuspend", unsuspend_blindly)
    assert "S4" in violated_invariants("boot")


@pytest.mark.exhaustive
@pytest.mark.slow
def test_detects_job_unsuspended_without_uncached_check(monkeypatch):
    monkeypatch.setattr(unsuspend, "_check_preconditions", lambda *_: None)
    assert "S18" in violated_invariants("reclaimed_before_power_off")
