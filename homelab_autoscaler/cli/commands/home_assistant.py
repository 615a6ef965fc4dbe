"""The `home-assistant` command, which runs the Home Assistant bridge."""

import re
import threading
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING, Annotated, Final

import typer

from homelab_api.core import CoreNode, Namespace
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.times import parse_length
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import (
    AllNamespacesOption,
    ContextOption,
    KubeconfigOption,
    NamespaceOption,
    open_cluster,
)
from homelab_autoscaler.cli.errors import CommandError, MissingLibraryError, UsageError
from homelab_autoscaler.cli.help import ServerCommand
from homelab_autoscaler.cli.logs import LogLevel, configure_logs
from homelab_autoscaler.cli.ports import check_free
from homelab_autoscaler.cli.settings_flags import read_settings
from homelab_autoscaler.controllers.transforms import trim_node
from homelab_autoscaler.home_assistant.commands import CommandRunner
from homelab_autoscaler.home_assistant.devices import WATCHED_KINDS, Control, DeviceReader
from homelab_autoscaler.home_assistant.discovery import Topics
from homelab_autoscaler.runtime import Cache, StopSignal
from homelab_autoscaler.runtime.health import HealthChecks
from homelab_autoscaler.runtime.http.endpoints import monitoring_server
from homelab_autoscaler.runtime.manager.process import stop_on_signals
from homelab_autoscaler.slot.freeze import MAX_FREEZE_DURATION

if TYPE_CHECKING:
    from collections.abc import Callable
    from datetime import timedelta

    from homelab_autoscaler.cli.cluster import Cluster
    from homelab_autoscaler.home_assistant.bridge import Bridge

ACTOR_NAME: Final = "Home Assistant"
BROKER_PATTERN: Final = r"mqtts?://([-A-Za-z0-9_.]+|\[[0-9A-Fa-f:.]+\])(:[0-9]{1,5})?"
CLUSTER_NAME_PATTERN: Final = "[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?"
PREFIX_PATTERN: Final = "[-A-Za-z0-9_]+(/[-A-Za-z0-9_]+)*"
_CACHE_SYNC_TIMEOUT: Final = 60.0


