"""`init` runs its script through a real SSH client, SSH server and sudo."""

import itertools
import os
import re
import shutil
import socket
from pathlib import Path

import pytest
from devices.appliances import APPLIANCES, Proxmox, TrueNas, Unraid
from devices.openssh import FreshMachine
from devices.ufw_limit import behind_ufw_limit
from installed.init_lab import plug_flags

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.install.roles import POOLS_NAMESPACE

pytestmark = [pytest.mark.partners, pytest.mark.timeout(400)]

ADD_USERS = """
for user in admin guest; do useradd --create-home --shell /bin/sh $user; echo $user:s3cret | chpasswd; done
echo 'admin ALL=(ALL) ALL' >/etc/sudoers.d/admin
for home in /root /home/admin /home/guest; do install -D -m 644 /mnt/stranger.pub $home/.ssh/authorized_keys; done
"""
AS_ROOT = ("root", "root", True)
BLOCK = r"(?ms)^command -v sudo .*?^EOF$"
NUMBERS = itertools.count(1)
LOGIN, SUDO = "Your SSH login", ("password for", "s3cret")


@pytest.fixture
def machine(lab):
    with lab.device(FreshMachine) as sshd:
        sshd.set_up(ADD_USERS)
        yield sshd


def with_ssh_client(lab, machine):
    """Return an environment with an `ssh` that reads a configuration of the test instead of the user's."""
    config, client = lab.folder / "ssh_config", lab.folder / "bin/ssh"
    (lab.folder / "known_hosts").write_text(f"* {machine.public_key('host')}\n")
    config.write_text(
        f"HostName 127.0.0.1\nPort {machine.port}\nIdentityFile {machine.folder}/stranger\n"
        f"UserKnownHostsFile {lab.folder}/known_hosts\nBatchMode yes\n"
    )
    client.parent.mkdir()
    client.write_text(f'#!/bin/sh\nexec {shutil.which("ssh")} -F {config} "$@"\n')
    client.chmod(0o755)
    return os.environ | {"PATH": f"{client.parent}:{os.environ['PATH']}"}


@pytest.fixture
def init(lab, machine):
    """Runs `init` for a new machine."""
    node, env = lab.machine("m"), with_ssh_client(lab, machine)
    flags = [node, *plug_flags(node), "--set=plug.entity=0", "--autoscaling=none", "--watts=9", "--no-apply"]
    flags += ["--set=activityCheck.host=127.0.0.1", f"--set=activityCheck.port={machine.port}"]
    flags += [f"--secret-file=plug.password={lab.folder}/ssh_config"]  # Any text will do.
    return lambda *dialogue: lab.init_in_terminal(*dialogue, flags=flags, env=env)


@pytest.fixture
def nas_flags(lab):
    """Returns the name and the flags for a standalone machine, whose probe has an address of its own."""

    def flags(machine, power=("--power=wol+ssh", "--set=wakeOnLan.mac=52:54:00:82:00:01")):
        ssh = ["--set=ssh.host=localhost", f"--set=ssh.port={machine.port}"]
        address = "--address={}:{}".format(*service.getsockname())
        return [f"{lab.pool}-nas", address, "--watts=9", "--wake-ports=none", *ssh, *power]

    with socket.create_server((f"127.0.82.{next(NUMBERS)}", 0)) as service:
        yield flags


def users(spec):
    check, shutdown = spec["activityCheck"]["ssh"], spec["power"]["shutdown"]
    return (shutdown.get("sequence") or [shutdown])[0]["ssh"]["user"], check["user"], check.get("allowSharedUser")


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


@pytest.mark.parametrize(
    "kind", [kind if kind is TrueNas else pytest.param(kind, marks=pytest.mark.exhaustive) for kind in APPLIANCES]
)
def test_appliance_gets_two_keys_for_root_and_init_tries_them(lab, nas_flags, kind):
    with lab.device(kind) as nas:
        login = [(LOGIN, "admin@nas"), SUDO] if kind.has_admin else [(LOGIN, "root@nas")]
        flags, env = [*nas_flags(nas), "--no-apply"], with_ssh_client(lab, nas)

        screen = lab.init_in_terminal(("Suspend", "n"), ("Run it on", ""), *login, flags=flags, env=env)

        output = screen.partition("\nEOF\n")[2]
        assert kind.wake_on_lan in output
        assert "Cannot measure" not in output
        assert re.search("check's key logs in as root, and reports: (idle|in use)", output)
        assert "shutdown's key logs in as root, and refuses other commands" in output
        assert users(lab.slots_in_file()[flags[0]]) == AS_ROOT
        assert nas.commands() == []


