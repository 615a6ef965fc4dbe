"""HTTPS devices with outdated TLS, played by nginx and by the test server of GnuTLS."""

import hashlib
import socket
import socketserver
import ssl
import struct
import subprocess
from types import SimpleNamespace

import pytest
from devices.amt import Amt
from devices.home_assistant import HomeAssistant
from devices.http import Redfish
from devices.process import ServerProcess, tcp_ready
from devices.scripted import serving
from driver_pages import PageCommand

from homelab_autoscaler.cli.init.https import read_certificate
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode
from kube_sandbox.net import free_port

pytestmark = pytest.mark.partners

# The protocol, the cipher and the certificate of each server.
SERVERS = {
    "rsa-key-exchange": ("TLSv1.2", "AES256-SHA", "strong"),
    "tls-1.0": ("TLSv1", "AES128-SHA", "strong"),  # https://github.com/Ylianst/MeshCentral/issues/6565
    "tls-1.1": ("TLSv1.1", "ECDHE-RSA-AES128-SHA", "strong"),
    "small-key": ("TLSv1.2", "AES128-GCM-SHA256", "weak"),
    "only-small-key": ("TLSv1.2", "ECDHE-RSA-AES128-GCM-SHA256", "weak"),
    "current": ("TLSv1.3", "HIGH", "strong"),
}
TRUST_FIELDS = ["caSecretName", "certificateSha256", "insecureSkipVerify"]


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    """Self-signed certificates for 127.0.0.1."""
    folder = tmp_path_factory.mktemp("certificates")
    for name, options in {"strong": "rsa:2048 -sha256", "weak": "rsa:1024 -sha1"}.items():
        command = f"openssl req -x509 -nodes -subj /CN={name} -addext subjectAltName=IP:127.0.0.1 -newkey {options}"
        subprocess.run(f"{command} -keyout {name}.key -out {name}.crt".split(), cwd=folder, check=True, timeout=60)
    return folder


