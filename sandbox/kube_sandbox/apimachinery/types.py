"""Basic types: JSON objects and descriptions of API resources."""

from dataclasses import dataclass
from typing import Any, Protocol

# A Kubernetes object as parsed JSON. The values are Any because their types depend on the kind.
type JsonObject = dict[str, Any]


class Kind(Protocol):
    """The attributes needed to build the API path of a kind. `ResourceInfo` implements this protocol."""

    @property
    def api_version(self) -> str:
        """`group/version`, or only `version` for the core group."""
        ...

    @property
    def kind(self) -> str:
        """The name of the kind, such as `Pod`."""
        ...

    @property
    def plural(self) -> str:
        """The resource name in URL paths, such as `pods`."""
        ...

    @property
    def namespaced(self) -> bool:
        """Whether objects of this kind are namespaced."""
        ...


@dataclass(frozen=True, slots=True)
class ResourceInfo:
    """An API resource: its group (empty for the core group), version, kind, plural name and scope."""

    group: str
    version: str
    kind: str
    plural: str
    namespaced: bool = True

    @property
    def api_version(self) -> str:
        """`group/version`, or only `version` for the core group."""
        return f"{self.group}/{self.version}" if self.group else self.version

    @property
    def group_resource(self) -> str:
        """The name used in messages and conditions, such as `jobs.batch` or `pods`."""
        return f"{self.plural}.{self.group}" if self.group else self.plural
