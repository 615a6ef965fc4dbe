import importlib

import pytest


@pytest.fixture(scope="session")
def helm():
    """The Helm SDK from `make test-chart`. Imported lazily so that collection works without it."""
    return importlib.import_module("helm_python")
