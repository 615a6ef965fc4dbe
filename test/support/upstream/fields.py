"""Compare manifests by field path, for example `nodeTaints[].key`."""

from typing import Any


def field_paths(value: Any, parent: str = "") -> set[str]:
    """Return the path of every field in a JSON value, including the fields that hold objects and lists."""
    if isinstance(value, list):
        return {path for item in value for path in field_paths(item, f"{parent}[]")}
    if not isinstance(value, dict):
        return set()
    children = {f"{parent}.{name}".removeprefix("."): child for name, child in value.items()}
    return set(children).union(*(field_paths(child, path) for path, child in children.items()))


def lost_fields(sent: Any, stored: Any, path: str = "") -> list[str]:
    """Return the paths of the values that the API server pruned or changed. Added defaults are ignored."""
    if isinstance(sent, dict) and isinstance(stored, dict):
        pairs = [(child, stored.get(name), f"{path}.{name}".removeprefix(".")) for name, child in sent.items()]
    elif isinstance(sent, list) and isinstance(stored, list) and len(sent) == len(stored):
        pairs = [(item, other, f"{path}[]") for item, other in zip(sent, stored, strict=True)]
    else:
        return [] if sent == stored else [path]
    return [lost for pair in pairs for lost in lost_fields(*pair)]
