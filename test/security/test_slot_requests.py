"""A user who may claim machines, and can therefore patch slots."""

from dataclasses import fields
from datetime import UTC, datetime

import pytest
from harness.builders import Builders
from installed.cluster import MANAGER_USER

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.runtime import ApiError, ForbiddenError, MergePatch
from homelab_autoscaler.saved.marker import marker_for
from homelab_autoscaler.slot.requests import MAX_SCRIPTS, Auto, Off, On, StoredRequests, UserRequest, Wake

pytestmark = [pytest.mark.security, pytest.mark.timeout(300)]

SLOT = "requested"
SLOTS = f"/apis/{names.GROUP}/v2alpha1/namespaces/{POOLS_NAMESPACE}/nodes"
LATER = datetime(2099, 1, 1, tzinfo=UTC)
OFF, FORCED = '{"off":{"by":"alice"}}', '{"off":{"forcedAt":"2099-01-01T00:00:00Z"}}'
NEEDS_KEEP_OFF, NEEDS_FORCE, NEEDS_UPDATE = (f'RBAC verb "{verb}"' for verb in ("keep-off", "force", "update"))
FORMAT = "in this format"


@pytest.fixture(scope="module")
def claimer(cluster):
    return cluster.actor("claimer", "homelab-autoscaler-operator")


@pytest.fixture(scope="module")
def keeper(cluster):
    rule = {"apiGroups": [names.GROUP], "resources": ["nodes"], "verbs": ["keep-off"]}
    return cluster.actor("keeper", "homelab-autoscaler-operator", rules=[rule])


@pytest.fixture(scope="module")
def author(cluster):
    rule = {"apiGroups": [names.GROUP], "resources": ["nodes"], "verbs": ["patch", "update"]}
    return cluster.actor("requests-author", rules=[rule])


@pytest.fixture
def write(cluster, pool, webhook_down):
    """A function that lets the operator store one value, and then tries to replace it as a user."""
    restored = {names.ANNOTATION_SAVED: marker_for(pool.create_slot(SLOT, SLOT), {})}
    operator = cluster.client_for(MANAGER_USER)

    def replace_value(user, before, after):
        for client, value in ((operator, before), (user.client, after)):
            patch = MergePatch({"metadata": {"annotations": {StoredRequests.annotation: value, **restored}}})
            client.patch(Node, SLOT, POOLS_NAMESPACE, patch)

    yield replace_value
    cluster.plane.client.patch(f"{SLOTS}/{SLOT}", {"metadata": {"finalizers": None}})
    cluster.plane.client.delete(f"{SLOTS}/{SLOT}")


@pytest.mark.usefixtures("write")
def test_claimer_can_change_nothing_else_in_a_slot(cluster, claimer, author):
    path, owner = f"{SLOTS}/{SLOT}", {"apiVersion": "v1", "kind": "ConfigMap", "name": "gone", "uid": "gone"}
    cluster.plane.client.patch(path, {"metadata": {"annotations": {"a": "b"}, "finalizers": ["example.com/a"]}})
    for change in (
        {"spec": {"nodeLabels": {"a": "b"}}},
        {"metadata": {"labels": {"a": "b"}}},
        {"metadata": {"annotations": {names.ANNOTATION_ABANDON: "uid"}}},
        {"metadata": {"annotations": {"a": None}}},
        {"metadata": {"annotations": None}},
        {"metadata": {"finalizers": None}},
        {"metadata": {"ownerReferences": [owner]}},
    ):
        with pytest.raises(ForbiddenError, match=NEEDS_UPDATE):
            claimer.client.patch(Node, SLOT, POOLS_NAMESPACE, MergePatch(change))
        author.client.patch(Node, SLOT, POOLS_NAMESPACE, MergePatch(change), dry_run=True)
    with pytest.raises(ForbiddenError):
        claimer.client.patch(Node, SLOT, POOLS_NAMESPACE, MergePatch({"status": {}}), subresource="status")
    new = Builders.slot().to_json() | {"metadata": {"name": "applied"}}
    options = {"query": {"fieldManager": "claimer"}, "content_type": "application/apply-patch+yaml"}
    assert claimer.api.request("PATCH", f"{SLOTS}/applied", body=new, **options).status == 403


def test_claimer_cannot_forge_force_or_change_mode_off(write, claimer):
    for before, after, denial in (
        (None, '{"adopted":true}', "only the operator"),
        (None, '{"untested":true}', NEEDS_UPDATE),
        (None, OFF, NEEDS_KEEP_OFF),
        (OFF, None, NEEDS_KEEP_OFF),
        ('{ "off" : { } }', '{"on":{}}', NEEDS_KEEP_OFF),
        (OFF, '{"off":{"by":"alice","until":"2000-01-01T00:00:00Z"}}', NEEDS_KEEP_OFF),
        ('{"off":{"by":"}"}}', '{"off":{"by":"}","until":"2000-01-01T00:00:00Z"}}', NEEDS_KEEP_OFF),
        (OFF, '{"off":{"by":"alice"},"off":null}', FORMAT),
        (OFF, '{"scripts":{"off":{"by":"alice"}}}', FORMAT),
        ('{"adopted":true}', '{"adopted":true,"adopted":false}', FORMAT),
        (None, r'{"\u0061dopted":true}', FORMAT),
        (None, "unreadable", FORMAT),
        (OFF, '{"later":{"off":{"by":"alice"}}}', FORMAT),
        ('{"later":1}', '{"later":2}', FORMAT),
        ('{"paused":true}', '{"on":{}}', NEEDS_KEEP_OFF),
        ('{"paused":true}', '{"on":{"paused":true}}', NEEDS_KEEP_OFF),
        (None, '{"paused":true}', NEEDS_KEEP_OFF),
        (OFF, '{"wake":{"at":"2099-01-01T00:00:00Z"}}', NEEDS_KEEP_OFF),
        (OFF, '{"wake":{"at":"2099-01-01T00:00:00Z","off":{"by":"alice"}}}', FORMAT),
        (OFF, '{"off":{"by":"alice"},"wake":{"at":"2099-01-01T00:00:00Z"},"off":null}', FORMAT),
        ('{"paused":true}', '{"wake":{"at":"2099-01-01T00:00:00Z","paused":true}}', FORMAT),
    ):
        with pytest.raises(ForbiddenError, match=denial):
            write(claimer, before, after)


