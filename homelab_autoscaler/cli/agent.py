"""`homelab-autoscaler agent`: runs on a machine with an owner, and loads next to nothing for it."""

from __future__ import annotations

import argparse
import json
import logging
import os
import signal
import sys
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from homelab_autoscaler.reclaim.agent.process import Process

_ABOUT: Final = (
    "Runs on a machine that has an owner. When one of the programs starts that its schedule names (killIfCommands), "
    "the agent writes three annotations onto the machine's node, and the manager clears the machine. It never touches "
    "a process."
)
_NAMESPACE: Final = "homelab-autoscaler-agent"


def main(arguments: Sequence[str]) -> int:
    """Run the command.

    Returns:
        The exit code: 0 when it was told to end, 2 when it was told something that makes no sense.
    """
    options = _parser().parse_args(arguments)
    _configure_logs()
    if options.dry_run:
        return _dry_run(options, " ".join(arguments).encode())
    if options.match:
        return _refused("--match is for --dry-run; else the ConfigMap says what to look for")
    if not options.node_name:
        return _refused("which node is this? Give --node-name, or set NODE_NAME")
    return _run(options)


def _run(options: argparse.Namespace) -> int:
    from homelab_autoscaler.reclaim.agent.loop import Agent, AgentOptions  # noqa: PLC0415 - a dry run needs no TLS
    from homelab_autoscaler.reclaim.agent.server import NoServerError, find_server  # noqa: PLC0415

    try:
        machine_id = options.machine_id_path.read_text(encoding="ascii").strip()
        server = find_server(options.kubeconfig, options.context)
    except (OSError, ValueError) as error:
        return _refused(f"what this machine calls itself cannot be read: {error}")
    except NoServerError as error:
        return _refused(str(error))
    if not machine_id:
        return _refused(f"{options.machine_id_path} is empty: the machine cannot be told from others")
    namespace = options.namespace or (None if options.kubeconfig else server.namespace) or _NAMESPACE
    agent = Agent(
        server,
        AgentOptions(
            node=options.node_name,
            namespace=namespace,
            machine_id=machine_id,
            match_pods=options.match_pods,
            events=not options.polling,
            alive_file=options.alive_file,
        ),
    )
    if options.metrics_address:
        from homelab_autoscaler.reclaim.agent.metrics import serve_metrics  # noqa: PLC0415 - most agents have no port

        try:
            serve_metrics(options.metrics_address, agent.figures)
        except (OSError, ValueError) as error:
            return _refused(f"--metrics-address {options.metrics_address}: {error}")
    _until_told(agent.stop)
    agent.run()
    return 0


def _dry_run(options: argparse.Namespace, words: bytes) -> int:
    from homelab_autoscaler.reclaim.agent.belonging import Belonging  # noqa: PLC0415
    from homelab_autoscaler.reclaim.agent.config import read_config  # noqa: PLC0415
    from homelab_autoscaler.reclaim.agent.lookout import Lookout  # noqa: PLC0415
    from homelab_autoscaler.reclaim.patterns import render  # noqa: PLC0415

    if not options.match:
        return _refused("what should be looked for? Give --match PROGRAM, once for each")

    def found(process: Process, pattern: str) -> None:
        _say(f"would ask for this machine: {_shown(process)} matches {pattern!r}")

    def passed_over(process: Process, pattern: str, why: str) -> None:
        if why != "it is the agent":
            _say(f"would do nothing: {_shown(process)} matches {pattern!r}, but {why}")

    lookout = Lookout(
        Belonging(match_pods=options.match_pods, words=words),
        found,
        passed_over=passed_over,
        left_out=lambda part, daemon: _say(f"would not look for {part!r} in command lines: that of {daemon} has it"),
        events=not options.polling,
        rests=False,
    )
    lookout.arm(read_config(render(options.match)))
    _say("nothing is asked for in a dry run. Start one of the programs; Ctrl-C ends this")
    _until_told(lookout.stop)
    lookout.run()
    return 0


def _parser() -> argparse.ArgumentParser:
    environ = os.environ
    parser = argparse.ArgumentParser("homelab-autoscaler agent", description=_ABOUT)
    add = parser.add_argument
    add("--dry-run", action="store_true", help="talk to no cluster; print what would be asked for")
    add("--match", action="append", metavar="PROGRAM", help="with --dry-run: as in killIfCommands; may be repeated")
    add("--node-name", default=environ.get("NODE_NAME"), help="node of this machine (default: NODE_NAME)")
    add("--namespace", help=f"where its ConfigMap is (default: the pod's, else {_NAMESPACE})")
    add("--kubeconfig", help="instead of the pod's service account")
    add("--context", help="of the kubeconfig (default: its current one)")
    add(
        "--machine-id-path",
        type=Path,
        default=Path(environ.get("MACHINE_ID_PATH", "/etc/machine-id")),
        metavar="FILE",
        help="what this machine calls itself; its node has to say the same (default: %(default)s)",
    )
    add("--match-pods", action="store_true", help="let processes of pods count as the owner's")
    add("--polling", action="store_true", help="look at all processes now and then, and do not ask the kernel")
    add(
        "--alive-file",
        type=Path,
        metavar="FILE",
        help="touched each minute while processes are seen, for a readiness probe",
    )
    add("--metrics-address", metavar="HOST:PORT", help="serve figures for Prometheus there (default: no port)")
    return parser


def _until_told(stop: Callable[[], None]) -> None:
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: stop())


def _shown(process: Process) -> str:
    line = process.line.decode(errors="replace")
    return f"{process.comm.decode(errors='replace')} (pid {process.pid}: {line[:100]})"


def _say(text: str) -> None:
    print(text, flush=True)  # noqa: T201 - a command line


def _refused(text: str) -> int:
    print(f"homelab-autoscaler agent: {text}", file=sys.stderr)  # noqa: T201 - a command line
    return 2


class _JsonLines(logging.Formatter):
    """The manager's format, so that one query finds both."""

    def format(self, record: logging.LogRecord) -> str:
        line = {
            "event": record.getMessage(),
            "level": record.levelname.lower(),
            "logger": record.name,
            "time": datetime.fromtimestamp(record.created, UTC).isoformat(),
        }
        if record.exc_info:
            line["exception"] = self.formatException(record.exc_info)
        return json.dumps(line)


def _configure_logs() -> None:
    handler = logging.StreamHandler()
    handler.setFormatter(logging.Formatter("%(message)s") if sys.stderr.isatty() else _JsonLines())
    logging.basicConfig(level=logging.INFO, handlers=[handler])
