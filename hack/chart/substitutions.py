"""Inserts Helm values into the manifests from config/. The replaced content becomes the value's default."""

from typing import TYPE_CHECKING, Any

from chart.template import Block, ExtraEntries, InAction, Inline
from homelab_api.names import DEFAULT_NAMESPACE, LABEL_MANAGER
from homelab_autoscaler.cli.manager.prometheus import CREDENTIALS_DIR
from homelab_autoscaler.demand.trigger import DEFAULT_PRIORITY_CUTOFF
from homelab_autoscaler.install.permissions import HOME_ASSISTANT_ACCOUNT, NO_SECRET, WEB_UI_SERVICE
from homelab_autoscaler.install.policies.operator import CLUSTER_API_POLICY
from homelab_autoscaler.install.policies.operator_jobs import JOBS_POLICY
from homelab_autoscaler.install.policies.operator_nodes import NODES_POLICY
from homelab_autoscaler.install.policies.wake_on_lan import pool_pod_policies
from homelab_autoscaler.install.roles import (
    AGENT,
    AUTOSCALER,
    MANAGER,
    MIN_AUTOSCALER_MINOR_BY_RESOURCE,
    POOLS_NAMESPACE,
    WATCHER,
)

if TYPE_CHECKING:
    from chart.sources import Manifest


def _include(helper: str) -> str:
    return f'include "homelab-autoscaler.{helper}" .'


def _include_quoted(helper: str) -> Inline:
    return Inline(f"{_include(helper)} | quote")


def _cel_list(value: str) -> Inline:
    return Inline(f"default list .Values.{value} | toJson | quote")


def _flag_values(flag: str) -> Inline:
    """Return the values of a flag in `extraArgs` as a CEL list."""
    return Inline(f'include "homelab-autoscaler.flagValues" (list . "{flag}") | quote')


_POD = "spec template spec"
_CONTAINER = f"{_POD} containers 0"
_RESOURCE_POLICY = "metadata annotations helm.sh/resource-policy"
# Argo CD observes the resource policy when an Application is deleted, but not when it prunes. It prunes no CRDs.
_SYNC_OPTIONS = "metadata annotations argocd.argoproj.io/sync-options"
_NAME_LABEL = '"app.kubernetes.io/name":"%s"'
_EACH_PROMETHEUS = "range $name, $server := .Values.prometheusSchedules.servers"
_EACH_UPS = "range $index, $server := .Values.ups.servers"
_UPS_DIR = "/etc/ups-servers/{{ $index }}/{{ . }}"
"""The directory of a NUT server's Secret. Several servers can use the same Secret."""
_CONTROLS = ".Values.homeAssistant.controls"
_BRIDGE_ROLES = {
    "mode": f"{_CONTROLS}.mode",
    "mode-off": f"(and {_CONTROLS}.mode {_CONTROLS}.modeOff)",
    "reclaim": f"{_CONTROLS}.reclaim",
    "freeze": f"{_CONTROLS}.freeze",
}
"""The condition for each optional role of the Home Assistant bridge."""
_BRIDGE_FLAGS = {
    3: ("--control=mode", "mode"),
    4: ("--control=wake", "mode"),
    5: ("--control=wake-for", "mode"),
    10: ("--control=freeze", "freeze"),
    11: ("--mode-off", "mode-off"),
    12: ("--control=reclaim", "reclaim"),
}
"""Each optional flag and the role that it needs, by its position in the Deployment's arguments."""
_RBAC_KINDS = ("Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding")
_OPTIONAL_SECRET = {"secretName": Inline(". | quote"), "defaultMode": 0o440, "optional": True}
"""A missing Secret must not keep the operator from starting."""


def _for_each_prometheus_secret(**fields: Any) -> InAction:
    return InAction(_EACH_PROMETHEUS, InAction("with $server.secretName", {"name": "prometheus-{{ $name }}", **fields}))


def _for_each_ups_secret(**fields: Any) -> InAction:
    return InAction(_EACH_UPS, InAction("with $server.secretName", {"name": "ups-{{ $index }}", **fields}))


def _labels_with(value: str) -> dict[str, ExtraEntries]:
    """Replace the common labels with their merge with `value`, so that no key is written twice."""
    return {
        "metadata labels common": ExtraEntries(
            f"merge (dict) ({value} | default dict) ({_include('labels')} | fromYaml)"
        )
    }


