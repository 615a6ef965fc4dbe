"""The activity check in a power Job, against OpenSSH with sudo and against an HTTP server."""

import socket
import subprocess
from dataclasses import replace

import asyncssh
import pytest
from devices.http import PASSWORD, HttpDevice, Redfish, Shelly
from devices.openssh import OpenSshMachine
from devices.ssh import SshMachine

from homelab_autoscaler.power import activity
from homelab_autoscaler.power.drivers import http
from homelab_autoscaler.power.request import CheckRequest, DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.result import Activity, ExitCode
from homelab_autoscaler.power.timetable import Task, Timetable

pytestmark = pytest.mark.slow


class Sensor(HttpDevice):
    """Reports the result of `state()` in the format of a Home Assistant entity."""

    reason = "Steam is running"

    def serve(self, request, method):
        request.server.handle_error = lambda *_: None  # The client resets the connection if a response is too large.
        super().serve(request, method)

    def state(self):
        return "off"

    def answer(self, method, path, query, body):
        return 200 if path == "/desk" else 404, {"state": self.state(), "attributes": {"reason": self.reason}}

    def check(self, **changes):
        login = {"address": self.address, "auth": "basic", "secretName": "check"}
        values = {"inUseValues": ["on"], "idleValues": ["off"], "reasonField": "attributes.reason"}
        request = {"request": {"path": "/desk", "field": "state"}}
        return CheckRequest(DriverStep("http", login | values | request | changes))


class CheckedMachine(OpenSshMachine):
    """Has a second key for the check, and the test's file `check` as the installed script."""

    _start = f"""
    mount -t tmpfs -o mode=755 none /usr/local/sbin
    ln -s /mnt/check {activity.SCRIPT_PATH}
    cat /mnt/other.pub >> /mnt/allowed
    {OpenSshMachine._start}"""

    def install(self, script):
        (self.folder / "check").write_text(f"#!/bin/sh\n{script}\n")
        (self.folder / "check").chmod(0o755)

    def check(self, **changes):
        settings = self.settings() | {"secretName": "check", "user": "nobody"} | changes
        return CheckRequest(DriverStep("ssh", settings), shutdown=(step_of(self),))

    def both_secrets(self, key="other"):
        return {"device": self.secrets, "check": {"ssh-privatekey": (self.folder / key).read_text()}}


@pytest.fixture
def sensor(tmp_path):
    with Sensor(tmp_path) as server:
        yield server


@pytest.fixture
def bmc(tmp_path):
    with Redfish(tmp_path) as device:
        device.machine.on = True
        yield device


@pytest.fixture
def plug(tmp_path):
    with Shelly(tmp_path) as device:
        device.machine.on = True
        yield device


@pytest.fixture
def host(tmp_path):
    (tmp_path / "machine").mkdir()
    with CheckedMachine(tmp_path / "machine", sudo_rule=f"NOPASSWD: {activity.SCRIPT_PATH}") as machine:
        machine.install("echo idle")
        yield machine


def step_of(device, **changes):
    return DriverStep(device.driver, device.settings() | changes)


def ask(runner, check, secrets):
    request = PowerRequest.from_json(PowerRequest(PowerAction.QUERY, (), 120, check=check).to_json())
    assert runner.run(request, [], secrets) is ExitCode.DONE
    return runner.result.activity, runner.result.message


def shut_down(runner, sensor, device, *steps, **changes):
    request = PowerRequest(PowerAction.OFF, steps or (step_of(device),), 300, check=sensor.check())
    code = runner.run(replace(request, **changes), [device], {"device": device.secrets, "check": sensor.secrets})
    return code, runner.result.activity


