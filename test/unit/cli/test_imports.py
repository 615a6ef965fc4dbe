"""Long-running commands do not load libraries that they do not need, because loaded modules stay in memory."""

import subprocess
import sys
from contextlib import closing, suppress
from http.client import HTTPConnection

import pytest
from harness.cluster import CRDS
from runtime_helpers import eventually

from kube_sandbox.net import free_port

# Runs the installed command, then prints the modules that it has loaded.
COMMAND = [
    sys.executable,
    "-c",
    (
        "import sys; from importlib.metadata import entry_points;"
        "(script,) = entry_points(group='console_scripts', name='homelab-autoscaler');"
        "code = script.load()(); print(*sys.modules); sys.exit(code)"
    ),
]


@pytest.mark.exhaustive
@pytest.mark.timeout(240)
def test_running_operator_loads_no_driver_simulator_web_ui_or_generated_model(control_plane, namespace, tmp_path):
    control_plane.install_crds(CRDS)
    port, log = free_port(), tmp_path / "operator.log"
    flags = [f"--kubeconfig={control_plane.kubeconfig}", f"--namespace={namespace}"]
    flags += [f"--health-address=127.0.0.1:{port}", f"--grpc-address=127.0.0.1:{free_port()}"]
    flags += ["--metrics-address=", "--web-address="]
    with (
        log.open("w") as stderr,
        subprocess.Popen([*COMMAND, "manager", *flags], stdout=subprocess.PIPE, stderr=stderr, text=True) as operator,
    ):

        def is_ready():
            assert operator.poll() is None, log.read_text()
            with suppress(OSError), closing(HTTPConnection("127.0.0.1", port, timeout=5)) as connection:
                connection.request("GET", "/readyz")
                with connection.getresponse() as response:
                    return response.status == 200
            return False

        try:
            eventually(is_ready, real_timeout=120)
            operator.terminate()
            loaded = set(operator.communicate(timeout=60)[0].split())
        finally:
            operator.kill()
    assert operator.returncode == 0, log.read_text()
    assert "homelab_autoscaler.controllers" in loaded
    drivers = {"asyncssh", "paho", "pyghmi", "pysnmp"}
    simulators = {"homelab_simulation", "kube_sandbox"}
    assert loaded & {*drivers, *simulators, "homelab_autoscaler.web", "kubernetes.client.models.v1_pod"} == set()


def test_agent_startup_loads_no_large_library(tmp_path):
    # The agent imports everything that it needs before it reads this file.
    missing = tmp_path / "machine-id"
    command = [*COMMAND, "agent", "--node-name=worker-1", f"--machine-id-path={missing}"]
    result = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert str(missing) in result.stderr
    loaded = set(result.stdout.split())
    assert "ssl" in loaded, "the agent exited before it imported its API client"
    large = {"asyncio", "click", "kubernetes", "pydantic", "rich", "structlog", "typer", "urllib3", "yaml"}
    assert loaded & large == set()


@pytest.mark.slow
@pytest.mark.parametrize("module", ["cli.commands.status", "power.run", "power.drivers.redfish", "runtime.manager"])
def test_short_lived_commands_do_not_load_the_http_server(module):
    code = f"import sys, homelab_autoscaler.{module}; sys.exit('aiohttp' in sys.modules)"
    subprocess.run([sys.executable, "-c", code], timeout=60, check=True)


@pytest.mark.slow
def test_status_loads_neither_the_controller_runtime_nor_pod_scheduling():
    loaded = set(subprocess.check_output([*COMMAND, "status", "--help"], text=True, timeout=60).split())
    assert "homelab_autoscaler.views.slot_summary" in loaded
    own = {"homelab_api.core.scheduling", "homelab_api.drivers", "homelab_autoscaler.lifecycle.guards"}
    assert loaded & {"asyncio", "prometheus_client", "structlog", *own} == set()