def _workload_substitutions(prefix: str, image: str = "image") -> dict[str, Any]:
    labels = f"merge (dict) (.Values.{prefix}podLabels | default dict) (.Values.commonLabels | default dict)"
    return {
        "spec template metadata labels +": ExtraEntries(labels),
        "spec template metadata annotations": Block(f".Values.{prefix}podAnnotations"),
        f"{_POD} imagePullSecrets": Block(".Values.imagePullSecrets"),
        **{f"{_POD} {key}": Block(f".Values.{prefix}{key}") for key in ("nodeSelector", "tolerations", "affinity")},
        f"{_POD} priorityClassName": Inline(f".Values.{prefix}priorityClassName | quote"),
        f"{_CONTAINER} image": _include_quoted(image),
        f"{_CONTAINER} imagePullPolicy": InAction(f"with .Values.{image}.pullPolicy", Inline(".")),
        f"{_CONTAINER} args +": ExtraEntries(f".Values.{prefix}extraArgs"),
        f"{_CONTAINER} resources": Block(f".Values.{prefix}resources"),
    }


SUBSTITUTIONS: dict[tuple[str, str], dict[str, Any]] = {
    ("Deployment", MANAGER): {
        f"{_CONTAINER} args ++": InAction("range .Values.nodes.allowed", "--allowed-node={{ . }}"),
        f"{_CONTAINER} args +++": InAction(_EACH_PROMETHEUS, "--prometheus-server={{ $name }}={{ $server.url }}"),
        f"{_CONTAINER} volumeMounts ++": _for_each_prometheus_secret(
            mountPath=CREDENTIALS_DIR + "/{{ $name }}", readOnly=True
        ),
        f"{_POD} volumes ++": _for_each_prometheus_secret(secret=_OPTIONAL_SECRET),
        f"{_CONTAINER} args +wake": InAction("range .Values.wakeOnDemand.namespaces", "--wake-namespace={{ . }}"),
        f"{_CONTAINER} args +cutoff": InAction(
            f"if ne (int .Values.wakeOnDemand.priorityCutoff) {DEFAULT_PRIORITY_CUTOFF}",
            "--wake-priority-cutoff={{ int .Values.wakeOnDemand.priorityCutoff }}",
        ),
        f"{_CONTAINER} args +probes": InAction("range .Values.probes.allowed", "--allowed-probe={{ . }}"),
        f"{_CONTAINER} args +ups": InAction(
            _EACH_UPS, "--ups-server={{ $server.address }}{{ with $server.secretName }}=" + _UPS_DIR + "{{ end }}"
        ),
        f"{_CONTAINER} volumeMounts +ups": _for_each_ups_secret(mountPath=_UPS_DIR, readOnly=True),
        f"{_POD} volumes +ups": _for_each_ups_secret(secret=_OPTIONAL_SECRET),
        **_workload_substitutions(""),
        f"spec template metadata labels {LABEL_MANAGER}": InAction("if .Values.nameOverride", "true"),
        # The default anti-affinity selects replicas by their name label, which nameOverride changes.
        f"{_POD} affinity": Block(
            f".Values.affinity | default dict | toJson | replace `{_NAME_LABEL % MANAGER}` "
            f"(printf `{_NAME_LABEL}` ({_include('name')})) | fromJson"
        ),
        "spec replicas": Inline(_include("replicas")),
        f"{_POD} serviceAccountName": _include_quoted("serviceAccountName"),
        f"{_POD} securityContext": Block(".Values.podSecurityContext"),
        f"{_POD} topologySpreadConstraints": Block(".Values.topologySpreadConstraints"),
        f"{_POD} volumes +": ExtraEntries(".Values.extraVolumes"),
        f"{_CONTAINER} securityContext": Block(".Values.securityContext"),
        f"{_CONTAINER} env +": ExtraEntries(".Values.extraEnv"),
        f"{_CONTAINER} volumeMounts +": ExtraEntries(".Values.extraVolumeMounts"),
    },
    ("DaemonSet", AGENT): _workload_substitutions("agent."),
    ("Deployment", AUTOSCALER): {
        f"{_CONTAINER} args -1": InAction("range .Values.clusterAutoscaler.startupTaints", "--startup-taint={{ . }}"),
        **_workload_substitutions("clusterAutoscaler.", "clusterAutoscaler.image"),
    },
    ("Deployment", HOME_ASSISTANT_ACCOUNT): {
        f"{_CONTAINER} args 2": "--broker={{ .Values.homeAssistant.broker }}",
        **{
            f"{_CONTAINER} args {index}": InAction(f"if {_BRIDGE_ROLES[role]}", flag)
            for index, (flag, role) in _BRIDGE_FLAGS.items()
        },
        f"{_CONTAINER} args 6": "--freeze-duration={{ .Values.homeAssistant.freezeDuration }}",
        f"{_CONTAINER} args 7": "--discovery-prefix={{ .Values.homeAssistant.discoveryPrefix }}",
        f"{_CONTAINER} args ++": InAction("with .Values.homeAssistant.clusterName", "--cluster-name={{ . }}"),
        **_workload_substitutions("homeAssistant."),
        f"{_POD} priorityClassName": InAction("with .Values.homeAssistant.priorityClassName", Inline(". | quote")),
        f"{_POD} volumes 0 secret secretName": Inline(".Values.homeAssistant.secretName | quote"),
    },
    ("Deployment", WATCHER): {
        f"{_CONTAINER} args ++": InAction("range .Values.probes.allowed", "--allowed={{ . }}"),
        # No value may replace the affinity, which keeps the watcher off the machines that sleep.
        **{
            path: value
            for path, value in _workload_substitutions("wakeOnConnection.").items()
            if path != f"{_POD} affinity"
        },
        f"{_POD} priorityClassName": InAction("with .Values.wakeOnConnection.priorityClassName", Inline(". | quote")),
    },
    ("ServiceAccount", MANAGER): {
        "metadata name": _include_quoted("serviceAccountName"),
        "metadata annotations": Block(".Values.serviceAccount.annotations"),
    },
    # Power driver Jobs use the operator's image.
    ("ServiceAccount", f"{MANAGER}-job"): {"imagePullSecrets": Block(".Values.imagePullSecrets")},
    ("CustomResourceDefinition", "*"): {_RESOURCE_POLICY: InAction("if .Values.crds.keep", "keep")},
    ("Namespace", POOLS_NAMESPACE): {_RESOURCE_POLICY: "keep", _SYNC_OPTIONS: "Prune=false"},
    **{
        (kind, policy.name): {_RESOURCE_POLICY: InAction("if .Values.wakeOnLan.enabled", "keep")}
        for kind in ("ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding")
        for policy in pool_pod_policies()
    },
    ("ValidatingAdmissionPolicyBinding", f"{MANAGER}-wake-image"): {"spec paramRef name": _include_quoted("fullname")},
    ("ValidatingAdmissionPolicy", JOBS_POLICY): {
        "spec variables 0 expression": _flag_values("--allowed-service-account"),
        "spec variables 1 expression": _flag_values("--allowed-secret"),
    },
    ("ValidatingAdmissionPolicy", NODES_POLICY): {"spec variables 1 expression": _cel_list("nodes.allowed")},
    ("ValidatingAdmissionPolicy", CLUSTER_API_POLICY): {
        "spec variables 0 expression": _cel_list("clusterAPI.namespaces")
    },
    ("ClusterRole", f"{MANAGER}-kubeconfigs"): {
        "rules 0 resourceNames": Block(f'default (list "{NO_SECRET}") .Values.clusterAPI.workloadClusters.secretNames')
    },
    # The operator and `doctor` look it up by this fixed name.
    ("ValidatingWebhookConfiguration", MANAGER): {"metadata name": MANAGER},
    ("NetworkPolicy", MANAGER): {
        "spec ingress 0 from": Block(".Values.networkPolicy.webhookIngress"),
        "spec ingress 1 from": Block(".Values.networkPolicy.grpcIngress"),
    },
    ("NetworkPolicy", f"{MANAGER}-jobs"): {
        "spec egress -1": InAction("with .Values.networkPolicy.jobEgress", {"to": Inline("toJson .")}, otherwise={})
    },
    ("NetworkPolicy", f"{MANAGER}-metrics"): {"spec ingress 0 from": Block(".Values.networkPolicy.metricsIngress")},
    ("NetworkPolicy", WEB_UI_SERVICE): {"spec ingress 0 from": Block(".Values.networkPolicy.webUIIngress")},
    ("Service", WEB_UI_SERVICE): {
        "metadata annotations": InAction(
            f"with {_include('webUI.serversTransport')}",
            {"traefik.ingress.kubernetes.io/service.serverstransport": Inline(". | quote")},
        ),
        "spec ports 0 port": Inline(_include("webUI.port")),
    },
    ("Ingress", WEB_UI_SERVICE): {
        "metadata annotations": Block(f"{_include('webUI.ingressAnnotations')} | fromYaml"),
        "spec ingressClassName": InAction("with .Values.webUI.ingress.className", Inline(". | quote")),
        "spec tls 0 hosts 0": Inline("quote .Values.webUI.ingress.host"),
        "spec tls 0 secretName": InAction("with .Values.webUI.ingress.tlsSecretName", Inline(". | quote")),
        "spec rules 0 host": Inline("quote .Values.webUI.ingress.host"),
    },
    ("HTTPRoute", WEB_UI_SERVICE): {
        "spec parentRefs": Block("default list .Values.webUI.httpRoute.parentRefs"),
        "spec hostnames 0": Inline("quote .Values.webUI.httpRoute.host"),
        "spec rules 0 backendRefs 0 port": Inline(_include("webUI.port")),
        "spec rules 0 filters": Block(".Values.webUI.httpRoute.filters"),
    },
    ("ServiceMonitor", MANAGER): {
        **_labels_with(".Values.serviceMonitor.additionalLabels"),
        "spec endpoints 0 interval": Inline(".Values.serviceMonitor.interval | quote"),
    },
    ("PrometheusRule", MANAGER): _labels_with(".Values.prometheusRule.additionalLabels"),
    ("ConfigMap", f"{MANAGER}-dashboard"): {
        "metadata namespace": Inline("default .Release.Namespace .Values.dashboard.namespace | quote"),
        "metadata annotations": Block(".Values.dashboard.annotations"),
    },
}
"""Maps `(kind, name)` to the template for each field path. Paths are space-separated, and one or more `+` appends."""

