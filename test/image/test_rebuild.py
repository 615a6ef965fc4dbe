"""Image builds with Buildah are reproducible."""

import os
import shlex
import shutil
import subprocess
import sys
import uuid

import pytest
from container_image.archive import ImageArchive
from installed.cluster import ROOT

pytestmark = [pytest.mark.image, pytest.mark.timeout(3600)]

UNTRACKED_FILES = ("homelab_autoscaler/.env", "homelab_autoscaler/web/static/id_rsa", "api/homelab_api/names.py.orig")


def checkout(folder):
    """Copy the tracked files to `folder`, with new modification times."""
    for name in subprocess.check_output(["git", "ls-files"], cwd=ROOT, text=True).splitlines():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(ROOT / name, folder / name)
    return folder


@pytest.fixture
def build(tmp_path):
    made = []

    def built(tree, *flags, **variables):
        name = uuid.uuid4().hex
        made.append(f"rebuilt:{name}")
        flags = [*shlex.split(os.environ.get("IMAGE_FLAGS", "")), "--engine=buildah", *flags]
        command = [sys.executable, tree / "hack/image/build.py", made[-1], *flags, f"--archive={tmp_path / name}"]
        subprocess.run(command, env=os.environ | variables, check=True)
        return ImageArchive(tmp_path / name)

    yield built
    subprocess.run(["buildah", "rmi", *made], check=False)


def test_builds_are_identical_and_source_change_affects_only_last_layer(build, tmp_path):
    first = build(checkout(tmp_path / "clean"), "--no-cache")
    assert not all(name.startswith("localhost/") for name in first.names), "no kubelet reads a short name like that"

    untidy = checkout(tmp_path / "untidy")
    for name in UNTRACKED_FILES:
        (untidy / name).write_text("PASSWORD=hunter2")
    changed = untidy / "homelab_autoscaler" / "settings.py"
    changed.chmod(0o600)
    hosts = f"{os.environ.get('PIP_TRUSTED_HOST', '')} mirror.invalid"
    second = build(untidy, "--no-cache", PIP_TRUSTED_HOST=hosts)
    assert second.description == first.description

    changed.write_text(f"{changed.read_text()}CHANGED = True\n")
    third = build(untidy)
    # The layers are the system, the libraries and the program.
    assert [one == other for one, other in zip(first.digests, third.digests, strict=True)] == [True, True, False]
