"""Generate the field tables of the built-in kinds for the sandbox API server.

    python hack/generate_builtin_types.py API APIMACHINERY APIEXTENSIONS

The arguments are the directories of the Go modules k8s.io/api, k8s.io/apimachinery and k8s.io/apiextensions-apiserver,
all of the same version. `go mod download` unpacks them.

The output, sandbox/kube_sandbox/apiserver/builtin/types.json, covers the kinds in KINDS. It records field names, types,
merge rules for lists and maps, protobuf field numbers, and how Go encodes unset fields.
"""

import json
import re
import sys
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

TARGET = Path(__file__).parent.parent / "sandbox/kube_sandbox/apiserver/builtin/types.json"
KINDS = {
    "core.v1": "Namespace Node Pod ConfigMap Secret Event ServiceAccount Service Binding ResourceQuota "
    "PersistentVolume PersistentVolumeClaim ReplicationController",
    "apps.v1": "Deployment ReplicaSet DaemonSet StatefulSet",
    "batch.v1": "Job CronJob",
    "rbac.v1": "Role RoleBinding ClusterRole ClusterRoleBinding",
    "authorization.v1": "SelfSubjectAccessReview SubjectAccessReview SelfSubjectRulesReview",
    "authentication.v1": "SelfSubjectReview TokenReview TokenRequest",
    "coordination.v1": "Lease",
    "events.v1": "Event",
    "policy.v1": "PodDisruptionBudget Eviction",
    "autoscaling.v1": "Scale",
    "networking.v1": "NetworkPolicy Ingress IngressClass",
    "storage.v1": "VolumeAttachment StorageClass CSIDriver CSINode CSIStorageCapacity",
    "node.v1": "RuntimeClass",
    "scheduling.v1": "PriorityClass",
    "admissionregistration.v1": "ValidatingWebhookConfiguration ValidatingAdmissionPolicy "
    "ValidatingAdmissionPolicyBinding",
    "apiextensions.v1": "CustomResourceDefinition",
    "meta.v1": "DeleteOptions ObjectMeta",
}
# Types with custom JSON encoding.
SCALARS = {
    "meta.v1.Time": "time",
    "meta.v1.MicroTime": "microtime",
    "meta.v1.FieldsV1": "any",
    "resource.Quantity": "quantity",
    "intstr.IntOrString": "int-or-string",
    "runtime.RawExtension": "any",
    "apiextensions.v1.JSON": "any",
    "apiextensions.v1.JSONSchemaPropsOrBool": "schema-or-bool",
    "apiextensions.v1.JSONSchemaPropsOrArray": "schema-or-list",
    "apiextensions.v1.JSONSchemaPropsOrStringArray": "schema-or-names",
}
PRIMITIVES = {
    "string": "string",
    "bool": "boolean",
    "int": "integer",
    "int32": "integer",
    "int64": "long",
    "float64": "number",
    "[]byte": "bytes",
}
# Lines of Go source: an import, a type declaration, a struct field, one of its tags, and a `// +marker=value` comment.
_ALIAS = re.compile(r'^\s*(?:(\w+) )?"(k8s\.io/[\w./-]+)"', re.MULTILINE)
_TYPE = re.compile(r"^type (\w+) (struct|[^\s{]+)")
_FIELD = re.compile(r"^\t(?:(\w+)\s+)?([\w.*\[\]]+)\s+`(.*)`")
_TAG = re.compile(r'(\w+):"([^"]*)"')
_MARKER = re.compile(r"^\s*// ?\+(\w+)=(\S+)")


class GoField(NamedTuple):
    """A field of a Go struct: its Go type, its struct tags and the `// +marker` comments above it."""

    type: str
    tags: dict[str, str]
    markers: dict[str, list[str]]


@dataclass
class GoType:
    """A Go type declaration: a struct with `fields`, or a type defined as `underlying`."""

    package: str
    underlying: str = ""
    fields: list[GoField] = field(default_factory=list)
    markers: dict[str, list[str]] = field(default_factory=dict)


def package_key(path: str) -> str:
    """Return the short name of a Go package: `core.v1` for `k8s.io/api/core/v1`, the last element if unversioned."""
    parts = path.split("/")
    return ".".join(parts[-2:]) if re.fullmatch(r"v\d\w*", parts[-1]) else parts[-1]


def read_package(folder: Path, package: str) -> dict[str, GoType]:
    """Return the types that a package declares, by qualified name. Field types are qualified too."""
    types: dict[str, GoType] = {}
    for source in sorted(folder.glob("types*.go")):
        text = source.read_text()
        aliases = {alias or path.split("/")[-1]: package_key(path) for alias, path in _ALIAS.findall(text)}
        current: GoType | None = None
        markers: dict[str, list[str]] = {}
        for line in text.splitlines():
            if marker := _MARKER.match(line):
                markers.setdefault(marker[1], []).append(marker[2])
            elif declared := _TYPE.match(line):
                current = GoType(package, markers=markers)
                if declared[2] != "struct":
                    current.underlying = _qualify(declared[2], package, aliases)
                types[f"{package}.{declared[1]}"] = current
                markers = {}
            elif (field_match := _FIELD.match(line)) and current is not None:
                current.fields.append(
                    GoField(_qualify(field_match[2], package, aliases), dict(_TAG.findall(field_match[3])), markers)
                )
                markers = {}
            elif line.strip() and not line.lstrip().startswith("//"):
                markers = {}
    return types


