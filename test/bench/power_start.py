"""Benchmark how long a power Job takes to send its command, for each driver.

Prints the CPU time of importing the driver and the wall time from process start to the command. Each value is the
minimum of several runs, to exclude other load on the computer.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from shutil import which

sys.path.insert(0, str(Path(__file__).parents[1] / "support"))

from devices.http import Proxmox, Redfish, Shelly
from devices.ipmi import IpmiBmc
from devices.mqtt import MqttPlug
from devices.openssh import OpenSshMachine
from devices.snmp import Pdu
from devices.talos import TalosMachine

from homelab_autoscaler.power.request import ENV_RELEASED, ENV_REQUEST, ENV_SECRETS, Action, DriverStep, PowerRequest

RUNS = 5
NEEDS = {IpmiBmc: "ipmi_sim", MqttPlug: "mosquitto", OpenSshMachine: "sshd"}
IMPORT = """import time
start = time.process_time()
from homelab_autoscaler.power.drivers import driver_class
driver_class({driver!r})
print(time.process_time() - start)"""


def measure_import(driver: str) -> float:
    """Return the CPU seconds needed to import a driver."""
    command = [sys.executable, "-c", IMPORT.format(driver=driver)]
    return min(float(subprocess.run(command, check=True, capture_output=True).stdout) for _ in range(RUNS))


def measure_command(kind: type) -> float:
    """Seconds from the start of the process to the command."""
    with tempfile.TemporaryDirectory() as scratch, kind(Path(scratch)) as device:
        folder = Path(scratch, "device")
        folder.mkdir()
        for key, value in device.secrets.items():
            (folder / key).write_text(value)
        way = Action.OFF if device.off_only else Action.ON
        order = PowerRequest(way, (DriverStep(device.driver, device.settings()),), 60)
        job = {ENV_REQUEST: order.to_json(), ENV_RELEASED: "bench", ENV_SECRETS: str(folder)}
        start = time.monotonic()
        process = subprocess.Popen(
            [Path(sys.executable).with_name("homelab-autoscaler"), "power", "run"],
            env={**os.environ, **job},
            stdout=subprocess.DEVNULL,
        )
        while not device.commands():
            time.sleep(0.002)
        took = time.monotonic() - start
        process.terminate()
        process.wait()
        return took


def main() -> None:
    """Measure each driver whose test device is installed."""
    found = {}
    for kind in (Redfish, Shelly, Proxmox, Pdu, IpmiBmc, MqttPlug, OpenSshMachine):
        if kind not in NEEDS or which(NEEDS[kind]):
            took = [measure_command(kind) for _ in range(RUNS)]
            found[kind.driver] = {"import": round(measure_import(kind.driver), 2), "command": round(min(took), 2)}
            print(json.dumps({kind.driver: found[kind.driver]}), flush=True)
    print(json.dumps({"talos": {"import": round(measure_import(TalosMachine.driver), 2)}}))


if __name__ == "__main__":
    main()
