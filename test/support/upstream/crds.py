"""Builds a CRD in the shape of another project's, from a list of field paths."""

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.meta import JsonObject

_ANY_VALUE = {"x-kubernetes-preserve-unknown-fields": True}


def upstream_crd(group: str, kind: str, plural: str, version: str, spec_paths: Iterable[str]) -> JsonObject:
    """Return a CRD that serves only `version`. It prunes other spec fields, and accepts any values and any status.

    A path looks like `nodeTaints[].key`.
    """
    spec: JsonObject = {}
    for path in spec_paths:
        schema = spec
        for name in path.split("."):
            schema.pop(*_ANY_VALUE, None)
            schema["type"] = "object"
            schema = schema.setdefault("properties", {}).setdefault(name.removesuffix("[]"), dict(_ANY_VALUE))
            if name.endswith("[]"):
                schema.pop(*_ANY_VALUE, None)
                schema["type"] = "array"
                schema = schema.setdefault("items", dict(_ANY_VALUE))
    root = {"type": "object", "properties": {"spec": spec, "status": {"type": "object", **_ANY_VALUE}}}
    served = {"name": version, "served": True, "storage": True, "subresources": {"status": {}}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}"},
        "spec": {
            "group": group,
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural},
            "versions": [{**served, "schema": {"openAPIV3Schema": root}}],
        },
    }
