"""`init` with the files of the examples, and with files that differ from the cluster."""

import re
import shutil
import socket

import pytest
import yaml
from doc_snippets import DOCS
from installed.cluster import ROOT
from installed.init_lab import NO_CHECK, plug_flags

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_api.v2alpha1 import Group, Node, NodeClaim
from homelab_autoscaler.install.pool import group_manifest
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.runtime import MergePatch

pytestmark = pytest.mark.timeout(400)


def page_commands(page):
    """Return the arguments of each `init` command on a use case's page."""
    text = (DOCS / f"use-cases/{page}.md").read_text()
    return [command.split() for command in re.findall(r"(?m)^ *homelab-autoscaler init (.+)", text)]


def follow_page(lab, page, node, *flags):
    (command,) = page_commands(page)
    return lab.init(*(node if word == "NODE" else word for word in command), *flags).stdout


def slots_in(path):
    bodies = filter(None, yaml.safe_load_all(path.read_text()))
    return {body["metadata"]["name"]: body for body in bodies if body["kind"] == "Node"}


def get(lab, kind, name):
    return lab.cluster.client.get(kind, name, POOLS_NAMESPACE)


@pytest.fixture
def node(lab):
    """A running machine that `init` has added to a pool. Later commands have no --pool, as in the docs."""
    name = lab.machine("m")
    login = ["ssh.hostKey=ssh-ed25519 AAAAC3NzaC1lZDI1NTE5", f"ssh.host={name}.invalid"]
    settings = [*login, f"wakeOnLan.mac=52:54:00:{':'.join(re.findall('..', lab.pool[1:]))}"]
    lab.init(name, "--power=wol+ssh", *(f"--set={text}" for text in settings), "--apply")
    shutil.copytree(ROOT / "examples", lab.folder / "examples")
    lab.pool_flags = []
    return name


@pytest.mark.exhaustive
def test_machine_of_the_tutorial_moves_to_backup_and_then_to_gaming_without_a_power_cycle(lab, node):
    def wait_for_node(pool, taint):
        def has_moved():
            current = lab.cluster.client.get(CoreNode, node)
            taints = [entry.key for entry in current.spec.taints if entry.effect == "NoSchedule"]
            return (current.metadata.labels[names.LABEL_GROUP], taints) == (pool, [taint])

        lab.cluster.pool().until(f"the Node is in pool {pool}", has_moved)

    before, file = get(lab, Node, node), lab.folder / "examples/backup/pool.yaml"
    lab.file.write_text(lab.file.read_text().replace("  power:", "  # My comment\n  power:"))

    output = follow_page(lab, "backup", node)

    assert f"{names.LABEL_GROUP}: {lab.pool} -> backup" in output
    assert "wakeOnDemand.idleTimeout: " in output
    assert (slots_in(file).keys(), slots_in(lab.file)) == ({node}, {})
    assert all(comment in file.read_text() for comment in ("# My comment", "# keeps other pods off the machine"))
    assert get(lab, Node, node).group == lab.pool

    assert "sudo sh" not in follow_page(lab, "backup", node, "--apply")
    wait_for_node("backup", "dedicated")
    assert get(lab, Node, node).spec == before.spec

    assert f"Remove the slot {node} from the file" in follow_page(lab, "gaming-pc", node, "--apply")
    wait_for_node("desktops", "nvidia.com/gpu")
    after = get(lab, Node, node)
    assert after.spec == before.spec.model_copy(update={"kill_if_commands": ["comm:steam"]})
    assert (after.uid, get(lab, NodeClaim, before.status.claim).wants_machine) == (before.uid, True)
    lab.cluster.kubectl("apply", "-f", str(lab.folder / "examples/gaming-pc/pool.yaml"))
    assert get(lab, Node, node).spec == after.spec


@pytest.mark.exhaustive
def test_edits_of_the_file_and_the_watts_flag_are_shown_and_applied(lab, node):
    lab.file.write_text(re.sub(r"  manualPowerOn:\n.*\n", "", lab.file.read_text().replace(": 10m", ": 20m")))
    flags = [node, f"--file={lab.file}", "--watts=77"]

    output = lab.init(*flags).stdout

    assert re.search(r"(?s)manualPowerOn: .* -> not set.*spec.watts.idle: \d+ -> 77", output)
    assert get(lab, Group, lab.pool).spec.manual_power_on
    lab.init(*flags, "--apply", "--timeout=0", code=1)  # Nothing answers the access test.
    group = get(lab, Group, lab.pool).spec
    assert (group.manual_power_on, group.wake_on_demand.idle_timeout.seconds) == (None, 1200)
    assert get(lab, Node, node).spec.watts.idle == slots_in(lab.file)[node]["spec"]["watts"]["idle"] == 77


