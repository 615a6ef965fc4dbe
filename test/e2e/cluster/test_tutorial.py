"""Runs the commands of docs/getting-started/tutorial.md and compares their output with the page.

The walkthrough also installs as the README does, and continues with two use cases on the same machine.
"""

import os
import re
import shutil
import subprocess
from dataclasses import dataclass

import pytest
from doc_snippets import DOCS, code_blocks, documented_commands
from environments.guest import boot_id, run_setup_script
from environments.installers import Helm, Release
from environments.machines import set_power_manually
from installed.cluster import PATH, ROOT
from installed.helm import CHART
from terminal import run_in_terminal

pytestmark = pytest.mark.timeout(0)

ADD_LOGIN = """
id e2e >/dev/null 2>&1 || useradd --create-home --password '*' e2e
echo 'e2e ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers.d/e2e
echo '{key}' | install -D -m 644 /dev/stdin /home/e2e/.ssh/authorized_keys
"""
SSH_CLIENT = """#!/bin/sh
exec {ssh} -F none -i {folder}/key -oUserKnownHostsFile={folder}/known_hosts -oStrictHostKeyChecking=accept-new "$@"
"""


@dataclass
class Step:
    """A shell block of the page, and the text blocks that follow it."""

    commands: str
    output: str = ""


def tutorial_steps():
    """Return the steps after the installation, which needs a registry."""
    page = (DOCS / "getting-started/tutorial.md").read_text()
    steps = []
    for language, text in re.findall(r"(?ms)^```(sh|text)\n(.*?)^```", page[page.index("\n## 2. ") :]):
        if language == "sh":
            steps.append(Step(text))
        else:
            steps[-1].output += text
    return steps


def normalize(text):
    """Remove what differs between runs: addresses, keys, durations, generated names and column widths."""
    text = re.sub(r"AAAA\S+|(?:\w\w:){5}\w\w|\b[0-9a-f]{8}\b|\d[\d.hms]*", "0", text)
    return "\n".join(" ".join(line.split()) for line in text.splitlines() if line.strip())


def matches(output, expected):
    """Return whether the expected lines appear in order. A line with only "..." stands for any number of lines."""
    lines = normalize(expected).splitlines()
    pattern = "".join("(?:.*\n)*" if line == "..." else f"{re.escape(line)}\n" for line in lines)
    return re.fullmatch(pattern, f"{normalize(output)}\n".lstrip())


def assert_outputs_match(outputs):
    differences = [
        f"The page has:\n{page}\nBut got:\n{output}" for output, page in outputs if not matches(output, page)
    ]
    assert not differences, "\n".join(differences)


@pytest.fixture
def uninstalled(installation, empty_pool, e2e_environment, cluster, machines):
    """A cluster without the operator and with running machines. The tutorial's release is removed afterwards."""
    installation.uninstall()
    set_power_manually(*machines, on=True)
    yield
    cluster.kubectl("delete", "pod", "hello", "--ignore-not-found")
    empty_pool.remove()
    helm = Helm(e2e_environment, cluster)
    helm.apply(Release(e2e_environment.image, host_access=True))  # Only this kind of release also deletes its CRDs.
    helm.uninstall()
    cluster.until("namespaces and CRDs are deleted", lambda: not installation.leftovers())


class User:
    """A person who types the commands of the docs into a terminal, and has the login `e2e` on the machine."""

    def __init__(self, environment, machine, folder):
        self.machine, self.folder, self._patience = machine, folder, environment.patience
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "key"], check=True)
        machine.run(ADD_LOGIN.format(key=(folder / "key.pub").read_text().strip()))
        (folder / "ssh").write_text(SSH_CLIENT.format(ssh=shutil.which("ssh"), folder=folder))
        (folder / "ssh").chmod(0o755)
        path = os.pathsep.join([str(folder), os.environ.get("PIPX_BIN_DIR", str(folder)), PATH])
        self._env = os.environ | {"KUBECONFIG": environment.kubeconfig, "PATH": path, "TERM": "dumb", "COLUMNS": "200"}

    def run(self, commands, *dialogue, cwd=None):
        commands = re.sub(r"\b(mini-1|NODE)\b", self.machine.name, commands)
        options = {"timeout": self._patience, "cwd": cwd or self.folder, "env": self._env}
        return run_in_terminal(["sh", "-ec", commands], dialogue, **options)

    def edit(self, file, replacements):
        text = (self.folder / file).read_text()
        for old, new in replacements.items():
            assert old in text
            text = text.replace(old, new)
        (self.folder / file).write_text(text)


