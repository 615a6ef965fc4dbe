"""The `version` command."""

import platform

import typer
import tzdata

from homelab_autoscaler import package_version
from homelab_autoscaler.cli.app import describe_version, single_command_app
from homelab_autoscaler.cli.output.formats import DataFormatOption, print_data


def version(*, output: DataFormatOption = None) -> None:
    """Print the versions of this program, of Python, and of the time zone database that schedules use.

    Examples:
        homelab-autoscaler version
    """
    if output:
        python = platform.python_version()
        print_data({"version": package_version(), "python": python, "timeZones": tzdata.IANA_VERSION}, output)
    else:
        typer.echo(describe_version())


app = single_command_app(version)
