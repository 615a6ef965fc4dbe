"""Installs CustomResourceDefinitions from files, as envtest does."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import yaml

from kube_sandbox import objects, resources
from kube_sandbox.client import APPLY_PATCH
from kube_sandbox.testing.waiting import eventually

if TYPE_CHECKING:
    from collections.abc import Iterator

    from kube_sandbox.testing.sync import SyncClient
    from kube_sandbox.types import JsonObject


def install_definitions(client: SyncClient, *paths: Path | str) -> None:
    """Apply the definitions of files and of folders' YAML files; returns when their objects can be asked for.

    Raises:
        ValueError: there is none.
        ApiStatusError: the server refuses one.
    """
    found = [body for path in paths for body in _definitions(Path(path))]
    if not found:
        raise ValueError(f"no CustomResourceDefinition in {', '.join(str(path) for path in paths)}")
    for body in found:
        target = resources.path(resources.CRDS, name=objects.name(body))
        client.patch(target, body, APPLY_PATCH, fieldManager="kube-sandbox", force=True, fieldValidation="Strict")
    for body in found:
        eventually(lambda body=body: _is_served(client, body), f"{objects.name(body)} is served")  # type: ignore[misc]


def _definitions(path: Path) -> Iterator[JsonObject]:
    files = sorted([*path.glob("*.yaml"), *path.glob("*.yml")]) if path.is_dir() else [path]
    for file in files:
        for body in yaml.load_all(file.read_bytes(), yaml.CSafeLoader):
            if body and body.get("kind") == resources.CRDS.kind:
                yield body


def _is_served(client: SyncClient, definition: JsonObject) -> bool:
    spec = objects.spec(definition)
    paths = [f"/apis/{spec['group']}/{item['name']}/{spec['names']['plural']}" for item in spec["versions"]]
    served = [path for path, item in zip(paths, spec["versions"], strict=True) if item["served"]]
    return all(client.request("GET", path, query={"limit": 1}).status == 200 for path in served)
