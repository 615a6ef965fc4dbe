"""Defaulting and validation of Pods (their `Strategy`), including the defaults shared with Pod templates."""

import copy
import re
from typing import TYPE_CHECKING

from kube_sandbox.apimachinery.status import Cause, forbidden_field, invalid_value
from kube_sandbox.apiserver.builtin.validation.container_resources import round_up_resources
from kube_sandbox.apiserver.builtin.validation.pod_spec import validate_pod_spec
from kube_sandbox.apiserver.registry.resources import Strategy

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

_FORBIDDEN_UPDATE_MESSAGE = (
    "pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,"
    "`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),"
    "`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)"
)
# Matches a valid image reference. An invalid one never counts as `:latest`, so it defaults to IfNotPresent.
_IMAGE = re.compile(r"([a-zA-Z0-9.-]+(:\d+)?/)?[a-z0-9]+([._-]+[a-z0-9]+)*(/[a-z0-9]+([._-]+[a-z0-9]+)*)*(:[\w.-]+)?")
# Taints that Pods tolerate for 300 seconds by default, as with the DefaultTolerationSeconds admission plugin.
_DEFAULT_TOLERATED_TAINTS = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")


def default_pod_spec(spec: JsonObject) -> None:
    """Set, in place, the defaults that apply to the spec of both Pods and Pod templates."""
    spec.setdefault("restartPolicy", "Always")
    spec.setdefault("terminationGracePeriodSeconds", 30)
    spec.setdefault("dnsPolicy", "ClusterFirst")
    spec.setdefault("securityContext", {})
    spec.setdefault("schedulerName", "default-scheduler")
    if spec.get("serviceAccountName"):
        spec.setdefault("serviceAccount", spec["serviceAccountName"])
    for container in [*(spec.get("containers") or []), *spec.get("initContainers", [])]:
        _default_container(container)
    for volume in spec.get("volumes", []):
        for kind in ("secret", "configMap", "projected", "downwardAPI"):
            if isinstance(volume.get(kind), dict):
                volume[kind].setdefault("defaultMode", 420)  # 0644 in octal.
        for source in (volume.get("projected") or {}).get("sources") or []:
            if isinstance(source.get("serviceAccountToken"), dict):
                source["serviceAccountToken"].setdefault("expirationSeconds", 3600)
        if len(volume) == 1:  # Only a name, and no volume source.
            volume["emptyDir"] = {}


def _default_container(container: JsonObject) -> None:
    container.setdefault("terminationMessagePath", "/dev/termination-log")
    container.setdefault("terminationMessagePolicy", "File")
    image = container.get("image", "")
    tag = image.rpartition("/")[2].partition(":")[2]
    is_latest = tag in {"", "latest"} and "@" not in image and _IMAGE.fullmatch(image)
    container.setdefault("imagePullPolicy", "Always" if is_latest else "IfNotPresent")
    round_up_resources(container.get("resources") or {})
    for port in container.get("ports", []):
        port.setdefault("protocol", "TCP")
    for variable in container.get("env", []):
        reference = (variable.get("valueFrom") or {}).get("fieldRef")
        if reference is not None:
            reference.setdefault("apiVersion", "v1")
    for probe in ("livenessProbe", "readinessProbe", "startupProbe"):
        if container.get(probe):
            for key, value in (
                ("timeoutSeconds", 1),
                ("periodSeconds", 10),
                ("successThreshold", 1),
                ("failureThreshold", 3),
            ):
                container[probe].setdefault(key, value)
            if isinstance(container[probe].get("httpGet"), dict):
                container[probe]["httpGet"].setdefault("path", "/")
                container[probe]["httpGet"].setdefault("scheme", "HTTP")


def _default_pod(body: JsonObject) -> None:
    spec = body.setdefault("spec", {})
    default_pod_spec(spec)
    spec.setdefault("enableServiceLinks", True)
    for container in [*(spec.get("containers") or []), *spec.get("initContainers", [])]:
        # Requests default to limits. This applies to Pods only, not to templates.
        resources = container.get("resources") or {}
        for name, quantity in (resources.get("limits") or {}).items():
            resources.setdefault("requests", {}).setdefault(name, quantity)


