"""Fixtures for the scenarios. They share one cluster, and each can run alone or in any order."""

import contextlib
import os
import signal
import time

import pytest
from environments import artifacts
from environments.cluster import connect_to_cluster
from environments.config import POWER_URL, Environment
from environments.installation import Installation
from environments.installers import autoscaler_image
from environments.machines import Machine, set_power_manually
from environments.pool import E2EPool
from environments.power import PowerEndpoint
from environments.simulated import simulated_environment
from environments.workload import Workload
from installed.cluster import ROOT

from kube_sandbox.apimachinery.quantity import parse_quantity

ARTIFACTS_DIR = ROOT / "build" / "e2e" / time.strftime("%Y%m%d-%H%M%S")
ON_GUEST = "GUEST" in os.environ  # Set by `make e2e-vm`.
ENVIRONMENT = pytest.StashKey[str]()
SCENARIO_CONTEXT = pytest.StashKey[tuple]()


def pytest_addoption(parser):
    parser.addoption("--minutes", type=float, default=0, help="how long to repeat power cycles; at least three run")


@pytest.fixture(scope="session")
def e2e_environment(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        # Treat SIGTERM from CI like Ctrl-C so that cleanup runs.
        stack.callback(signal.signal, signal.SIGTERM, signal.signal(signal.SIGTERM, signal.default_int_handler))
        variables = dict(os.environ)
        if POWER_URL not in variables:
            if "E2E_IMAGE" in variables:
                pytest.exit(
                    f"E2E_IMAGE is set, but the sandbox runs no image: set {POWER_URL} too", pytest.ExitCode.USAGE_ERROR
                )
            variables |= stack.enter_context(simulated_environment(tmp_path_factory.mktemp("e2e"), ARTIFACTS_DIR))
        try:
            environment = Environment.of(variables)
        except ValueError as error:
            pytest.exit(str(error), pytest.ExitCode.USAGE_ERROR)
        yield environment


@pytest.fixture(scope="session")
def cluster(pytestconfig, e2e_environment):
    with connect_to_cluster(e2e_environment) as found:
        pytestconfig.stash[ENVIRONMENT] = (
            f"Kubernetes {found.get('/version')['gitVersion']}, installed with {e2e_environment.install}, "
            f"autoscaler {autoscaler_image(e2e_environment, found)}"
        )
        yield found


@pytest.fixture(scope="session")
def power(e2e_environment):
    return PowerEndpoint(e2e_environment.power_url)


@pytest.fixture(scope="session")
def installation(e2e_environment, cluster):
    found = Installation(e2e_environment, cluster)
    if leftovers := found.leftovers():
        text = (
            f"this cluster has {leftovers[0]}, which the suite would delete: uninstall first, or take another cluster"
        )
        pytest.exit(text, pytest.ExitCode.USAGE_ERROR)
    yield found
    found.uninstall()


@pytest.fixture(scope="session")
def machines(installation, e2e_environment, cluster, power):
    """Two machines, or the one QEMU guest. Depends on `installation`, which first rejects a cluster that is in use."""
    found = [Machine(name, node, power, cluster, e2e_environment.exec_command) for name, node in power.nodes().items()]
    if len(found) < 2 and not ON_GUEST:
        pytest.exit(f"{POWER_URL} lists {len(found)} machines: the scenarios need two", pytest.ExitCode.USAGE_ERROR)
    return found[:2]


@pytest.fixture(scope="session")
def capacity(machines):
    """The smaller allocatable value of the two Nodes, for each resource."""
    set_power_manually(*machines, on=True)
    offers = [machine.node()["status"]["allocatable"] for machine in machines]
    return {name: min((offer[name] for offer in offers), key=parse_quantity) for name in ("cpu", "memory", "pods")}


@pytest.fixture
def empty_pool(request, e2e_environment, cluster, power, installation, capacity):
    """A pool helper with no objects created yet. Its objects are deleted after the test."""
    found = E2EPool(e2e_environment, cluster, power, capacity)
    request.node.stash[SCENARIO_CONTEXT] = (cluster, installation, found)
    yield found
    found.remove()


@pytest.fixture
def pool(request, empty_pool, installation, cluster, machines):
    """An empty Group, with the operator installed and the machines off and without Nodes."""
    installation.install(host_access=request.node.get_closest_marker("kubelet") is not None)
    set_power_manually(*machines, on=False)
    cluster.kubectl("delete", "node", "--ignore-not-found", *(machine.node_name for machine in machines))
    empty_pool.create_group()
    return empty_pool


@pytest.fixture
def workload(pool, e2e_environment, cluster, capacity):
    # An emulated guest is very slow to compile a seccomp profile.
    found = Workload(cluster, e2e_environment.image, capacity["cpu"], restricted=not ON_GUEST)
    found.create()
    yield found
    found.remove()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    """Collect diagnostics from the cluster before fixtures clean up."""
    report = yield
    if SCENARIO_CONTEXT in item.stash and (report.failed or report.when == "call"):
        cluster, installation, pool = item.stash[SCENARIO_CONTEXT]
        timeline = ""
        with _report_collection_errors(report):
            timeline = artifacts.render_timeline(pool)
            report.user_properties.append(("timeline", timeline))
        if report.failed:
            folder = ARTIFACTS_DIR / item.name / report.when
            report.user_properties.append(("kept", f"Logs and objects: {folder}"))
            files = {"failure.txt": report.longreprtext, "timeline.txt": timeline, **installation.past_logs}
            with _report_collection_errors(report):
                artifacts.save_artifacts(cluster, folder, files)
    return report


@contextlib.contextmanager
def _report_collection_errors(report):
    try:
        yield
    except Exception as error:  # noqa: BLE001 - a cluster that is broken must not hide what failed in it
        report.user_properties.append(("kept", f"Not all could be read: {error!r}"))


def pytest_terminal_summary(terminalreporter, config):
    for outcome in ("passed", "failed", "error"):
        for report in terminalreporter.stats.get(outcome, []):
            properties = getattr(report, "user_properties", ())
            if texts := [text for name, text in properties if name in ("timeline", "kept") and text]:
                terminalreporter.section(f"{report.head_line}: {outcome}", "-")
                terminalreporter.line("\n".join(texts))
    if ENVIRONMENT in config.stash:
        terminalreporter.section("test environment", "-")
        terminalreporter.line(config.stash[ENVIRONMENT])
