"""Test of a Wake-on-LAN startup with a running manager and the admission policies enforced."""

import socket

import pytest
import yaml
from installed.cluster import OPERATOR_NAMESPACE, InstalledCluster

from homelab_api import names
from homelab_api.core import Job
from homelab_autoscaler.install.policies.wake_on_lan import wake_on_lan_objects
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE, InstallNamespaces
from homelab_autoscaler.runtime import get_or_none

pytestmark = [pytest.mark.timeout(300), pytest.mark.exhaustive]
MAC = "52:54:00:12:34:56"


@pytest.fixture
def world(tmp_path):
    # The policies require controllers to use their own identities, which only the embedded control plane provides.
    with InstalledCluster(tmp_path, inspected=True) as world:
        world.kubectl("apply", "-f", "-", stdin=yaml.safe_dump_all(wake_on_lan_objects(InstallNamespaces())))
        # The policy reads the allowed image from the manager's Deployment, and tests use the image "local".
        world.kubectl("set", "image", f"deployment/{MANAGER}", "manager=local", f"--namespace={OPERATOR_NAMESPACE}")
        yield world


def test_claim_sends_wake_packet_and_slot_records_address(world):
    pool = world.pool()
    pool.create_group()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as card, world.manager("--wake-on-lan"):
        card.bind(("127.0.0.1", 0))
        card.settimeout(120)
        wake = {"mac": MAC, "broadcast": "127.0.0.1", "port": card.getsockname()[1]}
        machine = world.add_machine(pool, slot={"startupPodSpec": None, "power": {"startup": {"wakeOnLan": wake}}})
        claim = pool.create_claim(machine)
        # A magic packet is six 0xff bytes followed by 16 copies of the MAC address.
        assert card.recv(2048) == b"\xff" * 6 + bytes.fromhex(MAC.replace(":", "")) * 16
        job = world.client.get(Job, f"{claim.name}-startup", POOLS_NAMESPACE)
        assert job.spec.template["spec"]["hostNetwork"] is True
        world.on_machine(machine, lambda found: found.press_button())
        pool.until("the machine is ready", lambda: pool.phase(claim) == "ready")
        pool.until(
            "the Job has succeeded or is deleted",
            lambda: (
                (found := get_or_none(world.client, Job, job.name, POOLS_NAMESPACE)) is None or found.status.succeeded
            ),
        )
        pool.until(
            "the slot records the address",
            lambda: pool.slot(machine).metadata.annotations.get(names.ANNOTATION_LAST_ADDRESS),
        )
        pool.delete_claim(claim)
        pool.until("the machine is off", lambda: pool.phase(claim) in {"completed", "gone"})
        # The "on" command is the button press that stands in for the network card.
        assert world.commands(machine) == ["on", "off"]
