"""Behaviour that is specific to one kind of device."""

import pwd

import pytest
from devices.home_assistant import HomeAssistant
from devices.http import Redfish, Shelly
from devices.ssh import SshMachine
from devices.talos import TalosMachine
from typer.testing import CliRunner

from homelab_autoscaler.cli.commands.power import app
from homelab_autoscaler.power import run, switching
from homelab_autoscaler.power.drivers import talos
from homelab_autoscaler.power.request import DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.result import ExitCode


def test_redfish_falls_back_to_the_power_button_for_shutdown(runner, tmp_path):
    with Redfish(tmp_path) as bmc:
        bmc.resets = ("On", "ForceOff", "PushPowerButton")
        bmc.machine.on = True
        assert runner.switch(bmc, PowerAction.OFF) is ExitCode.DONE, runner.messages
        assert bmc.commands() == ["off"]


def test_redfish_without_graceful_shutdown_forces_off_only_if_allowed(runner, tmp_path):
    with Redfish(tmp_path) as bmc:
        bmc.resets = ("On", "ForceOff")
        bmc.machine.on = True
        assert runner.switch(bmc, PowerAction.OFF) is ExitCode.REJECTED
        assert "does not support GracefulShutdown or PushPowerButton" in runner.messages[-1]
        assert bmc.commands() == []
        assert runner.switch(bmc, PowerAction.OFF, hardIfNoSoft=True) is ExitCode.DONE
        assert bmc.commands() == ["off"]


def test_redfish_error_names_a_standard_message_of_the_bmc(runner, tmp_path):
    with Redfish(tmp_path) as bmc:
        bmc.machine.rejects_commands = True
        runner.switch(bmc, PowerAction.ON)
        assert "returned HTTP 400 (Base.1.8.ResourceInStandby; Standby)" in runner.messages[-1]


def test_wrong_redfish_system_lists_the_ids_but_no_password(runner, tmp_path):
    ids = ["System.Embedded.1", "437XR1138R2", "27946b59-9e44-4fa7-8e91-f3527a1ef094"]

    class Chassis(Redfish):
        def answer(self, *_):
            password = self.secrets["password"]
            return 200, {
                "Members": [
                    {"@odata.id": f"/Systems/{name}"} for name in (*ids, password.encode().hex()[:16].upper(), password)
                ]
            }

    with Chassis(tmp_path) as bmc:
        assert runner.switch(bmc, PowerAction.ON, system="1") is ExitCode.SETTING
    assert runner.messages[-1].endswith(f"({'; '.join(ids)}; [withheld])")


def test_address_that_can_never_work_fails_without_a_retry(runner, tmp_path):
    runner.clock.end_at = 0.1
    with Redfish(tmp_path) as bmc:
        assert runner.switch(bmc, PowerAction.QUERY, address="http://::1") is ExitCode.SETTING
    assert 'redfish.address: "http://::1" is invalid: put an IPv6 address in brackets' in runner.messages[-1]


def test_redfish_follows_pagination_and_trailing_slash_redirects(runner, tmp_path):
    class Chassis(Redfish):
        def answer(self, method, path, query, body):
            if path == "/redfish/v1/Systems/":
                return 200, {"Members": [{"@odata.id": "/redfish/v1/Systems/0"}], "Members@odata.nextLink": "/more"}
            return super().answer(method, "/redfish/v1/Systems" if path == "/more" else path, query, body)

        def moved(self, path):
            return "/redfish/v1/Systems/" if path == "/redfish/v1/Systems" else None

    with Chassis(tmp_path) as bmc:
        assert runner.switch(bmc, PowerAction.ON) is ExitCode.SETTING
        assert (
            "the BMC has 2 systems. Set system to one of the IDs that it lists at /redfish/v1/Systems (0; 1)"
            in runner.messages[-1]
        )
        assert runner.switch(bmc, PowerAction.ON, system="1") is ExitCode.DONE, runner.messages


def test_terminated_job_does_not_force_power_off(runner, tmp_path):
    with Redfish(tmp_path) as bmc:
        bmc.machine.on = bmc.machine.ignores_commands = True
        runner.clock.end_at = 20  # The Job is terminated after 20 seconds.
        assert runner.switch(bmc, PowerAction.OFF, hardAfterSeconds=40) is ExitCode.UNCONFIRMED
        assert bmc.commands() == ["off"]
        runner.clock.end_at = float("inf")
        assert runner.switch(bmc, PowerAction.OFF, hardAfterSeconds=40) is ExitCode.UNCONFIRMED
        # The second Job sent a graceful shutdown and then forced the power off.
        assert bmc.commands() == ["off", "off", "off"]


def test_unknown_home_assistant_entity_is_a_setting_error(runner, tmp_path):
    with HomeAssistant(tmp_path) as home_assistant:
        assert runner.switch(home_assistant, PowerAction.ON, entity="switch.rack_7") is ExitCode.SETTING
        assert home_assistant.commands() == []


