"""The demo's day: two pods need machines, get them, go, and the machines go off again.

A small autoscaler asks for the machines and lets them go; what has to be there for that is in `script`.
"""

from __future__ import annotations

import base64
import json
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api.core import Pod, Secret
from homelab_api.v2alpha1 import ClaimPhase, Group, Node, NodeClaim, SlotPhase
from homelab_simulation.demo import pool
from homelab_simulation.demo.script import GRACE, OWN_NAMESPACE, START_WITHIN, Script, ScriptOptions, all_over
from homelab_simulation.demo.summary import report
from kube_sandbox.ports import free_port

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    from rich.console import RenderableType

    from homelab_autoscaler.facts.snapshot import Snapshot
    from homelab_autoscaler.runtime import Client
    from homelab_simulation.demo.processes import Children
    from homelab_simulation.demo.screen import Screen
    from homelab_simulation.demo.script import Outcome, Place

CLIENT_SECRET: Final = "homelab-autoscaler-grpc-client"  # noqa: S105 - the name of an object


@dataclass(frozen=True, slots=True, kw_only=True)
class DayOptions(ScriptOptions):
    """What the day is about.

    Attributes:
        machines: how many slots the pool has; at least as many as pods.
        pods: how many pods will need a machine each.
        work: seconds that the pods run, of the model's time.
    """

    machines: int = 3
    pods: int = 2
    work: float = 120.0


class Day(Script):
    """Plays the day."""

    def __init__(self, options: DayOptions, directory: Path, children: Children, screen: Screen) -> None:
        """Nothing happens yet; see Script."""
        self._day = options
        self._grpc_port = free_port()
        super().__init__(
            options,
            directory,
            children,
            screen,
            machines=pool.machines(map(pool.slot_name, range(1, options.machines + 1))),
            manager_flags=(
                f"--grpc-address=127.0.0.1:{self._grpc_port}",
                "--grpc-host=127.0.0.1",
                "--grpc-host=localhost",
            ),
        )

    def play(self, client: Client, place: Place) -> None:
        """See Script."""
        self._declare_pool(client, place)
        self._start_autoscaler(client, place)
        with self._killer(client) as killer:
            self._work(client)
            self._rest(client)
            if self._day.kills:
                self._outlive(client, killer, self._day.pods)

    def report(self, outcome: Outcome) -> RenderableType:
        """See Script."""
        return report(outcome, self._day.time_factor)

    def commands(self, outcome: Outcome) -> Sequence[str]:
        """See Script."""
        return (
            "kubectl get nodes.infra.homecluster.dev -o wide",
            "kubectl get nodeclaims -o wide",
            "kubectl get events",
            "homelab-autoscaler claim rack-3             # switch a machine on by hand",
            f"curl {outcome.place.bmc}/ledger             # every power command so far",
        )

    def _declare_pool(self, client: Client, place: Place) -> None:
        count = self._day.machines
        self._screen.step(f"Declare a pool of {count} machines; all are off")
        client.create_json(Secret, pool.credentials(), pool.NAMESPACE)
        client.create_json(Group, pool.group(count, self._day.time_factor), pool.NAMESPACE)
        for number in range(1, count + 1):
            client.create_json(Node, pool.slot(number, place.bmc), pool.NAMESPACE)
        self._until(
            client,
            lambda now: len(now.slots) == count and all(slot.status.phase is SlotPhase.OFF for slot in now.slots),
            "the slots were not observed off",
            START_WITHIN,
        )

    def _start_autoscaler(self, client: Client, place: Place) -> None:
        self._screen.step("Start the small autoscaler: gRPC with mutual TLS, certificates made by the manager")
        secret = self._until_exists(client, Secret, CLIENT_SECRET, OWN_NAMESPACE, "the manager made no certificates")
        self._children.start(
            "autoscaler",
            [
                f"--kubeconfig={place.kubeconfig}",
                f"--cloud-config={self._cloud_config(secret)}",
                f"--speed={self._day.time_factor:g}",
                # By flags and not by the Group: options of a group make current autoscalers take machines that are
                # just starting for unready ones, and ask for one more.
                "--scale-down-unneeded-time=1m",
                "--scale-down-delay-after-add=5m",
            ],
            module="homelab_simulation.autoscaler",
        )

    def _cloud_config(self, secret: Secret) -> Path:
        """The file that Cluster Autoscaler gets with --cloud-config, and the PEM files that it names."""
        files = {}
        for key, entry in (("cert", "tls.crt"), ("key", "tls.key"), ("cacert", "ca.crt")):
            path = self._directory / f"autoscaler-{entry}"
            path.touch(mode=0o600)
            path.write_bytes(base64.b64decode(secret.data[entry]))
            files[key] = str(path)
        config = self._directory / "cloud-config.yaml"
        config.write_text(json.dumps({"address": f"127.0.0.1:{self._grpc_port}", **files}), encoding="utf-8")
        return config

    def _work(self, client: Client) -> None:
        count = self._day.pods
        self._screen.step(f"Create {count} pods. No node has room for them")
        for number in range(1, count + 1):
            client.create_json(Pod, pool.pod(number), pool.NAMESPACE)
        budget = self._settings.boot_budget + GRACE
        self._until(client, lambda now: len(_live(now)) == count, f"{count} claims did not appear", START_WITHIN)
        self._screen.step(f"The autoscaler asked for {count} machines: claims, startup Jobs, boots")
        self._until(
            client,
            lambda now: sum(claim.phase is ClaimPhase.READY for claim in now.claims) == count,
            f"{count} claims did not become ready",
            budget,
        )
        self._screen.step("The machines are ready; the pods run")
        self._until(client, lambda now: _running(now) == count, "the pods did not run", budget)
        self._watch_for(client, self._day.work / self._day.time_factor)

    def _rest(self, client: Client) -> None:
        self._screen.step("The work is done: the pods go, and nobody needs the machines")
        for number in range(1, self._day.pods + 1):
            client.delete(Pod, f"work-{number}", pool.NAMESPACE)
        waits = self._settings
        budget = waits.job_timeout + waits.off_settle + waits.lease_silence + waits.finalizer_poll
        unneeded = 1500 / self._day.time_factor  # more than the autoscaler's own patience
        self._until(
            client,
            lambda now: any(claim.marked for claim in now.claims),
            "the autoscaler did not withdraw",
            unneeded + GRACE,
        )
        self._screen.step("The autoscaler withdrew: cordon, drain, shutdown Jobs")
        self._until(
            client,
            lambda now: all_over(now, self._day.pods),
            "the machines did not go off, or claims did not end completed",
            budget + unneeded + GRACE,
        )
        self._screen.step("All machines are off, their nodes are gone, the claims ended completed")


def _live(now: Snapshot) -> list[NodeClaim]:
    return [claim for claim in now.claims if claim.live]


def _running(now: Snapshot) -> int:
    return sum(pod.status.phase == "Running" and pod.metadata.labels.get("app") == "work" for pod in now.pods)
