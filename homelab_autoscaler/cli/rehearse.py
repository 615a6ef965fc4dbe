"""`homelab-autoscaler rehearse`: switch a machine both ways once, before the autoscaler does at night.

It works by claims alone, so that everything that protects a machine and its work holds. If this computer goes to sleep
in between, the manager puts the machine back as it was found, after an hour (`controllers.rehearsal`).
"""

from __future__ import annotations

import socket
from dataclasses import replace
from datetime import timedelta
from typing import TYPE_CHECKING, Annotated, Final, TypeVar

import typer

from homelab_api import names
from homelab_api.core import CoreNode, Job
from homelab_api.meta import KubeObject
from homelab_api.v2alpha1 import Call, ClaimCondition, ClaimPhase, Group, Node, NodeClaim, NodeReclaim, Reason
from homelab_autoscaler.claim.availability import SlotFacts
from homelab_autoscaler.claim.create import ClaimFactory, Request, SlotUnavailableError
from homelab_autoscaler.claim.job_identity import slot_name
from homelab_autoscaler.claim.of_slot import claims_of_slots
from homelab_autoscaler.claim.rehearsal import LONGEST, Rehearsal
from homelab_autoscaler.claim.standstill import standstill
from homelab_autoscaler.cli.app import single
from homelab_autoscaler.cli.claim import provision_time
from homelab_autoscaler.cli.connection import Context, Kubeconfig, Namespace, connected, find_slot
from homelab_autoscaler.cli.failure import CommandError
from homelab_autoscaler.cli.hours import closed
from homelab_autoscaler.cli.power_status import answers
from homelab_autoscaler.cli.settings_flags import read_settings
from homelab_autoscaler.doctor.fit_to_rehearse import objections, serving
from homelab_autoscaler.doctor.rehearsal import Step, advice, coming, going
from homelab_autoscaler.facts.snapshot import only_watched
from homelab_autoscaler.power.meter import Reading
from homelab_autoscaler.runtime import MergePatch, NotFoundError

if TYPE_CHECKING:
    from collections.abc import Callable

    from homelab_autoscaler.runtime import Client, Clock
    from homelab_autoscaler.settings import Settings

T = TypeVar("T")
K = TypeVar("K", bound=KubeObject)
_LOOK: Final = 1.0
_METER: Final = 60.0
"""Seconds for a device to say what the machine draws."""


def rehearse(
    slot: Annotated[str, typer.Argument(help="Name of the slot.")],
    *,
    at_the_machine: Annotated[
        bool,
        typer.Option(
            "--at-the-machine", help="You stand beside it: needed for a machine that was never switched on from here."
        ),
    ] = False,
    kubeconfig: Kubeconfig = None,
    context: Context = None,
    namespace: Namespace = None,
) -> None:
    """Switch the machine of SLOT on and off again, or off and on again; say how long it took and what to set.

    It ends as it was found. Its pool lacks it meanwhile; of a pool one machine is rehearsed at a time.
    Exit codes: 0 it came and went, 1 it did not, or it may not be rehearsed now.
    """
    with connected(kubeconfig, context, namespace) as (client, where, clock):
        Trial(client, clock, read_settings({}), find_slot(client, slot, where)).play(at_the_machine=at_the_machine)


