import asyncio
import json

from homelab_simulation.machines.fleet import Fleet
from homelab_simulation.machines.ledger import PowerLedger
from homelab_simulation.machines.machine import MachineContext
from homelab_simulation.machines.spec import Behaviour, Firmware, MachineSpec, Power
from kube_sandbox.clock import ManualSandboxClock
from kube_sandbox.kubelet.node_agent import KubeletTimings


def run_scenario(body, *specs, path=None):
    """Run `body(clock, fleet)`. By default kubelets cannot join, so no API server is needed."""

    async def run():
        clock = ManualSandboxClock()
        ledger = PowerLedger(clock.now, path)
        environment = MachineContext(clock, ledger, lambda user: None, KubeletTimings())
        fleet = Fleet(environment, specs or [spec()])
        fleet.start()
        try:
            await body(clock, fleet)
        finally:
            await fleet.close()

    asyncio.run(run())


def spec(name="m1", *, initially_on=False, **behaviour):
    return MachineSpec(name, behaviour=Behaviour(join_refused=True, **behaviour), initially_on=initially_on)


def ledger_commands(fleet):
    return [(entry.command, entry.sender, entry.result) for entry in fleet.ledger.entries()]


def test_machine_is_up_after_firmware_delay_and_boot_time():
    async def body(clock, fleet):
        machine = fleet["m1"]
        assert machine.command("on", "job-1").acknowledged
        assert machine.power is Power.OFF
        await clock.advance(1)
        assert machine.power is Power.BOOTING
        await clock.advance(59)
        assert machine.power is Power.BOOTING
        await clock.advance(1)
        assert machine.power is Power.UP
        assert ledger_commands(fleet) == [("on", "job-1", "accepted")]

    run_scenario(body)


def test_machine_powers_off_after_os_shutdown():
    async def body(clock, fleet):
        machine = fleet["m1"]
        await clock.advance(61)
        machine.command("off", "job-2")
        await clock.advance(1)
        assert machine.power is Power.STOPPING
        assert machine.is_on
        await clock.advance(5)
        assert machine.power is Power.OFF
        assert machine.kubelet is None

    run_scenario(body, spec(initially_on=True))


def test_power_off_when_already_off_is_recorded_as_unchanged():
    async def body(clock, fleet):
        fleet["m1"].command("off", "job")
        await clock.advance(100)
        assert fleet["m1"].history == []
        assert ledger_commands(fleet) == [("off", "job", "unchanged")]

    run_scenario(body)


def test_power_on_during_boot_is_recorded_as_unchanged():
    async def body(clock, fleet):
        fleet["m1"].command("on", "a")
        await clock.advance(30)
        fleet["m1"].command("on", "b")
        await clock.advance(31)
        assert fleet["m1"].power is Power.UP
        assert ledger_commands(fleet) == [("on", "a", "accepted"), ("on", "b", "unchanged")]

    run_scenario(body)


def test_power_on_during_shutdown_is_lost():
    async def body(clock, fleet):
        await clock.advance(61)
        fleet["m1"].command("off", "a")
        await clock.advance(2)
        fleet["m1"].command("on", "b")
        await clock.advance(600)
        assert fleet["m1"].power is Power.OFF
        assert ledger_commands(fleet) == [("off", "a", "accepted"), ("on", "b", "unchanged")]

    run_scenario(body, spec(initially_on=True))


def test_power_off_during_boot_aborts_boot():
    async def body(clock, fleet):
        fleet["m1"].command("on", "a")
        await clock.advance(30)
        fleet["m1"].command("off", "b")
        await clock.advance(1)
        assert fleet["m1"].power is Power.OFF
        await clock.advance(600)
        assert fleet["m1"].power is Power.OFF

    run_scenario(body)


def test_lying_firmware_acknowledges_but_ignores_command():
    async def body(clock, fleet):
        assert fleet["m1"].command("on", "a").acknowledged
        await clock.advance(600)
        assert fleet["m1"].power is Power.OFF
        assert ledger_commands(fleet) == [("on", "a", "ignored")]

    run_scenario(body, MachineSpec("m1", behaviour=Behaviour(power_on=Firmware.LIE)))


