"""The table of the JSON API's endpoints, and the OpenAPI description that is generated from it."""

import json
import re
from functools import cache
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from pydantic import TypeAdapter

from homelab_autoscaler.views.base import type_adapter
from homelab_autoscaler.web.api import (
    Energy,
    Error,
    History,
    JsonApi,
    Machine,
    Pool,
    SchemaWithoutTitles,
    Summary,
    schema,
)
from homelab_autoscaler.web.controls.json_api import ActionPreview, ActionResult
from homelab_autoscaler.web.controls.table import CONTROLS
from homelab_autoscaler.web.urls import API

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping

    from pydantic.json_schema import JsonSchemaMode

    from homelab_autoscaler.web.auth import User


class ReadEndpoint(NamedTuple):
    """A GET endpoint. `response` is None for a document that has its own specification."""

    name: str
    path: str
    summary: str
    response: type | None
    read: Callable[[JsonApi, User, Mapping[str, str]], bytes]


@cache
def _encoded(generate: Callable[[], dict[str, Any]]) -> bytes:
    return json.dumps(generate()).encode()


READ_ENDPOINTS: Final = (
    ReadEndpoint(
        "getSummary", "/summary", "Totals, without any names.", Summary, lambda api, user, _: api.summary(user)
    ),
    ReadEndpoint("getPool", "/pool", "All pools, machines and schedules.", Pool, lambda api, user, _: api.pool(user)),
    ReadEndpoint(
        "getMachine",
        "/machines/{namespace}/{name}",
        "One machine, with its explanation and status changes.",
        Machine,
        lambda api, user, path: api.machine(user, path["namespace"], path["name"]),
    ),
    ReadEndpoint(
        "getMachineHistory",
        "/machines/{namespace}/{name}/history",
        "The boots of the last 35 days, with their causes and a summary. The machine may be deleted.",
        History,
        lambda api, user, path: api.history(user, path["namespace"], path["name"]),
    ),
    ReadEndpoint(
        "getMachineEnergy",
        "/machines/{namespace}/{name}/energy",
        "The energy, cost and savings of one machine in each month. The machine may be deleted.",
        Energy,
        lambda api, user, path: api.machine_energy(user, path["namespace"], path["name"]),
    ),
    ReadEndpoint(
        "getEnergy",
        "/energy",
        "The energy, cost and savings of each month, by pool and machine. They can be a minute old.",
        Energy,
        lambda api, user, _: api.energy(user),
    ),
    ReadEndpoint("getSchema", "/schema", "The JSON Schema of the reports.", None, lambda *_: _encoded(schema)),
    ReadEndpoint("getOpenAPI", "/openapi.json", "This description.", None, lambda *_: _encoded(openapi)),
)

_ERRORS: Final = {
    HTTPStatus.BAD_REQUEST: "The body is not valid JSON, or the URL has query parameters.",
    HTTPStatus.UNAUTHORIZED: "The token is missing or invalid.",
    HTTPStatus.FORBIDDEN: "RBAC, a webhook or an admission policy denied the request, or the web UI is read-only.",
    HTTPStatus.NOT_FOUND: "The object does not exist.",
    HTTPStatus.CONFLICT: "The action is not possible in the current state, or `revision` is outdated.",
    HTTPStatus.REQUEST_ENTITY_TOO_LARGE: "The body is too large.",
    HTTPStatus.UNSUPPORTED_MEDIA_TYPE: "The content type is not application/json.",
    HTTPStatus.UNPROCESSABLE_ENTITY: "A field is unknown, missing or invalid. The error starts with its name.",
    HTTPStatus.SERVICE_UNAVAILABLE: "A request to the Kubernetes API server failed.",
}
_READ_ERRORS: Final = (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN, HTTPStatus.SERVICE_UNAVAILABLE)
_SCHEMAS: Final = "#/components/schemas/"


class _Operation(NamedTuple):
    method: str
    path: str
    name: str
    summary: str
    response: type | None
    errors: tuple[HTTPStatus, ...]
    body: type | None = None


def _operations() -> Iterator[_Operation]:
    errors: tuple[HTTPStatus, ...]
    for read in READ_ENDPOINTS:
        errors = (*_READ_ERRORS, HTTPStatus.NOT_FOUND) if "{name}" in read.path else _READ_ERRORS
        yield _Operation("get", read.path, read.name, read.summary, read.response, errors)
    for control in CONTROLS:
        name = f"{control.action}{control.target.noun.title()}"
        summary = f"Preview the action `{control.action}` without changing anything."
        errors = (*_READ_ERRORS, HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT)
        yield _Operation("get", control.path, f"{name}Preview", summary, ActionPreview, errors)
        yield _Operation("post", control.path, name, control.summary, ActionResult, tuple(_ERRORS), control.body)


def openapi() -> dict[str, Any]:
    """Return the OpenAPI 3.1 description of the API."""
    operations = list(_operations())
    modes: dict[type, JsonSchemaMode] = {Error: "serialization"}
    modes |= {operation.response: "serialization" for operation in operations if operation.response}
    modes |= {operation.body: "validation" for operation in operations if operation.body}
    _, definitions = TypeAdapter.json_schemas(
        [(type_, mode, type_adapter(type_)) for type_, mode in modes.items()],
        ref_template=_SCHEMAS + "{model}",
        schema_generator=SchemaWithoutTitles,
    )
    paths: dict[str, dict[str, Any]] = {}
    for operation in operations:
        paths.setdefault(API + operation.path, {})[operation.method] = _describe(operation)
    return {
        "openapi": "3.1.0",
        "info": {"title": "Homelab Autoscaler", "version": "v1"},
        "security": [{"token": []}],
        "paths": paths,
        "components": {
            "securitySchemes": {"token": {"type": "http", "scheme": "bearer"}},
            "responses": {
                f"Error{code}": {"description": text, "content": _json_content(Error)} for code, text in _ERRORS.items()
            },
            "schemas": definitions["$defs"],
        },
    }


def _describe(operation: _Operation) -> dict[str, Any]:
    errors = {str(code): {"$ref": f"#/components/responses/Error{code}"} for code in sorted(operation.errors)}
    description = {
        "operationId": operation.name,
        "summary": operation.summary,
        "parameters": [
            {"name": name, "in": "path", "required": True, "schema": {"type": "string"}}
            for name in re.findall(r"{(\w+)}", operation.path)
        ],
        "responses": {"200": {"description": "Success.", "content": _json_content(operation.response)}, **errors},
    }
    if operation.body:
        description["requestBody"] = {"required": True, "content": _json_content(operation.body)}
    return description


def _json_content(type_: type | None) -> dict[str, Any]:
    return {"application/json": {"schema": {"$ref": _SCHEMAS + type_.__name__} if type_ else {"type": "object"}}}