def home_assistant(
    *,
    broker: Annotated[
        str, typer.Option(metavar="URL", help="The MQTT broker: mqtt://HOST:PORT, or mqtts://HOST:PORT for TLS.")
    ],
    credentials: Annotated[
        Path | None,
        typer.Option(
            metavar="DIR",
            exists=True,
            file_okay=False,
            help="A directory with the files `username`, `password` and `ca.crt`. Each is optional.",
        ),
    ] = None,
    control: Annotated[
        list[Control] | None,
        typer.Option(
            help="A control to offer: mode, wake, wake-for, reclaim or freeze. Repeatable.", show_default="none"
        ),
    ] = None,
    mode_off: Annotated[
        bool, typer.Option("--mode-off", help="Let the control `mode` set and replace off. Needs the verb `keep-off`.")
    ] = False,
    freeze_duration: Annotated[
        str, typer.Option(metavar="DURATION", help="How long the freeze switch freezes a pool. At most 7 days.")
    ] = "4h",
    cluster_name: Annotated[
        str,
        typer.Option(
            metavar="NAME",
            help="The cluster's name in topics and entity IDs. Each cluster on a broker needs its own.",
            show_default="the start of the UID of the namespace kube-system",
        ),
    ] = "",
    discovery_prefix: Annotated[
        str, typer.Option(metavar="TOPIC", help="The discovery prefix of Home Assistant's MQTT integration.")
    ] = "homeassistant",
    health_address: Annotated[str, typer.Option(metavar="ADDRESS", help="Serve /healthz and /readyz here.")] = "",
    log_level: Annotated[LogLevel, typer.Option(help="The minimum level to log.")] = LogLevel.INFO,
    kubeconfig: KubeconfigOption = None,
    context: ContextOption = None,
    namespace: NamespaceOption = None,
    all_namespaces: AllNamespacesOption = False,
) -> None:
    """Show machines and pools in Home Assistant, through an MQTT broker.

    The Helm chart runs this command if you set `homeAssistant.broker`. Every client that may publish to the broker can
    use the controls.

    Examples:
        # Offer sensors and the modes on and auto
        homelab-autoscaler home-assistant --broker mqtt://mqtt.lan --control mode
    """
    try:  # The help and the reference pages must work without the optional library.
        from homelab_autoscaler.home_assistant.bridge import Bridge  # noqa: PLC0415
        from homelab_autoscaler.home_assistant.broker import Broker  # noqa: PLC0415
        from homelab_autoscaler.power.transport.mqtt_client import split_broker_url  # noqa: PLC0415
    except ModuleNotFoundError as error:
        raise MissingLibraryError(error) from error
    try:
        address = split_broker_url(broker) if re.fullmatch(BROKER_PATTERN, broker) else None
    except ValueError:
        address = None
    if address is None:  # The value is not quoted, because it may contain a password.
        raise UsageError("--broker: the URL is invalid. Use mqtt://HOST:PORT or mqtts://HOST:PORT, without a login.")
    if cluster_name and not re.fullmatch(CLUSTER_NAME_PATTERN, cluster_name):
        raise UsageError(f'--cluster-name: "{cluster_name}" is invalid. Use up to 63 of a-z, 0-9 and "-".')
    if not re.fullmatch(PREFIX_PATTERN, discovery_prefix):
        raise UsageError(f'--discovery-prefix: "{discovery_prefix}" is invalid. Use a topic such as homeassistant.')
    duration = _parse_freeze_duration(freeze_duration)
    if health_address:
        check_free("--health-address", health_address)
    configure_logs(log_level)
    settings = read_settings(flag_values={})
    with open_cluster(kubeconfig, context, namespace, all_namespaces) as cluster:
        cache = _create_cache(cluster)
        cluster_uid = cluster.client.get(Namespace, "kube-system").uid
        bridge = Bridge(
            cache,
            Broker(*address, credentials),
            Topics(cluster_name or cluster_uid[:8], discovery_prefix, cluster_uid),
            DeviceReader(settings, control or (), offers_off=mode_off),
            CommandRunner(Actor(cluster.client, cluster.clock, ACTOR_NAME), duration),
        )
        _run(bridge, cache, health_address)


def _parse_freeze_duration(text: str) -> timedelta:
    duration = parse_length("--freeze-duration", text)
    if duration.total_seconds() < 1 or duration > MAX_FREEZE_DURATION:
        raise UsageError(
            f"--freeze-duration: {text} is invalid. Use between 1 second and {MAX_FREEZE_DURATION.days} days."
        )
    return duration


def _create_cache(cluster: Cluster) -> Cache:
    cache = Cache(cluster.client.transport, cluster.clock)
    namespace = None if cluster.all_namespaces else cluster.single_namespace()
    for kind in WATCHED_KINDS:
        cache.informer(kind, namespace=namespace)
    cache.informer(CoreNode, transform=trim_node)
    return cache


def _run(bridge: Bridge, cache: Cache, health_address: str) -> None:
    stop = StopSignal()
    stop_on_signals(stop)
    services: list[Callable[[StopSignal], None]] = [cache.run]
    if health_address:
        checks = HealthChecks()
        checks.add_healthz("bridge", bridge.check_live)
        checks.add_readyz("bridge", bridge.check_ready)
        services.append(monitoring_server(health_address, checks=checks).run)
    with ExitStack() as stack:
        for service in services:
            thread = threading.Thread(target=service, args=(stop,))
            thread.start()
            stack.callback(thread.join)
        stack.callback(stop.set)
        if cache.wait_for_sync(stop, _CACHE_SYNC_TIMEOUT):
            bridge.run(stop)
        elif not stop.is_set():
            raise CommandError(
                f"timed out listing {', '.join(cache.unsynced())}. Check the connection to the API server, and the "
                "permission to list and watch these resources."
            )


app = single_command_app(home_assistant, ServerCommand)
