"""The Namespace kind."""

from typing import ClassVar

from homelab_api.meta import KubeObject, ResourceInfo


class Namespace(KubeObject):
    """A core/v1 Namespace."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("", "v1", "Namespace", "namespaces", namespaced=False)
