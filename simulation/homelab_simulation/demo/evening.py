"""The demo's evening: the owner of a workstation comes home and starts a game, and has the machine at once.

The machine is simulated. The game is a real process of this computer, and so is the agent that sees it: both stand for
those on the workstation.
"""

from __future__ import annotations

import json
import subprocess
import sys
from typing import TYPE_CHECKING, Final

from rich.box import SIMPLE_HEAD
from rich.console import Group as Lines
from rich.table import Table
from rich.text import Text

from homelab_api import names
from homelab_api.core import ConfigMap, Secret
from homelab_api.fivespot.v1alpha1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node, NodeReclaim, ReclaimPhase, SlotPhase
from homelab_autoscaler.cli.failure import CommandError
from homelab_autoscaler.cli.kinds import Namespace
from homelab_autoscaler.reclaim.config_map import config_map_name
from homelab_autoscaler.reclaim.patterns import POLL_INTERVAL_MS
from homelab_simulation.demo import pool, workstation
from homelab_simulation.demo.handover import Step, steps
from homelab_simulation.demo.script import GRACE, START_WITHIN, Script, ScriptOptions
from homelab_simulation.demo.summary import fetch, power_commands
from kube_sandbox.ports import free_port

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence
    from pathlib import Path

    from rich.console import RenderableType

    from homelab_autoscaler.facts.snapshot import Snapshot
    from homelab_autoscaler.runtime import Client
    from homelab_simulation.demo.processes import Children
    from homelab_simulation.demo.screen import Screen
    from homelab_simulation.demo.script import Outcome, Place

GAME: Final = "space-battle"
PODS: Final = 6
_MACHINE_ID: Final = "5ba7e5ba7e5ba7e5ba7e5ba7e5ba7e00"
_WORK: Final = 40.0
_PLAY: Final = 80.0
"""Seconds that are watched of each, of the model's time."""
_WIDTH: Final = 20
"""Characters of the longest bar."""
_TOLD: Final = {
    Step.ASKED: "the agent asks: no power command follows",
    Step.HELD: "the manager holds it for its owner",
    Step.CORDONED: "its node is closed to new pods",
    Step.EJECTED: f"all {PODS} pods are told to end",
    Step.UNSCHEDULED: "its schedule is switched off",
    Step.CLEAR: "the last pod has ended",
}


