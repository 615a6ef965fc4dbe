import os
from pathlib import Path

import pytest
from shipped.archive import Archive
from shipped.containerd import imported
from shipped.environment import Environment


@pytest.fixture(scope="session")
def archive():
    assert "IMAGE_ARCHIVE" in os.environ, "these tests need the image: run `make image-test`"
    return Archive(Path(os.environ["IMAGE_ARCHIVE"]))


@pytest.fixture(scope="session")
def container(archive, tmp_path_factory):
    with imported(archive, tmp_path_factory.mktemp("container")) as found:
        yield found


@pytest.fixture(scope="session")
def environment(tmp_path_factory):
    return Environment(tmp_path_factory.mktemp("environment"))


@pytest.fixture(params=["environment", "container"])
def program(request):
    return request.getfixturevalue(request.param)
