"""Runs the commands and recipes in docs/guides/power against test devices."""

import json
import shlex

import pytest
from devices.http import Redfish
from devices.ipmi import IpmiBmc
from devices.sushy import SushyBmc
from driver_pages import PageCommand, PageSlot, run_shell
from installed.cluster import kubectl

from homelab_autoscaler.power.driver import ExitCode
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


def test_fingerprint_from_the_documented_openssl_command_pins_the_certificate(runner, tmp_path, control_plane):
    with SushyBmc(tmp_path) as bmc:
        bmc_address = f"127.0.0.1:{bmc.port}"
        printed = PageCommand("redfish.md", "openssl").run({"10.0.0.21:443": bmc_address})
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
