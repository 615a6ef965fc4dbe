"""Reduced Cluster API CRDs in v1beta1 and v1beta2, with the fields that matter to a client that creates Machines.

A sandbox serves only one version at a time, because converting between them would need a webhook.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final

from kube_sandbox.apimachinery.types import ResourceInfo

if TYPE_CHECKING:
    from kube_sandbox.apimachinery.types import JsonObject

VERSIONS: Final = ("v1beta1", "v1beta2")
CORE_GROUP: Final = "cluster.x-k8s.io"
BOOTSTRAP_GROUP: Final = "bootstrap.cluster.x-k8s.io"
INFRASTRUCTURE_GROUP: Final = "infrastructure.cluster.x-k8s.io"

_STRING: Final = {"type": "string"}
_SECONDS: Final = {"type": "integer", "minimum": 0}
_BOOLEAN: Final = {"type": "boolean"}
_TIME: Final = {"type": "string", "format": "date-time"}


@dataclass(frozen=True, slots=True)
class ClusterApiKinds:
    """The Cluster API resources of one API version."""

    version: str

    @property
    def cluster(self) -> ResourceInfo:
        """The Cluster resource."""
        return ResourceInfo(CORE_GROUP, self.version, "Cluster", "clusters")

    @property
    def machine(self) -> ResourceInfo:
        """The Machine resource."""
        return ResourceInfo(CORE_GROUP, self.version, "Machine", "machines")

    @property
    def bootstrap(self) -> ResourceInfo:
        """The bootstrap config resource of the simulated provider."""
        return ResourceInfo(BOOTSTRAP_GROUP, self.version, "SimulatedBootstrap", "simulatedbootstraps")

    @property
    def chassis(self) -> ResourceInfo:
        """The infrastructure machine resource. Its plural equals its singular, as for some real providers."""
        return ResourceInfo(INFRASTRUCTURE_GROUP, self.version, "SimulatedChassis", "simulatedchassis")

    @property
    def is_v1beta1(self) -> bool:
        """Whether this is the older API version, v1beta1."""
        return self.version == "v1beta1"

    def definitions(self) -> list[JsonObject]:
        """Return the CRDs of all four resources."""
        cluster_spec = _object(
            paused=_BOOLEAN, controlPlaneRef=_reference(v1beta1=self.is_v1beta1), topology=_object(version=_STRING)
        )
        # Like a KubeadmConfig, whose spec can be missing but not empty in v1beta2.
        bootstrap_spec = _object(format=_STRING) | ({} if self.is_v1beta1 else {"minProperties": 1})
        return [
            _crd(self.cluster, spec=cluster_spec, status=_object(phase=_STRING)),
            _crd(
                self.machine,
                spec=_machine_spec(v1beta1=self.is_v1beta1),
                status=_machine_status(v1beta1=self.is_v1beta1),
                Node=".status.nodeRef.name",
                Phase=".status.phase",
            ),
            _crd(
                self.bootstrap, spec=bootstrap_spec, status=_ready_status("dataSecretCreated", v1beta1=self.is_v1beta1)
            ),
            _crd(
                self.chassis,
                spec=_CHASSIS_SPEC,
                status=_ready_status("provisioned", v1beta1=self.is_v1beta1),
                ProviderID=".spec.providerID",
            ),
        ]


def _object(**properties: Any) -> JsonObject:
    """Return the OpenAPI schema of an object with the given properties."""
    return {"type": "object", "properties": properties}


def _with_required(schema: JsonObject, *required: str) -> JsonObject:
    return {**schema, "required": list(required)}


# The spec of a SimulatedChassis. Its `fault` is Fails, Hangs, NoNode (boots without a kubelet), NeverStops (keeps its
# finalizer) or NeedsOwner (keeps it unless a Machine owns the object).
_CHASSIS_SPEC: Final = _object(
    providerID=_STRING,
    bootSeconds=_SECONDS,
    stopSeconds=_SECONDS,
    fault={"type": "string", "enum": ["", "Fails", "Hangs", "NoNode", "NeverStops", "NeedsOwner"]},
)


def _reference(*, v1beta1: bool) -> JsonObject:
    """Return the schema of a reference to another object, such as `infrastructureRef`."""
    if v1beta1:
        return _object(apiVersion=_STRING, kind=_STRING, name=_STRING, namespace=_STRING, uid=_STRING)
    return _with_required(_object(apiGroup=_STRING, kind=_STRING, name=_STRING), "apiGroup", "kind", "name")


def _machine_spec(*, v1beta1: bool) -> JsonObject:
    timeouts = ("nodeDrainTimeout", "nodeVolumeDetachTimeout", "nodeDeletionTimeout")
    timeout_fields: JsonObject = (
        dict.fromkeys(timeouts, _STRING)
        if v1beta1
        else {"deletion": _object(**{f"{name}Seconds": _SECONDS for name in timeouts})}
    )
    spec = _object(
        clusterName={"type": "string", "minLength": 1, "maxLength": 63},
        bootstrap=_object(configRef=_reference(v1beta1=v1beta1), dataSecretName=_STRING),
        infrastructureRef=_reference(v1beta1=v1beta1),
        providerID=_STRING,
        version=_STRING,
        **timeout_fields,
    )
    return _with_required(spec, "clusterName", "bootstrap", "infrastructureRef")


def _machine_status(*, v1beta1: bool) -> JsonObject:
    common = {
        "phase": _STRING,
        "deletion": _object(nodeDrainStartTime=_TIME, waitForNodeVolumeDetachStartTime=_TIME),
        "conditions": _conditions(),
    }
    if v1beta1:
        node = _object(apiVersion=_STRING, kind=_STRING, name=_STRING, uid=_STRING)
        return _object(
            **common,
            nodeRef=node,
            v1beta2=_object(conditions=_conditions()),
            bootstrapReady=_BOOLEAN,
            infrastructureReady=_BOOLEAN,
            failureReason=_STRING,
            failureMessage=_STRING,
        )
    failure = _object(failureReason=_STRING, failureMessage=_STRING)
    return _object(
        **common,
        nodeRef=_with_required(_object(name=_STRING), "name"),
        initialization=_object(infrastructureProvisioned=_BOOLEAN, bootstrapDataSecretCreated=_BOOLEAN),
        deprecated=_object(v1beta1=failure),
    )


def _ready_status(initialization_field: str, *, v1beta1: bool) -> JsonObject:
    """Return the status schema of a provider object. v1beta2 replaces `ready` with a field in `initialization`."""
    common = {"dataSecretName": _STRING, "failureReason": _STRING, "failureMessage": _STRING}
    if v1beta1:
        return _object(**common, ready=_BOOLEAN)
    return _object(**common, initialization=_object(**{initialization_field: _BOOLEAN}))


def _conditions() -> JsonObject:
    entry = _object(type=_STRING, status=_STRING, reason=_STRING, message=_STRING, lastTransitionTime=_TIME)
    entry = _with_required(entry, "type", "status")
    return {"type": "array", "items": entry, "x-kubernetes-list-type": "map", "x-kubernetes-list-map-keys": ["type"]}


def _crd(resource: ResourceInfo, spec: JsonObject, status: JsonObject, **columns: str) -> JsonObject:
    """Build a CRD from the schemas of its spec and status. `columns` maps printer column names to JSONPaths."""
    names = {
        "kind": resource.kind,
        "listKind": f"{resource.kind}List",
        "plural": resource.plural,
        "singular": resource.kind.lower(),
    }
    schema = _object(apiVersion=_STRING, kind=_STRING, metadata={"type": "object"}, spec=spec, status=status)
    version = {
        "name": resource.version,
        "served": True,
        "storage": True,
        "schema": {"openAPIV3Schema": schema},
        "subresources": {"status": {}},
        "additionalPrinterColumns": [
            {"name": name, "type": "string", "jsonPath": path} for name, path in columns.items()
        ],
    }
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {
            "name": f"{resource.plural}.{resource.group}",
            # Cluster API uses this contract label to find the version for a reference that names only a group.
            "labels": {f"{CORE_GROUP}/{resource.version}": resource.version},
        },
        "spec": {"group": resource.group, "names": names, "scope": "Namespaced", "versions": [version]},
    }
