"""Minimal models of built-in kinds, for commands that need little more than their metadata."""

from __future__ import annotations

from typing import ClassVar

from pydantic import Field

from homelab_api.meta import Conditions, KubeModel, KubeObject, ResourceInfo


class Namespace(KubeObject):
    """A core/v1 Namespace."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("", "v1", "Namespace", "namespaces", namespaced=False)


class CrdStatus(KubeModel):
    """The status of a CustomResourceDefinition."""

    conditions: Conditions | None = None  # Null until the API server has processed the CRD.


class CustomResourceDefinition(KubeObject):
    """An apiextensions.k8s.io/v1 CustomResourceDefinition, without its spec."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(
        "apiextensions.k8s.io", "v1", "CustomResourceDefinition", "customresourcedefinitions", namespaced=False
    )

    status: CrdStatus = Field(default_factory=CrdStatus)

    @property
    def established(self) -> bool:
        """Whether the API server serves the custom resource."""
        return any(entry.type == "Established" and entry.status == "True" for entry in self.status.conditions or ())
