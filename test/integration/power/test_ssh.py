"""The ssh driver and the examples on its page, against real SSH servers."""

import asyncssh
import pytest
from devices.http import Shelly
from devices.openssh import DropbearMachine, OpenSshMachine
from devices.ssh import SshMachine
from driver_pages import PageCommand, PageSlot

from homelab_autoscaler.power.driver import DeviceState
from homelab_autoscaler.power.drivers.ssh import SshDriver
from homelab_autoscaler.power.evidence import Evidence
from homelab_autoscaler.power.request import DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.result import ExitCode

ENDINGS = {
    "TERM": "kill -TERM $$",
    "HUP": "kill -HUP $$",
    "KILL": "kill -KILL $$",
    "129": "exit 129",
    "137": "exit 137",
    "143": "exit 143",
    "255": "exit 255",  # https://github.com/coreos/bugs/issues/1009
    "closed connection": "kill -KILL $PPID",
    # https://github.com/coreos/fleet/pull/1099
    "lost D-Bus": "echo 'Warning! D-Bus connection terminated.' >&2; exit 1",
}
"""How a power-off command can end while its shutdown proceeds."""
LIBVIRT = """
sleep() { :; }
virsh() {
  echo "<node><domain type='test' xmlns:test='http://libvirt.org/schemas/domain/test/1.0'><name>$(cat name)</name>
    <memory>8192</memory><os><type>hvm</type></os><test:runstate>$(cat state)</test:runstate></domain></node>" > node
  command virsh -c test:///mnt/node "$@" || return
  case $1 in start) echo 1 > state; echo on >> ledger ;; shutdown) echo 5 > state; echo off >> ledger ;; esac
}
eval "$SSH_ORIGINAL_COMMAND"
"""
"""The test driver of virsh forgets changes when it exits, so a file keeps the state: 1 is running, 5 is shut off."""
DENIED = "Call to PowerOff failed: Access denied"
BLOCKED = "Blocked by an inhibitor."
SUSPEND = "sudo -n systemctl suspend"


def exiting_with(status, stderr="halt: failed"):
    class Exiting(SshMachine):
        async def _run(self, process):
            self.received_commands.append(process.command)
            process.stderr.write(f"{stderr}\n")
            if status is None:
                process.close()
            else:
                process.exit(status)

    return Exiting


def shut_down_and_cut(runner, host, plug, /, **settings):
    plug.machine.on = True
    steps = DriverStep("ssh", host.settings() | settings), DriverStep("plug", plug.settings() | {"cutRunning": True})
    return runner.run(PowerRequest(PowerAction.OFF, steps, 180), [host], {"device": host.secrets | plug.secrets})


@pytest.mark.parametrize(
    ("status", "action", "other_host", "code", "message"),
    [
        (1, PowerAction.OFF, False, ExitCode.UNCONFIRMED, "exited with code 1 (halt: failed). Run it on"),
        (1, PowerAction.OFF, True, ExitCode.UNCONFIRMED, "exited with code 1"),
        (1, PowerAction.ON, True, ExitCode.UNCONFIRMED, "exited with code 1 (halt: failed). Run it on"),
        (127, PowerAction.ON, True, ExitCode.UNCONFIRMED, "exited with code 127"),
        (143, PowerAction.OFF, False, ExitCode.UNCONFIRMED, "still on"),
        (255, PowerAction.OFF, True, ExitCode.UNCONFIRMED, "exited with code 255"),
        (None, PowerAction.OFF, True, ExitCode.UNCONFIRMED, "returned no exit code"),
    ],
)
def test_failed_custom_command_is_unconfirmed_and_not_repeated(
    runner, tmp_path, status, action, other_host, code, message
):
    with exiting_with(status)(tmp_path) as host:
        assert runner.switch(host, action, command="halt", otherHost=other_host) is code
    assert message in runner.messages[-1]
    assert host.received_commands == ["halt"]


def test_machine_that_refuses_connections_after_the_command_is_still_powering_off(runner, tmp_path):
    with SshMachine(tmp_path) as host:
        driver = SshDriver(SshDriver.model.model_validate(host.settings()), runner.context(host.secrets))
        driver.power_off()
    assert driver.read() is DeviceState.POWERING_OFF
    driver.close()


@pytest.mark.partners
@pytest.mark.parametrize(
    ("server", "ending"),
    [
        pytest.param(
            server, ending, marks=() if (server, ending) == (OpenSshMachine, "143") else pytest.mark.exhaustive
        )
        for server, endings in (
            (OpenSshMachine, ["TERM", "129", "137", "143", "closed connection", "lost D-Bus"]),
            (DropbearMachine, ["HUP", "KILL", "255", "closed connection"]),
        )
        for ending in endings
    ],
)
def test_command_that_is_ended_by_its_own_shutdown_counts_as_sent(runner, tmp_path, server, ending):
    with server(tmp_path) as host:
        host.run_instead(f"echo off >> ledger; kill $(cat pid); {ENDINGS[ending]}")
        assert runner.switch(host, PowerAction.OFF) is ExitCode.DONE, runner.messages
        assert host.commands() == ["off"]


