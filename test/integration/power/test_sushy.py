"""The Redfish driver against the sushy-tools emulator, with TLS, authentication and delayed power changes."""

import hashlib
import ssl

import pytest
from devices.sushy import SushyBmc

from homelab_autoscaler.power import run
from homelab_autoscaler.power.driver import ExitCode
from homelab_autoscaler.power.request import Action


@pytest.fixture
def bmc(tmp_path):
    with SushyBmc(tmp_path) as bmc:
        yield bmc


@pytest.mark.slow
def test_slow_bmc_is_polled_until_the_machine_is_on(runner, bmc):
    trusted = {**bmc.secrets, "ca.crt": bmc.authority}
    runner.clock = run.JobClock()
    assert runner.switch(bmc, Action.ON, trusted) is ExitCode.DONE, runner.messages
    assert "powered on" in runner.messages[-1]


@pytest.mark.requirement("SEC-707")
def test_certificate_is_verified_by_ca_or_fingerprint_unless_disabled(runner, bmc):
    assert runner.switch(bmc, Action.OFF, {**bmc.secrets, "ca.crt": bmc.stranger}) is ExitCode.CREDENTIALS
    assert "is not trusted" in runner.messages[-1]
    der = ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(("127.0.0.1", bmc.port)))
    pinned = {"caSecretName": None, "certificateSha256": hashlib.sha256(der).hexdigest()}
    assert runner.switch(bmc, Action.OFF, **pinned) is ExitCode.DONE, runner.messages
    assert runner.switch(bmc, Action.OFF, **{**pinned, "certificateSha256": "0" * 64}) is ExitCode.CREDENTIALS, (
        runner.messages
    )
    assert runner.switch(bmc, Action.OFF, caSecretName=None, insecureSkipVerify=True) is ExitCode.DONE
    wrong = {"username": "admin", "password": "an0ther"}
    assert runner.switch(bmc, Action.OFF, wrong, **pinned) is ExitCode.CREDENTIALS
    assert runner.switch(bmc, Action.OFF, **pinned, system="rack-9") is ExitCode.SETTING
    assert 'no system "rack-9". Set system to one of the IDs' in runner.messages[-1]
