"""A pytest plugin with the fixtures `control_plane`, `namespace` and `cluster`.

See docs/contributing/architecture.md.
"""

import re

import pytest

ANY_CONTROL_PLANE_MARKER = "any_control_plane"
SINCE_MARKER = "kubernetes_since"


def pytest_configure(config):
    """Register the markers."""
    config.addinivalue_line(
        "markers",
        f"{ANY_CONTROL_PLANE_MARKER}: can run on a real control plane too (added automatically)",
    )
    config.addinivalue_line("markers", f'{SINCE_MARKER}("1.31"): skip the test on older Kubernetes releases')


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items):
    """Mark the tests that can run on a real control plane, and add a version check to `kubernetes_since` tests.

    The marking must happen before `-m` selects tests.
    """
    for item in items:
        fixture_names = set(getattr(item, "fixturenames", ()))
        if "control_plane" in fixture_names:
            item.add_marker(ANY_CONTROL_PLANE_MARKER)
        if (
            isinstance(item, pytest.Function)
            and item.get_closest_marker(SINCE_MARKER)
            and "_skip_on_older_kubernetes" not in fixture_names
        ):
            # Check the version first, because an older server may reject what other fixtures create.
            item.fixturenames.insert(0, "_skip_on_older_kubernetes")


@pytest.fixture
def _skip_on_older_kubernetes(request, control_plane):
    for mark in request.node.iter_markers(SINCE_MARKER):
        match mark.args:
            case [str(release)] if re.fullmatch(r"1\.\d+", release):
                if control_plane.minor < int(release.removeprefix("1.")):
                    pytest.skip(f"requires Kubernetes {release} or later, but this is 1.{control_plane.minor}")
            case _:
                pytest.fail(
                    f'{SINCE_MARKER} got {mark.args}: give one release as a string, such as "1.31"', pytrace=False
                )


@pytest.fixture(scope="session")
def control_plane():
    """Provide an API server that all tests of the session share. Use unique namespaces and names.

    The server is embedded by default. Set KUBEBUILDER_ASSETS to a directory with etcd and kube-apiserver to start a
    real one.
    """
    from kube_sandbox.testing.backends import control_plane_from_env  # noqa: PLC0415 - slow, and many runs do not need it

    with control_plane_from_env() as plane:
        yield plane


@pytest.fixture
def namespace(control_plane):
    """Provide the name of a new namespace, which is deleted with all its contents after the test."""
    with control_plane.namespace() as name:
        yield name


@pytest.fixture
def cluster(control_plane):
    """Provide the control plane with controllers, a scheduler and two nodes running for the test.

    Pods are simulated. They start, become ready and stop, and Job pods succeed, but no command is run.
    """
    with control_plane.run_cluster():
        yield control_plane
