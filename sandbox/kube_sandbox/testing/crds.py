"""Installs CustomResourceDefinitions from files, as envtest does."""

from pathlib import Path
from typing import TYPE_CHECKING

import yaml

from kube_sandbox.apimachinery import objects, resources
from kube_sandbox.client import APPLY_PATCH
from kube_sandbox.testing.sync import eventually

if TYPE_CHECKING:
    from collections.abc import Iterator

    from kube_sandbox.apimachinery.types import JsonObject
    from kube_sandbox.testing.sync import SyncClient


def apply_crds(client: SyncClient, *paths: Path | str) -> None:
    """Apply the CRDs from YAML files or directories, and wait until the server serves them.

    Raises:
        ValueError: The paths contain no CRD.
        ApiStatusError: The server rejected a CRD.
    """
    crds = [body for path in paths for body in _read_crds(Path(path))]
    if not crds:
        raise ValueError(f"no CustomResourceDefinition in {', '.join(str(path) for path in paths)}")
    for body in crds:
        target = resources.path(resources.CRDS, name=objects.name(body))
        client.patch(target, body, APPLY_PATCH, fieldManager="kube-sandbox", force=True, fieldValidation="Strict")
    for body in crds:
        eventually(lambda body=body: _is_served(client, body), f"{objects.name(body)} is served")  # type: ignore[misc]


def _read_crds(path: Path) -> Iterator[JsonObject]:
    files = sorted([*path.glob("*.yaml"), *path.glob("*.yml")]) if path.is_dir() else [path]
    for file in files:
        for body in yaml.load_all(file.read_bytes(), yaml.CSafeLoader):
            if body and body.get("kind") == resources.CRDS.kind:
                yield body


def _is_served(client: SyncClient, crd: JsonObject) -> bool:
    spec = objects.spec(crd)
    paths = [f"/apis/{spec['group']}/{item['name']}/{spec['names']['plural']}" for item in spec["versions"]]
    served = [path for path, item in zip(paths, spec["versions"], strict=True) if item["served"]]
    return all(client.request("GET", path, query={"limit": 1}).status == 200 for path in served)
