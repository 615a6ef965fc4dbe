"""Builds the manager from the command's flags, runs it, and converts its failures to CLI errors."""

import os
import re
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING

import structlog

from homelab_api.v2alpha1 import Group, Node
from homelab_api.v2alpha1.demand import MAX_WAKE_NAMESPACES
from homelab_autoscaler import package_version
from homelab_autoscaler.cli.connection import check_cluster, cluster_config, parse_autoscaler_flag
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.cli.manager.notifications import add_notifications
from homelab_autoscaler.cli.manager.preflight import CrdVersionChecker, wait_for_api_server
from homelab_autoscaler.cli.manager.web import WebFlags, add_web_ui
from homelab_autoscaler.cli.manager.webhook import (
    WebhookFlags,
    add_webhook,
    fetch_own_service_account,
    protect_operator,
)
from homelab_autoscaler.cli.ports import check_free
from homelab_autoscaler.cli.settings_flags import parse_seconds, read_settings
from homelab_autoscaler.controllers.setup import setup_controllers
from homelab_autoscaler.install.permissions import LEADER_LEASE
from homelab_autoscaler.lifecycle.jobs.spec import JobOptions
from homelab_autoscaler.monitoring.setup import add_machine_metrics
from homelab_autoscaler.notifications.certificate_expiry import CertificateExpiryMonitor
from homelab_autoscaler.provider.leader import LeaderLabel
from homelab_autoscaler.provider.server import ProviderError, ProviderOptions, ProviderServer
from homelab_autoscaler.runtime import (
    LeaderElectionOptions,
    Manager,
    ManagerOptions,
    ServerClock,
    StopSignal,
    run_process,
)
from homelab_autoscaler.runtime.client.config import SOURCE_SERVICE_ACCOUNT
from homelab_autoscaler.runtime.manager.process import stop_on_signals
from homelab_autoscaler.slot.prober import NetworkProber
from homelab_autoscaler.ups.poller import NutPoller

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from homelab_autoscaler.controllers.dependencies import ControllerOptions
    from homelab_autoscaler.notifications.notification import NotificationFormat
    from homelab_autoscaler.runtime import ClientConfig
    from homelab_autoscaler.settings import Settings
    from homelab_autoscaler.ups.nut import AllowedServer

log = structlog.get_logger("homelab_autoscaler.manager")

_DEFAULT_DRIVER_IMAGE = "homelab-autoscaler"
"""The image for power driver Jobs if the operator's own image is unknown."""
JOB_PRIORITY_CLASS = "homelab-autoscaler-job"
"""The PriorityClass of Jobs. It is installed with the Deployment, so only an operator in a pod uses it."""


@dataclass(frozen=True, slots=True)
class ManagerFlags:
    """The flags of `manager`. See its `--help` for their meaning. An empty address disables a server."""

    kubeconfig: str | None
    context: str | None
    namespace: str | None
    all_namespaces: bool
    lease_duration: str
    health_address: str
    metrics_address: str
    grpc_address: str
    web_ui: WebFlags
    webhook: WebhookFlags
    controllers: ControllerOptions
    notify_url_file: str
    notify_format: NotificationFormat
    time_factor: float
    autoscaler: str = ""
    ups_servers: Sequence[AllowedServer] = ()
    settings: Mapping[str, str | None] = field(default_factory=dict)