def test_forcing_needs_the_force_verb(cluster, write, keeper, author):
    for user in (keeper, author):
        for before, after, denial in (
            (OFF, FORCED, NEEDS_FORCE),
            (FORCED, FORCED.replace("2099", "2098"), NEEDS_FORCE),
            (None, FORCED.replace("A", r"\u0041"), FORMAT),
        ):
            with pytest.raises(ForbiddenError, match=denial):
                write(user, before, after)
        write(user, FORCED, OFF)
        write(user, OFF, None)
    write(cluster.actor("forcer", "homelab-autoscaler-admin"), None, FORCED)
    assert StoredRequests.parse(FORCED.replace("forcedAt", "forced_at")).off.forced_at is None


def test_author_can_request_a_power_test_but_no_adoption(write, author):
    write(author, None, '{"untested": true}')
    with pytest.raises(ForbiddenError, match="only the operator"):
        write(author, None, '{"adopted" : true}')


@pytest.mark.parametrize("by", ['","off":{"forcedAt":"x"},"adopted":true', "HOME\\user\x01\n{é}" + "x" * 200])
def test_claimer_can_write_every_field_and_keep_those_of_others(write, claimer, by):
    others = {"off": Off(LATER, by, LATER, LATER), "adopted": True, "untested": True, "paused": True}
    scripts = {f"{index:08x}": UserRequest(LATER, by) for index in range(MAX_SCRIPTS)}
    own = {
        "on": On(LATER, by, applied="slot/claim"),
        "auto": Auto(for_pool=True, ends_initial_requests=True),
        "scripts": scripts,
        "wake": Wake(LATER, by),
        "claim": "slot/claim",
        "retry_after_claim": "uid",
    }
    own["claim_expires_at"] = LATER
    assert {*others, *own} == {field.name for field in fields(StoredRequests)}
    write(claimer, StoredRequests(**others).serialize(), StoredRequests(**others, **own).serialize())
    write(claimer, None, StoredRequests(**own).serialize())
    write(claimer, '{"adopted":true,"untested":true}', None)
    write(claimer, "unreadable", None)


def test_claimer_can_keep_the_keys_of_a_newer_version(write, claimer):
    before = '{"later":{"a":[1]},"zone":true}'
    slot = Builders.slot(metadata={"annotations": {StoredRequests.annotation: before}})
    after = StoredRequests(on=On(LATER), wake=Wake(LATER)).changes_to(slot)[StoredRequests.annotation]
    write(claimer, before, after)
    write(claimer, after, before)


def test_permission_to_patch_slots_does_not_allow_power_jobs(cluster):
    user = cluster.actor("claiming-editor", "edit", "homelab-autoscaler-operator")
    collector = cluster.actor("job-collector", "system:controller:generic-garbage-collector").api
    pod = {"spec": {"restartPolicy": "Never", "containers": [{"name": "job", "image": "job"}]}}
    job = {"metadata": {"name": "imitation", "labels": {names.LABEL_NODE: SLOT}}, "spec": {"template": pod}}
    job["spec"]["suspend"] = True
    jobs = f"/apis/batch/v1/namespaces/{POOLS_NAMESPACE}/jobs"
    assert "only the operator can create" in user.api.request("POST", jobs, body=job).json()["message"]
    cluster.plane.client.create(jobs, job)
    collector.patch(f"{jobs}/imitation", {"metadata": {"ownerReferences": None}})
    cluster.plane.client.delete(f"{jobs}/imitation")


@pytest.mark.usefixtures("operator")
def test_commands_work_for_a_claimer_and_name_a_missing_permission(cluster, pool, claimer, keeper):
    slot = cluster.add_machine(pool, "commanded")
    pool.until("the slot has a phase", lambda: pool.slot(slot).status.phase)
    assert NEEDS_KEEP_OFF in cluster.command(claimer, "off", slot)
    assert NEEDS_FORCE in cluster.command(keeper, "off", slot, "--force")
    assert "is set to off" in cluster.command(keeper, "off", slot)
    for command in (["on"], ["auto"]):
        assert NEEDS_KEEP_OFF in cluster.command(claimer, *command, slot)
    hidden = pool.slot(slot).metadata.annotations[StoredRequests.annotation][:-1] + ',"on":{"x":1}}'
    patch = MergePatch({"metadata": {"annotations": {StoredRequests.annotation: hidden}}})
    with pytest.raises(ApiError, match="use the commands"):  # An invalid record would hide the keep-off.
        claimer.client.patch(Node, slot, POOLS_NAMESPACE, patch)
    assert "is set to auto" in cluster.command(keeper, "auto", slot)
    assert cluster.commands(slot) == []

    assert "is set to on until" in cluster.command(claimer, "on", slot, "--for=1h", "--wait")
    assert "is set to auto" in cluster.command(claimer, "auto", slot)
    pool.until("the machine is off", lambda: cluster.commands(slot) == ["on", "off"])
    assert "will be powered on" in cluster.command(claimer, "wake", slot)
