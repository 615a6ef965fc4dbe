"""Fixtures that run managers in threads and provide unique names."""

import contextlib
import threading
import uuid

import pytest
from runtime_helpers import MutationDetector

from homelab_autoscaler.runtime import Client, Manager, ManagerOptions, StopSignal, SystemClock, load_config
from kube_sandbox.testing import running_api_server


class RunningManager:
    """A manager that runs in a thread."""

    def __init__(self, manager):
        self.manager = manager
        self.stop = StopSignal()
        self.error = None
        self.thread = threading.Thread(target=self._run, name="manager")

    def start(self):
        self.mutations = MutationDetector(self.manager.cache)
        self.thread.start()
        return self

    def _run(self):
        try:
            self.manager.run(self.stop)
        except Exception as error:  # noqa: BLE001 - checked by the test
            self.error = error

    def end(self):
        self.stop.set()
        self.thread.join(30)
        assert not self.thread.is_alive()
        self.mutations.check()
        return self.error


@pytest.fixture
def manager_for():
    """Return a factory for managers in threads, and stop them after the test."""
    running = []

    def make(config, *, manager=None, **options):
        runner = RunningManager(manager or Manager(ManagerOptions(config=config, **options)))
        running.append(runner)
        return runner

    yield make
    for runner in running:
        if runner.thread.ident:
            runner.end()


@pytest.fixture
def config(control_plane):
    """Return the administrator's client configuration for the control plane."""
    return load_config(str(control_plane.kubeconfig))


@pytest.fixture
def client(config):
    client = Client(config, SystemClock(), field_manager="test")
    yield client
    client.close()


@pytest.fixture
def unique():
    return f"t{uuid.uuid4().hex[:10]}"


@pytest.fixture
def namespaces(control_plane):
    """Return a function that creates additional namespaces for this test."""
    with contextlib.ExitStack() as stack:
        yield lambda count: [stack.enter_context(control_plane.namespace()) for _ in range(count)]


@pytest.fixture
def embedded():
    """Start a dedicated sandbox API server that supports fault injection."""
    with running_api_server() as server:
        yield server
