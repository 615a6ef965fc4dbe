"""The record of a machine's last ready Node, which is stored in a slot annotation and outlives the Node object.

Only user metadata is restored: labels, taints and annotations that nothing would set again on a new Node, or that
are safe to set early. The same filter applies when a record is written and when it is read. A forged record therefore
cannot request a reclaim or mark a control plane, even without the admission policy.

See docs/design/remembered-nodes.md.
"""

import re
import zlib
from dataclasses import dataclass, field, replace
from datetime import timedelta
from enum import StrEnum
from typing import TYPE_CHECKING, Final, NamedTuple, Self, override

import orjson

from homelab_api import names
from homelab_api.control_plane import is_marker
from homelab_api.core import Taint
from homelab_api.quantity import valid_quantities
from homelab_autoscaler.slot.record import Count, Record, Time

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from homelab_api.v2alpha1 import Node

MAX_RECORD_BYTES: Final = 32 * 1024
"""An eighth of the limit that Kubernetes sets for all annotations of an object."""
_MAX_LISTED_KEYS: Final = 5
_RESERVED_BYTES: Final = 2048
"""Room for the names of `_MAX_LISTED_KEYS` dropped keys, each of up to 317 characters."""
_MAX_RESOURCES: Final = 32
_MAX_DRIVERS: Final = 16
_MAX_FEATURE_BYTES: Final = 8 * 1024
"""The limit for each of `running_labels` and `missing`."""

FEATURE_WAIT: Final = timedelta(minutes=10)
"""How long a ready node may take to get its devices and labels. NVIDIA's GPU Operator needs three to five minutes."""
# The prefixes of the keys in `RememberedNode.missing`
RESOURCE: Final = "resource "
LABEL: Final = "label "
DRIVER: Final = "DRA driver "
UNSEEN_DRIVER: Final = f"{DRIVER}(any)"
"""Is missing until a machine has been ready for `FEATURE_WAIT` once, because one driver may start after another."""
UNLIMITED_DEVICES: Final = 10_000
"""The number of devices of a DRA driver that are not counted, for example because several claims can share one."""

_NAME: Final = "[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?"
_DNS_LABEL: Final = "[a-z0-9]([-a-z0-9]*[a-z0-9])?"
KEY_SYNTAX: Final = re.compile(rf"((?=[^/]{{1,253}}/){_DNS_LABEL}(\.{_DNS_LABEL})*/)?{_NAME}")
VALUE_SYNTAX: Final = re.compile(f"({_NAME})?")
_EFFECTS: Final = frozenset({"NoSchedule", "PreferNoSchedule", "NoExecute"})

