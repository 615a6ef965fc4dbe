"""What single devices do that others do not."""

import pwd

from partners.http import HomeAssistant, Proxmox, Redfish, Shelly
from partners.ssh import SshMachine
from partners.talos import TalosMachine
from typer.testing import CliRunner

from homelab_autoscaler.cli.power import app
from homelab_autoscaler.power import run
from homelab_autoscaler.power.driver import Exit
from homelab_autoscaler.power.drivers import talos
from homelab_autoscaler.power.order import PowerOrder, Step, Way


def test_a_bmc_that_knows_its_button_alone_is_asked_by_it(desk, tmp_path):
    with Redfish(tmp_path) as bmc:
        bmc.resets, bmc.machine.on = ("On", "ForceOff", "PushPowerButton"), True
        assert desk.switch(bmc, Way.OFF) is Exit.DONE, desk.said
        assert bmc.commands() == ["off"]


def test_a_bmc_that_cannot_ask_cuts_only_where_the_slot_says_so(desk, tmp_path):
    with Redfish(tmp_path) as bmc:
        bmc.resets, bmc.machine.on = ("On", "ForceOff"), True
        assert desk.switch(bmc, Way.OFF) is Exit.REFUSED
        assert "knows no GracefulShutdown, only On, ForceOff" in desk.said[-1]
        assert bmc.commands() == []
        assert desk.switch(bmc, Way.OFF, hardIfNoSoft=True) is Exit.DONE
        assert bmc.commands() == ["off"]


def test_a_refusal_is_told_in_the_bmcs_words(desk, tmp_path):
    with Redfish(tmp_path) as bmc:
        bmc.machine.refusing = True
        desk.switch(bmc, Way.ON)
        assert "answered 400: The lid is open." in desk.said[-1]


def test_a_command_whose_answer_is_lost_is_not_repeated(desk, tmp_path):
    with Redfish(tmp_path) as bmc:
        bmc.answers_lost = 1
        assert desk.switch(bmc, Way.ON) is Exit.DONE, desk.said
        assert bmc.commands() == ["on"]


def test_systems_may_stand_on_several_pages_and_behind_a_slash(desk, tmp_path):
    class Chassis(Redfish):
        def answer(self, method, path, query, body):
            if path == "/redfish/v1/Systems/":
                return 200, {"Members": [{"@odata.id": "/redfish/v1/Systems/0"}], "Members@odata.nextLink": "/more"}
            return super().answer(method, "/redfish/v1/Systems" if path == "/more" else path, query, body)

        def moved(self, path):
            return "/redfish/v1/Systems/" if path == "/redfish/v1/Systems" else None

    with Chassis(tmp_path) as bmc:
        assert desk.switch(bmc, Way.ON) is Exit.SETTING
        assert "the BMC has 2 systems: set system to one of 0, 1" in desk.said[-1]
        assert desk.switch(bmc, Way.ON, system="1") is Exit.DONE, desk.said


def test_a_machine_that_is_wanted_again_is_not_cut(desk, tmp_path):
    with Redfish(tmp_path) as bmc:
        bmc.machine.on = bmc.machine.deaf = True
        desk.clock.end_at = 20
        assert desk.switch(bmc, Way.OFF, hardAfterSeconds=40) is Exit.UNPROVEN
        assert bmc.commands() == ["off"]
        desk.clock.end_at = float("inf")
        assert desk.switch(bmc, Way.OFF, hardAfterSeconds=40) is Exit.UNPROVEN
        assert bmc.commands() == ["off", "off", "off"]


def test_a_task_that_failed_is_told_at_once(desk, tmp_path):
    with Proxmox(tmp_path) as host:
        host.machine.deaf, host.failure = True, "volume 'local:101/disk.qcow2' does not exist"
        assert desk.switch(host, Way.ON) is Exit.UNPROVEN
        assert "Proxmox says of its task: volume 'local:101/disk.qcow2' does not exist" in desk.said[-1]
        assert desk.switch(host, Way.ON, vmid=102) is Exit.SETTING
        assert "there is no virtual machine 102 on node pve1" in desk.said[-1]


def test_an_entity_that_home_assistant_does_not_know_is_a_wrong_setting(desk, tmp_path):
    with HomeAssistant(tmp_path) as house:
        assert desk.switch(house, Way.ON, entity="switch.rack_7") is Exit.SETTING
        assert house.commands() == []


