"""The chart's values: what each means, and what it may be."""

from __future__ import annotations

from dataclasses import dataclass, field, replace
from typing import Any

from homelab_api.v2alpha1 import GroupSpec
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE


@dataclass(frozen=True)
class Value:
    """One value. Its type is that of its default, unless `schema`, which is JSON Schema, says another."""

    path: str
    default: Any
    meaning: str
    schema: dict[str, Any] = field(default_factory=dict)

    def with_default(self, defaults: dict[str, Any]) -> Value:
        """With what config/ has at its place, if anything."""
        return replace(self, default=defaults.get(self.path, self.default))


_LABEL = "[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?"
_NAME = {"type": "string", "pattern": f"^{_LABEL}$"}
_NAME_OR_NONE = {"pattern": f"^({_LABEL})?$"}
_TEXTS = {"items": {"type": "string"}}
_OBJECTS = {"items": {"type": "object"}}
_NAMED = {"items": {"type": "object", "required": ["name"]}}
_PEERS = {**_OBJECTS, "minItems": 1}  # To a network policy none means all.
_ANNOTATIONS = {"additionalProperties": {"type": "string"}}
_LABELS = {**_ANNOTATIONS, "properties": {f"app.kubernetes.io/{key}": False for key in ("name", "component")}}
_RESOURCES = {"properties": {"requests": {}, "limits": {}, "claims": {}}, "additionalProperties": False}


def _image(prefix: str, repository: str, tag: str) -> list[Value]:
    policies = {"enum": ["", "Always", "IfNotPresent", "Never"]}
    return [
        Value(f"{prefix}.repository", repository, "Name of the image, with its registry.", {"minLength": 1}),
        Value(f"{prefix}.tag", "", f"Empty: {tag}. A number needs quotes, or --set-string."),
        Value(f"{prefix}.digest", "", "Pins the image: `sha256:…`.", {"pattern": "^(sha256:[0-9a-f]{64})?$"}),
        Value(f"{prefix}.pullPolicy", "", "Empty: Kubernetes decides.", policies),
    ]


def _workload(prefix: str, whose: str) -> list[Value]:
    return [
        Value(f"{prefix}extraArgs", [], f"Further flags of {whose}.", _TEXTS),
        Value(f"{prefix}podAnnotations", {}, "Annotations of its pods.", _ANNOTATIONS),
        Value(f"{prefix}podLabels", {}, "Further labels of its pods.", _LABELS),
        Value(f"{prefix}resources", {}, "Its requests and limits.", _RESOURCES),
        Value(f"{prefix}nodeSelector", {}, "Labels of the nodes that may run it.", _ANNOTATIONS),
        Value(f"{prefix}tolerations", [], "Taints that it puts up with.", _OBJECTS),
        Value(f"{prefix}affinity", {}, "Where it runs. Terms of your own replace those here: repeat them."),
        Value(f"{prefix}priorityClassName", "", "Priority of its pods."),
    ]


