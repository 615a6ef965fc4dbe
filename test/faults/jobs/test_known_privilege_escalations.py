"""A user who can edit a slot must not gain privileges through its Jobs.

Reproduces bug reports of other projects. See "Privilege escalation" in test/field-reports.md.
"""

import pytest

from homelab_api.core import Job
from homelab_api.v2alpha1 import Node

PRIVILEGED_FIELDS = {
    "hostNetwork": True,
    "hostPID": True,
    "hostIPC": True,
    "initContainers": [{"name": "i", "image": "evil"}],
    "containers": [{"name": "c", "image": "evil"}],
    "securityContext": {"privileged": True, "runAsUser": 0, "capabilities": {"add": ["SYS_ADMIN"]}},
    "automountServiceAccountToken": True,
    "nodeName": "node-m",
    "runtimeClassName": "unconfined",
}


def test_privileged_pod_spec_fields_are_pruned(cluster):
    pods = ("startupPodSpec", "shutdownPodSpec", "reclaimPodSpec")
    body = cluster.slot_body("m")
    for pod in pods:
        body["spec"][pod] = {"image": "power", "command": ["on", "m"], **PRIVILEGED_FIELDS}
    cluster.client.create_json(Node, body, "lab")
    stored = cluster.raw("infra.homecluster.dev", "nodes", "m")["spec"]
    assert [(pod, field) for pod in pods for field in PRIVILEGED_FIELDS if field in stored[pod]] == []


def test_host_path_and_csi_volume_sources_are_pruned(cluster):
    body = cluster.slot_body("m")
    volume = {"name": "v", "mountPath": "/v", "secretName": "bmc", "hostPath": {"path": "/"}, "csi": {"driver": "x"}}
    body["spec"]["startupPodSpec"]["volumes"] = [volume]
    cluster.client.create_json(Node, body, "lab")
    (kept,) = cluster.raw("infra.homecluster.dev", "nodes", "m")["spec"]["startupPodSpec"]["volumes"]
    assert kept == {"name": "v", "mountPath": "/v", "secretName": "bmc"}


@pytest.mark.exhaustive
def test_owner_references_do_not_set_block_owner_deletion(cluster):
    """With OwnerReferencesPermissionEnforcement, blockOwnerDeletion needs extra RBAC permissions."""
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    second = cluster.claim_and_wait_until_ready()
    assert len(cluster.jobs()) >= 2
    for created in [second, *cluster.client.list(Job, "lab").items]:
        assert created.metadata.owner_references
        assert not [owner for owner in created.metadata.owner_references if owner.block_owner_deletion]
