"""The NUT client and the whole operator against a real `upsd` with `dummy-ups`."""

from dataclasses import replace

import pytest
from devices.upsd import PASSWORD, USERNAME, Upsd, ask
from harness.cluster import HarnessCluster
from harness.manager import LEASE_NAME
from harness.single_machine import SingleMachineHarness

from homelab_api.v2alpha1 import Call, Group
from homelab_autoscaler.cli.__main__ import main
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.ups.nut import AllowedServer, NutUps, login_requests
from homelab_autoscaler.ups.poller import NutPoller
from homelab_autoscaler.ups.reading import Reading
from homelab_simulation.nut import SimulatedNutServer

pytestmark = [pytest.mark.partners, pytest.mark.timeout(600)]

UNREACHABLE = ("UpsUnreachable", "True")


@pytest.fixture
def upsd():
    with Upsd() as server:
        yield server


@pytest.fixture
def credentials(tmp_path):
    directory = tmp_path / "nut"
    directory.mkdir()
    (directory / "username").write_text(USERNAME)
    (directory / "password").write_text(f"{PASSWORD}\n")
    return directory


class Rack:
    """One claimed machine on a UPS. The operator is killed each time that it has reached a state."""

    def __init__(self, harness, upsd, credentials):
        self.harness, self.pool = harness, harness.pool
        self._servers = [AllowedServer(upsd.address, credentials)]
        nut = {"address": upsd.address, "name": upsd.name, "secretName": credentials.name}
        self.configure(nut=nut, shedAfter="1h", shedBelowCharge=40, resumeAfter="1s", resumeAboveCharge=60)
        self._start_operator()
        harness.claim_and_wait_until_ready(call=Call.MANUAL)
        self.expect("Mains")

    def _start_operator(self):
        poller = NutPoller(self._servers, 0.1)
        self._operator = self.harness.manager(ups_reader=poller)
        self._operator.manager.add(poller)

    def configure(self, **ups):
        self.pool.client.patch(Group, "pool", self.pool.namespace, MergePatch({"spec": {"ups": ups}}))

    def expect(self, state, failure=None):
        """Wait for the state of the pool and for the reason of `UpsUnreachable`."""

        def observed():
            status = self.pool.client.get(Group, "pool", self.pool.namespace).status
            reasons = [entry.reason for entry in status.conditions if (entry.type, entry.status) == UNREACHABLE]
            return status.ups and (status.ups.state, next(iter(reasons), None))

        self.pool.until(f"{state} {failure}", lambda: observed() == (state, failure))
        self._operator.kill()
        self.pool.release_lease(LEASE_NAME)
        self._start_operator()
        self.pool.until("the new operator is idle", lambda: self._operator.is_idle_for(0.2))
        assert observed() == (state, failure)

    def expect_off(self, failure=None):
        self.expect("Shedding", failure)
        self.harness.until_off_and_idle()
        self.expect("Shedding", failure)

    def expect_claim_back(self):
        self.pool.until("the claim is back", lambda: [claim.phase for claim in self.pool.claims()] == ["ready"])
        assert self.pool.claims()[0].spec.request.call is Call.MANUAL
        assert self.harness.commands == ["on", "off", "on"]

    def command(self, *arguments):
        return main(["ups", *arguments, f"--kubeconfig={self.harness.world.kubeconfig}"])


@pytest.fixture
def rack(upsd, credentials, tmp_path):
    with HarnessCluster(tmp_path) as world, SingleMachineHarness(world, tmp_path) as harness:
        yield Rack(harness, upsd, credentials)


def test_client_reads_each_state_and_failure(upsd, credentials):
    ups = NutUps(upsd.host, upsd.port, upsd.name, credentials)
    assert ups.read(60) == Reading(charge=100)
    upsd.set("OB DISCHRG LB", "9.5")
    assert ups.read(60) == Reading(on_battery=True, low_battery=True, charge=9)
    upsd.set("OL", "unknown")
    upsd.force_shutdown()
    assert ups.read(60) == Reading(forced_shutdown=True)
    assert replace(ups, name="attic").read(60).reason == "UnknownUps"

    assert ask(upsd.address, *login_requests(credentials), "LOGIN rack") == ["OK"] * 3
    (credentials / "password").write_text("wrong")
    assert ask(upsd.address, *login_requests(credentials), "LOGIN rack")[-1] == "ERR ACCESS-DENIED"
    assert ups.read(60) == Reading(forced_shutdown=True), "upsd lets every client read"

    upsd.stop_driver()
    assert ups.read(60).reason == "StaleData"
    upsd.stop_server()
    assert "Connection refused" in ups.read(60).message


