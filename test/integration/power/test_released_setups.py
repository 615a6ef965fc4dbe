"""Machines with the script, keys and sudo rules from `init` of a released version, on real OpenSSH and sudo."""

import subprocess
from contextlib import contextmanager

import pytest
import released
from devices.openssh import FreshMachine

from homelab_autoscaler.install.machine_setup import activity_check_commands, as_root_block
from homelab_autoscaler.power.activity import SCRIPT_PATH
from homelab_autoscaler.power.request import CheckRequest, DriverStep, PowerAction, PowerRequest
from homelab_autoscaler.power.result import Activity, ExitCode
from homelab_autoscaler.power.timetable import Task

pytestmark = pytest.mark.partners
exhaustive = pytest.mark.exhaustive

SETTINGS = "/etc/homelab-autoscaler"
# These checks would see the processes of the computer that runs the test.
IGNORED_CHECKS = "desktops commands inhibitors packages zfs btrfs mdraid smb nfs iscsi nvmeof"
CHECK_KEYS = "/home/homelab-check/.ssh/authorized_keys"


@pytest.fixture
def host(tmp_path, request):
    version = getattr(request, "param", "0.4.0")
    with FreshMachine(tmp_path) as machine:
        machine.machine.ignores_commands = True
        machine.set_up(released.setup_script(version, machine.public_key(), machine.public_key("other")))
        ignored = IGNORED_CHECKS if version == "0.4.0" else f"{IGNORED_CHECKS} counters"
        machine.set_up(f"printf 'ignore-check %s\\n' {ignored} >{SETTINGS}/activity.conf")
        yield machine


def use(host, *reasons):
    """Replace the drop-ins with one for each reason."""
    host.set_up(f"cd {SETTINGS}/activity.d; rm -f ./*")
    for number, reason in enumerate(reasons):
        host.set_up(
            f"printf '#!/bin/sh\\necho in use: {reason}\\n' | install /dev/stdin {SETTINGS}/activity.d/{number}"
        )


@contextmanager
def guest(host):
    (host.folder / "kvm").symlink_to("/bin/cat")
    with subprocess.Popen([host.folder / "kvm"], stdin=subprocess.PIPE) as process:
        host.set_up(f"mkdir /run/qemu-server; echo {process.pid} >/run/qemu-server/100.pid")
        yield


def shut_down(runner, host, user="homelab-check", **options):
    """Return the answer that stopped the shutdown, or "off" if the machine got its command."""
    login = DriverStep("ssh", host.settings() | {"secretName": "check", "user": user})
    check = CheckRequest(login, **{"uses_counters": not options.get("is_forced")} | options)
    steps = (DriverStep("ssh", host.settings() | {"user": "autoscaler"}),)
    secrets = {"device": host.secrets, "check": {"ssh-privatekey": (host.folder / "other").read_text()}}
    earlier = len(host.commands())
    code = runner.run(PowerRequest(PowerAction.OFF, steps, 30, check=check, overrides_use=check.is_forced), [], secrets)
    assert (code is ExitCode.INHIBITED) == (len(host.commands()) == earlier), runner.messages[-1]
    return runner.result.activity or "off"


@pytest.mark.parametrize("host", ["0.4.0", pytest.param("0.5.0", marks=exhaustive)], indirect=True)
def test_machine_powers_off_only_without_use_and_guests(runner, host):
    use(host, "a backup is running")
    assert shut_down(runner, host) is Activity.IN_USE
    with guest(host):
        assert shut_down(runner, host, is_forced=True) is Activity.GUEST
        assert runner.result.message.startswith("guest ")
    assert shut_down(runner, host, is_forced=True) == "off"
    use(host)
    assert shut_down(runner, host, sleeps=True, ignored_clients=("192.0.2.1",)) == "off"
    assert (runner.result.timetable, runner.result.script_lacks_timetable) == (None, True)


@exhaustive
@pytest.mark.parametrize("uses_counters", [False, None], ids=["standalone", "node"])
def test_forced_shutdown_of_a_host_waits_for_any_use(runner, host, uses_counters):
    options = {"is_forced": True, "is_host": True, "uses_counters": uses_counters}
    use(host, "a container is running")
    assert shut_down(runner, host, **options) is Activity.GUEST
    use(host)
    assert shut_down(runner, host, **options) == "off"


@exhaustive
def test_guest_beyond_the_listed_reasons_stops_a_forced_shutdown(runner, host):
    use(host, *(f"backup {number} is running" for number in range(5)))
    with guest(host):
        assert shut_down(runner, host, is_forced=True) is Activity.GUEST


@exhaustive
@pytest.mark.parametrize(
    ("user", "change"),
    [
        ("homelab-check", f"cat /mnt/other.pub >{CHECK_KEYS}"),
        ("root", "install -D -m 600 /mnt/other.pub /root/.ssh/authorized_keys"),
        ("homelab-check", f"""echo 'command="sudo -n {SCRIPT_PATH}"' $(cat /mnt/other.pub) >{CHECK_KEYS}"""),
    ],
    ids=["sudo refuses the option", "the script refuses it", "the key drops it"],
)
def test_key_that_was_authorized_manually_keeps_working(runner, host, user, change):
    host.set_up(change)
    use(host, "a backup is running")
    with guest(host):
        assert shut_down(runner, host, user, is_forced=True) is Activity.GUEST
    assert shut_down(runner, host, user) is Activity.IN_USE
    use(host)
    assert shut_down(runner, host, user) == "off"


@exhaustive
@pytest.mark.parametrize("host", ["0.5.0"], indirect=True)
def test_timetable_is_reported_after_init_has_run_again(runner, host):
    host.set_up(as_root_block(activity_check_commands("homelab-check", host.public_key("other"))))
    host.set_up("echo '0 3 * * 7 root /opt/backup -p hunter2' >/etc/cron.d/backup")
    assert shut_down(runner, host, ignored_clients=("192.0.2.1",)) == "off"
    assert Task("backup", "0 3 * * 0") in runner.result.timetable.tasks
    assert not runner.result.script_lacks_timetable


@exhaustive
def test_broken_setup_keeps_the_machine_on(runner, host):
    host.set_up("rm /etc/sudoers.d/homelab-check")
    assert shut_down(runner, host) is Activity.UNKNOWN
    assert "Run `homelab-autoscaler init`" in runner.result.message


def test_idle_answer_needs_one_login_and_says_that_load_is_not_measured(runner, host):
    check = CheckRequest(DriverStep("ssh", host.settings() | {"user": "homelab-check"}), uses_counters=True)
    secrets = {"device": {"ssh-privatekey": (host.folder / "other").read_text()}}
    assert runner.run(PowerRequest(PowerAction.QUERY, (), 60, check=check), [], secrets) is ExitCode.DONE
    assert runner.result.activity is Activity.IDLE
    assert "cannot measure" in runner.result.message
    assert (host.folder / "sshd.log").read_text().count("Accepted") == 1
