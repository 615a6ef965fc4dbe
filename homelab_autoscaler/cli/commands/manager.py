"""The `manager` command, which runs the operator. This module defines the flags, and `cli/manager/` uses them.

`with_settings_flags` adds one more flag for each field of `Settings`, and their values arrive in `**settings`.
"""

from __future__ import annotations

from functools import partial
from typing import Annotated, Any, Final

import typer

from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.connection import ContextOption  # noqa: TC001 - typer reads annotations at run time
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.help import ADVANCED_HEADING, CLUSTER_FLAGS_HEADING
from homelab_autoscaler.cli.logs import LogFormat, LogLevel, configure_logs
from homelab_autoscaler.cli.manager.notifications import NotificationFlags
from homelab_autoscaler.cli.manager.prometheus import parse_prometheus_servers
from homelab_autoscaler.cli.manager.run import ElectionFlags, ManagerFlags, PortFlags, run_operator
from homelab_autoscaler.cli.manager.ups import parse_ups_servers
from homelab_autoscaler.cli.manager.web import DEFAULT_ADDRESS_HELP, WebFlags, parse_proxy_flags
from homelab_autoscaler.cli.manager.webhook import WebhookFlags, parse_allowed_probes
from homelab_autoscaler.cli.settings_flags import with_settings_flags
from homelab_autoscaler.demand.trigger import DEFAULT_PRIORITY_CUTOFF
from homelab_autoscaler.notifications.notification import NotificationFormat
from homelab_autoscaler.webhook.handlers import WEBHOOK_CONFIGURATION_NAME

