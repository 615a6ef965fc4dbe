"""A real API server on which Helm installs one release and upgrades it to the working tree."""

import json
import os
import subprocess
import threading
from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING, Final
from urllib.parse import urlsplit

from installed.cluster import OPERATOR_NAMESPACE, PATH
from installed.helm import HelmCluster

from homelab_api import names
from homelab_api.core.apps import Deployment
from homelab_autoscaler.install.roles import MANAGER
from homelab_simulation.machines.bmc import BmcServer
from homelab_simulation.machines.spec import Behaviour, MachineSpec
from homelab_simulation.nut import SimulatedNutServer
from kube_sandbox.cluster.timings import Timings
from kube_sandbox.kubelet.node_agent import KubeletTimings, NodeSpec
from kube_sandbox.net import free_port
from upgrades.releases import CURRENT_FORMAT, unpack_release

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from pathlib import Path

    from homelab_api.meta import JsonObject
    from homelab_simulation.machines.fleet import Fleet

PROBE_HOST: Final = "127.0.0.2"
"""The address of the standalone machines. The operator powers none off that has the nodes' address, 127.0.0.1."""
_TIME_FACTOR: Final = 2
# In real seconds. No operation may time out while a test holds it open across the upgrade.
_TIMEOUTS: Final = {
    "job-timeout": 1200,
    "registration-wait": 1200,
    "gate-timeout": 1200,
    "power-off-wait": 1200,
    "autoscaler-max-node-provision-time": 7200,
    "min-stuck-time": 7200,
    "return-grace": 3600,
    "never-used-wait": 10,
    "idle-resync": 60,
    "wake-settle-time": 10,
    "claim-ttl": 3600,
    "probe-after": 300,
    "activity-interval": 30,
    "heartbeat-timeout": 40,
}