VALUES = (
    *_image("image", MANAGER, "the chart's appVersion"),
    Value("imagePullSecrets", [], "Needed in the namespaces of the manager, the pools and the agent.", _NAMED),
    Value("nameOverride", "", "The label app.kubernetes.io/name; it cannot change after the install.", _NAME_OR_NONE),
    Value(
        "fullnameOverride", "", "Name of the Deployment, its account and main roles. Empty: that label.", _NAME_OR_NONE
    ),
    Value("commonLabels", {}, "Further labels of every object.", _LABELS),
    Value("crds.enabled", True, "Install and upgrade the kinds. False on the way back to an older version."),
    Value("crds.keep", True, "Leave them at an uninstall: with a kind go all its objects."),
    Value("pools.namespace", POOLS_NAMESPACE, "Of Groups, slots, claims and Jobs, and of nothing else.", _NAME),
    Value("pools.createNamespace", True, "Create the pools' namespaces. They stay at an uninstall."),
    Value("replicaCount", 1, "Managers; one of them leads.", {"minimum": 0}),
    *_workload("", "the manager, like `--observe`"),
    Value("topologySpreadConstraints", [], "How its pods are spread.", _OBJECTS),
    Value("podSecurityContext", {}, "Of its pods."),
    Value("securityContext", {}, "Of its container."),
    Value("extraEnv", [], "Further variables of the manager, and of the check before an uninstall.", _NAMED),
    Value("extraVolumes", [], "Further volumes of the manager.", _NAMED),
    Value("extraVolumeMounts", [], "Where they are mounted.", _NAMED),
    Value("serviceAccount.create", True, "Create the manager's account."),
    Value("serviceAccount.name", "", "Empty: the name of the Deployment.", _NAME_OR_NONE),
    Value("serviceAccount.annotations", {}, "Its annotations.", _ANNOTATIONS),
    Value("rbac.create", True, "Create all roles and bindings, those of the check before an uninstall too."),
    Value("networkPolicy.enabled", True, "Limit who reaches the manager, and what Jobs reach."),
    Value("networkPolicy.jobsReach", [], "What Jobs reach besides DNS: put your management network here.", _PEERS),
    Value("networkPolicy.metricsFrom", [], "Where Prometheus runs; with serviceMonitor.enabled.", _PEERS),
    Value("podDisruptionBudget.enabled", False, "Keep one manager through drains; for two replicas or more."),
    Value("highAvailability.enabled", False, "Two replicas for one, that budget, and admission that fails closed."),
    Value("allNamespaces.enabled", False, "Serve pools of every namespace."),
    Value(
        "allNamespaces.prepare",
        [],
        "Further namespaces that get what Jobs need.",
        {"items": _NAME, "uniqueItems": True},
    ),
    Value("certManager.enabled", False, "Admission's certificate comes from cert-manager."),
    Value("clusterAPI.enabled", False, "Serve ScheduledMachines whose machines are those of Cluster API."),
    Value("wakeOnLan.enabled", False, "Machines of pools.namespace can be woken by a packet. Needs Kubernetes 1.30."),
    Value("page.enabled", False, "Serve the page at a Service, for bearers of a token. A port-forward needs none."),
    Value("notify.enabled", False, "Send a notice when a person is needed."),
    Value("notify.secretName", f"{MANAGER}-notify", "Your Secret with the key `url`.", {"pattern": "^[-.a-z0-9]+$"}),
    Value("notify.format", "json", "json, ntfy or slack.", {"enum": ["json", "ntfy", "slack"]}),
    Value("serviceMonitor.enabled", False, "Have the metrics scraped. Needs the Prometheus operator."),
    Value("serviceMonitor.additionalLabels", {}, "Labels by which your Prometheus selects it.", _LABELS),
    Value("serviceMonitor.interval", "", "Time between two scrapes.", {"pattern": "^([0-9]+(ms|s|m|h))+$"}),
    Value("prometheusRule.enabled", False, "Alert rules. Needs the Prometheus operator."),
    Value("prometheusRule.additionalLabels", {}, "Labels by which your Prometheus selects them.", _LABELS),
    Value("dashboard.enabled", False, "Grafana's dashboard, as a ConfigMap for its sidecar."),
    Value("dashboard.namespace", "", "Where the sidecar looks. Empty: the release's.", _NAME_OR_NONE),
    Value("dashboard.annotations", {}, "Annotations of the ConfigMap, like that of a folder.", _ANNOTATIONS),
    Value("agent.enabled", False, "The agent on machines that have an owner. Needs Kubernetes 1.30."),
    Value("agent.olderKernels", False, "Run it as root with NET_ADMIN, where kernels tell nobody else of processes."),
    *_workload("agent.", "the agent"),
    Value("clusterAutoscaler.enabled", False, "Install Cluster Autoscaler, connected to the manager."),
    Value(
        "clusterAutoscaler.kubernetesMinor",
        "",
        'Required: that of your cluster, as 34 or "1.34". It chooses the image and the rights.',
        {"type": ["integer", "string"], "minimum": 29, "maximum": 99, "pattern": r"^((1\.)?(29|[3-9][0-9]))?$"},
    ),
    Value(
        "clusterAutoscaler.startupTaints",
        sorted({taint.key for taint in GroupSpec().node_readiness_taints}),
        "Every key in the nodeReadinessTaints of your Groups.",
        {"items": {"type": "string", "pattern": "^[-A-Za-z0-9_./]+$"}},
    ),
    *_image(
        "clusterAutoscaler.image", "registry.k8s.io/autoscaling/cluster-autoscaler", "its minor's first usable one"
    ),
    *_workload("clusterAutoscaler.", "Cluster Autoscaler"),
    Value("uninstall.force", False, "Uninstall without asking whether machines still need the manager."),
    Value(
        "extraObjects",
        [],
        "Further objects, each a template; none of our kinds.",
        {"items": {"type": ["object", "string"]}},
    ),
)
