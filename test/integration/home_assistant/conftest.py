import contextlib

import pytest
from harness.cluster import HarnessCluster
from harness.single_machine import SingleMachineHarness
from home_assistant_bridge import ALL_CONTROLS, BridgeProcess, DocumentedBroker


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    with HarnessCluster(tmp_path_factory.mktemp("world"), embedded=True) as running:
        yield running


@pytest.fixture
def lab(world, tmp_path):
    """A pool with one machine, which is off and has an owner. The operator is not started yet."""
    slot = {"killIfCommands": ["steam"], "watts": {"idle": 3600, "standby": 2}}
    with SingleMachineHarness(world, tmp_path, slot=slot) as harness:
        yield harness


@pytest.fixture
def broker(tmp_path):
    with DocumentedBroker(tmp_path) as running:
        yield running


@pytest.fixture
def start_bridge(lab, broker, tmp_path):
    """A function that starts a bridge for the pool's namespace."""
    with contextlib.ExitStack() as stack:

        def start(*flags, controls=ALL_CONTROLS):
            flags = (f"--namespace={lab.pool.namespace}", *controls, *flags)
            return stack.enter_context(BridgeProcess(tmp_path, broker, lab.world.kubeconfig, *flags))

        yield start
