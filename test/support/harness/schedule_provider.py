"""A third-party schedule provider whose CRD and status the test controls."""

import contextlib
from typing import TYPE_CHECKING, ClassVar

from homelab_api.fivespot.v1beta1 import SCHEDULE_PROVIDER_GROUP
from homelab_api.meta import KubeObject, ResourceInfo
from homelab_autoscaler.runtime import AlreadyExistsError, MergePatch, NotFoundError
from homelab_autoscaler.schedule.backend.capi.discovery import model_for

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.runtime import Client

PLURAL = "tideschedules"
_CRD_NAME = f"{PLURAL}.{SCHEDULE_PROVIDER_GROUP}"
REFERENCE = {"apiVersion": f"{SCHEDULE_PROVIDER_GROUP}/v1", "kind": "TideSchedule", "name": "harbor"}
"""The value of `spec.schedule` that refers to the schedule provider."""
REPLACE_INLINE = {**REFERENCE, "daysOfWeek": None, "hoursOfDay": None, "windows": None, "exceptions": None}
"""The same as a merge patch for an inline schedule."""
NOT_READY = [{"type": "Ready", "status": "False", "reason": "GaugeOffline", "message": "no reading"}]


class _Crd(KubeObject):
    resource: ClassVar[ResourceInfo] = ResourceInfo(
        "apiextensions.k8s.io", "v1", "CustomResourceDefinition", "customresourcedefinitions", namespaced=False
    )


class ThirdPartyProvider:
    """Manages the CRD and one object. The schema accepts any status, so that a test can store a malformed one."""

    def __init__(self, client: Client, namespace: str) -> None:
        self._client = client
        self._namespace = namespace
        self._use_version("v1")

    def _use_version(self, version: str) -> None:
        self._kind = model_for(ResourceInfo(SCHEDULE_PROVIDER_GROUP, version, REFERENCE["kind"], PLURAL))

    def install(self, scope: str = "Namespaced") -> None:
        """Create the CRD unless it exists."""
        names = {"kind": REFERENCE["kind"], "plural": PLURAL}
        spec = {"group": SCHEDULE_PROVIDER_GROUP, "scope": scope, "names": names, "versions": _versions("v1")}
        self._use_version("v1")
        with contextlib.suppress(AlreadyExistsError):
            self._client.create_json(_Crd, {"metadata": {"name": _CRD_NAME}, "spec": spec}, None)

    def serve_only(self, version: str) -> None:
        """Change the served version of the CRD."""
        self._client.patch(_Crd, _CRD_NAME, None, MergePatch({"spec": {"versions": _versions(version)}}))
        self._use_version(version)

    def uninstall(self) -> None:
        """Delete the CRD."""
        self._client.delete(_Crd, _CRD_NAME)

    def report(self, **status: object) -> None:
        """Replace `active` and `conditions` in the object's status. Create the object if it does not exist."""
        try:
            patch = MergePatch({"status": {"active": None, "conditions": None, **status}})
            self._client.patch(self._kind, REFERENCE["name"], self._namespace, patch)
        except NotFoundError:
            body = {"metadata": {"name": REFERENCE["name"]}, "status": status}
            self._client.create_json(self._kind, body, self._namespace)

    def delete(self) -> None:
        """Delete the object."""
        self._client.delete(self._kind, REFERENCE["name"], self._namespace)


def _versions(served: str) -> list[JsonObject]:
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    return [
        {"name": name, "served": name == served, "storage": name == "v1", "schema": schema} for name in ("v1", "v2")
    ]
