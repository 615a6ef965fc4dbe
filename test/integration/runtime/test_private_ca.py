"""Tests TLS with a CA that has no key usage extension, such as one from `openssl req -x509`."""

import base64
import ssl

import pytest
import urllib3
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from devices.talos import issue
from http_helpers import notification_receiver

from homelab_autoscaler.runtime import ClientConfig

CA, OTHER_CA = issue("home"), issue("other")


@pytest.fixture
def server(tmp_path):
    certificate, key = issue("server", CA)
    private = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    (tmp_path / "server.pem").write_bytes(certificate.public_bytes(Encoding.PEM) + private)
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "server.pem")
    with notification_receiver(tls) as receiver:
        yield receiver


def post(url, authority):
    ca_data = base64.b64encode(authority[0].public_bytes(Encoding.PEM)).decode()
    kubeconfig = {
        "current-context": "home",
        "clusters": [{"name": "home", "cluster": {"server": url, "certificate-authority-data": ca_data}}],
        "users": [{"name": "admin", "user": {"token": "secret"}}],
        "contexts": [{"name": "home", "context": {"cluster": "home", "user": "admin"}}],
    }
    with ClientConfig.from_kubeconfig(kubeconfig).make_pool(1) as pool:
        return pool.request("POST", "/", body=b"{}").status


def test_client_accepts_the_ca_of_its_kubeconfig(server):
    assert post(server.url, CA) == 200


def test_client_rejects_another_ca(server):
    with pytest.raises(urllib3.exceptions.SSLError, match="CERTIFICATE_VERIFY_FAILED"):
        post(server.url, OTHER_CA)


def test_client_rejects_another_host_name(server):
    with pytest.raises(urllib3.exceptions.SSLError, match="Hostname mismatch"):
        post(server.url.replace("127.0.0.1", "localhost"), CA)