class _JobPath:
    """A companion that makes power Jobs run the program in `folder`, which stands for the operator's image."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder

    async def start(self, _cluster: object) -> dict[str, str]:
        return {"PATH": f"{self._folder}{os.pathsep}{PATH}"}

    async def close(self) -> None:
        pass


class _ProbeServer:
    """A companion that answers the probes of standalone machines at `PROBE_HOST`."""

    def __init__(self, fleet: Callable[[], Fleet]) -> None:
        self._fleet = fleet

    async def start(self, _cluster: object) -> dict[str, str]:
        self._server = BmcServer(self._fleet())
        self.port = urlsplit(await self._server.start(PROBE_HOST)).port
        return {}

    async def close(self) -> None:
        await self._server.close()


class UpgradeCluster(HelmCluster):
    """A cluster in which the release that writes one format is installed and running. Use it as a context manager.

    Attributes:
        release: The installed release. The operator, the power Jobs and `cli` run its program.
        ups: The UPS that pools may use.
    """

    # Machines boot quickly, but heartbeats keep their real timing, so that a busy computer loses none.
    timings = Timings(factor=30, kubelet=KubeletTimings(ready_after=0.1))

    def __init__(self, folder: Path, number: int) -> None:
        self._image = folder / "image"
        self._image.mkdir()
        self.probe_server = _ProbeServer(lambda: self._room.fleet)
        super().__init__(folder, companions=(_JobPath(self._image), self.probe_server))
        assert self._assets, "these tests need a real kube-apiserver. Run `make test-upgrade`."
        self.release = unpack_release(number, folder / "installed", self.webhook_port)
        self._working_tree = unpack_release(CURRENT_FORMAT, folder / "working-tree", self.webhook_port)
        self.ups = SimulatedNutServer()
        self._stack = ExitStack()
        # Dozens of commands at once would starve the API server.
        self._cli_turns = threading.Semaphore(3)

    def install(self) -> None:
        """Install the release with Helm and start its operator."""
        self._stack.enter_context(self.ups)
        values = self.values() | {
            "probes": {"allowed": [PROBE_HOST]},
            "ups": {"servers": [{"address": self.ups.address}]},
        }
        (self._folder / "values.json").write_text(json.dumps(values))
        installed = self.helm("install", self.release.chart, "--create-namespace")
        assert installed.returncode == 0, installed.stderr
        self.kubectl("wait", "crd", "--all", "--for=condition=Established", "--timeout=80s")
        self.create_manager_pod()
        self._operator = self._start_operator()

    def __exit__(self, *error: object) -> None:
        try:
            self._stack.close()
        finally:
            super().__exit__(*error)

    def helm(self, verb: str, chart: Path, *flags: str) -> subprocess.CompletedProcess[str]:
        """Run `helm install` or `helm upgrade` with the cluster's values."""
        command = ["helm", verb, MANAGER, chart, f"--namespace={OPERATOR_NAMESPACE}", "--values=values.json", *flags]
        return self._run(command)

    def try_upgrade(self, *flags: str) -> subprocess.CompletedProcess[str]:
        """Run `helm upgrade` with the chart of the working tree. The running operator is not replaced."""
        return self.helm("upgrade", self._working_tree.chart, *flags)

    def upgrade(self) -> None:
        """Upgrade as a Deployment does: the old operator stops only after the new one has become ready."""
        upgraded = self.try_upgrade()
        assert upgraded.returncode == 0, upgraded.stderr
        self.release = self._working_tree
        self.webhook_port, self.grpc_port, self.health_port = (free_port() for _ in range(3))
        old_operator, self._operator = self._operator, self._start_operator()
        self._route_webhook(self.webhook_port)
        old_operator.close()

    def _start_operator(self) -> ExitStack:
        """Start the release's operator with the flags of its Deployment. Closing the result stops it."""
        link = self._image / "next"
        link.symlink_to(self.release.program)
        link.replace(self._image / self.release.program.name)
        self.program = (str(self.release.program),)
        (container,) = self.client.get(Deployment, MANAGER, OPERATOR_NAMESPACE).spec.template.spec.containers
        flags = [flag for flag in container.args[1:] if "-address=" not in flag]
        flags += ["--web-address=", f"--time-factor={_TIME_FACTOR}", "--lease-duration=150s"]
        flags += ["--renew-deadline=100s"] if self.release.format == 1 else []  # Later releases derive it.
        flags += [f"--{name}={seconds * _TIME_FACTOR}" for name, seconds in _TIMEOUTS.items()]
        operator = self._stack.enter_context(ExitStack())
        self._operator_process = operator.enter_context(self.manager(*flags))
        return operator

    def check_operator_is_running(self) -> None:
        assert self._operator_process.poll() is None, f"the operator has exited: {self.log()[-1000:]}"

    def _route_webhook(self, port: int) -> None:
        configuration = ("validatingwebhookconfiguration", MANAGER)
        webhooks = self.kubectl("get", *configuration, "-o", "jsonpath={.webhooks[*].name}").stdout.split()
        patch = {"webhooks": [{"name": name, "clientConfig": {"service": {"port": port}}} for name in webhooks]}
        self.kubectl("patch", *configuration, "--patch", json.dumps(patch))

    @contextmanager
    def webhook_down(self) -> Iterator[None]:
        """Make the webhook unreachable, as during a restart of the operator."""
        self._route_webhook(free_port())
        try:
            yield
        finally:
            self._route_webhook(self.webhook_port)

    def cli(self, *arguments: str, stdin: str = "") -> str:
        """Run the release's CLI as the administrator and return its output. It must succeed."""
        with self._cli_turns:
            done = self._run([self.release.program, *arguments], stdin)
        assert done.returncode == 0, f"{' '.join(arguments)}: {done.stdout}{done.stderr}"
        return done.stdout

    def start_cli(self, *arguments: str) -> subprocess.Popen[str]:
        """Start the release's CLI with an open stdin, which is closed when the cluster stops."""
        command = [self.release.program, *arguments]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        process = subprocess.Popen(command, cwd=self._folder, env=self._environment(), text=True, **pipes)
        return self._stack.enter_context(process)

    def _run(self, command: list[str | Path], stdin: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            command,
            cwd=self._folder,
            env=self._environment(),
            input=stdin,
            capture_output=True,
            text=True,
            timeout=900,
            check=False,
        )

    def _environment(self) -> dict[str, str]:
        return {**os.environ, "KUBECONFIG": self.kubeconfig, "PATH": PATH, "TZ": "UTC"}

    def objects(self, kinds: str) -> list[JsonObject]:
        """Return the objects of these comma-separated kinds in all namespaces, without `managedFields`."""
        return json.loads(self.kubectl("get", kinds, "--all-namespaces", "-o", "json").stdout)["items"]

    def add_computer(self, name: str, pool: str, system_uuid: str, *, on: bool, **behaviour: object) -> None:
        """Create a simulated machine whose Node has the same name, without a slot."""
        node = NodeSpec(
            name, labels={names.LABEL_GROUP: pool}, system_uuid=system_uuid, machine_id=system_uuid.replace("-", "")
        )
        spec = MachineSpec(name, node, Behaviour(**behaviour), initially_on=on)
        self._cluster.call(lambda _: self._room.fleet.add(spec))

    def all_commands(self) -> dict[str, list[str]]:
        """Return the power commands that each machine has received."""
        machines = self._cluster.call(lambda _: [machine.name for machine in self._room.fleet])
        return {machine: self.commands(machine) for machine in machines}
