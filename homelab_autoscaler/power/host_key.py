"""Fetches the public key of an SSH server for the slot's `hostKey` field."""

from __future__ import annotations

import asyncio
from typing import Final

import asyncssh

_TIMEOUT: Final = 15.0


def host_key(host: str, port: int) -> str:
    """Return the server's key type and public key on one line, without a comment.

    Raises:
        OSError: The server did not respond.
        asyncssh.Error: The key exchange failed.
    """
    return asyncio.run(_fetch_key(host, port)).export_public_key().decode().strip()


async def _fetch_key(host: str, port: int) -> asyncssh.SSHKey:
    async with asyncio.timeout(_TIMEOUT):
        key = await asyncssh.get_server_host_key(host, port, config=None)
    if key is None:
        raise ConnectionError("it shows no key")
    return key
