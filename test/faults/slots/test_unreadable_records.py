"""A record that is damaged, or from a newer format, causes no power action and is never overwritten."""

import json
from unittest.mock import ANY

import pytest
from virtual.queries import is_off_and_idle

from homelab_api import names
from homelab_api.v2alpha1 import DisplayStatus, Group, Node, SlotCondition
from homelab_autoscaler.formats.version import FORMAT
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.record import record_types
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_autoscaler.slot.shutdown_progress import ShutdownProgress

NEWER = {names.ANNOTATION_FORMAT: str(FORMAT + 1)}
UNREADABLE = [
    pytest.param(NEWER, id="newer format"),
    pytest.param({Boot.annotation: '{"hasGrace": "maybe"}'}, id="invalid field"),
    pytest.param({names.ANNOTATION_FORMAT: None, f"{names.GROUP}/keep-off": "false"}, id="damaged in format 1"),
    *(
        pytest.param({key: "{"}, id=key.partition("/")[2], marks=pytest.mark.exhaustive)
        for key, record in record_types().items()
        if record.kind is Node
    ),
    pytest.param({names.ANNOTATION_FORMAT: "new"}, id="invalid format", marks=pytest.mark.exhaustive),
]


def assert_frozen_for(cluster, seconds, key):
    stored, commands = cluster.slot().metadata.annotations, cluster.commands()
    cluster.run(seconds)
    cluster.restart()
    cluster.run(seconds)
    assert cluster.commands() == commands
    assert cluster.slot().metadata.annotations == stored | {names.ANNOTATION_SAVED: ANY}
    assert cluster.slot().status.display_status is DisplayStatus.PROBLEM
    assert key in cluster.condition(cluster.slot(), SlotCondition.NEEDS_HUMAN).message


def restore(cluster, changes, before):
    cluster.annotate(cluster.slot(), {key: before.get(key) for key in changes})


@pytest.mark.parametrize("changes", UNREADABLE)
def test_released_machine_is_powered_off_only_after_its_record_is_fixed(cluster, changes):
    cluster.add_machine(boot_seconds=3)
    claim = cluster.claim_and_wait_until_ready()
    before = cluster.slot().metadata.annotations
    cluster.annotate(cluster.slot(), changes)
    cluster.delete_claim(claim)
    assert_frozen_for(cluster, 400, [*changes][-1])
    assert not cluster.node().spec.unschedulable
    restore(cluster, changes, before)
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]


@pytest.mark.parametrize("changes", UNREADABLE)
def test_requested_machine_boots_only_after_its_record_is_fixed(cluster, changes):
    cluster.add_machine(boot_seconds=3)
    cluster.run(5)
    before = cluster.slot().metadata.annotations
    requested = {StoredRequests.annotation: '{"on":{}}'}
    cluster.annotate(cluster.slot(), requested | changes)
    assert_frozen_for(cluster, 400, [*changes][-1])
    restore(cluster, changes, before | requested)
    cluster.until("on", lambda: cluster.slot().status.display_status is DisplayStatus.ON)
    assert cluster.commands() == ["on"]


@pytest.mark.slow
def test_shutdown_that_is_under_way_is_not_repeated_after_its_damaged_record_is_removed(cluster):
    cluster.add_machine()
    claim = cluster.claim_and_wait_until_ready()
    cluster.set_power_script("off", "m", seconds=60)
    cluster.delete_claim(claim)
    cluster.until("power-off sent", lambda: cluster.commands() == ["on", "off"], within=120)
    cluster.annotate(cluster.slot(), {ShutdownProgress.annotation: "nonsense"})
    assert_frozen_for(cluster, 400, ShutdownProgress.annotation)
    cluster.annotate(cluster.slot(), {ShutdownProgress.annotation: None})
    cluster.until("off and idle", lambda: is_off_and_idle(cluster, expect_node_deleted=False), within=1200)
    assert cluster.commands() == ["on", "off"]


def test_history_of_a_newer_format_keeps_its_unknown_entries(cluster):
    cluster.add_machine()
    cluster.run(5)
    cluster.annotate(cluster.slot(), NEWER)
    history = [{"at": "2026-01-01T00:00:00Z", "to": "Hibernating"}]
    patch = MergePatch({"status": {"displayStatusHistory": history}})
    cluster.client.patch(Node, "m", "lab", patch, subresource="status")
    assert_frozen_for(cluster, 30, names.ANNOTATION_FORMAT)
    assert cluster.client.get_json(Node, "m", "lab")["status"]["displayStatusHistory"] == history


def test_pool_in_a_newer_format_is_frozen(cluster):
    cluster.add_machine()
    cluster.run(5)
    cluster.annotate(cluster.get(Group, "pool"), NEWER)
    cluster.annotate(cluster.slot(), {StoredRequests.annotation: '{"on":{}}'})
    cluster.run(120)
    assert cluster.commands() == []
    assert "Upgrade the operator" in cluster.condition(cluster.get(Group, "pool"), "Frozen").message


def test_unknown_keys_outlast_a_power_cycle_and_change_nothing(cluster):
    cluster.add_machine(boot_seconds=3)
    cluster.run(5)
    extra = {"aKeyOfALaterVersion": [1]}
    changes = {StoredRequests.annotation: json.dumps(extra | {"on": {}}), Boot.annotation: json.dumps(extra)}
    cluster.annotate(cluster.slot(), changes)
    cluster.until("on", lambda: cluster.slot().status.display_status is DisplayStatus.ON)
    cluster.delete_claim(*cluster.claims())
    cluster.until("off and idle", lambda: is_off_and_idle(cluster))
    assert cluster.commands() == ["on", "off"]
    for key in changes:
        assert json.loads(cluster.slot().metadata.annotations[key]).items() >= extra.items()
