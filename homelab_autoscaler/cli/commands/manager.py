"""The `manager` command, which runs the operator. This module defines the flags, and `cli/manager/` uses them.

`with_settings_flags` adds one more flag for each setting, and their values arrive in `**settings`.
"""

from functools import partial
from typing import Annotated, Any, Final

import typer

from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import ContextOption
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.help import ADVANCED_HEADING, CLUSTER_FLAGS_HEADING, ServerCommand
from homelab_autoscaler.cli.logs import LogLevel, configure_logs
from homelab_autoscaler.cli.manager.prometheus import parse_prometheus_servers
from homelab_autoscaler.cli.manager.run import ManagerFlags, run_operator
from homelab_autoscaler.cli.manager.ups import parse_ups_servers
from homelab_autoscaler.cli.manager.web import WebFlags, parse_proxy_flags
from homelab_autoscaler.cli.manager.webhook import WebhookFlags, parse_allowed_probes
from homelab_autoscaler.cli.settings_flags import with_settings_flags
from homelab_autoscaler.controllers.dependencies import ControllerOptions
from homelab_autoscaler.demand.trigger import DEFAULT_PRIORITY_CUTOFF, Trigger
from homelab_autoscaler.notifications.notification import NotificationFormat
from homelab_autoscaler.slot.pod_policy import PodPolicy


def _flag(metavar: str | None, text: str, *names: str, heading: str | None = None, **options: Any) -> Any:
    return typer.Option(*names, help=text, metavar=metavar, rich_help_panel=heading, **options)


_cluster: Final = partial(_flag, heading=CLUSTER_FLAGS_HEADING)
_advanced: Final = partial(_flag, heading=ADVANCED_HEADING)
"""A flag that the Helm chart sets, or that few users need."""