@pytest.fixture
def user(uninstalled, e2e_environment, machines, tmp_path):
    return User(e2e_environment, machines[0], tmp_path)


def follow_tutorial(user, pool, cluster, machines):
    """Run the steps. Return each output with the one on the page, so that other wording does not end a long run."""
    machine, *others = machines
    (server,) = {node["metadata"]["name"] for node in cluster.items("/api/v1/nodes")} - {m.name for m in machines}
    dialogue = [
        ("Which nodes", machine.name),
        ("Autoscaling", "1"),
        ("Number", "1"),
        ("Suspend", "n"),
        ("Watts", ""),
        ("Run it on", "y"),
        ("Your SSH login", f"e2e@{machine.address()}"),
        ("Apply", "y"),
        ("Test .* now", "n"),
    ]
    steps = tutorial_steps()
    init = next(step for step in steps if step.commands == "homelab-autoscaler init\n")
    # Without root, the power endpoint cannot use the default port. Docker changes a container's MAC address.
    card = machine.power.wake_on_lan(machine.name)
    if card.get("port", 9) != 9 or card["mac"] not in machine.run("ip link"):
        init.commands = f"homelab-autoscaler init {' '.join(f'--set wakeOnLan.{k}={v}' for k, v in card.items())}"
        init.output = re.sub(r".*wakeOnLan.mac.*|.*MAC address.*", "", init.output)
    power_states, outputs = [], []
    for step in steps:
        output = user.run(step.commands, *(dialogue if step is init else ()))
        if step is init:
            run_setup_script(machine, output)  # The script can also be pasted, and run twice.
            machine.run("rm -r /etc/sudoers.d/e2e /home/e2e/.ssh")
        for other in others:
            output = output.replace(other.name, "mini-2")
        output = output.replace(machine.name, "mini-1").replace(server, "server")
        outputs.append((output, step.output))
        power_states.append(machine.is_on())
        if machine.is_on():
            assert "Wake-on: g" in machine.run("sudo ethtool eth0"), "the setting survives a boot"

    assert power_states == [True, True, False, True, False]
    assert [entry.sender.partition(" from")[0] for entry in pool.ledger()[-2:]] == ["magic packet"] * 2
    assert pool.commands(machine) == ["on", "on"]
    assert not any(pool.commands(other) for other in others)
    return outputs


@pytest.mark.cluster
@pytest.mark.kubelet
@pytest.mark.vm
def test_tutorial_ends_with_a_pending_pod_waking_a_machine(
    user, empty_pool, installation, e2e_environment, cluster, machines
):
    repository, _, tag = e2e_environment.image.rpartition(":")
    install = f"helm install homelab-autoscaler {CHART} -n homelab-autoscaler-system --create-namespace --wait"
    install += f" --values={e2e_environment.values or os.devnull} --set image.repository={repository},image.tag={tag}"
    if e2e_environment.install != "helm":
        install += " --take-ownership"  # Of the admission policy that an uninstall keeps.
    user.run(f"{install} --set wakeOnLan.enabled=true")

    outputs = follow_tutorial(user, empty_pool, cluster, machines)

    installation.doctor()
    assert_outputs_match(outputs)


def page_commands(page):
    """Return the shell blocks of a use case, from its set-up on."""
    blocks = code_blocks(f"use-cases/{page}.md", "sh", nested=True)
    return [block for block in blocks if not block.startswith("make demo")]


