"""Measures each command of the CLI, from the start of its process to its exit."""

import json
import os
from functools import partial
from typing import TYPE_CHECKING, NamedTuple

import typer
from observed.cluster import POOL_NAMESPACE

from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.cli.app import app
from interfaces.home import OFF, PENDING_POD, POOL, ROLE, RUNNING, SCHEDULED
from interfaces.measure import check_coverage, command_cost

if TYPE_CHECKING:
    from collections.abc import Iterator

    from observed.cluster import ObservedCluster

    from interfaces.measure import Cost, Results


class Command(NamedTuple):
    """A command line. `before` and `after` run each time and are not measured, so that each run has work to do."""

    name: str
    arguments: str = ""
    before: str = ""
    after: str = ""
    may_fail: bool = False


WITH_OPERATOR = (Command("run", f"{RUNNING} -- true"),)
WITHOUT_OPERATOR = (
    Command("status"),
    Command("status", "-o json"),
    Command("status", "-o yaml"),
    Command("status", RUNNING),
    Command("history"),
    Command("history", "-o json"),
    Command("history", RUNNING),
    Command("energy"),
    Command("energy", "--month last"),
    Command("energy", "--by month -o json"),
    Command("explain", RUNNING),
    Command("explain", f"pod/{PENDING_POD}"),
    Command("schedule", SCHEDULED),
    Command("ups status"),
    Command("doctor", "--no-probe", may_fail=True),
    Command("doctor", "--no-probe --report {directory}/report.txt", may_fail=True),
    Command("power status", "--no-probe"),
    Command("init", "--dry-run"),
    Command("uninstall-check", may_fail=True),
    Command("manifests crds"),
    Command("manifests rbac"),
    Command("manifests agent", "--image example"),
    Command("manifests wake-on-lan"),
    Command("manifests teardown"),
    Command("manifests pool", f"small --from-nodes {ROLE}=small"),
    Command("manifests migrate", "{directory}/pools.yaml"),
    Command("manifests startup-taints"),
    Command("completion", "bash"),
    Command("version"),
    Command("web-login", "--url https://localhost"),
    Command("wake", OFF),
    Command("reclaim", f"{RUNNING} --yes", after=f"return {RUNNING}"),
    Command("return", RUNNING, before=f"reclaim {RUNNING} --yes"),
    Command("freeze", f"{POOL} --for 1h", after=f"unfreeze {POOL}"),
    Command("unfreeze", POOL, before=f"freeze {POOL} --for 1h"),
    Command("on", f"{OFF} --for 1h"),
    Command("on", "--all --for 1h"),
    Command("off", "--all --for 1h"),
    Command("auto", "--all", before="on --all"),
)
_ELSEWHERE = ("manager", "dashboard")
"""The modules `manager` and `web` measure these."""
LEFT_OUT = {
    "demo": "runs its own simulated cluster",
    "power test": "waits for a power cycle of one machine",
    "power hostkey": "connects to one SSH server and reads no objects",
    "ups resume": "needs a power cut, and changes one pool as `freeze` does",
    "home-assistant": "a server that needs an MQTT broker",
    "watcher": "a server that needs root. The benchmark `connection` measures it",
    "agent": "a server for one node. The benchmark `reclaim` measures it",
}


def _command_names(command: typer.core.TyperGroup, prefix: str = "") -> Iterator[str]:
    for name in command.list_commands(None):
        child = command.get_command(None, name)
        yield from _command_names(child, f"{prefix}{name} ") if hasattr(child, "list_commands") else [prefix + name]


def check() -> None:
    timed = [*(command.name for command in (*WITH_OPERATOR, *WITHOUT_OPERATOR)), *_ELSEWHERE]
    check_coverage("commands", _command_names(typer.main.get_command(app)), timed, LEFT_OUT)


def measure(cluster: ObservedCluster, commands: tuple[Command, ...], results: Results) -> None:
    environment = {**os.environ, "KUBECONFIG": str(cluster.kubeconfig), "COLUMNS": "160"}
    _write_manifests(cluster)

    def run(line: str, *, may_fail: bool = False) -> Cost:
        return command_cost(
            [word.format(directory=cluster.directory) for word in line.split()], environment, may_fail=may_fail
        )

    def run_once(command: Command) -> Cost:
        if command.before:
            run(command.before)
        cost = run(f"{command.name} {command.arguments}", may_fail=command.may_fail)
        if command.after:
            run(command.after)
        return cost

    for command in commands:
        name = f"command: {command.name} {command.arguments}".replace("{directory}/", "").strip()
        results.measure(name, partial(run_once, command))


def _write_manifests(cluster: ObservedCluster) -> None:
    """Write the input of `manifests migrate`."""
    objects = [obj for kind in (Group, Node) for obj in cluster.client.list(kind, POOL_NAMESPACE).items]
    (cluster.directory / "pools.yaml").write_text("\n---\n".join(json.dumps(obj.to_json()) for obj in objects))
