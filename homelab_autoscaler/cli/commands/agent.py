"""The `agent` command, which reclaims a workstation when its owner starts a configured program.

It uses argparse and the standard logging module instead of Typer and structlog, to keep its memory use low.
"""

import argparse
import json
import logging
import os
import signal
import sys
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Final, override

from homelab_api.plain_text import printable
from homelab_autoscaler.cli.errors import warn_about_repeated_flag
from homelab_autoscaler.cli.program import as_invoked, program_name

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from homelab_autoscaler.reclaim.agent.procfs import Process

_DESCRIPTION: Final = """\
Run the reclaim agent on a node.

The agent watches for the programs in `killIfCommands` of the machine's schedule.
When one starts, it annotates the node, and the operator reclaims the machine.
The agent never stops a process. To install it, set the Helm value `agent.enabled`.

Examples:
  # Test which processes match, without a cluster
  homelab-autoscaler agent --dry-run --match steam
"""
_DEFAULT_NAMESPACE: Final = "homelab-autoscaler-agent"
_MAX_COMMAND_LINE_LENGTH: Final = 100


def main(arguments: Sequence[str]) -> int:
    """Run the agent. Return 0 after a stop signal, or 2 if the arguments or configuration are invalid."""
    options = build_parser().parse_args(arguments)
    _configure_logs()
    if not sys.platform.startswith("linux"):
        return _usage_error("the agent reads the processes of a Linux node. Run it on the node.")
    if options.dry_run:
        return _dry_run(options, own_arguments=" ".join(arguments).encode())
    if options.match:
        return _usage_error("--match requires --dry-run. In a cluster, set killIfCommands on the ScheduledMachine.")
    if not options.node_name:
        return _usage_error("the node name is missing. Set --node-name or NODE_NAME.")
    return _run_agent(options)


def _run_agent(options: argparse.Namespace) -> int:
    from homelab_autoscaler.minimal_client import (  # noqa: PLC0415 - keeps startup fast
        ServerConfigError,
        load_server_config,
    )
    from homelab_autoscaler.reclaim.agent.runner import (  # noqa: PLC0415 - keeps startup fast
        Agent,
        AgentOptions,
    )

    try:
        machine_id = options.machine_id_path.read_text(encoding="ascii").strip()
        server = load_server_config(options.kubeconfig, options.context)
    except (OSError, ValueError) as error:
        return _usage_error(f"cannot read the machine ID: {error}. Check --machine-id-path.")
    except ServerConfigError as error:
        return _usage_error(str(error))
    if not machine_id:
        return _usage_error(f"{options.machine_id_path} is empty. Run systemd-machine-id-setup on the machine.")
    # Only the in-cluster configuration gives the pod's namespace.
    pod_namespace = None if options.kubeconfig else server.namespace
    namespace = options.namespace or pod_namespace or _DEFAULT_NAMESPACE
    agent = Agent(
        server,
        AgentOptions(
            node=options.node_name,
            namespace=namespace,
            machine_id=machine_id,
            match_pods=options.match_pods,
            events=not options.polling,  # The kernel's process events, not Kubernetes Events.
            alive_file=options.alive_file,
        ),
    )
    if options.metrics_address:
        from homelab_autoscaler.reclaim.agent.metrics import serve_metrics  # noqa: PLC0415 - optional feature

        try:
            serve_metrics(options.metrics_address, agent.metric_values)
        except (OSError, ValueError) as error:
            return _usage_error(f"--metrics-address {options.metrics_address}: {error}")
    _stop_on_signals(agent.stop)
    agent.run()
    return 0


