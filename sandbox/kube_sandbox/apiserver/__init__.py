"""An embedded Kubernetes API server for tests and the demo.

Start reading at `server.py`, which wires the parts together, and `pipeline.py`, which routes each request.
See docs/contributing/architecture.md for the differences from kube-apiserver.

Packages:
    transport: The HTTP server and the in-process client.
    auth: Authentication and RBAC authorization.
    handlers: The get, list, watch, create, update, patch and delete verbs, and subresources.
    serializer: Decoding of JSON, YAML and protobuf request bodies.
    patch: The JSON patch, merge patch and strategic merge patch algorithms.
    fieldmanager: managedFields and server-side apply.
    schema: Field metadata, CRD schema validation and CEL.
    admission: Validating admission policies and webhooks.
    registry: The served resources and the logic common to all of them.
    builtin: Defaulting, validation and printer columns of the built-in kinds.
    store: In-memory storage, which takes the place of etcd.
    presentation: Response encoding, Tables, discovery and OpenAPI.
"""

from kube_sandbox.apimachinery.status import ApiStatusError
from kube_sandbox.apiserver.faults import Fault, Faults
from kube_sandbox.apiserver.request import User
from kube_sandbox.apiserver.server import ApiServer, ApiServerOptions
from kube_sandbox.apiserver.transport.local import LocalClient
from kube_sandbox.apiserver.writelog import Write, WriteLog

__all__ = [
    "ApiServer",
    "ApiServerOptions",
    "ApiStatusError",
    "Fault",
    "Faults",
    "LocalClient",
    "User",
    "Write",
    "WriteLog",
]
