"""Tests how the client verifies an API server whose CA is self-made."""

import base64
from types import SimpleNamespace

import pytest
import urllib3
from http_helpers import notification_receiver
from private_ca import private_ca

from homelab_autoscaler.runtime import ClientConfig


@pytest.fixture
def server(tmp_path):
    ca, tls = private_ca(tmp_path)
    with notification_receiver(tls) as receiver:
        yield SimpleNamespace(url=receiver.url, ca=ca)


def post(url, ca):
    ca_data = base64.b64encode(ca).decode()
    kubeconfig = {
        "current-context": "home",
        "clusters": [{"name": "home", "cluster": {"server": url, "certificate-authority-data": ca_data}}],
        "users": [{"name": "admin", "user": {"token": "secret"}}],
        "contexts": [{"name": "home", "context": {"cluster": "home", "user": "admin"}}],
    }
    with ClientConfig.from_kubeconfig(kubeconfig).make_pool(1) as pool:
        return pool.request("POST", "/", body=b"{}").status


def test_client_accepts_the_ca_of_its_kubeconfig(server):
    assert post(server.url, server.ca) == 200


def test_client_rejects_another_ca(server, tmp_path):
    with pytest.raises(urllib3.exceptions.SSLError, match="CERTIFICATE_VERIFY_FAILED"):
        post(server.url, private_ca(tmp_path)[0])


def test_client_rejects_another_host_name(server):
    with pytest.raises(urllib3.exceptions.SSLError, match="Hostname mismatch"):
        post(server.url.replace("127.0.0.1", "localhost"), server.ca)
