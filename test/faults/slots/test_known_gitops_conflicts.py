"""A GitOps tool and the operator must not overwrite each other's fields.

Reproduces bug reports of other projects. See "GitOps conflicts" in test/field-reports.md.
"""

import pytest

from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.runtime import MergePatch


class GitOpsTool:
    """Simulates a GitOps tool with self-heal, which periodically reapplies the manifests."""

    def __init__(self, cluster, *, prune_annotations=False):
        self.cluster = cluster
        self.body = cluster.slot_body("m")
        self._prune = prune_annotations

    def sync(self):
        """Merge the manifests into the live objects."""
        body = {"spec": self.body["spec"], "metadata": {"labels": self.body["metadata"]["labels"]}}
        if self._prune:
            live = self.cluster.slot()
            foreign = dict.fromkeys(live.metadata.annotations)
            body["metadata"]["annotations"] = foreign
        self.cluster.client.patch(Node, "m", "lab", MergePatch(body))
        self.cluster.client.patch(Group, "pool", "lab", MergePatch({"spec": {"minSize": 0}}))

    def sync_until(self, until, within=1800):
        """Advance time and sync periodically until `until()` is true."""
        waited = 0
        while not until():
            assert waited < within, self.cluster.describe()
            self.cluster.run(1)
            self.sync()
            waited += 1


@pytest.mark.exhaustive
def test_self_heal_does_not_affect_startup_and_shutdown(cluster):
    cluster.add_machine(boot_seconds=5)
    git = GitOpsTool(cluster, prune_annotations=True)
    for _ in range(2):
        claim = cluster.create_claim()
        git.sync_until(lambda claim=claim: cluster.phase(claim) == "ready")
        cluster.delete_claim(claim)
        git.sync_until(lambda claim=claim: cluster.phase(claim) == "gone")
        cluster.run(180)
    assert cluster.commands() == ["on", "off", "on", "off"]
    assert cluster.slot().metadata.generation == 1, "the operator must not change the spec"
    assert cluster.get(Group, "pool").metadata.generation <= 2


@pytest.mark.exhaustive
def test_operator_never_changes_defaulted_spec_fields(cluster):
    cluster.client.create_json(Group, {"metadata": {"name": "least", "namespace": "lab"}, "spec": {}}, "lab")
    cluster.add_machine(group="least")
    before = cluster.slot().spec, cluster.get(Group, "least").spec
    claim = cluster.claim_and_wait_until_ready()
    cluster.run(600)
    cluster.delete_claim(claim)
    cluster.until("gone", lambda: cluster.phase(claim) == "gone")
    assert (cluster.slot().spec, cluster.get(Group, "least").spec) == before
    assert cluster.slot().metadata.generation == cluster.get(Group, "least").metadata.generation == 1


@pytest.mark.exhaustive
def test_legacy_desired_power_state_field_is_ignored(cluster):
    cluster.add_machine()
    cluster.claim_and_wait_until_ready()
    for _ in range(5):
        cluster.client.patch(Node, "m", "lab", MergePatch({"spec": {"desiredPowerState": "off"}}))
        cluster.run(30)
    assert cluster.commands() == ["on"]
    assert cluster.slot().metadata.generation == 1, "the field is not kept"


@pytest.mark.exhaustive
def test_next_shutdown_uses_script_updated_in_git(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    git = GitOpsTool(cluster)
    git.body["spec"]["shutdownPodSpec"] = {"image": "power-2", "command": ["off", "m"]}
    git.sync()
    cluster.delete_claim(claim)
    cluster.until("running", lambda: "off" in cluster.commands())
    job = next(entry for entry in cluster.jobs() if "shutdown" in entry.name)
    assert cluster.raw("batch", "jobs", job.name)["spec"]["template"]["spec"]["containers"][0]["image"] == "power-2"