@pytest.fixture(scope="module")
def nginx(certificates):
    """One port for each of `SERVERS`. The path `/PORT/` leads to the device on that port."""
    ports = {name: free_port() for name in SERVERS}
    servers = "".join(
        f"""server {{
            listen 127.0.0.1:{ports[name]} ssl;
            ssl_protocols {protocol}; ssl_ciphers {cipher}:@SECLEVEL=0;
            ssl_certificate {key}.crt; ssl_certificate_key {key}.key;
            location ~ ^/([0-9]+)(/.*) {{ proxy_pass http://127.0.0.1:$1$2; }}
        }}"""
        for name, (protocol, cipher, key) in SERVERS.items()
    )
    paths = "".join(f"{kind}_temp_path tmp;" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (certificates / "nginx.conf").write_text(
        f"daemon off; master_process off; pid pid; events {{}} http {{ access_log off; {paths} {servers} }}"
    )
    command = ["/usr/sbin/nginx", "-p", certificates, "-c", "nginx.conf", "-e", "stderr"]
    process = ServerProcess(command, certificates / "nginx.log", tcp_ready(ports["current"]))
    yield ports
    process.stop()


def trust(certificates, key, field):
    """Return the settings and the Secret value that trust a certificate."""
    pem = (certificates / f"{key}.crt").read_text()
    fingerprint = hashlib.sha256(ssl.PEM_cert_to_DER_cert(pem)).hexdigest()
    value = {"caSecretName": "device", "certificateSha256": fingerprint, "insecureSkipVerify": True}[field]
    return SimpleNamespace(settings={field: value}, secret={"ca.crt": pem})


@pytest.fixture
def power_on(runner, nginx, certificates, tmp_path):
    def run(server, field, *, kind=Redfish, key=None, host="127.0.0.1", **settings):
        trusted = trust(certificates, key or SERVERS[server][2], field)
        with kind(tmp_path) as device:
            address = f"https://{host}:{nginx[server]}/{device.address.rpartition(':')[2]}"
            secrets = device.secrets | trusted.secret
            code = runner.switch(device, PowerAction.ON, secrets, address=address, **trusted.settings, **settings)
            assert device.machine.on is (code is ExitCode.DONE)
            return code

    return run


def assert_names_the_setting(message):
    assert "TLS handshake" in message
    assert "legacyTls: true" in message
    assert "certificate" not in message.lower()


@pytest.mark.parametrize(
    ("server", "field"),
    [
        ("rsa-key-exchange", "certificateSha256"),
        ("tls-1.0", "caSecretName"),
        ("tls-1.0", "certificateSha256"),
        ("tls-1.1", "insecureSkipVerify"),
        ("small-key", "insecureSkipVerify"),
        ("only-small-key", "caSecretName"),
    ],
)
def test_outdated_tls_needs_the_opt_in(runner, power_on, server, field):
    assert power_on(server, field) is ExitCode.CREDENTIALS
    assert_names_the_setting(runner.messages[-1])
    assert power_on(server, field, legacyTls=True) is ExitCode.DONE, runner.messages


def test_opt_in_works_for_other_drivers_and_current_servers(runner, power_on):
    assert power_on("tls-1.0", "caSecretName", kind=HomeAssistant, legacyTls=True) is ExitCode.DONE, runner.messages
    assert power_on("current", "caSecretName", legacyTls=True) is ExitCode.DONE, runner.messages


@pytest.mark.parametrize(
    ("field", "change"),
    [
        ("caSecretName", {"key": "weak"}),
        ("certificateSha256", {"key": "weak"}),
        ("caSecretName", {"host": "localhost"}),
    ],
)
def test_opt_in_still_verifies_the_certificate(runner, power_on, field, change):
    assert power_on("tls-1.0", field, legacyTls=True, **change) is ExitCode.CREDENTIALS
    assert "is not trusted" in runner.messages[-1]


@pytest.mark.parametrize("field", TRUST_FIELDS)
def test_server_without_secure_renegotiation_needs_the_opt_in(runner, certificates, tmp_path, field):
    """https://github.com/Ylianst/MeshCommander/issues/120. OpenSSL cannot play such a server."""
    port, trusted, pc = free_port(), trust(certificates, "strong", field), Amt(tmp_path)
    command = ["gnutls-serv", "--http", "--disable-client-cert", f"--port={port}"]
    command += ["--priority=NORMAL:-VERS-TLS1.3:%DISABLE_SAFE_RENEGOTIATION"]
    command += [f"--x509certfile={certificates}/strong.crt", f"--x509keyfile={certificates}/strong.key"]
    server = ServerProcess(command, tmp_path / "gnutls.log", tcp_ready(port))
    settings = {"address": f"https://127.0.0.1:{port}", **trusted.settings}
    bmc = Redfish(tmp_path)
    try:
        assert runner.switch(pc, PowerAction.QUERY, pc.secrets | trusted.secret, **settings) is ExitCode.CREDENTIALS
        assert_names_the_setting(runner.messages[-1])
        assert read_certificate(settings["address"]).needs_legacy_tls
        runner.switch(bmc, PowerAction.QUERY, bmc.secrets | trusted.secret, legacyTls=True, **settings)
        assert "not a JSON object" in runner.messages[-1], "the driver should have received the server's HTML page"
    finally:
        server.stop()


@pytest.mark.parametrize("linger", [0, 1], ids=["closed", "reset"])
def test_device_that_disconnects_during_the_handshake_is_retried(runner, tmp_path, linger):
    attempts = []

    def disconnect(connection, _client):
        attempts.append(connection.recv(4096))
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", linger, 0))
        connection.close()

    with serving(socketserver.TCPServer, disconnect) as port:
        code = runner.switch(
            Redfish(tmp_path), PowerAction.ON, address=f"https://127.0.0.1:{port}", insecureSkipVerify=True
        )
    assert (code, len(attempts) > 2) == (ExitCode.CONNECTION, True)
    assert_names_the_setting(runner.messages[-1])


def test_init_and_the_documented_commands_find_the_fingerprint(nginx, certificates):
    expected = trust(certificates, "strong", "certificateSha256").settings["certificateSha256"]
    assert read_certificate(f"https://127.0.0.1:{nginx['tls-1.0']}").fingerprint == expected
    outdated = {name for name, port in nginx.items() if read_certificate(f"https://127.0.0.1:{port}").needs_legacy_tls}
    assert outdated == SERVERS.keys() - {"current", "only-small-key"}, "a pin accepts a small key"
    for command, example, server in (
        (PageCommand("redfish.md", "openssl s_client -connect"), "10.0.0.21:443", "current"),
        (PageCommand("redfish.md", "openssl s_client -cipher"), "10.0.0.21:443", "tls-1.0"),
        (PageCommand("amt.md", "openssl s_client"), "10.0.0.24:16993", "rsa-key-exchange"),
    ):
        assert expected in command.run({example: f"127.0.0.1:{nginx[server]}"}).replace(":", "").lower()
