"""Prints help in the style of kubectl: description, examples, usage, and flags in groups.

A command's docstring is its help text. It must end with examples, which are printed without wrapping:

Examples:
        # Power on a machine for two hours
        homelab-autoscaler on mini-1 --for 2h

A flag is listed under the heading given by its `rich_help_panel`.
"""

import copy
import inspect
import re
import textwrap
from typing import Any, Final, override

from typer.core import TyperCommand, TyperGroup

from homelab_autoscaler.cli.errors import warn_about_repeated_flag
from homelab_autoscaler.cli.program import as_invoked

CLUSTER_FLAGS_HEADING: Final = "Cluster flags"
ADVANCED_HEADING: Final = "Advanced flags"
"""The help leaves out the flags under this heading. The reference pages list them."""
_GLOBAL_FLAG: Final = re.compile(
    r"(?P<switch>-A|--all-namespaces)|(?P<name>-n|--namespace|--context|--kubeconfig)(?P<value>=.*|(?<=-n).+)?"
)
"""The flags that kubectl also accepts before the command."""

_DOCS_URL: Final = re.compile(r"https://\S+\.html\S*")
_HIDDEN_LINK: Final = "\N{OBJECT REPLACEMENT CHARACTER}"
"""Stands in for a URL while the text is wrapped, which would split the URL."""


def split_examples(help_text: str | None) -> tuple[str, str]:
    """Return a command's description and its examples, both without indentation."""
    description, _, examples = inspect.cleandoc(help_text or "").partition("\nExamples:\n")
    return description.strip(), textwrap.dedent(examples).strip()


def argument_name(argument: Any) -> str:
    """Return how the help names an argument: `NAME`, `[NAME]` if optional, followed by `...` if repeatable."""
    name = str(argument.metavar or argument.name.upper()).strip("[].")
    return (name if argument.required else f"[{name}]") + ("..." if argument.nargs == -1 else "")


def _write_help(command: LeafCommand | CommandGroup, ctx: Any, formatter: Any) -> None:
    links: list[str] = []

    def hide_links(text: str) -> str:
        links.extend(_DOCS_URL.findall(text))
        return _DOCS_URL.sub(_HIDDEN_LINK, text)

    description, examples = split_examples(command.help)
    formatter.write_text(hide_links(as_invoked(description)))
    if examples:
        formatter.write(f"\nExamples:\n{as_invoked(textwrap.indent(examples, '  '))}\n")
    formatter.write(f"\nUsage:\n  {' '.join([ctx.command_path, *command.collect_usage_pieces(ctx)])}\n")
    sections: dict[str, list[tuple[str, str]]] = {}
    if isinstance(command, CommandGroup):
        for name, heading, summary in command.summaries():
            sections.setdefault(heading, []).append((name, summary))
    sections |= {"Arguments": [], "Flags": []}
    for parameter in command.get_params(ctx):
        record = parameter.get_help_record(ctx)
        if record is not None:
            is_argument = parameter.param_type_name == "argument"
            heading = "Arguments" if is_argument else getattr(parameter, "rich_help_panel", None) or "Flags"
            name = argument_name(parameter) if is_argument else _without_python_types(record[0])
            text = re.sub(r"default: \((.*?)\)(?=[];])", r"default: \1", " ".join(record[1].split()))
            text = re.sub(r"([\d.]+)<=x<=", r"range: \1 to ", text)
            sections.setdefault(heading, []).append((name, as_invoked(text)))
    for heading, rows in sections.items():
        if rows and heading != ADVANCED_HEADING:
            with formatter.section(heading):
                formatter.write_dl([(name, hide_links(text)) for name, text in rows], col_max=32)
    formatter.buffer[:] = [re.sub(_HIDDEN_LINK, lambda _: links.pop(0), part) for part in formatter.buffer]
    if isinstance(command, CommandGroup):
        formatter.write(f'\nUse "{ctx.command_path} COMMAND --help" for more information about a command.\n')


def _without_python_types(flag: str) -> str:
    """Return a flag from Typer's help with `string` for `<str>`, `json|yaml` for `<json|yaml>`, and so on."""
    return re.sub(r" str$", " string", re.sub(r"<(?:list\[)?(.+?)(?: range)?\]?>", r"\1", flag))


