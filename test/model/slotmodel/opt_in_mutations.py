"""Mutations of UPS shedding, wake on demand and maintenance wake. mutations.py explains how they are used."""

from __future__ import annotations

from homelab_autoscaler.controllers.claim import active
from homelab_autoscaler.controllers.demand.intent import DemandIntent
from homelab_autoscaler.controllers.slot import maintenance, next_claim
from homelab_autoscaler.demand import idle as idle_plan
from homelab_autoscaler.lifecycle import intent
from homelab_autoscaler.lifecycle.guards import shutdown as shutdown_guards
from homelab_autoscaler.lifecycle.guards import startup as startup_guards
from homelab_autoscaler.lifecycle.guards.table import WhenShed
from homelab_autoscaler.maintenance import plan
from slotmodel.mutations import Mutation, change_guard, override

# The names of initial states. They are lookup keys for `scenarios.start` and must match scenarios.py exactly.
OFF_WITH_UPS = "a new manual claim with a UPS"
LOW_BATTERY = "a manual claim with a pod on a low battery"
SCHEDULED_LOW_BATTERY = "a machine on schedule on a low battery"
OWNER_WITH_UPS = "an owner's machine in use with a UPS"
WOKEN = "a woken machine with a pod"
IDLE = "a woken machine that is idle"
OVERDUE = "an overdue machine with a UPS"


def ignore_cordon_at_expiry(patch):
    for module in (active, intent):
        patch.setattr(module, "cordon_extension_end", lambda *_: None)


OPT_IN_MUTATIONS = {
    "no machine is started on battery": Mutation(
        change_guard(startup_guards.power_cut, operations=()),
        OFF_WITH_UPS,
        intents=1,
        faults=0,
        expected_violation="during a power cut",
    ),
    "no machine is powered off once mains power is back": Mutation(
        change_guard(shutdown_guards.recovering, operations=()),
        SCHEDULED_LOW_BATTERY,
        intents=1,
        faults=0,
        expected_violation="mains power is back",
    ),
    "a low battery sheds the claim": Mutation(
        override(active, "claim_to_shed", lambda *_: None),
        LOW_BATTERY,
        intents=0,
        faults=0,
        expected_violation="although the pool is shed",
    ),
    "a machine that its owner powered on is not shed": Mutation(
        change_guard(shutdown_guards.powered_on_by_owner, when_shed=WhenShed.APPLIES),
        OWNER_WITH_UPS,
        intents=1,
        faults=0,
        expected_violation="the owner has the machine",
    ),
    "a manual claim is recorded before it is shed": Mutation(
        override(next_claim, "desired_record", lambda *_: None),
        LOW_BATTERY,
        intents=1,
        faults=0,
        expected_violation="never restored",
    ),
    "a machine with a pod is not idle": Mutation(
        override(idle_plan.Candidate, "is_due", lambda *_: True),
        WOKEN,
        intents=0,
        faults=0,
        expected_violation="although a pod needs",
    ),
    "a pod that arrives after an idle release gets a successor claim": Mutation(
        override(DemandIntent, "_find_requester", lambda *_, **__: ""),
        IDLE,
        intents=1,
        faults=0,
        expected_violation="an idle release evicts",
    ),
    "a maintenance claim gets an expiry": Mutation(
        override(maintenance, "expiry_to_set", lambda _: None),
        OVERDUE,
        intents=0,
        faults=0,
        expected_violation="never ends",
    ),
    "a cordon extends a maintenance wake": Mutation(
        ignore_cordon_at_expiry,
        OVERDUE,
        intents=1,
        faults=0,
        expected_violation="during an upgrade",
    ),
    "a power cut or a reclaim blocks a maintenance wake": Mutation(
        override(plan, "_slot_blocker", lambda *_: ""),
        OVERDUE,
        intents=1,
        faults=0,
        expected_violation="a maintenance wake begins",
    ),
}
