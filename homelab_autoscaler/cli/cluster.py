"""Finds pools and machines in a cluster, so that the user does not have to name their namespace."""

import shlex
from contextlib import suppress
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.meta import KubeObject
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.cli.program import program_name
from homelab_autoscaler.install.lookup import find_operator_namespace, operator_flag_values
from homelab_autoscaler.install.roles import POOLS_NAMESPACE
from homelab_autoscaler.runtime import ForbiddenError, KindNotServedError, NotFoundError
from homelab_autoscaler.util.sorting import natural_key
from homelab_autoscaler.util.typed_text import did_you_mean, fold, is_object_name

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_autoscaler.runtime import Client, Clock

_NOUNS: Final[dict[type[KubeObject], str]] = {Node: "machine", Group: "pool"}
_SCHEDULED_MACHINE_ALIASES: Final = frozenset({"sm", "scheduledmachine", "scheduledmachines"})
_MAX_LISTED_NAMES: Final = 10


@dataclass(frozen=True, slots=True)
class Cluster:
    """A connection to a cluster, and the namespaces that the user selected.

    Attributes:
        clock: Follows the API server's time once the first response has arrived. The operator compares the timestamps
            that a command writes with that time, and the user's own clock may be wrong by hours.
        namespace: The value of `--namespace`, or None to search.
        all_namespaces: Whether `--all-namespaces` is set.
        context_namespace: The namespace of the kubeconfig context, which a search prefers.
        flags: The flags that select this cluster, for suggested commands.
    """

    client: Client
    clock: Clock
    namespace: str | None = None
    all_namespaces: bool = False
    context_namespace: str | None = None
    flags: tuple[str, ...] = ()

    def search[T: KubeObject](self, kind: type[T], name: str | None = None) -> list[T]:
        """List the objects of a kind, or only those with a name, in `--namespace` or else in all namespaces.

        For a user who may not list all namespaces, this tries the context's namespace and the usual ones.

        Raises:
            ApiError: A request failed, or the user may list none of these namespaces.
        """
        selector = f"metadata.name={name}" if name else None
        try:
            return self.client.list(kind, self.namespace, field_selector=selector).items
        except ForbiddenError:
            if self.namespace or self.all_namespaces:
                raise
            permitted = []
            for namespace in dict.fromkeys([self.context_namespace or "default", POOLS_NAMESPACE]):
                with suppress(ForbiddenError):
                    permitted.append(self.client.list(kind, namespace, field_selector=selector).items)
            if not permitted:
                raise
            return [obj for objects in permitted for obj in objects]

    def namespaces(self) -> list[str]:
        """Return the namespaces to work in. There is at least one.

        This is the first that applies: `--namespace`, the context's namespace if it has pools (unless
        `--all-namespaces` is set), all namespaces with pools, the namespace that the installed operator watches, the
        context's namespace, and the default of the Helm chart.
        """
        if self.namespace:
            return [self.namespace]
        found: set[str] = set()
        for kind in (Group, Node, ScheduledMachine):
            # The command reports a missing CRD or permission itself, if it needs that kind.
            with suppress(KindNotServedError, ForbiddenError):
                found |= {obj.namespace for obj in self.search(kind)}
        if self.context_namespace in found and not self.all_namespaces:
            return [self.context_namespace]
        return sorted(found) or [self._operator_pools_namespace() or self.context_namespace or POOLS_NAMESPACE]

    def pools_by_namespace(self, pools: Sequence[str]) -> dict[str, set[str]]:
        """Return the real names of these pools by namespace. Without any, return `namespaces` with empty sets.

        Raises:
            CommandError: A pool does not exist, or exists in several namespaces.
        """
        found: dict[str, set[str]] = {}
        for group in (self.find(Group, pool) for pool in pools):
            found.setdefault(group.namespace, set()).add(group.name)
        return found or {namespace: set() for namespace in self.namespaces()}

    def single_namespace(self) -> str:
        """Return the pools' namespace.

        Raises:
            UsageError: Several namespaces have pools, and the user has not selected one.
        """
        namespace, *others = self.namespaces()
        if others:
            raise UsageError(
                f"several namespaces have pools: {', '.join([namespace, *others])}. Select one with --namespace."
            )
        return namespace

    def _operator_pools_namespace(self) -> str | None:
        """Return the `--namespace` flag of the operator's Deployment, or None if it is not found."""
        with suppress(KindNotServedError, ForbiddenError):
            return next(operator_flag_values(self.client, find_operator_namespace(self.client), "--namespace"), None)
        return None

    def find[T: KubeObject](self, kind: type[T], name: str) -> T:
        """Return the object with this name, from whichever namespace has it. Case and surrounding spaces are ignored.

        Raises:
            CommandError: The object does not exist, or exists in several namespaces.
        """
        folded = fold(name)
        if is_object_name(folded):
            if self.namespace:
                with suppress(NotFoundError):
                    return self.client.get(kind, folded, self.namespace)
            elif matches := self.search(kind, folded):
                return self.select_one(folded, matches)
        raise self.not_found(_NOUNS.get(kind, kind.resource.kind), name, [obj.name for obj in self.search(kind)])

    def find_machine(self, name: str) -> Node | ScheduledMachine:
        """Resolve `NAME` to a slot, and `sm/NAME` to that ScheduledMachine's slot, or to itself if it has none.

        Raises:
            CommandError: The name is malformed, or the object does not exist.
        """
        kind, slash, machine_name = name.partition("/")
        if not slash:
            return self.find(Node, name)
        if fold(kind) not in _SCHEDULED_MACHINE_ALIASES:
            raise CommandError(f'"{name}" is invalid. Use the name of a machine, or sm/NAME for a ScheduledMachine.')
        machine = self.find(ScheduledMachine, machine_name)
        slot_ref = machine.spec.slot_ref
        if slot_ref is None:
            return machine
        return Cluster(self.client, self.clock, machine.namespace).find(Node, slot_ref.name)

    def select_one[T: KubeObject](self, name: str, matches: Sequence[T]) -> T:
        """Return the first match in the context's namespace, or else the first match.

        Raises:
            UsageError: The matches are in several namespaces, and none is in the context's.
        """
        candidates = [obj for obj in matches if obj.namespace == self.context_namespace] or matches
        namespaces = sorted({obj.namespace for obj in candidates})
        if len(namespaces) > 1:
            raise UsageError(
                f'"{name}" exists in several namespaces: {", ".join(namespaces)}. Select one with --namespace.'
            )
        return candidates[0]

    def not_found(self, noun: str, name: str, existing: Sequence[str]) -> CommandError:
        """Return the error for a name that does not exist. It suggests similar names, or lists the existing ones."""
        where = f" in namespace {self.namespace}" if self.namespace else ""
        known = sorted(set(existing), key=natural_key)
        if known:
            more = ", ..." if len(known) > _MAX_LISTED_NAMES else "."
            hint = did_you_mean(name, known) or f"Available: {', '.join(known[:_MAX_LISTED_NAMES])}{more}"
        elif self.namespace:
            hint = "Omit --namespace to search all namespaces."
        else:
            hint = f"No {noun}s were found."
        return CommandError(f'{noun} "{name}" not found{where}. {hint}')

    def command(self, *arguments: str) -> str:
        """Return a command line to suggest to the user, with the flags that select this cluster and namespace."""
        namespace_flag = [f"--namespace={self.namespace}"] if self.namespace else []
        return f"{program_name()} {shlex.join([*arguments, *namespace_flag, *self.flags])}"
