"""The chart's values, with their descriptions and constraints."""

from dataclasses import dataclass, field, replace
from typing import Any

from homelab_api.names import ANNOTATION_FOLLOWS_MACHINE
from homelab_api.schema import DURATION_PATTERN
from homelab_api.v2alpha1 import GroupSpec
from homelab_api.v2alpha1.demand import MAX_WAKE_NAMESPACES
from homelab_api.v2alpha1.ups import NUT_ADDRESS_PATTERN
from homelab_autoscaler.cli.commands.home_assistant import BROKER_PATTERN, PREFIX_PATTERN
from homelab_autoscaler.cli.manager.prometheus import URL_PATTERN
from homelab_autoscaler.cli.manager.web import HEADER_PATTERN
from homelab_autoscaler.demand.trigger import DEFAULT_PRIORITY_CUTOFF
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE
from homelab_autoscaler.web.auth.proxy import SECRET_HEADER


@dataclass(frozen=True)
class ChartValue:
    """A Helm value. Its type is that of its default, unless the JSON Schema in `schema` overrides it."""

    path: str
    default: Any
    description: str
    schema: dict[str, Any] = field(default_factory=dict)

    def with_default(self, defaults: dict[str, Any]) -> ChartValue:
        """Return a copy that uses the default from config/, if there is one."""
        return replace(self, default=defaults.get(self.path, self.default))


_LABEL = "[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?"
_NAME = {"type": "string", "pattern": f"^{_LABEL}$"}
_NAME_OR_EMPTY = {"pattern": f"^({_LABEL})?$"}
_HOST = {"pattern": rf"^({_LABEL}(\.{_LABEL})*)?$"}
_STRING_LIST = {"items": {"type": "string"}}
_OBJECT_LIST = {"items": {"type": "object"}}
_NAMED_OBJECT_LIST = {"items": {"type": "object", "required": ["name"]}}
_PEERS = {**_OBJECT_LIST, "minItems": 1}  # In a NetworkPolicy, an empty list of peers allows all traffic.
_ANNOTATIONS = {"additionalProperties": {"type": "string"}}
_LABELS = {**_ANNOTATIONS, "properties": {f"app.kubernetes.io/{key}": False for key in ("name", "component")}}
_RESOURCES = {"properties": {"requests": {}, "limits": {}, "claims": {}}, "additionalProperties": False}


def _image_values(prefix: str, repository: str, owner: str, default_tag: str) -> list[ChartValue]:
    return [
        ChartValue(f"{prefix}.repository", repository, f"Image of {owner}, including the registry.", {"minLength": 1}),
        ChartValue(f"{prefix}.tag", "", f"Image tag. Defaults to {default_tag}. Put a numeric tag in quotes."),
        ChartValue(
            f"{prefix}.digest",
            "",
            "Image digest (`sha256:...`). If set, it takes precedence over the tag.",
            {"pattern": "^(sha256:[0-9a-f]{64})?$"},
        ),
        ChartValue(
            f"{prefix}.pullPolicy",
            "",
            "Image pull policy. If empty, the Kubernetes default applies.",
            {"enum": ["", "Always", "IfNotPresent", "Never"]},
        ),
    ]


def _workload_values(prefix: str, workload: str) -> list[ChartValue]:
    pods = f"the {workload} pods"
    return [
        ChartValue(f"{prefix}extraArgs", [], f"Additional command-line flags for {pods}.", _STRING_LIST),
        ChartValue(f"{prefix}podAnnotations", {}, f"Annotations for {pods}.", _ANNOTATIONS),
        ChartValue(f"{prefix}podLabels", {}, f"Additional labels for {pods}.", _LABELS),
        ChartValue(f"{prefix}resources", {}, f"Resource requests and limits for {pods}.", _RESOURCES),
        ChartValue(f"{prefix}nodeSelector", {}, f"Node selector for {pods}.", _ANNOTATIONS),
        ChartValue(
            f"{prefix}tolerations", [], f"Tolerations for {pods}. Your list replaces the default list.", _OBJECT_LIST
        ),
        ChartValue(
            f"{prefix}affinity",
            {},
            f"Affinity for {pods}. A list that you set replaces the default list, so copy the default terms into it.",
        ),
        ChartValue(f"{prefix}priorityClassName", "", f"PriorityClass for {pods}."),
    ]


