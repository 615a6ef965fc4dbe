"""Fixtures for tests of whatever talks to Kubernetes. pytest finds them by itself where kube-sandbox is installed.

`control_plane` is an API server for the whole session: embedded, or a real one. `cluster` is the same one with
controllers and nodes beside it. `docs/test-your-own-operator.md` shows each of them.
"""

# This module is loaded by every pytest of its environment: all that costs time is imported by the fixtures.
from __future__ import annotations

import contextlib
import re
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from collections.abc import Iterator

    from kube_sandbox.testing.injection import FaultInjection
    from kube_sandbox.testing.plane import ControlPlane
    from kube_sandbox.testing.running import RunningApiServer
    from kube_sandbox.testing.skipping import ClusterClock
    from kube_sandbox.testing.written import WrittenSince

EMBEDDED_ONLY = frozenset({"faults", "write_log", "cluster_clock"})
MARKER = "any_control_plane"
SINCE = "kubernetes_since"


def pytest_configure(config: pytest.Config) -> None:
    """Make the markers known."""
    config.addinivalue_line(
        "markers", f"{MARKER}: uses control_plane and nothing that only the embedded one has (set by itself)"
    )
    config.addinivalue_line("markers", f'{SINCE}("1.31"): holds from that release on, and is skipped on older ones')


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Mark the tests that can be sent to a real control plane, before `-m` chooses by marks."""
    for item in items:
        used = set(getattr(item, "fixturenames", ()))
        if "control_plane" in used and not used & EMBEDDED_ONLY:
            item.add_marker(MARKER)
        if isinstance(item, pytest.Function) and item.get_closest_marker(SINCE) and "_new_enough" not in used:
            # Before all others: what they set up may be just what an older server refuses.
            item.fixturenames.insert(0, "_new_enough")


@pytest.fixture
def _new_enough(request: pytest.FixtureRequest, control_plane: ControlPlane) -> None:
    for mark in request.node.iter_markers(SINCE):
        match mark.args:
            case [str(release)] if re.fullmatch(r"1\.\d+", release):
                if control_plane.minor < int(release.removeprefix("1.")):
                    pytest.skip(f"holds from Kubernetes {release} on, and this is 1.{control_plane.minor}")
            case _:
                pytest.fail(f'{SINCE} got {mark.args}: give one release as a string, such as "1.31"', pytrace=False)


@pytest.fixture(scope="session")
def control_plane() -> Iterator[ControlPlane]:
    """An API server, shared by the tests of a session: use namespaces and names of your own.

    Embedded; with KUBEBUILDER_ASSETS (a directory with etcd and kube-apiserver) a real one; with SANDBOX_KUBECONFIG
    (a file) a cluster that runs already.
    """
    from kube_sandbox.status import ApiStatusError  # noqa: PLC0415
    from kube_sandbox.testing.control_plane import control_plane as chosen  # noqa: PLC0415

    with contextlib.ExitStack() as stack:
        try:
            plane, why = stack.enter_context(chosen()), ""
        except (ValueError, RuntimeError, OSError, ApiStatusError) as error:
            plane, why = None, str(error)
        if plane is None:
            pytest.fail(f"no control plane: {why}", pytrace=False)
        yield plane


@pytest.fixture
def namespace(control_plane: ControlPlane) -> Iterator[str]:
    """The name of a new namespace, which goes with the test and takes everything in it along."""
    with control_plane.namespace() as name:
        yield name


@pytest.fixture
def cluster(control_plane: ControlPlane) -> Iterator[ControlPlane]:
    """The control plane with controllers, a scheduler and two nodes beside it while the test runs.

    Their pods exist only as time: they start, get ready and stop, and those of Jobs succeed. No command is run.
    """
    with control_plane.run_cluster():
        yield control_plane


def _embedded(plane: ControlPlane) -> RunningApiServer:
    from kube_sandbox.testing.plane import NotEmbeddedError  # noqa: PLC0415

    try:
        return plane.server
    except NotEmbeddedError as error:
        why = str(error)
    # Not skipped: who sends such a test elsewhere should know that it shows nothing there.
    pytest.fail(why, pytrace=False)


@pytest.fixture
def faults(control_plane: ControlPlane) -> Iterator[FaultInjection]:
    """Injects faults into the embedded control plane until the test ends. One that never struck fails the test."""
    from kube_sandbox.testing.injection import FaultInjection  # noqa: PLC0415

    injection = FaultInjection(_embedded(control_plane))
    with contextlib.closing(injection):
        yield injection
    if idle := injection.idle:
        pytest.fail(f"never struck, so that the test shows nothing of it: {idle[0]}", pytrace=False)


@pytest.fixture
def write_log(control_plane: ControlPlane) -> WrittenSince:
    """Who wrote what to the embedded control plane since the test began."""
    from kube_sandbox.testing.written import WrittenSince  # noqa: PLC0415

    return WrittenSince(_embedded(control_plane))


@pytest.fixture
def cluster_clock(control_plane: ControlPlane) -> Iterator[ClusterClock]:
    """The clock of the embedded control plane, which a test can move ahead."""
    from kube_sandbox.testing.skipping import ClusterClock  # noqa: PLC0415

    clock = ClusterClock(_embedded(control_plane))
    yield clock
    clock.put_right()
