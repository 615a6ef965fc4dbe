"""The schema revision must increase whenever the fields of a CRD change."""

import hashlib

from homelab_api import names
from homelab_api.crd import definitions
from homelab_api.revision import FIELD_DIGESTS, SCHEMA_REVISION


def field_signatures(schema, path):
    """Yield one line per field, with the properties that decide whether the API server keeps its value."""
    kept = schema.get("x-kubernetes-preserve-unknown-fields", False)
    yield f"{path} {schema.get('type')} {sorted(schema.get('enum', []))} {kept}"
    below = {**schema.get("properties", {}), "[]": schema.get("items"), "*": schema.get("additionalProperties")}
    for name, part in below.items():
        if isinstance(part, dict):
            yield from field_signatures(part, f"{path}.{name}")


def test_schema_revision_matches_current_fields():
    crds = definitions()
    lines = [
        line
        for crd in crds
        for version in crd["spec"]["versions"]
        for line in field_signatures(
            version["schema"]["openAPIV3Schema"], f"{crd['metadata']['name']}/{version['name']}"
        )
    ]
    digest = hashlib.sha256("\n".join(sorted(lines)).encode()).hexdigest()[:16]
    assert FIELD_DIGESTS[-1] == digest, (
        f'append "{digest}" to FIELD_DIGESTS in homelab_api/revision.py and run generate_crds.py and generate_chart.py'
    )
    assert {crd["metadata"]["annotations"][names.ANNOTATION_SCHEMA] for crd in crds} == {str(SCHEMA_REVISION)}
