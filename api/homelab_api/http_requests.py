"""The requests in the settings of the `http` power driver. See docs/guides/power/http.md."""

import re
from typing import Annotated, Final

from pydantic import Field

from homelab_api.meta import KubeModel
from homelab_api.schema import Bounds, ListType, OneOf

SECRET_PLACEHOLDER: Final = re.compile(r"\$\(secret\.([-.\w]+)\)")
"""Stands for a value of the Secret. Helm would replace `{{ KEY }}` in a manifest, and Flux `${KEY}`."""
_Expression = Annotated[str | None, Bounds(min_length=1, max_length=256)]
StateValues = Annotated[
    list[Annotated[str, Bounds(min_length=1, max_length=128)]], ListType("atomic"), Bounds(min_items=1, max_items=8)
]


class HttpRequest(KubeModel):
    """A request to `address`. In its path, headers and body, `$(secret.KEY)` is replaced with a value of the Secret."""

    method: Annotated[str, OneOf(("GET", "POST", "PUT", "PATCH", "DELETE"))] = "GET"
    """HTTP method."""
    path: Annotated[str, Bounds(min_length=1, max_length=1024)]
    """Path and query, starting with a slash."""
    headers: Annotated[dict[str, Annotated[str, Bounds(max_length=1024)]], Bounds(max_properties=16)] = Field(
        default_factory=dict
    )
    """Additional headers."""
    body: Annotated[str, Bounds(max_length=4096)] = ""
    """Body. It is JSON unless `headers` has a `Content-Type`."""


class HttpCommand(HttpRequest):
    """A request that changes the power state."""

    expect: _Expression = None
    """Regular expression that the response must contain. Use it if the API reports errors with status 200."""


class HttpQuery(HttpRequest):
    """A request that only reads a value. By default, the value is the whole response."""

    field: _Expression = None
    """Dotted path to the value in a JSON response, for example `relays.0.ison`."""
    pattern: _Expression = None
    """Regular expression that finds the value in the response, or in `field`. Its first group is the value."""


class HttpStatus(HttpQuery):
    """A request that reads the power state. A value that is in neither list means that the state is unknown."""

    on_values: StateValues
    """Values that mean on. Case is ignored."""
    off_values: StateValues
    """Values that mean off. Case is ignored."""


class HttpMeter(HttpQuery):
    """A request that reads the current power draw."""

    unit: Annotated[str, OneOf(("W", "mW", "kW"))] = "W"
    """Unit of the value."""
