"""The `init` command with a running operator and real SSH, IPMI and Redfish servers."""

import getpass
import hashlib
import re
import ssl
import subprocess
import sys

import pytest
import yaml
from devices.ipmi import IpmiBmc
from devices.openssh import OpenSshMachine
from devices.sushy import SushyBmc
from installed.cluster import InstalledCluster
from terminal import run_in_terminal

from homelab_api.core import CoreNode, Secret
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.install.roles import POOLS_NAMESPACE

pytestmark = [pytest.mark.timeout(400), pytest.mark.slow]

COMMAND = [sys.executable, "-m", "homelab_autoscaler.cli", "init"]


class Lab:
    """A working directory, and running machines whose names are unique to one test."""

    def __init__(self, cluster, folder):
        self.cluster = cluster
        self.folder = folder
        self.pool = f"p{hashlib.sha256(folder.name.encode()).hexdigest()[:6]}"
        self.file = folder / f"{self.pool}.yaml"
        self._command = [*COMMAND, f"--kubeconfig={cluster.kubeconfig}", f"--pool={self.pool}"]

    def machine(self, suffix):
        name = f"{self.pool}-{suffix}"
        self.cluster.machine_without_slot(name)
        self.cluster.pool().until("the node is Ready", lambda: self.cluster.pool().is_node_ready(name))
        return name

    def device(self, kind):
        folder = self.folder / kind.driver
        folder.mkdir()
        return kind(folder)

    def init(self, *arguments, code=0, stdin=""):
        command = [*self._command, *arguments]
        done = subprocess.run(command, cwd=self.folder, input=stdin, capture_output=True, text=True, check=False)
        assert done.returncode == code, done.stdout + done.stderr
        return done

    def init_in_terminal(self, *dialogue):
        return run_in_terminal(self._command, dialogue, cwd=self.folder)

    def slots_in_file(self):
        bodies = yaml.safe_load_all(self.file.read_text())
        return {body["metadata"]["name"]: body["spec"] for body in bodies if body["kind"] == "Node"}

    def names(self, kind):
        return {obj.name for obj in self.cluster.client.list(kind, POOLS_NAMESPACE).items if self.pool in obj.name}


@pytest.fixture(scope="module")
def operator(installed):
    with installed.manager("--wake-on-lan"):
        yield installed


@pytest.fixture
def lab(operator, tmp_path):
    return Lab(operator, tmp_path)


def ipmi_flags(bmc):
    settings = {"address": "127.0.0.1", "port": bmc.port, "username": bmc.secrets["username"]}
    return ["--power=ipmi", *(f"--set=ipmi.{name}={value}" for name, value in settings.items())]


@pytest.mark.requirement("SEC-8")
def test_flags_add_machines_with_different_drivers_and_power_nothing_off(lab):
    mini, server = lab.machine("mini"), lab.machine("server")
    with lab.device(OpenSshMachine) as sshd, lab.device(IpmiBmc) as bmc:
        settings = ["wakeOnLan.mac=52:54:00:12:34:56", "ssh.host=127.0.0.1", f"ssh.port={sshd.port}"]
        settings += [f"ssh.user={getpass.getuser()}"]
        flags = [server, *ipmi_flags(bmc), f"--power={mini}:wol+ssh", *(f"--set={text}" for text in settings)]
        flags += ["--secret-file=ipmi.password=-", "--apply"]

        first = lab.init(*flags, stdin=bmc.secrets["password"]).stdout

        assert f"PASS  {server}" in first
        written = lab.file.read_text()
        assert lab.slots_in_file()[mini]["power"]["shutdown"]["ssh"]["hostKey"] in sshd.settings()["hostKey"]
        assert not re.search(f"{bmc.secrets['password']}|PRIVATE KEY", written + first)
        assert f"FAIL  {mini}" in lab.init(mini, code=1).stdout, "the key is not authorized yet"

        (key,) = re.findall(r"ssh-ed25519 \S+(?= homelab-autoscaler)", first)
        (sshd.folder / "allowed").write_text(f'restrict,command="{sshd.folder}/off.sh" {key}\n')
        second = lab.init(*flags, stdin=bmc.secrets["password"]).stdout

        assert re.search(f"(PASS|WARN)  {mini}: .*logged in", second)
        assert key in second
        assert lab.file.read_text() == written
        assert sshd.commands() == bmc.commands() == []
    assert {lab.cluster.client.get(Node, name, POOLS_NAMESPACE).status.phase for name in (mini, server)} == {"ready"}
    assert lab.cluster.kubectl("apply", "-f", str(lab.file)).stderr == ""