class Evening(Script):
    """Plays the evening."""

    def __init__(self, options: ScriptOptions, directory: Path, children: Children, screen: Screen) -> None:
        """Nothing happens yet; see Script."""
        super().__init__(
            options,
            directory,
            children,
            screen,
            machines=[{**machine, "machineID": _MACHINE_ID} for machine in pool.machines([workstation.NAME])],
            manager_flags=("--grpc-address=",),  # no autoscaler takes part
        )
        self._game = directory / GAME
        self._steps: dict[Step, float] = {}

    def play(self, client: Client, place: Place) -> None:
        """See Script."""
        self._serve(client, place)
        self._look_out(client, place)
        powered = fetch(f"{place.bmc}/ledger")
        self._take(client)
        self._return(client, place)
        if fetch(f"{place.bmc}/ledger") != powered:
            raise CommandError("a power command was sent to a machine that its owner had asked for")
        self._screen.step(f"It serves again, and was on all the time: {PODS} pods run on it")

    def report(self, outcome: Outcome) -> RenderableType:
        """The steps to scale, and the ledger."""
        return Lines(
            Text.assemble(("From the start of the game", "bold"), ("  real time, by the API server's log", "dim")),
            _table(self._steps),
            power_commands(outcome.place),
        )

    def commands(self, outcome: Outcome) -> Sequence[str]:
        """See Script."""
        del outcome
        return (
            f"sh {self._game}     # play again; Ctrl-C ends the game",
            "kubectl get nodereclaims -o wide",
            f"homelab-autoscaler explain {workstation.NAME}",
            f"homelab-autoscaler return {workstation.NAME}",
        )

    # --- scenes -------------------------------------------------------------------------------------------------

    def _serve(self, client: Client, place: Place) -> None:
        self._screen.step(f"Declare a workstation that serves until its owner starts {GAME}, and work for it")
        body = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": names.AGENT_NAMESPACE}}
        client.create_json(Namespace, body, None)
        client.create_json(Secret, pool.credentials(), pool.NAMESPACE)
        client.create_json(Group, workstation.group(), pool.NAMESPACE)
        client.create_json(Node, workstation.slot(place.bmc), pool.NAMESPACE)
        client.create_json(ScheduledMachine, workstation.always(str(self._game)), pool.NAMESPACE)
        client.create_json(workstation.Deployment, workstation.work(PODS), pool.NAMESPACE)
        self._until(client, _serves, "the workstation did not come to serve", self._settings.boot_budget + GRACE)
        self._screen.step(f"The workstation serves: {PODS} pods run on it, and its owner is out")

    def _look_out(self, client: Client, place: Place) -> None:
        """Start the agent, as its DaemonSet does on a node with the label that the manager has put there."""
        self._until_exists(
            client,
            ConfigMap,
            config_map_name(workstation.NAME),
            names.AGENT_NAMESPACE,
            "the manager did not say what to look for",
        )
        identity = self._directory / "machine-id"
        identity.write_text(_MACHINE_ID, encoding="ascii")
        port = free_port()
        self._children.start(
            "agent",
            [
                "agent",
                f"--kubeconfig={place.kubeconfig}",
                f"--node-name={workstation.NAME}",
                f"--namespace={names.AGENT_NAMESPACE}",
                f"--machine-id-path={identity}",
                f"--metrics-address=127.0.0.1:{port}",
                "--match-pods",  # the demo may run in one
            ],
        )
        self._screen.step("The agent looks out for the owner, a process of its own")
        self._wait(lambda: _source(port) is not None, "the agent sees no processes", START_WITHIN)
        self._screen.say(way_of_looking(_source(port) or ""))
        self._watch_for(client, _WORK / self._options.time_factor)

    def _take(self, client: Client) -> None:
        self._game.write_text("#!/bin/sh\n# All that counts is that a program of this name runs.\nsleep 86400\n")
        revision = client.list(Group, pool.NAMESPACE).resource_version
        game = self._children.run("game", ["sh", str(self._game)])
        self._screen.step(f"The owner is back, and starts {GAME}: process {game.pid} of this computer")

        def cleared() -> bool:
            reply = client.transport.request("GET", f"/sandbox/writes?since={revision}")
            for step, at in steps(json.loads(reply.body)["writes"]).items():
                if step not in self._steps:
                    self._steps[step] = at - game.started_at
                    self._screen.say(f"{self._steps[step] * 1000:6.0f} ms  {_TOLD[step]}")
            return Step.CLEAR in self._steps

        self._wait(cleared, "the workstation was not cleared", GRACE)
        self._until(client, lambda now: _phase(now) is SlotPhase.RECLAIMED, "its slot does not say so", GRACE)
        self._wait(lambda: _held(client), "the workstation was not handed over", GRACE)
        self._screen.step("The machine is its owner's: it stays on, nobody touches the game, and the work waits")
        self._watch_for(client, _PLAY / self._options.time_factor)

    def _return(self, client: Client, place: Place) -> None:
        self._children.stop_named("game")
        self._screen.step("The game is over. The machine is still its owner's, who now gives it back")
        command = ["return", workstation.NAME]
        self._screen.say(f"$ homelab-autoscaler {' '.join(command)}")
        done = subprocess.run(  # noqa: S603 - our own program
            [sys.executable, "-m", "homelab_autoscaler.cli", *command, f"--kubeconfig={place.kubeconfig}"],
            capture_output=True,
            text=True,
            check=False,
        )
        if done.returncode:
            raise CommandError(f"the workstation cannot be returned: {done.stderr}")
        self._screen.say(done.stdout.strip())
        self._until(client, _serves, "the workstation does not serve again", self._settings.boot_budget + GRACE)


def way_of_looking(source: str) -> str:
    """How an agent notices programs here, for people.

    Args:
        source: `events` or `polling`, as its metrics say.
    """
    if source == "events":
        return "it sleeps: the kernel tells it of each program that starts"
    return f"the kernel tells this user of no programs: it looks at all processes every {POLL_INTERVAL_MS} ms"


def _source(port: int) -> str | None:
    """How the agent with these metrics looks for programs; None while it does not."""
    try:
        lines = fetch(f"http://127.0.0.1:{port}/metrics").splitlines()
    except OSError:  # it is starting
        return None
    return next(
        (way for way in ("events", "polling") if f'homelab_agent_source{{source="{way}"}} 1' in lines),
        None,
    )


def _table(found: Mapping[Step, float]) -> Table:
    table = Table(box=SIMPLE_HEAD, pad_edge=False, header_style="bold")
    table.add_column("AFTER", justify="right", no_wrap=True)
    table.add_column("", no_wrap=True)
    table.add_column("STEP")
    longest = max(found.values())
    for step, after in found.items():
        band = "█" * max(1, round(after / longest * _WIDTH))
        table.add_row(f"{after * 1000:.0f} ms", Text(band, style="magenta"), _TOLD[step])
    return table


def _held(client: Client) -> bool:
    return client.get(NodeReclaim, workstation.NAME, pool.NAMESPACE).status.phase is ReclaimPhase.HELD


def _phase(now: Snapshot) -> SlotPhase | None:
    return now.slots[0].status.phase


def _serves(now: Snapshot) -> bool:
    at_work = [pod for pod in now.pods if pod.status.phase == "Running" and pod.spec.node_name == workstation.NAME]
    return _phase(now) is SlotPhase.READY and len(at_work) == PODS
