"""`init` sets up wake on connection, with a running operator."""

import json
import re
import socket
from pathlib import Path

import pytest
from installed.cluster import OPERATOR_NAMESPACE
from installed.init_lab import PASTE, Lab

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE

pytestmark = pytest.mark.timeout(400)

EXAMPLE = Path(__file__).parents[3] / "examples/nas/pool.yaml"
WATCHER = "wakeOnConnection.enabled=true"


@pytest.fixture
def nas(lab):
    """Returns the name and the flags for a machine that is only woken, and listens on one port of this address."""
    servers = []

    def flags(number):
        servers.append(socket.create_server((f"127.0.84.{number}", 0)))
        address = "--address={}:{}".format(*servers[-1].getsockname())
        mac = f"--set=wakeOnLan.mac=52:54:00:84:00:{number:02}"
        return [f"{lab.pool}-nas", address, "--power=wol+none", mac, "--watts=9"]

    yield flags
    for server in servers:
        server.close()


def connections(lab):
    return lab.slots_in_file()[f"{lab.pool}-nas"].get("wakeOnConnection")


def helm_command(output):
    (command,) = re.findall(r"helm upgrade .*", output)
    return command


@pytest.mark.slow
def test_open_ports_are_offered_and_a_missing_watcher_does_not_stop_init(lab, nas):
    flags = nas(1)
    probed = int(flags[1].rpartition(":")[2])
    with socket.create_server(("127.0.84.1", 0)) as service:
        port = service.getsockname()[1]
        dialogue = ("Which ports", "70000"), ("Which ports", ""), *PASTE
        screen = lab.init_in_terminal(*dialogue, flags=[*flags, "--no-apply"], common_ports={port: "Jellyfin"})

    assert f"{port} (Jellyfin)" in screen
    assert '"70000" is not a port' in screen
    assert connections(lab) == {"ports": sorted([port, probed])}
    assert "127.0.84.1 must be fixed, or reserved" in screen
    assert f"--set 'probes.allowed={{127.0.84.1}}' --set {WATCHER}" in helm_command(screen)


@pytest.mark.exhaustive
def test_second_run_keeps_the_users_edits_and_only_the_flag_replaces_the_ports(lab, nas):
    flags = nas(2)
    assert "helm upgrade" not in lab.init(*flags, "--apply").stdout
    assert connections(lab) is None, "a script from before the flag gets the same slot"
    lab.init(flags[0], "--wake-ports=445 and 22", "--apply")
    lab.file.write_text(lab.file.read_text().replace("    - 445\n", "    - 2049\n    ignoreClients: [10.0.0.9]\n"))

    lab.init_in_terminal(*PASTE, flags=[*flags, "--no-apply"])
    assert connections(lab) == {"ports": [22, 2049], "ignoreClients": ["10.0.0.9"]}

    assert "Remove spec.wakeOnConnection" in lab.init(flags[0], "--wake-ports=none", code=2).stderr
    lab.init(flags[0], "--wake-ports=80", "--apply")
    applied = lab.cluster.client.get(Node, flags[0], POOLS_NAMESPACE).spec.wake_on_connection
    assert connections(lab) == applied.to_json() == {"ports": [80], "ignoreClients": ["10.0.0.9"]}


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("flags", "ports"), [([], [22, 445, 8096]), (["--wake-ports=80"], [80]), (["--wake-ports=n"], [])]
)
def test_script_gets_the_ports_of_the_sample_unless_it_names_others(lab, nas, flags, ports):
    sample = EXAMPLE.read_text().replace("storage", lab.pool)
    lab.file.write_text(sample.replace("  wakeOnConnection:\n", "  wakeOnConnection:\n    ignoreClients: [10.0.0.9]\n"))

    lab.init(*nas(3), *flags)

    assert connections(lab) == ({"ports": ports, "ignoreClients": ["10.0.0.9"]} if ports else None)


@pytest.mark.exhaustive
def test_flag_is_rejected_for_a_node(lab):
    assert "only a standalone machine" in lab.init(lab.machine("m"), "--wake-ports=22", code=2).stderr


@pytest.mark.exhaustive
def test_one_helm_command_has_all_values_and_repeats_none(inspected, tmp_path):
    def values(*flags):
        return re.findall(r"--set (\S+)", helm_command(lab.init("nas", "--power=wol+none", *flags, code=1).stderr))

    def allow(entry):
        path = "/spec/template/spec/containers/0/args/-"
        patch = json.dumps([{"op": "add", "path": path, "value": f"--allowed-probe={entry}"}])
        inspected.kubectl("patch", "deployment", MANAGER, f"-n={OPERATOR_NAMESPACE}", "--type=json", f"-p={patch}")

    lab, wake_on_lan = Lab(inspected, tmp_path), "wakeOnLan.enabled=true"
    with socket.create_server(("127.0.84.4", 0)) as service, inspected.manager("--allowed-probe=127.0.84.4"):
        other, allowed = "--address=127.0.84.5:1", "'probes.allowed={127.0.84.5}'"
        assert values(other) == [wake_on_lan, allowed]
        assert values(other, "--wake-ports=445") == [wake_on_lan, allowed, WATCHER]

        flags = "--address={}:{}".format(*service.getsockname()), "--wake-ports=445"
        allow("nas.invalid")
        assert values(*flags) == [wake_on_lan, "'probes.allowed={nas.invalid,127.0.84.4}'", WATCHER]

        allow("127.0.84.0/24")
        inspected.kubectl("create", "namespace", names.WATCHER_NAMESPACE)
        inspected.kubectl("create", "deployment", "watcher", f"-n={names.WATCHER_NAMESPACE}", "--image=none")
        assert values(*flags) == [wake_on_lan]
