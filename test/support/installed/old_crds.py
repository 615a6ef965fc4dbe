"""The CRDs of a fictitious previous release, in which slots have no `spec.power`."""

from homelab_api import names
from homelab_api.crd import definitions
from homelab_api.revision import SCHEMA_REVISION


def previous_release_crds() -> list[dict]:
    crds = definitions()
    for crd in crds:
        crd["metadata"]["annotations"][names.ANNOTATION_SCHEMA] = str(SCHEMA_REVISION - 1)
        spec = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]
        if crd["spec"]["names"]["kind"] == "Node":
            del spec["properties"]["power"], spec["x-kubernetes-validations"]
    return crds
