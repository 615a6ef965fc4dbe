"""`init` edits a user's file without losing other text or objects."""

import json
import subprocess
import sys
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


@pytest.mark.slow
def test_write_that_runs_out_of_space_leaves_the_old_content(tmp_path):
    path, text = tmp_path / "pool.yaml", as_yaml([slot("a"), slot("b")])
    path.write_text(text)
    script = f"""
import pathlib, resource
from {PoolFile.__module__} import PoolFile
file = PoolFile(pathlib.Path("pool.yaml"), "lab")
file.remove_slot("a")
resource.setrlimit(resource.RLIMIT_FSIZE, (10, 10))
file.save()
"""

    done = subprocess.run([sys.executable, "-Bc", script], cwd=tmp_path, capture_output=True, text=True, check=False)

    assert "cannot write pool.yaml: File too large" in done.stderr
    assert {entry: entry.read_text() for entry in tmp_path.iterdir()} == {path: text}


def test_save_keeps_a_symbolic_link_and_the_permissions(tmp_path):
    path, link = tmp_path / "pool.yaml", tmp_path / "link.yaml"
    path.touch(mode=0o600)
    link.symlink_to(path)
    file = PoolFile(link, "lab")

    file.append(as_yaml([slot("a")]))
    file.save()

    assert (path.read_text(), path.stat().st_mode & 0o777, link.is_symlink()) == (as_yaml([slot("a")]), 0o600, True)


def test_file_whose_pools_are_in_another_namespace_is_rejected():
    with pytest.raises(UsageError, match="only pools of the namespace homelab-pools"):
        PoolFile(Path(__file__).parents[3] / "examples/ollama/pool.yaml", "lab")
