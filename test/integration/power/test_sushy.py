"""The Redfish driver and a BMC that others wrote: slow, behind TLS and a password."""

import hashlib
import ssl

import pytest
from partners.sushy import SushyBmc

from homelab_autoscaler.power import run
from homelab_autoscaler.power.driver import Exit
from homelab_autoscaler.power.order import Way


@pytest.fixture
def bmc(tmp_path):
    with SushyBmc(tmp_path) as bmc:
        yield bmc


@pytest.mark.slow
def test_a_slow_bmc_is_looked_at_until_its_machine_follows(desk, bmc):
    trusted = {**bmc.secrets, "ca.crt": bmc.authority}
    desk.clock = run.JobClock()
    assert desk.switch(bmc, Way.ON, trusted) is Exit.DONE, desk.said
    assert "went on, as its device says" in desk.said[-1]


def test_a_certificate_is_judged_as_the_slot_says(desk, bmc):
    assert desk.switch(bmc, Way.OFF, {**bmc.secrets, "ca.crt": bmc.stranger}) is Exit.CREDENTIALS
    assert "is not the expected one" in desk.said[-1]
    der = ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(("127.0.0.1", bmc.port)))
    pinned = {"caSecretName": None, "certificateSha256": hashlib.sha256(der).hexdigest()}
    assert desk.switch(bmc, Way.OFF, **pinned) is Exit.DONE, desk.said
    assert desk.switch(bmc, Way.OFF, **{**pinned, "certificateSha256": "0" * 64}) is Exit.CREDENTIALS, desk.said
    assert desk.switch(bmc, Way.OFF, caSecretName=None, insecureSkipVerify=True) is Exit.DONE
    wrong = {"username": "admin", "password": "an0ther"}
    assert desk.switch(bmc, Way.OFF, wrong, **pinned) is Exit.CREDENTIALS
    assert desk.switch(bmc, Way.OFF, **pinned, system="rack-9") is Exit.SETTING
    assert 'no system "rack-9": set system to one of rack-1' in desk.said[-1]