def test_refusing_firmware_rejects_command():
    async def body(clock, fleet):
        assert not fleet["m1"].command("on", "a").acknowledged
        await clock.advance(600)
        assert fleet["m1"].power is Power.OFF
        assert ledger_commands(fleet) == [("on", "a", "refused")]

    run_scenario(body, MachineSpec("m1", behaviour=Behaviour(power_on=Firmware.REFUSE)))


def test_command_takes_effect_when_reply_is_lost():
    async def body(clock, fleet):
        assert not fleet["m1"].command("on", "a").acknowledged
        await clock.advance(61)
        assert fleet["m1"].power is Power.UP
        assert ledger_commands(fleet) == [("on", "a", "accepted")]

    run_scenario(body, MachineSpec("m1", behaviour=Behaviour(power_on=Firmware.LATE, join_refused=True)))


def test_dead_machine_powers_on_but_never_finishes_booting():
    async def body(clock, fleet):
        fleet["m1"].command("on", "a")
        await clock.advance(3600)
        assert fleet["m1"].power is Power.BOOTING
        fleet["m1"].command("off", "b")
        await clock.advance(1)
        assert fleet["m1"].power is Power.OFF

    run_scenario(body, spec(dead=True))


def test_crashed_machine_stays_on_until_powered_off():
    async def body(clock, fleet):
        await clock.advance(61)
        fleet["m1"].crash()
        assert fleet["m1"].power is Power.CRASHED
        assert fleet["m1"].kubelet is None
        fleet["m1"].command("off", "a")
        await clock.advance(1)
        assert fleet["m1"].power is Power.OFF

    run_scenario(body, spec(initially_on=True))


def test_reboot_starts_new_kubelet_without_power_command():
    async def body(clock, fleet):
        await clock.advance(61)
        first = fleet["m1"].kubelet
        fleet["m1"].reboot()
        assert fleet["m1"].power is Power.BOOTING
        await clock.advance(60)
        assert fleet["m1"].power is Power.UP
        assert fleet["m1"].kubelet not in (None, first)
        assert ledger_commands(fleet) == []

    run_scenario(body, spec(initially_on=True))


def test_power_cut_stops_machine_immediately():
    async def body(clock, fleet):
        fleet["m1"].command("on", "a")
        await clock.advance(30)
        fleet["m1"].cut_power()
        assert fleet["m1"].power is Power.OFF
        await clock.advance(600)
        assert fleet["m1"].power is Power.OFF
        fleet["m1"].command("on", "b")
        await clock.advance(61)
        assert fleet["m1"].power is Power.UP

    run_scenario(body)


def test_power_button_toggles_power_and_is_recorded():
    async def body(clock, fleet):
        fleet["m1"].press_button()
        await clock.advance(61)
        assert fleet["m1"].power is Power.UP
        fleet["m1"].press_button()
        await clock.advance(6)
        assert fleet["m1"].power is Power.OFF
        assert [sender for _, sender, _ in ledger_commands(fleet)] == ["hand", "hand"]

    run_scenario(body)


def test_behaviour_change_applies_to_next_boot():
    async def body(clock, fleet):
        machine = fleet["m1"]
        machine.set_behaviour(machine.behaviour.with_changes({"boot_seconds": 5, "firmware_delay": 0}))
        machine.command("on", "a")
        await clock.advance(5)
        assert machine.power is Power.UP

    run_scenario(body)


def test_ledger_is_written_before_reply_and_survives_restart(tmp_path):
    path = tmp_path / "ledger.jsonl"

    async def body(clock, fleet):
        fleet["m1"].command("on", "a")
        lines = [json.loads(line) for line in path.read_text().splitlines()]
        assert lines[-1] | {"time": ""} == {
            "time": "",
            "machine": "m1",
            "command": "on",
            "sender": "a",
            "result": "accepted",
        }

    run_scenario(body, path=path)
    run_scenario(body, path=path)
    assert len(path.read_text().splitlines()) == 2
