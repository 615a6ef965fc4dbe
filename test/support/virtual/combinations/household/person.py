"""The pools of one example, and everything that the person does to them."""

import contextlib
import math
from collections import Counter
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, Final
from unittest import mock

import yaml
from typer.testing import CliRunner

from homelab_api import names
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.actions.errors import ActionError
from homelab_autoscaler.cli.cluster import Cluster
from homelab_autoscaler.cli.commands import modes, reclaim
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.cli.power_test import PowerCycleRunner
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.pod_policy import PodPolicy
from homelab_autoscaler.slot.power_test import is_under_test
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_simulation.machines.machine import MANUAL_SENDER
from kube_sandbox.apimachinery import resources
from kube_sandbox.controllers.replicas import DEPLOYMENTS
from kube_sandbox.kubelet.runtime import RUN_SECONDS
from virtual.activity import ACTIVITY_CHECK, Counters
from virtual.cluster import NAMESPACE, run_sync
from virtual.combinations.homelab import Homelab
from virtual.combinations.household.computer import Computer, Fault
from virtual.combinations.household.demand import Demand
from virtual.combinations.household.judges import Judges
from virtual.combinations.household.observer import TOLERATE_ALL, Observer
from virtual.combinations.household.script import Script
from virtual.combinations.household.world import World
from virtual.combinations.opt_in import HOSTNAME
from virtual.ups import BATTERY, MAINS

if TYPE_CHECKING:
    import random
    from collections.abc import Callable

    from homelab_api.meta import JsonObject
    from virtual.runner import FaultyCluster

_EXAMPLES_FOLDER: Final = Path(__file__).parents[5] / "examples"
EXAMPLES: Final = sorted(file.parent.name for file in _EXAMPLES_FOLDER.glob("*/pool.yaml"))
STEP_SECONDS: Final = 5
_REBOOT_SECONDS: Final = (20, 35, 60, 100, 200, 500)
_RESTART_SECONDS: Final = (10, 30, 60, 150)
"""For a machine that boots by itself after a shutdown."""
_UPDATE_SECONDS: Final = (1200, 1800, 2400)
"""For a firmware update or a disk check."""
_OUTAGE_SECONDS: Final = (900, 1800, 3600)
_DOWNTIME_SECONDS: Final = (180, 400, 900, 1800, 3600)
_APPS: Final = {
    "on": modes.on_app,
    "off": modes.off_app,
    "auto": modes.auto_app,
    "wake": modes.wake_app,
    "reclaim": reclaim.app,
    "return": reclaim.return_app,
}


class _Cancelled(BaseException):
    """Ctrl-C. A real KeyboardInterrupt still stops the test."""


@dataclass(frozen=True)
class Setup:
    """How one machine of an example is set up. `behaviour` has fields of `Behaviour`."""

    behaviour: JsonObject
    untested: bool = False
    has_check: bool = True


