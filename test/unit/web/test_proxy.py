"""Forward-auth without a name prefix."""

import asyncio

import pytest
from aiohttp import web
from aiohttp.test_utils import make_mocked_request
from runtime_helpers import FakeClock

from homelab_autoscaler.settings import Settings
from homelab_autoscaler.web.auth.proxy import SECRET_HEADER, ProxyAuth, ProxyOptions
from homelab_autoscaler.web.auth.tokens import ClusterAccess


def test_empty_prefix_keeps_names_but_rejects_reserved_ones(tmp_path):
    (secret := tmp_path / "secret").write_text("s" * 32)
    cluster = ClusterAccess(None, FakeClock(), Settings(), "operator")
    auth = ProxyAuth(cluster, None, ProxyOptions(secret, "User", "Groups", ",", prefix=""), "default")

    def authenticate(user, groups):
        headers = {SECRET_HEADER: secret.read_text(), "User": user, "Groups": groups}
        return asyncio.run(auth.authenticate(make_mocked_request("GET", "/", headers)))

    assert authenticate("ada", "family").name == "ada"
    for names in (("system:admin", ""), ("eve", "a, system:masters")):
        with pytest.raises(web.HTTPForbidden):
            authenticate(*names)