@pytest.mark.requirement("SEC-8")
def test_terminal_dialogue_pins_the_certificate_and_hides_the_password(lab):
    server = lab.machine("server")
    control_plane = {"metadata": {"name": "cp", "labels": {"node-role.kubernetes.io/control-plane": ""}}}
    lab.cluster.client.create_json(CoreNode, control_plane, None)
    with lab.device(SushyBmc) as bmc:
        screen = lab.init_in_terminal(
            ("Which nodes", "cp"),
            ("Try again", ""),
            ("Which nodes", server),
            ("Number", "4"),
            ("redfish.address", f"127.0.0.1:{bmc.port}"),
            ("redfish.username", "admin"),
            ("redfish.password", bmc.secrets["password"]),
            ("Apply", ""),
        )

    assert re.search(r"cp +no, it is a control plane node", screen)
    assert f"PASS  {server}" in screen
    assert f"power test {server}" in screen
    assert bmc.secrets["password"] not in screen
    certificate = ssl.PEM_cert_to_DER_cert((bmc.folder / "bmc.crt").read_text())
    redfish = lab.slots_in_file()[server]["power"]["redfish"]
    assert redfish["certificateSha256"] == hashlib.sha256(certificate).hexdigest()


SSH = "ssh.hostKey=ssh-ed25519_AAAAC3NzaC1lZDI1NTE5 ssh.host=10.0.0.1"
OTHER_METHODS = {
    "plug+ssh": (f"{SSH} plug.kind=shelly plug.address=10.0.0.2 plug.idleBelowWatts=8", ""),
    "plug": ("plug.kind=homeassistant plug.address=ha:8123 plug.entity=switch.a plug.cutRunning=true", "plug.token"),
    "mqtt+ssh": (f"{SSH} mqtt.broker=mqtt://a mqtt.commandTopic=a mqtt.stateTopic=b mqtt.idleBelowWatts=8", ""),
    "snmp+ssh": (f"{SSH} snmp.address=10.0.0.2 snmp.outlet=3 snmp.cutRunning=true", "snmp.community"),
    "ssh+ssh": (f"{SSH} startup.command=on shutdown.command=off shutdown.otherHost=true", ""),
    "proxmox": ("proxmox.address=http://pve proxmox.node=a proxmox.vmid=100 proxmox.tokenId=a", "proxmox.token"),
    "wakeOnLan+talos": ("wakeOnLan.mac=52:54:00:12:34:56 talos.node=a", "talos.ca.crt talos.tls.crt talos.tls.key"),
}


@pytest.mark.requirement("SEC-8")
def test_other_methods_give_valid_slots_and_printed_secrets_without_changing_the_cluster(lab):
    (lab.folder / "value").write_text("s3cret")
    flags = []
    for number, (method, (settings, keys)) in enumerate(OTHER_METHODS.items()):
        node = lab.machine(number)
        flags += [f"--power={node}:{method}", *(f"--set={node}:{text.replace('_', ' ')}" for text in settings.split())]
        flags += [f"--secret-file={node}:{key}=value" for key in keys.split()]

    secrets = list(yaml.safe_load_all(lab.init(*flags, "--print-secrets").stdout))

    assert sorted(key for secret in secrets for key in secret["data"]) == [
        "ca.crt", "community", "ssh-privatekey", "tls.crt", "tls.key", "token", "token", "tokenId",
    ]  # fmt: skip
    assert set(re.findall(r"secretName: (\S+)", lab.file.read_text())) == {body["metadata"]["name"] for body in secrets}
    ssh_step, relay_step = lab.slots_in_file()[f"{lab.pool}-3"]["power"]["shutdown"]["sequence"]
    assert (set(ssh_step), set(relay_step)) == ({"ssh", "thenWaitSeconds"}, {"snmp"})
    assert lab.names(Secret) | lab.names(Node) | lab.names(Group) == set()
    lab.cluster.kubectl("apply", "--dry-run=server", "-f", str(lab.file))


