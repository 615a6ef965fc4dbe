"""Converts v1alpha1 Group and Node manifests to v2alpha1, with notes for the user.

In v1alpha1, a slot's `spec.powerState` requested power. In v2alpha1 only a NodeClaim does, so the desired power state
cannot be converted. The notes list dropped fields, and differences that affect the user's power scripts.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.v2alpha1 import Group, Node
from homelab_api.v2alpha1.group import GroupSpec
from homelab_api.v2alpha1.node import Pricing, SlotSpec
from homelab_api.v2alpha1.pod import MinimalPodSpec, Volume

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from homelab_api.meta import JsonObject, KubeModel

OLD_VERSION: Final = f"{names.GROUP}/v1alpha1"
_OLD_GROUP_LABEL: Final = "group"
_SERVER_SET_METADATA: Final = frozenset(
    {"creationTimestamp", "generation", "managedFields", "resourceVersion", "selfLink", "uid"}
)
_LAST_APPLIED: Final = "kubectl.kubernetes.io/last-applied-configuration"
_POWER_ON_VALUES: Final = ("on", "true", True)  # YAML parses an unquoted `on` as true.
_SCALING_FIELDS: Final = (
    "scaleDownUtilizationThreshold",
    "scaleDownGpuUtilizationThreshold",
    "scaleDownUnneededTime",
    "scaleDownUnreadyTime",
    "maxNodeProvisionTime",
    "zeroOrMaxNodeScaling",
    "ignoreDaemonSetsUtilization",
)


@dataclass(frozen=True, slots=True)
class MigrationResult:
    """An object converted to v2alpha1.

    Attributes:
        body: The manifest to apply.
        notes: One sentence for each field that was dropped or added, or that needs review.
    """

    body: JsonObject
    notes: tuple[str, ...]


def migrate_object(old: JsonObject, namespace: str = "") -> MigrationResult:
    """Convert a v1alpha1 Group or Node to v2alpha1. Validating the values is left to the API server.

    Args:
        old: The v1alpha1 object.
        namespace: The new namespace, or "" to keep the current one.

    Raises:
        ValueError: The object has another kind or version, has no name, or has a field that should be a mapping and is
            not.
    """
    kind = old.get("kind")
    if old.get("apiVersion") != OLD_VERSION or kind not in {"Group", "Node"}:
        raise ValueError(f"{old.get('apiVersion')} {kind} is not a Group or Node of {OLD_VERSION}")
    notes: list[str] = []
    metadata = _migrate_metadata(_get_mapping(old, "metadata"), notes)
    notes.append(_set_namespace(metadata, namespace))
    spec = _get_mapping(old, "spec")
    if kind == "Node":
        api_version = Node.resource.api_version
        new_spec = _migrate_slot_spec(spec, metadata, notes)
    else:
        api_version = Group.resource.api_version
        new_spec = _migrate_group_spec(spec, metadata, notes)
    if old.get("status"):
        notes.append("status was removed, because the operator writes a new one")
    body = {"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": new_spec}
    return MigrationResult(body, tuple(notes))


def _migrate_metadata(old: JsonObject, notes: list[str]) -> JsonObject:
    if not isinstance(old.get("name"), str) or not old["name"]:
        raise ValueError("metadata.name is missing")
    metadata = {key: value for key, value in old.items() if key not in _SERVER_SET_METADATA}
    for key in ("finalizers", "ownerReferences"):
        removed = metadata.pop(key, None)
        if removed:
            notes.append(
                f"metadata.{key} was removed, because the new operator does not clean up the entries of v1alpha1"
            )
    for key in ("annotations", "labels"):
        if key in metadata:
            metadata[key] = dict(_get_mapping(metadata, key))  # A copy, so that later edits do not change `old`.
    metadata.get("annotations", {}).pop(_LAST_APPLIED, None)
    if not metadata.get("annotations"):
        metadata.pop("annotations", None)
    return metadata


def _set_namespace(metadata: JsonObject, namespace: str) -> str:
    """Set the namespace if one is given, and return a note about it.

    There is always a note, because an object in a namespace that the operator does not watch is silently ignored.
    """
    old_namespace = metadata.get("namespace")
    if namespace:
        metadata["namespace"] = namespace
        note = f'metadata.namespace is "{namespace}"'
        if old_namespace not in {None, namespace}:
            note += f' instead of "{old_namespace}", so copy the Secrets and ConfigMaps that the object uses'
        return note
    if old_namespace:
        return (
            f'metadata.namespace "{old_namespace}" was kept. If it differs from the Helm value pools.namespace, the '
            "operator ignores the object. Use `migrate --namespace` to change it"
        )
    return (
        "no namespace is set. Apply the object in the namespace of the Helm value pools.namespace, or set it with "
        "`migrate --namespace`"
    )


def _migrate_slot_spec(old: JsonObject, metadata: JsonObject, notes: list[str]) -> JsonObject:
    """Return the new spec. Also renames the pool label in `metadata`."""
    power_fields = ("powerState", "desiredPowerState")
    notes.extend(_power_state_note(field, old[field], metadata["name"]) for field in power_fields if field in old)
    labels = metadata.setdefault("labels", {})
    group = labels.pop(_OLD_GROUP_LABEL, None)
    if group is not None:
        labels.setdefault(names.LABEL_GROUP, group)
        if labels[names.LABEL_GROUP] == group:
            notes.append(f'label "{_OLD_GROUP_LABEL}" is now "{names.LABEL_GROUP}"')
        else:
            notes.append(f'label "{_OLD_GROUP_LABEL}: {group}" was removed in favor of "{names.LABEL_GROUP}"')
    if names.LABEL_GROUP not in labels:
        notes.append(f'the slot is in no pool. Set the label "{names.LABEL_GROUP}" to the name of a Group')
    new = _keep_known_fields(old, SlotSpec, "spec", notes, ignore=power_fields)
    if "pricing" in new:
        new["pricing"] = _keep_known_fields(_get_mapping(new, "pricing"), Pricing, "spec.pricing", notes)
    for field in ("startupPodSpec", "shutdownPodSpec"):
        if field in new:
            new[field] = _migrate_pod_spec(_get_mapping(new, field), f"spec.{field}", notes)
    return new


def _power_state_note(field: str, value: object, name: str) -> str:
    if value in _POWER_ON_VALUES:
        return (
            f"spec.{field} was removed, although it requested the machine. To keep the machine on regardless of "
            f"Cluster Autoscaler, run `homelab-autoscaler claim {name}`"
        )
    return f"spec.{field} was removed. A machine is off unless a NodeClaim exists for it"


def _migrate_pod_spec(old: JsonObject, path: str, notes: list[str]) -> JsonObject:
    new = _keep_known_fields(old, MinimalPodSpec, path, notes)
    if "volumes" in new:
        volumes = []
        for index, volume in enumerate(new["volumes"]):
            volume_path = f"{path}.volumes[{index}]"
            volumes.append(_keep_known_fields(_require_mapping(volume, volume_path), Volume, volume_path, notes))
        new["volumes"] = volumes
    if "serviceAccount" in new:
        notes.append(
            f'{path}.serviceAccount "{new["serviceAccount"]}" was kept. To mount its token, add '
            f"--allowed-service-account={new['serviceAccount']} to the Helm value extraArgs"
        )
    notes.extend(f"{path}: {note}" for note in script_notes(new))
    return new


def _migrate_group_spec(old: JsonObject, metadata: JsonObject, notes: list[str]) -> JsonObject:
    name = metadata["name"]
    if old.get("name", name) != name:
        notes.append(f'spec.name "{old["name"]}" was removed. Use the pool name "{name}" in the labels of its slots')
    if old.get("nodeSelector"):
        notes.append(
            "spec.nodeSelector was removed, because each slot has a label that names its pool. Use spec.nodeLabels "
            "for labels to add to the nodes, and spec.template.labels for labels that the nodes already have"
        )
    new = _keep_known_fields(old, GroupSpec, "spec", notes, ignore=("name", "nodeSelector"))
    if any(field in new for field in _SCALING_FIELDS):
        notes.append(
            "scaling options were kept, but they can make Cluster Autoscaler 1.35 or later request an extra machine. "
            "Use flags in the Helm value clusterAutoscaler.extraArgs instead"
        )
    new["adoptRunningMachines"] = True
    notes.append("spec.adoptRunningMachines was set, so that running machines stay on")
    return new


def _keep_known_fields(
    old: JsonObject, model: type[KubeModel], path: str, notes: list[str], *, ignore: Iterable[str] = ()
) -> JsonObject:
    """Return the fields that `model` still has, and add a note for each unknown field.

    Unknown fields in `ignore` get no note, because the caller explains them. Empty strings and nulls are dropped,
    because v1alpha1 used them for unset fields.
    """
    known = {field.alias or name for name, field in model.model_fields.items()}
    notes.extend(
        f"{path}.{key} was removed: there is no such field" for key in old if key not in known and key not in ignore
    )
    return {key: value for key, value in old.items() if key in known and value not in (None, "")}


def _get_mapping(parent: JsonObject, key: str) -> JsonObject:
    return _require_mapping(parent.get(key) or {}, key)


def _require_mapping(value: object, path: str) -> JsonObject:
    if not isinstance(value, dict):
        raise ValueError(f"{path} is not a mapping")  # noqa: TRY004 - invalid input, not a programming error
    return value


_DEFAULT_TIMEOUT_SECONDS: Final = 300
"""How long a power script may run if its pod spec sets no `timeoutSeconds`."""
_USES_API_SERVER: Final = re.compile(r"\b(kubectl|helm|flux|argocd)\b|kubernetes\.default|serviceaccount/token")
_NEEDS_ROOT: Final = re.compile(
    r"\b(apt-get|apt|apk|dnf|yum|sudo|chown|mount|modprobe|ether-wake|etherwake|tcpdump|nsenter|chroot)\b|/dev/|/var/lib/"
)
_NEEDS_HOME: Final = re.compile(
    r"~/|\$\{?HOME\b|/root\b|\b(ssh|scp|sftp|ssh-keyscan|pip|npm|git|ansible(-playbook)?)\b"
)
_USES_PING: Final = re.compile(r"\bping\b")
_DRIVER_PATTERNS: Final = {
    "redfish": re.compile(r"redfish", re.IGNORECASE),
    "ipmi": re.compile(r"\bipmi(tool|power)?\b"),
    "amt": re.compile(r"\b(amttool|amtctrl)\b|:1699[23]\b"),
    "wakeOnLan": re.compile(r"\b(wakeonlan|ether-?wake|wol)\b"),
    "proxmox": re.compile(r"\bqm +(start|shutdown|stop)\b|api2/json"),
    "mqtt": re.compile(r"\bmosquitto_pub\b"),
    "snmp": re.compile(r"\bsnmpset\b"),
    "talos": re.compile(r"\btalosctl\b"),
    "plug": re.compile(r"/rpc/Switch\.Set|/relay/\d|/cm\?cmnd=|api/services/switch"),
    "ssh": re.compile(r"\bssh\b"),
}
"""For each built-in driver, a pattern for scripts that it could replace. The first match is suggested."""
_SLEEP_COMMAND: Final = re.compile(r"\bsleep +(\d{1,9})(m?)\b")
"""Matches `sleep 30` and `sleep 5m`. The groups are the number and the optional unit."""


def script_notes(pod: JsonObject) -> Iterator[str]:
    """Yield a note for each difference from v1alpha1 that affects the pod's script.

    This is a keyword search in the command, the arguments and the image name. Scripts inside the image are not
    inspected.

    Args:
        pod: A MinimalPodSpec, as parsed from YAML.
    """
    script = " ".join(str(word) for field in ("command", "args") for word in _as_list(pod.get(field)))
    script += " " + str(pod.get("image", ""))
    driver = next((name for name, pattern in _DRIVER_PATTERNS.items() if pattern.search(script)), None)
    if driver is not None:
        yield f"`power.{driver}` can probably replace this script. See docs/guides/power/index.md"
    yield "the script runs as user 65532 without capabilities, even if the image sets another user"
    match = _NEEDS_ROOT.search(script)
    if match:
        yield f'"{match.group().strip()}" needs root, but the pod is not root. Do this in the image build instead'
    if _USES_PING.search(script):
        yield '"ping" often needs a raw socket, which the pod cannot open. Check a TCP port instead'
    match = _NEEDS_HOME.search(script)
    if match:
        yield (
            f'"{match.group().strip()}" needs a home directory, but user 65532 has no writable one. Set the '
            "variable HOME to /tmp, and give ssh its files as options (-o UserKnownHostsFile=/tmp/known_hosts, -i PATH)"
        )
    if pod.get("timeoutSeconds") is None:
        sleep_seconds = _total_sleep_seconds(script)
        sleep_note = f", but sleeps for at least {sleep_seconds} s" if sleep_seconds >= _DEFAULT_TIMEOUT_SECONDS else ""
        yield (f"the script times out after {_DEFAULT_TIMEOUT_SECONDS} s{sleep_note}. Set timeoutSeconds to allow more")
    match = _USES_API_SERVER.search(script)
    if match and not pod.get("serviceAccount"):
        yield (
            f'"{match.group().strip()}" needs the API server, but the pod gets no token. Set serviceAccount, '
            "and add --allowed-service-account=NAME to the Helm value extraArgs"
        )
    elif match:
        yield (
            f'"{match.group().strip()}" authenticates as "{pod["serviceAccount"]}". The token is valid for the '
            "script's timeout"
        )


def _total_sleep_seconds(script: str) -> int:
    seconds_per_unit = {"": 1, "m": 60}
    return sum(int(number) * seconds_per_unit[unit] for number, unit in _SLEEP_COMMAND.findall(script))


def _as_list(value: object) -> list[object]:
    return value if isinstance(value, list) else []
