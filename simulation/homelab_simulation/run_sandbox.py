"""`homelab-autoscaler sandbox`: from flags to machines and a control plane that run until they are told to stop."""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Final

import typer

from homelab_autoscaler.cli.failure import CommandError, UsageError
from homelab_autoscaler.cli.listening import check_free
from homelab_simulation.clusterapi import ClusterApi
from homelab_simulation.machines.declare import machines_from_file
from homelab_simulation.machines.room import MachineRoom
from homelab_simulation.machines.spec import MachineSpec
from kube_sandbox.apiserver import ApiServerOptions
from kube_sandbox.attached import AttachedSimulators
from kube_sandbox.controlplane import ControlPlane, ControlPlaneOptions, until_signalled
from kube_sandbox.kubeconfig import read_kubeconfig
from kube_sandbox.simulators import SimulatorOptions
from kube_sandbox.timings import Timings

if TYPE_CHECKING:
    from collections.abc import Iterator

    from kube_sandbox.apiserver import Write
    from kube_sandbox.types import JsonObject

PLACE_FILE: Final = "sandbox.json"
"""Written into the data directory when everything listens: where to find what, for programs."""
_HOST: Final = "localhost"
"""Both loopback addresses, where there are both."""


@dataclass(frozen=True, slots=True)
class SandboxFlags:
    """What `homelab-autoscaler sandbox` was told; see its `--help`."""

    port: int = 0
    data_dir: Path | None = None
    names: tuple[str, ...] = ()
    file: Path | None = None
    attach: Path | None = None
    cluster_api: str = ""
    rbac: bool = False
    time_factor: float = 1.0


def run(flags: SandboxFlags) -> None:
    """Run machines and a control plane until SIGTERM or Ctrl-C.

    Raises:
        UsageError: the machines, Cluster API's version, the factor, the kubeconfig or the data directory make no sense.
        CommandError: the port is in use.
    """
    if flags.port:
        check_free("--port", f"127.0.0.1:{flags.port}")
    with _directory(flags.data_dir) as directory:
        try:
            machines = tuple(MachineSpec(name) for name in flags.names)
            if flags.file is not None:
                machines += machines_from_file(flags.file)
            room = MachineRoom(machines, ledger_path=directory / "power-ledger.jsonl")
            simulators = SimulatorOptions(
                timings=Timings().scaled(flags.time_factor),
                # A cluster that runs already has its own.
                controllers=flags.attach is None,
                scheduler=flags.attach is None,
                companions=(room, *([ClusterApi(flags.cluster_api)] if flags.cluster_api else [])),
            )
            if flags.attach is None:
                work = _serve(_options(flags, simulators, directory), room, directory)
            else:
                work = _attach(read_kubeconfig(flags.attach), simulators, room)
        except ValueError as error:
            raise UsageError(str(error)) from error
        try:
            asyncio.run(work)
        except OSError as error:
            raise CommandError(f"the control plane cannot run: {error}") from error


def _options(flags: SandboxFlags, simulators: SimulatorOptions, directory: Path) -> ControlPlaneOptions:
    return ControlPlaneOptions(
        host=_HOST,
        port=flags.port,
        server=ApiServerOptions(rbac=flags.rbac),
        simulators=simulators,
        kubeconfig=directory / "kubeconfig",
    )


@contextlib.contextmanager
def _directory(given: Path | None) -> Iterator[Path]:
    """The data directory; one that nobody asked for goes with us."""
    if given is None:
        with tempfile.TemporaryDirectory(prefix="homelab-sandbox-") as made:
            yield Path(made)
        return
    try:
        given.mkdir(parents=True, exist_ok=True)
        if not os.access(given, os.W_OK):
            raise UsageError(f"--data-dir: {given} cannot be written to")
    except OSError as error:
        raise UsageError(f"--data-dir: {given} cannot be used: {error.strerror or error}") from error
    yield given.resolve()


async def _attach(kubeconfig: JsonObject, options: SimulatorOptions, room: MachineRoom) -> None:
    ended = until_signalled()
    async with AttachedSimulators(kubeconfig, options):
        _show(room)
        await ended.wait()


async def _serve(options: ControlPlaneOptions, room: MachineRoom, directory: Path) -> None:
    ended = until_signalled()
    writes = directory / "writes.jsonl"
    async with ControlPlane(options) as plane:
        with writes.open("a", encoding="utf-8", buffering=1) as log:

            def note(write: Write) -> None:
                log.write(json.dumps(write.to_json()) + "\n")

            plane.server.writes.subscribe(note)
            _announce(plane, room, directory, writes)
            await ended.wait()
            with contextlib.suppress(FileNotFoundError):
                (directory / PLACE_FILE).unlink()


def _announce(plane: ControlPlane, room: MachineRoom, directory: Path, writes: Path) -> None:
    kubeconfig = directory / "kubeconfig"
    place = {
        "server": plane.url,
        "kubeconfig": str(kubeconfig),
        "bmc": room.url,
        "writes": str(writes),
        "pid": os.getpid(),
    }
    draft = directory / f"{PLACE_FILE}.new"
    draft.write_text(json.dumps(place), encoding="utf-8")
    draft.rename(directory / PLACE_FILE)
    typer.echo(f"control plane  {plane.url}")
    _show(room)
    typer.echo(f"writes         {writes}")
    typer.echo(f"use it         export KUBECONFIG={kubeconfig}")


def _show(room: MachineRoom) -> None:
    machines = ", ".join(machine.name for machine in room.fleet) or "none"
    typer.echo(f"machines       {machines}")
    typer.echo(f"power          {room.url}/machines, {room.url}/ledger")