@pytest.mark.exhaustive
def test_file_from_windows_with_a_price_and_an_empty_key_is_applied_with_a_warning(lab, node):
    spec = "  energy: {pricePerKWh: 0.32, currency: EUR}\n  nodeLabels: {backup: no}\n  wakeOnDemand:\n"
    text = re.sub(r"  wakeOnDemand:\n(    .*\n)+", spec, lab.file.read_text())
    lab.file.write_text(text, encoding="utf-16", newline="\r\n")

    output = lab.init(node, f"--file={lab.file}", "--watts=6.5", "--apply", "--timeout=0", code=1).stdout

    assert "spec.wakeOnDemand is empty, so wake on demand is off" in output
    assert 'It is used as text. Write "no"' in output
    group = get(lab, Group, lab.pool).spec
    assert (group.wake_on_demand, group.energy.price_per_kwh, group.node_labels) == (None, "0.32", {"backup": "no"})
    assert get(lab, Node, node).spec.watts.idle == 6.5


@pytest.mark.exhaustive
def test_move_of_a_slot_from_git_changes_only_the_files(lab, node):
    labels = {"kustomize.toolkit.fluxcd.io/name": "pools"}
    lab.cluster.client.patch(Node, node, POOLS_NAMESPACE, MergePatch({"metadata": {"labels": labels}}))
    lab.file.unlink()

    output = lab.init(node, f"--pool={lab.pool}-new", "--apply").stdout

    assert f"Flux manages {node}" in output
    written = slots_in(lab.folder / f"{lab.pool}-new.yaml")[node]
    assert written["metadata"]["labels"] == {names.LABEL_GROUP: f"{lab.pool}-new"}
    assert Node.from_json(written).spec == get(lab, Node, node).spec
    assert (get(lab, Node, node).group, lab.names(Group)) == (lab.pool, {lab.pool})


@pytest.mark.exhaustive
def test_unclear_or_unsafe_move_is_rejected_and_changes_no_file(lab, node):
    other = lab.folder / "other.yaml"
    other.write_text(lab.file.read_text().replace(f"  name: {node}\n", "  name: renamed\n"))
    before = {path: path.read_text() for path in lab.folder.rglob("*.yaml")}

    assert "Choose one with --pool" in lab.init(node, "--file=examples/power-cut/pool.yaml", code=2).stderr
    assert f"Set metadata.name to {node}" in lab.init(node, f"--file={other}", code=2).stderr
    lab.cluster.shell(f"homelab-autoscaler freeze {lab.pool} --for=1h")
    assert "frozen pool" in lab.init(node, "--file=examples/ollama/pool.yaml", "--apply", code=2).stderr

    assert {path: path.read_text() for path in lab.folder.rglob("*.yaml")} == before


@pytest.mark.exhaustive
@pytest.mark.parametrize("page", sorted(path.stem for path in (DOCS / "use-cases").glob("*.md")))
def test_commands_of_a_use_case_replace_every_sample_with_a_new_machine(lab, page):
    shutil.copytree(ROOT / "examples", lab.folder / "examples")
    file, added = lab.folder / f"examples/{page}/pool.yaml", []
    samples = slots_in(file)
    lab.pool_flags = []
    with socket.create_server(("127.0.82.1", 0)) as service:
        for command in page_commands(page):
            nodes = {word: lab.machine(word.lower()) for word in command if word.startswith("NODE")}
            machines = list(nodes.values()) or command[:1]
            words = [(nodes | {"ADDRESS": "{}:{}".format(*service.getsockname())}).get(word, word) for word in command]
            flags = [
                *(f"--power={name}:plug" for name in machines),
                "--set=plug.kind=shelly",
                "--set=plug.cutRunning=true",
            ]
            lab.init(*words, *flags, *(f"--set={name}:plug.address={name}.invalid" for name in machines), NO_CHECK)
            added += machines

    slots = slots_in(file)
    assert list(slots) == added
    assert "192.0.2." not in yaml.safe_dump(slots)
    for sample, slot in zip(samples.values(), slots.values(), strict=True):
        assert slot["metadata"]["labels"] == sample["metadata"]["labels"]
        assert all(slot["spec"].get(key) == sample["spec"].get(key) for key in ("killIfCommands", "dependsOn"))
        assert ("readiness" in str(slot)) == ("readiness" in str(sample))
    lab.cluster.kubectl("apply", "--dry-run=server", "-f", str(file))