@pytest.mark.requirement("SEC-8")
def test_later_runs_extend_and_apply_the_file_but_overwrite_nothing(lab):
    first, second = lab.machine("1"), lab.machine("2")
    with lab.device(IpmiBmc) as bmc:
        flags, password = [*ipmi_flags(bmc), "--secret-file=ipmi.password=-"], bmc.secrets["password"]
        lab.init(first, *flags, stdin=password)
        edited = f"# My comment\n{lab.file.read_text()}".rstrip()
        lab.file.write_text(edited)
        assert lab.names(Node) == set()

        assert "already exists with other values" in lab.init(first, *flags, stdin="another", code=2).stderr
        assert "other power settings" in lab.init(first, "--set=ipmi.address=10.0.0.9", code=2).stderr
        lab.init(first, second, *flags, "--apply", stdin=password)

    assert lab.file.read_text().startswith(edited)
    assert set(lab.slots_in_file()) == lab.names(Node) == {first, second}


@pytest.mark.matrix
@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ("", "Add --power METHOD"),
        ("--power=wakeOnLan", "cannot power a machine both on and off"),
        ("--power=ipmi", ":ipmi.address=VALUE"),
        ("--power=ipmi --set=ipmi.address=a --set=ipmi.password=s3cret", "Use --secret-file ipmi.password=FILE"),
        ("--power=ipmi --secret-file=ipmi.password=s3cret", "cannot read the file"),
        ("--power=plug --set=plug.kind=shelly --set=plug.address=a", "--set plug.cutRunning=true"),
        ("--power=plug --set=plug.kind=other --set=plug.address=a --set=plug.cutRunning=1", "startup.plug.kind"),
        ("--power=plug --set=plug.kind=shelly --set=plug.address=a --set=plug.cutRunning=1 --set=plug.a=1", "plug.a "),
        ("--power=wakeOnLan+ssh", "wakeOnLan.mac=VALUE"),
    ],
)
def test_invalid_input_names_the_fix_and_leaves_nothing_behind(lab, flags, message):
    error = lab.init(lab.machine("m"), *flags.split(), "--apply", code=2).stderr

    assert message in error
    assert "s3cret" not in error
    assert not lab.file.exists()
    assert lab.names(Secret) | lab.names(Node) | lab.names(Group) == set()
    lab.cluster.pool().until(
        "no lookup is left", lambda: "mac-" not in lab.cluster.kubectl("get", "slots,groups", "-A").stdout
    )


def test_pool_that_would_power_new_machines_off_is_rejected(lab):
    lab.cluster.client.create_json(Group, {"metadata": {"name": lab.pool}, "spec": {}}, POOLS_NAMESPACE)
    flags = ["--power=plug", "--set=plug.kind=shelly", "--set=plug.address=a", "--set=plug.cutRunning=true"]

    assert "adoptRunningMachines" in lab.init(lab.machine("m"), *flags, "--apply", code=2).stderr
    assert lab.names(Node) == set()


def test_incomplete_installation_is_reported_with_the_fix(tmp_path):
    with InstalledCluster(tmp_path) as cluster:
        lab = Lab(cluster, tmp_path)
        flags = [lab.machine("m"), "--power=wakeOnLan+ssh"]
        assert "the operator is not running" in lab.init(*flags, code=1).stderr
        with cluster.manager():
            assert "--set wakeOnLan.enabled=true" in lab.init(*flags, code=1).stderr
        cluster.kubectl("delete", "crd", "nodes.infra.homecluster.dev")
        assert "helm install" in lab.init(*flags, code=1).stderr
