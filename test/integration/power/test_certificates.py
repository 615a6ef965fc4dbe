"""The TLS settings that `init` chooses, and what the drivers do with them when a device renews its certificate."""

import io
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import pytest
from cryptography import x509
from devices.amt import Amt
from devices.http import Redfish, Shelly
from devices.proxmox import Proxmox

from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.init import credentials, https
from homelab_autoscaler.cli.init.answers import Terminal, contradicts
from homelab_autoscaler.cli.init.settings import DeviceForm, Session
from homelab_autoscaler.power.request import DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.result import ExitCode, PowerResult
from homelab_autoscaler.runtime.certs import pki

YEAR = timedelta(days=365)


def create_ca(name, organization="Example"):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(pki, "_subject", lambda _: x509.Name.from_rfc4514_string(f"O={organization},CN={name}"))
        return pki.create_ca(name, datetime.now(UTC), 10 * YEAR)


def issue(ca, host="127.0.0.1"):
    return pki.issue_server_certificate(ca, [host], datetime.now(UTC), YEAR)


@pytest.fixture
def init(monkeypatch):
    """Return a function that fills in a device's settings, and returns them and the Secrets."""

    def run(device, answers="", secrets=(), **changes):
        monkeypatch.setattr("sys.stdin", io.StringIO(answers))
        monkeypatch.setattr(credentials, "get_or_none", lambda *_: None)
        installation = SimpleNamespace(validate_setting=lambda *_: None, client=None, namespace="")
        given = device.settings() | ({"cutRunning": True, "entity": "0"} if device.driver == "plug" else {}) | changes
        flags = SimpleNamespace(settings=lambda *_: given, secret_values=lambda *_: dict(device.secrets))
        terminal = Terminal(is_interactive=bool(answers))
        store = credentials.Credentials(installation, flags, terminal)
        store.new |= dict(secrets)
        session = Session(installation, flags, terminal, store, helm=None, ssh_limit=None)
        form = DeviceForm(session, SimpleNamespace(name="m"), SimpleNamespace(off="ssh"), device.driver, "startup")
        return form.fill("m", "pool"), store.new

    return run


def probe(runner, device, settings, secrets):
    return runner.run(PowerRequest(PowerAction.QUERY, (DriverStep(device.driver, settings),), 120), [device], secrets)


@pytest.fixture
def shelly(tmp_path):
    """A plug with HTTPS from the factory: https://shelly-api-docs.shelly.cloud/gen2/General/CustomHTTPSCertificates."""
    with Shelly(tmp_path) as plug:
        plug.present(issue(create_ca("Shelly"), "shelly.invalid"))
        yield plug


@pytest.fixture
def proxmox(tmp_path):
    """A cluster with its own CA, which is named as in src/PVE/Cluster/Setup.pm of pve-cluster."""
    with Proxmox(tmp_path) as cluster:
        cluster.ca = create_ca("Proxmox Virtual Environment", "PVE Cluster Manager CA")
        cluster.cluster_ca, cluster.address = cluster.ca.certificate.decode(), cluster.https_origin()
        cluster.present(issue(cluster.ca))
        yield cluster


def test_redirect_to_https_is_not_followed_and_names_the_fix(runner, shelly):
    assert runner.switch(shelly, PowerAction.ON) is ExitCode.REJECTED
    assert "requires HTTPS. Use https:// in address, and set certificateSha256" in runner.messages[-1]
    assert (shelly.logins, shelly.commands()) == ([], [])


def test_init_switches_to_https_and_pins_the_certificate_without_a_login(runner, init, shelly):
    settings, secrets = init(shelly)
    assert (settings["address"], shelly.logins) == (shelly.https_origin(), [])
    assert not contradicts("plug", settings, shelly.settings()), "init can run again with the same flags"
    assert probe(runner, shelly, settings, secrets) is ExitCode.DONE, runner.messages

    shelly.present(issue(create_ca("Shelly")))
    shelly.logins.clear()
    assert (probe(runner, shelly, settings, secrets), shelly.logins) == (ExitCode.CREDENTIALS, [])
    assert "If the device renews its certificate, set caSecretName" in runner.messages[-1]


@pytest.mark.parametrize("origin", ["https://127.0.0.1", "https://127.0.0.2:{}", "http://127.0.0.1:{}", "https://["])
def test_init_keeps_the_address_if_the_redirect_may_lead_to_another_device(shelly, origin):
    shelly.https_origin = lambda: origin.format(shelly.port)
    assert https.redirected_address(shelly.address) == ""