def _dry_run(options: argparse.Namespace, own_arguments: bytes) -> int:
    """Print which processes would cause a reclaim, without contacting a cluster.

    `own_arguments` identifies parent processes such as `sudo`. They must be ignored, because their command lines
    contain the `--match` patterns.
    """
    from homelab_autoscaler.reclaim.agent.config import parse_config  # noqa: PLC0415
    from homelab_autoscaler.reclaim.agent.process_filter import ProcessFilter  # noqa: PLC0415
    from homelab_autoscaler.reclaim.agent.process_watcher import ProcessWatcher, WatcherCallbacks  # noqa: PLC0415
    from homelab_autoscaler.reclaim.config_map import render_config  # noqa: PLC0415

    if not options.match:
        return _usage_error("--dry-run requires at least one --match PROGRAM")

    process_filter = ProcessFilter(match_pods=options.match_pods, own_args=own_arguments)

    def on_match(process: Process, pattern: str) -> None:
        _print_line(f"would reclaim this machine: {_describe_process(process)} matches {pattern!r}")

    def on_ignored(process: Process, pattern: str, reason: str) -> None:
        # The agent's own command line contains every `--match` pattern.
        if not process_filter.is_own_process(process.pid):
            _print_line(f"would ignore: {_describe_process(process)} matches {pattern!r}, but {reason}")

    callbacks = WatcherCallbacks(
        on_match,
        on_ignored=on_ignored,
        # A pattern is dropped if it matches the command line of a cluster daemon, such as the kubelet.
        on_pattern_dropped=lambda pattern, daemon: _print_line(
            f"would not search command lines for {pattern!r}, because the command line of {daemon} contains it"
        ),
    )
    watcher = ProcessWatcher(process_filter, callbacks, events=not options.polling, pause_on_match=False)
    # Go through the ConfigMap's format, so that the patterns are parsed as they are in a cluster.
    watcher.configure(parse_config(render_config(options.match)))
    _print_line("Dry run: nothing is reclaimed. Start one of the programs to test it. Press Ctrl-C to stop.")
    _stop_on_signals(watcher.stop)
    watcher.run()
    return 0


class _LastValue(argparse.Action):
    """Stores a flag's value. The Helm value `agent.extraArgs` may repeat a flag, so that only gets a warning."""

    _value: object = None

    @override
    def __call__(
        self,
        parser: argparse.ArgumentParser,
        namespace: argparse.Namespace,
        values: object,
        option_string: object = None,
    ) -> None:
        if self._value not in {None, values}:
            warn_about_repeated_flag(self.option_strings[0])
        self._value = values
        setattr(namespace, self.dest, values)


def build_parser() -> argparse.ArgumentParser:
    """Return the parser of the agent's flags."""
    environ = os.environ
    parser = argparse.ArgumentParser(
        f"{program_name()} agent",
        usage="%(prog)s [flags]",
        description=as_invoked(_DESCRIPTION),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.register("action", None, _LastValue)
    add = parser.add_argument
    add("--dry-run", action="store_true", help="print matching processes without contacting a cluster")
    add("--match", action="append", metavar="PROGRAM", help="a program to watch for in a dry run (repeatable)")
    add("--node-name", default=environ.get("NODE_NAME"), help="this machine's node (default: $NODE_NAME)")
    add("--namespace", help=f"namespace of the agent's ConfigMap (default: the pod's, else {_DEFAULT_NAMESPACE})")
    add("--kubeconfig", help="kubeconfig file (default: the pod's ServiceAccount)")
    add("--context", help="kubeconfig context (default: the current context)")
    add(
        "--machine-id-path",
        type=Path,
        default=Path(environ.get("MACHINE_ID_PATH", "/etc/machine-id")),
        metavar="FILE",
        help="file with the machine ID, which must match the node's (default: %(default)s)",
    )
    add("--match-pods", action="store_true", help="also match processes that run in pods")
    add("--polling", action="store_true", help="poll the process list instead of using kernel events")
    add(
        "--alive-file",
        type=Path,
        metavar="FILE",
        help="file to touch every minute, for a readiness probe",
    )
    add("--metrics-address", metavar="HOST:PORT", help="address for Prometheus metrics (default: disabled)")
    return parser


def _stop_on_signals(stop: Callable[[], None]) -> None:
    for signal_number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(signal_number, lambda *_: stop())


def _describe_process(process: Process) -> str:
    command_line = process.cmdline.decode(errors="replace")
    return f"{process.comm.decode(errors='replace')} (pid {process.pid}: {command_line[:_MAX_COMMAND_LINE_LENGTH]})"


def _print_line(text: str) -> None:
    print(printable(text), flush=True)  # noqa: T201 - CLI output


def _usage_error(text: str) -> int:
    print(f"Error: {text}", file=sys.stderr)  # noqa: T201 - CLI output
    return 2


class _JsonFormatter(logging.Formatter):
    """Formats records like the operator's JSON logs, so that one log query covers both."""

    @override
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
    handler.setFormatter(logging.Formatter("%(message)s") if sys.stderr.isatty() else _JsonFormatter())
    logging.basicConfig(level=logging.INFO, handlers=[handler])
