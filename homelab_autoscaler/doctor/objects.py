"""Views of built-in kinds that only the doctor reads."""

from __future__ import annotations

from typing import ClassVar

from pydantic import Field

from homelab_api.meta import JsonObject, KubeModel, KubeObject, ResourceInfo


class CrdVersion(KubeModel):
    """One version of a kind."""

    name: str
    schema_: JsonObject = Field(default_factory=dict, alias="schema")


class CrdSpec(KubeModel):
    """The versions of a kind."""

    versions: list[CrdVersion] = Field(default_factory=list)


class CustomResourceDefinition(KubeObject):
    """apiextensionsv1 CustomResourceDefinition."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(
        "apiextensions.k8s.io", "v1", "CustomResourceDefinition", "customresourcedefinitions", namespaced=False
    )

    spec: CrdSpec = Field(default_factory=CrdSpec)
