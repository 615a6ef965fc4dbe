"""A random pool of machines, and the things that its users can do to it."""

import contextlib
import itertools
from dataclasses import dataclass, field
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from harness.scenarios.lifecycle import READINESS_TAINT

from homelab_api import names
from homelab_api.core import CoreNode, Namespace
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.meta import format_time
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.actions import modes, reclaims
from homelab_autoscaler.actions.base import Actor
from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.actions.script_requests import ScriptRequest
from homelab_autoscaler.provider.errors import CallError
from homelab_autoscaler.provider.state.pool import NodeRef
from homelab_autoscaler.runtime import MergePatch
from homelab_autoscaler.slot.freeze import Freeze
from homelab_autoscaler.slot.requests import StoredRequests
from kube_sandbox.apimachinery import resources
from virtual.activity import ACTIVITY_CHECK
from virtual.cluster import NAMESPACE, run_sync
from virtual.operator import OperatorKilled

if TYPE_CHECKING:
    import random
    from collections.abc import Callable
    from datetime import datetime

    from harness.faults.injector import WriteRequest

    from virtual.runner import FaultyCluster

BOOT_SECONDS: Final = (3, 3, 10, 20, 60, 150, 300)
_COMMANDS: Final = {"killIfCommands": ["steam"]}
_MIN_OFF_SECONDS: Final = 10
"""A machine that wakes sooner may not have missed a heartbeat, so nothing in the cluster shows that it was asleep."""


@dataclass
class Machine:
    """A machine's configuration.

    Attributes:
        owner: The object that sets `killIfCommands`: "slot", "schedule" or "" for a machine without an owner.
        running: The machine is on before its slot is created.
        slot: Fields of the slot's spec.
        claimed_without_end: A user has claimed the machine without an end, and nothing can have ended that request.
        scripts: The commands that run with `run MACHINE -- COMMAND`.
        pulls_stalled: The pods of the machine's Jobs cannot start.
    """

    name: str
    owner: str
    running: bool
    slot: dict[str, Any]
    claimed_without_end: bool = False
    scripts: list[ScriptRequest] = field(default_factory=list)
    pulls_stalled: bool = False


