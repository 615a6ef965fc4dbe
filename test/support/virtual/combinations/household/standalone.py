"""Adds standalone machines, the pods that need them and their dependents to the household."""

import math
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.runtime import MergePatch
from virtual.cluster import NAMESPACE
from virtual.combinations.household.computer import ProbeFault
from virtual.combinations.household.person import Household, read_example
from virtual.combinations.opt_in import HOSTNAME
from virtual.ups import UPS_SPEC

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_simulation.machines.machine import Machine
    from virtual.combinations.household.computer import Computer

ALWAYS_ON: Final = "always-on"
"""A node without a slot."""
ALWAYS_ON_ADDRESS: Final = "192.0.2.10"
_UPS: Final = UPS_SPEC | {"shedAfter": "30s", "resumeAfter": "2m"}
_WRONG_PORT: Final = 9
_BMC: Final = {"ipmi": {"address": "192.0.2.32", "secretName": "backup-ipmi", "hardAfterSeconds": 200}}


class StandaloneHousehold(Household):
    """The household of an example that has a standalone machine."""

    def _vary_example(self, bodies: list[JsonObject]) -> None:
        """Sometimes remove `wakeOnDemand`, add a UPS, or add a backup node that may depend on the machine."""
        if self._rng.random() < 0.2:
            del bodies[0]["spec"]["wakeOnDemand"]
            self.note(f"pool {bodies[0]['metadata']['name']} has no wakeOnDemand")
        if not any("kubernetesNodeName" in body["spec"] for body in bodies) and self._rng.random() < 0.5:
            self._add_backup_node(bodies)
        if self._rng.random() < 0.4:
            for pool in (body["spec"] for body in bodies if body["kind"] == "Group"):
                pool["ups"] = _UPS
        super()._vary_example(bodies)

    def _create_pools(self, bodies: list[JsonObject]) -> None:
        self.cluster.add_machine(ALWAYS_ON, on=True, group="none", create_slot=False, boot_seconds=1)
        self.cluster.change_node_spec(ALWAYS_ON, address=ALWAYS_ON_ADDRESS)
        super()._create_pools(sorted(bodies, key=lambda body: "dependsOn" in body["spec"]))

    def _add_backup_node(self, bodies: list[JsonObject]) -> None:
        host = bodies[-1]["metadata"]["name"]
        bodies += read_example("backup")
        if self._rng.random() < 0.5:
            bodies[-1]["spec"]["dependsOn"] = [host]
            self.note(f"{bodies[-1]['metadata']['name']} depends on {host}")
        if self._rng.random() < 0.5:
            bodies[-1]["spec"]["power"] = _BMC
            self.note(f"{bodies[-1]['metadata']['name']} has a BMC")

    def _connect(self, computer: Computer) -> None:
        super()._connect(computer)
        if computer.is_standalone:
            method, target = computer.probe
            computer.slot["probe"].setdefault("readiness", {method: target})
            self.cluster.prober.addresses[computer.name] = target["host"]
            computer.machine.on_change(partial(self._stop_guests, computer))

    def _stop_guests(self, host: Computer, _: Machine) -> None:
        if host.is_up:
            return
        host.foreign_guest_since = None
        for guest in host.guests:
            guest.lose_power()

    def _step(self, computer: Computer) -> None:
        super()._step(computer)
        if computer.sleeps_after == math.inf or computer.is_in_use():
            return
        up_for = (self.cluster.time.now() - computer.machine.history[-1][0]).total_seconds()
        if up_for > computer.sleeps_after and self.suspend(computer):
            self.note(f"{computer.name}: its own timer suspends it")

    def _answer_check(self, computer: Computer, command: str) -> str | None:
        answer = super()._answer_check(computer, command)
        return "guest: guest 101 is running" if computer.has_running_guest and not computer.check_failed else answer

    def _pod_template(self, kind: str, computer: Computer, **pod: Any) -> tuple[str, JsonObject]:
        """A pod for a standalone machine runs on any node. It mounts a share, or has the annotation."""
        if not computer.is_standalone:
            return super()._pod_template(kind, computer, **pod)
        node = self._rng.choice([each for each in self.machines if each is computer or not each.is_standalone])
        name, template = super()._pod_template(kind, node, **pod)
        if node is computer:
            template["spec"]["nodeSelector"] = {HOSTNAME: f"node-{ALWAYS_ON}"}
        if kind == "backup" or self._rng.random() < 0.5:
            template["spec"]["volumes"] = [{"name": "share", "nfs": {"server": computer.probe[1]["host"], "path": "/"}}]
        else:
            template["metadata"]["annotations"] = {names.ANNOTATION_NEEDS_MACHINES: computer.name}
        self.note(f"{name}: on {template['spec']['nodeSelector'][HOSTNAME]}, mounts={'volumes' in template['spec']}")
        return name, template

    def copy_files(self, computer: Computer) -> str:
        if not computer.is_standalone or not computer.is_reachable or computer.has_power_off:
            return ""
        seconds = self._rng.choice((200, 900, 1500))
        computer.copying_until = self.cluster.seconds + seconds
        return f"the person copies files to it for {seconds} s"

    def set_sleep_timer(self, computer: Computer) -> str:
        if not computer.is_standalone or computer.guests or computer.sleeps_after < math.inf:
            return ""
        computer.sleeps_after = self._rng.choice((300, 900))
        return f"it will sleep {computer.sleeps_after} s after each boot"

    def remove_sleep_timer(self, computer: Computer) -> str:
        seconds, computer.sleeps_after = computer.sleeps_after, math.inf
        return "" if seconds == math.inf else "its sleep timer is removed"

    def start_foreign_guest(self, computer: Computer) -> str:
        if not computer.is_standalone or not computer.can_start_guest or computer.foreign_guest_since is not None:
            return ""
        computer.foreign_guest_since = self.cluster.seconds
        return "the person starts a guest that has no slot"

    def stop_foreign_guest(self, computer: Computer) -> str:
        since, computer.foreign_guest_since = computer.foreign_guest_since, None
        return "" if since is None else "the person stops the guest that has no slot"

    def break_probe(self, computer: Computer) -> str:
        if not computer.is_standalone or computer.probe_fault:
            return ""
        self._set_probe_fault(computer, self._rng.choice(list(ProbeFault)))
        return f"its probe breaks: {computer.probe_fault}"

    def repair_probe(self, computer: Computer) -> str:
        if not computer.probe_fault:
            return ""
        self._set_probe_fault(computer, None)
        return "its probe is repaired"

    def _set_probe_fault(self, computer: Computer, fault: ProbeFault | None) -> None:
        computer.probe_fault = fault
        self._update_visibility(computer)
        method, target = computer.probe
        probe = {method: {"port": _WRONG_PORT if fault is ProbeFault.WRONG_PORT else target["port"]}}
        self.cluster.client.patch(Node, computer.name, NAMESPACE, MergePatch({"spec": {"probe": probe}}))

    def _update_visibility(self, computer: Computer) -> None:
        super()._update_visibility(computer)
        prober = self.cluster.prober
        prober.silent = {each.name for each in self.machines if not each.is_visible}
        prober.not_ready = {each.name for each in self.machines if each.probe_fault is ProbeFault.NOT_READY}
