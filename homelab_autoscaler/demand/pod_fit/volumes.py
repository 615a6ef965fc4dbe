"""Restricts a pod to the nodes on which its PersistentVolumeClaims can be used. See docs/design/pod-fit.md."""

from collections import defaultdict
from functools import cached_property
from typing import TYPE_CHECKING, Final

from homelab_api.meta import abbreviate
from homelab_api.quantity import parse_quantity, valid_quantities
from homelab_autoscaler.demand.pod_fit.needs import Needs
from homelab_autoscaler.demand.pod_fit.rejection import NodeRule, Rejection, RejectionCause
from homelab_autoscaler.demand.pod_fit.shares import servers_in, servers_of_volume
from homelab_autoscaler.slot.selectors import EVERY_NODE, NODE_NAME, Requirement, Term, node_terms

if TYPE_CHECKING:
    from collections.abc import Container, Iterable, Mapping
    from decimal import Decimal

    from homelab_api.core import PersistentVolume, PersistentVolumeClaim, StorageClass
    from homelab_autoscaler.demand.pod_fit.pods import PodSummary

_BIND_COMPLETED: Final = "pv.kubernetes.io/bind-completed"
_SELECTED_NODE: Final = "volume.kubernetes.io/selected-node"
_LEGACY_CLASS: Final = "volume.beta.kubernetes.io/storage-class"
_NO_PROVISIONER: Final = "kubernetes.io/no-provisioner"
_UNBOUND: Final = "an unbound PersistentVolumeClaim"
_ZONE_LABELS: Final = {  # Each label of a volume, and the label that a node may have instead.
    f"{domain}/{name}": f"topology.kubernetes.io/{name}"
    for domain in ("topology.kubernetes.io", "failure-domain.beta.kubernetes.io")
    for name in ("zone", "region")
}


