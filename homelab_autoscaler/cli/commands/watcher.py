"""The `watcher` command, which reports connections to machines that are off."""

import sys
from typing import Annotated

import typer

from homelab_api import names
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.help import ServerCommand
from homelab_autoscaler.cli.logs import LogLevel, configure_logs
from homelab_autoscaler.minimal_client import ServerConfigError, load_server_config
from homelab_autoscaler.slot.allowed_probes import AllowedProbes
from homelab_autoscaler.util.signals import on_termination


def watcher(
    *,
    node_name: Annotated[str, typer.Option(metavar="NAME", envvar="NODE_NAME", help="The node that it runs on.")],
    allowed: Annotated[
        list[str] | None,
        typer.Option(
            metavar="RANGE",
            help="An IP address or CIDR that it may answer for. Repeatable. Helm value: `probes.allowed`.",
            show_default="none",
        ),
    ] = None,
    kubeconfig: Annotated[
        str | None, typer.Option(metavar="FILE", help="Kubeconfig file.", show_default="the pod's ServiceAccount")
    ] = None,
    log_level: Annotated[LogLevel, typer.Option(help="The minimum level to log.")] = LogLevel.INFO,
) -> None:
    """Answer for machines that are off, and report the connections to them. The Helm chart runs this command for you.

    To install it, set the Helm value `wakeOnConnection.enabled`. It needs the node's network, and the capabilities
    NET_RAW and NET_ADMIN.

    Examples:
        # Run the watcher on a node, if none runs in the cluster
        homelab-autoscaler watcher --node-name control-1 --allowed 192.168.1.0/24 --kubeconfig watcher.conf
    """
    if sys.platform != "linux":
        raise UsageError("the watcher uses the network of a Linux node. Run it on the node")
    from homelab_autoscaler.connections.watcher.runner import Watcher  # noqa: PLC0415 - needs Linux

    configure_logs(log_level)
    try:
        allowed_addresses = AllowedProbes.parse(allowed or ())
    except ValueError as error:
        raise UsageError(f"--allowed (Helm value probes.allowed): {error}. Use an IP address or a CIDR") from None
    try:
        server = load_server_config(kubeconfig)
    except ServerConfigError as error:
        raise UsageError(str(error)) from None
    process = Watcher(server, names.WATCHER_NAMESPACE, node_name, allowed_addresses)
    on_termination(process.stop)
    process.run()


app = single_command_app(watcher, ServerCommand)
