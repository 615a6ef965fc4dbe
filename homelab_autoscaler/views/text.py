"""Builds the sentences and suggested commands that all explanations use."""

import shlex
from dataclasses import dataclass
from typing import TYPE_CHECKING

from homelab_autoscaler.views.models import Action, Line

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.meta import Condition, KubeObject


@dataclass(frozen=True, slots=True)
class CommandBuilder:
    """Builds the commands that an explanation suggests.

    Attributes:
        program: How the user runs this program.
        flags: The flags that select the cluster. kubectl accepts them too.
        namespace: The `--namespace` to give to this program, or None to let it search.
    """

    program: str = "homelab-autoscaler"
    flags: tuple[str, ...] = ()
    namespace: str | None = None

    def own(self, *arguments: str) -> str:
        """Return a command of this program."""
        namespace_flag = ("-n", self.namespace) if self.namespace else ()
        return f"{self.program} {shlex.join([*arguments, *namespace_flag, *self.flags])}"

    def suggest(self, description: str, subcommand: str, *arguments: str) -> Action:
        """Return the suggestion to run a command of this program."""
        return Action(description, self.own(subcommand, *arguments), subcommand)

    def kubectl(self, *arguments: str) -> str:
        """Return a kubectl command."""
        return shlex.join(["kubectl", *arguments, *self.flags])

    def kubectl_on(self, verb: str, obj: KubeObject, *arguments: str) -> str:
        """Return a kubectl command for a namespaced object."""
        return self.kubectl(verb, obj.resource.group_resource, obj.name, "-n", obj.namespace, *arguments)


def sentence(text: str, *names: str | None) -> str:
    """Return a message as a sentence. A field at its start, such as `spec.power`, keeps its case, as do `names`."""
    first_word, space, rest = text.removesuffix(".").partition(" ")
    if first_word.isalpha() and first_word.islower() and first_word not in names:
        first_word = first_word.capitalize()
    return text and f"{first_word}{space}{rest}."


def condition_lines(conditions: Iterable[Condition]) -> tuple[Line, ...]:
    """Return one line per message, because a slot and its claim often report the same condition."""
    reasons = {sentence(entry.message or entry.type): entry.reason for entry in conditions}
    return tuple(Line(reason, message) for message, reason in reasons.items())
