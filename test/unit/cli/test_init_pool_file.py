"""`init` edits a user's file without losing other text or objects."""

import json
from pathlib import Path

import pytest

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.init.pool_file import PoolFile
from homelab_autoscaler.cli.yaml_files import as_yaml
from homelab_autoscaler.install.pool import slot_with_spec


def slot(name, namespace="lab"):
    return slot_with_spec(name, "pool", namespace, {"kubernetesNodeName": name})


def test_slot_with_the_same_name_in_another_namespace_stays_in_the_file(tmp_path):
    path, kept = tmp_path / "pool.yaml", f"# My comment\n{as_yaml([slot('a', 'other')])}".replace("\n", "\r\n")
    path.write_bytes((kept + as_yaml([slot("a")])).encode())
    file = PoolFile(path, "lab")

    file.remove_slot("a")
    file.save()

    assert path.read_bytes() == kept.encode()


def test_slot_is_not_removed_together_with_the_rest_of_its_list(tmp_path):
    path = tmp_path / "pool.json"
    path.write_text(json.dumps({"kind": "List", "items": [slot("a"), slot("b")]}))
    file = PoolFile(path, "lab")

    with pytest.raises(UsageError, match="Remove it manually"):
        file.remove_slot("a")

    assert list(file.objects(Node)) == ["a", "b"]


def test_object_without_a_name_is_rejected(tmp_path):
    path = tmp_path / "pool.yaml"
    path.write_text(as_yaml([slot("a") | {"metadata": {}}]))

    with pytest.raises(UsageError, match=r"metadata\.name"):
        PoolFile(path, "lab")


def test_edit_by_another_program_is_not_overwritten(tmp_path):
    path = tmp_path / "pool.yaml"
    path.write_text(f"%YAML 1.1\n{as_yaml([slot('a')])}")
    file = PoolFile(path, "lab")
    file.remove_slot("a")
    path.write_text("# Mine\n")

    with pytest.raises(UsageError, match="has changed"):
        file.save()

    assert path.read_text() == "# Mine\n"


def test_file_whose_pools_are_in_another_namespace_is_rejected():
    with pytest.raises(UsageError, match="only pools of the namespace homelab-pools"):
        PoolFile(Path(__file__).parents[3] / "examples/ollama/pool.yaml", "lab")