def _find_conflicts(command: TyperCommand, ctx: Any, args: list[str]) -> dict[str, list[str]]:
    """Return the values of each flag that takes one value but is given different ones. Typer would keep the last."""
    parameters: list[Any] = [copy.copy(parameter) for parameter in command.get_params(ctx)]
    single = [entry for entry in parameters if entry.param_type_name == "option" and not entry.multiple]
    for option in single:
        option.multiple = True
    collector = TyperCommand(command.name, params=parameters, add_help_option=False)
    given, _, _ = collector.make_parser(ctx).parse_args(list(args))
    conflicts = {}
    for option in single:
        values = given.get(option.name, ())
        if len(set(values)) > 1:
            if option.secondary_opts:
                values = [(option.opts if value else option.secondary_opts)[0] for value in values]
            conflicts[max(option.opts, key=len)] = values
    return conflicts


class LeafCommand(TyperCommand):
    """A command without subcommands, with kubectl-style help. It never silently drops a repeated flag."""

    @override
    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Parse the arguments, and report each flag that is repeated with another value."""
        conflicts = {} if ctx.resilient_parsing else _find_conflicts(self, ctx, args)
        rest = super().parse_args(ctx, args)
        for flag, values in conflicts.items():
            self.report_conflict(ctx, flag, values)
        return rest

    def report_conflict(self, ctx: Any, flag: str, values: list[str]) -> None:
        """Fail with a usage error."""
        quoted = " and ".join(f'"{value}"' for value in dict.fromkeys(values))
        ctx.fail(f"{flag} takes one value, but got {quoted}. Give only one.")

    @override
    def collect_usage_pieces(self, ctx: Any) -> list[str]:
        """Return the words of the usage line after the command's name."""
        del ctx
        arguments = [argument_name(entry) for entry in self.params if entry.param_type_name == "argument"]
        return [*arguments, "[flags]"]

    @override
    def format_help(self, ctx: Any, formatter: Any) -> None:
        """Write the help."""
        _write_help(self, ctx, formatter)


class ServerCommand(LeafCommand):
    """A command that runs in a pod. The Helm value `extraArgs` overrides the chart's flags by repeating them."""

    @override
    def report_conflict(self, ctx: Any, flag: str, values: list[str]) -> None:
        """Warn that the last value applies."""
        del ctx, values
        warn_about_repeated_flag(flag)


class WrapperCommand(LeafCommand):
    """A command that passes the arguments after `--` to its parameter `command`."""

    @override
    def collect_usage_pieces(self, ctx: Any) -> list[str]:
        """Return the words of the usage line after the command's name."""
        return [*super().collect_usage_pieces(ctx), "-- COMMAND [ARG]..."]

    @override
    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Parse the arguments before `--`."""
        if "--" not in args:
            return super().parse_args(ctx, args)
        end = args.index("--")
        rest = super().parse_args(ctx, args[:end])
        ctx.params["command"] = args[end + 1 :]
        return rest


class CommandGroup(TyperGroup):
    """A command group with kubectl-style help. It accepts the cluster flags before the command's name."""

    @override
    def collect_usage_pieces(self, ctx: Any) -> list[str]:
        """Return the words of the usage line after the group's name."""
        del ctx
        return ["COMMAND", "[flags]"]

    def summaries(self) -> list[tuple[str, str, str]]:
        """Return the name, the heading and the one-line summary of each command."""
        return [
            (name, "Commands", command.get_short_help_str(limit=200))
            for name, command in self.commands.items()
            if not command.hidden
        ]

    @override
    def format_help(self, ctx: Any, formatter: Any) -> None:
        """Write the help."""
        _write_help(self, ctx, formatter)

    @override
    def parse_args(self, ctx: Any, args: list[str]) -> list[str]:
        """Parse the arguments, after moving leading cluster flags behind the command's name."""
        end = 0
        while end < len(args) and (flag := _GLOBAL_FLAG.fullmatch(args[end])):
            end += 1 if flag["switch"] or flag["value"] else 2
        flags, rest = args[:end], args[end:]
        if rest and not rest[0].startswith("-"):
            rest = [rest[0], *flags, *rest[1:]]
        return super().parse_args(ctx, rest)
