"""Plays the use cases with `demo --example`."""

import re
import select
import shutil
import socket
import sys

import pytest
from demo_helpers import ROOT, demo_with_keep, power_commands, run_demo, run_in_demo

from homelab_simulation.demo.scenarios.example import USE_CASES

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(400)]

CLI = (sys.executable, "-m", "homelab_autoscaler.cli")
POWER_COMMANDS = {
    "backup": "backup-1 on, backup-1 off",
    "ci-runners": "ci-1 on, ci-2 on, ci-1 off, ci-2 off",
    "gaming-pc": "gaming-pc on, gaming-pc off",
    "hypervisor": "pve on, vm-1 on, vm-1 off, pve off",
    "nas": "nas on, nas off, nas on, nas off",
    "ollama": "ollama-1 on, ollama-1 off",
    "ollama-standalone": "llm-1 on, llm-1 off",
    "power-cut": "compute-1 off, storage-1 off, storage-1 on, compute-1 on",
}
IN_SLOW_SUITE = "ollama-standalone"


def edit_example(directory, name, changes):
    """Copy an example to `directory`, and replace texts in its files."""
    copy = shutil.copytree(ROOT / "examples" / name, directory / "examples" / name)
    for old, new in changes.items():
        files = [file for file in copy.glob("*.yaml") if old in file.read_text()]
        assert files, old
        for file in files:
            file.write_text(file.read_text().replace(old, new))


def test_every_use_case_has_a_demo_that_its_page_names():
    pages = {page.stem: page.read_text() for page in (ROOT / "docs/use-cases").glob("*.md")}

    assert set(pages) == set(USE_CASES) == set(POWER_COMMANDS)
    for name, text in pages.items():
        assert f'make demo ARGS="--example {name}"' in text
        assert f"`{name}`" in (ROOT / "docs/getting-started/demo.md").read_text()


@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=pytest.mark.slow if name == IN_SLOW_SUITE else pytest.mark.exhaustive)
        for name in USE_CASES
    ],
)
def test_example_sends_the_power_commands_of_its_use_case(name, tmp_path):
    done = run_demo("--example", name, "--data-dir", str(tmp_path))

    assert done.returncode == 0, done.stdout + done.stderr
    received, expected = [" ".join(entry) for entry in power_commands(done.stdout)], POWER_COMMANDS[name].split(", ")
    if name == "ci-runners":  # The two machines are interchangeable.
        received, expected = sorted(received), sorted(expected)
    assert received == expected
    assert "What the demo replaced" in done.stdout
    assert not re.search(r": Problem |HTTP status|\bclaim", done.stdout), done.stdout
    if name == "nas":
        film = done.stdout.index("nas: On (in use: a Jellyfin stream is playing")
        assert done.stdout.index("nas is off again") < done.stdout.index("a connection (tv.lan at") < film
        assert film < done.stdout.index("The film ends") < done.stdout.rindex("nas: Stopping")


@pytest.mark.exhaustive
def test_edited_example_can_be_powered_on_afterwards_and_its_addresses_receive_nothing(tmp_path):
    directory, trace = tmp_path / "demo", tmp_path / "ran"
    with socket.create_server(("127.0.0.7", 0)) as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
        host, port = tcp.getsockname()
        udp.bind((host, 0))
        changes = {
            "192.0.2.51": host,
            "port: 445": f"port: {port}",
            "user: autoscaler": f"user: autoscaler\n        port: {port}",
            "secretName: storage-activity-check": f"secretName: storage-activity-check\n      port: {port}",
            '02:51"': f'02:51", broadcast: {host}, port: {udp.getsockname()[1]}',
            "restic cat config": f"touch {trace}; restic cat config",
            "name: nas\n": "name: attic\n",
            "idleTimeout: 10m": "idleTimeout: 4m",
        }
        edit_example(tmp_path, "nas", changes)
        with demo_with_keep("--example=nas", f"--data-dir={directory}", cwd=tmp_path) as text:
            on = run_in_demo(directory, *CLI, "on", "attic", "--wait")
            doctor = run_in_demo(directory, *CLI, "doctor")
        contacted, _, _ = select.select([tcp, udp], [], [], 0)

    assert power_commands(text) == [("attic", "on"), ("attic", "off")] * 2
    assert "idle timeout of 4m" in text
    assert on.returncode == 0, on.stdout + on.stderr
    assert (directory / "power-ledger.jsonl").read_text().count('"command": "on"') == 3
    assert doctor.returncode == 0, doctor.stdout + doctor.stderr
    assert not contacted
    assert not trace.exists()


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("name", "changes", "code", "message"),
    [
        ("nas", {"allowed: [192.0.2.51]": "allowed: []"}, 2, "probes.allowed"),
        ("nas", {"wakeOnConnection:\n  enabled: true": ""}, 1, "a TV cannot wake nas"),
        ("backup", {"idleTimeout": "idleTimout"}, 2, "idleTimout"),
        ("gaming-pc", {"comm:steam": "comm:lutris"}, 1, "Steam did not reclaim the PC"),
        ("ollama", {"minReplicaCount: 0": "minReplicaCount: 1"}, 1, "ollama-1 did not power off"),
    ],
)
def test_example_fails_when_an_edit_breaks_its_use_case(name, changes, code, message, tmp_path):
    edit_example(tmp_path, name, changes)

    done = run_demo("--example", name, "--data-dir", str(tmp_path / "demo"), cwd=tmp_path)

    assert done.returncode == code, done.stdout + done.stderr
    assert message in done.stderr


@pytest.mark.exhaustive
def test_unknown_example_lists_the_valid_names():
    done = run_demo("--example=plex")

    assert done.returncode == 2
    assert ", ".join(USE_CASES) in done.stderr
