"""Partial model of core/v1 Secret, for the manager's certificates and the kubeconfigs of workload clusters."""

import base64
import binascii
from typing import ClassVar

from pydantic import Field

from homelab_api.meta import KubeObject, ResourceInfo


class Secret(KubeObject):
    """A core/v1 Secret. The values in `data` are base64-encoded, as they are on the wire."""

    resource: ClassVar[ResourceInfo] = ResourceInfo("", "v1", "Secret", "secrets")

    type: str = "Opaque"
    data: dict[str, str] = Field(default_factory=dict)

    def decode_entry(self, key: str) -> bytes:
        """Return the decoded value for a key.

        Raises:
            KeyError: The key does not exist.
            ValueError: The value is not valid base64.
        """
        try:
            return base64.b64decode(self.data[key], validate=True)
        except binascii.Error as error:
            raise ValueError(f'entry "{key}" of Secret {self.namespace}/{self.name} is not base64: {error}') from error

    @staticmethod
    def encode(entries: dict[str, bytes]) -> dict[str, str]:
        """Base64-encode values for use in `data`."""
        return {key: base64.b64encode(value).decode() for key, value in entries.items()}
