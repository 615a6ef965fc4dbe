import contextlib

import pytest
import structlog
from harness.cluster import HarnessCluster
from harness.single_machine import SingleMachineHarness
from virtual.cluster import VirtualCluster

# These tests crash the operator on purpose, so print plain tracebacks without local variables.
structlog.configure(
    processors=[
        structlog.contextvars.merge_contextvars,
        structlog.processors.add_log_level,
        structlog.processors.TimeStamper("%H:%M:%S.%f"),
        structlog.dev.ConsoleRenderer(colors=False, exception_formatter=structlog.dev.plain_traceback),
    ]
)


@pytest.fixture(scope="module")
def shared_harness(tmp_path_factory):
    """Start a control plane in which each test gets its own namespace and machines.

    It stops after each test module, because the heartbeats of its machines would slow down all later tests.
    """
    with HarnessCluster(tmp_path_factory.mktemp("world")) as running:
        yield running


@pytest.fixture
def make_machine_harness(shared_harness, tmp_path):
    """Return a factory for single-machine setups. It takes `settings`, `on` and machine options."""
    with contextlib.ExitStack() as stack:
        yield lambda **how: stack.enter_context(SingleMachineHarness(shared_harness, tmp_path, **how))


@pytest.fixture
def machine_harness(make_machine_harness):
    """Return a powered-off machine with its slot. The operator is not started yet."""
    return make_machine_harness()


@pytest.fixture
def settings_with(shared_harness):
    """Return a function that copies the default test settings with the given overrides."""

    def override(**settings):
        return shared_harness.settings.model_copy(update=settings)

    return override


@pytest.fixture
def cluster():
    """Start a virtual-time cluster with one pool and the operator. The test adds the machines."""
    with VirtualCluster() as running:
        running.start()
        yield running