@with_settings_flags
def manager(
    *,
    kubeconfig: Annotated[
        str | None,
        _cluster("FILE", "Kubeconfig file.", show_default="$KUBECONFIG, the pod's ServiceAccount, ~/.kube/config"),
    ] = None,
    context: ContextOption = None,
    namespace: Annotated[
        str | None,
        _cluster("NAME", "The namespace of the pools.", "--namespace", "-n", show_default="the context's or the pod's"),
    ] = None,
    all_namespaces: Annotated[
        bool, _cluster(None, "Manage the pools of all namespaces.", "--all-namespaces", "-A")
    ] = False,
    log_level: Annotated[LogLevel, _flag(None, "The minimum level to log.")] = LogLevel.INFO,
    allowed_image: Annotated[
        list[str] | None, _flag("GLOB", "Images that Jobs may use. Repeatable.", show_default="all")
    ] = None,
    allowed_secret: Annotated[
        list[str] | None,
        _flag("GLOB", "Secrets that Jobs may use. Repeatable.", show_default="all except the operator's"),
    ] = None,
    allowed_service_account: Annotated[
        list[str] | None,
        _flag("GLOB", "ServiceAccounts that Jobs may use. Repeatable. Without this flag, no Job gets a token."),
    ] = None,
    cluster_api: Annotated[
        bool,
        _advanced(
            None,
            "Also manage Cluster API machines, in all namespaces. Helm value: `clusterAPI.enabled`.",
            "--cluster-api",
        ),
    ] = False,
    workload_clusters: Annotated[
        bool,
        _advanced(
            None,
            "With --cluster-api, also manage nodes in other clusters, through their kubeconfig Secrets. Helm "
            "value: `clusterAPI.workloadClusters.enabled`.",
            "--workload-clusters",
        ),
    ] = False,
    time_factor: Annotated[float, _advanced(None, "Divide all durations by this factor, for demos and tests.")] = 1.0,
    allowed_node: Annotated[
        list[str] | None,
        _advanced("GLOB", "Nodes that may be managed. Repeatable. Helm value: `nodes.allowed`.", show_default="all"),
    ] = None,
    allowed_probe: Annotated[
        list[str] | None,
        _advanced(
            "HOST",
            "An IP address, CIDR or host name that slots may probe. Repeatable. Helm value: `probes.allowed`.",
            show_default="none",
        ),
    ] = None,
    allow_control_plane: Annotated[
        bool,
        _advanced(
            None, "Let slots set `allowControlPlane`. Helm value: `nodes.allowControlPlane`.", "--allow-control-plane"
        ),
    ] = False,
    wake_namespace: Annotated[
        list[str] | None,
        _advanced(
            "NAME",
            "Namespaces whose pods may wake machines. Repeatable. Helm value: `wakeOnDemand.namespaces`.",
            show_default="all",
        ),
    ] = None,
    wake_priority_cutoff: Annotated[
        int,
        _advanced("NUMBER", "Pods with a lower priority wake no machine. Helm value: `wakeOnDemand.priorityCutoff`."),
    ] = DEFAULT_PRIORITY_CUTOFF,
    lease_duration: Annotated[
        str, _advanced("DURATION", "Time after the last renewal until another replica becomes the leader.")
    ] = "15s",
    health_address: Annotated[str, _advanced("ADDRESS", "Serve /healthz and /readyz here.")] = ":8081",
    metrics_address: Annotated[
        str, _advanced("ADDRESS", "Serve /metrics here, without authentication.", show_default="disabled")
    ] = "",
    web_address: Annotated[
        str,
        _advanced(
            "ADDRESS",
            "Serve the web UI here, with TLS and a sign-in. Helm value: `webUI.enabled`. On a loopback address, it is "
            "read-only and has no sign-in.",
            show_default="disabled",
        ),
    ] = "",
    web_plaintext: Annotated[
        bool,
        _advanced(
            None,
            "Serve HTTP, for a reverse proxy that terminates TLS. Helm value: `webUI.plaintext`.",
            "--web-plaintext",
        ),
    ] = False,
    web_proxy_secret_file: Annotated[
        str, _advanced("FILE", "Trust a forward-auth proxy that sends this secret. Helm values: `webUI.forwardAuth.*`.")
    ] = "",
    web_user_header: Annotated[str, _advanced("NAME", "The proxy's header with the username.")] = "Remote-User",
    web_groups_header: Annotated[
        str, _advanced("NAME", "The proxy's header with the groups. Empty ignores groups.")
    ] = "Remote-Groups",
    autoscaler: Annotated[
        str,
        _advanced(
            "NAMESPACE/NAME",
            "Cluster Autoscaler's Deployment, to check its --startup-taint flags. Needs permission to get it.",
        ),
    ] = "",
    grpc_address: Annotated[str, _advanced("ADDRESS", "Serve the gRPC cloud provider here.")] = ":50051",
    webhook_address: Annotated[str, _advanced("ADDRESS", "Serve the webhook here.", show_default="disabled")] = "",
    webhook_cert_dir: Annotated[
        str | None,
        _advanced(
            "DIR",
            "A directory with tls.crt and tls.key, for example from cert-manager.",
            show_default="the operator issues a certificate",
        ),
    ] = None,
    webhook_client_ca: Annotated[
        str | None,
        _advanced(
            "FILE",
            "Require a client certificate from this CA (PEM). Configure the API server to send one first.",
            show_default="clients are not authenticated",
        ),
    ] = None,
    wake_on_lan: Annotated[
        bool,
        _advanced(
            None, "Allow Wake-on-LAN Jobs to use the host network. Helm value: `wakeOnLan.enabled`.", "--wake-on-lan"
        ),
    ] = False,
    wake_on_connection: Annotated[
        bool,
        _advanced(
            None,
            "Wake machines for the connections that the watcher reports. Helm value: `wakeOnConnection.enabled`.",
            "--wake-on-connection",
        ),
    ] = False,
    following_apps: Annotated[
        bool,
        _advanced(
            None,
            "Scale the workloads that follow a machine. Helm value: `followingApps.enabled`.",
            "--following-apps",
        ),
    ] = False,
    notify_url_file: Annotated[str, _advanced("FILE", "Post notifications to the URL in this file.")] = "",
    notify_format: Annotated[
        NotificationFormat, _advanced(None, "The format that the receiver expects.")
    ] = NotificationFormat.JSON,
    prometheus_server: Annotated[
        list[str] | None,
        _advanced(
            "NAME=URL",
            "A server that PrometheusSpotSchedules may query. Repeatable. Helm value: `prometheusSchedules.servers`.",
            show_default="none",
        ),
    ] = None,
    ups_server: Annotated[
        list[str] | None,
        _advanced(
            "HOST:PORT[=DIR]",
            "A NUT server that pools may use. DIR has the files username and password, and the name that pools give as "
            "`secretName`. Repeatable. Helm value: `ups.servers`.",
            show_default="none",
        ),
    ] = None,
    **settings: str | None,
) -> None:
    """Run the operator until it receives SIGTERM. The Helm chart runs this command for you.

    Each setting, such as a timeout, has a flag and an environment variable, for example --job-timeout=6m or
    HOMELAB_AUTOSCALER_JOB_TIMEOUT=6m. The settings are listed in docs/reference/settings.md,
    and advanced flags in docs/reference/cli.md.

    Exit codes: 0 after a requested stop, 1 if the operator cannot continue, 2 if a flag or the kubeconfig is invalid.

    Examples:
        # Run the operator on your computer, if none runs in the cluster
        homelab-autoscaler manager --namespace homelab-pools
    """
    configure_logs(log_level)
    if namespace and all_namespaces:
        raise UsageError("--namespace and --all-namespaces cannot be used together")
    proxy = parse_proxy_flags(web_proxy_secret_file, web_user_header, web_groups_header)
    run_operator(
        ManagerFlags(
            kubeconfig=kubeconfig,
            context=context,
            namespace=namespace,
            all_namespaces=all_namespaces,
            lease_duration=lease_duration,
            health_address=health_address,
            metrics_address=metrics_address,
            grpc_address=grpc_address,
            web_ui=WebFlags(web_address, web_plaintext, proxy),
            webhook=WebhookFlags(
                webhook_address, webhook_cert_dir, webhook_client_ca, parse_allowed_probes(allowed_probe or ())
            ),
            controllers=ControllerOptions(
                pod_policy=PodPolicy(
                    service_accounts=tuple(allowed_service_account or ()) or None,
                    secrets=tuple(allowed_secret or ()) or None,
                    images=tuple(allowed_image or ()) or None,
                    allow_wake_on_lan=wake_on_lan,
                ),
                allowed_nodes=tuple(allowed_node or ()),
                allow_control_plane=allow_control_plane,
                wake_trigger=Trigger(tuple(wake_namespace or ()), wake_priority_cutoff),
                has_watcher=wake_on_connection,
                following_apps=following_apps,
                cluster_api=cluster_api,
                workload_clusters=workload_clusters,
                prometheus_servers=parse_prometheus_servers(prometheus_server or ()),
            ),
            autoscaler=autoscaler,
            time_factor=time_factor,
            notify_url_file=notify_url_file,
            notify_format=notify_format,
            ups_servers=parse_ups_servers(ups_server or ()),
            settings=settings,
        )
    )


app = single_command_app(manager, ServerCommand)
