"""Where values go in the objects of config/. What stood there is a value's default."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from chart.template import Block, Inline, More, Within
from homelab_api.names import DEFAULT_NAMESPACE, LABEL_MANAGER
from homelab_autoscaler.install.autoscaler import AUTOSCALER, SINCE_MINOR
from homelab_autoscaler.install.roles import AGENT, MANAGER, POOLS_NAMESPACE

if TYPE_CHECKING:
    from chart.sources import Manifest


def _named(helper: str) -> str:
    return f'include "homelab-autoscaler.{helper}" .'


def _quoted(helper: str) -> Inline:
    return Inline(f"{_named(helper)} | quote")


_POD = "spec template spec"
_CONTAINER = f"{_POD} containers 0"
_KEEP = "metadata annotations helm.sh/resource-policy"
_NAME_LABEL = '"app.kubernetes.io/name":"%s"'


def _labels_with(value: str) -> dict[str, More]:
    """In the place of the common labels, since a key that is in both must not be written twice."""
    return {"metadata labels common": More(f"merge (dict) ({value} | default dict) ({_named('labels')} | fromYaml)")}


def _workload(prefix: str, image: str = "image") -> dict[str, Any]:
    labels = f"merge (dict) (.Values.{prefix}podLabels | default dict) (.Values.commonLabels | default dict)"
    return {
        "spec template metadata labels +": More(labels),
        "spec template metadata annotations": Block(f".Values.{prefix}podAnnotations"),
        f"{_POD} imagePullSecrets": Block(".Values.imagePullSecrets"),
        **{f"{_POD} {key}": Block(f".Values.{prefix}{key}") for key in ("nodeSelector", "tolerations", "affinity")},
        f"{_POD} priorityClassName": Inline(f".Values.{prefix}priorityClassName | quote"),
        f"{_CONTAINER} image": _quoted(image),
        f"{_CONTAINER} imagePullPolicy": Within(f"with .Values.{image}.pullPolicy", Inline(".")),
        f"{_CONTAINER} args +": More(f".Values.{prefix}extraArgs"),
        f"{_CONTAINER} resources": Block(f".Values.{prefix}resources"),
    }


PLACES: dict[tuple[str, str], dict[str, Any]] = {
    ("Deployment", MANAGER): {
        **_workload(""),
        f"spec template metadata labels {LABEL_MANAGER}": Within("if .Values.nameOverride", "true"),
        # The default keeps replicas apart by their name.
        f"{_POD} affinity": Block(
            f".Values.affinity | default dict | toJson | replace `{_NAME_LABEL % MANAGER}` "
            f"(printf `{_NAME_LABEL}` ({_named('name')})) | fromJson"
        ),
        "spec replicas": Inline(_named("replicas")),
        f"{_POD} serviceAccountName": _quoted("serviceAccountName"),
        f"{_POD} securityContext": Block(".Values.podSecurityContext"),
        f"{_POD} topologySpreadConstraints": Block(".Values.topologySpreadConstraints"),
        f"{_POD} volumes +": More(".Values.extraVolumes"),
        f"{_CONTAINER} securityContext": Block(".Values.securityContext"),
        f"{_CONTAINER} env +": More(".Values.extraEnv"),
        f"{_CONTAINER} volumeMounts +": More(".Values.extraVolumeMounts"),
    },
    ("DaemonSet", AGENT): _workload("agent."),
    ("Deployment", AUTOSCALER): {
        f"{_CONTAINER} args -1": Within("range .Values.clusterAutoscaler.startupTaints", "--startup-taint={{ . }}"),
        **_workload("clusterAutoscaler.", "clusterAutoscaler.image"),
    },
    ("ServiceAccount", MANAGER): {
        "metadata name": _quoted("serviceAccountName"),
        "metadata annotations": Block(".Values.serviceAccount.annotations"),
    },
    # Power drivers run in the manager's image.
    ("ServiceAccount", f"{MANAGER}-job"): {"imagePullSecrets": Block(".Values.imagePullSecrets")},
    ("CustomResourceDefinition", "*"): {_KEEP: Within("if .Values.crds.keep", "keep")},
    ("Namespace", POOLS_NAMESPACE): {_KEEP: "keep"},
    ("ValidatingAdmissionPolicyBinding", f"{MANAGER}-wake-image"): {"spec paramRef name": _quoted("fullname")},
    # The manager and the doctor look for it by this name.
    ("ValidatingWebhookConfiguration", MANAGER): {"metadata name": MANAGER},
    ("NetworkPolicy", f"{MANAGER}-jobs"): {"spec egress -1 to": Block(".Values.networkPolicy.jobsReach")},
    ("NetworkPolicy", f"{MANAGER}-metrics"): {"spec ingress 0 from": Block(".Values.networkPolicy.metricsFrom")},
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
"""Kind and name to paths, with blanks between their steps, and what goes there. `+` adds to a list or map."""

_ONLY_IF = {
    ("CustomResourceDefinition", "*"): ".Values.crds.enabled",
    ("Namespace", POOLS_NAMESPACE): ".Values.pools.createNamespace",
    ("NetworkPolicy", "*"): ".Values.networkPolicy.enabled",
    ("ServiceAccount", MANAGER): ".Values.serviceAccount.create",
    **{(kind, "*"): ".Values.rbac.create" for kind in ("Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding")},
}
_OWN_SWITCH = {
    "PodDisruptionBudget": "or .Values.podDisruptionBudget.enabled .Values.highAvailability.enabled",
    "PrometheusRule": ".Values.prometheusRule.enabled",
}
"""Kinds that can be had without the rest of their component."""
_WORDS = {
    "{{": '{{ "{{" }}',  # of Prometheus and Grafana
    f"{DEFAULT_NAMESPACE}:{MANAGER}": "{{ .Release.Namespace }}:{{ " + _named("serviceAccountName") + " }}",
    DEFAULT_NAMESPACE: "{{ .Release.Namespace }}",
    POOLS_NAMESPACE: "{{ .Values.pools.namespace }}",
    f"{MANAGER}-notify": "{{ .Values.notify.secretName }}",
    "--notify-format=json": "--notify-format={{ .Values.notify.format }}",
}
"""What is replaced in every text, in this order."""


def place_values(manifests: list[Manifest]) -> dict[str, Any]:
    """Make templates of the manifests, in place; gives what stood where a value went, by the value's path."""
    # Helm keeps the release in it, so it has to be there before.
    manifests[:] = [entry for entry in manifests if (entry.kind, entry.name) != ("Namespace", DEFAULT_NAMESPACE)]
    defaults: dict[str, Any] = {}
    for manifest in manifests:
        words = _WORDS | ({POOLS_NAMESPACE: "{{ $pools }}"} if manifest.part == "further-pools" else {})
        _rename(manifest)
        manifest.body["metadata"].setdefault("labels", {})["common"] = More(f"{_named('labels')} | fromYaml")
        original, manifest.body = manifest.body, _worded(manifest.body, words)
        if manifest.part == "wake-on-lan":
            # The pools' namespace outlives the release, privileged: so do the policies that guard it.
            _put(manifest.body, _KEEP, "keep")
        if manifest.kind in _OWN_SWITCH:
            manifest.within = [f"if {_OWN_SWITCH[manifest.kind]}"]
        for key in ((manifest.kind, "*"), (manifest.kind, manifest.name)):
            if key in _ONLY_IF:
                manifest.within.append(f"if {_ONLY_IF[key]}")
            for path, value in PLACES.get(key, {}).items():
                _put(manifest.body, path, value)
                before = _put(original, path, value)
                if before is not None and isinstance(value, Block | Inline):
                    defaults[value.pipeline.split()[0].removeprefix(".Values.")] = before
        if (manifest.kind, manifest.name) == ("ClusterRole", AUTOSCALER):
            manifest.body["rules"] = [_by_release(rule) for rule in manifest.body["rules"]]
    return defaults


