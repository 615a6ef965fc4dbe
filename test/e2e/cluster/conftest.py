"""One cluster for all stories. Each finds what it needs made, so that they can be told alone and in any order."""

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

KEPT = ROOT / "build" / "e2e" / time.strftime("%Y%m%d-%H%M%S")
ENVIRONMENT = pytest.StashKey[str]()
TOLD = pytest.StashKey[tuple]()


@pytest.fixture(scope="session")
def ground(tmp_path_factory):
    with contextlib.ExitStack() as stack:
        # Ended by a pipeline, the suite tidies up as after Ctrl-C.
        stack.callback(signal.signal, signal.SIGTERM, signal.signal(signal.SIGTERM, signal.default_int_handler))
        variables = dict(os.environ)
        if POWER_URL not in variables:
            if "E2E_IMAGE" in variables:
                pytest.exit(
                    f"E2E_IMAGE is set, but the sandbox runs no image: set {POWER_URL} too", pytest.ExitCode.USAGE_ERROR
                )
            variables |= stack.enter_context(simulated_environment(tmp_path_factory.mktemp("ground"), KEPT))
        try:
            described = Environment.of(variables)
        except ValueError as error:
            pytest.exit(str(error), pytest.ExitCode.USAGE_ERROR)
        yield described


@pytest.fixture(scope="session")
def cluster(pytestconfig, ground):
    with connect_to_cluster(ground) as found:
        pytestconfig.stash[ENVIRONMENT] = (
            f"Kubernetes {found.get('/version')['gitVersion']}, installed with {ground.install}, "
            f"autoscaler {autoscaler_image(ground, found)}"
        )
        yield found


@pytest.fixture(scope="session")
def power(ground):
    return PowerEndpoint(ground.power_url)


@pytest.fixture(scope="session")
def product(ground, cluster):
    found = Installation(ground, cluster)
    if traces := found.leftovers():
        text = f"this cluster has {traces[0]}, which the suite would delete: uninstall first, or take another cluster"
        pytest.exit(text, pytest.ExitCode.USAGE_ERROR)
    yield found
    found.uninstall()


@pytest.fixture(scope="session")
def machines(product, ground, cluster, power):
    """After `product`, which refuses a cluster that is in use."""
    found = [Machine(name, node, power, cluster, ground.exec_command) for name, node in power.nodes().items()]
    if len(found) < 2:
        pytest.exit(f"{POWER_URL} lists {len(found)} machines: the stories need two", pytest.ExitCode.USAGE_ERROR)
    return found[:2]


@pytest.fixture(scope="session")
def capacity(machines):
    """What both machines have for pods, by their own word."""
    set_power_manually(*machines, on=True)
    offers = [machine.node()["status"]["allocatable"] for machine in machines]
    return {name: min((offer[name] for offer in offers), key=parse_quantity) for name in ("cpu", "memory", "pods")}


@pytest.fixture
def undeclared(request, ground, cluster, power, product, capacity):
    """A pool of which nothing is declared yet; whatever will be is removed afterwards."""
    found = E2EPool(ground, cluster, power, capacity)
    request.node.stash[TOLD] = (cluster, product, found)
    yield found
    found.remove()


@pytest.fixture
def pool(request, undeclared, product, machines):
    """This release leads, the machines are off, and there is a group without slots."""
    product.install(host_access=request.node.get_closest_marker("kubelet") is not None)
    set_power_manually(*machines, on=False)
    undeclared.create_group()
    return undeclared


@pytest.fixture
def workload(pool, ground, cluster, capacity):
    found = Workload(cluster, ground.image, capacity["cpu"])
    found.create()
    yield found
    found.remove()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item):
    """Looks at the cluster before fixtures tidy it up."""
    report = yield
    if TOLD in item.stash and (report.failed or report.when == "call"):
        cluster, product, pool = item.stash[TOLD]
        timeline = ""
        with _or_say_why_not(report):
            timeline = artifacts.render_timeline(pool)
            report.user_properties.append(("timeline", timeline))
        if report.failed:
            folder = KEPT / item.name / report.when
            report.user_properties.append(("kept", f"Logs and objects: {folder}"))
            files = {"failure.txt": report.longreprtext, "timeline.txt": timeline, **product.past_logs}
            with _or_say_why_not(report):
                artifacts.save_artifacts(cluster, folder, files)
    return report


@contextlib.contextmanager
def _or_say_why_not(report):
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
