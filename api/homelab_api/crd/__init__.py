"""Generates CustomResourceDefinitions from the API types. Start with `definition`.

This package is slow to import and the controllers do not need it, so import it only where CRDs are generated.
"""

from homelab_api.crd.definition import CATEGORY, DEFINITIONS, Definition, PrinterColumn, definitions
from homelab_api.crd.openapi import SchemaError, model_description, nested_models, object_schema
from homelab_api.docstrings import field_descriptions

__all__ = [
    "CATEGORY",
    "DEFINITIONS",
    "Definition",
    "PrinterColumn",
    "SchemaError",
    "definitions",
    "field_descriptions",
    "model_description",
    "nested_models",
    "object_schema",
]
