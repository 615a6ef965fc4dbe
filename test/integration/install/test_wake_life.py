"""A whole manager, its component's policies in force, and a machine that hears of its claim by a packet alone."""

import socket

import pytest
import yaml
from installed.cluster import OPERATOR_NAMESPACE, InstalledCluster

from homelab_api import names
from homelab_api.core import Job
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE, InstallNamespaces
from homelab_autoscaler.install.wake_on_lan import wake_on_lan_objects

pytestmark = [pytest.mark.timeout(300), pytest.mark.slow]
MAC = "52:54:00:12:34:56"


@pytest.fixture
def world(tmp_path):
    # The embedded control plane alone has controllers that act under their own names, as the policies demand.
    with InstalledCluster(tmp_path, inspected=True) as world:
        world.kubectl("apply", "-f", "-", stdin=yaml.safe_dump_all(wake_on_lan_objects(InstallNamespaces())))
        # The manager's pod here has this image, and the policy finds it where an install has it.
        world.kubectl("set", "image", f"deployment/{MANAGER}", "manager=local", f"--namespace={OPERATOR_NAMESPACE}")
        yield world


@pytest.mark.requirement("FIELD-5")
def test_a_claim_wakes_its_machine_and_the_slot_remembers_where_it_was(world):
    pool = world.pool()
    pool.create_group()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as card, world.manager("--wake-on-lan"):
        card.bind(("127.0.0.1", 0))
        card.settimeout(120)
        wake = {"mac": MAC, "broadcast": "127.0.0.1", "port": card.getsockname()[1]}
        machine = world.machine(pool, slot={"startupPodSpec": None, "power": {"startup": {"wakeOnLan": wake}}})
        claim = pool.claim(machine)
        assert card.recv(2048) == b"\xff" * 6 + bytes.fromhex(MAC.replace(":", "")) * 16
        world.on_machine(machine, lambda found: found.press_button())
        pool.until("the machine is ready", lambda: pool.phase(claim) == "ready")
        job = world.client.get(Job, f"{claim.name}-startup", POOLS_NAMESPACE)
        assert job.spec.template["spec"]["hostNetwork"] is True
        pool.until("the Job has ended", lambda: world.client.get(Job, job.name, POOLS_NAMESPACE).status.succeeded == 1)
        pool.until("it is remembered", lambda: pool.slot(machine).metadata.annotations.get(names.ANNOTATION_ADDRESS))
        pool.delete_claim(claim)
        pool.until("the machine is off", lambda: pool.phase(claim) in {"completed", "gone"})
        # The first one is the button, which plays the network card.
        assert world.commands(machine) == ["on", "off"]