@pytest.mark.partners
class TestOpenSsh:
    @pytest.mark.parametrize(
        ("script", "answer", "message"),
        [
            ("echo idle; echo details", Activity.IDLE, ""),
            ("echo 'in use: root is running rsync; a scrub'", Activity.IN_USE, "root is running rsync; a scrub"),
            ("echo 'unknown: zpool hangs. Check the disks'; exit 1", Activity.UNKNOWN, "zpool hangs. Check the disks"),
            ("echo idle; exit 1", Activity.UNKNOWN, "exited with code 1"),
            ("echo idle: no", Activity.UNKNOWN, "Check the command"),
            (r"printf '\377\0\nidle\n'", Activity.UNKNOWN, "Check the command"),
            ("true", Activity.UNKNOWN, "Check the command"),
            ("yes idle", Activity.UNKNOWN, "printed too much. Run it"),
            ("echo idle; yes >&2", Activity.UNKNOWN, "printed too much. Run it"),
        ],
    )
    def test_first_line_and_exit_code_decide(self, runner, host, script, answer, message):
        host.install(script)
        assert ask(runner, host.check(), host.both_secrets())[0] is answer
        assert message in runner.result.message

    def test_hanging_check_is_unknown(self, runner, host, limit_requests):
        limit_requests(3)
        host.install("while echo idle; do sleep 1; done")
        assert ask(runner, host.check(), host.both_secrets())[0] is Activity.UNKNOWN
        assert "did not end in 3s. Run it" in runner.result.message

    @pytest.mark.parametrize(("user", "sudo_user"), [("root", "none"), ("nobody", "nobody")])
    def test_default_command_runs_as_root_with_its_options(self, runner, host, user, sudo_user):
        host.install('echo "in use: $(id -un) ${SUDO_USER:-none} $*"')
        check = replace(host.check(user=user, allowSharedUser=True), sleeps=True, ignores_logins=True)
        assert ask(runner, check, host.both_secrets()) == (Activity.IN_USE, f"root {sudo_user} --sleep --ignore-logins")
        assert ask(runner, replace(check, uses_counters=False), host.both_secrets())[1].endswith(" --no-counters")

    def test_script_gets_the_ignored_clients_and_its_timetable_is_reported(self, runner, host):
        problem = "cannot read the schedule in line 4 of /etc/cron.d/photos. Correct it, for example to 03:00"
        lines = f"timetable Berlin +0100\ntask backup 0 3 * * 0#2\nproblem {problem}"
        host.install(f"echo in use: $(cat); echo '{lines}'")
        check = replace(host.check(), uses_counters=True, ignored_clients=("192.0.2.1", "192.0.2.2"))
        answer = ask(runner, check, host.both_secrets())
        assert answer == (Activity.IN_USE, "ignore-client 192.0.2.1 ignore-client 192.0.2.2")
        tasks = (Task("backup", "0 3 * * 0#2"),)
        assert runner.result.timetable == Timetable(time_zone="Europe/Berlin", tasks=tasks, problems=(problem,))
        assert not runner.result.script_lacks_timetable

    def test_reason_keeps_the_names_of_programs(self, runner, host):
        host.install("echo in use: ann is running cc1plus")
        assert ask(runner, host.check(), host.both_secrets()) == (Activity.IN_USE, "ann is running cc1plus")

    @pytest.mark.parametrize(
        ("key", "changes", "message"),
        [
            ("other", {}, "Run `homelab-autoscaler init`"),
            ("other", {"command": "sudo -n true"}, "a password is required"),
            ("other", {"secretName": "absent"}, 'Secret "absent" does not exist'),
            ("other", {"user": "root"}, "set allowSharedUser: true"),
            ("stranger", {}, "Add the public key"),
        ],
    )
    def test_wrong_setup_is_unknown_with_a_fix(self, runner, host, key, changes, message):
        (host.folder / "check").unlink()
        assert ask(runner, host.check(**changes), host.both_secrets(key))[0] is Activity.UNKNOWN
        assert message in runner.result.message

    @pytest.mark.parametrize("owner", ["driver", "script", "script with passphrase"])
    def test_key_of_the_shutdown_is_refused_in_any_format(self, runner, host, owner):
        check, secrets, path = host.check(), host.both_secrets(), host.folder / "user"
        secrets["check"] = {"ssh-privatekey": asyncssh.read_private_key(path).export_private_key("pkcs8-pem").decode()}
        if owner != "driver":
            check = replace(check, shutdown=(), script_secrets=("device",))
            secrets["device"] = {"key.pem": secrets["check"]["ssh-privatekey"]}
        if owner == "script with passphrase":
            subprocess.run(["ssh-keygen", "-qp", "-a", "1", "-N", "only-the-script-has-it", "-f", path], check=True)
            secrets["device"] = {"config": "Port 2222", "id_ed25519": path.read_text()}
        assert ask(runner, check, secrets)[0] is Activity.UNKNOWN
        assert "Create a separate key" in runner.result.message
        assert "Accepted" not in (host.folder / "sshd.log").read_text()

    def test_key_is_not_used_if_it_cannot_be_compared(self, runner, host):
        assert ask(runner, host.check(), {"check": host.secrets})[0] is Activity.UNKNOWN
        assert host.commands() == []

    def test_machine_powers_off_only_when_it_is_idle(self, runner, host):
        request = PowerRequest(PowerAction.OFF, (step_of(host),), 120, check=host.check())
        host.install("echo in use: root is running rsync")
        assert runner.run(request, [host], host.both_secrets()) is ExitCode.INHIBITED
        assert (runner.result.message, host.commands()) == ("root is running rsync", [])
        host.install("echo idle")
        assert runner.run(request, [host], host.both_secrets()) is ExitCode.DONE
        assert (runner.result.activity, host.commands()) == (None, ["off"])
        assert ask(runner, host.check(), host.both_secrets())[0] is Activity.UNREACHABLE


@pytest.mark.parametrize(
    ("state", "changes", "answer", "message"),
    [
        ("OFF", {}, Activity.IDLE, ""),
        ("on", {}, Activity.IN_USE, "Steam is running"),
        ("on", {"reasonField": None}, Activity.IN_USE, "the activity check reports use"),
        ("unavailable", {}, Activity.UNKNOWN, "(unavailable) is in neither inUseValues nor idleValues"),
        pytest.param("off" + " " * 2**20, {}, Activity.UNKNOWN, "too large. Check request.path", id="a megabyte"),
        ("off", {"request": {"path": "/other"}}, Activity.UNKNOWN, "HTTP 404. Check request.path"),
        ("off", {"auth": None}, Activity.UNKNOWN, "Set auth: basic"),
        ("off", {"address": "http://127.0.0.1:0"}, Activity.UNKNOWN, "use a port from 1"),
        ("off", {"idleValues": None}, Activity.UNKNOWN, "spec.activityCheck.http.idleValues"),
    ],
)
def test_http_check_reads_a_sensor(runner, sensor, state, changes, answer, message):
    sensor.state = lambda: state
    assert ask(runner, sensor.check(**changes), {"check": sensor.secrets})[0] is answer
    assert message in runner.result.message


