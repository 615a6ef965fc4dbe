"""What the keys and sudo rules from `init` allow, with real OpenSSH and sudo. systemctl and busctl are stand-ins."""

import asyncio
import re
import shlex

import asyncssh
import pytest
import released
from devices.appliances import APPLIANCES, Proxmox, Synology, TrueNas, Unraid
from devices.openssh import FreshMachine, OpenSshMachine

from homelab_autoscaler.install.activity_script import read_check_script
from homelab_autoscaler.install.machine_setup import (
    AUTOSTART_COMMANDS,
    activity_check_commands,
    as_root_block,
    as_script,
    ssh_commands,
)
from homelab_autoscaler.power.request import DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.result import ExitCode

pytestmark = pytest.mark.partners
exhaustive = pytest.mark.exhaustive

SCRIPT = "/usr/local/sbin/homelab-activity-check"
KEYS = "/home/autoscaler/.ssh/authorized_keys"
ROOT_KEYS = "/root/.ssh/authorized_keys"
COMPLETE = "Setup complete.\n"
OPTIONS = ["", " --sleep", " --ignore-logins", " --sleep --ignore-logins", " --counters", " --sleep --counters"]
OPTIONS += [f"{option} --no-counters" for option in OPTIONS[:4]]
SUSPEND = "sudo -n systemctl suspend"
HARMLESS_INHIBITORS = (
    ("shutdown:sleep", "kubelet", "block", "delay"),
    ("handle-power-key:handle-lid-switch:idle", "shutdown", "sleep", "block"),
    ("shutdown:sleep", "editor", "does not apply to root", "block-weak"),
)
APT, PLAYER = ("shutdown", "APT", "installing packages", "block"), ("sleep:idle", "player", "playing", "block")
KEYWORDS = "Port AllowUsers AllowGroups DenyUsers DenyGroups PermitRootLogin ForceCommand AuthorizedKeysFile"
MIXED_CASE = (
    f"""/usr/local/sbin/real-sshd "$@" | sed '{"; ".join(f"s/^{word} /{word} /i" for word in KEYWORDS.split())}'"""
)
"""As OpenSSH 10.4 prints them. See dump_config in its servconf.c."""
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


def prepare(host, commands, code=0):
    return host.set_up(as_script(commands), code)


def replace_sshd(host, script):
    """Change what the set-up script finds as sshd. The running server stays the same."""
    host.set_up(f"""install /dev/stdin /usr/local/sbin/sshd <<'END'\n#!/bin/sh\n{script}\nEND
        cp /usr/sbin/sshd /usr/local/sbin/real-sshd; mount --bind /usr/local/sbin/sshd /usr/sbin/sshd""")


def both_keys(host):
    """Return the commands for the default users. The key `user` is for the shutdown, and `other` for the check."""
    shutdown = ssh_commands({"user": "autoscaler"}, host.public_key())
    return shutdown + activity_check_commands("homelab-check", host.public_key("other"))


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


