"""The `completion` command, and the entry points that shells and kubectl call to complete a command line."""

import os
import shlex
import sys
from enum import StrEnum
from typing import Annotated, Final

import typer
import typer.completion

from homelab_autoscaler.cli.app import app as root_app
from homelab_autoscaler.cli.app import single_command_app
from homelab_autoscaler.cli.program import COMPLETE_VARIABLE, PROGRAM

_NO_FILE_COMPLETION: Final = ":4"
"""Ends a reply to kubectl. See https://github.com/kubernetes/sample-cli-plugin#shell-completion."""


class Shell(StrEnum):
    """The shells that have a completion script."""

    BASH = "bash"
    ZSH = "zsh"
    FISH = "fish"


def completion(shell: Annotated[Shell, typer.Argument(metavar="SHELL", help="bash, zsh or fish.")]) -> None:
    """Print a script that completes commands, flags, machine names and pool names in your shell.

    `kubectl homelab` needs no script. It uses the shell completion of kubectl 1.26 or later.

    Examples:
        # bash: add this line to ~/.bashrc
        source <(homelab-autoscaler completion bash)

        # zsh: add this line to ~/.zshrc, after compinit
        source <(homelab-autoscaler completion zsh)

        # fish
        homelab-autoscaler completion fish > ~/.config/fish/completions/homelab-autoscaler.fish
    """
    complete(f"source_{shell}")


def complete(instruction: str) -> int:
    """Run one of Typer's completion instructions, such as `complete_bash`, and return the exit code."""
    typer.completion.get_completion_inspect_parameters()  # Registers the shells.
    return typer.completion.shell_complete(
        typer.main.get_command(root_app), {}, PROGRAM, COMPLETE_VARIABLE, instruction
    )


def complete_for_kubectl() -> int:
    """Print the completions of the last argument. This is the entry point of `kubectl_complete-homelab`."""
    words = [PROGRAM, *sys.argv[1:]]
    os.environ.update(COMP_WORDS=shlex.join(words), COMP_CWORD=str(len(words) - 1))
    exit_code = complete("complete_bash")
    typer.echo(_NO_FILE_COMPLETION)
    return exit_code


app = single_command_app(completion)
