"""The settings of wake on demand, which powers on a pool's machines for pending pods."""

from datetime import timedelta
from enum import StrEnum
from typing import Annotated, ClassVar, Final

from pydantic import Field

from homelab_api.meta import Duration, KubeModel, KubeObject
from homelab_api.schema import (
    POSITIVE_DURATION,
    Bounds,
    CelRule,
    DnsLabel,
    LabelKey,
    Labels,
    LabelValue,
    ListType,
    OneOf,
    max_duration,
)


class WakeFor(StrEnum):
    """Which pending pods wake a machine."""

    ALL = "All"
    """Every pod that fits. The pool is not offered to Cluster Autoscaler."""
    PINNED = "Pinned"
    """Only pods that are tied to one machine. Cluster Autoscaler scales the pool for the other pods."""


class LabelRequirement(KubeModel):
    """A condition on one label."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            "(self.operator in ['In', 'NotIn']) == (has(self.values) && self.values.size() > 0)",
            "values does not fit the operator: list values for In and NotIn, and none for Exists and DoesNotExist",
            field_path=".values",
        ),
    )

    key: LabelKey
    """The key of the label."""
    operator: Annotated[str, OneOf(("In", "NotIn", "Exists", "DoesNotExist"))]
    """How the label is compared with `values`."""
    values: Annotated[list[LabelValue], ListType("atomic"), Bounds(max_items=32)] = Field(default_factory=list)
    """The values for `In` and `NotIn`."""

    def accepts(self, labels: dict[str, str]) -> bool:
        """Return whether these labels meet the condition."""
        is_found = labels.get(self.key) in self.values if self.values else self.key in labels
        return is_found is (self.operator in {"In", "Exists"})


class PodLabelSelector(KubeModel):
    """Selects the pods that meet all conditions."""

    # The API server drops a misspelled field, which would leave a selector that matches everything.
    rules: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            "has(self.matchLabels) && self.matchLabels.size() > 0"
            " || has(self.matchExpressions) && self.matchExpressions.size() > 0",
            "an empty selector matches every pod: set matchLabels or matchExpressions, or remove labelSelector",
        ),
    )

    match_labels: Annotated[Labels, Bounds(max_properties=8)] = Field(default_factory=dict)
    """Labels that the pod must have."""
    match_expressions: Annotated[list[LabelRequirement], ListType("atomic"), Bounds(max_items=8)] = Field(
        default_factory=list
    )
    """Further conditions on the pod's labels."""


class PodSelector(KubeModel):
    """Selects pods by their namespace, their labels or both."""

    rules: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            "has(self.__namespace__) || has(self.labelSelector) && ("
            "has(self.labelSelector.matchLabels) && self.labelSelector.matchLabels.size() > 0"
            " || has(self.labelSelector.matchExpressions)"
            " && self.labelSelector.matchExpressions.exists(entry, entry.operator in ['In', 'Exists']))",
            "this entry could match every pod: set namespace, or a labelSelector with matchLabels, In or Exists",
        ),
    )

    namespace: DnsLabel | None = None
    """The namespace of the pods. By default, all namespaces."""
    label_selector: PodLabelSelector | None = None
    """The labels of the pods. By default, all pods of the namespace."""

    def matches(self, pod: KubeObject) -> bool:
        """Return whether the pod is selected."""
        selector, labels = self.label_selector or PodLabelSelector(), pod.metadata.labels
        return (
            self.namespace in {None, pod.namespace}
            and selector.match_labels.items() <= labels.items()
            and all(requirement.accepts(labels) for requirement in selector.match_expressions)
        )


class WakeOnDemand(KubeModel):
    """Powers on machines for pending pods, and powers off idle machines."""

    pods: WakeFor = WakeFor.ALL
    """`All` replaces Cluster Autoscaler for this pool. `Pinned` wakes only for pods that are tied to one machine."""
    idle_timeout: Annotated[Duration, POSITIVE_DURATION, max_duration("30d")] = timedelta(minutes=10)
    """How long no pod must need a machine before it is powered off."""
    ignore_pods: Annotated[list[PodSelector], ListType("atomic"), Bounds(max_items=32)] = Field(default_factory=list)
    """Pods that wake no machine of the pool and keep none on. They are evicted even if they have local data.

    A PodDisruptionBudget and the annotation `cluster-autoscaler.kubernetes.io/safe-to-evict: "false"` still apply.
    """
    prefer_no_schedule: bool = True
    """Taints the pool's nodes with `infra.homecluster.dev/on-demand:PreferNoSchedule`, so pods prefer other nodes."""


MAX_WAKE_NAMESPACES: Final = 256


class WakeOnDemandStatus(KubeModel):
    """The installation's limits on wake on demand, and the pods that it cannot serve."""

    namespaces: Annotated[
        list[Annotated[str, Bounds(max_length=63)]] | None, ListType("atomic"), Bounds(max_items=MAX_WAKE_NAMESPACES)
    ] = None
    """The namespaces whose pods may wake machines. Absent if all may."""
    priority_cutoff: int | None = None
    """Pods with a lower priority wake no machine."""
    unserved_pods: int | None = None
    """Number of pending pods that no machine of any pool can take. Absent while pods cannot be watched."""
    first_unserved_pod: Annotated[str | None, Bounds(max_length=317)] = None
    """The first of those pods in alphabetical order, as `NAMESPACE/NAME`."""
