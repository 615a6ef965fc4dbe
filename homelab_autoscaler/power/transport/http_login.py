"""Basic and Digest authentication for HTTP devices."""

import base64
import re
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, override

from requests.auth import HTTPDigestAuth
from requests.utils import parse_dict_header

from homelab_autoscaler.power.driver import CredentialsError

if TYPE_CHECKING:
    import requests


class WeakLoginError(CredentialsError):
    """The device asked for a login that would expose the password."""


def basic_auth_header(user: str, password: str) -> dict[str, str]:
    """Return the Authorization header for Basic authentication."""
    encoded = base64.b64encode(f"{user}:{password}".encode()).decode()
    return {"Authorization": f"Basic {encoded}"}


def is_strong_digest(challenge: str) -> bool:
    """Return whether a WWW-Authenticate header asks for Digest with SHA-256 and a nonce from the client (RFC 7616)."""
    scheme, _, parameters = challenge.partition(" ")
    fields = parse_dict_header(parameters)
    return (
        scheme.lower() == "digest"
        and all(fields.get(name) for name in ("realm", "nonce"))
        and (fields.get("algorithm") or "").upper() == "SHA-256"
        and "auth" in (fields.get("qop") or "").split(",")
    )


def has_stale_nonce(challenge: str) -> bool:
    """Return whether a WWW-Authenticate header rejects only the nonce, and not the password."""
    return re.search(r'\bstale="?true', challenge, re.IGNORECASE) is not None


class AnyDigestAuth(HTTPDigestAuth):
    """Also answers the challenges of Intel AMT, whose lists may have spaces instead of commas, or both.

    See https://github.com/device-management-toolkit/rps/issues/779.
    """

    @override
    def handle_401(self, r: requests.Response, **kwargs: Any) -> requests.Response:
        """Rewrite the challenge into the form that `requests` understands, and answer it."""
        challenge = re.sub(r'"\s+(?=\w+=)', '", ', r.headers.get("WWW-Authenticate", ""))
        fields = parse_dict_header(re.sub("(?i)digest ", "", challenge, count=1))
        if r.status_code != HTTPStatus.UNAUTHORIZED or not fields.get("nonce") or "realm" not in fields:
            return r
        if "auth" in re.split(r"[,\s]", fields.get("qop") or ""):
            challenge = challenge.replace(f'"{fields["qop"]}"', '"auth"')
        r.headers["WWW-Authenticate"] = challenge
        return super().handle_401(r, **kwargs)


class StrongDigestAuth(HTTPDigestAuth):
    """Ignores weaker challenges, which an attacker on the network could send in place of the device's."""

    @override
    def handle_401(self, r: requests.Response, **kwargs: Any) -> requests.Response:
        """Answer the challenge only if it is strong."""
        return super().handle_401(r, **kwargs) if is_strong_digest(r.headers.get("WWW-Authenticate", "")) else r
