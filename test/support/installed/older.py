"""An older version, made of this one: its slots have no `spec.power`."""

from homelab_api import names
from homelab_api.crd import definitions
from homelab_api.revision import SCHEMA


def older_definitions() -> list[dict]:
    found = definitions()
    for crd in found:
        crd["metadata"]["annotations"][names.ANNOTATION_SCHEMA] = str(SCHEMA - 1)
        spec = crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]
        if crd["spec"]["names"]["kind"] == "Node":
            del spec["properties"]["power"], spec["x-kubernetes-validations"]
    return found
