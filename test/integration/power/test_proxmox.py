"""The proxmox driver and the example on its page."""

import re
from pathlib import Path

import pytest
from devices.proxmox import Proxmox
from driver_pages import PageSlot, shell_commands
from fakepve.pytest_plugin import _fakepve_pki, fakepve  # noqa: F401 - fixtures

from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode

LOCK_TIMEOUT = "can't lock file '/var/lock/qemu-server/lock-101.conf' - got timeout"


@pytest.fixture
def cluster(runner, tmp_path):
    """A cluster whose guest is running."""
    with Proxmox(tmp_path) as started:
        started.machine.on, started.now = True, runner.clock.monotonic
        yield started


def after(cluster, seconds, **changes):
    """Change the cluster once the Job has waited for this long."""
    due = cluster.now() + seconds

    def settle():
        if cluster.now() >= due:
            vars(cluster).update(changes)
            changes.clear()

    cluster.settle = settle


@pytest.mark.parametrize(
    ("on", "guest", "action", "expected"),
    [
        (True, {"qmpstatus": "paused"}, PowerAction.ON, ["resume"]),
        (True, {"qmpstatus": "suspended"}, PowerAction.OFF, ["resume", "shutdown"]),
        (True, {"qmpstatus": "prelaunch", "lock": "backup"}, PowerAction.ON, ["resume"]),
        (True, {"lock": "backup"}, PowerAction.ON, []),
        (False, {"lock": "suspended"}, PowerAction.ON, ["start"]),
        (False, {"lock": "suspended"}, PowerAction.OFF, []),
        (False, {"ha_state": "started"}, PowerAction.OFF, ["shutdown"]),
        (False, {"ha_state": "stopped"}, PowerAction.ON, ["start"]),
    ],
)
def test_guest_state_decides_the_commands(runner, cluster, on, guest, action, expected):
    cluster.machine.on = on
    vars(cluster).update(guest)
    assert runner.switch(cluster, action) is ExitCode.DONE, runner.messages
    assert (cluster.actions, cluster.machine.on) == (expected, action is PowerAction.ON)


def test_shutdown_waits_for_a_backup_and_forces_nothing_meanwhile(runner, cluster):
    cluster.lock = "backup"
    after(cluster, 40, lock="")
    assert runner.switch(cluster, PowerAction.OFF, hardAfterSeconds=10) is ExitCode.DONE, runner.messages
    assert cluster.actions == ["shutdown"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("guest", "message"),
    [
        ({"lock": "backup"}, "guest 101 is locked (backup)"),
        ({"ha_state": "recovery"}, "the HA manager is moving guest 101"),
        ({"down": {"pve1"}}, "the node of guest 101 (pve1) does not report its state"),
    ],
)
def test_guest_that_may_run_again_is_not_reported_as_off(runner, cluster, guest, message):
    cluster.machine.on = False
    vars(cluster).update(guest)
    assert runner.switch(cluster, PowerAction.OFF) is ExitCode.REJECTED
    assert message in runner.messages[-1]


def test_guest_that_has_migrated_to_a_node_that_is_off_names_that_node(runner, cluster):
    cluster.node, cluster.down = "pve2", {"pve2"}
    assert runner.switch(cluster, PowerAction.ON) is ExitCode.REJECTED
    assert "(pve2) does not report its state (No route to host). Power that node on" in runner.messages[-1]
    assert "spec.dependsOn" in runner.messages[-1]


def test_guest_in_the_ha_state_error_gets_no_command(runner, cluster):
    cluster.ha_state = "error"
    assert runner.switch(cluster, PowerAction.OFF) is ExitCode.REJECTED
    assert cluster.actions == []


@pytest.mark.parametrize(("action", "command"), [(PowerAction.ON, "start"), (PowerAction.OFF, "shutdown")])
def test_task_that_times_out_on_the_lock_is_repeated(runner, cluster, action, command):
    """See https://github.com/bpg/terraform-provider-proxmox/issues/995 and issue 1255 of that project."""
    cluster.machine.on, cluster.task_errors = action is PowerAction.OFF, [LOCK_TIMEOUT]
    assert runner.switch(cluster, action, hardAfterSeconds=10) is ExitCode.DONE, runner.messages
    assert cluster.actions == [command]


