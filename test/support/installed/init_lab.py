"""Runs the `init` command against an installed operator."""

import hashlib
import json
import subprocess
import sys

import yaml
from devices.talos import TalosMachine
from terminal import run_in_terminal

from homelab_api.core import CoreNode, Pod
from homelab_api.core.apps import Deployment
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.install.roles import POOLS_NAMESPACE

COMMAND = [sys.executable, "-m", "homelab_autoscaler.cli", "init"]
NO_CHECK = "--no-activity-check"
PASTE = (("Run it on", "n"), ("Press Enter", ""))
WITH_PORTS = """
import runpy
from homelab_autoscaler.cli.init.wake_ports import COMMON_PORTS
COMMON_PORTS.clear()
COMMON_PORTS.update({})
runpy.run_module("homelab_autoscaler.cli", run_name="__main__")
"""


class Lab:
    """A working directory, and running machines whose names are unique to one test."""

    def __init__(self, cluster, folder):
        self.cluster = cluster
        self.folder = folder
        self.pool = f"p{hashlib.sha256(folder.name.encode()).hexdigest()[:6]}"
        self.file = folder / f"{self.pool}.yaml"
        self._machines = set()
        self._command = [*COMMAND, f"--kubeconfig={cluster.kubeconfig}"]
        self.pool_flags = [f"--pool={self.pool}"]

    def machine(self, suffix):
        name = f"{self.pool}-{suffix}"
        self.bmc_url = self.cluster.machine_without_slot(name)
        self.cluster.pool().until("the node is Ready", lambda: self.cluster.pool().is_node_ready(name))
        self._machines.add(name)
        return name

    def remove_machines_without_slot(self):
        """Their heartbeats would slow down the shared cluster."""
        for name in self._machines - self.names(Node):
            self.cluster.on_machine(name, lambda machine: machine.cut_power())
            self.cluster.client.delete(CoreNode, name)
            self._machines.remove(name)

    def device(self, kind, suffix=""):
        folder = self.folder / f"{kind.driver}{suffix}"
        folder.mkdir()
        device = kind(folder)
        device.machine.on = True
        return device

    def _command_with(self, common_ports):
        """`common_ports` replaces the ports that `init` tries, so that it reaches no other server of this computer."""
        if not common_ports:
            return self._command
        return [sys.executable, "-c", WITH_PORTS.format(common_ports), *self._command[len(COMMAND) - 1 :]]

    def init(self, *arguments, code=0, stdin="", common_ports=None, **options):
        command = [*self._command_with(common_ports), *self.pool_flags, *arguments]
        done = subprocess.run(
            command, cwd=self.folder, input=stdin, capture_output=True, text=True, check=False, **options
        )
        assert done.returncode == code, done.stdout + done.stderr
        return done

    def doctor(self):
        command = [*COMMAND[:-1], "doctor", "--no-probe", "--output=json", f"--kubeconfig={self.cluster.kubeconfig}"]
        return json.loads(subprocess.run(command, capture_output=True, text=True, check=False).stdout)

    def init_in_terminal(self, *dialogue, flags=(), common_ports=None, **options):
        command = [*self._command_with(common_ports), *self.pool_flags, *flags]
        return run_in_terminal(command, dialogue, cwd=self.folder, **options)

    def talosconfig(self, role):
        (self.folder / role).write_text(TalosMachine(self.folder, role=role).talosconfig())
        return role

    def slots_in_file(self):
        bodies = yaml.safe_load_all(self.file.read_text())
        return {body["metadata"]["name"]: body["spec"] for body in bodies if body["kind"] == "Node"}

    def group_in_file(self):
        return next(body["spec"] for body in yaml.safe_load_all(self.file.read_text()) if body["kind"] == "Group")

    def claim_sources(self):
        """Return the source of the first request of each machine that has a claim."""
        slots = self.cluster.client.list(Node, POOLS_NAMESPACE).items
        claimed = (slot for slot in slots if slot.status.claim and self.pool in slot.name)
        return {slot.name: slot.status.requests[0].source for slot in claimed if slot.status.requests}

    def names(self, kind):
        return {obj.name for obj in self.cluster.client.list(kind, POOLS_NAMESPACE).items if self.pool in obj.name}


def plug_flags(name):
    address = f"--set=plug.address={name}.invalid"  # init sends a request to it.
    return ["--power=plug", "--set=plug.kind=shelly", address, "--set=plug.cutRunning=true"]


def add_app(cluster, name, volume, annotations=None):
    """Create a Deployment with the volume, and wait for its pod."""
    pod = {"schedulerName": "nobody", "containers": [{"name": "c", "image": "i"}], "volumes": [{"name": "v", **volume}]}
    template = {"metadata": {"labels": {"app": name}}, "spec": pod}
    spec = {"selector": {"matchLabels": {"app": name}}, "template": template}
    body = {"metadata": {"name": name, "annotations": annotations}, "spec": spec}
    cluster.client.create_json(Deployment, body, "default")
    cluster.pool().until("the app has a pod", lambda: cluster.client.list(Pod, label_selector=f"app={name}").items)
