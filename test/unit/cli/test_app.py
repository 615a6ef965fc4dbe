"""Tests for command registration and the top-level help."""

import ast
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest
import typer
from typer.testing import CliRunner

import homelab_autoscaler.cli
from homelab_autoscaler.cli.app import COMMANDS, STANDALONE_COMMANDS, app
from homelab_autoscaler.cli.program import as_invoked


def command_modules():
    package = Path(homelab_autoscaler.cli.__file__).parent
    for path in package.rglob("*.py"):
        for node in ast.parse(path.read_text(encoding="utf-8")).body:
            match node:
                case ast.Assign(targets=[ast.Name(id="app" | "run_app")]) if path.stem != "app":
                    yield path.stem


def test_every_command_module_is_registered():
    assert sorted({entry.module for entry in COMMANDS.values()}) == sorted(command_modules())


def test_version_option_prints_the_same_as_the_version_command():
    option, command = (CliRunner().invoke(app, [argument]) for argument in ("--version", "version"))
    assert (option.exit_code, option.stdout) == (0, command.stdout)
    assert option.stdout.startswith("homelab-autoscaler ")


def test_help_does_not_import_command_modules():
    code = "import sys; from homelab_autoscaler.cli.__main__ import main; main(['--help']); print(*sys.modules)"
    loaded = set(subprocess.check_output([sys.executable, "-c", code], text=True).split())
    assert "homelab_autoscaler.cli.app" in loaded
    assert not loaded & {
        f"homelab_autoscaler.cli.commands.{entry.module}" for entry in (COMMANDS | STANDALONE_COMMANDS).values()
    }


def test_agent_subcommand_uses_its_own_argument_parser():
    result = CliRunner().invoke(app, ["agent", "--match", "java"])
    assert result.exit_code == 2
    assert "--dry-run" in result.output
    assert "--alive-file" in CliRunner().invoke(app, ["agent", "--help"]).output


def all_commands(group=None, path=()):
    group = group or typer.main.get_command(app)
    for name in group.list_commands(None):
        command = group.get_command(None, name)
        yield (*path, name)
        if hasattr(command, "list_commands"):
            yield from all_commands(command, (*path, name))


def parse_without_running(words):
    """Parse a command line. An unknown command or flag, or a missing argument, raises an exception."""
    command = typer.main.get_command(app)
    while hasattr(command, "list_commands"):
        name, *words = words
        command = command.get_command(None, name)
    command.make_context(name, words)


@pytest.mark.parametrize("path", [(), *all_commands()], ids=" ".join)
def test_every_help_text_has_valid_examples_and_no_python_types(path):
    help_text = CliRunner().invoke(app, [*path, "--help"]).output

    assert not re.search(r"<(bool|str|int|float|path|list)", help_text)
    examples = re.split(r"\n(?=\S)", help_text.partition("\nExamples:\n")[2])[0].replace("\\\n", "")
    command_lines = re.findall(r"(?:^ *|[(|] ?)homelab-autoscaler ([^|&>)\n]*)", examples, re.MULTILINE)
    assert any(line.startswith(" ".join(path)) for line in command_lines)
    for line in command_lines:
        parse_without_running(shlex.split(line))


@pytest.mark.parametrize(("word", "meant"), [("stauts", "status"), ("thaw", "unfreeze"), ("rehearse", "power test")])
def test_unknown_command_suggests_a_similar_one(word, meant):
    result = CliRunner().invoke(app, [word])

    assert result.exit_code == 2
    assert f'Did you mean "{meant}"' in result.output


@pytest.mark.parametrize(
    "arguments",
    [
        ["--kubeconfig", "/missing", "-n", "lab", "status"],
        ["-A", "--kubeconfig=/missing", "status", "-o=json"],
        ["-nlab", "power", "--kubeconfig", "/missing", "status"],
    ],
)
def test_cluster_flags_are_accepted_before_the_command(arguments):
    assert "/missing" in str(CliRunner().invoke(app, arguments).exception)


def test_plugin_name_replaces_commands_but_not_object_names(monkeypatch):
    monkeypatch.setattr(sys, "argv", ["/usr/local/bin/kubectl-homelab"])

    text = as_invoked("Run `homelab-autoscaler doctor`, then helm uninstall homelab-autoscaler -n lab")

    assert text == "Run `kubectl homelab doctor`, then helm uninstall homelab-autoscaler -n lab"


def test_missing_library_is_installed_from_the_clone_instead_of_a_package_index():
    script = "import sys; sys.modules['asyncssh'] = None; from homelab_autoscaler.cli.__main__ import main; main()"
    command = [sys.executable, "-c", script, "power", "hostkey", "127.0.0.1"]
    result = subprocess.run(command, capture_output=True, text=True, timeout=100, check=False)
    assert "asyncssh" in result.stderr
    assert result.stderr.endswith("pipx install --force '.[drivers]'\n")
    sources = Path(homelab_autoscaler.__file__).parent.rglob("*.py")
    assert [path for path in sources if "homelab-autoscaler[" in path.read_text(encoding="utf-8")] == []


def test_messages_and_pages_suggest_only_commands_that_exist():
    root = Path(homelab_autoscaler.cli.__file__).parents[2]
    files = [root / "README.md", *root.glob("docs/**/*.md"), *root.glob("homelab_autoscaler/**/*.py")]
    suggestion = re.compile(r"""(?:(?:`|^ *)homelab-autoscaler |\.(?:command|own)\(["'])([a-z][a-z-]+)""", re.MULTILINE)
    names = {name for file in files for name in suggestion.findall(file.read_text())}
    assert "on" in names
    assert names <= {*(path[-1] for path in all_commands()), "help"}