@pytest.mark.partners
def test_command_for_which_sudo_needs_a_password_stops_the_sequence(runner, tmp_path):
    """Users report this setup often, for example in https://github.com/home-assistant/core/issues/125783."""
    with OpenSshMachine(tmp_path, forced_by=None, sudo_rule="ALL") as host, Shelly(tmp_path) as plug:
        code = shut_down_and_cut(runner, host, plug, user="nobody", command="sudo systemctl poweroff")
        assert (code, host.commands(), plug.commands()) == (ExitCode.REJECTED, [], []), runner.messages
    assert "a password is required" in runner.messages[-1]


@pytest.mark.parametrize(
    "stderr",
    [
        "sudo-rs: I'm sorry autoscaler. I'm afraid I can't do that",  # The first three are from sudo-rs 0.2.5.
        "sudo-rs: interactive authentication is required",
        "sudo: Authentication failed, try again.\nsudo-rs: Maximum 3 incorrect authentication attempts",
        "sudo: I'm sorry auto.scaler. I'm afraid I can't do that.\nsudo: Use 'sudo --list' to check your permissions.",
        "sudo: A terminal is required to authenticate",
    ],
)
def test_refusal_by_sudo_rs_stops_the_sequence_and_names_the_rule(runner, tmp_path, stderr):
    with exiting_with(1, stderr)(tmp_path) as host, Shelly(tmp_path) as plug:
        assert (shut_down_and_cut(runner, host, plug), plug.commands()) == (ExitCode.REJECTED, [])
    assert "a sudo rule with NOPASSWD" in runner.messages[-1]


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("command", "status", "stderr", "code"),
    [
        ("", 1, f"sudo: unable to resolve host desk\n{DENIED}", ExitCode.REJECTED),
        ("", 127, "sh: 1: exec: sudo: not found", ExitCode.REJECTED),
        ("", 1, "sudo-rs: 'poweroff': command not found", ExitCode.REJECTED),
        (SUSPEND, 1, "Call to Suspend failed: Sleep verb 'suspend' is disabled by config", ExitCode.REJECTED),
        ("", 1, "Call to PowerOff failed: Operation denied due to active block inhibitor", ExitCode.INHIBITED),
        ("", 75, BLOCKED, ExitCode.INHIBITED),
        ("", 75, "forced script: mail was not sent", ExitCode.UNCONFIRMED),
        ("", None, BLOCKED, ExitCode.UNCONFIRMED),
        (SUSPEND, 1, "Call to Suspend failed: Connection timed out", ExitCode.UNCONFIRMED),
        ("", 1, "Call to PowerOff failed: Action poweroff already in progress", ExitCode.UNCONFIRMED),
        ("", 1, f"{DENIED}\nforced script: trying again in the background", ExitCode.UNCONFIRMED),
        ("", 127, "forced script: notify: not found", ExitCode.UNCONFIRMED),
        ("shutdown +1; systemctl poweroff", 75, BLOCKED, ExitCode.UNCONFIRMED),
        ("systemctl poweroff\nsystemctl suspend", 1, DENIED, ExitCode.UNCONFIRMED),
        ("systemctl poweroff && ./notify", 126, "sh: 1: ./notify: Permission denied", ExitCode.UNCONFIRMED),
        ("systemctl poweroff; sudo sync", 127, "sh: 1: sudo: not found", ExitCode.UNCONFIRMED),
    ],
)
def test_only_a_known_refusal_of_a_known_command_is_a_proof(runner, tmp_path, command, status, stderr, code):
    with exiting_with(status, stderr)(tmp_path) as host, Shelly(tmp_path) as plug:
        assert (shut_down_and_cut(runner, host, plug, command=command), plug.commands()) == (code, []), runner.messages


def test_inhibitor_proves_nothing_after_an_earlier_step_sent_a_command(runner, tmp_path):
    with exiting_with(0)(tmp_path) as first, exiting_with(75, BLOCKED)(tmp_path) as host:
        other_host = first.settings() | {"otherHost": True, "command": "stop", "secretName": "first"}
        request = PowerRequest(
            PowerAction.OFF, (DriverStep("ssh", other_host), DriverStep("ssh", host.settings())), 180
        )
        assert runner.run(request, [], {"first": first.secrets, "device": host.secrets}) is ExitCode.UNCONFIRMED
    assert "inhibitor blocks shutdown" in runner.messages[-1]


