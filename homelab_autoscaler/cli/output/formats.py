"""The `--output` flag, and printing tables, JSON and YAML."""

import json
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, Final

import typer

if TYPE_CHECKING:
    from rich.console import RenderableType

_UNLIMITED_WIDTH: Final = 10_000


class DataFormat(StrEnum):
    """The values of `--output` for a command that has no wide table."""

    JSON = "json"
    YAML = "yaml"


class OutputFormat(StrEnum):
    """The values of `--output` for a command whose table can have more columns."""

    JSON = "json"
    YAML = "yaml"
    WIDE = "wide"


DataFormatOption = Annotated[DataFormat | None, typer.Option("--output", "-o", help="Output format.")]
OutputFormatOption = Annotated[
    OutputFormat | None, typer.Option("--output", "-o", help="Output format. `wide` adds columns to the table.")
]


def print_data(data: object, output: DataFormat | OutputFormat) -> None:
    """Print JSON-compatible data as YAML if `output` is `yaml`, else as JSON."""
    text = json.dumps(data, indent=2)
    if output == DataFormat.YAML:
        import yaml  # noqa: PLC0415 - slow to import

        # Loading the JSON converts enums and tuples, which a safe dumper does not accept, to plain values.
        text = yaml.dump(json.loads(text), Dumper=yaml.CSafeDumper, sort_keys=False, allow_unicode=True).removesuffix(
            "\n"
        )
    typer.echo(text)


def print_table(table: RenderableType) -> None:
    """Print a table. Without a terminal, no row is wrapped, so that the output works with grep and awk."""
    from rich.console import Console  # noqa: PLC0415 - slow to import

    console = Console(highlight=False)
    if console.is_terminal:
        console.print(table)
        return
    console.width = _UNLIMITED_WIDTH
    with console.capture() as capture:
        console.print(table)
    typer.echo("\n".join(line.rstrip() for line in capture.get().splitlines()))