def test_simulated_server_replies_like_upsd(upsd):
    variables = ("rack ups.status", "RACK battery.charge", "rack ups.load", "attic ups.status")
    requests = ("USERNAME a", 'PASSWORD "b c"', *(f"GET VAR {variable}" for variable in variables), "HELLO")
    with SimulatedNutServer() as simulated:
        for server in (upsd, simulated):
            server.set("OB DISCHRG", 35)
        assert ask(simulated.address, *requests) == ask(upsd.address, *requests)


@pytest.mark.exhaustive
def test_machine_survives_a_flicker_is_shed_on_low_battery_and_returns(rack, upsd):
    upsd.set("OB", 99)
    rack.expect("OnBattery")
    upsd.set("OL")
    rack.expect("Mains")
    upsd.set("OB", 90)
    rack.expect("OnBattery")
    assert rack.harness.commands == ["on"]
    upsd.set("OB LB", 50)
    rack.expect_off()
    upsd.stop_server()
    rack.expect("Shedding", "ConnectionFailed")
    upsd.start_server()
    rack.expect("Shedding")
    upsd.set("OL CHRG")
    rack.expect("Recovering")
    assert rack.harness.commands == ["on", "off"]
    upsd.set("OL CHRG", 60)
    rack.expect("Mains")
    rack.expect_claim_back()


@pytest.mark.exhaustive
@pytest.mark.parametrize("cause", ["time", "charge", "forced shutdown", "wrong password"])
def test_each_cause_sheds_the_machine_once(rack, upsd, credentials, cause):
    if cause == "time":
        rack.configure(shedAfter="2s")
    if cause == "wrong password":
        (credentials / "password").write_text("wrong")
    if cause == "forced shutdown":
        upsd.force_shutdown()
    else:
        upsd.set("OB", 100 if cause == "time" else 39)
    rack.expect_off()
    upsd.set("OL", 100)
    upsd.stop_server()  # This clears a forced shutdown.
    upsd.start_server()
    rack.expect_claim_back()


@pytest.mark.exhaustive
def test_failures_on_mains_change_no_machine(rack, upsd):
    with upsd.frozen_driver():
        rack.expect("Mains", "StaleData")
    rack.expect("Mains")
    upsd.stop_driver()
    rack.expect("Mains", "StaleData")
    upsd.stop_server()
    rack.expect("Mains", "ConnectionFailed")
    assert [claim.wants_machine for claim in rack.pool.claims()] == [True]
    assert rack.harness.commands == ["on"]


@pytest.mark.exhaustive
def test_countdown_continues_without_the_server_until_a_user_resumes(rack, upsd, capsys):
    upsd.set("OB", 90)
    rack.expect("OnBattery")
    assert rack.command("resume", "pool") == 1
    upsd.stop_server()
    rack.expect("OnBattery", "ConnectionFailed")
    rack.configure(shedAfter="5s")
    rack.expect_off("ConnectionFailed")
    assert rack.command("status") == 0
    assert "Shedding (unreachable)" in capsys.readouterr().out
    assert rack.command("resume", "pool", "--wait") == 0
    rack.expect("Unknown", "ConnectionFailed")
    rack.expect_claim_back()


@pytest.mark.exhaustive
def test_ups_that_stays_online_while_it_discharges_is_shed_below_the_threshold(rack, upsd):
    for status, charge in (("OL DISCHRG LB", 100), ("OL DISCHRG", 60), ("OL DISCHRG CAL", 60), ("OL DISCHRG CAL", 30)):
        upsd.set(status, charge)
        rack.expect("Mains")
    upsd.set("OL DISCHRG", 8)
    rack.expect_off()
    upsd.set("OL DISCHRG", 100)
    rack.expect_claim_back()