class Trial:
    """One machine, there and back. No wait of it outlasts the rehearsal's hour."""

    def __init__(self, client: Client, clock: Clock, settings: Settings, slot: Node) -> None:
        self._client = client
        self._clock = clock
        self._settings = settings
        self._claims = ClaimFactory(client, clock, settings)
        self._slot = slot
        self._until = clock.now() + LONGEST
        self._told: set[str] = set()
        self._watts: dict[str, float] = {}

    def play(self, *, at_the_machine: bool) -> None:
        """Rehearse, and tell of it.

        Raises:
            CommandError: it may not be rehearsed now, did not come, or did not go.
        """
        facts = self._facts()
        self._refuse(facts, at_the_machine=at_the_machine)
        found = serving(facts)
        mark = Rehearsal(self._until, found.spec.call if found else None, socket.gethostname())
        self._mark(mark)
        try:
            claim = found or self._claim()
            try:
                came = [] if found else self._until_ready(claim)
            finally:
                self._claims.withdraw(claim, Reason.DELETED_BY_HAND)
                typer.echo(f"machine {self._slot.name} is asked to go")
            self._until_off(claim)
        finally:
            self._mark(replace(mark, until=self._clock.now()))
        if found:
            claim = self._wait("the manager claims it again", self._wanting)
            came = self._until_ready(claim)
        allowed = claim.spec.max_node_provision_time or timedelta(seconds=self._settings.boot_budget)
        for line in advice(came, allowed, self._watts):
            typer.echo(line)

    def _refuse(self, facts: SlotFacts, *, at_the_machine: bool) -> None:
        slot, now = self._slot, self._clock.now()
        group = self._find(Group, slot.group, slot.namespace)
        stopped = closed(self._client, slot, now) or standstill(group, now, watching=only_watched(group))
        why = stopped.text if stopped else next(objections(self._client, facts, now, self._settings), "")
        if why:
            raise CommandError(f"slot {slot.name} cannot be rehearsed now: {why}")
        if not at_the_machine and not _came_when_asked(facts):
            raise CommandError(
                f"nothing shows that machine {slot.name} comes when it is asked to: go to it, and say --at-the-machine"
            )

    def _mark(self, mark: Rehearsal) -> None:
        patch = MergePatch({"metadata": {"annotations": {names.ANNOTATION_REHEARSAL: mark.text()}}})
        self._slot = self._client.patch(Node, self._slot.name, self._slot.namespace, patch)

    def _claim(self) -> NodeClaim:
        request = Request(
            Call.MANUAL,
            expires_at=self._until,
            max_node_provision_time=provision_time(self._client, self._slot.group, self._slot.namespace),
        )
        try:
            return self._claims.create(self._slot, request, read_at=self._clock.monotonic())
        except SlotUnavailableError as error:
            raise CommandError(str(error)) from error

    def _until_ready(self, claim: NodeClaim) -> list[Step]:
        typer.echo(f"machine {self._slot.name} is asked to start, by claim {claim.name}")

        def ready() -> list[Step]:
            facts = self._facts()
            present = _among(facts, claim)
            if present is None or present.marked:
                raise CommandError("somebody ended the rehearsal's claim")
            steps = self._tell(coming(present, facts.jobs, facts.node))
            if not present.live:
                raise CommandError(f"it did not come: {present.status.reason}: {present.status.message}")
            return steps if present.phase is ClaimPhase.READY else []

        steps = self._wait("it takes work", ready)
        self._measure("idle")
        return steps

    def _until_off(self, claim: NodeClaim) -> None:
        """The claim is gone, or over, when the machine is proven off."""
        withdrawn = self._clock.now()

        def off() -> bool:
            facts = self._facts()
            present = _among(facts, claim)
            for doubt in (*facts.slot.status.conditions, *(present.status.conditions if present else ())):
                if doubt.type == ClaimCondition.POWER_UNKNOWN and doubt.status == "True":
                    raise CommandError(f"it may still be on: {doubt.message}")
            over = present is None or not present.committed
            self._tell(going(claim, facts.jobs, withdrawn, self._clock.now() if over else None))
            return over

        self._wait("it is off", off)
        self._measure("standby")

    def _measure(self, state: str) -> None:
        if self._slot.spec.power is not None:
            said = answers(self._client, self._clock, [self._slot], _METER)[self._slot.name]
            if (watts := Reading.of(said).watts) is not None:
                self._watts[state] = watts

    def _wait(self, what: str, look: Callable[[], T | None]) -> T:
        while not (found := look()):
            name = self._slot.name
            if self._find(NodeReclaim, name, self._slot.namespace):
                raise CommandError(f"the owner of machine {name} has taken it back")
            if self._clock.now() >= self._until:
                raise CommandError(f"not within an hour: {what}; `homelab-autoscaler explain {name}` says why")
            self._clock.sleep(_LOOK)
        return found

    def _tell(self, steps: list[Step]) -> list[Step]:
        for step in steps:
            if step.title not in self._told:
                self._told.add(step.title)
                typer.echo(f"{step.seconds:6.0f} s  {step.title}")
        return steps

    def _wanting(self) -> NodeClaim | None:
        return next((claim for claim in self._facts().claims if claim.wants_machine), None)

    def _facts(self) -> SlotFacts:
        name, namespace = self._slot.name, self._slot.namespace
        # Claims first: what is read after them is no older than what they say.
        claims = list(claims_of_slots(self._client, namespace, {name}))
        return SlotFacts(
            self._client.get(Node, name, namespace),
            claims,
            [job for job in self._client.list(Job, namespace).items if slot_name(job) == name],
            self._find(CoreNode, self._slot.spec.kubernetes_node_name, None),
            held=self._find(NodeReclaim, name, namespace) is not None,
        )

    def _find(self, kind: type[K], name: str, namespace: str | None) -> K | None:
        try:
            return self._client.get(kind, name, namespace) if name else None
        except NotFoundError:
            return None


def _among(facts: SlotFacts, claim: NodeClaim) -> NodeClaim | None:
    return next((present for present in facts.claims if present.uid == claim.uid), None)


def _came_when_asked(facts: SlotFacts) -> bool:
    """Whether its present or last claim got the machine by a boot: one that was adopted was on before."""
    last = facts.slot.status.last_claim
    now = any(claim.status.power_requested_at and claim.status.ready_at for claim in facts.claims)
    return now or (last is not None and last.reached_ready and last.call is not Call.ADOPT)


app = single(rehearse)
