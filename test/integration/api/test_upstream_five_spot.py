"""The CRDs accept and keep what finos/5-spot 0.3 accepts."""

import pytest
from upstream import five_spot
from upstream.fields import field_paths, lost_fields

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.spotschedules.v1alpha1 import TimeBasedSpotSchedule
from homelab_autoscaler.schedule.parser import validate_spec

OBJECTS = {
    ScheduledMachine: (five_spot.scheduled_machine(), five_spot.active_status()),
    TimeBasedSpotSchedule: (five_spot.time_based_schedule(), five_spot.time_based_status()),
}


@pytest.mark.parametrize("kind", OBJECTS)
def test_every_upstream_field_is_accepted_and_kept(api, collection_path, kind):
    manifest, status = OBJECTS[kind]
    assert set(five_spot.SPEC_FIELDS[kind.resource.kind]) <= field_paths(manifest["spec"])
    api.create(collection_path(kind), manifest, fieldValidation="Strict")
    stored = api.patch(f"{collection_path(kind)}/{manifest['metadata']['name']}/status", {"status": status})
    assert lost_fields({**manifest, "status": status}, stored) == []
    parsed = kind.from_json(stored)
    assert not parsed.spec.unsupported_reason
    assert lost_fields(dict.fromkeys(status, True), dict.fromkeys(parsed.status.to_json(), True)) == []


def test_manifest_with_every_upstream_field_is_valid():
    assert validate_spec(ScheduledMachine.from_json(five_spot.scheduled_machine()).spec, "web") == []


def test_object_is_the_same_in_both_versions(api, collection_path):
    beta = collection_path(ScheduledMachine)
    manifest = five_spot.scheduled_machine() | {"apiVersion": "5spot.finos.org/v1alpha1"}
    created = api.create(beta.replace("v1beta1", "v1alpha1"), manifest, fieldValidation="Strict")
    assert lost_fields(manifest, created) == []
    assert api.get(f"{beta}/web")["spec"] == created["spec"]
