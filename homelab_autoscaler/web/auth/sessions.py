"""The session cookie of the operator's web UI, and the key that encrypts it."""

import secrets
from typing import TYPE_CHECKING, Final, override

from aiohttp_session.cookie_storage import EncryptedCookieStorage

from homelab_autoscaler.install.permissions import WEB_UI_SERVICE
from homelab_autoscaler.runtime.certs.store import SecretStore, read_entry
from homelab_autoscaler.web.sign_in_codes import MAX_SESSION

if TYPE_CHECKING:
    from aiohttp import web

    from homelab_autoscaler.runtime import Client

SESSION_COOKIE: Final = "__Host-homelab-session"
"""With this prefix, browsers do not let other subdomains set the cookie."""
SESSION_SECONDS: Final = 14 * 24 * 3600
"""The lifetime of a session with a pasted token."""
_KEY_ENTRY: Final = "session.key"
_KEY_BYTES: Final = 32


class CookieStorage(EncryptedCookieStorage):
    """Keeps a session in an encrypted cookie."""

    @override
    def load_cookie(self, request: web.Request) -> str | None:
        """Return the cookie's value. Ignore one that is not ASCII, for which the library would raise an exception."""
        value = super().load_cookie(request)
        return value if value and value.isascii() else None


def load_session_storage(client: Client, namespace: str) -> CookieStorage:
    """Return a storage with the key in the web UI's Secret, which all replicas share. A missing key is created.

    Raises:
        ApiError: The Secret could not be read or written.
    """
    store = SecretStore(client, namespace)
    secret = store.read(WEB_UI_SERVICE)
    while len(key := read_entry(secret, _KEY_ENTRY)) != _KEY_BYTES:
        # If another replica wrote first, this returns what it stored.
        secret = store.write(WEB_UI_SERVICE, {_KEY_ENTRY: secrets.token_bytes(_KEY_BYTES)}, secret)
    max_age = int(MAX_SESSION.total_seconds())  # Each session stores its own end.
    # With Strict, a link from another site or app would lead to the sign-in page.
    return CookieStorage(key, cookie_name=SESSION_COOKIE, max_age=max_age, secure=True, samesite="Lax")