class Storage:
    """The storage objects of a cluster at one time."""

    def __init__(
        self,
        claims: Iterable[PersistentVolumeClaim] = (),
        volumes: Iterable[PersistentVolume] = (),
        classes: Iterable[StorageClass] = (),
    ) -> None:
        self._claims = {(claim.namespace, claim.name): claim for claim in claims}
        self._volumes = {volume.name: volume for volume in volumes}
        self._classes = {entry.name: entry for entry in classes}
        # By the namespace and name of the claim that they are reserved for, or None.
        self._reserved: dict[tuple[str, str] | None, list[PersistentVolume]] = defaultdict(list)
        for _, volume in sorted(self._volumes.items()):
            reference = volume.spec.claim_ref
            self._reserved[(reference.namespace, reference.name) if reference else None].append(volume)

    def needs_of(self, pod: PodSummary, without: Container[str] = ()) -> Needs:
        """Return the needs of a pod, including those of its volumes, except for the claims named in `without`."""
        needs = pod.needs
        for name in dict.fromkeys(name for name in pod.state.pvc_names if name not in without):
            added = self._claim_needs(pod.namespace, name)
            if added.problem:
                return needs._replace(problem=f'PersistentVolumeClaim "{abbreviate(name)}" {added.problem}')
            needs = needs._replace(rules=needs.rules + added.rules, unmodelled=needs.unmodelled or added.unmodelled)
        return needs

    def servers_of(self, pod: PodSummary) -> set[str]:
        """Return the hosts of the pod's network volumes, including volumes that do not exist yet."""
        return set(pod.state.servers).union(*map(self._servers_of_claim, self._claims_of(pod)))

    def provisioning_claims(self, pod: PodSummary) -> dict[str, Iterable[str]]:
        """Return the pod's claims for which a driver is trying to create a volume, by name, with any known servers."""
        return {
            claim.name: self._servers_of_claim(claim)
            for claim in self._claims_of(pod)
            if not (claim.spec.volume_name or claim.deleting)
            if (storage_class := self._classes.get(_class_name(claim))) and storage_class.provisioner != _NO_PROVISIONER
            if storage_class.volume_binding_mode == "Immediate" or _SELECTED_NODE in claim.metadata.annotations
        }

    def _claims_of(self, pod: PodSummary) -> Iterable[PersistentVolumeClaim]:
        return filter(None, (self._claims.get((pod.namespace, name)) for name in pod.state.pvc_names))

    def _servers_of_claim(self, claim: PersistentVolumeClaim) -> Iterable[str]:
        if volume := self._volumes.get(claim.spec.volume_name):
            return servers_of_volume(volume.spec)
        if (entry := self._classes.get(_class_name(claim))) is None:
            return ()
        # Some drivers have the server in their own configuration, so only the class's other volumes show it.
        return servers_in(entry.parameters.values()) or self._used_servers[entry.name, entry.provisioner]

    @cached_property
    def _used_servers(self) -> dict[tuple[str, str], set[str]]:
        """The servers of the existing CSI volumes, by StorageClass and driver."""
        servers = defaultdict[tuple[str, str], set[str]](set)
        for volume in self._volumes.values():
            if volume.spec.csi:
                servers[_class_name(volume), volume.spec.csi.driver].update(servers_of_volume(volume.spec))
        return servers

    def _claim_needs(self, namespace: str, name: str) -> Needs:
        claim = self._claims.get((namespace, name))
        if claim is None or claim.deleting:
            return Needs(problem="is being deleted" if claim else "does not exist")
        if claim.status.phase == "Lost" or claim.unreadable_reason:
            return Needs(problem="has lost its volume or is unreadable")
        if claim.spec.volume_name:
            return self._volume_needs(claim)
        storage_class = self._classes.get(_class_name(claim))
        if storage_class is None or storage_class.volume_binding_mode != "WaitForFirstConsumer":
            return Needs(problem="is not bound, and it has no StorageClass that waits for the pod's node")
        rules = [_volume_rule(f'has no volume for PersistentVolumeClaim "{name}"', self._offers(claim, storage_class))]
        if node := claim.metadata.annotations.get(_SELECTED_NODE):
            reason = f'is not the node that was selected for PersistentVolumeClaim "{name}"'
            rules.append(_volume_rule(reason, ((Requirement(NODE_NAME, "In", (node,)),),)))
        return Needs(rules=tuple(rule for rule in rules if () not in rule.terms), unmodelled=_UNBOUND)

    def _volume_needs(self, claim: PersistentVolumeClaim) -> Needs:
        """Return the needs of a claim that names its volume. If it is not bound yet, it will be in a moment."""
        volume = self._volumes.get(claim.spec.volume_name)
        if volume is None or volume.unreadable_reason:
            return Needs(problem="names a PersistentVolume that is missing or unreadable")
        owner = volume.spec.claim_ref
        is_bound = _BIND_COMPLETED in claim.metadata.annotations or claim.status.phase == "Bound"
        if not is_bound and owner is not None and (owner.namespace, owner.name) != (claim.namespace, claim.name):
            return Needs(problem="names a PersistentVolume that belongs to another claim")
        constraints = {
            _UNBOUND: not is_bound,
            "a ReadWriteOncePod volume": "ReadWriteOncePod" in claim.spec.access_modes,
            "a hostPath PersistentVolume": volume.spec.host_path is not None,
        }
        reason = f'cannot use the volume of PersistentVolumeClaim "{claim.name}"'
        all_terms = (_affinity_terms(volume), *_zone_terms(volume))
        return Needs(
            rules=tuple(_volume_rule(reason, terms) for terms in all_terms if terms != EVERY_NODE),
            unmodelled=next((name for name, is_used in constraints.items() if is_used), ""),
        )

    def _offers(self, claim: PersistentVolumeClaim, storage_class: StorageClass) -> tuple[Term, ...]:
        """Return the nodes on which an unbound claim may get an existing volume or a new one."""
        terms: list[Term] = []
        if storage_class.provisioner != _NO_PROVISIONER:
            if not storage_class.allowed_topologies:
                return EVERY_NODE
            terms = [
                tuple(Requirement(entry.key, "In", tuple(entry.values)) for entry in term.match_label_expressions)
                for term in storage_class.allowed_topologies
            ]
        size = _size(claim.spec.resources.requests)
        for volume in (*self._reserved[claim.namespace, claim.name], *self._reserved[None]):
            if _class_name(volume) == storage_class.name and _size(volume.spec.capacity) >= size:
                terms += _affinity_terms(volume)
        return tuple(dict.fromkeys(terms))


def _volume_rule(reason: str, terms: tuple[Term, ...]) -> NodeRule:
    return NodeRule(Rejection(RejectionCause.VOLUME, reason), terms)


def _class_name(obj: PersistentVolume | PersistentVolumeClaim) -> str:
    return obj.metadata.annotations.get(_LEGACY_CLASS, obj.spec.storage_class_name or "")


def _size(resources: Mapping[str, str]) -> Decimal:
    return parse_quantity(valid_quantities(resources).get("storage", "0"))


def _affinity_terms(volume: PersistentVolume) -> tuple[Term, ...]:
    return node_terms(volume.node_terms) if volume.node_terms else EVERY_NODE


def _zone_terms(volume: PersistentVolume) -> Iterable[tuple[Term, ...]]:
    """Yield the allowed nodes for each zone or region label of a volume. Nodes without any such label are allowed."""
    no_zone = tuple(Requirement(key, "DoesNotExist") for key in _ZONE_LABELS)
    for key, alternative in _ZONE_LABELS.items():
        zones = tuple(volume.metadata.labels.get(key, "").split("__"))
        if all(zones):
            by_alternative = (Requirement(key, "DoesNotExist"), Requirement(alternative, "In", zones))
            yield no_zone, (Requirement(key, "In", zones),), by_alternative