class Household(Homelab):
    """Each action returns a description for the timeline, or "" if it is not possible now.

    Attributes:
        counts: How often each action and each notable outcome has happened.
        demands: What wants each machine, by its name.
        judges: The judges of each machine, by its name.
    """

    machines: list[Computer]

    def __init__(self, cluster: FaultyCluster, rng: random.Random) -> None:
        super().__init__(cluster, rng)
        self.counts: Counter[str] = Counter()
        self.world = World(lambda: cluster.seconds)
        self.demands: dict[str, Demand] = {}
        self.judges: dict[str, Judges] = {}
        self._hidden: list[tuple[str, datetime, datetime]] = []
        self._hidden_since: dict[str, datetime] = {}
        self._last_command = ""
        cluster.plane.server.store.listeners.append(Observer(self))

    @property
    def hidden(self) -> list[tuple[str, datetime, datetime]]:
        """See `RunHistory`."""
        return [*self._hidden, *((name, since, self.cluster.time.now()) for name, since in self._hidden_since.items())]

    def apply_example(self, example: str) -> None:
        """Create the example's pools and machines, and start the operator."""
        cluster = self.cluster
        cluster.assembly = replace(cluster.assembly, pod_policy=PodPolicy(allow_wake_on_lan=True))
        cluster.settings = cluster.settings.model_copy(update={"probe_after": Settings().probe_after})
        cluster.create_namespace(names.AGENT_NAMESPACE)
        self.note(f"example: {example}")
        bodies = read_example(example)
        self._vary_example(bodies)
        self._create_pools(bodies)
        cluster.start()
        self.run(30)

    def _vary_example(self, bodies: list[JsonObject]) -> None:
        variation = self._rng.choice(({}, {"manualPowerOn": None}, {"nodeObjects": "Keep"}))
        self.note(f"variation of its pools: {variation}")
        for body in bodies:
            if body["kind"] == "Group":
                body["spec"] |= variation

    def _choose_setup(self) -> Setup:
        rng = self._rng
        behaviour = {
            "boot_seconds": rng.choice((10, 30, 60)),
            "stop_seconds": rng.choice((5, 5, 20, 20, 90, 300, 420)),
            "announce_shutdown": rng.random() < 0.3,
        }
        return Setup(behaviour, untested=rng.random() < 0.2, has_check=rng.random() < 0.75)

    def _create_pools(self, bodies: list[JsonObject]) -> None:
        pools = {body["metadata"]["name"]: body["spec"] for body in bodies if body["kind"] == "Group"}
        for name, spec in pools.items():
            self.cluster.apply_group(name, **{"adoptRunningMachines": True} | spec)
        for body in bodies:
            if body["kind"] == "Node":
                self._add_computer(body, pools)

    def _add_computer(self, slot: JsonObject, pools: dict[str, JsonObject]) -> None:
        cluster, setup, metadata = self.cluster, self._choose_setup(), slot["metadata"]
        name, group = metadata["name"], metadata["labels"][names.LABEL_GROUP]
        cluster.add_machine(
            name, on=True, group=group, create_slot=False, join_refused="probe" in slot["spec"], **setup.behaviour
        )
        cluster.change_node_spec(name, address=f"192.0.2.{100 + len(self.machines)}")
        computer = Computer(self.world, cluster.simulated_machine(name), pools[group], slot["spec"])
        computer.untested = setup.untested
        self.machines.append(computer)
        self.demands[name] = Demand(computer, self.demands)
        self.judges[name] = Judges(self.demands[name])
        self._connect(computer)
        slot["spec"]["activityCheck"] = ACTIVITY_CHECK if setup.has_check else None
        cluster.scripts.counters[name] = Counters()
        cluster.scripts.use[name] = SimpleNamespace(answer=partial(self._answer_check, computer))
        self.note(f"machine {name}: {setup}")
        metadata["namespace"] = NAMESPACE
        if computer.is_standalone:
            cluster.until("the machine is up", lambda: computer.is_up, step=10)
        else:
            cluster.until("the machine has joined", lambda: self.takes_pods(name), step=10)
            slot["spec"]["kubernetesNodeName"] = f"node-{name}"
        if computer.untested:  # As `init` creates it.
            metadata["annotations"] = StoredRequests(untested=True).to_annotation()
        cluster.client.create_json(Node, slot, NAMESPACE)

    def _connect(self, computer: Computer) -> None:
        """Connect a new machine to the machines that it depends on."""
        for host in self.machines:
            if host.name in computer.slot.get("dependsOn", ()):
                computer.host = host
                host.dependents.append(computer)

    def _answer_check(self, computer: Computer, command: str) -> str | None:
        computer.check_failed = not computer.plugged_in or computer.fault is Fault.CHECK
        if computer.check_failed:
            return "command not found" if computer.plugged_in else None
        self.cluster.scripts.counters[computer.name].busy_until = computer.busy_until
        is_in_use = computer.has_work(ignore_logins="--ignore-logins" in command)
        computer.answered_in_use = is_in_use
        self.counts["answers in use"] += is_in_use
        return "in use: the person works" if is_in_use else "idle"

    def run(self, seconds: float) -> None:
        """Advance time while the judges check the machines."""
        end = self.cluster.seconds + seconds
        while (left := end - self.cluster.seconds) > 0.001:
            for computer in self.machines:
                self._step(computer)
            self._sample()
            self.cluster.run(min(left, STEP_SECONDS))
            self._restart_operator()

    def _restart_operator(self) -> None:
        """Restart the operator after a crash, or at the end of its downtime."""
        if self.cluster.operator is None:
            if self.world.is_operator_running:
                self.note("the operator starts")
                self.cluster.start()
        elif self.cluster.is_operator_dead():
            self.cluster.restart()

    def _sample(self) -> None:
        for computer in self.machines:
            computer.sample()
            self._update_visibility(computer)
        for demand in self.demands.values():
            demand.sample()
        for judges in self.judges.values():
            judges.sample()

    def _step(self, computer: Computer) -> None:
        """Do what happens without the person."""
        if computer.reboots and computer.was_shut_down:
            seconds = self._rng.choice(_RESTART_SECONDS)
            if self.press_button(computer, seconds):
                self.note(f"{computer.name}: it boots by itself, which takes {seconds} s")
                self.counts["boots by itself"] += 1
        if computer.outage_until is not None and self.cluster.seconds >= computer.outage_until:
            computer.outage_until = None
            self.note(f"{computer.name}: {self.plug_in(computer)}")
        for script in list(computer.scripts):
            if reason := script.step(self.cluster.seconds):
                self.note(f"{computer.name}: a script exits: {reason}")
                self._end_script(computer, script)

    def act(self, action: Callable[[Household, Computer], str], computer: Computer) -> bool:
        """Perform an action, and return whether it was possible."""
        self._sample()  # A request may have expired since the last sample.
        description = action(self, computer)
        if not description:
            return False
        self.note(f"{computer.name}: {description}")
        self.counts[action.__name__] += 1
        if not self.world.is_operator_running:
            self.counts["actions while the operator is down"] += 1
        for judges in self.judges.values():
            judges.on_action()
        self._sample()
        return True

    def on_power_on_command(self, computer: Computer, job_began_at: float) -> None:
        """Note that a driver powers on a machine that is off."""
        self.judges[computer.name].on_power_on_command(job_began_at)

    # At the machine

    def press_button(self, computer: Computer, boot_seconds: float | None = None) -> str:
        if computer.machine.is_on or (computer.is_virtual and not computer.host.can_start_guest):
            return ""
        computer.was_shut_down = False
        self.cluster.call_in_loop(lambda: computer.power_on(MANUAL_SENDER, boot_seconds))
        return "the person powers it on"

    def bring_node_back(self, computer: Computer) -> str:
        """Follow the advice in the status of a machine whose share may still be mounted on this node."""
        advice = f"bring its node node-{computer.name} back"
        return self.press_button(computer) if any(advice in each.display.text for each in self.machines) else ""

    def shut_down(self, computer: Computer) -> str:
        return self._stop(computer, "the person shuts it down")

    def suspend(self, computer: Computer) -> str:
        if computer.is_watched:  # No operator can tell this from the shutdown. See docs/design/boots.md.
            return ""
        return self._stop(computer, "the person suspends it", suspends=True, stop_seconds=1)

    def _stop(self, computer: Computer, description: str, **behaviour: Any) -> str:
        if not computer.is_up or computer.has_power_off:
            return ""
        self.cluster.call_in_loop(lambda: computer.command("off", MANUAL_SENDER, firmware_delay=0, **behaviour))
        return description

    def pull_power_cord(self, computer: Computer) -> str:
        if not computer.machine.is_on or computer.has_power_off or computer.is_watched:
            return ""
        self.cluster.call_in_loop(computer.lose_power)
        return "it loses power for a moment, and stays off"

    def reboot(self, computer: Computer) -> str:
        return self._reboot(computer, "the person reboots it", self._rng.choice(_REBOOT_SECONDS))

    def update_firmware(self, computer: Computer) -> str:
        return self._reboot(computer, "the person updates its firmware", self._rng.choice(_UPDATE_SECONDS))

    def _reboot(self, computer: Computer, description: str, seconds: float) -> str:
        if not computer.is_up or computer.has_power_off:
            return ""
        self.cluster.call_in_loop(lambda: computer.reboot(seconds))
        now = self.cluster.time.now()
        if not computer.is_booting_slowly:  # A slow boot can be cut short, so `_update_visibility` follows it.
            self._hidden.append((computer.name, now, now + timedelta(seconds=computer.boot_seconds)))
        return f"{description}, which takes {computer.boot_seconds:.0f} s"

    def schedule_disk_check(self, computer: Computer) -> str:
        if computer.disk_check_seconds:
            return ""
        computer.disk_check_seconds = self._rng.choice(_UPDATE_SECONDS)
        return f"its next boot will check its disks for {computer.disk_check_seconds} s"

    def hang(self, computer: Computer) -> str:
        if not computer.is_up or computer.has_power_off:
            return ""
        self.cluster.call_in_loop(computer.hang)
        return "its kernel hangs"

    def force_off_hung_machine(self, computer: Computer) -> str:
        return self.force_unclaim(computer) if computer.is_hung else ""

    def hold_power_button(self, computer: Computer) -> str:
        if not computer.is_hung or not self.pull_power_cord(computer):
            return ""
        return "the person holds its power button until it is off"

    def kill_kubelet(self, computer: Computer) -> str:
        if computer.is_standalone or not computer.is_up or computer.has_dead_kubelet:
            return ""
        self.cluster.call_in_loop(lambda: computer.set_kubelet(is_dead=True))
        return "its kubelet stops working"

    def restart_kubelet(self, computer: Computer) -> str:
        if not computer.is_up or not computer.has_dead_kubelet:
            return ""
        self.cluster.call_in_loop(lambda: computer.set_kubelet(is_dead=False))
        return "the person repairs its kubelet"

    def log_in(self, computer: Computer) -> str:
        if computer.logged_in or not computer.is_up:
            return ""
        computer.logged_in = True
        return "the person logs in"

    def log_out(self, computer: Computer) -> str:
        if not computer.logged_in or not computer.is_up:
            return ""
        computer.logged_in = False
        return "the person logs out"

    def start_long_command(self, computer: Computer) -> str:
        if not computer.is_up or computer.has_power_off:
            return ""
        seconds = self._rng.choice((200, 900, 2400))
        computer.inhibited_until = self.cluster.seconds + seconds
        return f"a command holds an inhibitor for {seconds} s"

    def stop_long_command(self, computer: Computer) -> str:
        if computer.inhibited_until <= self.cluster.seconds:
            return ""
        computer.inhibited_until = 0
        return "the command with the inhibitor is stopped"

    def unplug(self, computer: Computer) -> str:
        if not computer.plugged_in:
            return ""
        self.cluster.call_in_loop(lambda: computer.set_cable(plugged_in=False))
        return "its network is unplugged"

    def lose_network(self, computer: Computer) -> str:
        if not self.unplug(computer):
            return ""
        seconds = self._rng.choice(_OUTAGE_SECONDS)
        computer.outage_until = self.cluster.seconds + seconds
        return f"its network is down for {seconds} s"

    def plug_in(self, computer: Computer) -> str:
        if computer.plugged_in or computer.outage_until is not None:
            return ""
        self.cluster.call_in_loop(lambda: computer.set_cable(plugged_in=True))
        return "its network is plugged in"

    def _update_visibility(self, computer: Computer) -> None:
        if not computer.is_visible or computer.is_hung or computer.is_booting_slowly:
            self._hidden_since.setdefault(computer.name, self.cluster.time.now())
        elif since := self._hidden_since.pop(computer.name, None):
            self._hidden.append((computer.name, since, self.cluster.time.now()))

    # With the CLI

    def claim(self, computer: Computer) -> str:
        seconds = self._rng.choice((math.inf, math.inf, 240, 600, 900))
        if self._cli("on", computer, *_for(seconds)):
            computer.set_on(self.cluster.seconds + seconds)
            self.demands[computer.name].on_mode_on()
        else:
            self.judges[computer.name].availability.on_refusal()
        return self._last_command

    def wake(self, computer: Computer) -> str:
        if self._cli("wake", computer):
            computer.woken_at = self.cluster.seconds
        elif self.cluster.seconds >= computer.off_until:
            self.judges[computer.name].availability.on_refusal()
        return self._last_command

    def start_script(self, computer: Computer) -> str:
        now, seconds = self.cluster.seconds, self._rng.choice((60, 400, 1200, 2400))
        script = Script(self._connection(), self.cluster.slot(computer.name), now, seconds)
        computer.scripts.append(script)
        if error := script.step(now):
            self._end_script(computer, script)
            if now >= computer.off_until:
                self.judges[computer.name].availability.on_refusal()
        self.counts["overlapping scripts"] += len(computer.scripts) > 1
        return f"$ run -- sleep {seconds}{error and ': '}{error}"

    def stop_script(self, computer: Computer) -> str:
        if not computer.scripts:
            return ""
        self._end_script(computer, computer.scripts[0])
        return "the person stops its oldest script"

    def _end_script(self, computer: Computer, script: Script) -> None:
        computer.scripts.remove(script)
        script.finish()

    def unclaim(self, computer: Computer) -> str:
        has_mode = self.cluster.seconds < max(computer.on_until, computer.off_until)
        if not self._cli("auto", computer) and not has_mode:
            return ""
        computer.set_auto()
        computer.adopted = False
        computer.untested = False
        self.counts["unclaims during a script"] += bool(computer.scripts)
        return self._last_command

    def force_unclaim(self, computer: Computer) -> str:
        self._cli("off", computer, "--force")  # It sets the mode even if it reports that the machine stays on.
        computer.set_off(math.inf, force=True)
        return self._last_command

    def keep_off(self, computer: Computer) -> str:
        seconds = self._rng.choice((math.inf, math.inf, 60, 400))
        assert self._cli("off", computer, *_for(seconds)), self._last_command
        # The command rounds the end down to a whole second. One more microsecond covers floating-point errors.
        computer.set_off(self.cluster.seconds + seconds - (self.cluster.time.now().microsecond + 1) / 1e6)
        return self._last_command

    def undo_keep_off(self, computer: Computer) -> str:
        if computer.off_until <= self.cluster.seconds:
            return ""
        computer.set_auto()
        return super().undo_keep_off(computer)  # As Home Assistant does it, which leaves an adoption in place.

    def reclaim(self, computer: Computer) -> str:
        if not computer.is_up or not self._cli("reclaim", computer, "--yes"):
            return ""
        computer.reclaimed = True
        computer.on_until = -math.inf
        return self._last_command

    def return_machine(self, computer: Computer) -> str:
        may_be_reclaimed = computer.reclaimed or self.demands[computer.name].may_be_with_owner
        if not may_be_reclaimed or not self._cli("return", computer):
            return ""
        computer.reclaimed = False
        computer.returned_at = self.cluster.seconds
        return self._last_command

    def power_test(self, computer: Computer) -> str:
        """Run `power test` while pods and crashes go on. The person cancels it if it takes too long."""
        cluster = self.cluster
        cancel_at = cluster.seconds + self._rng.choice((10, 30, 100, 600, 600))

        def sleep(_: float) -> None:
            computer.under_test |= is_under_test(cluster.slot(computer.name))  # It may not have printed that yet.
            if cluster.seconds >= cancel_at:
                raise _Cancelled
            if self._rng.random() < 0.02:
                self.act(self._rng.choice((Household.start_backup, Household.crash_operator_soon)), computer)
            self.run(STEP_SECONDS)

        def echo(line: str) -> None:
            if line.startswith(("Draining", "Powering")):
                self.note(f"{computer.name}: power test: {line}")
                computer.under_test = True
                self.demands[computer.name].may_be_restored = True
                computer.ordered_off |= not line.startswith("Powering on")

        def confirm(_: str) -> bool:
            computer.confirmed_logins = True
            return True

        runner = PowerCycleRunner(
            cluster.client, self._clock(sleep), cluster.settings, cluster.slot(computer.name), echo
        )
        try:
            runner.run(confirmed=True, confirm=confirm)
        except CommandError as error:
            return f"the power test fails: {str(error)[:100]}" if computer.under_test else ""
        except _Cancelled:
            self.counts["cancelled power tests"] += 1
            return "the power test is cancelled"
        finally:
            computer.under_test = False
            computer.confirmed_logins &= "off" in computer.drivers  # A cancellation does not stop a running Job.
        computer.untested = False
        return "the power test passes"

    def _cli(self, command: str, computer: Computer, *flags: str) -> bool:
        """Run a command, and return whether it was accepted. Sometimes add `--wait`, and cancel the wait."""
        if (command == "auto" or "--for" in flags or "--force" in flags) and self._rng.random() < 0.25:
            flags = (*flags, "--wait")
        module = reclaim if command in {"reclaim", "return"} else modes
        self._last_command = " ".join(("$", command, *flags))
        with mock.patch.object(module, "open_cluster", return_value=contextlib.nullcontext(self._connection())):
            try:
                CliRunner().invoke(_APPS[command], [computer.name, *flags], catch_exceptions=False)
            except _Cancelled:
                self.counts["cancelled waits"] += 1
            except UsageError:
                raise  # The action could never succeed.
            except (ActionError, CommandError) as error:
                self._last_command += f": {str(error)[:150]}"
                return str(error).startswith(f"{computer.name} is not ")  # Only the wait failed.
        return True

    def _connection(self) -> Cluster:
        return Cluster(self.cluster.client, self._clock(mock.Mock(side_effect=_Cancelled)), NAMESPACE)

    def _clock(self, sleep: Callable[[float], None]) -> Any:
        return SimpleNamespace(now=self.cluster.clock.now, monotonic=self.cluster.clock.monotonic, sleep=sleep)

    # In the cluster

    def start_backup(self, computer: Computer) -> str:
        seconds = self._rng.choice((30, 300, 900))
        name, template = self._pod_template("backup", computer, restartPolicy="Never")
        template["metadata"]["annotations"] = {RUN_SECONDS: str(seconds)}
        self._create_workload(computer, resources.JOBS, name, {"template": template, "backoffLimit": 20})
        return f"Job {name} needs it for {seconds} s"

    def deploy(self, computer: Computer) -> str:
        return self._deploy("web", computer)

    def deploy_with_pdb(self, computer: Computer) -> str:
        if not self._pdb_exists:
            self._pdb_exists = True
            self.cluster.create_pdb("database", {"kind": "database"})
        return f"{self._deploy('database', computer)}, with a PodDisruptionBudget"

    def deploy_tolerating_all(self, computer: Computer) -> str:
        if not computer.accepts_pods:
            return ""
        return f"{self._deploy('tolerant', computer, tolerations=TOLERATE_ALL)}, and tolerates every taint"

    def _deploy(self, kind: str, computer: Computer, **pod: Any) -> str:
        name, template = self._pod_template(kind, computer, **pod)
        spec = {"template": template, "selector": {"matchLabels": {"app": name}}}
        self._create_workload(computer, DEPLOYMENTS, name, spec)
        return f"Deployment {name} needs it"

    def _pod_template(self, kind: str, computer: Computer, **pod: Any) -> tuple[str, JsonObject]:
        name = f"{kind}-{next(self._numbers)}"
        spec = {
            "containers": [{"name": "c", "image": kind, "resources": {"requests": {"cpu": "100m"}}}],
            "nodeSelector": {HOSTNAME: f"node-{computer.name}"},
            "tolerations": computer.pool.get("nodeTaints", []),
        }
        return name, {"metadata": {"labels": {"app": name, "kind": kind}}, "spec": spec | pod}

    def _create_workload(self, computer: Computer, resource: Any, name: str, spec: JsonObject) -> None:
        for each in self.machines:
            if each is computer or spec["template"]["spec"]["nodeSelector"][HOSTNAME] == f"node-{each.name}":
                each.workloads[name] = resources.path(resource, NAMESPACE, name)
        body = {"metadata": {"name": name}, "spec": spec}
        run_sync(self.cluster.plane.server.local().create(resources.path(resource, NAMESPACE), body))

    def delete_workloads(self, computer: Computer) -> str:
        workloads = computer.workloads
        for each in self.machines:
            each.workloads = {name: path for name, path in each.workloads.items() if name not in workloads}
        for path in workloads.values():
            run_sync(self.cluster.plane.server.local().delete(path, {"propagationPolicy": "Background"}))
        return "its workloads are deleted" if workloads else ""

    def create_schedule(self, computer: Computer) -> str:
        if self.schedule(computer) is not None:
            return ""
        now, mode = self.cluster.time.now(), self._rng.choice(("Always", "OnDemand", "OnDemandOutsideWindows"))
        start = now.replace(second=0, microsecond=0) + timedelta(minutes=self._rng.choice((-1, -1, 3)))
        end = start + timedelta(minutes=self._rng.choice((5, 15, 40)))
        windows = [{"from": f"{start:%H:%M}", "to": f"{end:%H:%M}"}]
        self.cluster.apply_schedule(computer.name, computer.name, schedule={"windows": windows}, mode=mode)
        computer.mode = mode
        # One microsecond covers floating-point errors.
        computer.window = tuple(self.cluster.seconds + (time - now).total_seconds() - 1e-6 for time in (start, end))
        return f"it gets the window {start:%H:%M}-{end:%H:%M} in mode {mode}"

    def delete_schedule(self, computer: Computer) -> str:
        computer.window, computer.mode = None, ""
        return super().delete_schedule(computer)

    # Faults

    def break_driver(self, computer: Computer) -> str:
        return self._set_fault(computer, Fault.LOGIN, Fault.CONNECTION, Fault.CHECK)

    def lose_shutdown_results(self, computer: Computer) -> str:
        return self._set_fault(computer, Fault.LOST, Fault.LATE)

    def ignore_shutdowns(self, computer: Computer) -> str:
        return self._set_fault(computer, Fault.IGNORED)

    def toggle_reboots(self, computer: Computer) -> str:
        computer.reboots, computer.was_shut_down = not computer.reboots, False
        return f"it will {'boot again' if computer.reboots else 'stay off'} after each shutdown"

    def _set_fault(self, computer: Computer, *faults: Fault) -> str:
        if computer.fault:
            return ""
        computer.fault = self._rng.choice(faults)
        return f"its power control breaks: {computer.fault}"

    def repair(self, computer: Computer) -> str:
        fault, computer.fault = computer.fault, None
        return "its power control is repaired" if fault else ""

    def kill_next_startup(self, computer: Computer) -> str:
        computer.kill_startup = True
        return "its next startup Job will be killed"

    def stop_operator_for_a_while(self, computer: Computer) -> str:
        if not self.stop_operator(computer):
            return ""
        now, seconds = self.cluster.seconds, self._rng.choice(_DOWNTIME_SECONDS)
        self.world.downtimes.append((now, now + seconds))
        return f"the operator is down for {seconds} s"

    def cut_power(self, computer: Computer) -> str:
        if "ups" not in computer.pool or self.world.is_on_battery:
            return ""
        self.world.battery_since = self.cluster.seconds
        self.world.mains_since = math.inf
        self.cluster.ups.report(BATTERY)
        return "the UPS is on battery"

    def cut_power_during_use(self, computer: Computer) -> str:
        if not computer.is_up or not self.act(Household.cut_power, computer):
            return ""
        self.act(Household.log_in, computer)
        self.run(720)
        return "the power cut has lasted 12 minutes"

    def restore_power(self, _: Computer) -> str:
        if not self.world.is_on_battery:
            return ""
        self.world.mains_since = self.cluster.seconds
        self.cluster.ups.report(MAINS)
        return "the UPS has mains power"


def read_example(example: str) -> list[JsonObject]:
    """Return the Groups and slots of an example."""
    return list(yaml.safe_load_all((_EXAMPLES_FOLDER / example / "pool.yaml").read_text()))


def _for(seconds: float) -> tuple[str, ...]:
    return () if seconds == math.inf else ("--for", f"{seconds}s")
