"""Read and write the Secrets that hold certificates. Several replicas may do so at the same time."""

from typing import TYPE_CHECKING

from homelab_api.core import Secret
from homelab_api.meta import ObjectMeta
from homelab_autoscaler.runtime.client.objects import get_or_none
from homelab_autoscaler.runtime.client.patch import MergePatch
from homelab_autoscaler.runtime.errors import AlreadyExistsError, ConflictError, TransportError

if TYPE_CHECKING:
    from homelab_autoscaler.runtime.client import Client


class SecretStore:
    """Certificate Secrets of one type in one namespace."""

    def __init__(self, client: Client, namespace: str, type_: str = "Opaque") -> None:
        self._client = client
        self._namespace = namespace
        self._type = type_

    def read(self, name: str) -> Secret | None:
        """Return the Secret from the API server, or None if it does not exist."""
        return get_or_none(self._client, Secret, name, self._namespace)

    def write(self, name: str, entries: dict[str, bytes], previous: Secret | None) -> Secret:
        """Create or update the Secret, unless another replica has changed it since `previous` was read.

        `previous` is the result of `read`, so None means that the Secret is to be created.

        Returns:
            The stored Secret. If another replica wrote first, its entries differ from `entries`, and callers must use
            the stored ones.

        Raises:
            ApiError: The write failed and the Secret is unchanged.
        """
        data = Secret.encode(entries)
        previous_version = previous.metadata.resource_version if previous else None
        try:
            if previous is None:
                metadata = ObjectMeta(name=name, namespace=self._namespace)
                return self._client.create(Secret(metadata=metadata, type=self._type, data=data))
            patch = MergePatch({"metadata": {"resourceVersion": previous_version}, "data": data})
            return self._client.patch(Secret, name, self._namespace, patch)
        except AlreadyExistsError, ConflictError, TransportError:
            # If the Secret has changed, another replica wrote first, or this write succeeded and its response was lost.
            current = self.read(name)
            if current is None or current.metadata.resource_version == previous_version:
                raise
            return current


def read_entry(secret: Secret | None, key: str) -> bytes:
    """Return a decoded entry, or b"" if it is missing or malformed."""
    try:
        return secret.decode_entry(key) if secret else b""
    except KeyError, ValueError:
        return b""
