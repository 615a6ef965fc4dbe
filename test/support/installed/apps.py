"""The example's following app, and an installation with a real kube-controller-manager to run it."""

import contextlib
import subprocess
import threading

import yaml
from machine_ports import drop_packets, reply_with, serve

from homelab_api import names
from homelab_api.core import Pod
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.runtime import MergePatch
from installed.cluster import ROOT, component_objects
from installed.secured import SecuredCluster
from kube_sandbox.kubelet.runtime import STOP_SECONDS

KINDS = ("Deployment", "StatefulSet")
_NETWORK = "127.0.11"


def example_app(kind, name, machine="nas", namespace="default", **spec):
    """Return the Deployment of examples/nas/apps/sonarr.yaml, or a StatefulSet with its pods. They stop slowly."""
    text = (ROOT / "examples/nas/apps/sonarr.yaml").read_text().replace("nas.example.com", f"{machine}.example.com")
    _, body, _ = yaml.safe_load_all(text.replace(": sonarr", f": {name}"))
    body["kind"], body["metadata"]["namespace"] = kind, namespace
    body["metadata"]["annotations"][names.ANNOTATION_FOLLOWS_MACHINE] = machine
    template = body["spec"]["template"]
    template["metadata"]["annotations"] = {STOP_SECONDS: "5"}
    del template["spec"]["volumes"][0], template["spec"]["containers"][0]["volumeMounts"][0]  # Nothing binds a claim.
    if kind == "StatefulSet":
        del body["spec"]["strategy"]
        body["spec"]["serviceName"] = name
    body["spec"] |= spec
    return body


def app_path(body):
    return (
        f"/apis/apps/v1/namespaces/{body['metadata']['namespace']}/{body['kind'].lower()}s/{body['metadata']['name']}"
    )


def scale_of(api, body):
    """Return the replicas of a workload, and its annotation with the saved count or None."""
    stored = api.get(app_path(body))
    return stored["spec"]["replicas"], stored["metadata"].get("annotations", {}).get(names.ANNOTATION_STOPPED_REPLICAS)


class AppsCluster(SecuredCluster):
    """Runs the operator with the component `following-apps`. Kubelets, the scheduler and machines are simulated."""

    simulates_controllers = False

    def install(self):
        self._stack = contextlib.ExitStack()
        super().install()
        flags = [f"--kubeconfig={self.kubeconfig}", "--leader-elect=false", "--secure-port=0"]
        log = self._stack.enter_context((self._folder / "kube-controller-manager.log").open("wb"))
        controllers = subprocess.Popen([self._assets / "kube-controller-manager", *flags], stdout=log, stderr=log)
        self._stack.callback(self._stack.enter_context(controllers).kill)
        self.apply_objects(component_objects("following-apps"))
        self.client.patch(
            Group, "pool", self._pool.namespace, MergePatch({"spec": {"wakeOnDemand": {"idleTimeout": "5s"}}})
        )
        self.add_hardware("worker", on=True)
        self.start_operator("--following-apps", f"--allowed-probe={_NETWORK}.0/24")

    def __exit__(self, *error):
        self._stack.close()
        super().__exit__(*error)

    @contextlib.contextmanager
    def nas(self):
        """Yield an idle NAS in the mode `on`, and a namespace of the same name for its apps."""
        number = next(self._serial) + 1
        with serve(reply_with(b"HTTP/1.0 200 OK\r\n\r\nidle"), f"{_NETWORK}.{number}") as port:
            nas = Nas(self, f"nas-{number}", port)
            thread = threading.Thread(target=nas.follow_power)
            thread.start()
            try:
                nas.set_mode("on --wait")
                yield nas
            finally:
                nas.is_removed.set()
                thread.join()
                self._pool.delete_slot(nas.name)


class Nas:
    """A standalone machine whose port answers only while it is up.

    Attributes:
        pods_at_power_off: For each power-off, the names of the pods that its namespace still had.
    """

    def __init__(self, cluster, name, port):
        self.cluster, self.name, self._port = cluster, name, port
        self.pods_at_power_off, self.is_removed = [], threading.Event()
        host, number = port.getsockname()
        probe = {"tcpSocket": {"host": host, "port": number}, "aliases": [f"{name}.example.com"]}
        check = {"address": f"http://{host}:{number}", "request": {"path": "/"}}
        check |= {"inUseValues": ["busy"], "idleValues": ["idle"]}
        drop_packets(port)
        cluster.kubectl("create", "namespace", name)
        cluster.add_hardware(name, join_refused=True)
        cluster.pool().create_slot(name, None, probe=probe, activityCheck={"http": check})

    def follow_power(self):
        was_up = False
        while not self.is_removed.wait(0.05):
            is_up = self.cluster.power(self.name) == "up"
            if was_up and not is_up:
                self.pods_at_power_off.append([pod.name for pod in self.pods()])
            drop_packets(self._port, enabled=not is_up)
            was_up = is_up

    def app(self, kind, name, **spec):
        return example_app(kind, name, self.name, self.name, **spec)

    def pods(self):
        return self.cluster.client.list(Pod, self.name).items

    def commands(self):
        return self.cluster.commands(self.name)

    def set_mode(self, command):
        self.cluster.shell(f"homelab-autoscaler {command} {self.name}")

    def explain(self):
        return self.cluster.shell(f"homelab-autoscaler explain {self.name}", COLUMNS="1000")

    def until(self, what, predicate):
        self.cluster.pool().until(what, predicate, limit=400)

    def until_running(self, count):
        self.until(
            f"{count} pods run",
            lambda: [pod.status.phase for pod in self.pods() if not pod.deleting] == ["Running"] * count,
        )

    def power_off_quickly(self):
        """Remove the activity check, which takes two real minutes. Power off, and return to the mode `auto`."""
        patch = MergePatch({"spec": {"activityCheck": None}})
        self.cluster.client.patch(Node, self.name, self.cluster.pool().namespace, patch)
        self.set_mode("off --wait")
        self.set_mode("auto")

    def sleep(self):
        """Let the idle timeout power the machine off."""
        self.set_mode("auto")
        self.until("the NAS is off", lambda: self.cluster.pool().slot(self.name).status.display_status == "Off")
