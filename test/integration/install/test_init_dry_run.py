"""`init --dry-run` on a cluster that has neither the operator nor its CRDs."""

import re
from contextlib import closing

import pytest
from typer.testing import CliRunner

from homelab_api import names
from homelab_api.core import CoreNode, Pod
from homelab_autoscaler.cli.commands.init import app
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.runtime import Client, MergePatch, SystemClock, load_config
from kube_sandbox.testing.backends import embedded_control_plane


class Home:
    """A cluster with a control plane node of two CPUs. No controller runs, so every write would be the command's."""

    def __init__(self, client, kubeconfig):
        self.client, self._kubeconfig = client, kubeconfig
        self.add_node("server", 2, labels={"node-role.kubernetes.io/control-plane": ""})

    def add_node(self, name, cpu, *, ready="True", resources=None, **metadata):
        amounts = {"cpu": str(cpu), "memory": "8Gi", "pods": "110", **(resources or {})}
        status = {"capacity": amounts, "allocatable": amounts, "conditions": [{"type": "Ready", "status": ready}]}
        self.client.create_json(CoreNode, {"metadata": {"name": name, **metadata}, "status": status}, None)
        self.client.patch(CoreNode, name, None, MergePatch({"spec": {"taints": None}}))  # As its controller would.

    def add_pod(self, name, node, **resources):
        owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": name, "uid": name, "controller": True}
        container = {"name": "c", "image": "app", "resources": {"requests": resources, "limits": resources}}
        metadata = {"name": name, "ownerReferences": [owner]}
        spec = {"nodeName": node, "containers": [container]}
        self.client.create_json(Pod, {"metadata": metadata, "spec": spec}, "default")

    def dry_run(self, *arguments):
        """Return the output, and the columns of each node's row."""
        before = self.client.list(CoreNode).resource_version
        command = ["--dry-run", f"--kubeconfig={self._kubeconfig}", *arguments]
        output = CliRunner().invoke(app, command, catch_exceptions=False).stdout
        assert self.client.list(CoreNode).resource_version == before
        rows = (re.split(" {3,}", line) for line in output.partition("\n\n")[0].splitlines())
        return output, {name: columns for name, *columns in rows}


@pytest.fixture
def home(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with (
        embedded_control_plane() as plane,
        closing(Client(load_config(str(plane.kubeconfig)), SystemClock())) as client,
    ):
        yield Home(client, plane.kubeconfig)
    assert not list(tmp_path.iterdir())


def test_report_has_each_node_what_keeps_it_on_and_the_saving(home):
    home.add_node("gpu", 16, resources={"nvidia.com/gpu": "1"})
    home.add_node("mini", 4)
    home.add_node("broken", 4, ready="False")
    home.add_node("pinned", 4, annotations={names.ANNOTATION_SCALE_DOWN_DISABLED: "true"})
    home.add_pod("ollama", "gpu", **{"nvidia.com/gpu": "1"})
    home.add_pod("web", "mini", cpu="1")

    output, rows = home.dry_run("--watts=gpu:102", "--watts=mini:52", "--watts=pinned:2")

    assert rows["mini"] == ["52", "292 kWh", "yes"]  # 50 W for 16 hours on 365 days
    assert rows["gpu"] == ["102", "584 kWh", "not yet, see below"]
    assert "control plane" in rows["server"][-1]
    assert "not Ready" in rows["broken"][-1]
    assert re.search("keep gpu on:\n  Pod default/ollama .*scale its workload to zero", output)
    assert re.search("keep pinned on:\n  .*scale-down-disabled", output)
    assert re.findall(r"(\d+) kWh, worth (\d+)", output) == [("292", "88"), ("876", "263")]
    assert all(assumption in output for assumption in ("16 hours a day", "0.30 per kWh"))


def test_room_on_the_remaining_nodes_is_counted_only_once(home):
    for name, cpu in {"large": 8, "small": 4}.items():
        home.add_node(name, cpu)
        home.add_pod(f"on-{name}", name, cpu="1500m")

    output, rows = home.dry_run()

    assert (rows["large"][-1], rows["small"][-1]) == ("yes", "not yet, see below")
    assert "no room for the pods of large" in output
    assert home.dry_run("small")[1].keys() == {"NODE", "small"}
    assert home.dry_run("small")[1]["small"][-1] == "yes"


def test_one_node_stays_on_if_the_control_plane_is_not_a_node(home):
    home.client.delete(CoreNode, "server")
    home.add_node("a", 8)
    home.add_node("b", 4)

    assert "keep b on:\n  The operator needs one node" in home.dry_run()[0]


@pytest.mark.parametrize(
    ("argument", "message"), [("sever", "server"), ("--apply", "--no-apply"), ("--file=a.yaml", "--no-apply")]
)
def test_unknown_node_or_flag_without_an_effect_is_rejected(home, argument, message):
    with pytest.raises(CommandError, match=message):
        home.dry_run(argument)
