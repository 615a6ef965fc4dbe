"""Runs the simulated autoscaler: `python -m homelab_simulation.autoscaler --kubeconfig FILE --cloud-config FILE`."""

from typing import Annotated, NoReturn

import structlog
import typer

from homelab_api.meta import parse_duration
from homelab_autoscaler.runtime.client import Client, Transport
from homelab_autoscaler.runtime.client.config import ConfigError, load_config
from homelab_autoscaler.runtime.clock import SystemClock
from homelab_autoscaler.runtime.stop import StopSignal
from homelab_autoscaler.util.signals import on_termination
from homelab_simulation.autoscaler.cluster import ApiCluster
from homelab_simulation.autoscaler.loop import Autoscaler
from homelab_simulation.autoscaler.options import AutoscalerDurations, AutoscalerOptions, CloudConfig, Generation
from homelab_simulation.autoscaler.provider_client import CrashError, ProviderClient

log = structlog.get_logger("autoscaler")


def run_autoscaler(
    *,
    cloud_config: Annotated[str, typer.Option(help="YAML file with address, cert, key and cacert.")],
    kubeconfig: Annotated[str | None, typer.Option(help="Path to the kubeconfig file.")] = None,
    generation: Annotated[Generation, typer.Option(help="Cluster Autoscaler version to simulate.")] = Generation.V1_36,
    speed: Annotated[float, typer.Option(help="Divide all durations by this factor.")] = 1.0,
    expander: Annotated[str, typer.Option(help="least-waste or price.")] = "least-waste",
    scale_down_unneeded_time: Annotated[
        str, typer.Option(help="As in Cluster Autoscaler. Divided by --speed.")
    ] = "10m",
    scale_down_delay_after_add: Annotated[
        str, typer.Option(help="As in Cluster Autoscaler. Divided by --speed.")
    ] = "10m",
    max_node_provision_time: Annotated[str, typer.Option(help="As in Cluster Autoscaler. Divided by --speed.")] = "15m",
    node_info_cache_expire_time: Annotated[
        str, typer.Option(help="As in Cluster Autoscaler. Divided by --speed.")
    ] = "87600h",
    startup_taint: Annotated[list[str] | None, typer.Option(help="Taint key of nodes that are starting.")] = None,
    enforce_node_group_min_size: Annotated[
        bool, typer.Option("--enforce-node-group-min-size", help="Scale up groups that are below minSize.")
    ] = False,
) -> None:
    """Run a simulated Cluster Autoscaler until interrupted."""
    if expander not in {"least-waste", "price"}:
        fail(f'unknown expander "{expander}". Use least-waste or price.')
    try:
        config = CloudConfig.read(cloud_config)
        options = AutoscalerOptions(
            generation=generation,
            times=AutoscalerDurations(
                scale_down_unneeded_time=parse_duration(scale_down_unneeded_time).total_seconds(),
                scale_down_delay_after_add=parse_duration(scale_down_delay_after_add).total_seconds(),
                max_node_provision_time=parse_duration(max_node_provision_time).total_seconds(),
                node_info_cache_expire_time=parse_duration(node_info_cache_expire_time).total_seconds(),
            ),
            startup_taints=tuple(startup_taint or ()),
            enforce_min_size=enforce_node_group_min_size,
            call_timeout=config.grpc_timeout,
            expander="price" if expander == "price" else "least-waste",
        ).scaled(speed)
        channel = config.channel()
        clock = SystemClock()
        server = load_config(kubeconfig)
        transport = Transport(server, clock, user_agent="cluster-autoscaler")
        client = Client(server, clock, transport=transport, field_manager="cluster-autoscaler")
    except (ValueError, ConfigError) as error:
        fail(str(error))
    stop = StopSignal()
    on_termination(stop.set)
    with channel:
        try:
            Autoscaler(ApiCluster(client), ProviderClient(channel, options), clock, options).run(stop)
        except CrashError as error:
            fail(f"the real Cluster Autoscaler would crash on this response: {error}")


def fail(text: str) -> NoReturn:
    """Log an error and exit with code 1."""
    log.error(text)
    raise typer.Exit(1)


if __name__ == "__main__":
    typer.run(run_autoscaler)
