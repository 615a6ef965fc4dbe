import os
from pathlib import Path

import pytest
from container_image.archive import ImageArchive
from container_image.containerd import load_into_containerd
from container_image.local_venv import VenvRuntime


@pytest.fixture(scope="session")
def archive():
    assert "IMAGE_ARCHIVE" in os.environ, "these tests need the image: run `make image-test`"
    return ImageArchive(Path(os.environ["IMAGE_ARCHIVE"]))


@pytest.fixture(scope="session")
def container(archive, tmp_path_factory):
    with load_into_containerd(archive, tmp_path_factory.mktemp("container")) as found:
        yield found


@pytest.fixture(scope="session")
def environment(tmp_path_factory):
    return VenvRuntime(tmp_path_factory.mktemp("environment"))


@pytest.fixture(params=["environment", "container"])
def program(request):
    return request.getfixturevalue(request.param)
