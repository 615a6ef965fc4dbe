"""Runs the commands of docs/getting-started/tutorial.md and compares their output with the page."""

import os
import re
from dataclasses import dataclass

import pytest
from doc_snippets import DOCS
from environments.installers import Helm, Release
from environments.machines import set_power_manually
from installed.cluster import PATH
from installed.helm import CHART
from terminal import run_in_terminal

pytestmark = [pytest.mark.cluster, pytest.mark.kubelet, pytest.mark.vm, pytest.mark.timeout(0)]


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


def assert_output_matches(output, expected):
    """Require the expected lines in order. A line with only "..." stands for any number of lines."""
    lines = normalize(expected).splitlines()
    pattern = "".join("(?:.*\n)*" if line == "..." else f"{re.escape(line)}\n" for line in lines)
    assert re.fullmatch(pattern, f"{normalize(output)}\n".lstrip()), f"The page has:\n{expected}\nBut got:\n{output}"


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


@pytest.mark.usefixtures("uninstalled")
def test_tutorial_ends_with_a_pending_pod_waking_a_machine(
    empty_pool, installation, e2e_environment, cluster, machines, tmp_path
):
    machine, *others = machines
    repository, _, tag = e2e_environment.image.rpartition(":")
    chart = (
        f"{CHART} --values={e2e_environment.values or os.devnull} --set image.repository={repository},image.tag={tag}"
    )
    if e2e_environment.install != "helm":
        chart += " --take-ownership"  # Of the admission policy that an uninstall keeps.
    (server,) = {node["metadata"]["name"] for node in cluster.items("/api/v1/nodes")} - {m.name for m in machines}

    def set_up_machine(screen):
        (block,) = re.findall(r"(?ms)^sudo sh .*?^EOF$", screen)
        assert machine.run(block) == machine.run(block) == "Setup complete.\n", "the block can be run twice"
        return ""

    dialogue = [
        ("Which nodes", machine.name),
        ("Autoscaling", "1"),
        ("Number", "1"),
        ("Suspend", "n"),
        ("Watts", ""),
        ("Press Enter", set_up_machine),
        ("Apply", "y"),
        ("Test .* now", "n"),
    ]
    install = f"helm install homelab-autoscaler {chart} -n homelab-autoscaler-system --create-namespace --wait"
    steps = [Step(f"{install} --set wakeOnLan.enabled=true", "..."), *tutorial_steps()]
    init = next(step for step in steps if step.commands == "homelab-autoscaler init\n")
    # Without root, the power endpoint cannot use the default port. Docker changes a container's MAC address.
    card = machine.power.wake_on_lan(machine.name)
    if card.get("port", 9) != 9 or card["mac"] not in machine.run("ip link"):
        init.commands = f"homelab-autoscaler init {' '.join(f'--set wakeOnLan.{k}={v}' for k, v in card.items())}"
        init.output = re.sub(r".*Found wakeOnLan.mac.*", "", init.output)
    power_states = []
    for step in steps:
        output = run_in_terminal(
            ["sh", "-ec", step.commands.replace("mini-1", machine.name)],
            dialogue if step is init else [],
            timeout=e2e_environment.patience,
            cwd=tmp_path,
            env=os.environ | {"KUBECONFIG": e2e_environment.kubeconfig, "PATH": PATH, "TERM": "dumb", "COLUMNS": "200"},
        )
        for other in others:
            output = output.replace(other.name, "mini-2")
        output = output.replace(machine.name, "mini-1").replace(server, "server")
        assert_output_matches(output, step.output)
        power_states.append(machine.is_on())
        if machine.is_on() and empty_pool.slot(machine):
            assert "Wake-on: g" in machine.run("sudo ethtool eth0"), "the setting survives a boot"

    assert power_states == [True, True, True, False, True, False]
    assert [entry.sender.partition(" from")[0] for entry in empty_pool.ledger()[-2:]] == ["magic packet"] * 2
    assert empty_pool.commands(machine) == ["on", "on"]
    assert not any(empty_pool.commands(other) for other in others)
    installation.doctor()