def follow_backup(user, pool, cluster):
    """Return the command that ends the restore. A ConfigMap replaces NFS, and restic comes from a local image."""
    machine, image = user.machine, os.environ["REGISTRY"] + "/restic"
    subprocess.run(["podman", "push", "--tls-verify=false", "localhost/homelab-e2e-restic:e2e", image], check=True)
    init, apply, start, restore, _ = page_commands("backup")
    user.run(init, ("Apply", "y"))
    assert (machine.is_on(), pool.commands(machine)) == (False, ["on", "on"])
    user.edit(
        "examples/backup/backup.yaml",
        {
            "backup-1": machine.name,
            "/var/mnt/backup": "/var/tmp",
            "restic/restic:0.18.0": image,
            "nfs: {server: nas.example.com, path: /data}": "configMap: {name: kube-root-ca.crt}",
            "- name: RESTIC_PASSWORD": f"- {{name: TMPDIR, value: /backup}}\n{' ' * 16}- name: RESTIC_PASSWORD",
        },
    )
    user.run(f"echo s3cret >password\n{apply}{start}")
    job = "/apis/batch/v1/namespaces/backup/jobs/first"
    cluster.until("the backup has succeeded", lambda: cluster.get(job)["status"].get("succeeded"))
    cluster.until("the idle timeout has ended", lambda: pool.phase(machine) != "ready")
    cluster.until("the machine is off", lambda: pool.phase(machine) == "off" and not machine.is_on())

    set_on, set_auto = restore.splitlines()
    user.run(set_on)
    assert machine.run("ls /var/tmp/restic/snapshots | wc -l") == "1\n"
    return set_auto


def follow_gaming(user, pool, cluster, image):
    """There is no Home Assistant, `sleep` stands in for Steam, and the guest is too small for the Job's requests."""
    machine, boot = user.machine, boot_id(user.machine)
    user.edit("examples/gaming-pc/values.yaml", {"homeAssistant:\n  broker: mqtt://mqtt.lan:1883\n": ""})
    job = {"busybox:1.37": image, '[sleep, "300"]': "[python, -c, import signal; signal.pause()]"}
    user.edit("examples/gaming-pc/job.yaml", job | {'{cpu: "2", memory: 4Gi}': "{}"})

    def running():
        pods = cluster.items("/api/v1/namespaces/default/pods?labelSelector=job-name%3Drender")
        return [pod for pod in pods if pod["status"]["phase"] == "Running"]

    (commands,) = page_commands("gaming-pc")
    user.run(commands, ("Apply", "y"))
    cluster.until("the Job runs", running)
    cluster.until("the agent watches", lambda: "watching" in str(cluster.logs("homelab-autoscaler-agent")))
    machine.run("cp /bin/sleep /var/tmp/steam; systemd-run --collect --unit=e2e-game /var/tmp/steam 1d")
    cluster.until("the PC is reclaimed", lambda: pool.phase(machine) == "reclaimed" and not running())
    machine.run("systemctl stop e2e-game")  # This fails unless the game is still running.
    user.run("homelab-autoscaler return NODE")
    cluster.until("the Job runs again", running)
    assert boot_id(machine) == boot


@pytest.mark.walkthrough
def test_readme_tutorial_backup_and_gaming_work_on_the_same_machine(
    user, empty_pool, e2e_environment, cluster, machines
):
    shutil.copytree(ROOT / "examples", user.folder / "examples")
    (user.folder / "charts").symlink_to(ROOT / "charts")
    (dry_run,) = re.findall(r"homelab-autoscaler init --dry-run", (ROOT / "README.md").read_text())
    assert re.search(rf"{user.machine.name} .* kWh +yes", user.run(dry_run))
    (install,) = documented_commands("../README.md", "make install")
    user.run(install.replace("registry.example/me", os.environ["REGISTRY"]), cwd=ROOT)

    try:
        outputs = follow_tutorial(user, empty_pool, cluster, machines)
        set_auto = follow_backup(user, empty_pool, cluster)
        follow_gaming(user, empty_pool, cluster, e2e_environment.image)
        cluster.kubectl("delete", "job", "render")
        user.run(set_auto)
        cluster.until("the idle timeout has ended", lambda: empty_pool.phase(user.machine) != "ready")
        cluster.until("the machine is off", lambda: not user.machine.is_on())
        assert empty_pool.commands(user.machine) == ["on"] * 4
    finally:
        cluster.kubectl("delete", "job/render", "namespace/backup", "pv/backup-disk", "--ignore-not-found")
    assert_outputs_match(outputs)