@pytest.mark.exhaustive
def test_sequence_shuts_down_over_ssh_and_then_turns_off_the_plug(runner, tmp_path):
    """This is the usual sequence for a machine without a BMC."""
    with SshMachine(tmp_path) as machine, Shelly(tmp_path) as plug:
        plug.machine.on = True
        # Make the plug measure the power draw of the SSH machine.
        plug.machine.__class__ = type("Behind", (type(plug.machine),), {"watts": property(lambda _: _watts(machine))})
        context = runner.context({**machine.secrets, **plug.secrets})
        runner.clock.settle = machine.settle
        steps = (DriverStep("ssh", machine.settings()), DriverStep("plug", {**plug.settings(), "idleBelowWatts": 8}))
        code, text = run.execute_request(PowerRequest(PowerAction.OFF, steps, 300), context)
        assert code == ExitCode.DONE, text
        assert machine.commands() == ["off"], text
        assert plug.commands() == ["off"], text


def _watts(machine):
    return 60.0 if machine.machine.on else 2.0


def test_ssh_command_on_another_host_powers_the_machine_on(runner, tmp_path):
    with SshMachine(tmp_path) as host:
        host.machine.ignores_commands = True
        assert runner.switch(host, PowerAction.ON, otherHost=True, command="virsh start rack-1") is ExitCode.DONE, (
            runner.messages
        )
        assert "the command on 127.0.0.1 succeeded" in runner.messages[-1]
        assert host.received_commands == ["virsh start rack-1"]
        host.machine.rejects_commands = True
        assert runner.switch(host, PowerAction.ON, otherHost=True, command="virsh start rack-1") is ExitCode.UNCONFIRMED
        assert "exited with code 1 (sudo: a password is required)" in runner.messages[-1]


def test_ssh_rejects_a_host_with_a_different_key(runner, tmp_path):
    with SshMachine(tmp_path) as host:
        result = CliRunner().invoke(app, ["hostkey", "127.0.0.1", "--port", str(host.port)])
        assert result.exit_code == 0, result.output
        (line,) = result.stdout.splitlines()
        host.machine.ignores_commands = True
        assert runner.switch(host, PowerAction.ON, otherHost=True, command="true", hostKey=line) is ExitCode.DONE, (
            runner.messages
        )
        other = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIO6n3BFXYGOkQGZ9dNWnYDbb1U2fvB1xN2Pz0r8MnJ6q"
        assert runner.switch(host, PowerAction.OFF, hostKey=other) is ExitCode.CREDENTIALS, runner.messages
        assert "power hostkey" in runner.messages[-1]


@pytest.mark.exhaustive
def test_talos_command_is_proxied_through_the_first_reachable_endpoint(runner, tmp_path, monkeypatch):
    monkeypatch.setattr(switching, "POLL_INTERVAL", 10)
    with TalosMachine(tmp_path) as machine:
        monkeypatch.setattr(talos, "_PORT", machine.port)
        machine.machine.ignores_commands = True
        assert (
            runner.switch(machine, PowerAction.OFF, node="10.0.0.31", endpoints=["127.0.0.2", "127.0.0.1"])
            is ExitCode.UNCONFIRMED
        )
        assert set(machine.requested_nodes) == {"10.0.0.31"}
        assert machine.commands() == ["off"]


def test_talos_proxy_distinguishes_a_timeout_from_a_refused_connection(runner, tmp_path, monkeypatch):
    with TalosMachine(tmp_path) as machine:
        monkeypatch.setattr(talos, "_PORT", machine.port)
        machine.proxy_error = "dial tcp 10.0.0.31:50000: i/o timeout"
        assert (
            runner.switch(machine, PowerAction.OFF, node="10.0.0.31", endpoints=["127.0.0.1"]) is ExitCode.UNREACHABLE
        ), runner.messages
        machine.proxy_error = "dial tcp 10.0.0.31:50000: connect: connection refused"
        assert (
            runner.switch(machine, PowerAction.OFF, node="10.0.0.31", endpoints=["127.0.0.1"]) is ExitCode.CONNECTION
        ), runner.messages


@pytest.mark.exhaustive
def test_ssh_works_when_the_container_user_has_no_passwd_entry(runner, tmp_path, monkeypatch):
    with SshMachine(tmp_path) as host:
        for name in ("HOME", "LOGNAME", "USER", "LNAME", "USERNAME"):
            monkeypatch.setenv(name, "")
            monkeypatch.delenv(name)
        monkeypatch.setattr(pwd, "getpwuid", {}.__getitem__)  # Always raises KeyError.
        assert runner.switch(host, PowerAction.OFF) is ExitCode.DONE, runner.messages


@pytest.mark.exhaustive
def test_talos_shutdown_with_a_lost_reply_is_reported_as_unconfirmed(runner, tmp_path, monkeypatch):
    with TalosMachine(tmp_path) as machine:
        monkeypatch.setattr(talos, "_PORT", machine.port)
        machine.machine.ignores_commands = machine.loses_shutdown_reply = True
        assert runner.switch(machine, PowerAction.OFF, node="rack-1", endpoints=["127.0.0.1"]) is ExitCode.UNCONFIRMED
        # The command is repeated after 15, 30 and 60 s without a change. A busy computer reaches the timeout sooner.
        assert machine.machine.ledger in (["off"] * 3, ["off"] * 4)
