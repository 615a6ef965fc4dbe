"""Every command that is there can be called, and its help shows what it is."""

import ast
import subprocess
import sys
from pathlib import Path

import pytest
from typer.testing import CliRunner

import homelab_autoscaler.cli
from homelab_autoscaler.cli.app import COMMANDS, STANDALONE_COMMANDS, app


def modules_with_an_app():
    package = Path(homelab_autoscaler.cli.__file__).parent
    for path in package.rglob("*.py"):
        for node in ast.parse(path.read_text(encoding="utf-8")).body:
            match node:
                case ast.Assign(targets=[ast.Name(id="app")]) if path.stem != "app":
                    yield ".".join(path.relative_to(package).with_suffix("").parts)


@pytest.mark.requirement("CHANGE-11")
def test_every_module_with_a_command_is_one_of_the_commands():
    assert sorted({entry.module for entry in COMMANDS.values()}) == sorted(modules_with_an_app())


def test_the_help_says_of_every_command_what_it_does():
    shown = CliRunner().invoke(app, ["--help"], env={"COLUMNS": "200", "TERMINAL_WIDTH": "200"}).stdout
    for name in [*COMMANDS, *STANDALONE_COMMANDS]:
        (line,) = [line for line in shown.splitlines() if line.strip("│ ").startswith(f"{name} ")]
        assert len(line.strip("│ ").split()) > 3, line


def test_the_help_imports_no_command():
    code = "import sys; from homelab_autoscaler.cli.__main__ import main; main(['--help']); print(*sys.modules)"
    said = set(subprocess.check_output([sys.executable, "-c", code], text=True).split())
    assert "homelab_autoscaler.cli.app" in said
    assert not said & {f"homelab_autoscaler.cli.{entry.module}" for entry in (COMMANDS | STANDALONE_COMMANDS).values()}


def test_a_plain_command_reads_its_own_arguments_there_as_well():
    refused = CliRunner().invoke(app, ["agent", "--match", "java"])
    assert refused.exit_code == 2
    assert "--dry-run" in refused.output
    assert "--alive-file" in CliRunner().invoke(app, ["agent", "--help"]).output
