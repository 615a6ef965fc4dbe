"""The project's CustomResourceDefinitions: names, printer columns and schema of each kind."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.crd.openapi import model_description, nested_models, object_schema
from homelab_api.crd.retired_fields import add_retired_fields
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.revision import SCHEMA_REVISION
from homelab_api.spotschedules.v1alpha1 import PrometheusSpotSchedule, TimeBasedSpotSchedule
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeHistory, NodeReclaim

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject, KubeObject

CATEGORY: Final = "homelab-autoscaler"
"""CRD category. `kubectl get homelab-autoscaler` lists the objects of all these kinds."""


@dataclass(frozen=True, slots=True)
class PrinterColumn:
    """A printer column. Columns with a priority above 0 only appear with `-o wide`."""

    name: str
    path: str
    description: str
    type: str = "string"
    priority: int = 0

    def to_json(self) -> JsonObject:
        """Return the column as an entry of `additionalPrinterColumns`."""
        body: JsonObject = {
            "name": self.name,
            "type": self.type,
            "jsonPath": self.path,
            "description": self.description,
        }
        if self.priority:
            body["priority"] = self.priority
        return body


@dataclass(frozen=True, slots=True)
class Definition:
    """The inputs for one CRD: the model, its short names and its printer columns."""

    model: type[KubeObject]
    short_names: tuple[str, ...]
    columns: tuple[PrinterColumn, ...]
    selectable: tuple[str, ...] = ()
    """JSON paths allowed in field selectors. API servers older than Kubernetes 1.31 ignore them."""
    older_versions: tuple[str, ...] = ()
    """Versions that are served beside the storage version. They have the same schema, so they need no conversion."""

    def to_json(self) -> JsonObject:
        """Return the CustomResourceDefinition manifest."""
        info = self.model.resource
        selectable_fields = (
            {"selectableFields": [{"jsonPath": path} for path in self.selectable]} if self.selectable else {}
        )
        subresources: JsonObject = {"subresources": {"status": {}}} if "status" in self.model.model_fields else {}
        return {
            "apiVersion": "apiextensions.k8s.io/v1",
            "kind": "CustomResourceDefinition",
            "metadata": {"name": info.group_resource, "annotations": {names.ANNOTATION_SCHEMA: str(SCHEMA_REVISION)}},
            "spec": {
                "group": info.group,
                "names": {
                    "kind": info.kind,
                    "listKind": f"{info.kind}List",
                    "plural": info.plural,
                    "singular": info.kind.lower(),
                    "shortNames": list(self.short_names),
                    "categories": [CATEGORY],
                },
                "scope": "Namespaced" if info.namespaced else "Cluster",
                "versions": [
                    {
                        "name": version,
                        "served": True,
                        "storage": version == info.version,
                        "schema": {"openAPIV3Schema": self._schema(version)},
                        **subresources,
                        "additionalPrinterColumns": [column.to_json() for column in self.columns],
                        **selectable_fields,
                    }
                    for version in (info.version, *self.older_versions)
                ],
            },
        }

    def _schema(self, version: str) -> JsonObject:
        """Return the kind's OpenAPI schema. The status is converted separately, so that its fields get no defaults."""
        root = object_schema(self.model, skip=frozenset({"metadata", "status"}))
        properties = {
            "apiVersion": {"type": "string", "description": f"`{self.model.resource.group}/{version}`."},
            "kind": {"type": "string", "description": f"`{self.model.resource.kind}`."},
            "metadata": {"type": "object"},
            **root.pop("properties"),
        }
        if status := nested_models(self.model).get("status"):
            # Helm and Flux take an object without `observedGeneration` as ready, before the operator has seen it.
            default = {"default": {"observedGeneration": -1}}
            properties["status"] = object_schema(status, defaults=False) | default
        add_retired_fields(self.model.resource.kind, properties)
        required = sorted({"spec", *root.pop("required", [])})
        return root | {"description": model_description(self.model), "properties": properties, "required": required}


