"""Field metadata of all kinds, and validation of custom resources with OpenAPI schemas and CEL.

Start reading at `shape.py`.
"""