_CONDITIONS = {
    ("CustomResourceDefinition", "*"): ".Values.crds.enabled",
    ("Namespace", POOLS_NAMESPACE): ".Values.pools.createNamespace",
    ("NetworkPolicy", "*"): ".Values.networkPolicy.enabled",
    ("ServiceAccount", MANAGER): ".Values.serviceAccount.create",
    **{(kind, "*"): ".Values.rbac.create" for kind in _RBAC_KINDS},
    **{
        (kind, f"{HOME_ASSISTANT_ACCOUNT}-{role}"): condition
        for kind in _RBAC_KINDS
        for role, condition in _BRIDGE_ROLES.items()
    },
}
_INDEPENDENT_CONDITIONS = {
    "PodDisruptionBudget": "or .Values.podDisruptionBudget.enabled .Values.highAvailability.enabled",
    "PrometheusRule": ".Values.prometheusRule.enabled",
}
"""Kinds that can be enabled independently of the rest of their component."""
_TEXT_REPLACEMENTS = {
    "{{": '{{ "{{" }}',  # Escapes the templates of Prometheus and Grafana.
    f"{DEFAULT_NAMESPACE}:{MANAGER}-": f"{{{{ .Release.Namespace }}}}:{MANAGER}-",  # Not the operator's ServiceAccount.
    f"{DEFAULT_NAMESPACE}:{MANAGER}": "{{ .Release.Namespace }}:{{ " + _include("serviceAccountName") + " }}",
    DEFAULT_NAMESPACE: "{{ .Release.Namespace }}",
    POOLS_NAMESPACE: "{{ .Values.pools.namespace }}",
    f"/name'] == '{MANAGER}'": "/name'] == '{{ " + _include("name") + " }}'",
    f"{MANAGER}-notify": "{{ .Values.notifications.secretName }}",
    f"{MANAGER}-proxy": "{{ .Values.webUI.forwardAuth.secretName }}",
    "=Remote-User": "={{ .Values.webUI.forwardAuth.userHeader }}",
    "=Remote-Groups": "={{ .Values.webUI.forwardAuth.groupsHeader }}",
    "--notify-format=json": "--notify-format={{ .Values.notifications.format }}",
}
"""Substrings to replace in every string, in this order."""


