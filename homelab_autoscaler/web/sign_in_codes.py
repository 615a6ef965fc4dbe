"""One-time codes, with which the `web-login` command passes a token to a browser.

The command encrypts the token with a random code, and adds it to the web UI's Secret. The code itself is not stored.
The operator removes the entry when a browser presents the code. See docs/security/threat-model.md.
"""

import base64
import hashlib
import json
import re
import secrets
from contextlib import suppress
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final, NamedTuple

from cryptography.fernet import Fernet, InvalidToken

from homelab_api.core import Secret
from homelab_autoscaler.install.permissions import WEB_UI_SERVICE
from homelab_autoscaler.runtime import ConflictError, MergePatch
from homelab_autoscaler.runtime.certs.store import read_entry
from homelab_autoscaler.runtime.client.objects import patch_metadata

if TYPE_CHECKING:
    from homelab_autoscaler.runtime import Client

CODE_MINUTES: Final = 5
MAX_SESSION: Final = timedelta(days=400)
"""Browsers keep a cookie no longer than this."""
_ALPHABET: Final = "23456789ABCDEFGHJKLMNPQRSTUVWXYZ"
"""Without 0, O, 1 and I, which look alike. The 16 characters of a code have 80 bits."""
_ENTRY: Final = re.compile(r"sign-in\.(?P<expires>[0-9]+)\.\w+")
_CONFLICT_RETRIES: Final = 3


class Login(NamedTuple):
    """A token, and the Unix time at which its session ends."""

    token: str
    expires: int


def issue_code(client: Client, secret: Secret, login: Login, now: datetime) -> str:
    """Store a login in the web UI's Secret, and return its code. Expired entries are removed."""
    code = "-".join("".join(secrets.choice(_ALPHABET) for _ in range(4)) for _ in range(4))
    key = f"sign-in.{int(now.timestamp()) + CODE_MINUTES * 60}.{secrets.token_hex(8)}"
    entry = Secret.encode({key: _cipher(code).encrypt(json.dumps(login).encode())})
    client.patch(Secret, secret.name, secret.namespace, MergePatch({"data": _expired(secret, now) | entry}))
    return code


def redeem_code(client: Client, namespace: str, code: str, now: datetime) -> Login | None:
    """Remove a code's login from the Secret and return it. Return None if the code is wrong, used or expired.

    The removal is conditional on the Secret's version, so only one request of one replica succeeds. After a crash or a
    lost response, the code can be used up without a session.

    Raises:
        ApiError: The Secret could not be read or written.
    """
    for _ in range(_CONFLICT_RETRIES):
        with suppress(ConflictError):
            return _take_login(client, namespace, code, now)
    return _take_login(client, namespace, code, now)


def _take_login(client: Client, namespace: str, code: str, now: datetime) -> Login | None:
    secret = client.get(Secret, WEB_UI_SERVICE, namespace)
    login, removed = None, _expired(secret, now)
    for key in filter(_ENTRY.fullmatch, secret.data.keys() - removed.keys()):
        with suppress(InvalidToken):
            login = Login(*json.loads(_cipher(code).decrypt(read_entry(secret, key))))
            removed[key] = None
    if removed:
        patch_metadata(client, secret, {}, data=removed)
    return login


def _expired(secret: Secret, now: datetime) -> dict[str, None]:
    """Return a merge patch for the Secret's data that removes the expired entries."""
    entries = filter(None, map(_ENTRY.fullmatch, secret.data))
    return {entry[0]: None for entry in entries if int(entry["expires"]) <= now.timestamp()}


def _cipher(code: str) -> Fernet:
    characters = re.sub(r"[^0-9A-Z]", "", code.upper())
    return Fernet(base64.urlsafe_b64encode(hashlib.sha256(characters.encode()).digest()))
