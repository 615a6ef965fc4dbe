"""What `init` chooses and reports for a NAS, with a running operator."""

import itertools
import socket
from contextlib import ExitStack

import pytest
from installed.init_lab import add_app

from homelab_api import names
from homelab_api.core.storage import PersistentVolume, PersistentVolumeClaim

pytestmark = [pytest.mark.exhaustive, pytest.mark.timeout(400)]

NUMBERS = itertools.count(1)
SSH = ["--power=wol+ssh", "--set=ssh.hostKey=ssh-ed25519 AAAAC3NzaC1lZDI1NTE5"]


@pytest.fixture
def host():
    return f"127.0.86.{next(NUMBERS)}"


@pytest.fixture
def init(lab, host):
    """Runs `init` without a port for a machine with these services. Returns the output, the spec and the ports."""

    def run(services):
        with ExitStack() as stack:
            servers = {name: stack.enter_context(socket.create_server((host, 0))) for name in services}
            ports = {name: server.getsockname()[1] for name, server in servers.items()}
            flags = ["NAS", f"--address={host}", "--set=Nas:wakeOnLan.mac=5254.0086.0001", "--no-apply", *SSH]
            output = lab.init(*flags, common_ports={port: name for name, port in ports.items()}).stdout
            written = lab.file.read_text()
            assert "52:54:00:86:00:01" in written
            lab.init(*flags)
            assert lab.file.read_text() == written
        return output, lab.slots_in_file()["nas"], ports

    return run


@pytest.mark.parametrize(
    ("services", "probed", "share"),
    [
        (["SSH", "Jellyfin", "SMB", "NFS", "HTTP"], "HTTP", "NFS"),
        (["SSH", "Jellyfin", "SMB"], "SMB", None),
        (["SSH", "Jellyfin"], "Jellyfin", None),
    ],
)
def test_service_is_probed_instead_of_ssh_and_a_share_decides_readiness(init, host, services, probed, share):
    output, spec, ports = init(services)

    readiness = {"readiness": {"tcpSocket": {"host": host, "port": ports[share]}}} if share else {}
    assert spec["probe"] == {"tcpSocket": {"host": host, "port": ports[probed]}, **readiness}
    assert spec["minOffTime"] == "30s"
    assert f"nas counts as on when port {ports[probed]} responds" in output


def test_readiness_and_minimum_off_time_of_a_sample_are_kept(lab, init):
    lab.file.write_text(f"""
        apiVersion: infra.homecluster.dev/v2alpha1
        kind: Node
        metadata: {{name: nas, labels: {{{names.LABEL_GROUP}: {lab.pool}}}}}
        spec:
          minOffTime: 2m
          probe:
            tcpSocket: {{host: 192.0.2.51, port: 22}}
            readiness: {{tcpSocket: {{host: 192.0.2.51, port: 11434}}}}
          power: {{shutdown: {{ssh: {{host: 192.0.2.51}}}}}}
    """)
    _, spec, _ = init(["HTTP", "SMB"])
    assert (spec["probe"]["readiness"]["tcpSocket"]["port"], spec["minOffTime"]) == (11434, "2m")


def test_apps_that_mount_the_machine_are_named_with_a_command_that_works(lab, init, host):
    cluster, share = lab.cluster, {"nfs": {"server": host, "path": "/"}}
    size, modes = {"storage": "1Gi"}, {"accessModes": ["ReadWriteMany"], "storageClassName": ""}
    volume = {"metadata": {"name": "media"}, "spec": share | modes | {"capacity": size}}
    claim = volume | {"spec": modes | {"volumeName": "media", "resources": {"requests": size}}}
    cluster.client.create_json(PersistentVolume, volume, None)
    cluster.client.create_json(PersistentVolumeClaim, claim, "default")
    add_app(cluster, "sonarr", {"persistentVolumeClaim": {"claimName": "media"}})
    add_app(cluster, "immich", share, {names.ANNOTATION_FOLLOWS_MACHINE: "nas"})
    add_app(cluster, "wiki", {"nfs": {"server": "other.invalid", "path": "/"}})

    output, _, _ = init(["SMB"])

    assert "as long as they run: Deployment default/immich, Deployment default/sonarr." in output
    assert "followingApps.enabled=true" in output
    (command,) = (line for line in output.splitlines() if "kubectl annotate" in line)
    cluster.shell(command)
    assert f'"{names.ANNOTATION_FOLLOWS_MACHINE}": "nas"' in cluster.kubectl("get", "deploy/sonarr", "-ojson").stdout