def substitute_values(manifests: list[Manifest]) -> dict[str, Any]:
    """Convert the manifests to templates in place, and return the replaced content, keyed by value path."""
    # Helm stores the release in this namespace, so it must exist before the install.
    manifests[:] = [entry for entry in manifests if (entry.kind, entry.name) != ("Namespace", DEFAULT_NAMESPACE)]
    defaults: dict[str, Any] = {}
    for manifest in manifests:
        replacements = dict(_TEXT_REPLACEMENTS)
        if manifest.part == "extra-namespaces":
            replacements[POOLS_NAMESPACE] = "{{ $pools }}"
        _template_names(manifest)
        manifest.body["metadata"].setdefault("labels", {})["common"] = ExtraEntries(f"{_include('labels')} | fromYaml")
        original = manifest.body  # The defaults come from here, because they must not contain template syntax.
        manifest.body = _replace_text(original, replacements)
        if manifest.part == "wake-on-lan":
            # The privileged pools' namespace is kept after an uninstall, so the policies that protect it must be kept
            # too.
            _set_path(manifest.body, _RESOURCE_POLICY, "keep")
        if manifest.kind in _INDEPENDENT_CONDITIONS:
            manifest.actions = [f"if {_INDEPENDENT_CONDITIONS[manifest.kind]}"]
        for key in ((manifest.kind, "*"), (manifest.kind, manifest.name)):
            if key in _CONDITIONS:
                manifest.actions.append(f"if {_CONDITIONS[key]}")
            for path, value in SUBSTITUTIONS.get(key, {}).items():
                _set_path(manifest.body, path, value)
                previous = _set_path(original, path, value)
                if previous is not None and isinstance(value, Block | Inline):
                    value_path = value.pipeline.split()[0].removeprefix(".Values.")
                    defaults[value_path] = previous
        if (manifest.kind, manifest.name) == ("ClusterRole", AUTOSCALER):
            manifest.body["rules"] = [_conditional_on_version(rule) for rule in manifest.body["rules"]]
    return defaults


