"""Content negotiation based on the Accept header."""

from functools import lru_cache
from typing import NamedTuple

from kube_sandbox.apimachinery.status import not_acceptable


class Representation(NamedTuple):
    """The representation of a response body.

    Attributes:
        format: "json" or "yaml".
        form: "Table", "PartialObjectMetadata", "PartialObjectMetadataList", or empty for the object itself.
    """

    format: str = "json"
    form: str = ""

    @property
    def content_type(self) -> str:
        """The value of the Content-Type header."""
        return "application/yaml" if self.format == "yaml" else "application/json"


PLAIN_JSON = Representation()
_FORMS = {"Table", "PartialObjectMetadata", "PartialObjectMetadataList"}
_JSON_MEDIA_TYPES = {"application/json", "*/*", "application/*", ""}


@lru_cache(maxsize=256)
def negotiate(accept: str) -> Representation:
    """Return the first supported representation in an Accept header.

    Quality values are ignored because Kubernetes clients list media types in order of preference.

    Raises:
        ApiStatusError: 406 if no entry is supported.
    """
    if not accept:
        return PLAIN_JSON
    for entry in accept.split(","):
        media_type, *parameters = (part.strip() for part in entry.split(";"))
        options = dict(part.split("=", 1) for part in parameters if "=" in part)
        # For example, `application/json;as=Table;g=meta.k8s.io;v=v1` gives the form, its group and its version.
        form = options.get("as", "")
        if form and (
            form not in _FORMS or options.get("g") != "meta.k8s.io" or options.get("v") not in {"v1", "v1beta1"}
        ):
            continue
        if media_type in _JSON_MEDIA_TYPES:
            return Representation("json", form)
        if media_type == "application/yaml":
            return Representation("yaml", form)
    raise not_acceptable()


@lru_cache(maxsize=256)
def aggregated_discovery_version(accept: str) -> str:
    """Return the aggregated discovery version that an Accept header prefers, or "" for legacy discovery."""
    for entry in accept.split(","):
        media_type, *parameters = (part.strip() for part in entry.split(";"))
        options = dict(part.split("=", 1) for part in parameters if "=" in part)
        if options.get("g") == "apidiscovery.k8s.io" and options.get("as") == "APIGroupDiscoveryList":
            if options.get("v") in {"v2", "v2beta1"}:
                return options["v"]
            continue
        if media_type in _JSON_MEDIA_TYPES:
            return ""
    return ""