def _prepare_pod(body: JsonObject) -> None:
    """Set the fields that the default admission plugins and the Pod strategy add to a new Pod."""
    spec = body["spec"]
    _add_default_tolerations(spec)
    spec.setdefault("priority", 0)
    spec.setdefault("preemptionPolicy", "PreemptLowerPriority")
    body["status"] = {"phase": "Pending", "qosClass": qos_class(spec)}


def _add_default_tolerations(spec: JsonObject) -> None:
    tolerations = spec.setdefault("tolerations", [])
    for key in _DEFAULT_TOLERATED_TAINTS:
        if not any(_tolerates(item, key) for item in tolerations):
            tolerations.append({"key": key, "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300})


def _tolerates(toleration: JsonObject, key: str) -> bool:
    # A missing key or effect matches any.
    return toleration.get("key") in {None, key} and toleration.get("effect") in {None, "NoExecute"}


def qos_class(spec: JsonObject) -> str:
    """Return the QoS class of a Pod spec: BestEffort, Burstable or Guaranteed."""
    containers = (spec.get("containers") or []) + spec.get("initContainers", [])
    resources = [container.get("resources") or {} for container in containers]
    quantities = [{**item.get("requests", {}), **item.get("limits", {})} for item in resources]
    if not any(quantities):
        return "BestEffort"
    for item in resources:
        limits, requests = item.get("limits") or {}, item.get("requests") or {}
        if any(name not in limits or requests.get(name, limits[name]) != limits[name] for name in ("cpu", "memory")):
            return "Burstable"
    return "Guaranteed"


def _validate_pod(body: JsonObject) -> list[Cause]:
    return validate_pod_spec(body.get("spec") or {}, "spec")


def _validate_pod_update(body: JsonObject, old: JsonObject) -> list[Cause]:
    new_spec, old_spec = copy.deepcopy(body["spec"]), copy.deepcopy(old["spec"])
    problems = []
    if len(new_spec.get("containers") or []) != len(old_spec.get("containers") or []):
        # kube-apiserver also stops validating at this error.
        return [forbidden_field("spec.containers", "pod updates may not add or remove containers")]
    old_deadline, new_deadline = old_spec.get("activeDeadlineSeconds"), new_spec.get("activeDeadlineSeconds")
    if old_deadline is not None and (new_deadline is None or new_deadline > old_deadline):
        problems.append(
            invalid_value("spec.activeDeadlineSeconds", new_deadline, "must be less than or equal to previous value")
        )
    old_tolerations = old_spec.get("tolerations") or []
    new_tolerations = new_spec.get("tolerations") or []
    if any(item not in new_tolerations for item in old_tolerations):
        problems.append(
            forbidden_field("spec.tolerations", "existing toleration can not be modified except its tolerationSeconds")
        )
    # Remove the mutable fields. Everything else must be unchanged.
    for spec in (new_spec, old_spec):
        spec.pop("activeDeadlineSeconds", None)
        spec.pop("tolerations", None)
        for container in [*(spec.get("containers") or []), *spec.get("initContainers", [])]:
            container.pop("image", None)
    if new_spec != old_spec:
        problems.append(forbidden_field("spec", _FORBIDDEN_UPDATE_MESSAGE))
    return problems


def _prepare_pod_update(body: JsonObject, old: JsonObject) -> None:
    # Admission sets these fields on every write, so an update that omits them does not remove them.
    spec: JsonObject = body["spec"]
    _add_default_tolerations(spec)
    for field in ("priority", "preemptionPolicy"):
        if field in old["spec"]:
            spec.setdefault(field, old["spec"][field])
    # The QoS class is immutable.
    if "qosClass" in (old.get("status") or {}):
        body.setdefault("status", {})["qosClass"] = old["status"]["qosClass"]


POD = Strategy(
    tracks_generation=True,
    returns_deleted=True,
    default=_default_pod,
    prepare_create=_prepare_pod,
    prepare_update=_prepare_pod_update,
    validate=_validate_pod,
    validate_update=_validate_pod_update,
)
