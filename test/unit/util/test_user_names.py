"""The names under which users are shown."""

import pytest

from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.claim.sources import MANUAL
from homelab_autoscaler.slot.requests import Off
from homelab_autoscaler.util.user_names import display_name, new_device_account_name

ACCOUNT = "system:serviceaccount:homelab-autoscaler-system:{}".format


@pytest.mark.parametrize(
    ("username", "shown"),
    [
        (ACCOUNT(new_device_account_name("phone")), "phone"),
        (ACCOUNT(new_device_account_name("kid-2-0123abcd")), "kid-2-0123abcd"),
        (ACCOUNT("backup"), "backup"),
        (ACCOUNT("web-login-kid"), "web-login-kid"),
        ("alice@example.com", "alice@example.com"),
        ("system:admin", "system:admin"),
    ],
    ids=lambda name: name.partition(":")[0],  # A device's account has a random part.
)
def test_requests_modes_and_reasons_name_the_device_or_the_service_account(username, shown):
    assert display_name(username) == shown
    assert MANUAL.describe(username) == f"a user ({shown})"
    assert Off(by=username).describe() == f"set to off by {shown} until further notice"
    assert Actor(None, None, username).with_name("games") == f"games (by {shown})"
