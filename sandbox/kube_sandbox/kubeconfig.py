"""Reads kubeconfig files and extracts the current context."""

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, Self

import yaml

if TYPE_CHECKING:
    from pathlib import Path

    from kube_sandbox.apimachinery.types import JsonObject

_CONTEXT_NAME: Final = "sandbox"


def read_kubeconfig(path: Path) -> JsonObject:
    """Read and parse a kubeconfig file.

    Raises:
        ValueError: The file is unreadable or is not a kubeconfig.
    """
    try:
        config: Any = yaml.safe_load(path.read_text(encoding="utf-8"))
    except OSError as error:
        raise ValueError(f"{path}: {error.strerror or error}") from None
    except yaml.YAMLError as error:
        raise ValueError(f"{path}: not YAML: {error}") from None
    if not isinstance(config, dict):
        raise ValueError(f"{path}: not a kubeconfig")  # noqa: TRY004 - all invalid input raises ValueError
    return config


@dataclass(frozen=True, slots=True)
class KubeconfigContext:
    """The current context of a kubeconfig. References to files are not supported.

    Attributes:
        cluster: The cluster entry, with keys such as `server` and `certificate-authority-data`.
        user: The user entry, with keys such as `token` and `client-certificate-data`. Empty for anonymous access.
        namespace: The default namespace for clients.
    """

    cluster: JsonObject
    user: JsonObject
    namespace: str = "default"

    @classmethod
    def from_kubeconfig(cls, config: JsonObject) -> Self:
        """Extract the current context from a kubeconfig.

        Raises:
            ValueError: The kubeconfig is incomplete.
        """
        contexts = {item["name"]: item["context"] for item in config.get("contexts") or []}
        current = config.get("current-context", "")
        if current not in contexts:
            raise ValueError(f"kubeconfig: current-context {current!r} is not among its contexts {sorted(contexts)}")
        clusters = {item["name"]: item["cluster"] for item in config.get("clusters") or []}
        users = {item["name"]: item.get("user") or {} for item in config.get("users") or []}
        cluster_name = contexts[current].get("cluster", "")
        if cluster_name not in clusters:
            raise ValueError(f"kubeconfig: context {current!r} names cluster {cluster_name!r}, which is not defined")
        user = users.get(contexts[current].get("user", ""), {})
        namespace = contexts[current].get("namespace") or "default"
        return cls(clusters[cluster_name], user, namespace)

    def to_json(self) -> JsonObject:
        """Return a kubeconfig that contains only this context."""
        context = {"cluster": _CONTEXT_NAME, "user": _CONTEXT_NAME, "namespace": self.namespace}
        return {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": _CONTEXT_NAME, "cluster": self.cluster}],
            "users": [{"name": _CONTEXT_NAME, "user": self.user}],
            "contexts": [{"name": _CONTEXT_NAME, "context": context}],
            "current-context": _CONTEXT_NAME,
        }
