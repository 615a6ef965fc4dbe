"""Partial model of core/v1 ConfigMap, used to configure the reclaim agent."""

from typing import ClassVar

from pydantic import Field

from homelab_api.meta import KubeObject, ResourceInfo


class ConfigMap(KubeObject):
    """A core/v1 ConfigMap."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("", "v1", "ConfigMap", "configmaps")

    data: dict[str, str] = Field(default_factory=dict)