@pytest.mark.partners
@pytest.mark.parametrize(
    ("stays_on", "result"), [(False, (ExitCode.DONE, ["off"])), (True, (ExitCode.UNCONFIRMED, []))]
)
def test_shutdown_is_followed_after_the_name_stops_resolving(runner, tmp_path, dhcp_name, stays_on, result):
    with OpenSshMachine(tmp_path) as host, Shelly(tmp_path) as plug:
        host.machine.ignores_commands = stays_on
        assert (shut_down_and_cut(runner, host, plug, host=dhcp_name(host)), plug.commands()) == result, runner.messages


def test_later_step_notices_a_running_machine_whose_name_has_stopped_resolving(runner, tmp_path, dhcp_name):
    with SshMachine(tmp_path) as host:
        context, name = runner.context(host.secrets), dhcp_name(host)
        driver = SshDriver(SshDriver.model.model_validate(host.settings() | {"host": name}), context)
        driver.power_off()
        driver.close()
    assert Evidence(context, machine_ports=[(name, host.port)]).machine_answers()


@pytest.mark.partners
def test_machine_that_rejects_logins_after_the_command_keeps_its_power(runner, tmp_path):
    with OpenSshMachine(tmp_path) as host, Shelly(tmp_path) as plug:
        host.run_instead("rm allowed; exit 143")
        assert shut_down_and_cut(runner, host, plug) is ExitCode.UNCONFIRMED, runner.messages
        assert shut_down_and_cut(runner, host, plug) is ExitCode.CREDENTIALS, runner.messages
        assert plug.commands() == []


@pytest.mark.partners
@pytest.mark.parametrize("key_type", ["rsa", "ecdsa"])
def test_any_host_key_of_the_server_can_be_pinned(runner, tmp_path, key_type):
    host = OpenSshMachine(tmp_path)
    key = host.add_host_key(key_type)
    with host:
        runner.switch(host, PowerAction.OFF, hostKey=key)
    assert host.commands() == ["off"], runner.messages


@pytest.mark.partners
def test_host_key_of_a_type_that_the_server_lacks_is_reported(runner, tmp_path):
    key = asyncssh.generate_private_key("ecdsa-sha2-nistp256").export_public_key().decode().strip()
    with OpenSshMachine(tmp_path) as host:
        assert runner.switch(host, PowerAction.OFF, hostKey=key) is ExitCode.CREDENTIALS, runner.messages
    assert "no host key of the type in hostKey" in runner.messages[-1]
    assert host.commands() == []


@pytest.mark.partners
def test_documented_login_and_suspend_slot_work(runner, tmp_path):
    with OpenSshMachine(tmp_path) as host:
        host.machine.ignores_commands = True
        trust = f"-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -p {host.port}"
        PageCommand("ssh.md", "ssh").run({"key": f"{tmp_path}/user", "autoscaler@10.0.0.32": f"{trust} 127.0.0.1"})
        host.machine.ignores_commands = False
        (tmp_path / "ledger").unlink()
        slot = PageSlot("sleep.md", "desk-6")
        assert slot.run(runner, PowerAction.OFF, host, replace={"autoscaler": "root"}) is ExitCode.DONE, runner.messages
    login, shutdown = (tmp_path / "asked").read_text().splitlines()
    assert login == "true"
    assert shutdown.endswith(f"exec {SUSPEND}'")


@pytest.mark.partners
def test_libvirt_recipe_is_idempotent_and_fails_for_an_unknown_domain(runner, tmp_path):
    slot = PageSlot("ssh.md", "vm-1")
    with OpenSshMachine(tmp_path) as host:
        host.machine.ignores_commands = True
        host.run_instead(LIBVIRT)
        (tmp_path / "name").write_text("vm-1")
        (tmp_path / "state").write_text("5")
        for action in (PowerAction.ON, PowerAction.ON, PowerAction.OFF, PowerAction.OFF):
            assert slot.run(runner, action, host) is ExitCode.DONE, runner.messages
        assert host.commands() == ["on", "off"]
        (tmp_path / "name").write_text("renamed")
        assert slot.run(runner, PowerAction.OFF, host) is ExitCode.UNCONFIRMED, runner.messages


@pytest.mark.partners
def test_router_recipe_works_with_dropbear(runner, tmp_path):
    slot = PageSlot("ssh.md", "desk-3")
    with DropbearMachine(tmp_path) as host:
        power_off = (tmp_path / "off.sh").read_text()
        host.run_instead('etherwake() { echo "$3" > woken; }; eval "$SSH_ORIGINAL_COMMAND"')
        assert slot.run(runner, PowerAction.ON, host) is ExitCode.DONE, runner.messages
        assert (tmp_path / "woken").read_text() == "52:54:00:12:34:56\n"
        host.run_instead(power_off)
        assert slot.run(runner, PowerAction.OFF, host) is ExitCode.DONE, runner.messages
        assert host.commands() == ["off"]
