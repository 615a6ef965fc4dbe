"""The part of the API client that `ClaimFactory` uses."""

from typing import TYPE_CHECKING, Protocol

from homelab_api.meta import KubeObject
from homelab_autoscaler.claim.lookup import ClaimReader
from homelab_autoscaler.runtime.client.objects import ObjectReader

if TYPE_CHECKING:
    from homelab_autoscaler.runtime.client.patch import Patch


class ClaimStore(ClaimReader, ObjectReader, Protocol):
    """The methods of `runtime.Client` needed to create and release claims. Reads must be uncached."""

    def create[T: KubeObject](self, obj: T) -> T:
        """Create an object."""
        ...

    def patch[T: KubeObject](self, kind: type[T], name: str, namespace: str | None, patch: Patch) -> T:
        """Patch an object."""
        ...

    def delete[T: KubeObject](
        self,
        kind: type[T],
        name: str,
        namespace: str | None = None,
        *,
        uid: str | None = None,
        resource_version: str | None = None,
    ) -> None:
        """Delete an object, with optional preconditions."""
        ...
