"""What docs/power has people type, and its recipes, with a device of the tests in the place of theirs."""

import base64
import json
import os
import shlex
import subprocess

import pytest
import yaml
from cryptography import x509
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from installed.world import kubectl
from pages import commands, manifest
from partners.http import PASSWORD, FirstShelly, Redfish, Tasmota
from partners.ipmi import IpmiBmc
from partners.mqtt import TOPIC, MqttPlug
from partners.openssh import OpenSshMachine
from partners.snmp import Pdu
from partners.sushy import SushyBmc
from partners.talos import TalosMachine

from homelab_autoscaler.power.driver import Exit
from homelab_autoscaler.power.drivers import talos
from homelab_autoscaler.power.order import Way

pytestmark = pytest.mark.partners


def typed(line, ours):
    """What the line prints, with our addresses and names for those of the page."""
    for theirs, instead in ours.items():
        assert theirs in line
        line = line.replace(theirs, instead)
    environment = {**os.environ, "no_proxy": "*"}
    done = subprocess.run(
        ["bash", "-c", line], capture_output=True, text=True, timeout=60, env=environment, check=False
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_ipmi(tmp_path):
    with IpmiBmc(tmp_path) as bmc:
        ours = {"10.0.0.22": f"127.0.0.1 -p {bmc.port} -C 3", "autoscaler -a": f"operator -P {bmc.secrets['password']}"}
        assert "Power is off" in typed(*commands("power/ipmi.md", "ipmitool"), ours)


def test_mqtt(desk, tmp_path):
    with MqttPlug(tmp_path) as plug:
        desk.switch(plug, Way.ON)
        ours = {"10.0.0.5": f"127.0.0.1 -p {plug.port} -C 1", "change-me": plug.secrets["password"]}
        assert '"ON"' in typed(*commands("power/mqtt.md", "mosquitto_sub"), {**ours, "zigbee2mqtt/desk-5": TOPIC})


def test_plugs(tmp_path):
    first, second = commands("power/plug.md", "curl")
    with FirstShelly(tmp_path) as shelly, Tasmota(tmp_path) as tasmota:
        assert "SHPLG" in typed(first, {"http://10.0.0.41": shelly.address})
        ours = {"http://10.0.0.42": tasmota.address, "?": f"?user=admin&password={PASSWORD}&"}
        assert "ENERGY" in typed(second, ours)


def test_snmp(tmp_path):
    with Pdu(tmp_path) as unit:
        ours = dict(zip(("autoscaler", "change-me-1", "change-me-2"), unit.user.values(), strict=True))
        ours["10.0.0.51"] = f"127.0.0.1:{unit.port}"
        assert "INTEGER: 2" in typed(*commands("power/snmp.md", "snmpget"), ours)


def test_talos(tmp_path, monkeypatch):
    new, version = commands("power/talos.md", "talosctl")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TALOSCONFIG", "admin.yaml")
    with TalosMachine(tmp_path) as machine:
        (tmp_path / "admin.yaml").write_text(machine.talosconfig())
        typed(new, {})
        assert "Server:" in typed(version, {"10.0.0.10": f"127.0.0.1:{machine.port}"})
        assert machine.asked


def test_talos_driver_accepts_the_talosconfig_that_talosctl_generates(desk, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    typed("talosctl gen config lab https://127.0.0.1:6443", {})
    login = yaml.safe_load((tmp_path / "talosconfig").read_text())["contexts"]["lab"]
    fields = {"ca.crt": "ca", "tls.crt": "crt", "tls.key": "key"}
    secret = {key: base64.b64decode(login[field]).decode() for key, field in fields.items()}
    ca = next(yaml.safe_load_all((tmp_path / "controlplane.yaml").read_text()))["machine"]["ca"]
    authority = (
        x509.load_pem_x509_certificate(base64.b64decode(ca["crt"])),
        load_pem_private_key(base64.b64decode(ca["key"]).replace(b"ED25519 PRIVATE", b"PRIVATE"), None),
    )
    with TalosMachine(tmp_path, authority) as machine:
        assert machine.secrets["tls.key"].splitlines()[0] == secret["tls.key"].splitlines()[0]
        monkeypatch.setattr(talos, "_PORT", machine.port)
        assert desk.switch(machine, Way.OFF, secret) is Exit.DONE, desk.said
        assert machine.commands() == ["off"]


def test_the_fingerprint_that_openssl_prints_is_the_one_that_a_slot_pins(desk, tmp_path, control_plane):
    with SushyBmc(tmp_path) as bmc:
        here = f"127.0.0.1:{bmc.port}"
        printed = typed(*commands("power/redfish.md", "openssl"), {"10.0.0.21:443": here})
        assert typed(*commands("power/proxmox.md", "openssl"), {"10.0.0.11:8006": here}) == printed
        pin = printed.strip().partition("=")[2].replace(":", "")
        assert desk.switch(bmc, Way.ASK, caSecretName=None, certificateSha256=pin) is Exit.DONE, desk.said
        # No container runs here: kubectl makes the pod, and this host's curl gets its arguments.
        (line,) = commands("power/redfish.md", "kubectl")
        pod = kubectl(
            *shlex.split(line.replace("--rm -it", "--dry-run=client -o json"))[1:],
            kubeconfig=str(control_plane.kubeconfig),
        ).stdout
        (container,) = json.loads(pod)["spec"]["containers"]
        ours = {"10.0.0.21": here, "autoscaler": f"admin:{bmc.secrets['password']}"}
        assert "Members" in typed(shlex.join(["curl", *container["args"]]), ours)


@pytest.fixture
def host(tmp_path):
    """A host that runs what it is told, with a virtual machine and a network card that keep a ledger."""
    with OpenSshMachine(tmp_path) as found:
        (tmp_path / "state").write_text("shut off\n")
        (tmp_path / "off.sh").write_text(
            """#!/bin/sh
            cd "$(dirname "$0")"
            sleep() { :; }
            etherwake() { echo "$3" >> ledger; }
            virsh() {
              case "$1 $(cat state)" in
                domstate*) cat state ;;
                "start shut off") echo running > state; echo on >> ledger ;;
                "shutdown running") echo shut off > state; echo off >> ledger ;;
                *) return 1 ;;
              esac
            }
            eval "$SSH_ORIGINAL_COMMAND"
            """
        )
        yield found


def played(desk, host, slot, side, way):
    said = manifest("power/ssh.md", slot)["spec"]["power"][side]["ssh"]
    assert desk.switch(host, way, **{**said, **host.settings()}) is Exit.DONE, desk.said


def test_ssh(host, tmp_path):
    trust = f"-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -p {host.port}"
    typed(*commands("power/ssh.md", "ssh"), {"key": f"{tmp_path}/user", "autoscaler@10.0.0.32": f"{trust} 127.0.0.1"})


def test_the_recipe_for_libvirt_can_be_repeated(desk, host):
    for side, way in [("startup", Way.ON)] * 2 + [("shutdown", Way.OFF)] * 2:
        played(desk, host, "vm-1", side, way)
    assert host.commands() == ["on", "off"]


def test_the_recipe_for_a_router(desk, host):
    played(desk, host, "desk-3", "startup", Way.ON)
    assert host.commands() == ["52:54:00:12:34:56"]


class PiKvm(Redfish):
    path = "/redfish/v1/Systems/0"
    resets = ("On", "ForceOff", "GracefulShutdown", "ForceRestart", "ForceOn", "PushPowerButton")


class AmtConsole(Redfish):
    path = "/redfish/v1/Systems/4c4c4544-0046-3510-8050-c2c04f365033"


@pytest.mark.parametrize(("kind", "more"), [(PiKvm, {}), (AmtConsole, {"system": AmtConsole.path.rpartition("/")[2]})])
def test_the_recipes_for_what_serves_redfish(desk, tmp_path, kind, more):
    said = manifest("power/redfish.md", "nuc-1")["spec"]["power"]["redfish"]
    with kind(tmp_path) as device:
        for way in (Way.ON, Way.OFF):
            assert desk.switch(device, way, **{**said, **device.settings(), **more}) is Exit.DONE, desk.said
        assert device.commands() == ["on", "off"]