_EXTRA_HOST_HELP: Final = "An additional DNS name or IP address for the {} certificate. Repeatable."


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
    web_host: Annotated[list[str] | None, _flag("HOST", _EXTRA_HOST_HELP.format("web UI"))] = None,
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
    workers: Annotated[int, _advanced(None, "Concurrent reconciles per controller.", min=1, max=64)] = 4,
    time_factor: Annotated[float, _advanced(None, "Divide all durations by this factor, for demos and tests.")] = 1.0,
    own_namespace: Annotated[
        str | None,
        _advanced(
            "NAME",
            "The namespace for the operator's Lease and certificates.",
            envvar="POD_NAMESPACE",
            show_default="--namespace",
        ),
    ] = None,
    own_node: Annotated[
        str, _advanced("NAME", "The node that runs the operator. It is never powered off.", envvar="NODE_NAME")
    ] = "",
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
    leader_elect: Annotated[bool, _advanced(None, "Use leader election.")] = True,
    lease_name: Annotated[str, _advanced("NAME", "The name of the leader election Lease.")] = "homelab-autoscaler",
    lease_duration: Annotated[
        str, _advanced("DURATION", "Time after the last renewal until another replica becomes the leader.")
    ] = "15s",
    renew_deadline: Annotated[
        str, _advanced("DURATION", "How long the leader retries a renewal before it exits.")
    ] = "10s",
    retry_period: Annotated[str, _advanced("DURATION", "Time between attempts to acquire or renew.")] = "2s",
    log_format: Annotated[
        LogFormat, _advanced(None, "`auto` selects console on a terminal, and JSON otherwise.")
    ] = LogFormat.AUTO,
    health_address: Annotated[str, _advanced("ADDRESS", "Serve /healthz and /readyz here.")] = ":8081",
    metrics_address: Annotated[str, _advanced("ADDRESS", "Serve /metrics here.")] = ":8080",
    web_address: Annotated[
        str | None,
        _advanced(
            "ADDRESS",
            "Serve the web UI here. Outside loopback, it uses TLS and has a sign-in, which need the Helm value "
            "`webUI.enabled`.",
            show_default=DEFAULT_ADDRESS_HELP,
        ),
    ] = None,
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
    web_groups_separator: Annotated[str, _advanced("CHARACTER", "Separates the groups in that header.")] = ",",
    web_name_prefix: Annotated[str, _advanced("TEXT", "A prefix for the proxy's usernames and groups.")] = "web:",
    autoscaler: Annotated[
        str,
        _advanced(
            "NAMESPACE/NAME",
            "Cluster Autoscaler's Deployment, to check its --startup-taint flags. Needs permission to get it.",
        ),
    ] = "",
    grpc_address: Annotated[str, _advanced("ADDRESS", "Serve the gRPC cloud provider here.")] = ":50051",
    grpc_service: Annotated[
        str, _advanced("NAME", "The name of the Service, and the prefix of the certificate Secrets.")
    ] = "homelab-autoscaler-grpc",
    grpc_host: Annotated[list[str] | None, _advanced("HOST", _EXTRA_HOST_HELP.format("gRPC"))] = None,
    grpc_plaintext: Annotated[
        bool,
        _advanced(
            None,
            "Disable TLS. Insecure: any client that reaches the port can power machines on and off.",
            "--grpc-plaintext",
        ),
    ] = False,
    grpc_certificate: Annotated[str | None, _advanced("FILE", "Your own server certificate (PEM).")] = None,
    grpc_key: Annotated[str | None, _advanced("FILE", "The private key of that certificate (PEM).")] = None,
    grpc_client_ca: Annotated[str | None, _advanced("FILE", "The CA of client certificates (PEM).")] = None,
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
    webhook_service: Annotated[
        str, _advanced("NAME", "The name of the Service and of the certificate Secret.")
    ] = "homelab-autoscaler-webhook",
    webhook_host: Annotated[list[str] | None, _advanced("HOST", _EXTRA_HOST_HELP.format("webhook"))] = None,
    webhook_configuration: Annotated[
        str, _advanced("NAME", "The ValidatingWebhookConfiguration to inject the CA into.")
    ] = WEBHOOK_CONFIGURATION_NAME,
    job_service_account: Annotated[
        str, _advanced("NAME", "The default ServiceAccount of Jobs.")
    ] = "homelab-autoscaler-job",
    job_priority_class: Annotated[str, _advanced("NAME", "The PriorityClass of Jobs.")] = "",
    driver_image: Annotated[
        str, _advanced("IMAGE", "The image of Jobs that run a power driver.", show_default="the operator's image")
    ] = "",
    wake_on_lan: Annotated[
        bool,
        _advanced(
            None, "Allow Wake-on-LAN Jobs to use the host network. Helm value: `wakeOnLan.enabled`.", "--wake-on-lan"
        ),
    ] = False,
    notify_url: Annotated[
        str,
        _advanced(
            "URL",
            "Post notifications to this URL. If it contains a token, use the environment variable or a file.",
            envvar="NOTIFY_URL",
        ),
    ] = "",
    notify_url_file: Annotated[str, _advanced("FILE", "Read the URL from a file, such as a mounted Secret.")] = "",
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
    prometheus_credentials: Annotated[
        str, _advanced("DIR", "Read a server's ca.crt, and its token or username and password, from DIR/NAME.")
    ] = "",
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

    A DURATION is a number of seconds, or has units, such as 1m30s. Each setting also has an environment variable, for
    example HOMELAB_AUTOSCALER_JOB_TIMEOUT for --job-timeout.
    Advanced settings are listed in docs/reference/settings.md,
    and advanced flags in docs/reference/cli.md.

    Exit codes: 0 after a requested stop, 1 if the operator cannot continue, 2 if a flag or the kubeconfig is invalid.

    Examples:
        # Run the operator on your computer, if none runs in the cluster
        homelab-autoscaler manager --namespace homelab-pools
    """
    configure_logs(log_level, log_format)
    if namespace and all_namespaces:
        raise UsageError("--namespace and --all-namespaces cannot be used together")
    proxy = parse_proxy_flags(
        web_proxy_secret_file, web_user_header, web_groups_header, web_groups_separator, web_name_prefix
    )
    run_operator(
        ManagerFlags(
            kubeconfig=kubeconfig,
            context=context,
            namespace=namespace,
            all_namespaces=all_namespaces,
            own_namespace=own_namespace,
            election=ElectionFlags(lease_name, lease_duration, renew_deadline, retry_period) if leader_elect else None,
            ports=PortFlags(
                health=health_address,
                metrics=metrics_address,
                web_ui=WebFlags(web_address, tuple(web_host or ()), web_plaintext, proxy),
                grpc=grpc_address,
                grpc_service=grpc_service,
                grpc_hosts=tuple(grpc_host or ()),
                grpc_plaintext=grpc_plaintext,
                grpc_certificate=grpc_certificate,
                grpc_key=grpc_key,
                grpc_client_ca=grpc_client_ca,
            ),
            webhook=WebhookFlags(
                address=webhook_address,
                cert_dir=webhook_cert_dir,
                client_ca=webhook_client_ca,
                service=webhook_service,
                hosts=tuple(webhook_host or ()),
                configuration=webhook_configuration,
                images=tuple(allowed_image or ()),
                secrets=tuple(allowed_secret or ()),
                service_accounts=tuple(allowed_service_account or ()),
                nodes=tuple(allowed_node or ()),
                probes=parse_allowed_probes(allowed_probe or ()),
                wake_on_lan=wake_on_lan,
            ),
            job_service_account=job_service_account,
            job_priority_class=job_priority_class,
            driver_image=driver_image,
            own_node=own_node,
            allow_control_plane=allow_control_plane,
            wake_namespaces=tuple(wake_namespace or ()),
            wake_priority_cutoff=wake_priority_cutoff,
            autoscaler=autoscaler,
            workers=workers,
            cluster_api=cluster_api,
            workload_clusters=workload_clusters,
            time_factor=time_factor,
            notifications=NotificationFlags(notify_url, notify_url_file, notify_format),
            prometheus_servers=parse_prometheus_servers(prometheus_server or (), prometheus_credentials),
            ups_servers=parse_ups_servers(ups_server or ()),
            settings=settings,
        )
    )


app = single_command_app(manager)