def test_a_plug_cuts_what_the_machine_left_behind(desk, tmp_path):
    """The usual way off for a machine without a BMC: its system goes, then its plug."""
    with SshMachine(tmp_path) as machine, Shelly(tmp_path) as plug:
        plug.machine.on = True
        plug.machine.__class__ = type("Behind", (type(plug.machine),), {"watts": property(lambda _: _watts(machine))})
        tools = desk.tools({**machine.secrets, **plug.secrets})
        desk.clock.settle = machine.settle
        steps = (Step("ssh", machine.settings()), Step("plug", {**plug.settings(), "idleBelowWatts": 8}))
        code, text = run.carry_out(PowerOrder(Way.OFF, steps, 300), tools)
        assert (code, machine.commands(), plug.commands()) == (Exit.DONE, ["off"], ["off"]), text


def _watts(machine):
    return 60.0 if machine.machine.on else 2.0


def test_another_host_may_switch_a_machine_by_a_command(desk, tmp_path):
    with SshMachine(tmp_path) as host:
        host.machine.deaf = True
        assert desk.switch(host, Way.ON, otherHost=True, command="virsh start rack-1") is Exit.DONE, desk.said
        assert "the command on 127.0.0.1 ended well" in desk.said[-1]
        assert host.said == ["virsh start rack-1"]
        host.machine.refusing = True
        assert desk.switch(host, Way.ON, otherHost=True, command="virsh start rack-1") is Exit.UNPROVEN
        assert "ended with 1: sudo: a password is required" in desk.said[-1]


def test_nothing_is_said_to_a_host_with_another_key(desk, tmp_path):
    with SshMachine(tmp_path) as host:
        found = CliRunner().invoke(app, ["hostkey", "127.0.0.1", "--port", str(host.port)])
        assert found.exit_code == 0, found.output
        (line,) = found.stdout.splitlines()
        host.machine.deaf = True
        assert desk.switch(host, Way.ON, otherHost=True, command="true", hostKey=line) is Exit.DONE, desk.said
        other = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIO6n3BFXYGOkQGZ9dNWnYDbb1U2fvB1xN2Pz0r8MnJ6q"
        assert desk.switch(host, Way.OFF, hostKey=other) is Exit.CREDENTIALS, desk.said
        assert "power hostkey" in desk.said[-1]


def test_a_command_for_talos_goes_through_another_machine(desk, tmp_path, monkeypatch):
    with TalosMachine(tmp_path) as machine:
        monkeypatch.setattr(talos, "_PORT", machine.port)
        machine.machine.deaf = True
        assert desk.switch(machine, Way.OFF, node="10.0.0.31", endpoints=["127.0.0.2", "127.0.0.1"]) is Exit.UNPROVEN
        assert set(machine.asked) == {"10.0.0.31"}
        assert machine.commands() == ["off"]


def test_a_machine_behind_another_is_silent_or_has_a_closed_port(desk, tmp_path, monkeypatch):
    with TalosMachine(tmp_path) as machine:
        monkeypatch.setattr(talos, "_PORT", machine.port)
        machine.beyond = "dial tcp 10.0.0.31:50000: i/o timeout"
        assert desk.switch(machine, Way.OFF, node="10.0.0.31", endpoints=["127.0.0.1"]) is Exit.NOBODY, desk.said
        machine.beyond = "dial tcp 10.0.0.31:50000: connect: connection refused"
        assert desk.switch(machine, Way.OFF, node="10.0.0.31", endpoints=["127.0.0.1"]) is Exit.CONNECTION, desk.said


def test_a_container_whose_user_has_no_name_speaks_ssh(desk, tmp_path, monkeypatch):
    with SshMachine(tmp_path) as host:
        for name in ("HOME", "LOGNAME", "USER", "LNAME", "USERNAME"):
            monkeypatch.setenv(name, "")
            monkeypatch.delenv(name)
        monkeypatch.setattr(pwd, "getpwuid", {}.__getitem__)
        assert desk.switch(host, Way.OFF) is Exit.DONE, desk.said


def test_talos_shutdown_with_a_lost_reply_is_reported_as_unconfirmed(desk, tmp_path, monkeypatch):
    with TalosMachine(tmp_path) as machine:
        monkeypatch.setattr(talos, "_PORT", machine.port)
        machine.machine.deaf = machine.loses_shutdown_reply = True
        assert desk.switch(machine, Way.OFF, node="rack-1", endpoints=["127.0.0.1"]) is Exit.UNPROVEN
        assert machine.machine.ledger == ["off"]