VALUES = (
    *_image_values("image", MANAGER, "the operator, its Jobs, the agent and the watcher", "the chart's `appVersion`"),
    ChartValue(
        "imagePullSecrets",
        [],
        "Secrets for a private registry. Create them in the namespaces of the operator, the pools, the agent and the "
        "watcher.",
        _NAMED_OBJECT_LIST,
    ),
    ChartValue(
        "nodes.allowed",
        [],
        "Shell patterns of the nodes that slots and schedules may use, for example `worker-*`. Empty allows all nodes.",
        {"items": {"type": "string", "pattern": "^[-a-z0-9.*?]+$"}},
    ),
    ChartValue(
        "nodes.allowControlPlane",
        False,
        "Let a slot with `allowControlPlane: true` manage a control plane node or the operator's own node.",
    ),
    ChartValue(
        "wakeOnDemand.namespaces",
        [],
        "Namespaces whose pending pods may wake machines. Empty allows all namespaces.",
        {"items": _NAME, "maxItems": MAX_WAKE_NAMESPACES},
    ),
    ChartValue(
        "wakeOnDemand.priorityCutoff", DEFAULT_PRIORITY_CUTOFF, "Pending pods with a lower priority wake no machine."
    ),
    ChartValue(
        "wakeOnConnection.enabled",
        False,
        "Install the watcher, which lets a connection wake a standalone machine. It uses `hostNetwork`, `NET_RAW` and "
        "`NET_ADMIN`, and answers only for the IP addresses in `probes.allowed`.",
    ),
    *(value for value in _workload_values("wakeOnConnection.", "watcher") if not value.path.endswith(".affinity")),
    ChartValue(
        "followingApps.enabled",
        False,
        f"Scale Deployments and StatefulSets with the annotation `{ANNOTATION_FOLLOWS_MACHINE}` to zero while that "
        "machine is off. The operator can then read all Deployments and StatefulSets.",
    ),
    ChartValue(
        "wakeOnLan.enabled",
        False,
        "Allow Wake-on-LAN for the machines in `pools.namespace`. The Jobs that send the packet use `hostNetwork`.",
    ),
    ChartValue(
        "pools.namespace", POOLS_NAMESPACE, "Namespace for pools and power Jobs. Run nothing else in it.", _NAME
    ),
    ChartValue("pools.createNamespace", True, "Create the namespaces for pools. `helm uninstall` keeps them."),
    ChartValue("allNamespaces.enabled", False, "Manage pools in all namespaces, not only in `pools.namespace`."),
    ChartValue(
        "allNamespaces.namespaces",
        [],
        "Additional namespaces with pools. The operator can run power Jobs only in these and `pools.namespace`.",
        {"items": _NAME, "uniqueItems": True},
    ),
    ChartValue(
        "clusterAutoscaler.enabled",
        False,
        "Install Cluster Autoscaler. Pools that use only wake on demand do not need it.",
    ),
    ChartValue(
        "clusterAutoscaler.kubernetesMinor",
        "",
        'Kubernetes version that selects the image and RBAC rules of Cluster Autoscaler, for example 34 or "1.34". '
        "Defaults to the cluster's version. Set it if you use `helm template` without `--kube-version`.",
        {"type": ["integer", "string"], "minimum": 29, "maximum": 99, "pattern": r"^((1\.)?(29|[3-9][0-9]))?$"},
    ),
    ChartValue(
        "clusterAutoscaler.startupTaints",
        sorted({taint.key for taint in GroupSpec().node_readiness_taints}),
        "Taint keys that a node has while it starts. List every key from `spec.nodeReadinessTaints` of your pools.",
        {"items": {"type": "string", "pattern": "^[-A-Za-z0-9_./]+$"}},
    ),
    *_image_values(
        "clusterAutoscaler.image",
        "registry.k8s.io/autoscaling/cluster-autoscaler",
        "Cluster Autoscaler",
        "the chart's release for the Kubernetes version, or else its newest",
    ),
    *_workload_values("clusterAutoscaler.", "Cluster Autoscaler"),
    ChartValue(
        "webUI.enabled",
        False,
        "Expose the web UI through a Service, with TLS, a sign-in page and actions. Without it, use "
        "`homelab-autoscaler dashboard`.",
    ),
    ChartValue(
        "webUI.plaintext",
        False,
        "Serve plain HTTP on port 80, for a reverse proxy that terminates TLS. Tokens then cross the pod network "
        "unencrypted.",
    ),
    ChartValue("webUI.ingress.enabled", False, "Create an Ingress for the web UI."),
    ChartValue("webUI.ingress.host", "", "Host name of the web UI, for example `machines.example.com`.", _HOST),
    ChartValue("webUI.ingress.className", "", "IngressClass. Defaults to the cluster's default class."),
    ChartValue(
        "webUI.ingress.tlsSecretName", "", "Secret with the host's certificate. Defaults to the ingress controller's."
    ),
    ChartValue("webUI.ingress.annotations", {}, "Annotations for the Ingress.", _ANNOTATIONS),
    ChartValue("webUI.httpRoute.enabled", False, "Create a Gateway API HTTPRoute for the web UI."),
    ChartValue("webUI.httpRoute.host", "", "Host name of the web UI, for example `machines.example.com`.", _HOST),
    ChartValue("webUI.httpRoute.parentRefs", [], "The Gateways, with an HTTPS listener.", _NAMED_OBJECT_LIST),
    ChartValue("webUI.httpRoute.filters", [], "Filters for the route, for example for forward-auth.", _OBJECT_LIST),
    ChartValue(
        "webUI.httpRoute.caConfigMap",
        "",
        "ConfigMap with the web UI's `ca.crt`, for a BackendTLSPolicy. Required unless `webUI.plaintext` is set.",
    ),
    ChartValue(
        "webUI.forwardAuth.enabled",
        False,
        "Let a proxy such as Authelia, Authentik or oauth2-proxy authenticate users, instead of the sign-in page.",
    ),
    ChartValue(
        "webUI.forwardAuth.secretName",
        f"{MANAGER}-proxy",
        f"Secret whose key `secret` the proxy sends in the header `{SECRET_HEADER}`. Create it in the operator's "
        "namespace.",
        {"pattern": "^[-.a-z0-9]+$"},
    ),
    ChartValue(
        "webUI.forwardAuth.userHeader", "Remote-User", "Header with the username.", {"pattern": f"^{HEADER_PATTERN}$"}
    ),
    ChartValue(
        "webUI.forwardAuth.groupsHeader",
        "Remote-Groups",
        "Header with the groups. The proxy must replace a client's header of this name. Empty ignores groups.",
        {"pattern": f"^({HEADER_PATTERN})?$"},
    ),
    ChartValue(
        "homeAssistant.broker",
        "",
        "MQTT broker, such as `mqtt://mqtt.lan:1883`, or `mqtts://` for TLS. Setting it installs the Home Assistant "
        "bridge.",
        {"pattern": f"^({BROKER_PATTERN})?$"},
    ),
    ChartValue(
        "homeAssistant.secretName",
        "",
        "Optional Secret with the broker's `username`, `password` and `ca.crt`. Create it in the operator's namespace.",
        {"pattern": "^[-.a-z0-9]+$"},
    ),
    ChartValue("homeAssistant.controls.mode", True, "Offer the controls Wake, Wake for, and Mode with on and auto."),
    ChartValue("homeAssistant.controls.modeOff", False, "Let that control also set and replace the mode off."),
    ChartValue(
        "homeAssistant.controls.reclaim",
        False,
        "Offer the switch that reclaims and returns a machine with an owner. A reclaim deletes pods immediately.",
    ),
    ChartValue("homeAssistant.controls.freeze", False, "Offer the switch that freezes a pool."),
    ChartValue(
        "homeAssistant.freezeDuration",
        "4h",
        "How long that switch freezes a pool. At most `7d`.",
        {"pattern": DURATION_PATTERN},
    ),
    ChartValue(
        "homeAssistant.clusterName",
        "",
        "Name of the cluster in MQTT topics and entity IDs. The default changes if you rebuild the cluster.",
        _NAME_OR_EMPTY,
    ),
    ChartValue(
        "homeAssistant.discoveryPrefix",
        "homeassistant",
        "Discovery prefix of Home Assistant's MQTT integration.",
        {"pattern": f"^{PREFIX_PATTERN}$"},
    ),
    *_workload_values("homeAssistant.", "Home Assistant bridge"),
    ChartValue("notifications.enabled", False, "Send a notification when a machine needs your attention."),
    ChartValue(
        "notifications.secretName",
        f"{MANAGER}-notify",
        "Secret whose key `url` is the address to send notifications to. Create it in the operator's namespace.",
        {"pattern": "^[-.a-z0-9]+$"},
    ),
    ChartValue(
        "notifications.format",
        "json",
        "Message format: `json`, `ntfy` or `slack`.",
        {"enum": ["json", "ntfy", "slack"]},
    ),
    ChartValue(
        "prometheusSchedules.servers",
        {},
        "Servers that PrometheusSpotSchedules may query, by name. Each has a `url`, and optionally the `secretName` of "
        "a Secret in the operator's namespace with `ca.crt`, and `token` or `username` and `password`.",
        {
            "propertyNames": {"pattern": "^[a-z0-9]([-a-z0-9]{0,50}[a-z0-9])?$"},
            "additionalProperties": {
                "type": "object",
                "required": ["url"],
                "additionalProperties": False,
                "properties": {
                    "url": {"type": "string", "pattern": f"^{URL_PATTERN}$"},
                    "secretName": {"type": "string", "pattern": "^[-.a-z0-9]*$"},
                },
            },
        },
    ),
    ChartValue(
        "probes.allowed",
        [],
        "IP addresses, CIDRs and host names that slots may use in `spec.probe`, for example `192.168.1.0/24`. A name "
        "that is not listed must resolve to a listed address.",
        {"items": {"type": "string", "pattern": "^([-.a-zA-Z0-9_]+|[0-9.]+/[0-9]+|([0-9a-fA-F]*:){2}[0-9a-fA-F:/]*)$"}},
    ),
    ChartValue(
        "ups.servers",
        [],
        "NUT servers that pools may use in `spec.ups`. Each has an `address`, such as `ups.lan:3493`, and optionally "
        "the `secretName` of a Secret in the operator's namespace with `username` and `password`.",
        {
            "items": {
                "type": "object",
                "required": ["address"],
                "additionalProperties": False,
                "properties": {
                    "address": {"type": "string", "pattern": f"^{NUT_ADDRESS_PATTERN}$"},
                    "secretName": {"type": "string", "pattern": "^([a-z0-9][-.a-z0-9]*)?$"},
                },
            },
        },
    ),
    ChartValue(
        "serviceMonitor.enabled", False, "Serve metrics, and create a ServiceMonitor. Requires the Prometheus Operator."
    ),
    ChartValue(
        "serviceMonitor.additionalLabels", {}, "Labels that your Prometheus uses to select ServiceMonitors.", _LABELS
    ),
    # Prometheus reads this value, and accepts no fractions.
    ChartValue("serviceMonitor.interval", "", "Scrape interval.", {"pattern": "^([0-9]+(ms|s|m|h|d))+$"}),
    ChartValue(
        "prometheusRule.enabled", False, "Create a PrometheusRule with alerts. Requires the Prometheus Operator."
    ),
    ChartValue("prometheusRule.additionalLabels", {}, "Labels that your Prometheus uses to select rules.", _LABELS),
    ChartValue("dashboard.enabled", False, "Create a ConfigMap with the Grafana dashboard, for the Grafana sidecar."),
    ChartValue(
        "dashboard.namespace", "", "Namespace of the ConfigMap. Defaults to the release namespace.", _NAME_OR_EMPTY
    ),
    ChartValue(
        "dashboard.annotations", {}, "Annotations for the ConfigMap, for example the Grafana folder.", _ANNOTATIONS
    ),
    ChartValue(
        "agent.enabled",
        False,
        "Install the reclaim agent, which takes a workstation out of the cluster when a listed program starts on it.",
    ),
    ChartValue(
        "agent.olderKernels",
        False,
        "Run the agent as root with `NET_ADMIN`, which some kernels require for process events. Otherwise it polls.",
    ),
    *_workload_values("agent.", "agent"),
    ChartValue("clusterAPI.enabled", False, "Allow ScheduledMachines to create and delete Cluster API Machines."),
    ChartValue(
        "clusterAPI.namespaces",
        [],
        "Namespaces in which the operator can write Cluster API objects. Empty allows all.",
        {"items": _NAME, "uniqueItems": True},
    ),
    ChartValue(
        "clusterAPI.workloadClusters.enabled",
        False,
        "Drain, taint and reclaim nodes in other clusters. Allows the operator to read their kubeconfig Secrets.",
    ),
    ChartValue(
        "clusterAPI.workloadClusters.secretNames",
        [],
        "Names of the kubeconfig Secrets that the operator can read, in any namespace. Empty allows none.",
        {"items": {"type": "string", "minLength": 1}, "uniqueItems": True},
    ),
    ChartValue(
        "certManager.enabled", False, "Get the webhook certificate from cert-manager instead of the built-in CA."
    ),
    ChartValue(
        "webhookClientAuth.enabled",
        False,
        "Make the webhook require the API server's client certificate. Prepare this as the hardening guide describes.",
    ),
    ChartValue(
        "highAvailability.enabled",
        False,
        "Run two replicas with a PodDisruptionBudget, and reject slots and claims while the webhook is unavailable.",
    ),
    ChartValue("podDisruptionBudget.enabled", False, "Create a PodDisruptionBudget. Use it with two or more replicas."),
    ChartValue("replicaCount", 1, "Number of operator pods. Only the elected leader powers machines.", {"minimum": 0}),
    *_workload_values("", "operator"),
    ChartValue("topologySpreadConstraints", [], "Topology spread constraints for the operator pods.", _OBJECT_LIST),
    ChartValue("podSecurityContext", {}, "Security context for the operator pods."),
    ChartValue("securityContext", {}, "Security context for the operator container."),
    ChartValue(
        "extraEnv", [], "Additional environment variables for the operator and the uninstall check.", _NAMED_OBJECT_LIST
    ),
    ChartValue("extraVolumes", [], "Additional volumes for the operator pods.", _NAMED_OBJECT_LIST),
    ChartValue("extraVolumeMounts", [], "Additional volume mounts for the operator container.", _NAMED_OBJECT_LIST),
    ChartValue("serviceAccount.create", True, "Create the operator's ServiceAccount."),
    ChartValue(
        "serviceAccount.name", "", "Name of the ServiceAccount. Defaults to the Deployment's name.", _NAME_OR_EMPTY
    ),
    ChartValue("serviceAccount.annotations", {}, "Annotations for the ServiceAccount.", _ANNOTATIONS),
    ChartValue("rbac.create", True, "Create all roles and role bindings, including those of the uninstall check."),
    ChartValue(
        "networkPolicy.enabled", True, "Create NetworkPolicies for traffic to the operator and from power Jobs."
    ),
    ChartValue(
        "networkPolicy.jobEgress",
        [],
        "Destinations that power Jobs can connect to, in addition to DNS. Defaults to all. "
        "With Cilium, an `ipBlock` matches no nodes or pods: see the hardening guide.",
        _OBJECT_LIST,
    ),
    ChartValue(
        "networkPolicy.metricsIngress",
        [],
        "Sources that can scrape metrics if `serviceMonitor.enabled` is set. Defaults to the namespace `monitoring`.",
        _PEERS,
    ),
    ChartValue(
        "networkPolicy.webhookIngress",
        [],
        "Sources that can connect to the webhook. Defaults to all. See the hardening guide before you restrict it.",
        _OBJECT_LIST,
    ),
    ChartValue(
        "networkPolicy.grpcIngress",
        [],
        "Sources that can connect to the gRPC provider. Defaults to pods with the labels of Cluster Autoscaler.",
        _PEERS,
    ),
    ChartValue(
        "networkPolicy.webUIIngress",
        [],
        "Sources that can connect to the web UI. Set this to your reverse proxy's pods. Defaults to all.",
        _OBJECT_LIST,
    ),
    ChartValue("crds.enabled", True, "Install and upgrade the CRDs. Set this to false when you downgrade."),
    ChartValue("crds.keep", True, "Keep the CRDs on uninstall. Deleting a CRD deletes all of its objects."),
    ChartValue("uninstall.force", False, "Skip the check that blocks `helm uninstall` while machines are managed."),
    ChartValue(
        "nameOverride",
        "",
        "Value of the label `app.kubernetes.io/name`. You cannot change it after the installation.",
        _NAME_OR_EMPTY,
    ),
    ChartValue(
        "fullnameOverride",
        "",
        "Name of the operator's Deployment, ServiceAccount and main roles. Services and Secrets keep their names.",
        _NAME_OR_EMPTY,
    ),
    ChartValue("commonLabels", {}, "Additional labels for all objects.", _LABELS),
    ChartValue(
        "extraObjects",
        [],
        "Additional objects, each rendered as a template. For pools and machines, use the `homelab-pools` chart.",
        {"items": {"type": ["object", "string"]}},
    ),
)