def test_failed_task_and_unknown_guest_are_reported(runner, cluster):
    cluster.machine.on, cluster.task_errors = False, ["volume 'local:101/disk.qcow2' does not exist"]
    assert runner.switch(cluster, PowerAction.ON) is ExitCode.UNCONFIRMED
    assert "disk.qcow2' does not exist). See the tasks of guest 101" in runner.messages[-1]
    assert runner.switch(cluster, PowerAction.ON, vmid=102) is ExitCode.SETTING
    assert "guest 102 was not found" in runner.messages[-1]


@pytest.mark.parametrize("ha_state", ["", "started"])
def test_guest_that_ignores_the_shutdown_is_forced_off(runner, cluster, ha_state):
    cluster.ignores_acpi, cluster.ha_state = True, ha_state
    assert runner.switch(cluster, PowerAction.OFF, hardAfterSeconds=30) is ExitCode.DONE, runner.messages
    assert (cluster.actions, cluster.machine.on) == (["shutdown", "stop"], False)


def test_force_aborts_a_shutdown_task_that_outlasts_its_timeout(runner, cluster):
    cluster.ignores_acpi, cluster.now = True, lambda: 0
    assert runner.switch(cluster, PowerAction.OFF, hardAfterSeconds=30) is ExitCode.DONE, runner.messages
    assert cluster.actions == ["shutdown", "stop"]


def test_ha_manager_does_not_force_off_later_unless_the_slot_allows_it(runner, cluster):
    cluster.ignores_acpi, cluster.ha_state = True, "started"
    assert runner.switch(cluster, PowerAction.OFF) is ExitCode.UNCONFIRMED
    runner.clock.wait(30 * 24 * 3600)
    cluster.run_ha_manager()
    assert cluster.machine.on


@pytest.mark.parametrize("stopped_after", [30, float("inf")], ids=["terminated", "timed out"])
def test_job_leaves_no_task_that_holds_the_lock(runner, cluster, stopped_after):
    cluster.ignores_acpi, runner.clock.end_at = True, stopped_after
    assert runner.switch(cluster, PowerAction.OFF) is ExitCode.UNCONFIRMED
    assert (cluster.actions, cluster.holds_lock) == (["shutdown"], False)


@pytest.mark.parametrize("node", [None, "pve1"])
def test_guest_is_found_on_another_node(runner, cluster, node):
    """See https://github.com/bpg/terraform-provider-proxmox/issues/1411."""
    cluster.node = "pve2"
    assert runner.switch(cluster, PowerAction.OFF, node=node) is ExitCode.DONE, runner.messages
    assert cluster.actions == ["shutdown"]


@pytest.mark.parametrize("down", [set(), {"pve1"}], ids=["migrated", "recovered"])
def test_guest_that_moves_after_the_command_is_followed(runner, cluster, down):
    """See https://github.com/Telmate/terraform-provider-proxmox/issues/1343."""
    cluster.ignores_acpi = True
    after(cluster, 20, node="pve2", down=down, _tasks={} if down else cluster._tasks)
    assert runner.switch(cluster, PowerAction.OFF, hardAfterSeconds=30) is ExitCode.DONE, runner.messages
    assert cluster.actions == ["shutdown", "stop"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("add_guest", ["add_vm", "add_ct"])
def test_documented_slot_works_with_only_the_documented_privileges(runner, fakepve, _fakepve_pki, add_guest):  # noqa: F811, PT019
    slot, token_id = PageSlot("proxmox.md", "vm-2"), "autoscaler@pve!slots"
    privileges = re.search(r'--privs "(.+)"', "".join(shell_commands("proxmox.md")))[1]
    fakepve.apitokens[token_id] = "00000000-0000-0000-0000-000000000000"
    fakepve.grant(token_id, "/vms/101", *privileges.split())
    guest = getattr(fakepve, add_guest)(101, "vm-2")
    fakepve.add_node("pve2")
    replace = {"10.0.0.11:8006": fakepve.url.removeprefix("https://")}
    secrets = {"proxmox": {"tokenId": token_id, "token": fakepve.apitokens[token_id]}}
    secrets["proxmox-ca"] = {"ca.crt": Path(_fakepve_pki[0]).read_text()}
    assert slot.run(runner, PowerAction.ON, replace=replace, secrets=secrets) is ExitCode.DONE, runner.messages
    assert guest.status == "running"
    guest.node = "pve2"
    assert slot.run(runner, PowerAction.OFF, replace=replace, secrets=secrets) is ExitCode.DONE, runner.messages
    assert guest.status == "stopped"
