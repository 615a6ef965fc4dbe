"""What the keys and sudo rules from `init` allow, with real OpenSSH and sudo. systemctl and busctl are stand-ins."""

import asyncio
import re
import shlex
from importlib import resources

import asyncssh
import pytest
from devices.openssh import FreshMachine, OpenSshMachine

from homelab_autoscaler.install.machine_setup import activity_check_commands, as_root_block, ssh_commands
from homelab_autoscaler.power.request import DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.result import ExitCode

pytestmark = pytest.mark.partners
exhaustive = pytest.mark.exhaustive

SCRIPT = "/usr/local/sbin/homelab-activity-check"
KEYS = "/home/autoscaler/.ssh/authorized_keys"
SUSPEND = "sudo -n systemctl suspend"
HARMLESS_INHIBITORS = (
    ("shutdown:sleep", "kubelet", "block", "delay"),
    ("handle-power-key:handle-lid-switch:idle", "shutdown", "sleep", "block"),
    ("shutdown:sleep", "editor", "does not apply to root", "block-weak"),
)
APT, PLAYER = ("shutdown", "APT", "installing packages", "block"), ("sleep:idle", "player", "playing", "block")
OLD_KEY_COMMANDS = {
    "": "case $SSH_ORIGINAL_COMMAND in *set?--?systemctl?poweroff*) LIST exec sudo -n systemctl poweroff;; esac; "
    "echo This key can only power off.",
    SUSPEND: r"if printf %s \"$SSH_ORIGINAL_COMMAND\" | sha256sum | grep -qsxFf - .ssh/homelab-autoscaler-commands; "
    r"then LIST exec $SHELL -c \"$SSH_ORIGINAL_COMMAND\"; fi; "
    "echo This key cannot run this command. Run homelab-autoscaler init again to allow it.",
}


@pytest.fixture
def host(tmp_path):
    with FreshMachine(tmp_path) as machine:
        machine.machine.ignores_commands = True
        yield machine


def shut_down(runner, host, command, user="autoscaler", *, override=False):
    """Return the arguments that systemctl accepted, or else the exit code of the Job."""
    accepted = host.folder / "arguments"
    accepted.write_text("")
    step = DriverStep("ssh", host.settings() | {"command": command, "user": user})
    code = runner.run(PowerRequest(PowerAction.OFF, (step,), 30, overrides_use=override), [], {"device": host.secrets})
    if not accepted.read_text():
        return code
    assert "still on" in runner.messages[-1]
    return accepted.read_text().strip()


def run_commands(host, user, commands):
    """Return the exit code and output of each command. None requests a shell."""

    async def run():
        login = {"username": user, "client_keys": [host.folder / "user"], "known_hosts": None, "config": None}
        async with asyncssh.connect("127.0.0.1", host.port, **login) as connection:
            with pytest.raises(asyncssh.ChannelOpenError):
                await connection.open_connection("127.0.0.1", host.port)
            return [await connection.run(command, stdin=asyncssh.DEVNULL) for command in commands]

    return [(done.exit_status, done.stdout) for done in asyncio.run(run())]


@pytest.mark.parametrize(
    ("user", "restricted"),
    [
        ("autoscaler", True),
        pytest.param("autoscaler", False, marks=exhaustive),
        pytest.param("root", True, marks=exhaustive),
    ],
)
@pytest.mark.parametrize("command", ["", SUSPEND])
def test_inhibitor_for_the_action_stops_all_but_an_override(runner, host, user, restricted, command):
    verb, text = (
        ("suspend", "sleep (player: playing)") if command else ("poweroff", "shutdown (APT: installing packages)")
    )
    host.set_up(ssh_commands({"command": command, "user": user}, host.public_key()))
    if not restricted:
        host.set_up(f"cat /mnt/user.pub >{KEYS}")

    host.inhibit(*HARMLESS_INHIBITORS, APT if command else PLAYER)
    assert shut_down(runner, host, command, user) == verb
    host.inhibit(*HARMLESS_INHIBITORS, APT, PLAYER)
    assert shut_down(runner, host, command, user) is ExitCode.INHIBITED
    assert runner.messages[-1] == f"ssh: a systemd inhibitor blocks {text}"

    for systemd, accepted in (
        ("252", f"{verb}.*"),
        ("257 with a polkit rule", f"{verb} --ignore-inhibitors"),
        ("257", f"start {verb}.target .*"),
    ):
        host.inhibit(APT, PLAYER, systemd=systemd)
        assert re.fullmatch(accepted, shut_down(runner, host, command, user, override=True))