class Homelab:
    """One pool. Each action returns a description for the timeline, or "" if it is not possible now.

    Attributes:
        log: The time and description of each action so far.
    """

    def __init__(self, cluster: FaultyCluster, rng: random.Random) -> None:
        self.cluster = cluster
        self.log: list[tuple[datetime, str]] = []
        self.machines: list[Machine] = []
        self._rng = rng
        self._numbers = itertools.count(1)
        self._pdb_exists = False

    def note(self, text: str) -> None:
        """Add a line to the timeline."""
        self.log.append((self.cluster.time.now(), text))

    def build(self) -> None:
        """Create the pool and its machines. A machine that is already running gets its slot from `create_slot`."""
        rng, cluster = self._rng, self.cluster
        sleeps, on_one_circuit = rng.random() < 0.25, rng.random() < 0.6
        group = {
            "adoptRunningMachines": rng.random() < 0.6,
            "nodeObjects": "Keep" if sleeps else rng.choice(("Auto", "Keep", "Delete")),
            "drain": {"timeout": "2m", "onTimeout": rng.choice(("Wait", "Force"))},
            **({"manualPowerOn": {"keepFor": "5m"}} if rng.random() < 0.4 else {}),
        }
        cluster.apply_group(**group)
        cluster.client.create(Namespace.from_json({"metadata": {"name": names.AGENT_NAMESPACE}}))
        self.note(f"pool: {group}")
        for name in "abc"[: rng.choice((1, 1, 1, 2, 2, 3))]:
            owner = rng.choice(("", "", "slot", "slot", "schedule"))
            slot = {
                **(_COMMANDS if owner == "slot" else {}),
                **({"circuit": {"name": "desk"}} if on_one_circuit else {}),
                **({"activityCheck": ACTIVITY_CHECK} if owner and rng.random() < 0.6 else {}),
            }
            machine = Machine(name, owner, rng.random() < 0.35, slot)
            behaviour = {
                "boot_seconds": rng.choice(BOOT_SECONDS),
                "suspends": sleeps,
                "announce_shutdown": rng.random() < 0.3,
                **({"startup_taints": (READINESS_TAINT,), "startup_taints_clear": 30} if rng.random() < 0.2 else {}),
            }
            cluster.add_machine(name, on=machine.running, slot=slot, create_slot=not machine.running, **behaviour)
            self.machines.append(machine)
            self.note(f"machine {name}: owner={owner or None}, running={machine.running}, {[*slot]}, {behaviour}")
        running = [machine.name for machine in self.machines if machine.running]
        cluster.until("the machines have joined", lambda: all(map(self.takes_pods, running)), step=10)

    def create_slot(self, machine: Machine) -> str:
        if self.cluster.slot(machine.name) is not None:
            return ""
        self.cluster.client.create_json(Node, self.cluster.slot_body(machine.name, **machine.slot), NAMESPACE)
        return "its slot is created"

    def claim(self, machine: Machine) -> str:
        return self._claim(machine, None)

    def claim_for_a_while(self, machine: Machine) -> str:
        return self._claim(machine, timedelta(seconds=self._rng.choice((20, 90, 240, 600))))

    def _claim(self, machine: Machine, duration: timedelta | None) -> str:
        until = duration and (self.cluster.time.now() + duration).replace(microsecond=0)
        if not self._run_command(machine, modes.set_on, until):
            return ""
        machine.claimed_without_end = not (duration or self._is_reclaimed(machine))
        return f"a user claims it {f'for {duration}' if duration else 'without an end'}"

    def unclaim(self, machine: Machine) -> str:
        before = self._stored_requests(machine)
        self._run_command(machine, modes.set_auto)
        machine.claimed_without_end = False
        return "" if self._stored_requests(machine) == before else "a user unclaims it"

    def delete_claim(self, machine: Machine) -> str:
        claim = self.active_claim(machine)
        if claim is None or claim.deleting:
            return ""
        self.cluster.client.delete(NodeClaim, claim.name, NAMESPACE)
        machine.claimed_without_end = False
        return "a user deletes its claim"

    def start_script(self, machine: Machine) -> str:
        """Start `run MACHINE -- COMMAND`. The script is never renewed, as if it were killed a moment later."""
        if (slot := self.cluster.slot(machine.name)) is None:
            return ""
        script = ScriptRequest(self._user, slot)
        with contextlib.suppress(ActionError):
            script.renew()
            machine.scripts.append(script)
            return "a script claims it"
        return ""

    def finish_script(self, machine: Machine) -> str:
        if not machine.scripts:
            return ""
        machine.scripts.pop(0).finish()
        return "a script exits"

    def keep_off(self, machine: Machine) -> str:
        seconds = self._rng.choice((None, 45, 200, 500))
        until = self.cluster.time.now().replace(microsecond=0) + timedelta(seconds=seconds) if seconds else None
        if not self._run_command(machine, modes.set_off, until):
            return ""
        machine.claimed_without_end = False
        return f"it is kept off {f'for {seconds} s' if seconds else 'without an end'}"

    def undo_keep_off(self, machine: Machine) -> str:
        before = self._stored_requests(machine)
        if before.off:
            self._run_command(machine, partial(modes.set_auto, end_initial_requests=False))
        return "" if self._stored_requests(machine) == before else "it is set from off to auto"

    @property
    def _user(self) -> Actor:
        return Actor(self.cluster.client, self.cluster.clock)

    def _run_command(self, machine: Machine, action: Callable[..., object], *arguments: object) -> bool:
        """Run an action of the CLI, and return whether it succeeded."""
        if (slot := self.cluster.slot(machine.name)) is None:
            return False
        try:
            action(self._user, slot, *arguments)
        except ActionError:
            return False
        return True

    def _stored_requests(self, machine: Machine) -> StoredRequests:
        return StoredRequests.read(self.cluster.slot(machine.name))

    def scale_up(self, _: Machine) -> str:
        granted = self.cluster.operator is not None and self.cluster.increase_size()
        return "Cluster Autoscaler requests one machine of the pool" if granted else ""

    def scale_down(self, machine: Machine) -> str:
        claim, node = self.active_claim(machine), self.cluster.node(machine.name)
        if claim is None or claim.deleting or claim.phase != "ready" or node is None or self._is_frozen():
            return ""
        if names.ANNOTATION_SCALE_DOWN_DISABLED in node.metadata.annotations or self.cluster.operator is None:
            return ""
        try:
            self.cluster.provider()[1].delete("pool", [NodeRef(name=node.name)])
        except CallError:
            return ""
        return "Cluster Autoscaler removes it"

    def create_schedule(self, machine: Machine) -> str:
        """Create two windows. The first may be open already, and the second may follow within a minute."""
        rng, cluster = self._rng, self.cluster
        if self.schedule(machine) is not None or cluster.slot(machine.name) is None:
            return ""
        steps = (rng.choice((-1, 1, 2)), rng.choice((2, 4, 8)), rng.choice((1, 2, 5)), rng.choice((3, 8, 300)))
        times = [f"{cluster.time.now() + timedelta(minutes=offset):%H:%M}" for offset in itertools.accumulate(steps)]
        spec = {
            "mode": rng.choices(("OnDemand", "Always", "OnDemandOutsideWindows"), (15, 60, 25))[0],
            "gracefulShutdownTimeout": rng.choice(("0s", "0s", "1m", "3m")),
            "nodeDrainTimeout": "1m",
            **(_COMMANDS if machine.owner == "schedule" else {}),
        }
        windows = [{"from": times[0], "to": times[1]}, {"from": times[2], "to": times[3]}]
        cluster.apply_schedule(machine.name, machine.name, schedule={"windows": windows}, **spec)
        return f"it gets the windows {times[0]}-{times[1]} and {times[2]}-{times[3]}, {spec}"

    def delete_schedule(self, machine: Machine) -> str:
        if (schedule := self.schedule(machine)) is None or schedule.deleting:
            return ""
        self.cluster.client.delete(ScheduledMachine, machine.name, NAMESPACE)
        return "its schedule is deleted"

    def toggle_schedule(self, machine: Machine) -> str:
        if (schedule := self.schedule(machine)) is None:
            return ""
        enabled = not schedule.spec.schedule.enabled
        self.cluster.apply_schedule(machine.name, schedule={"enabled": enabled})
        return f"its schedule is {'enabled' if enabled else 'disabled'}"

    def toggle_kill_switch(self, machine: Machine) -> str:
        if (schedule := self.schedule(machine)) is None:
            return ""
        self.cluster.apply_schedule(machine.name, killSwitch=not schedule.spec.kill_switch)
        return f"its kill switch is {'cleared' if schedule.spec.kill_switch else 'set'}"

    def freeze(self, _: Machine) -> str:
        now = self.cluster.time.now().replace(microsecond=0)
        until = now + timedelta(seconds=self._rng.choice((45, 200, 500, 1000)))
        self._annotate_group(Freeze(until, since=now).serialize())
        return f"the pool is frozen until {until:%H:%M:%S}"

    def unfreeze(self, _: Machine) -> str:
        if not self._is_frozen():
            return ""
        self._annotate_group(None)
        return "the pool is unfrozen"

    def stop_operator(self, _: Machine) -> str:
        if self.cluster.operator is None:
            return ""
        self.cluster.kill_operator()
        return "the operator is killed"

    def crash_operator_soon(self, _: Machine) -> str:
        remaining = count = self._rng.randint(1, 14)

        def on_write(_: WriteRequest) -> None:
            nonlocal remaining
            remaining -= 1
            if not remaining:
                self.cluster.injectors[-1].dead = True
                self.note("the operator crashes")
                raise OperatorKilled

        self.cluster.observe = on_write
        return f"the operator will crash after {count} more writes"

    def reclaim(self, machine: Machine) -> str:
        if self.cluster.slot(machine.name) is None or self.node_reclaim(machine) is not None:
            return ""
        body = {"metadata": {"name": machine.name, "namespace": NAMESPACE}, "spec": {"slotRef": {"name": machine.name}}}
        self.cluster.client.create_json(NodeReclaim, body, NAMESPACE)
        machine.claimed_without_end = False
        return "a user reclaims it"

    def start_game(self, machine: Machine) -> str:
        """Write a reclaim request, as the agent does on the nodes that have its label."""
        node = self.cluster.node(machine.name)
        if node is None or names.LABEL_RECLAIM_AGENT not in node.metadata.labels:
            return ""
        if self.cluster.power(machine.name) != "up":
            return ""
        request = {
            names.ANNOTATION_RECLAIM_REQUESTED: "true",
            names.ANNOTATION_RECLAIM_REASON: "process-match: steam",
            names.ANNOTATION_RECLAIM_REQUESTED_AT: format_time(self.cluster.time.now()),
        }
        self.cluster.annotate(node, request)
        machine.claimed_without_end = False
        return "its agent requests a reclaim"

    def return_machine(self, machine: Machine) -> str:
        if (reclaim := self.node_reclaim(machine)) is None or reclaim.deleting:
            return ""
        reclaims.return_machine(self._user, self.cluster.slot(machine.name))
        return "a user returns it"

    def leave(self, machine: Machine) -> str:
        """The owner powers off a machine that is left on or reclaimed, and returns it if that is not enough."""
        if (reclaim := self.node_reclaim(machine)) is None:
            return self.power_off(machine) if self.is_left_on(machine) else ""
        ends_when_off = reclaim.spec.source == "PowerButton" and "autoscaler return" not in reclaim.spec.reason
        return self.power_off(machine) if ends_when_off else self.return_machine(machine)

    def power_on(self, machine: Machine) -> str:
        history = self.cluster.simulated_machine(machine.name).history
        just_stopped = history and self.cluster.time.now() < history[-1][0] + timedelta(seconds=_MIN_OFF_SECONDS)
        return "" if just_stopped else self._press_button(machine, "off", "a person powers it on")

    def power_off(self, machine: Machine) -> str:
        return self._press_button(machine, "up", "a person powers it off")

    def _press_button(self, machine: Machine, required_power: str, description: str) -> str:
        if self.cluster.power(machine.name) != required_power:
            return ""
        self.cluster.call_in_loop(self.cluster.simulated_machine(machine.name).press_button)
        return description

    def cordon(self, machine: Machine) -> str:
        node = self.cluster.node(machine.name)
        if node is None or node.spec.unschedulable:
            return ""
        self.cluster.client.patch(CoreNode, node.name, None, MergePatch({"spec": {"unschedulable": True}}))
        return "an administrator cordons its node"

    def uncordon(self, machine: Machine) -> str:
        node = self.cluster.node(machine.name)
        if node is None or not node.spec.unschedulable or names.ANNOTATION_CORDONED_BY in node.metadata.annotations:
            return ""
        self.cluster.client.patch(CoreNode, node.name, None, MergePatch({"spec": {"unschedulable": None}}))
        return "the administrator uncordons its node"

    def run_pod(self, machine: Machine) -> str:
        if not self.takes_pods(machine.name):
            return ""
        name, is_protected = f"pod-{next(self._numbers)}", self._rng.random() < 0.4
        self.cluster.create_pod(name, f"node-{machine.name}", {"app": "database" if is_protected else "web"})
        if is_protected and not self._pdb_exists:
            self._pdb_exists = True
            self.cluster.create_pdb("database", {"app": "database"})
        return f"{name} is scheduled on it{', with a PodDisruptionBudget' if is_protected else ''}"

    def delete_pdb(self, _: Machine) -> str:
        if not self._pdb_exists:
            return ""
        self._pdb_exists = False
        target = resources.path(resources.POD_DISRUPTION_BUDGETS, NAMESPACE, "database")
        run_sync(self.cluster.plane.server.local().delete(target))
        return "the PodDisruptionBudget is deleted"

    def stall_image_pulls(self, machine: Machine) -> str:
        return self._set_image_pulls(machine, stalled=True)

    def finish_image_pulls(self, machine: Machine) -> str:
        return self._set_image_pulls(machine, stalled=False)

    def _set_image_pulls(self, machine: Machine, *, stalled: bool) -> str:
        if machine.pulls_stalled == stalled:
            return ""
        machine.pulls_stalled = stalled
        for command in ("on", "off"):
            self.cluster.set_power_script(command, machine.name, image_missing=stalled)
        return f"the pods of its Jobs {'wait for their image' if stalled else 'get their image'}"

    def run_pod_despite_drain(self, machine: Machine) -> str:
        """Create a pod with `nodeName`, which bypasses the cordon, while a shutdown Job waits for its image."""
        has_job = any(
            job.name.startswith(f"{machine.name}-shutdown") and not job.finished for job in self.cluster.jobs()
        )
        if not has_job or not machine.pulls_stalled or self.cluster.power(machine.name) != "up":
            return ""
        name = f"pod-{next(self._numbers)}"
        self.cluster.create_pod(name, f"node-{machine.name}")
        return f"{name} is bound to it"

    def active_claim(self, machine: Machine) -> NodeClaim | None:
        claims = [claim for claim in self.cluster.claims() if claim.slot_name == machine.name and claim.active]
        return min(claims, key=lambda claim: claim.deleting, default=None)

    def schedule(self, machine: Machine) -> ScheduledMachine | None:
        return self.cluster.scheduled_machine(machine.name)

    def node_reclaim(self, machine: Machine) -> NodeReclaim | None:
        return self.cluster.get(NodeReclaim, machine.name)

    def is_left_on(self, machine: Machine) -> bool:
        """Return whether the machine is drained, and its status shows that it stays on for lack of a check."""
        if not machine.owner or "activityCheck" in machine.slot or self.takes_pods(machine.name):
            return False
        slot = self.cluster.slot(machine.name)
        return slot is not None and any(delay.reason == "LeftOn" for delay in slot.status.power_off_delays)

    def takes_pods(self, machine: str) -> bool:
        node = self.cluster.node(machine)
        if node is None or node.spec.unschedulable or any(t.effect != "PreferNoSchedule" for t in node.spec.taints):
            return False
        return self.cluster.power(machine) == "up" and self.cluster.condition(node, "Ready") is not None

    def _is_reclaimed(self, machine: Machine) -> bool:
        node = self.cluster.node(machine.name)
        is_requested = node is not None and names.ANNOTATION_RECLAIM_REQUESTED in node.metadata.annotations
        return is_requested or self.node_reclaim(machine) is not None

    def _annotate_group(self, freeze: str | None) -> None:
        self.cluster.annotate(self.cluster.get(Group, "pool"), {Freeze.annotation: freeze})

    def _is_frozen(self) -> bool:
        freeze = Freeze.read(self.cluster.get(Group, "pool"))
        return freeze is not None and freeze.is_active(self.cluster.time.now())