_AGE: Final = PrinterColumn("Age", ".metadata.creationTimestamp", "Time since the object was created.", type="date")
_ACTIVE: Final = PrinterColumn("Active", ".status.active", "Whether its machines should be on.", type="boolean")
_ENABLED: Final = PrinterColumn("Enabled", ".spec.enabled", "Whether the schedule provider is enabled.", type="boolean")

DEFINITIONS: Final = (
    Definition(
        Group,
        ("pool", "pools"),
        (
            PrinterColumn("Slots", ".status.slots", "Number of slots in the pool.", type="integer"),
            PrinterColumn(
                "On", ".status.on", "Machines with a kubelet heartbeat or a successful probe.", type="integer"
            ),
            PrinterColumn("Off", ".status.off", "Machines without a kubelet heartbeat.", type="integer"),
            PrinterColumn("Target", ".status.target", "Number of requested machines.", type="integer"),
            PrinterColumn("Health", ".status.health", "Health of the pool."),
            PrinterColumn(
                "Frozen",
                '.status.conditions[?(@.type=="Frozen")].status',
                "Whether power operations are frozen. The Frozen condition gives the reason and end time.",
            ),
            PrinterColumn("UPS", ".status.ups.state", "State of the pool's UPS."),
            PrinterColumn("LastScale", ".status.lastScaleAt", "Time since the target size changed.", type="date"),
            PrinterColumn("Last-Action", ".status.lastScaleAction", "The last change of the target size."),
            _AGE,
            PrinterColumn("Charge", ".status.ups.charge", "Charge of the UPS in percent.", type="integer", priority=1),
            PrinterColumn("Wake-For", ".spec.wakeOnDemand.pods", "Which pending pods wake a machine.", priority=1),
            PrinterColumn(
                "Unserved",
                ".status.wakeOnDemand.unservedPods",
                "Pending pods that no machine can take.",
                type="integer",
                priority=1,
            ),
            PrinterColumn(
                "Maintenance", ".spec.maintenance.afterOff", "Time off before a maintenance wake.", priority=1
            ),
        ),
    ),
    Definition(
        Node,
        ("slot", "slots"),
        (
            PrinterColumn("Status", ".status.displayStatus", "What is happening to the machine."),
            PrinterColumn("Phase", ".status.phase", "Phase of the slot."),
            # The API server shows the first label that exists.
            PrinterColumn("Group", r".metadata.labels['infra\.homecluster\.dev/group','group']", "The pool."),
            PrinterColumn("Claim", ".status.claim", "The active claim for the machine."),
            PrinterColumn("Since", ".status.displayStatusSince", "Time since the status changed.", type="date"),
            _AGE,
            PrinterColumn("Powerstate", ".status.powerState", "`on` while the node is Ready.", priority=1),
            PrinterColumn("Zone", r".spec.nodeLabels.topology\.kubernetes\.io/zone", "The node's zone.", priority=1),
            PrinterColumn("On24h", ".status.activationsLast24H", "Boots in 24 hours.", type="integer", priority=1),
            PrinterColumn(
                "Observed",
                '.status.conditions[?(@.type=="Observed")].reason',
                "Observed state of the machine: On, OnNotReady, NoHeartbeat, Off, NoNode or Unknown.",
                priority=1,
            ),
            PrinterColumn(
                "Usable",
                '.status.conditions[?(@.type=="Usable")].message',
                "Why the node cannot accept pods, if it cannot.",
                priority=1,
            ),
            PrinterColumn("Node", ".spec.kubernetesNodeName", "Name of the machine's Kubernetes node.", priority=1),
            PrinterColumn("Last-Claim", ".status.lastClaim.name", "The most recently finished claim.", priority=1),
            PrinterColumn("Last-Reason", ".status.lastClaim.reason", "Why that claim ended.", priority=1),
            PrinterColumn(
                "Reason", '.status.conditions[?(@.type=="Ready")].message', "Why the machine has its status."
            ),
        ),
    ),
    Definition(
        NodeClaim,
        ("claim", "claims", "nc"),
        (
            PrinterColumn("Slot", ".spec.slotRef.name", "The requested slot."),
            PrinterColumn("Phase", ".status.phase", "Phase of the claim."),
            PrinterColumn("Attempt", ".status.attempt", "Number of this consecutive startup attempt.", type="integer"),
            PrinterColumn("Reason", ".status.reason", "Why the claim is in its phase."),
            # Not of type date: kubectl prints a date as an age, which is "<invalid>" for a time in the future.
            PrinterColumn("Deadline", ".spec.deadlineAt", "Deadline for the startup."),
            PrinterColumn("Deleted", ".metadata.deletionTimestamp", "Time since the claim was deleted.", type="date"),
            PrinterColumn("Expires", ".spec.expiresAt", "When the claim expires, if it has an expiry time."),
            _AGE,
            PrinterColumn("Source", ".spec.request.call", "Source of the claim.", priority=1),
            PrinterColumn("Node", ".status.nodeName", "The machine's Kubernetes node.", priority=1),
            PrinterColumn("Job", ".status.jobName", "The startup Job.", priority=1),
            PrinterColumn("Message", ".status.message", "Human-readable details.", priority=1),
        ),
        selectable=(".spec.slotRef.name",),
    ),
    Definition(
        NodeReclaim,
        ("reclaim", "reclaims"),
        (
            PrinterColumn("Phase", ".status.phase", "Phase of the reclaim."),
            PrinterColumn("Source", ".spec.source", "What triggered the reclaim."),
            PrinterColumn("Reason", ".spec.reason", "Why the machine was reclaimed."),
            _AGE,
        ),
    ),
    Definition(
        NodeHistory,
        ("nh",),
        (
            PrinterColumn("Pool", ".spec.pool", "The machine's latest pool."),
            PrinterColumn("Updated", ".spec.checkpoint.at", "Time since the last change.", type="date"),
            _AGE,
        ),
    ),
    Definition(
        ScheduledMachine,
        ("sm",),
        (
            PrinterColumn("Phase", ".status.phase", "Phase of the ScheduledMachine."),
            PrinterColumn("Ready", ".status.ready", "Whether the phase is Active.", type="boolean"),
            PrinterColumn("InSchedule", ".status.inSchedule", "Whether a window is open.", type="boolean"),
            PrinterColumn("Enabled", ".spec.enabled", "Whether spec.enabled is true.", type="boolean"),
            PrinterColumn("Schedule", ".spec.schedule.kind", "Kind of the schedule provider."),
            PrinterColumn("Schedule Days", ".spec.schedule.daysOfWeek", "Days of the schedule."),
            PrinterColumn("Schedule Hours", ".spec.schedule.hoursOfDay", "Hours of the schedule."),
            PrinterColumn("KillSwitch", ".spec.killSwitch", "Whether the kill switch is on.", type="boolean"),
            PrinterColumn("Next", '.status.conditions[?(@.type=="Scheduled")].message', "The next scheduled change."),
            _AGE,
            PrinterColumn(
                "ScheduleEnabled",
                ".spec.schedule.enabled",
                "False after a reclaim of an inline schedule.",
                type="boolean",
                priority=1,
            ),
        ),
        older_versions=("v1alpha1",),
    ),
    Definition(
        TimeBasedSpotSchedule,
        ("tbss",),
        (
            _ACTIVE,
            _ENABLED,
            PrinterColumn("Timezone", ".spec.timezone", "Time zone of the windows."),
            PrinterColumn("NextTransition", ".status.nextTransitionTime", "When a window opens or closes next."),
            _AGE,
        ),
    ),
    Definition(
        PrometheusSpotSchedule,
        ("pss",),
        (
            _ACTIVE,
            _ENABLED,
            PrinterColumn("Value", ".status.value", "A recent value of the query."),
            PrinterColumn("When", ".spec.activeWhen", "The side of the threshold on which it is active."),
            PrinterColumn("Threshold", ".spec.threshold", "The value to compare with."),
            PrinterColumn("Reason", '.status.conditions[?(@.type=="Ready")].reason', "Reason of the Ready condition."),
            _AGE,
        ),
    ),
)


def definitions() -> list[JsonObject]:
    """Return the manifests of all CustomResourceDefinitions."""
    return [entry.to_json() for entry in DEFINITIONS]
