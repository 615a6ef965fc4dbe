"""Reads what an API server reports about itself."""

from http import HTTPStatus
from typing import TYPE_CHECKING

import orjson

from homelab_autoscaler.runtime.client.decoding import MAX_BUFFERED_BYTES
from homelab_autoscaler.runtime.errors import from_reply

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_autoscaler.runtime.client.client import Client
    from homelab_autoscaler.runtime.clock import Clock


def server_version(client: Client, clock: Clock) -> str:
    """Return the version that an API server reports, such as `v1.34.1`, or "" if it reports none.

    Raises:
        ApiError: The request failed.
    """
    return str(get_document(client, clock, "/version").get("gitVersion") or "")


def get_document(client: Client, clock: Clock, path: str) -> JsonObject:
    """Get a discovery document. Return {} if it does not exist."""
    reply = client.transport.request("GET", path, max_body=MAX_BUFFERED_BYTES)
    reply.close()  # Discards the rest of an oversized response, which only a hostile workload cluster would send.
    if reply.status == HTTPStatus.NOT_FOUND:
        return {}
    if reply.status >= HTTPStatus.BAD_REQUEST:
        raise from_reply(reply.status, reply.body, reply.headers, clock.now())
    document: JsonObject = orjson.loads(reply.body)
    return document
