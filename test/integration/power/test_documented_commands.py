"""Runs the commands and recipes in docs/guides/power against test devices."""

import base64
import json
import shlex

import pytest
import yaml
from cryptography import x509
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from devices.http import Redfish
from devices.ipmi import IpmiBmc
from devices.openssh import OpenSshMachine
from devices.sushy import SushyBmc
from devices.talos import TalosMachine
from driver_pages import PageCommand, PageSlot, run_shell
from installed.cluster import kubectl

from homelab_autoscaler.power.driver import ExitCode
from homelab_autoscaler.power.drivers import talos
from homelab_autoscaler.power.request import Action

pytestmark = pytest.mark.partners


def test_documented_ipmitool_command_reads_the_power_state(tmp_path):
    with IpmiBmc(tmp_path) as bmc:
        replacements = {
            "10.0.0.22": f"127.0.0.1 -p {bmc.port} -C 3",
            "autoscaler -a": f"operator -P {bmc.secrets['password']}",
        }
        assert "Power is off" in PageCommand("ipmi.md", "ipmitool").run(replacements)


def test_documented_ipmi_slot_powers_the_machine_on_and_off(runner, tmp_path):
    with IpmiBmc(tmp_path) as bmc:
        for action in (Action.ON, Action.QUERY, Action.OFF):
            assert PageSlot("ipmi.md", "rack-2").run(runner, action, bmc) is ExitCode.DONE, runner.messages
        assert bmc.commands() == ["on", "off"]


def test_documented_ipmitool_pods_power_the_machine_on_and_off(tmp_path):
    spec = PageSlot("ipmi.md", "rack-3").manifest["spec"]
    with IpmiBmc(tmp_path) as bmc:
        (tmp_path / "password").write_text(bmc.secrets["password"])
        replacements = {"10.0.0.23": f"127.0.0.1 -p {bmc.port}", "autoscaler": "operator", "/bmc": str(tmp_path)}
        for pod in ("startupPodSpec", "shutdownPodSpec"):
            run_shell(shlex.join(spec[pod]["command"]), replacements)
        assert bmc.commands() == ["on", "off"]


def test_documented_talosctl_commands_create_working_credentials(tmp_path, monkeypatch):
    new, version = PageCommand("talos.md", "talosctl -n"), PageCommand("talos.md", "talosctl --talosconfig")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TALOSCONFIG", "admin.yaml")
    with TalosMachine(tmp_path) as machine:
        (tmp_path / "admin.yaml").write_text(machine.talosconfig())
        new.run({})
        assert "Server:" in version.run({"10.0.0.10": f"127.0.0.1:{machine.port}"})
        assert machine.requested_nodes


def test_talos_driver_accepts_the_talosconfig_that_talosctl_generates(runner, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    run_shell("talosctl gen config lab https://127.0.0.1:6443", {})
    login = yaml.safe_load((tmp_path / "talosconfig").read_text())["contexts"]["lab"]
    fields = {"ca.crt": "ca", "tls.crt": "crt", "tls.key": "key"}
    secret = {key: base64.b64decode(login[field]).decode() for key, field in fields.items()}
    ca = next(yaml.safe_load_all((tmp_path / "controlplane.yaml").read_text()))["machine"]["ca"]
    ca_pair = (
        x509.load_pem_x509_certificate(base64.b64decode(ca["crt"])),
        load_pem_private_key(base64.b64decode(ca["key"]).replace(b"ED25519 PRIVATE", b"PRIVATE"), None),
    )
    with TalosMachine(tmp_path, ca_pair) as machine:
        assert machine.secrets["tls.key"].splitlines()[0] == secret["tls.key"].splitlines()[0]
        monkeypatch.setattr(talos, "_PORT", machine.port)
        assert runner.switch(machine, Action.OFF, secret) is ExitCode.DONE, runner.messages
        assert machine.commands() == ["off"]


def test_fingerprint_from_the_documented_openssl_command_pins_the_certificate(runner, tmp_path, control_plane):
    with SushyBmc(tmp_path) as bmc:
        bmc_address = f"127.0.0.1:{bmc.port}"
        printed = PageCommand("redfish.md", "openssl").run({"10.0.0.21:443": bmc_address})
        assert PageCommand("proxmox.md", "openssl").run({"10.0.0.11:8006": bmc_address}) == printed
        pin = printed.strip().partition("=")[2].replace(":", "")
        assert runner.switch(bmc, Action.QUERY, caSecretName=None, certificateSha256=pin) is ExitCode.DONE, (
            runner.messages
        )
        # No container runs here. kubectl generates the pod, and the local curl runs with the pod's arguments.
        line = PageCommand("redfish.md", "kubectl").text
        pod = kubectl(
            *shlex.split(line.replace("--rm -it", "--dry-run=client -o json"))[1:],
            kubeconfig=str(control_plane.kubeconfig),
        ).stdout
        (container,) = json.loads(pod)["spec"]["containers"]
        replacements = {"10.0.0.21": bmc_address, "autoscaler": f"admin:{bmc.secrets['password']}"}
        assert "Members" in run_shell(shlex.join(["curl", *container["args"]]), replacements)


@pytest.fixture
def host(tmp_path):
    """An SSH host that runs commands against fake `virsh` and `etherwake` tools, which record their calls."""
    with OpenSshMachine(tmp_path) as machine:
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
        yield machine


def run_recipe(runner, host, slot, operation, action):
    documented = slot.manifest["spec"]["power"][operation]["ssh"]
    assert runner.switch(host, action, **{**documented, **host.settings()}) is ExitCode.DONE, runner.messages


def test_documented_ssh_command_logs_in(host, tmp_path):
    trust = f"-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -p {host.port}"
    PageCommand("ssh.md", "ssh").run(
        {"key": f"{tmp_path}/user", "autoscaler@10.0.0.32": f"{trust} 127.0.0.1"},
    )


def test_libvirt_recipe_is_idempotent(runner, host):
    for operation, action in [("startup", Action.ON)] * 2 + [("shutdown", Action.OFF)] * 2:
        run_recipe(runner, host, PageSlot("ssh.md", "vm-1"), operation, action)
    assert host.commands() == ["on", "off"]


def test_router_recipe_sends_a_wake_packet(runner, host):
    run_recipe(runner, host, PageSlot("ssh.md", "desk-3"), "startup", Action.ON)
    assert host.commands() == ["52:54:00:12:34:56"]


class PiKvm(Redfish):
    path = "/redfish/v1/Systems/0"
    resets = ("On", "ForceOff", "GracefulShutdown", "ForceRestart", "ForceOn", "PushPowerButton")


class AmtConsole(Redfish):
    path = "/redfish/v1/Systems/4c4c4544-0046-3510-8050-c2c04f365033"


@pytest.mark.parametrize(
    ("kind", "extra_settings"), [(PiKvm, {}), (AmtConsole, {"system": AmtConsole.path.rpartition("/")[2]})]
)
def test_redfish_recipe_works_for_pikvm_and_amt(runner, tmp_path, kind, extra_settings):
    documented = PageSlot("redfish.md", "nuc-1").manifest["spec"]["power"]["redfish"]
    with kind(tmp_path) as device:
        for action in (Action.ON, Action.OFF):
            assert (
                runner.switch(device, action, **{**documented, **device.settings(), **extra_settings}) is ExitCode.DONE
            ), runner.messages
        assert device.commands() == ["on", "off"]
