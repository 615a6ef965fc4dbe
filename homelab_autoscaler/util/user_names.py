"""The names under which users appear in pages, statuses, events and notifications."""

import re
import secrets
from typing import Final

_SERVICE_ACCOUNT: Final = re.compile(
    r"system:serviceaccount:[^:]+:(web-login-(?P<device>[^:]+)-[0-9a-f]{8}|(?P<name>[^:]+))"
)


def new_device_account_name(device: str) -> str:
    """Return a new name for the ServiceAccount of a device that `web-login` signs in."""
    return f"web-login-{device}-{secrets.token_hex(4)}"


def display_name(username: str) -> str:
    """Shorten a ServiceAccount's username to its device, such as `phone`, or to its name. Other names are unchanged.

    Different users can have the same display name, so never use it to authorize or in an audit log.
    """
    match = _SERVICE_ACCOUNT.fullmatch(username)
    return match["device"] or match["name"] if match else username