# Keys that other components manage. Each entry is a whole key, or a domain that includes its subdomains.
_MANAGED: Final = (
    # The operator, including reclaim requests
    names.GROUP,
    names.OPERATOR_DOMAIN,
    "5spot.finos.org",
    # Network plugins
    "antrea.io",
    "cilium.io",
    "flannel.alpha.coreos.com",
    "ovn.kubernetes.io",
    "ovn.org",
    "projectcalico.org",
    # Autoscalers and other controllers of a node's lifecycle
    "cluster-autoscaler.kubernetes.io",
    "cluster.x-k8s.io",
    "karpenter.sh",
    "weave.works",  # kured
    # Agents that register the node
    "k3s.io",
    "rke2.io",
    "kubevirt.io/schedulable",
)
_LABELS_KNOWN_IN_ADVANCE: Final = (
    names.GROUP,
    names.OPERATOR_DOMAIN,
    "5spot.finos.org",
    names.RESTRICTED_DOMAIN,  # These labels grant trust, so their Node is kept instead. See `is_restricted_label`.
    "beta.kubernetes.io",
    "kubernetes.io/arch",
    "kubernetes.io/hostname",
    "kubernetes.io/os",
)
_MANAGED_LABELS: Final = (
    *_MANAGED,
    *_LABELS_KNOWN_IN_ADVANCE,
    "node.kubernetes.io/instance-type",
    "node.kubernetes.io/windows-build",
)
_MANAGED_TAINTS: Final = (
    *_MANAGED,
    names.TAINT_DELETION_CANDIDATE,
    names.TAINT_TO_BE_DELETED,
    "cloudprovider.kubernetes.io",
    "node.kubernetes.io",
    "readiness.k8s.io",
)
_MANAGED_ANNOTATIONS: Final = (
    *_MANAGED,
    names.ANNOTATION_TALOS_CORDONED,
    "capacity.topolvm.io",
    "cattle.io",
    "cluster.talos.dev",
    "k8s.io",
    "kubernetes.io",
    "kubevirt.io/heartbeat",
    "machineconfiguration.openshift.io",
    "networking.talos.dev",
)
_NOT_MANAGED: Final = (
    # Users set these, although they are in one of the domains above.
    names.ANNOTATION_SCALE_DOWN_DISABLED,
    "flannel.alpha.coreos.com/public-ip-overwrite",
    "kubernetes.io/description",
    "projectcalico.org/RouteReflectorClusterID",
    # Node Feature Discovery lists its labels here. Without the list, it could not remove a restored label.
    "nfd.node.kubernetes.io",
)
_DISCOVERED_LABELS: Final = ("feature.node.kubernetes.io", "amd.com", "intel.com", "kubevirt.io", "nvidia.com")
_NFD_LABEL_LIST: Final = "nfd.node.kubernetes.io/feature-labels"


class StorageReason(StrEnum):
    """Why `nodeObjects: Auto` keeps a Node. The values are reasons of the `NodeKept` condition."""

    DRIVER = "StorageDriver"
    FINALIZER = "Finalizer"
    VOLUME = "PinnedVolume"
    UNKNOWN = "StorageUnknown"


class LocalStorage(NamedTuple):
    """A sign of node-local storage, with a clause that describes it."""

    reason: StorageReason
    detail: str


