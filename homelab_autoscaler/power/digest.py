"""HTTP Digest, which plugs ask for: the password itself never travels. Source: RFC 7616."""

from __future__ import annotations

import hashlib
import re
import secrets
from typing import Final

_HASHES: Final = {"SHA-256": hashlib.sha256, "MD5": hashlib.md5}
_FIELD: Final = re.compile(r'(\w+)=(?:"((?:[^"\\]|\\.)*)"|([^\s,"]+))')
_MAX_CHALLENGE: Final = 2048
"""Characters. Matching `_FIELD` takes quadratic time."""
_COUNT: Final = "00000001"


def digest_answer(challenge: str, algorithm: str, method: str, path: str, login: tuple[str, str]) -> str | None:
    """The Authorization header for one request.

    Args:
        challenge: the device's WWW-Authenticate header.
        algorithm: `SHA-256` or `MD5`.
        method: of the request.
        path: of the request, with its query.
        login: user and password.

    Returns:
        None if the device does not ask for this algorithm.
    """
    if len(challenge) > _MAX_CHALLENGE:
        return None
    scheme, _, rest = challenge.partition(" ")
    fields = {name.lower(): quoted or plain for name, quoted, plain in _FIELD.findall(rest)}
    if scheme.lower() != "digest" or fields.get("algorithm", "MD5").upper() != algorithm or "nonce" not in fields:
        return None

    def digest(text: str) -> str:
        return _HASHES[algorithm](text.encode()).hexdigest()

    user, password = login
    realm, nonce, client = fields.get("realm", ""), fields["nonce"], secrets.token_hex(8)
    whose, what = digest(f"{user}:{realm}:{password}"), digest(f"{method}:{path}")
    parts = {"username": user, "realm": realm, "nonce": nonce, "uri": path}
    if "qop" in fields:
        parts["response"] = digest(f"{whose}:{nonce}:{_COUNT}:{client}:auth:{what}")
        parts["cnonce"] = client
    else:
        parts["response"] = digest(f"{whose}:{nonce}:{what}")
    if "opaque" in fields:
        parts["opaque"] = fields["opaque"]
    text = ", ".join(f'{name}="{value}"' for name, value in parts.items())
    return f"Digest {text}, algorithm={algorithm}" + (f", qop=auth, nc={_COUNT}" if "qop" in fields else "")
