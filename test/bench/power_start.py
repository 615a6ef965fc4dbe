"""How long a Job that switches a machine takes from its start to its command, for each power driver.

Prints, for each driver, the processor time of its import in a fresh interpreter, and the wall time from the start of
the process to the command at the device. Each is the least of some runs: what else the computer does is no part of it.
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


def imported(driver: str) -> float:
    """Seconds of processor time that the import of a driver takes."""
    words = [sys.executable, "-c", IMPORT.format(driver=driver)]
    return min(float(subprocess.run(words, check=True, capture_output=True).stdout) for _ in range(RUNS))


def commanded(kind: type) -> float:
    """Seconds from the start of the process to the command."""
    with tempfile.TemporaryDirectory() as scratch, kind(Path(scratch)) as partner:
        folder = Path(scratch, "device")
        folder.mkdir()
        for key, value in partner.secrets.items():
            (folder / key).write_text(value)
        way = Action.OFF if partner.off_only else Action.ON
        order = PowerRequest(way, (DriverStep(partner.driver, partner.settings()),), 60)
        job = {ENV_REQUEST: order.to_json(), ENV_RELEASED: "bench", ENV_SECRETS: str(folder)}
        start = time.monotonic()
        process = subprocess.Popen(
            [Path(sys.executable).with_name("homelab-autoscaler"), "power", "run"],
            env={**os.environ, **job},
            stdout=subprocess.DEVNULL,
        )
        while not partner.commands():
            time.sleep(0.002)
        took = time.monotonic() - start
        process.terminate()
        process.wait()
        return took


def main() -> None:
    """Measure what is installed."""
    found = {}
    for kind in (Redfish, Shelly, Proxmox, Pdu, IpmiBmc, MqttPlug, OpenSshMachine):
        if kind not in NEEDS or which(NEEDS[kind]):
            took = [commanded(kind) for _ in range(RUNS)]
            found[kind.driver] = {"import": round(imported(kind.driver), 2), "command": round(min(took), 2)}
            print(json.dumps({kind.driver: found[kind.driver]}), flush=True)
    print(json.dumps({"talos": {"import": round(imported(TalosMachine.driver), 2)}}))


if __name__ == "__main__":
    main()
