"""The operator, a real API server and the watcher on one node of a `Lan`. Jobs run as processes in its network."""

import shlex
import sys
from contextlib import contextmanager

from harness.cluster import CRDS

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.connections.targets import target_key
from kube_sandbox.cluster.simulators import SimulatorOptions
from kube_sandbox.testing.backends import real_control_plane
from kube_sandbox.testing.sync import eventually
from lan.hosts import NETWORK, Lan
from lan.services import NGINX
from lan.watcher import Messages, Watcher

NAMESPACE = "default"
JOBS = f"/apis/batch/v1/namespaces/{NAMESPACE}/jobs"
SMB = 445
_API = f"/apis/{names.GROUP}/v2alpha1/namespaces/{NAMESPACE}"
_GROUP = "storage"


class Home:
    """One pool of standalone machines. The operator powers each off after `set_idle_timeout`, at first one second."""

    def __init__(self, lan, node, plane, allowed):
        self.lan, self.node, self.api, self.messages = lan, node, plane.client, Messages(plane.client)
        plane.install_crds(CRDS)
        self.api.create("/api/v1/namespaces", {"metadata": {"name": names.WATCHER_NAMESPACE}})
        self._create("Group", {"name": _GROUP}, {"wakeOnDemand": {"idleTimeout": "1s"}})
        flags = [f"--kubeconfig={plane.kubeconfig}", f"--namespace={NAMESPACE}", "--wake-on-connection"]
        flags += [
            f"--allowed-probe={NETWORK}",
            "--health-address=127.0.0.1:8081",
            "--metrics-address=",
            "--grpc-address=",
        ]
        flags.append("--power-off-wait=30s")  # After a shutdown script, a startup waits for so long.
        with node.path("/run/operator.log").open("ab") as log:
            node.start(shlex.join(["exec", sys.executable, "-m", "homelab_autoscaler.cli", "manager", *flags]), log)
        self.watcher = Watcher(node, plane.kubeconfig, allowed)

    def _create(self, kind, metadata, spec):
        body = {"apiVersion": f"{names.GROUP}/v2alpha1", "kind": kind, "metadata": metadata, "spec": spec}
        self.api.create(f"{_API}/{kind.lower()}s", body)

    def set_idle_timeout(self, duration):
        self.api.patch(f"{_API}/groups/{_GROUP}", {"spec": {"wakeOnDemand": {"idleTimeout": duration}}})

    def add_secret(self, name, data):
        self.api.create(f"/api/v1/namespaces/{NAMESPACE}/secrets", {"metadata": {"name": name}, "stringData": data})

    def add_slot(self, name, address, **spec):
        """The probed port is listed too, so the operator's own connections could wake the machine."""
        spec.setdefault("probe", {"tcpSocket": {"host": address, "port": NGINX.port}})
        spec.setdefault("wakeOnConnection", {"ports": [NGINX.port, SMB]})
        spec.setdefault("startupPodSpec", {"image": "local/power", "command": ["true"]})
        self._create("Node", {"name": name, "labels": {names.LABEL_GROUP: _GROUP}}, spec)

    def add_machine(self, name, *, startup_powers_on=True):
        """Add a running machine that is always idle. Its services survive a power-off, as in a suspend."""
        machine = self.lan.add_host()
        NGINX.start(machine)
        check = {"request": {"path": "/", "pattern": "(hello)"}, "idleValues": ["hello"], "inUseValues": ["busy"]}
        self.add_slot(
            name,
            machine.address,
            activityCheck={"http": {"address": f"http://{machine.address}", **check}},
            startupPodSpec=script_pod(machine, machine.address_script if startup_powers_on else "true"),
            shutdownPodSpec=script_pod(machine, "ip address flush dev lan"),
        )
        return machine

    def slot(self, name):
        return Node.model_validate(self.api.get(f"{_API}/nodes/{name}"))

    def until_taken(self, name, timeout=180):
        """Wait until the machine is off and the watcher answers for it."""
        return self.messages.until(self.watcher, target_key(NAMESPACE, name), lambda it: it.has_taken_address, timeout)

    def until(self, check, what, timeout=300):
        return eventually(check, what, timeout, poll_interval=0.25)


def script_pod(machine, script):
    return {"image": "local/power", "command": machine.command(f"PATH=/usr/sbin:/usr/bin:/sbin:/bin; {script}")}


@contextmanager
def real_home(assets, allowed=(NETWORK,)):
    """Yield a `Home`. `assets` is the directory of kube-apiserver and etcd, and `allowed` applies to the watcher."""
    with Lan() as lan:
        node = lan.add_node()
        with node.entered():
            plane = lan.enter_context(real_control_plane(assets))
            lan.enter_context(plane.run_cluster(SimulatorOptions()))
        try:
            yield Home(lan, node, plane, allowed)
        except Exception as error:
            for log in node.path("/run").glob("*.log"):
                error.add_note(f"The end of {log.name}:\n{log.read_text()[-4000:]}")
            raise