def test_server_that_connects_but_hangs_is_not_unreachable(runner, sensor, limit_requests):
    limit_requests(0.2)
    with socket.create_server(("127.0.0.1", 0)) as server:
        check = sensor.check(address=f"http://127.0.0.1:{server.getsockname()[1]}")
        assert ask(runner, check, {"check": sensor.secrets})[0] is Activity.UNKNOWN


def test_unexpected_exception_is_unknown(runner, sensor, monkeypatch):
    monkeypatch.setattr(http, "select_value", lambda *_: int(PASSWORD))
    assert ask(runner, sensor.check(), {"check": sensor.secrets})[0] is Activity.UNKNOWN
    assert "unexpected ValueError" in runner.result.message


def test_reason_is_one_short_line_without_markup_or_secrets(runner, sensor):
    sensor.reason = "ann runs\n\x1b[2J \u202egnp <img> @all; the sesame game; " + "more " * 500
    sensor.state = lambda: "on"
    _, reason = ask(runner, sensor.check(), {"check": sensor.secrets | {"token": "sesame"}})
    assert reason.startswith("ann runs [redacted] [redacted]; [withheld]; more")
    assert len(reason) <= activity.MAX_REASON_LENGTH


@pytest.mark.parametrize(
    ("state", "answer"),
    [("off", None), ("on", Activity.IN_USE), ("unavailable", Activity.UNKNOWN), (None, Activity.UNREACHABLE)],
)
def test_shutdown_needs_an_idle_answer(runner, sensor, bmc, state, answer):
    sensor.state = lambda: state
    if state is None:
        sensor.stop()
    assert shut_down(runner, sensor, bmc) == (ExitCode.INHIBITED if answer else ExitCode.DONE, answer)
    assert bmc.commands() == ([] if answer else ["off"])


@pytest.mark.parametrize(
    ("is_host", "result"), [(False, (ExitCode.DONE, None)), (True, (ExitCode.INHIBITED, Activity.GUEST))]
)
def test_forced_shutdown_ignores_use_from_an_http_check_except_on_a_host(runner, sensor, bmc, is_host, result):
    sensor.state = lambda: "on"
    check = replace(sensor.check(), is_forced=True, is_host=is_host)
    assert shut_down(runner, sensor, bmc, check=check, overrides_use=True) == result


def test_machine_that_is_reported_off_needs_no_answer(runner, sensor, bmc, plug):
    bmc.machine.on = False
    sensor.stop()
    assert shut_down(runner, sensor, bmc, step_of(bmc), step_of(plug, cutRunning=True)) == (ExitCode.DONE, None)
    assert plug.commands() == ["off"]


def test_relay_needs_an_answer_if_the_earlier_step_sent_nothing(runner, sensor, plug, tmp_path):
    sensor.stop()
    with SshMachine(tmp_path) as machine:
        machine.stop()
        machine.secrets |= plug.secrets
        result = shut_down(runner, sensor, machine, step_of(machine), step_of(plug, cutRunning=True))
    assert (*result, plug.commands()) == (ExitCode.INHIBITED, Activity.UNREACHABLE, [])


def test_use_that_begins_while_the_device_is_busy_stops_the_retries(runner, sensor, bmc):
    bmc.machine.busy_commands = 5
    sensor.state = lambda: "off" if bmc.machine.busy_commands == 5 else "on"
    assert (*shut_down(runner, sensor, bmc), bmc.commands()) == (ExitCode.INHIBITED, Activity.IN_USE, [])


def test_use_that_begins_during_a_slow_connection_stops_the_command(runner, sensor, plug, monkeypatch):
    connect, states = socket.socket.connect, iter(["off", "on"])
    sensor.state = lambda: next(states)

    def connect_slowly(connection, address):
        runner.clock.wait(11 if address[1] == plug.port else 0)
        connect(connection, address)

    monkeypatch.setattr(socket.socket, "connect", connect_slowly)
    assert shut_down(runner, sensor, plug, step_of(plug, cutRunning=True)) == (ExitCode.INHIBITED, Activity.IN_USE)
    assert plug.commands() == []


@pytest.mark.parametrize(("state", "answer", "commands"), [("on", Activity.IN_USE, 1), ("unavailable", None, 2)])
def test_only_use_stops_the_forced_power_off(runner, sensor, bmc, state, answer, commands):
    bmc.machine.ignores_commands = True
    sensor.state = lambda: state if bmc.commands() else "off"
    assert shut_down(runner, sensor, bmc, step_of(bmc, hardAfterSeconds=30)) == (ExitCode.UNCONFIRMED, answer)
    assert len(bmc.commands()) == commands