@dataclass(frozen=True)
class RememberedNode(Record):
    """The hardware IDs, metadata and resources of the machine's last ready node. Remove it to forget all of them."""

    annotation = f"{names.GROUP}/remembered-node"
    operator_only = True

    name: str = ""
    """The node's name."""
    uid: str = ""
    """The node's UID. If a key disappears from the node with this UID, the operator forgets the key."""
    system_uuid: str = ""
    """The ID of the mainboard. It reveals another machine that uses the node's name."""
    machine_id: str = ""
    """The ID of the operating system installation."""
    architecture: str = ""
    """The CPU architecture."""
    operating_system: str = ""
    """The operating system."""
    allocatable: dict[str, str] = field(default_factory=dict)
    """The node's allocatable resources."""
    labels: dict[str, str] = field(default_factory=dict)
    """The labels to restore on the next node."""
    taints: list[Taint] = field(default_factory=list)
    """The taints to restore."""
    annotations: dict[str, str] = field(default_factory=dict)
    """The annotations to restore."""
    spec_taint_checksums: list[int] = field(default_factory=list)
    """Checksums of the node's taints that come from the spec of the slot or its Group. They are not restored."""
    changing_annotations: list[str] = field(default_factory=list)
    """The annotations whose value has changed on this node. Their later changes are recorded less often."""
    dropped_key_count: int = 0
    """How many keys did not fit into the record."""
    dropped_keys: list[str] = field(default_factory=list)
    """The first few of those keys."""
    running_labels: dict[str, str] = field(default_factory=dict)
    """Further labels that the node has while it runs. They decide which pods fit, and are never restored."""
    device_drivers: list[str] | None = None
    """The DRA drivers that publish devices of the node. Absent if that is unknown."""
    device_counts: dict[str, Count] = field(default_factory=dict)
    """The most devices that each of those drivers has published. 10000 means that they are not counted."""
    missing: dict[str, Count] = field(default_factory=dict)
    """The resources, labels and drivers that the node lacks, each with the number of boots in a row without it."""
    boot: str = ""
    """The last boot in which the operator waited for any of them."""
    waiting_since: Time | None = None
    """The start of that wait. Absent once the boot has been counted."""
    arrived_at: Time | None = None
    """When one of them last appeared during a wait."""
    local_storage: LocalStorage | None = None
    """A sign of node-local storage, as a reason and a description. It keeps the Node while the machine is off."""

    @property
    def metadata_keys(self) -> list[str]:
        """The keys of all taints, labels and annotations."""
        return [*(taint.key for taint in self.taints), *self.labels, *self.annotations]

    @property
    def fit_labels(self) -> dict[str, str]:
        """The remembered labels of the running node."""
        return self.labels | self.running_labels

    @property
    def devices(self) -> dict[str, int]:
        """The number of devices of each remembered DRA driver."""
        return {name: self.device_counts.get(name, UNLIMITED_DEVICES) for name in self.device_drivers or ()}

    @property
    def features(self) -> set[str]:
        """Everything that the machine is remembered to have, as keys for `missing`."""
        kinds = ((RESOURCE, self.allocatable), (LABEL, self.fit_labels), (DRIVER, self.device_drivers or ()))
        return {prefix + name for prefix, entries in kinds for name in entries}

    def with_valid_features(self) -> Self:
        """Return a copy whose resources, drivers and running labels are valid and limited in size."""
        resources = [
            (name, amount)
            for name, amount in valid_quantities(self.allocatable).items()
            if KEY_SYNTAX.fullmatch(name) and VALUE_SYNTAX.fullmatch(amount)
        ]
        resources.sort(key=lambda entry: ("/" in entry[0], entry[0]))  # The limit must not drop CPU or memory.
        labels = {
            key: value
            for key, value in self.running_labels.items()
            if _is_user_entry(key, value, _LABELS_KNOWN_IN_ADVANCE) and VALUE_SYNTAX.fullmatch(value)
        }
        drivers = self.device_drivers and [name for name in self.device_drivers if re.fullmatch(_NAME, name)]
        drivers = drivers and drivers[:_MAX_DRIVERS]
        return replace(
            self,
            allocatable=dict(resources[:_MAX_RESOURCES]),
            running_labels=_limit_features(labels),
            device_drivers=drivers,
            device_counts={name: count for name, count in self.device_counts.items() if name in (drivers or ())},
            missing=_limit_features(self.missing),
        )

    @override
    def sanitized(self) -> Self:
        """Return a copy without the entries that are invalid or that another component manages."""
        taints = {
            (taint.key, taint.effect): Taint(key=taint.key, effect=taint.effect, value=taint.value or None)
            for taint in self.taints
            if _is_user_entry(taint.key, taint.value or "", _MANAGED_TAINTS)
            and VALUE_SYNTAX.fullmatch(taint.value or "")
            and taint.effect in _EFFECTS
        }
        return replace(
            self.with_valid_features(),
            architecture=self.architecture if VALUE_SYNTAX.fullmatch(self.architecture) else "",
            operating_system=self.operating_system if VALUE_SYNTAX.fullmatch(self.operating_system) else "",
            labels={
                key: value
                for key, value in self.labels.items()
                if _is_user_entry(key, value, _MANAGED_LABELS) and VALUE_SYNTAX.fullmatch(value)
            },
            taints=[taints[identity] for identity in sorted(taints)],
            annotations={
                key: value
                for key, value in self.annotations.items()
                if _is_user_entry(key, value, _MANAGED_ANNOTATIONS)
            },
        )

    def bounded(self) -> Self:
        """Return a copy that fits into `MAX_RECORD_BYTES`, and that counts the keys that it had to drop.

        Taints get room first, because they keep pods away, and then labels and annotations. Within each kind, shorter
        entries come first, so that one huge annotation does not displace the others.
        """
        if len(self.serialize().encode()) <= MAX_RECORD_BYTES:
            return self
        empty = replace(self, taints=[], labels={}, annotations={}, changing_annotations=[])
        room = MAX_RECORD_BYTES - _RESERVED_BYTES - len(empty.serialize().encode())
        dropped: list[str] = []

        def fits(key: str, size: int) -> bool:
            nonlocal room
            if size > room:
                dropped.append(key)
                return False
            room -= size
            return True

        def fitting(entries: Mapping[str, str], listed_again: Iterable[str] = ()) -> dict[str, str]:
            sizes = {key: len(orjson.dumps({key: value})) for key, value in entries.items()}
            sizes |= {key: sizes[key] + len(orjson.dumps([key])) for key in listed_again}
            return {
                key: entries[key] for key in sorted(sizes, key=lambda key: (sizes[key], key)) if fits(key, sizes[key])
            }

        taints = [taint for taint in self.taints if fits(taint.key, len(orjson.dumps([taint.to_json()])))]
        labels, annotations = fitting(self.labels), fitting(self.annotations, self.changing_annotations)
        return replace(
            self,
            taints=taints,
            labels=labels,
            annotations=annotations,
            changing_annotations=[key for key in self.changing_annotations if key in annotations],
            dropped_key_count=len(dropped),
            dropped_keys=dropped[:_MAX_LISTED_KEYS],
        )


