"""The program works with only the image's packages, both in a virtual environment and in a container."""

import json
import socket
import tomllib

import pytest
from devices.amt import Amt
from devices.http import Redfish, Shelly
from devices.http_apis import EspHomePlug
from devices.ipmi import IpmiBmc
from devices.mqtt import MqttPlug
from devices.proxmox import Proxmox
from devices.snmp import Pdu
from devices.ssh import SshMachine
from devices.talos import TalosMachine
from harness.cluster import HarnessCluster
from harness.real_apiserver import real_assets
from home_assistant_bridge import PASSWORDS, DocumentedBroker, Observer
from installed.cluster import MANAGER_POD, MANAGER_USER, OPERATOR_NAMESPACE, ROOT, InstalledCluster, kubectl
from sample_homelab import read_url

from homelab_api.driver_catalog import DRIVERS
from homelab_autoscaler.power.request import (
    ENV_MESSAGE_PATH,
    ENV_REQUEST,
    ENV_SECRET_DIRS,
    ENV_UNSUSPEND_TOKEN,
    DriverStep,
    PowerAction,
    PowerRequest,
)
from kube_sandbox.net import free_port

pytestmark = [pytest.mark.image, pytest.mark.timeout(590)]

DEVICES = {
    kind.driver: kind
    for kind in (Amt, EspHomePlug, IpmiBmc, MqttPlug, Pdu, Proxmox, Redfish, Shelly, SshMachine, TalosMachine)
}

# The following scripts run in the Python interpreter of the installed program.

# Prints `--help` of every command and subcommand that is not hidden.
PRINT_ALL_HELP_SCRIPT = """
import typer
from homelab_autoscaler.cli.__main__ import main
from homelab_autoscaler.cli.app import app

def print_help(command, *path):
    try:
        assert main([*path, "--help"]) == 0, path
    except SystemExit as end:
        assert not end.code, path
    for name in command.list_commands(None) if hasattr(command, "list_commands") else ():
        if not (found := command.get_command(None, name)).hidden:
            print_help(found, *path, name)

print_help(typer.main.get_command(app))
"""
# Imports every module, then runs and prints each import statement that is inside a function.
IMPORT_ALL_SCRIPT = """
import ast, importlib, pathlib, sysconfig

packages = pathlib.Path(sysconfig.get_path("purelib"))
for path in packages.glob("homelab_*/**/*.py"):
    name = ".".join(path.relative_to(packages).with_suffix("").parts)
    module = importlib.import_module(name.removesuffix(".__init__"))
    for function in ast.walk(ast.parse(path.read_text())):
        for node in ast.walk(function) if isinstance(function, ast.FunctionDef | ast.AsyncFunctionDef) else ():
            if isinstance(node, ast.Import | ast.ImportFrom):
                exec(ast.unparse(node), dict(vars(module)))
                print(ast.unparse(node))
"""
# Prints a JSON object that maps each installed file to its size in bytes.
FILE_SIZES_SCRIPT = """
import json, pathlib, sysconfig

packages = pathlib.Path(sysconfig.get_path("purelib"))
print(json.dumps({
    str(path.relative_to(packages)): path.stat().st_size for path in packages.rglob("*") if path.is_file()
}))
"""


def job_environment(driver, settings, action):
    power_request = PowerRequest(action, (DriverStep(driver, settings),), 180)
    return {ENV_REQUEST: power_request.to_json(), ENV_UNSUSPEND_TOKEN: "lease/1/claim", ENV_MESSAGE_PATH: "/dev/null"}


def start_manager(program, world, *flags):
    kubeconfig = world.kubectl("config", "view", "--flatten", user=MANAGER_USER).stdout
    command = [
        *("homelab-autoscaler", "manager", "--namespace=homelab-pools", "--metrics-address=", "--health-address="),
        f"--kubeconfig={program.write_file('kubeconfig', kubeconfig)}",
        f"--webhook-address=127.0.0.1:{world.webhook_port}",
        f"--grpc-address=127.0.0.1:{world.grpc_port}",
        *flags,
    ]
    return program.process(command, {"POD_NAME": MANAGER_POD, "POD_NAMESPACE": OPERATOR_NAMESPACE})


def test_every_command_prints_help(program):
    help_text = program.python(PRINT_ALL_HELP_SCRIPT)
    assert "manifests crds" in help_text
    assert "--alive-file" in help_text


def test_all_imports_resolve_including_lazy_ones(program):
    assert "from kubernetes." in program.python(IMPORT_ALL_SCRIPT)


def test_version_matches_pyproject(program):
    version = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["version"]
    assert program.run("homelab-autoscaler", "version").stdout.startswith(f"homelab-autoscaler {version} ")


@pytest.mark.parametrize(("command", "code", "hint"), [("demo", 1, "make demo"), ("manager", 2, "kubeconfig")])
def test_unavailable_command_fails_with_one_line_hint(program, command, code, hint):
    done = program.run("homelab-autoscaler", command)
    (line,) = done.stderr.splitlines()
    assert done.returncode == code
    assert hint in line


def test_no_installer_or_large_unused_package_is_installed(program):
    files = json.loads(program.python(FILE_SIZES_SCRIPT))
    top_level_packages = {name.partition("/")[0] for name in files}
    assert not top_level_packages & {"pip", "setuptools", "pkg_resources", "wheel", "aiohttp_retry", "kube_sandbox"}
    assert sum(size for name, size in files.items() if name.startswith("kubernetes/")) < 3e6
    assert sum(files.values()) < 125e6  # 116 MB with grpcio (19 MB) and cryptography (16 MB).