def test_init_sends_no_request_to_a_device_of_the_http_driver(init, shelly):
    device = SimpleNamespace(driver="http", secrets={}, settings=lambda: {"powerOn": {"path": "/"}})
    requests = shelly.refuse_request(0, SimpleNamespace(monotonic=lambda: 0), status=500, retry_after=0)
    assert (init(device, address=shelly.address)[0]["address"], requests) == (shelly.address, [])


def test_cluster_ca_from_init_accepts_a_renewed_certificate_and_no_other(runner, init, proxmox):
    settings, secrets = init(proxmox, "\n")
    assert secrets[settings["caSecretName"]] == {"ca.crt": proxmox.cluster_ca}
    assert "certificateSha256" not in settings
    proxmox.present(issue(proxmox.ca))
    assert probe(runner, proxmox, settings, secrets) is ExitCode.DONE, runner.messages
    assert runner.result.trusted_until == {"m-proxmox-ca": proxmox.ca.not_after}
    proxmox.present(issue(proxmox.ca, "pve2.invalid"))
    assert probe(runner, proxmox, settings, secrets) is ExitCode.CREDENTIALS


@pytest.mark.parametrize("answers", ["", "n\n"], ids=["no terminal", "declined"])
def test_init_sends_no_token_without_consent_and_warns_about_the_pin(init, proxmox, capsys, answers):
    settings, _ = init(proxmox, answers)
    assert ("certificateSha256" in settings, proxmox.logins) == (True, [])
    assert "Power commands fail when the device renews" in capsys.readouterr().out


def test_token_is_not_sent_if_the_certificate_has_changed_since_it_was_shown(proxmox):
    certificate = https.read_certificate(proxmox.address)
    proxmox.present(issue(proxmox.ca))
    assert (certificate.proxmox_ca("PVEAPIToken=a=b"), proxmox.logins) == ("", [])


def test_init_keeps_the_pin_if_the_ca_does_not_verify_the_address(init, proxmox, capsys):
    proxmox.present(issue(proxmox.ca, "pve.invalid"))
    settings, secrets = init(proxmox, "\n")
    assert ("certificateSha256" in settings, list(secrets)) == (True, ["device"])
    assert "Use one of its names (pve.invalid) in address" in capsys.readouterr().out


@pytest.mark.parametrize("is_valid", [True, False])
def test_existing_secret_is_used_only_if_it_verifies_the_device(init, proxmox, is_valid):
    stored = {"ca.crt": proxmox.cluster_ca if is_valid else "other"}
    settings, secrets = init(proxmox, secrets={"m-proxmox-ca": dict(stored)})
    assert ("caSecretName" in settings, secrets["m-proxmox-ca"]) == (is_valid, stored)


@pytest.mark.parametrize("kind", [Proxmox, Redfish])
def test_public_certificate_may_be_renewed_under_another_root_of_its_ca(runner, init, tmp_path, monkeypatch, kind):
    first, second, unrelated = create_ca("X1"), create_ca("X2"), create_ca("X3", "Other")
    (tmp_path / "roots.pem").write_bytes(first.certificate + second.certificate + unrelated.certificate)
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "roots.pem"))
    with kind(tmp_path) as device:
        device.present(issue(first))
        settings, secrets = init(device, address=device.https_origin())
        assert device.logins == []
        for ca, code in ((second, ExitCode.DONE), (unrelated, ExitCode.CREDENTIALS)):
            device.present(issue(ca))
            assert probe(runner, device, settings, secrets) is code, runner.messages


def test_job_reports_when_the_pinned_certificate_expires(runner, init, proxmox):
    pair = issue(proxmox.ca)
    proxmox.present(pair)
    settings, secrets = init(proxmox)
    assert probe(runner, proxmox, settings, secrets) is ExitCode.DONE
    reported = PowerResult.parse(runner.result.serialize())
    assert reported.trusted_until == {settings["certificateSha256"]: pair.not_after}


def test_init_allows_outdated_tls_only_with_consent(init, tmp_path, monkeypatch):
    """`test_legacy_tls.py` tests the detection with real servers."""
    monkeypatch.setattr(https, "read_certificate", lambda address: https.Certificate(address, b"", True))
    with Amt(tmp_path) as pc:
        pc.present(issue(create_ca("AMT")))
        with pytest.raises(UsageError, match=r"--set m:amt\.legacyTls=true"):
            init(pc, address=pc.https_origin())
        assert init(pc, "y\n", address=pc.https_origin())[0]["legacyTls"] is True
