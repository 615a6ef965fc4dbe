import importlib

import pytest


@pytest.fixture(scope="session")
def helm():
    """Helm's SDK. `make test-chart` installs it; these files are collected without it, too."""
    return importlib.import_module("helm_python")
