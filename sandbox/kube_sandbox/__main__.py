"""`python -m kube_sandbox` runs the embedded control plane until SIGTERM or Ctrl-C.

With `--attach`, it runs only the simulators (controllers, scheduler and nodes) against an existing API server.
"""

from __future__ import annotations

import argparse
import asyncio
import sys
from pathlib import Path
from typing import Final, TextIO

from kube_sandbox.apiserver import ApiServerOptions
from kube_sandbox.cluster.control_plane import ControlPlaneOptions, serve, stop_event_on_signal
from kube_sandbox.cluster.simulators import AttachedSimulators, SimulatorOptions
from kube_sandbox.cluster.timings import Timings
from kube_sandbox.kubeconfig import read_kubeconfig
from kube_sandbox.kubelet.node_agent import NodeSpec

_HELP_EPILOG: Final = """\
What it is: a Kubernetes API for one computer, with controllers, a small scheduler, nodes whose pods exist only as
time, and one that runs the commands of pods as local processes.
What it is not: it knows no authentication beyond loopback tokens, no containers and no isolation (a pod's command runs
as you), no high availability, and it keeps nothing unless --data-dir is given.
"""


def build_parser() -> argparse.ArgumentParser:
    """Return the command-line parser."""
    parser = argparse.ArgumentParser(
        prog="python -m kube_sandbox",
        description="Run the embedded control plane.",
        epilog=_HELP_EPILOG,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("--port", type=int, default=0, help="port of the API server (0: a free one)")
    parser.add_argument("--kubeconfig", type=Path, default=Path("sandbox.kubeconfig"), help="where to write it")
    parser.add_argument("--nodes", type=int, default=0, metavar="N", help="N nodes whose pods exist only as time")
    parser.add_argument("--data-dir", type=Path, metavar="DIR", help="keep objects here over a restart")
    parser.add_argument("--speed", type=float, default=1.0, help="20: delays of the cluster are 20 times shorter")
    parser.add_argument(
        "--attach",
        type=Path,
        metavar="KUBECONFIG",
        help="run no API server, but the rest for that one; add --no-controllers if it has some",
    )
    parser.add_argument("--rbac", action="store_true", help="evaluate roles for tokens and impersonated users")
    parser.add_argument("--token-file", type=Path, metavar="FILE", help='static tokens: token,user,uid,"group1,group2"')
    parser.add_argument("--no-controllers", action="store_true", help="run none of a cluster's controllers")
    parser.add_argument("--no-scheduler", action="store_true", help="leave pods without a node as they are")
    parser.add_argument("--no-host-node", action="store_true", help="run no pods as local processes")
    return parser


def options_from_arguments(arguments: argparse.Namespace) -> ControlPlaneOptions:
    """Convert parsed arguments to control plane options.

    Raises:
        ValueError: An option has an invalid value.
    """
    simulators = SimulatorOptions(
        timings=Timings().scaled(arguments.speed),
        controllers=not arguments.no_controllers,
        scheduler=not arguments.no_scheduler,
        host_node=not arguments.no_host_node,
        nodes=tuple(NodeSpec(f"node-{number}") for number in range(1, arguments.nodes + 1)),
    )
    server = ApiServerOptions(rbac=arguments.rbac, data_dir=arguments.data_dir, token_file=arguments.token_file)
    return ControlPlaneOptions(
        port=arguments.port, server=server, simulators=simulators, kubeconfig=arguments.kubeconfig
    )


async def attach(kubeconfig: Path, options: SimulatorOptions, out: TextIO) -> None:
    """Run the simulators against an existing cluster until SIGTERM or SIGINT.

    Raises:
        ValueError: The kubeconfig is unreadable or incomplete.
    """
    stop = stop_event_on_signal()
    async with AttachedSimulators(read_kubeconfig(kubeconfig), options):
        out.write(f"attached to  {kubeconfig}\n")
        out.flush()
        await stop.wait()


def main(arguments: list[str] | None = None) -> int:
    """Run the command and return its exit code."""
    parsed = build_parser().parse_args(arguments)
    try:
        if parsed.attach is not None:
            asyncio.run(attach(parsed.attach, options_from_arguments(parsed).simulators, sys.stdout))
        else:
            asyncio.run(serve(options_from_arguments(parsed), sys.stdout))
    except (ValueError, OSError) as error:
        print(f"sandbox: {error}", file=sys.stderr)  # noqa: T201 - CLI output
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