def test_library_bytecode_has_no_timestamp(program):
    # In a .pyc file, the flags follow the four-byte magic number. 1 means hash-based and unchecked (PEP 552).
    flags = program.python("import urllib3; print(open(urllib3.__spec__.cached, 'rb').read()[4])")
    assert int(flags) == 1, "by hash, unchecked (PEP 552)"


@pytest.mark.parametrize("driver", sorted(DRIVERS.keys() - {"wakeOnLan"}))
def test_driver_sends_power_command(program, driver, tmp_path):
    with DEVICES[driver](tmp_path) as device:
        for key, value in device.secrets.items():
            secrets = program.write_file(f"{driver}/device/{key}", value).parent
        action = PowerAction.OFF if device.off_only else PowerAction.ON
        command = ["homelab-autoscaler"]
        if driver == "talos":  # The Talos port is not configurable.
            override_port = f"from homelab_autoscaler.power.drivers import talos; talos._PORT = {device.port}"
            command = [
                "python",
                "-c",
                f"{override_port}; from homelab_autoscaler.cli.__main__ import main; exit(main())",
            ]
        done = program.run(
            *command, "power", "run", **job_environment(driver, device.settings(), action), **{ENV_SECRET_DIRS: secrets}
        )
        assert (done.returncode, device.commands()) == (0, [action]), done


def test_wake_on_lan_sends_magic_packet(program):
    with socket.socket(type=socket.SOCK_DGRAM) as card:
        card.bind(("127.0.0.1", 0))
        card.settimeout(60)
        settings = {"mac": "52:54:00:12:34:56", "broadcast": "127.0.0.1", "port": card.getsockname()[1]}
        done = program.run(
            "homelab-autoscaler", "power", "run", **job_environment("wakeOnLan", settings, PowerAction.ON)
        )
        assert done.returncode == 0, done
        assert card.recv(200).hex() == "ff" * 6 + "525400123456" * 16


def test_manager_becomes_leader_serves_web_ui_and_exits_cleanly(program, tmp_path):
    with InstalledCluster(tmp_path) as world:
        world.kubectl("apply", "--namespace=homelab-pools", "-k", str(ROOT / "config" / "samples"))
        web_address = f"127.0.0.1:{free_port()}"
        with start_manager(program, world, f"--web-address={web_address}") as manager:
            with world.autoscaler():
                wait_flags = ("--for=jsonpath={.status.phase}", "--timeout=80s")
                world.kubectl("wait", "--namespace=homelab-pools", "slot/rack-1", *wait_flags)
            assert read_url(f"http://{web_address}/api/v1/summary")["leading"]
            assert "rack-3" in read_url(f"http://{web_address}/dashboard")
            assert "rack-1" in read_url(f"http://{web_address}/dashboard/machines/homelab-pools/rack-1")
            for name in ("icon.svg", "web-ui.css", "web-ui.js"):
                source = ROOT / "homelab_autoscaler" / "web" / "static" / name
                assert read_url(f"http://{web_address}/dashboard/static/{name}") == source.read_text()
            manager.terminate()
            assert manager.wait(60) == 0


@pytest.mark.timeout(1200)
def test_operator_and_jobs_in_containers_complete_a_power_cycle(container, tmp_path, monkeypatch):
    assert real_assets(), "this test needs a real API server: run `make image-test`"
    monkeypatch.setattr("kube_sandbox.podrunner.runtime.start_process", container.start_pod_process)
    with InstalledCluster(tmp_path) as world:
        pool = world.pool()
        pool.create_group()
        login = ("--from-literal=username=admin", "--from-literal=password=secret")
        world.kubectl("create", "secret", "generic", "redfish", f"--namespace={pool.namespace}", *login)
        power = {"redfish": {"address": world.bmc_url, "system": "mini", "secretName": "redfish"}}
        world.add_hardware("mini")
        pool.create_slot("mini", "node-mini", startupPodSpec=None, shutdownPodSpec=None, power=power)
        with start_manager(container, world) as manager:
            pool.until("the operator has started", lambda: pool.slot("mini").status.phase, 300)
            claim = pool.create_claim("mini")
            pool.until("the machine is ready", lambda: pool.phase(claim) == "ready", 300)
            pool.until("the Job has succeeded", lambda: any(job.status.succeeded for job in pool.jobs()))
            assert world.power("mini") == "up"
            pool.delete_claim(claim)
            pool.until("the claim has ended", lambda: pool.phase(claim) in {"completed", "gone"}, 300)
            manager.terminate()
            assert manager.wait(60) == 0
        assert (world.power("mini"), world.commands("mini")) == ("off", ["on", "off"])


def test_home_assistant_bridge_connects_with_tls_and_executes_a_command(program, tmp_path):
    with (
        HarnessCluster(tmp_path, embedded=True) as world,
        DocumentedBroker(tmp_path) as broker,
        Observer(broker) as home,
    ):
        pool = world.pool()
        pool.close()
        user = "homelab-autoscaler"
        for key, value in {"username": user, "password": PASSWORDS[user], "ca.crt": broker.authority}.items():
            credentials = program.write_file(f"mqtt-broker/{key}", value).parent
        kubeconfig = kubectl("config", "view", "--flatten", kubeconfig=world.kubeconfig).stdout
        command = [
            *("homelab-autoscaler", "home-assistant", f"--namespace={pool.namespace}", "--control=freeze"),
            *(f"--broker=mqtts://127.0.0.1:{broker.secure_port}", f"--credentials={credentials}"),
            f"--kubeconfig={program.write_file('bridge-kubeconfig', kubeconfig)}",
        ]
        with program.process(command, {}) as bridge:
            home.send("Pool pool", "freeze", "ON", "frozen until")
            bridge.terminate()
            assert bridge.wait(60) == 0
