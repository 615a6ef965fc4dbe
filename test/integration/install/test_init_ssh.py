"""`init` runs its script through a real SSH client, SSH server and sudo."""

import os
import shutil

import pytest
from devices.openssh import FreshMachine
from installed.init_lab import plug_flags

pytestmark = [pytest.mark.partners, pytest.mark.timeout(400)]

ADD_USERS = """
for user in admin guest; do useradd --create-home --shell /bin/sh $user; echo $user:s3cret | chpasswd; done
echo 'admin ALL=(ALL) ALL' >/etc/sudoers.d/admin
for home in /root /home/admin /home/guest; do install -D -m 644 /mnt/user.pub $home/.ssh/authorized_keys; done
"""
LOGIN, SUDO = "Your SSH login", ("password for", "s3cret")


@pytest.fixture
def machine(lab):
    with lab.device(FreshMachine) as sshd:
        sshd.set_up(ADD_USERS)
        yield sshd


@pytest.fixture
def init(lab, machine):
    """Runs `init` for a new machine, with an `ssh` that reads a configuration of the test instead of the user's."""
    config, client, node = lab.folder / "ssh_config", lab.folder / "bin/ssh", lab.machine("m")
    (lab.folder / "known_hosts").write_text(f"* {machine.public_key('host')}\n")
    config.write_text(
        f"HostName 127.0.0.1\nPort {machine.port}\nIdentityFile {machine.folder}/user\n"
        f"UserKnownHostsFile {lab.folder}/known_hosts\nBatchMode yes\n"
    )
    client.parent.mkdir()
    client.write_text(f'#!/bin/sh\nexec {shutil.which("ssh")} -F {config} "$@"\n')
    client.chmod(0o755)
    flags = [node, *plug_flags(node), "--set=plug.entity=0", "--autoscaling=none", "--watts=9", "--no-apply"]
    flags += ["--set=activityCheck.host=127.0.0.1", f"--set=activityCheck.port={machine.port}"]
    flags += [f"--secret-file=plug.password={config}"]  # Any text will do.
    env = os.environ | {"PATH": f"{client.parent}:{os.environ['PATH']}"}
    return lambda *dialogue: lab.init_in_terminal(*dialogue, flags=flags, env=env)


def is_prepared(machine):
    return "homelab-check" in machine.set_up("ls /etc/sudoers.d")


def test_each_failure_has_its_own_message_and_the_same_command_continues(lab, machine, init):
    unknown_user, no_sudo = [(LOGIN, "unknown@pc"), ("Try again", "")], [(LOGIN, "guest@pc"), SUDO, ("Try again", "n")]

    screen = init(("Run it on", ""), *unknown_user, *no_sudo, ("Press Enter", ""))

    assert "as unknown@pc: ssh could not log in" in screen
    assert "as guest@pc: sudo refused" in screen
    assert not is_prepared(machine)
    written = lab.file.read_text()

    screen = init(("Run it on", ""), (LOGIN, "admin@pc"), SUDO)

    assert is_prepared(machine)
    assert screen.index("\nEOF\n") < screen.index("Run it on"), "the user sees the script first"
    assert "s3cret" not in screen
    assert lab.file.read_text() == written


@pytest.mark.exhaustive
def test_script_that_fails_is_not_reported_as_a_refused_sudo(machine, init):
    def repair(_):
        machine.set_up("sed -i /^ForceCommand/d /mnt/sshd_config")
        return ""

    machine.set_up(r"printf 'Match User homelab-check\nForceCommand true\n' >>/mnt/sshd_config")

    screen = init(("Run it on", ""), (LOGIN, "root@pc"), ("Try again", repair), (LOGIN, ""))

    assert "as root@pc: the script failed" in screen
    assert is_prepared(machine)