def _replace_text(value: Any, replacements: dict[str, str], key: str = "") -> Any:
    match value:
        case dict():
            return {name: _replace_text(entry, replacements, name) for name, entry in value.items()}
        case list():
            return [_replace_text(entry, replacements) for entry in value]
        case InAction(action, inner, otherwise):
            return InAction(action, _replace_text(inner, replacements), _replace_text(otherwise, replacements))
        case str() if (key, value) == ("app.kubernetes.io/name", MANAGER):
            return _include_quoted("name")
        case str():
            for old_text, replacement in replacements.items():
                value = value.replace(old_text, replacement)
    return value


def _template_names(manifest: Manifest) -> None:
    """Replace the operator's default name with the Helm helper that applies the user's override."""
    body = manifest.body
    name_fields = [(body["metadata"], "fullname"), (body.get("roleRef", {}), "fullname")]
    name_fields += [(subject, "serviceAccountName") for subject in body.get("subjects", ())]
    for parent, helper in name_fields:
        if parent.get("name") == MANAGER:
            parent["name"] = _include_quoted(helper)


def _set_path(parent: Any, path: str, value: Any) -> Any:
    """Set the value at a space-separated path, and return the previous value."""
    *steps, last = path.split()
    for step in steps:
        parent = parent[int(step)] if isinstance(parent, list) else parent.setdefault(step, {})
    if isinstance(parent, dict):
        previous = parent.get(last)
        parent[last] = value
    elif last.startswith("+"):
        previous = None
        parent.append(value)
    else:
        previous = parent[int(last)]
        parent[int(last)] = value
    return previous


def _conditional_on_version(rule: dict[str, Any]) -> Any:
    """Make an RBAC rule's resources conditional on the Cluster Autoscaler version that needs them."""

    def from_minor(minor: int, value: Any) -> InAction:
        return InAction(f"if ge ({_include('clusterAutoscaler.minor')} | int) {minor}", value)

    minors = {name: MIN_AUTOSCALER_MINOR_BY_RESOURCE.get(name, 0) for name in rule["resources"]}
    first = min(minors.values())
    rule = rule | {"resources": [from_minor(minor, name) if minor > first else name for name, minor in minors.items()]}
    return from_minor(first, rule) if first else rule