@exhaustive
@pytest.mark.parametrize("command", ["", SUSPEND])
@pytest.mark.parametrize(
    ("key", "blocked"),
    [
        ("from 0.3.0", ExitCode.REJECTED),
        ("that lists inhibitors", ExitCode.INHIBITED),
        ("restricted manually", ExitCode.REJECTED),
        ("unrestricted", ExitCode.REJECTED),
    ],
)
def test_older_setup_powers_off_and_init_replaces_only_its_own_line(runner, host, command, key, blocked):
    verb = "suspend" if command else "poweroff"
    dispatch = OLD_KEY_COMMANDS[command].replace("LIST", "busctl ListInhibitors;" if "lists" in key else "")
    manual = {"unrestricted": "restrict", "restricted manually": f'restrict,command="sudo -n systemctl {verb}"'}
    options = manual.get(key, f"""restrict,command="sh -c '{dispatch} >&2; exit 126'\"""")
    lines = [f"{options} {host.public_key(name)}" for name in ("other", "user", "stranger")]
    setup = ssh_commands({"command": command, "user": "autoscaler"}, host.public_key())
    host.set_up(f"""{setup}
        printf '%s\\n' {shlex.join(lines)} >{KEYS}
        printf %s '{command}' | sha256sum >.ssh/homelab-autoscaler-commands
        echo 'autoscaler ALL=(root) NOPASSWD: /usr/local/bin/systemctl {verb}' >/etc/sudoers.d/homelab-autoscaler""")

    assert shut_down(runner, host, command) == verb
    host.inhibit(APT, PLAYER)
    assert shut_down(runner, host, command, override=True) == verb
    host.inhibit(APT, PLAYER, systemd="257")
    assert shut_down(runner, host, command, override=True) is blocked
    assert "run `homelab-autoscaler init`" in runner.messages[-1]

    if key in manual:
        assert "sshd uses an earlier line" in host.set_up(setup)
    else:
        assert host.set_up(setup) == ""
        assert host.set_up(f"cat {KEYS}").splitlines()[::2] == lines[::2]
        assert shut_down(runner, host, command) is ExitCode.INHIBITED
        assert shut_down(runner, host, command, override=True).startswith(f"start {verb}.target")


@exhaustive
@pytest.mark.parametrize(("override", "code", "runs"), [(False, ExitCode.REJECTED, 1), (True, ExitCode.UNCONFIRMED, 2)])
def test_only_an_override_is_retried_and_only_after_a_denial(runner, tmp_path, override, code, runs):
    with OpenSshMachine(tmp_path, forced_by="sshd_config") as host:
        error = "$([ $(wc -l <runs) = 2 ] && echo Connection timed out || echo Access denied)"
        host.run_instead(f"echo >>runs; echo Call to Suspend failed: {error} >&2; exit 1")
        assert shut_down(runner, host, SUSPEND, "root", override=override) is code
    assert (tmp_path / "runs").read_text() == "\n" * runs


@exhaustive
def test_command_that_explicitly_ignores_inhibitors_is_not_stopped(runner, host):
    host.set_up(ssh_commands({"command": f"{SUSPEND} -i", "user": "autoscaler"}, host.public_key()))
    host.inhibit(PLAYER)
    assert shut_down(runner, host, f"{SUSPEND} -i") == "suspend -i"


def test_text_of_an_inhibitor_is_filtered_and_shortened(runner, tmp_path):
    with OpenSshMachine(tmp_path, forced_by=None) as host:
        host.inhibit(("shutdown", "backup", "\x1b[2J <b>x</b> @everyone " + "very " * 200, "block"))
        assert shut_down(runner, host, "", "root") is ExitCode.INHIBITED
    assert re.fullmatch("[^\x1b<@]*backup[^\x1b<@]{,150}", runner.messages[-1])


