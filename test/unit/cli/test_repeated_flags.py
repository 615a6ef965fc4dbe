"""No command silently drops a repeated flag."""

import pytest
import typer
from typer.testing import CliRunner

from homelab_autoscaler.cli.app import COMMANDS, app
from homelab_autoscaler.cli.commands.agent import build_parser
from homelab_autoscaler.cli.help import LeafCommand

ROOT = typer.main.get_command(app)


def leaves(command):
    if hasattr(command, "commands"):
        return [leaf for child in command.commands.values() for leaf in leaves(child)]
    return [command]


def parse(name, *arguments):
    return ROOT.get_command(None, name).make_context(name, list(arguments)).params


def test_every_command_checks_for_repeated_flags():
    commands = [leaf for name in COMMANDS for leaf in leaves(ROOT.get_command(None, name))]
    assert [command.name for command in commands if not isinstance(command, LeafCommand)] == []


@pytest.mark.parametrize(
    ("command", "message"),
    [
        ("on m --for 1h --for=2h", '--for takes one value, but got "1h" and "2h"'),
        ("-n a status --namespace b", '--namespace takes one value, but got "a" and "b"'),
        ("power status -o json -oyaml", '--output takes one value, but got "json" and "yaml"'),
        ("init --apply --no-apply", '--apply takes one value, but got "--apply" and "--no-apply"'),
        ("run m --timeout 1m --timeout 2m -- true", "--timeout takes one value"),
    ],
)
def test_second_value_is_a_usage_error(command, message):
    result = CliRunner().invoke(app, command)
    assert result.exit_code == 2
    assert message in result.stderr


def test_same_value_and_flags_of_a_wrapped_command_may_repeat():
    assert parse("on", "m", "-n", "a", "--namespace=a", "--wait", "--wait")["namespace"] == "a"
    assert parse("run", "m", "--", "ls", "-n", "a", "-n", "b")["command"] == ["ls", "-n", "a", "-n", "b"]


@pytest.mark.parametrize("name", ["manager", "home-assistant", "watcher"])
def test_server_warns_and_uses_the_last_value_so_that_helm_values_can_override_a_flag(name, capsys):
    required = {"home-assistant": ["--broker=mqtt://broker"], "watcher": ["--node-name=node"]}.get(name, [])
    assert parse(name, *required, "--log-level=info", "--log-level=debug")["log_level"] == "debug"
    assert "--log-level is given more than once" in capsys.readouterr().err


def test_agent_warns_and_uses_the_last_value(capsys):
    options = build_parser().parse_args(["--node-name=a", "--match=x", "--node-name=b", "--match=y"])
    assert (options.node_name, options.match) == ("b", ["x", "y"])
    assert capsys.readouterr().err == "Warning: --node-name is given more than once, so its last value is used.\n"
