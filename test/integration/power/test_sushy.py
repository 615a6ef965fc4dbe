"""The Redfish driver against the sushy-tools emulator, with TLS, authentication and delayed power changes."""

import hashlib
import ssl

import pytest
from devices.sushy import SushyBmc
from driver_pages import PageCommand, PageSlot

from homelab_autoscaler.power import run
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode


@pytest.fixture
def bmc(tmp_path):
    with SushyBmc(tmp_path) as bmc:
        yield bmc


@pytest.mark.exhaustive
def test_slow_bmc_is_polled_until_the_machine_is_on(runner, bmc):
    bmc.secrets["ca.crt"] = bmc.authority
    runner.clock = run.JobClock()
    assert PageSlot("redfish.md", "rack-1").run(runner, PowerAction.ON, bmc) is ExitCode.DONE, runner.messages
    assert "powered on" in runner.messages[-1]


def test_certificate_is_verified_by_ca_or_fingerprint_unless_disabled(runner, bmc):
    assert runner.switch(bmc, PowerAction.OFF, {**bmc.secrets, "ca.crt": bmc.stranger}) is ExitCode.CREDENTIALS
    assert "is not trusted" in runner.messages[-1]
    der = ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(("127.0.0.1", bmc.port)))
    pinned = {"caSecretName": None, "certificateSha256": hashlib.sha256(der).hexdigest()}
    assert runner.switch(bmc, PowerAction.OFF, **pinned) is ExitCode.DONE, runner.messages
    assert runner.switch(bmc, PowerAction.OFF, **{**pinned, "certificateSha256": "0" * 64}) is ExitCode.CREDENTIALS, (
        runner.messages
    )
    assert runner.switch(bmc, PowerAction.OFF, caSecretName=None, insecureSkipVerify=True) is ExitCode.DONE
    wrong = {"username": "admin", "password": "an0ther"}
    assert runner.switch(bmc, PowerAction.OFF, wrong, **pinned) is ExitCode.CREDENTIALS
    assert runner.switch(bmc, PowerAction.OFF, **pinned, system="rack-9") is ExitCode.SETTING
    assert 'no system "rack-9". Set system to one of the IDs' in runner.messages[-1]


@pytest.mark.partners
def test_fingerprint_from_the_documented_openssl_command_pins_the_certificate(runner, bmc):
    bmc_address = f"127.0.0.1:{bmc.port}"
    printed = PageCommand("redfish.md", "openssl s_client -connect").run({"10.0.0.21:443": bmc_address})
    pin = printed.strip().partition("=")[2].replace(":", "")
    slot = PageSlot("redfish.md", "rack-1")
    replace = {"10.0.0.21": bmc_address, slot.manifest["spec"]["power"]["redfish"]["certificateSha256"]: pin}
    code = slot.run(runner, PowerAction.QUERY, replace=replace, secrets={"bmc-rack-1": bmc.secrets})
    assert code is ExitCode.DONE, runner.messages