def _worded(value: Any, words: dict[str, str], key: str = "") -> Any:
    match value:
        case dict():
            return {name: _worded(entry, words, name) for name, entry in value.items()}
        case list():
            return [_worded(entry, words) for entry in value]
        case Within(action, inner, otherwise):
            return Within(action, _worded(inner, words), _worded(otherwise, words))
        case str() if (key, value) == ("app.kubernetes.io/name", MANAGER):
            return _quoted("name")
        case str():
            for word, replacement in words.items():
                value = value.replace(word, replacement)
    return value


def _rename(manifest: Manifest) -> None:
    body = manifest.body
    named = [(body["metadata"], "fullname"), (body.get("roleRef", {}), "fullname")]
    for holder, helper in (*named, *((subject, "serviceAccountName") for subject in body.get("subjects", ()))):
        if holder.get("name") == MANAGER:
            holder["name"] = _quoted(helper)


def _put(holder: Any, path: str, value: Any) -> Any:
    """Gives what was there."""
    *steps, last = path.split()
    for step in steps:
        holder = holder[int(step)] if isinstance(holder, list) else holder.setdefault(step, {})
    if isinstance(holder, dict):
        before, holder[last] = holder.get(last), value
    elif last == "+":
        before = None
        holder.append(value)
    else:
        before, holder[int(last)] = holder[int(last)], value
    return before


def _by_release(rule: dict[str, Any]) -> Any:
    """The rule without what the chosen release of Cluster Autoscaler does not read."""

    def since(minor: int, value: Any) -> Within:
        return Within(f"if ge ({_named('clusterAutoscaler.minor')} | int) {minor}", value)

    minors = {name: SINCE_MINOR.get(name, 0) for name in rule["resources"]}
    first = min(minors.values())
    rule = rule | {"resources": [since(minor, name) if minor > first else name for name, minor in minors.items()]}
    return since(first, rule) if first else rule