@pytest.mark.exhaustive
def test_every_machine_gets_the_settings_of_the_sample_or_a_warning(lab):
    first, second, third = map(lab.machine, "abc")
    file = shutil.copy(ROOT / "examples/gaming-pc/pool.yaml", lab.file)
    lab.pool_flags = [f"--file={file}", "--power=plug", "--set=plug.kind=shelly", "--set=plug.cutRunning=true"]

    def add(*nodes):
        return lab.init(*nodes, *(f"--set={name}:plug.address={name}.invalid" for name in nodes)).stdout

    add(first, second)
    output = add(third)

    assert [bool(slot["spec"].get("killIfCommands")) for slot in slots_in(file).values()] == [True, True, False]
    assert f"has killIfCommands, but {third} does not" in output
    assert f"also has {first}, {second}" in output


@pytest.mark.exhaustive
def test_sample_that_was_applied_with_kubectl_is_reported_with_the_command_that_deletes_it(lab):
    example = (ROOT / "examples/ollama/pool.yaml").read_text().replace("ollama", lab.pool)
    flags = [lab.machine("m"), *plug_flags(lab.pool)]
    lab.file.write_text(example)
    lab.cluster.kubectl("apply", "-f", str(lab.file))

    output = lab.init(*flags).stdout
    lab.file.write_text(example.replace("192.0.2.", "127.0.83."))

    assert "Delete it" not in lab.init(*flags).stdout, "the file now describes a real machine"
    assert lab.names(Node) == {f"{lab.pool}-1"}
    lab.cluster.shell(re.search(r"Delete it:\n(.+)", output)[1])
    assert lab.names(Node) == set()


@pytest.mark.exhaustive
def test_host_keeps_the_edits_of_its_sample_and_its_dependents(lab):
    text = (ROOT / "examples/hypervisor/pool.yaml").read_text()
    lab.file.write_text(text.replace("    readiness:", "    aliases: [pve.lan, pve.example.com]\n    readiness:"))
    lab.pool_flags = [f"--file={lab.file}", "--pool=hypervisors"]

    with socket.create_server(("127.0.82.2", 0)) as service:
        lab.init("host", "--address={}:{}".format(*service.getsockname()), *plug_flags("host"))

    slots = {name: slot["spec"] for name, slot in slots_in(lab.file).items()}
    assert (slots["host"]["probe"]["aliases"], slots["vm-1"]["dependsOn"]) == (["pve.lan"], ["host"])
    assert slots["host"]["probe"]["readiness"] == {"tcpSocket": {"host": "127.0.82.2", "port": 8006}}


@pytest.mark.exhaustive
def test_misspelled_field_in_the_file_of_the_machines_pool_is_rejected(lab, node):
    lab.file.write_text(lab.file.read_text().replace("idleTimeout: 10m", "idelTimeout: 8h"))

    assert "no field spec.wakeOnDemand.idelTimeout" in lab.init(node, "--apply", code=2).stderr


@pytest.mark.exhaustive
def test_new_machine_is_not_added_before_git_has_let_its_pool_adopt_it(lab):
    metadata = {"name": lab.pool, "labels": {"kustomize.toolkit.fluxcd.io/name": "pools"}}
    group = {"metadata": metadata, "spec": {"adoptRunningMachines": False}}
    lab.cluster.client.create_json(Group, group, POOLS_NAMESPACE)
    lab.file.write_text(yaml.safe_dump(group_manifest(lab.pool, POOLS_NAMESPACE, [])))

    assert "adoptRunningMachines" in lab.init(lab.machine("m"), *plug_flags(lab.pool), "--apply", code=2).stderr
    assert lab.names(Node) == set()


@pytest.mark.exhaustive
def test_machine_that_boots_during_the_dialogue_waits_for_its_power_test(lab):
    def set_power(on):
        lab.cluster.on_machine(name, lambda machine: machine.press_button() if on else machine.cut_power())
        if not on:
            lab.cluster.client.delete(CoreNode, name)
        lab.cluster.pool().until("the Node follows", lambda: lab.cluster.pool().is_node_ready(name) == on)
        return "y"

    name = lab.machine("m")
    lab.init(name, *plug_flags(lab.pool))
    set_power(False)

    lab.init_in_terminal(
        ("Apply", lambda _: set_power(True)), ("Test again", "n"), flags=[name, NO_CHECK, "--timeout=30s"], code=1
    )

    assert lab.claim_sources() == {name: "PowerTest"}
