"""Runs a control plane and simulated machines as a child process of the demo, a test or a benchmark."""

import argparse
import asyncio
import contextlib
import json
import os
import signal
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.cli.logs import configure_logs
from homelab_simulation.machines.companion import MachineRoom
from homelab_simulation.machines.config import machines_from_file
from homelab_simulation.machines.isolated_runtime import IsolatedRuntime
from kube_sandbox.apiserver import ApiServerOptions
from kube_sandbox.cluster.control_plane import ControlPlaneOptions, LocalControlPlane
from kube_sandbox.cluster.simulators import SimulatorOptions
from kube_sandbox.cluster.timings import Timings
from kube_sandbox.podrunner.runtime import ProcessRuntime

if TYPE_CHECKING:
    from kube_sandbox.apiserver import Write

ENDPOINTS_FILE: Final = "sandbox.json"
"""Written to the data directory once all servers are listening. It tells other programs the URLs and paths."""
_HOST: Final = "localhost"
"""Listens on both the IPv4 and the IPv6 loopback address, if both exist."""


def main() -> None:
    """Run until SIGTERM or Ctrl-C."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--data-dir", type=Path, required=True, help="existing directory for the kubeconfig and logs")
    parser.add_argument("--machines", type=Path, required=True, help="YAML file that describes the machines")
    parser.add_argument("--time-factor", type=float, default=1.0, help="speed up the simulation by this factor")
    parser.add_argument("--rbac", action="store_true", help="enforce RBAC")
    parser.add_argument("--isolated", action="store_true", help="keep pods from contacting real machines")
    parser.add_argument("--no-host-node", action="store_true", help="have no node except the machines")
    flags = parser.parse_args()
    configure_logs()
    directory = flags.data_dir.resolve()
    room = MachineRoom(machines_from_file(flags.machines), ledger_path=directory / "power-ledger.jsonl")
    options = ControlPlaneOptions(
        host=_HOST,
        server=ApiServerOptions(rbac=flags.rbac),
        simulators=SimulatorOptions(
            timings=Timings().scaled(flags.time_factor),
            host_node=not flags.no_host_node,
            companions=(room,),
            process_runtime=partial(IsolatedRuntime, room, flags.time_factor) if flags.isolated else ProcessRuntime,
        ),
        kubeconfig=directory / "kubeconfig",
    )
    asyncio.run(_serve(options, room, directory))


async def _serve(options: ControlPlaneOptions, room: MachineRoom, directory: Path) -> None:
    """Run the control plane until a signal arrives, and log every write to the API server in a file."""
    stop = asyncio.Event()
    for signal_number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(signal_number, stop.set)
    writes_path = directory / "writes.jsonl"
    async with LocalControlPlane(options) as plane:
        with writes_path.open("a", encoding="utf-8", buffering=1) as log:

            def append_write(write: Write) -> None:
                log.write(json.dumps(write.to_json()) + "\n")

            plane.server.writes.subscribe(append_write)
            _publish_endpoints(plane, room, directory, writes_path)
            await stop.wait()
            with contextlib.suppress(FileNotFoundError):
                (directory / ENDPOINTS_FILE).unlink()


def _publish_endpoints(plane: LocalControlPlane, room: MachineRoom, directory: Path, writes_path: Path) -> None:
    kubeconfig = directory / "kubeconfig"
    endpoints = {
        "server": plane.url,
        "kubeconfig": str(kubeconfig),
        "bmc": room.url,
        "writes": str(writes_path),
        "pid": os.getpid(),
    }
    # Write and then rename, so that another program never reads a partial file.
    temporary = directory / f"{ENDPOINTS_FILE}.new"
    temporary.write_text(json.dumps(endpoints), encoding="utf-8")
    temporary.rename(directory / ENDPOINTS_FILE)


if __name__ == "__main__":
    main()