def _check_wake_namespaces(namespaces: tuple[str, ...]) -> None:
    flag = "--wake-namespace (Helm value wakeOnDemand.namespaces)"
    if len(namespaces) > MAX_WAKE_NAMESPACES:
        raise UsageError(
            f"{flag} has {len(namespaces)} values. List at most {MAX_WAKE_NAMESPACES}, or none to allow all"
        )
    for namespace in namespaces:
        if not re.fullmatch(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?", namespace):
            raise UsageError(
                f'{flag}: "{namespace}" is not a namespace name. Give each name separately, without wildcards'
            )


def run_operator(flags: ManagerFlags) -> None:
    """Run the manager until the process receives a stop signal.

    Raises:
        UsageError: A flag, an environment variable or the kubeconfig is invalid.
        CommandError: The API server is unreachable, a CRD is missing or outdated, a port is in use, or a component
            failed.
    """
    settings = read_settings(flags.settings, flags.time_factor)
    _check_wake_namespaces(flags.controllers.wake_trigger.namespaces)
    if os.environ.get("NOTIFY_URL"):
        raise UsageError("unknown environment variable NOTIFY_URL. Unset it, and use --notify-url-file")
    config = cluster_config(flags.kubeconfig, flags.context)
    default_namespace = config.namespace or "default"
    pools_namespace = None if flags.all_namespaces else (flags.namespace or default_namespace)
    own_namespace = os.environ.get("POD_NAMESPACE") or pools_namespace or default_namespace
    options = _manager_options(flags, config, own_namespace)
    for flag, address in _listen_addresses(flags).items():
        check_free(flag, address)
    stop = StopSignal()
    if config.source == SOURCE_SERVICE_ACCOUNT:
        # A pod can start before its network is ready, so wait. Outside a pod, `check_cluster` fails immediately.
        stop_on_signals(stop)
        if not wait_for_api_server(config, pools_namespace, options.clock, stop):
            return  # A stop signal arrived while waiting.
    else:
        check_cluster(config, pools_namespace)
    crd_checker = CrdVersionChecker(config, options.clock)
    crd_checker.check()
    try:
        manager = _build_manager(
            flags, replace(options, before_leading=crd_checker.recheck), settings, pools_namespace, own_namespace
        )
        manager.add(crd_checker)
        log.info(
            "starting",
            version=package_version(),
            server=config.host,
            pools=pools_namespace or "all namespaces",
            time_factor=flags.time_factor,
        )
        run_process(manager, stop)
    except CommandError:
        raise
    except ProviderError as error:
        raise CommandError(str(error)) from error
    except Exception as error:
        log.exception("manager failed")
        raise CommandError(f"the operator stopped because of an error: {error}") from error
    log.info("stopped")


def _build_manager(
    flags: ManagerFlags, options: ManagerOptions, settings: Settings, pools_namespace: str | None, own_namespace: str
) -> Manager:
    """Create the manager and register its controllers, servers and background tasks.

    `pools_namespace` is the namespace of the pools to manage, or None for all namespaces. `own_namespace` has the
    operator's Lease and Secrets.
    """
    manager = Manager(options)
    provider = _build_provider(flags, manager, settings, pools_namespace, own_namespace) if flags.grpc_address else None
    # The label lets the gRPC Service select the leader's pod. Its object also knows the operator's own pod and image.
    leader_label = provider.leader_label if provider else LeaderLabel.from_environment(manager.client)
    job_options = JobOptions(
        priority_class=JOB_PRIORITY_CLASS if leader_label.pod else "",
        token_accounts=flags.controllers.pod_policy.service_accounts or (),
        driver_image=lambda: leader_label.image or _DEFAULT_DRIVER_IMAGE,
        image_node=os.environ.get("NODE_NAME", ""),
    )
    ups_poller = NutPoller(flags.ups_servers, settings.ups_poll)
    manager.add(ups_poller)
    controller_options = replace(
        flags.controllers,
        own_namespace=own_namespace,
        namespace=pools_namespace,
        jobs=job_options,
        pod_policy=protect_operator(flags.controllers.pod_policy, fetch_own_service_account(manager.client)),
        own_node=job_options.image_node,
        own_pod=leader_label.pod,
        own_tolerations=lambda: leader_label.tolerations,
        prober=NetworkProber(flags.webhook.probes),
        ups_reader=ups_poller,
        startup_taint_warning=_startup_taint_check(flags.autoscaler, manager, settings) if flags.autoscaler else None,
        autoscaler_calls=provider.call_tracker if provider else None,
    )
    controllers = setup_controllers(manager, settings, controller_options)
    if flags.metrics_address:
        add_machine_metrics(manager, pools_namespace, controllers.nodes_without_agent)
    add_notifications(manager, flags.notify_url_file, flags.notify_format)
    expiry_monitor = CertificateExpiryMonitor(
        manager.cache.lister(Group), manager.cache.lister(Node), manager.recorder, manager.clock, flags.time_factor
    )
    manager.add(expiry_monitor)
    if flags.webhook.address:
        certificates = add_webhook(manager, flags.webhook, controller_options, own_namespace)
        expiry_monitor.add("the validating webhook", certificates.expiry)
    if flags.web_ui.address:
        web_server = add_web_ui(manager, settings, flags.web_ui, own_namespace)
        expiry_monitor.add("the web UI", web_server.expiry)
    # After a container restart, the pod may still have the leader label although this process is not the leader.
    leader_label.clear()
    if provider is not None:
        provider.pool.protection = controllers.deps.protection
        manager.add(provider)
        expiry_monitor.add("the gRPC server", provider.expiry)
    return manager


def _build_provider(
    flags: ManagerFlags, manager: Manager, settings: Settings, pools_namespace: str | None, own_namespace: str
) -> ProviderServer:
    options = ProviderOptions(
        address=flags.grpc_address,
        secrets_namespace=own_namespace,
    )
    return ProviderServer(
        manager.client,
        manager.cache,
        manager.clock,
        settings,
        manager.recorder,
        pools_namespace,
        options,
        registry=manager.metrics.registry,
    )


def _startup_taint_check(autoscaler_flag: str, manager: Manager, settings: Settings) -> Callable[[Group], str]:
    """Return a function that warns if a pool has readiness taints that Cluster Autoscaler's `--startup-taint` lacks.

    `autoscaler_flag` is the value of `--autoscaler`, which names Cluster Autoscaler's Deployment.
    """
    from homelab_autoscaler.provider.autoscaler_status import AutoscalerFlags  # noqa: PLC0415 - only with --autoscaler

    deployment = parse_autoscaler_flag(autoscaler_flag)
    cache_seconds = settings.idle_resync / 2
    return AutoscalerFlags(manager.client, manager.clock, deployment, cache_seconds).startup_taint_warning


def _manager_options(flags: ManagerFlags, config: ClientConfig, own_namespace: str) -> ManagerOptions:
    duration = parse_seconds("--lease-duration", flags.lease_duration)
    if duration < 1:
        raise UsageError(f'--lease-duration: "{flags.lease_duration}" is too short. Use at least 1s')
    election = LeaderElectionOptions(
        LEADER_LEASE, own_namespace, duration, renew_deadline=duration * 2 / 3, retry_period=min(2, duration * 2 / 15)
    )
    return ManagerOptions(
        config=config,
        clock=ServerClock(),
        leader_election=election,
        health_address=flags.health_address or None,
        metrics_address=flags.metrics_address or None,
    )


def _listen_addresses(flags: ManagerFlags) -> dict[str, str]:
    """Return the address of each enabled server, keyed by its flag."""
    addresses = {
        "--health-address": flags.health_address,
        "--metrics-address": flags.metrics_address,
        "--web-address": flags.web_ui.address,
        "--grpc-address": flags.grpc_address,
        "--webhook-address": flags.webhook.address,
    }
    return {flag: address for flag, address in addresses.items() if address}