@pytest.mark.exhaustive
def test_mistyped_logins_and_a_fixed_autostart_stay_within_the_limit_of_ufw(lab, nas_flags):
    def repair(_):
        nas.set_up("sed -i s/no/yes/ /boot/config/disk.cfg")
        return ""

    nas = lab.device(Unraid)
    with behind_ufw_limit(nas) as firewall:
        nas.set_up("sed -i s/yes/no/ /boot/config/disk.cfg")
        mistyped = [(LOGIN, "unknown@nas"), ("Try again", "")] * 5
        dialogue = (
            ("Suspend", "n"),
            ("Run it on", ""),
            *mistyped,
            (LOGIN, "root@nas"),
            ("Try again", repair),
            (LOGIN, ""),
        )

        screen = lab.init_in_terminal(*dialogue, flags=[*nas_flags(nas), "--no-apply"], env=with_ssh_client(lab, nas))

    assert "The array does not start at boot" in screen.partition("\nEOF\n")[2]
    assert "shutdown's key logs in as root" in screen
    assert firewall.rejections == 0


@pytest.mark.exhaustive
def test_pasted_script_moves_the_suspend_command_to_root(lab, nas_flags):
    def paste(screen):
        nas.set_up(re.search(BLOCK, screen)[0])
        return ""

    example = (Path(__file__).parents[3] / "examples/nas/pool.yaml").read_text().replace("storage", lab.pool)
    spare_sample = example.partition("\n---")[2].replace("name: nas", "name: spare")
    lab.file.write_text(f"{example}---{spare_sample}")  # The file is saved twice, but a sample is removed only once.
    with lab.device(Proxmox) as nas:
        flags = [*nas_flags(nas), "--no-apply"]

        screen = lab.init_in_terminal(("Suspend", "y"), ("Run it on", "n"), ("Press Enter", paste), flags=flags)

        spec = lab.slots_in_file()[flags[0]]
        assert (users(spec), spec["power"]["shutdown"]["ssh"]["command"]) == (AS_ROOT, "systemctl suspend")
        assert "and refuses other commands" in screen
        nas.set_up("grep -qxF \"$(printf 'systemctl suspend' | sha256sum)\" /root/.ssh/homelab-autoscaler-commands")


@pytest.mark.exhaustive
@pytest.mark.parametrize("is_in_file", [True, False])
def test_second_run_without_a_terminal_moves_an_applied_sequence_to_root(lab, nas_flags, is_in_file):
    with lab.device(Unraid) as nas:
        name, *flags = nas_flags(nas, ["--power=plug+ssh", *plug_flags(lab.pool)[1:], "--apply"])
        nas.set_up(re.search(BLOCK, lab.init(name, *flags).stdout)[0])
        if not is_in_file:
            lab.file.unlink()

        output = lab.init(name, "--apply").stdout

        assert users(lab.cluster.client.get(Node, name, POOLS_NAMESPACE).spec.to_json()) == AS_ROOT
        assert not is_in_file or users(lab.slots_in_file()[name]) == AS_ROOT
        assert "shutdown's key logs in as root" in output


@pytest.mark.exhaustive
def test_key_that_was_restricted_manually_is_not_sent_a_command(lab, machine, nas_flags):
    name, *flags = [*nas_flags(machine), "--no-apply"]
    block = re.search(BLOCK, lab.init(name, *flags).stdout)[0]
    machine.paste(block)
    forced = 'command="sudo -n systemctl poweroff"'
    machine.set_up(f"sed -i 's/^.* ssh-ed25519/{forced} ssh-ed25519/' /home/autoscaler/.ssh/authorized_keys")

    for paste in ("", lambda _: machine.paste(block, 1)[:0]):
        screen = lab.init_in_terminal(("Run it on", "n"), ("Press Enter", paste), flags=[name, *flags])
        assert "logs in as autoscaler. No command was tried" in screen

    assert machine.commands() == []
    assert users(lab.slots_in_file()[name]) == ("autoscaler", "homelab-check", None)


@pytest.mark.exhaustive
def test_init_fails_if_the_key_of_the_shutdown_does_not_refuse_a_command(lab, machine, nas_flags):
    def paste(screen):
        machine.paste(re.search(BLOCK, screen)[0])
        return machine.set_up("usermod --shell /bin/true autoscaler")

    dialogue = ("Suspend", "n"), ("Run it on", "n"), ("Press Enter", paste)
    assert "did not refuse the command" in lab.init_in_terminal(*dialogue, flags=nas_flags(machine), code=1)