@pytest.mark.parametrize(("user", "sudo"), [("homelab-check", "sudo -n "), pytest.param("root", "", marks=exhaustive)])
def test_key_of_the_check_runs_the_script_as_root_and_nothing_else(host, user, sudo):
    shutdown = ssh_commands({"user": user}, host.public_key("other"))
    block = as_root_block(f"umask 077\n{shutdown}{activity_check_commands(user, host.public_key())}")
    assert host.set_up(block) == host.set_up(block) == "Setup complete.\n"
    packaged = resources.files("homelab_autoscaler.install").joinpath("homelab-activity-check").read_text()
    assert host.set_up(f"stat -c '%U %a' {SCRIPT}; cat {SCRIPT}") == f"root 755\n{packaged}"
    check = sudo + SCRIPT
    ((_, answer),) = run_commands(host, user, [check])
    assert re.match("idle|in use: |unknown: ", answer)

    host.set_up(f"echo 'echo $(id -un) $*' >{SCRIPT}")
    options = ["", " --sleep", " --ignore-logins", " --sleep --ignore-logins"]
    assert run_commands(host, user, [check + text for text in options]) == [(0, f"root{text}\n") for text in options]
    others = [None, "id", "set -- systemctl poweroff", f"{sudo}systemctl poweroff --ignore-inhibitors", f"A=1 {check}"]
    others += [check + text for text in ("; id", "\nid", " --help", " $(id)", " --sleep x", "/--sleep")]
    assert run_commands(host, user, others) == [(126, "")] * len(others)
    assert host.commands() == []


@exhaustive
def test_user_of_the_check_has_no_other_sudo_permission(host):
    host.set_up(ssh_commands({"user": "autoscaler"}, host.public_key("other")))
    host.set_up(activity_check_commands("homelab-check", host.public_key()) + "visudo -c")
    for command, code in ((SCRIPT, 0), (f"{SCRIPT} --help", 1), (f"{SCRIPT} --sleep x", 1), ("systemctl poweroff", 1)):
        host.set_up(f"sudo -l -U homelab-check {command}", code)


@exhaustive
@pytest.mark.parametrize(
    ("config", "code", "output"),
    [
        ("AllowUsers me autoscaler", 0, "Warning: Add homelab-check to AllowUsers"),
        ("AllowGroups ssh", 0, "Warning: Add homelab-check to a group"),
        ("AllowUsers me homelab-check@10.*\nAllowGroups ssh homelab-check", 0, "Setup complete."),
        ("Match User autoscaler\nForceCommand poweroff", 0, "Setup complete."),
        ("Match User homelab-*\nForceCommand poweroff", 1, "sshd has a ForceCommand"),
    ],
)
def test_sshd_settings_that_break_the_check_are_reported(host, config, code, output):
    host.set_up(f"echo '{config}' >>/mnt/sshd_config")
    block = as_root_block(activity_check_commands("homelab-check", host.public_key()))
    assert host.set_up(block, code).startswith(output)
    host.set_up("test -e /home/homelab-check/.ssh/authorized_keys", code)


@exhaustive
def test_only_root_can_be_set_up_without_sudo(host):
    path = "cp -as /usr/bin /home/bin; rm /home/bin/sudo; PATH=/home/bin:/usr/sbin\n"
    root, other = (activity_check_commands(user, host.public_key()) for user in ("root", "homelab-check"))
    assert host.set_up(path + root + other, 1).startswith("The user homelab-check needs sudo. Install sudo")


@exhaustive
def test_damaged_paste_keeps_the_installed_script(host):
    commands = activity_check_commands("homelab-check", host.public_key())
    installed = host.set_up(f"{commands}cat {SCRIPT}")
    assert "damaged" in host.set_up(re.sub(r".*\n(?=.*\nDATA\n)", "", commands), 1)
    assert host.set_up(f"cat {SCRIPT}") == installed