def run_commands(host, user, commands, key="user"):
    """Return the exit code and output of each command. None requests a shell."""

    async def run():
        login = {"username": user, "client_keys": [host.folder / key], "known_hosts": None, "config": None}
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
    prepare(host, ssh_commands({"command": command, "user": user}, host.public_key()))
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
    prepare(host, setup)
    host.set_up(f"""cd /home/autoscaler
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
        assert "has another line for this key" in prepare(host, setup, 1)
        assert host.set_up(f"cat {KEYS}").splitlines() == lines
    else:
        assert prepare(host, setup) == COMPLETE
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
    prepare(host, ssh_commands({"command": f"{SUSPEND} -i", "user": "autoscaler"}, host.public_key()))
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
    block = "umask 077\n" + as_root_block(shutdown + activity_check_commands(user, host.public_key()))
    assert host.set_up(block) == host.set_up(block) == COMPLETE
    assert host.set_up(f"stat -c '%U %a' {SCRIPT}; cat {SCRIPT}") == f"root 755\n{read_check_script()}"
    check = sudo + SCRIPT
    ((_, answer),) = run_commands(host, user, [check])
    assert re.match("idle|in use: |unknown: ", answer)

    host.set_up(f"echo 'echo $(id -un) $*' >{SCRIPT}")
    assert run_commands(host, user, [check + text for text in OPTIONS]) == [(0, f"root{text}\n") for text in OPTIONS]
    others = [None, "id", "set -- systemctl poweroff", f"{sudo}systemctl poweroff --ignore-inhibitors", f"A=1 {check}"]
    others += [check + text for text in ("; id", "\nid", " --help", " --measure", " $(id)", " --sleep x", "/--sleep")]
    assert run_commands(host, user, others) == [(126, "")] * len(others)
    assert host.commands() == []


@exhaustive
def test_user_of_the_check_has_no_other_sudo_permission(host):
    prepare(host, ssh_commands({"user": "autoscaler"}, host.public_key("other")))
    prepare(host, activity_check_commands("homelab-check", host.public_key()) + "visudo -c\n")
    for command, code in ((SCRIPT, 0), (f"{SCRIPT} --help", 1), (f"{SCRIPT} --sleep x", 1), ("systemctl poweroff", 1)):
        host.set_up(f"sudo -l -U homelab-check {command}", code)


@exhaustive
@pytest.mark.parametrize(
    ("config", "home", "output"),
    [
        ("AllowUsers me autoscaler", None, "Add homelab-check to AllowUsers"),
        ("AllowGroups root\nPermitRootLogin no", None, "Add homelab-check to a group"),
        ("AllowUsers root", "/root", "restricted for root instead"),
        ("DenyUsers homelab-*", "/root", "restricted for root instead"),
        ("AllowUsers root homelab-*@10.*\nAllowGroups root homelab-check", "/home/homelab-check", COMPLETE),
        ("Match User autoscaler\nForceCommand poweroff", "/home/homelab-check", COMPLETE),
        ("Match User homelab-*\nForceCommand poweroff", None, "sshd has a ForceCommand"),
        ("AllowUsers root\nForceCommand poweroff", None, "sshd has a ForceCommand for root"),
        ("AuthorizedKeysFile /etc/keys/%u .ssh/authorized_keys", None, "from another file"),
    ],
)
@pytest.mark.parametrize("has_mixed_case", [False, True])
def test_settings_of_sshd_decide_which_user_gets_the_key(host, config, home, output, has_mixed_case):
    if has_mixed_case:
        replace_sshd(host, MIXED_CASE)
    host.set_up(f"echo '{config}' >>/mnt/sshd_config")
    assert output in prepare(host, activity_check_commands("homelab-check", host.public_key()), 0 if home else 1)
    assert host.set_up("find /home /root -name authorized_keys") == (f"{home}/.ssh/authorized_keys\n" if home else "")


@exhaustive
@pytest.mark.parametrize(
    ("change", "output"),
    [
        ("echo 'NoSuchSetting 1' >>/mnt/sshd_config", "(?s)NoSuchSetting.*printed no settings"),
        ("mount --bind /bin/true /usr/sbin/sshd", "printed no settings"),
        ("mount --bind /dev/null /usr/bin/sha256sum", "Install sha256sum"),
    ],
)
def test_program_without_output_stops_the_script_before_it_adds_a_key(host, change, output):
    host.set_up(change)
    assert re.search(output, prepare(host, both_keys(host), 1))
    assert host.set_up("find /home /root -name authorized_keys") == ""


@exhaustive
def test_machine_without_openssh_needs_dropbear(host):
    host.set_up("mount --bind /dev/null /usr/sbin/sshd")
    assert prepare(host, ssh_commands({}, host.public_key())) == COMPLETE
    host.set_up("mount --bind /dev/null /usr/sbin/dropbear")
    assert "sshd was not found" in prepare(host, ssh_commands({}, host.public_key()), 1)


@exhaustive
@pytest.mark.parametrize(
    ("kind", "change", "fix"),
    [
        (TrueNas, "sed -i '/^ssh/s/true/false/' /root/services", "turn on Start Automatically for SSH."),
        (TrueNas, "sed -i 's/true/false/' /root/services", "for SSH, SMB."),
        (TrueNas, ": >/root/services", "did not report whether SSH starts at boot"),
        (Unraid, "sed -i s/yes/no/ /boot/config/disk.cfg", 'set "Enable auto start" to Yes'),
        (Unraid, "rm /boot/config/disk.cfg", 'set "Enable auto start" to Yes'),
    ],
)
def test_appliance_that_boots_without_ssh_or_shares_is_reported_with_the_fix(tmp_path, kind, change, fix):
    with kind(tmp_path) as host:
        assert prepare(host, AUTOSTART_COMMANDS) == COMPLETE
        host.set_up(change)
        assert fix in prepare(host, AUTOSTART_COMMANDS, 1)
        assert host.commands() == []


@exhaustive
def test_restriction_is_not_confirmed_if_sshd_forces_a_command_for_some_addresses(host):
    prepare(host, both_keys(host))
    assert host.public_key() in run_commands(host, "homelab-check", ["restricted-key"], "other")[0][1]
    host.set_up(r"printf 'Match Address 10.0.0.0/8\nForceCommand poweroff\n' >>/mnt/sshd_config")
    prepare(host, both_keys(host))
    assert run_commands(host, "homelab-check", ["restricted-key"], "other") == [(126, "")]


@exhaustive
def test_damaged_paste_keeps_the_installed_script(host):
    commands = activity_check_commands("homelab-check", host.public_key())
    installed = prepare(host, f"{commands}cat {SCRIPT}\n")
    assert "damaged" in prepare(host, re.sub(r".*\n(?=.*\nDATA\n)", "", commands), 1)
    assert host.set_up(f"cat {SCRIPT}") + COMPLETE == installed


@exhaustive
def test_incomplete_paste_changes_nothing(host):
    script = as_script(both_keys(host))
    for end in ("\nallow_power_off \\", "\nwrite_receipt\n", "\nDATA\n", "\necho 'Setup"):
        host.set_up(script[: script.index(end) + len(end)], 2)
    assert host.set_up("find /home/* /root /usr/local/sbin -type f 2>/dev/null || true") == ""


def test_machine_from_version_0_4_0_is_upgraded_and_keeps_its_settings(runner, host):
    host.set_up(released.setup_script("0.4.0", host.public_key(), host.public_key("other")))
    host.set_up("echo 'ignore-user me' >/etc/homelab-autoscaler/activity.conf")
    counters = [f"sudo -n {SCRIPT} --counters"]
    assert run_commands(host, "homelab-check", counters, "other") == [(126, "")]

    assert prepare(host, both_keys(host)) == COMPLETE

    assert host.set_up("cat /home/*/.ssh/authorized_keys").count("ssh-ed25519") == 2
    assert host.set_up("cat /etc/homelab-autoscaler/activity.conf") == "ignore-user me\n"
    host.set_up(f"grep -q activity.conf {SCRIPT}; echo 'echo $*' >{SCRIPT}")
    assert run_commands(host, "homelab-check", counters, "other") == [(0, "--counters\n")]
    assert shut_down(runner, host, "") == "poweroff"


@pytest.mark.parametrize(
    "link",
    [
        "mkdir .ssh; ln -s /etc/victim/authorized_keys .ssh",
        pytest.param("ln -s /etc/victim .ssh", marks=exhaustive),
        pytest.param("mkdir .ssh; ln -s /etc/victim/new .ssh/authorized_keys", marks=exhaustive),
        pytest.param("mkdir .ssh; ln -s /etc/victim/secret .ssh/homelab-autoscaler-commands", marks=exhaustive),
    ],
)
def test_link_of_a_user_gives_no_access_to_the_files_of_root(host, link):
    host.set_up(f"""useradd --create-home me; su me -c 'cd; {link}'; mkdir /etc/victim; cd /etc/victim
        echo public >authorized_keys; echo s3cret >secret; chmod 600 secret""")
    state = "cd /etc/victim; stat -c '%n %U %a' . *; cat *"
    before = host.set_up(state)

    output = prepare(host, ssh_commands({"user": "me", "command": "true"}, host.public_key()), 1)

    assert "The user me cannot" in output
    assert host.set_up(state) == before
    host.set_up("grep -r s3cret /home/me", 1)


@exhaustive
@pytest.mark.parametrize(
    ("change", "path"),
    [
        ("mkdir -m 777 /home/open; mkdir /home/open/ssh; ln -s ../home/open/ssh /root/.ssh", "/home/open"),
        (f"mkdir /root/.ssh; install -o nobody /dev/null /home/keys; ln -s /home/keys {ROOT_KEYS}", "/home/keys"),
        (
            "cd /home; mkdir -m 777 open; mkdir s; ln -s ../s open; ln -s open/s l; ln -s /home/l/ /root/.ssh",
            "/home/open",
        ),
        ("chown nobody /usr/local/sbin", "/usr/local/sbin"),
        ("install -d -o nobody /etc/homelab-autoscaler", "/etc/homelab-autoscaler"),
    ],
)
def test_root_does_not_write_through_a_path_of_another_user(host, change, path):
    host.set_up(change)
    output = prepare(host, activity_check_commands("root", host.public_key()), 1)
    assert re.match(f"A user other than root can change (/root/..)?{path}\\.", output)
    assert host.set_up(f"find /root {path} -type f -size +0") == ""


@exhaustive
@pytest.mark.parametrize(
    ("fault", "cause"),
    [
        ("cat /dev/zero >/root/full || true", "No space left"),
        ("mount -o remount,ro /root", "Read-only file system"),
        (f"cat /mnt/user.pub >>{ROOT_KEYS}", "has another line for this key"),
    ],
)
def test_failure_names_its_step_and_cause_and_keeps_the_existing_keys(host, fault, cause):
    host.set_up(f"mount -o remount,size=64k /root; install -D -m 600 /mnt/other.pub {ROOT_KEYS}; {fault}")
    state = "ls -A /root/.ssh; cat /root/.ssh/*"
    before = host.set_up(state)
    output = prepare(host, ssh_commands({}, host.public_key()), 1)
    assert re.search(f"(?s){cause}.*cannot restrict the key of root", output)
    assert host.set_up(state) == before


@exhaustive
@pytest.mark.parametrize("shell", ["bash --posix", "busybox --install -s /home/bin; PATH=/home/bin:$PATH busybox sh"])
def test_existing_keys_without_a_final_newline_are_kept(host, shell):
    existing = f"# {host.public_key()}\n\n{host.public_key('stranger')} caf\u00e9"
    host.set_up(f"""useradd --create-home --password '*' me; mkdir /root/.ssh; printf %s '{existing}' >{ROOT_KEYS}
        cp -r /root/.ssh /home/me; chown -R me /home/me""")
    commands = ssh_commands({"user": "me"}, host.public_key()) + activity_check_commands("root", host.public_key())

    host.set_up(f"mkdir /home/bin; {shell} <<'EOF'\n{as_script(commands)}EOF")

    for user in ("me", "root"):
        assert host.set_up(f"cat ~{user}/.ssh/authorized_keys").startswith(f"{existing}\nrestrict,")
        assert run_commands(host, user, ["id"]) == [(126, "")]


@exhaustive
def test_custom_command_with_special_characters_runs_unchanged(host):
    command = "cat <<'EOF'\n\\n \\c\t%s \"\u00e9\"\x021\nEOF\n"
    host.set_up(as_root_block(ssh_commands({"command": command, "otherHost": True}, host.public_key())))
    assert run_commands(host, "root", [command, command.strip()]) == [(0, command.split("\n")[1] + "\n"), (126, "")]


@pytest.mark.parametrize(
    "kind", [kind if kind is Synology else pytest.param(kind, marks=exhaustive) for kind in APPLIANCES]
)
def test_keys_on_an_appliance_run_only_their_commands_also_after_a_reset(runner, tmp_path, kind):
    with kind(tmp_path) as host:
        host.machine.ignores_commands = True
        for _ in range(2):
            assert host.set_up(as_root_block(both_keys(host))).endswith(COMPLETE)
        host.set_up(f"echo 'my typo' >{host.settings_folder}/activity.conf")
        host.reset()

        ((_, answer),) = run_commands(host, "root", [SCRIPT], "other")
        assert re.match(f"unknown: {host.settings_folder}/activity.conf.*my typo", answer)
        host.set_up(f"echo 'echo $*' >{host.script}")
        answers = run_commands(host, "root", [SCRIPT + text for text in OPTIONS], "other")
        assert answers == [(0, f"{text.strip()}\n") for text in OPTIONS]
        for key, other in (("user", SCRIPT), ("other", "set -- systemctl poweroff")):
            commands = [None, "id", other, f"{SCRIPT}; id", f"sh {host.script}", "poweroff"]
            assert run_commands(host, "root", commands, key) == [(126, "")] * len(commands)
        assert host.commands() == []
        assert shut_down(runner, host, "", "root") == host.shutdown
        assert shut_down(runner, host, "", "root", override=True) == host.shutdown
        if host.has_systemd:
            host.inhibit(APT)
            assert shut_down(runner, host, "", "root") is ExitCode.INHIBITED
            assert shut_down(runner, host, "", "root", override=True).startswith(host.shutdown)


@exhaustive
def test_key_works_only_on_the_proxmox_hosts_that_were_set_up_for_it(runner, tmp_path):
    with Proxmox(tmp_path) as host:
        host.machine.ignores_commands = True
        prepare(host, both_keys(host))
        shared = host.set_up("cat /etc/pve/priv/authorized_keys")

        host.set_up("hostname pve2")
        assert shut_down(runner, host, "", "root", override=True) is ExitCode.REJECTED
        assert run_commands(host, "root", [SCRIPT], "other") == [(126, "")]
        prepare(host, both_keys(host))
        assert shut_down(runner, host, "", "root") == "poweroff"

        host.set_up("hostname pve1")
        assert shut_down(runner, host, "", "root") == "poweroff"
        assert host.set_up(f"test -L {ROOT_KEYS}; cat {ROOT_KEYS}") == shared


@exhaustive
def test_chosen_user_of_an_appliance_gets_exact_sudo_rules_if_root_cannot_log_in(runner, tmp_path):
    with Synology(tmp_path) as host:
        host.machine.ignores_commands = True
        host.set_up("echo PermitRootLogin no >>/mnt/sshd_config; rm /etc/sudoers.d/admin")
        assert "Create autoscaler manually" in prepare(host, both_keys(host), 1)

        check = activity_check_commands("admin", host.public_key("other"))
        prepare(host, ssh_commands({"user": "admin"}, host.public_key()) + check)

        host.set_up(f"echo 'echo $(id -un) $*' >{host.script}")
        answers = run_commands(host, "admin", [f"sudo -n {SCRIPT}{text}" for text in OPTIONS], "other")
        assert answers == [(0, f"root{text}\n") for text in OPTIONS]
        assert shut_down(runner, host, "", "admin") == host.shutdown
        for command in ("/bin/sh", "/bin/sh -c id", f"/bin/sh {host.script} x", "/usr/syno/sbin/synoshutdown -r"):
            host.set_up(f"sudo -l -U admin {command}", 1)


@exhaustive
def test_earlier_setup_of_an_appliance_moves_to_where_it_survives(tmp_path):
    with TrueNas(tmp_path) as host:
        line = f"""restrict,command="sh -c 'echo No. >&2; exit 126'" {host.public_key()}"""
        host.set_up(f"""useradd --create-home autoscaler; mkdir /home/autoscaler/.ssh; echo {shlex.quote(line)} >{KEYS}
            chown -R autoscaler /home/autoscaler; mkdir -p /etc/homelab-autoscaler/activity.d
            cd /etc/homelab-autoscaler; echo conf >activity.conf; echo drop-in >activity.d/backup""")
        prepare(host, both_keys(host))
        assert host.set_up(f"cat {KEYS}").strip() == ""
        host.reset()
        assert host.set_up(f"cd {host.settings_folder}; cat activity.conf activity.d/*") == "conf\ndrop-in\n"