FEATURES: Final[dict[str, tuple[Callable[[Homelab, Machine], str], ...]]] = {
    "manual claims": (Homelab.claim, *(Homelab.claim_for_a_while,) * 2, Homelab.unclaim, Homelab.delete_claim),
    "scripts": (Homelab.start_script, Homelab.finish_script),
    "autoscaler": (Homelab.scale_up, Homelab.scale_down, Homelab.scale_down),
    "schedules": (Homelab.create_schedule,) * 4 + (Homelab.delete_schedule, Homelab.toggle_schedule),
    "kill switch": (Homelab.create_schedule, Homelab.toggle_kill_switch),
    "freeze": (Homelab.freeze, Homelab.unfreeze),
    "restarts": (Homelab.stop_operator, Homelab.crash_operator_soon),
    "reclaim": (Homelab.reclaim, Homelab.start_game, Homelab.return_machine, Homelab.return_machine),
    "power button": (Homelab.power_on,) * 4 + (Homelab.power_off,),
    "cordons": (Homelab.cordon, Homelab.uncordon),
    "pods": (Homelab.run_pod, Homelab.run_pod, Homelab.delete_pdb),
    "slow Jobs": (Homelab.stall_image_pulls, Homelab.finish_image_pulls, *(Homelab.run_pod_despite_drain,) * 4),
}
"""The actions of each feature. An action that is listed more often is chosen more often."""