def _qualify(name: str, package: str, aliases: dict[str, str]) -> str:
    """Qualify the names in a type expression. For example, `[]Container` becomes `[]core.v1.Container`."""

    def qualify_name(match: re.Match[str]) -> str:
        alias, _, type_name = match[0].rpartition(".")
        if alias:
            return f"{aliases[alias]}.{type_name}"
        return match[0] if match[0] in {*PRIMITIVES, "map", "byte"} else f"{package}.{match[0]}"

    return re.sub(r"[A-Za-z][\w.]*", qualify_name, name)


class TypeTable:
    """The output table, which collects all types that are reachable from the added kinds."""

    def __init__(self, declared: dict[str, GoType]) -> None:
        self._declared = declared
        self.types: dict[str, Any] = {}

    def add(self, name: str) -> None:
        """Add a struct and every type that it refers to."""
        if name not in self.types:
            self.types[name] = {}
            self.types[name] = dict(sorted(self._fields(name, ()).items()))

    def _fields(self, name: str, parent_numbers: tuple[int, ...]) -> dict[str, Any]:
        """Return a struct's fields. `parent_numbers` are the protobuf numbers of the enclosing inlined structs."""
        fields: dict[str, Any] = {}
        for item in self._declared[name].fields:
            json_name, *options = item.tags.get("json", "").split(",")
            # A protobuf tag looks like "bytes,2,opt,name=spec". The second item is the field number.
            number = int(item.tags.get("protobuf", ",0").split(",")[1])
            if "inline" in options:
                if item.type == "meta.v1.TypeMeta":
                    fields["apiVersion"] = fields["kind"] = {"scalar": "string", "zero": "omit"}
                else:
                    fields.update(self._fields(item.type, (*parent_numbers, number)))
                continue
            shape = self._shape(item.type.removeprefix("*"), item.markers)
            shape["at"] = [*parent_numbers, number] if parent_numbers else number
            if "patchStrategy" in item.tags and "merge" in item.tags["patchStrategy"]:
                shape["merge"] = item.tags.get("patchMergeKey", "")
            if not item.type.startswith("*"):
                omitted = "omitzero" in options or ("omitempty" in options and not self._ignores_omitempty(shape))
                shape["zero"] = "omit" if omitted else "show"
            fields[json_name] = shape
        return fields

    @staticmethod
    def _ignores_omitempty(shape: dict[str, Any]) -> bool:
        """Return whether `omitempty` has no effect, which is the case for all Go structs."""
        return "ref" in shape or shape.get("scalar") in {"time", "microtime", "quantity", "int-or-string"}

    def _shape(self, name: str, markers: dict[str, list[str]]) -> dict[str, Any]:
        """Convert a Go type to its representation in the table."""
        result: dict[str, Any]
        declared = self._declared.get(name)
        if name in SCALARS:
            result = {"scalar": SCALARS[name]}
        elif name in PRIMITIVES:
            result = {"scalar": PRIMITIVES[name]}
        elif declared is not None and declared.underlying:
            result = self._shape(declared.underlying, declared.markers)
            if declared.markers.get("protobuf.nullable"):
                result["wrapped"] = True
        elif declared is not None:
            self.add(name)
            result = {"ref": name}
            if "atomic" in declared.markers.get("structType", ()):
                result["atomic"] = True
        elif name.startswith("[]"):
            result = {"items": self._shape(name.removeprefix("[]").removeprefix("*"), {})}
        elif name.startswith("map["):
            result = {"values": self._shape(name.partition("]")[2], {})}
        elif name.startswith("types."):
            result = {"scalar": "string"}
        else:
            raise ValueError(f"unexpected type {name}")
        if "map" in markers.get("listType", ()):
            result["keys"] = markers["listMapKey"]
        elif "set" in markers.get("listType", ()):
            result["set"] = True
        if "atomic" in (*markers.get("mapType", ()), *markers.get("structType", ())):
            result["atomic"] = True
        return result


def main() -> None:
    """Read the Go sources given on the command line and write the table."""
    api, machinery, extensions = (Path(argument) for argument in sys.argv[1:4])
    folders = {name: api / name.replace(".", "/") for name in KINDS}
    folders["meta.v1"] = machinery / "pkg/apis/meta/v1"
    folders["apiextensions.v1"] = extensions / "pkg/apis/apiextensions/v1"
    declared: dict[str, GoType] = {}
    for package, folder in folders.items():
        declared.update(read_package(folder, package))
    table = TypeTable(declared)
    for package, kinds in KINDS.items():
        for kind in kinds.split():
            table.add(f"{package}.{kind}")
    lines = [f'"{name}":{json.dumps(table.types[name], separators=(",", ":"))}' for name in sorted(table.types)]
    TARGET.write_text("{\n" + ",\n".join(lines) + "\n}\n")
    print(f"{len(table.types)} types, {TARGET.stat().st_size} bytes")


if __name__ == "__main__":
    main()