def is_remembered(slot: Node, node_name: str) -> bool:
    """Return whether the slot has a record of a Node with this name. A protected Node is never recorded."""
    record = RememberedNode.read(slot)
    return record is not None and record.name == node_name


def is_restricted_label(key: str) -> bool:
    """Return whether an administrator set this label to express trust in a node. The operator never restores it."""
    return _is_listed(key, [names.RESTRICTED_DOMAIN]) and key not in {names.LABEL_NAMESPACE, names.LABEL_WORKER}


def is_discovered_label(key: str, record: RememberedNode) -> bool:
    """Return whether an agent such as Node Feature Discovery sets this label of the recorded node."""
    return _is_listed(key, _DISCOVERED_LABELS) or key in record.annotations.get(_NFD_LABEL_LIST, "").split(",")


def is_in_kubernetes_domain(key: str) -> bool:
    """Return whether the key is in a domain in which NodeRestriction limits what a kubelet can set."""
    return _is_listed(key, ["kubernetes.io", "k8s.io"])


def taint_checksum(taint: Taint) -> int:
    """Return a short, fixed-size stand-in for a taint's key and effect."""
    return zlib.crc32(f"{taint.key}:{taint.effect}".encode())


def describe_keys(keys: list[str], count: int) -> str:
    """List the first few of `count` keys for a message."""
    listed = keys[:_MAX_LISTED_KEYS]
    return ", ".join(listed) + (f" and {count - len(listed)} more" if count > len(listed) else "")


def _limit_features[V](entries: Mapping[str, V]) -> dict[str, V]:
    """Keep the entries that fit. Labels are dropped first, beginning with the hundreds that describe the CPU."""
    room, kept = _MAX_FEATURE_BYTES, {}
    for key in sorted(entries, key=lambda key: (key.startswith(LABEL), "cpu" in key, key)):
        room -= len(orjson.dumps({key: entries[key]}))
        if room >= 0:
            kept[key] = entries[key]
    return kept


def _is_user_entry(key: str, value: str, managed: Iterable[str]) -> bool:
    if not KEY_SYNTAX.fullmatch(key) or is_marker(key, value):
        return False
    return _is_listed(key, _NOT_MANAGED) or not _is_listed(key, managed)


def _is_listed(key: str, entries: Iterable[str]) -> bool:
    domain = "." + key.rpartition("/")[0]
    return any(key == entry or domain.endswith(f".{entry}") for entry in entries)
