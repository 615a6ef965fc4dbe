"""Tests of config/samples against the CRDs."""

from pathlib import Path

import pytest
import yaml

from homelab_api.crd import DEFINITIONS

ROOT = Path(__file__).parents[3]
SAMPLES = sorted(path for path in (ROOT / "config/samples").glob("*.yaml") if path.stem != "kustomization")
KINDS = {
    (definition.model.resource.api_version, definition.model.resource.kind): definition.model
    for definition in DEFINITIONS
}


def manifests():
    return [
        pytest.param(manifest, id=f"{path.stem}-{manifest['metadata']['name']}")
        for path in SAMPLES
        for manifest in yaml.safe_load_all(path.read_text())
        if manifest and (manifest["apiVersion"], manifest["kind"]) in KINDS
    ]


@pytest.mark.parametrize("manifest", manifests())
def test_sample_passes_strict_validation_and_keeps_its_values(api, collection_path, manifest):
    manifest["metadata"].pop("namespace", None)
    path = collection_path(KINDS[manifest["apiVersion"], manifest["kind"]])
    created = api.create(path, manifest, fieldValidation="Strict")
    for key, value in manifest["spec"].items():
        assert contains(created["spec"][key], value), key


def contains(actual, expected):
    """Return whether `actual` has all values of `expected`. Extra keys, such as defaults, are allowed."""
    if isinstance(expected, dict):
        return all(contains(actual[key], value) for key, value in expected.items())
    if isinstance(expected, list):
        return len(actual) == len(expected) and all(map(contains, actual, expected, strict=True))
    return actual == expected


def test_every_user_facing_kind_has_a_sample():
    kinds = {manifest.values[0]["kind"] for manifest in manifests()}
    assert kinds == {
        "Group",
        "Node",
        "NodeClaim",
        "ScheduledMachine",
        "TimeBasedSpotSchedule",
        "PrometheusSpotSchedule",
    }
