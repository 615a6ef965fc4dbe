"""The steps of `init`: select machines, define their slots, save them, prepare the machines, apply and test.

Nothing is saved until every machine is defined and valid. Existing power settings and Secrets are kept, so the command
can be run again to add or move machines, to apply a file later or to repeat the test.
"""

from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

import typer

from homelab_api.core import Secret
from homelab_api.v2alpha1 import Group, Node, SlotPhase
from homelab_api.v2alpha1.demand import WakeFor
from homelab_api.v2alpha1.power import Sleep
from homelab_autoscaler.actions.lookup import unreconciled_slots_warning
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.cli.init.activity_check import define_check
from homelab_autoscaler.cli.init.answers import contradicts
from homelab_autoscaler.cli.init.apps import needs_following_apps
from homelab_autoscaler.cli.init.autoscaling import (
    Autoscaling,
    autoscaling_warnings,
    choose_autoscaling,
    describe_power_off,
    wake_for,
)
from homelab_autoscaler.cli.init.changes import describe_differences
from homelab_autoscaler.cli.init.connections import ConnectionSetup, ipv4_of
from homelab_autoscaler.cli.init.definitions import Definitions
from homelab_autoscaler.cli.init.discovery import POLL_INTERVAL
from homelab_autoscaler.cli.init.helm_values import Needs
from homelab_autoscaler.cli.init.key_trial import try_keys
from homelab_autoscaler.cli.init.machine import Machine, driver_steps_of, machine_name
from homelab_autoscaler.cli.init.ownership import create_from_file, find_gitops_tool
from homelab_autoscaler.cli.init.preview import preview_pods
from homelab_autoscaler.cli.init.selection import Selection
from homelab_autoscaler.cli.init.settings import DeviceForm
from homelab_autoscaler.cli.init.setup_script import find_hosts, set_up_hosts
from homelab_autoscaler.cli.init.standalone import describe_machine
from homelab_autoscaler.cli.init.verification import (
    check_access,
    offer_power_tests,
    print_remaining_tests,
    print_test_commands,
)
from homelab_autoscaler.cli.init.wake_ports import format_ports
from homelab_autoscaler.cli.init.watts import ask_watts, check_watts_names
from homelab_autoscaler.cli.yaml_files import as_yaml
from homelab_autoscaler.install import machine_setup
from homelab_autoscaler.install.pool import group_manifest, pool_warnings, slot_manifest, slot_name, slot_with_spec
from homelab_autoscaler.install.power_method import ACTIVITY_CHECK, NO_SHUTDOWN
from homelab_autoscaler.slot.device_conflicts import find_device_conflicts, index_by_device

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.cli.init.changes import Change
    from homelab_autoscaler.cli.init.settings import Session

DEFAULT_POOL: Final = "homelab"
_MIN_OFF_TIME: Final = "30s"
"""Some boards stop in their firmware if they are woken right after a power-off."""


@dataclass(frozen=True, slots=True)
class InitOptions:
    """The flags of `init` that apply to the whole run. A flag that the user has not given is None.

    Attributes:
        watts: The idle watts by node name, where "" means all nodes.
        wake_ports: The ports that wake a standalone machine. Empty for "none".
    """

    pool: str | None = None
    file: Path | None = None
    autoscaling: Autoscaling | None = None
    apply: bool | None = None
    activity_check: bool | None = None
    print_secrets: bool = False
    watts: Mapping[str, float] = field(default_factory=dict)
    wake_ports: tuple[int, ...] | None = None

    @property
    def repeated_flags(self) -> list[str]:
        """The flags with which another run continues this one."""
        flags = [f"--{name}={value}" for name, value in (("pool", self.pool), ("file", self.file)) if value]
        flags += [f"--watts={f'{name}:' if name else ''}{watts}" for name, watts in self.watts.items()]
        if self.activity_check is not None:
            flags.append("--activity-check" if self.activity_check else "--no-activity-check")
        if self.wake_ports is not None:
            flags.append(f"--wake-ports={format_ports(self.wake_ports)}")
        return flags

    def watts_of(self, machine: str) -> float | None:
        """Return the value of `--watts` for a machine."""
        return self.watts.get(machine) or self.watts.get("")


class Init:
    """One run of `init`."""

    def __init__(self, session: Session, options: InitOptions, machines: Sequence[str]) -> None:
        self._session = session
        self._installation = session.installation
        self._terminal = session.terminal
        self._options = options
        self._machines = machines
        self._instructions = ""
        """How to set the Helm values that init has not set. They come last, so that the user sees them."""
        pool_by_machine = {machine_name(slot): slot.group for slot in self._installation.slots}
        pools = {pool_by_machine.get(name) for name in machines}
        self._default_pool = options.pool or (len(pools) == 1 and pools.pop()) or DEFAULT_POOL
        self._path = options.file or Path(f"{self._default_pool}.yaml")
        self._definitions = Definitions(self._installation, self._path)
        self._slots = self._definitions.slots
        self._connections = ConnectionSetup(session, self._definitions, options.wake_ports)
        self._selection = Selection(session, self._slots, self._default_pool, self._path, self._connections)

    def run(self, address: str = "") -> None:
        """Set up the named machines, the standalone machine at `address`, or the machines that the user selects.

        Raises:
            CommandError: The input is incomplete or invalid, or a machine failed a test.
        """
        machines = self._selection.select(self._machines, address)
        slots = self._define_slots(machines, has_address=bool(address))
        for name in (name for name, machine in self._selection.new.items() if machine.node):
            self._installation.check_available(name, self._default_pool)  # An upgrade may have moved the operator.
        self._set_up(machines, slots)
        if self._instructions:
            self._terminal.print(
                f"\nA connection wakes the machine only after you change the Helm values. {self._instructions}"
            )

    def _optional_needs(self, slots: Sequence[Node]) -> Needs:
        """Return the needs that do not keep the slots from being applied."""
        ips, checked = self._selection.ips, [slot for slot in slots if slot.spec.probe and slot.spec.activity_check]
        return Needs(
            watched=[ipv4_of(slot, ips) for slot in slots if slot.spec.wake_on_connection],
            has_apps=any(needs_following_apps(self._installation, slot, ips.get(slot.name, "")) for slot in checked),
        )

    def _set_up(self, machines: Sequence[str], slots: Sequence[Node]) -> None:
        """Save the slots, prepare their machines, and apply and test them."""
        terminal, definitions = self._terminal, self._definitions
        unapplied = [slot for slot in slots if slot.name not in definitions.applied]
        self._check_adoption(unapplied)
        definitions.validate(slots)
        for note in definitions.warnings(slots):
            terminal.print(f"Warning: {note}")
        changes = definitions.changes(slots)
        to_prepare = [slot for slot in slots if not self._is_only_moved(slot)]
        hosts = find_hosts(self._session, to_prepare)
        self._session.flags.check_all_used()

        self._save_file(slots)
        secrets_exist = self._save_secrets()
        self._instructions = self._session.helm.provide(self._optional_needs(slots))
        shown_at = self._installation.clock.monotonic()
        set_up_hosts(self._session, hosts)
        # Without a terminal, the user has had no chance to run the script on a new machine.
        prepared = [
            slot for slot in to_prepare if terminal.is_interactive or machine_name(slot) not in self._selection.new
        ]
        if [slot for slot in prepared if try_keys(self._session, definitions, slot, shown_at)]:
            self._save_file(slots)
            slots, to_prepare = ([definitions.slot(slot.name) for slot in some] for some in (slots, to_prepare))
            changes = definitions.changes(slots)
        terminal.print()
        again = self._installation.command("init", *machines, *self._options.repeated_flags)
        if not self._apply(slots, changes, again):
            return
        # Without a terminal, the user has had no chance to run the setup script.
        may_be_unprepared = () if terminal.is_interactive else filter(self._needs_ssh_setup, to_prepare)
        untested = [slot.name for slot in (may_be_unprepared if secrets_exist else slots)]
        if untested:
            terminal.print("\nAfter the steps above, you can check access without powering anything off:")
            terminal.print(f"  {self._installation.command('power', 'status', *untested)}")
        try:
            check_access(self._session, [slot for slot in to_prepare if slot.name not in untested], self._path, again)
            offer_power_tests(self._session, [slot for slot in slots if slot.name not in untested])
        finally:
            print_remaining_tests(self._session, slots)

    def _define_slots(self, machines: Sequence[str], *, has_address: bool) -> list[Node]:
        """Return the machines' slots as they will be after the file is applied."""
        check_watts_names(self._options.watts, machines)
        new, file = self._selection.new, self._definitions.file
        if new:
            file.check_writable()
        has_standalone = any(new[name].probe if name in new else self._slots[name].spec.probe for name in machines)
        if self._options.wake_ports and not has_standalone:
            raise UsageError(
                "--wake-ports: a connection can wake only a standalone machine, not a node. Omit the flag."
            )
        pools = {name: self._pool_of(self._slots.get(name)) for name in machines}
        for pool in dict.fromkeys(pools.values()):
            self._define_group(pool, [name for name in machines if pools[name] == pool])
        slots = [
            self._with_check(self._new_slot(new[name], pool) if name in new else self._existing_slot(name, pool))
            for name, pool in pools.items()
        ]
        slots = [
            self._connections.with_ports(slot, self._selection.ips, may_offer=has_address or slot.name in new)
            for slot in slots
        ]
        if file.is_changed:
            file.check_writable()
        return slots

    def _pool_of(self, slot: Node | None) -> str:
        """Return the pool of a machine with this slot: from `--pool`, the slot in the file, or the file's Group."""
        definitions = self._definitions
        if self._options.pool:
            return self._options.pool
        if slot is not None and definitions.is_in_file(slot):
            return definitions.file.objects(Node)[slot.name].group or DEFAULT_POOL
        default = (slot and slot.group) or self._default_pool
        in_file = list(definitions.file.bodies(Group)) if self._options.file else []
        if len(in_file) > 1 and default not in in_file:
            raise UsageError(f"{self._path} has the pools {', '.join(in_file)}. Choose one with --pool.")
        return in_file[0] if len(in_file) == 1 else default

    def _define_group(self, pool: str, machines: Sequence[str]) -> None:
        installation, choice = self._installation, self._options.autoscaling
        joining = [name for name in machines if name not in self._slots or self._slots[name].group != pool]
        nodes = [installation.nodes[name] for name in joining if name in installation.nodes]
        group = self._definitions.group(pool)
        if group is None:
            choice = choice or (None if nodes else Autoscaling.WAKE_ON_DEMAND)
            choice = choice or choose_autoscaling(self._terminal, has_cluster_autoscaler=installation.has_autoscaler)
            body = group_manifest(pool, installation.namespace, nodes, choice.wake_for)
            installation.validate(Group, body)
            self._definitions.add_group(body)
            group = Group.from_json(body)
        if choice is not None and choice.wake_for is not wake_for(group):
            raise UsageError(
                f'--autoscaling {choice}: pool "{pool}" already has other settings, and init does not overwrite them. '
                "Edit spec.wakeOnDemand of its Group, or choose another pool with --pool."
            )
        for warning in autoscaling_warnings(choice, has_cluster_autoscaler=installation.has_autoscaler):
            self._terminal.print(f"Warning: {warning}")
        if wake_for(group) is not WakeFor.ALL and choice is not Autoscaling.NONE:
            for warning in pool_warnings(nodes):
                self._terminal.print(f"Warning: {warning}")

    def _check_adoption(self, unapplied: Sequence[Node]) -> None:
        """Raise UsageError if applying a slot would power its machine off."""
        for pool in sorted({slot.group for slot in unapplied}):
            current = self._installation.groups.get(pool)
            group = current if current and find_gitops_tool(current) else self._definitions.group(pool)
            if group is None or not group.spec.adopt_running_machines:
                raise UsageError(
                    f'pool "{pool}" would power the new machines off, because its Group is missing or has '
                    "spec.adoptRunningMachines: false. Correct the Group, or choose another pool with --pool."
                )
            size = sum(slot.group == pool and not slot.spec.probe for slot in self._slots.values())
            if group.spec.max_size is not None and group.spec.max_size < size:
                self._terminal.print(f"Pool {pool} has {size} machines. Raise its spec.maxSize to use all of them.")

    def _new_slot(self, machine: Machine, pool: str) -> Node:
        installation, node = self._installation, machine.node
        name = slot_name(machine.name, {slot.name for slot in self._slots.values()})
        secrets = self._session.credentials.new
        secrets_before = set(secrets)

        def define() -> JsonObject:
            for rejected in set(secrets) - secrets_before:  # From an earlier attempt.
                del secrets[rejected]
            method = self._selection.power_method(machine)
            self._terminal.print(f"Configuring {machine.name} with {method}")
            power = method.build(
                lambda driver, operation: DeviceForm(self._session, machine, method, driver, operation).fill(name, pool)
            )
            shutdown = power.get("shutdown", {})
            if any(machine_setup.suspends(step.get("ssh", {})) for step in shutdown.get("sequence", [shutdown])):
                power["sleep"] = (Sleep.RESTART if node else Sleep.KEEP_NODE).value
            if node:
                body = slot_manifest(node, name, pool, installation.namespace, power)
            else:
                body = slot_with_spec(name, pool, installation.namespace, {"probe": machine.probe, "power": power})
            self._check_devices(Node.from_json(body))
            installation.validate(Node, body)
            return body

        body = self._terminal.retry(define)
        body["spec"]["watts"] = {"idle": self._options.watts_of(machine.name) or ask_watts(self._terminal, node)}
        readiness = body["spec"].get("probe", {}).pop("readiness", None)
        self._definitions.add_slot(body)
        slot = self._definitions.slot(name)
        if slot.spec.probe:  # The settings of a sample take precedence.
            if readiness and slot.spec.probe.readiness is None:
                self._definitions.edit_slot(slot, ("spec", "probe", "readiness"), readiness)
            if slot.spec.min_off_time is None:
                self._definitions.edit_slot(slot, ("spec", "minOffTime"), _MIN_OFF_TIME)
        self._slots[machine.name] = self._definitions.slot(name)
        return self._slots[machine.name]

    def _check_devices(self, slot: Node) -> None:
        """Raise UsageError if another slot uses the same device. The webhook cannot see slots that are not applied."""
        for conflict in find_device_conflicts(slot, index_by_device(self._slots.values())):
            raise UsageError(
                f"{slot.name}: {conflict.path}: {conflict.problem}. Give each machine its own device, for example "
                f"with --set {machine_name(slot)}:DRIVER.FIELD=VALUE."
            )

    def _existing_slot(self, name: str, pool: str) -> Node:
        """Return the machine's slot, and collect its missing Secrets. Raise UsageError if a flag contradicts it."""
        slot, flags, definitions = self._slots[name], self._session.flags, self._definitions
        self._terminal.print(f"Keeping the existing power settings of {slot.name}")
        definitions.check_same_name(slot)
        definitions.assign_pool(slot, pool)
        if watts := self._options.watts_of(name):
            definitions.edit_slot(slot, ("spec", "watts", "idle"), watts)
        slot = self._slots[name] = definitions.slot(slot.name)
        steps = list(driver_steps_of(slot))
        method = flags.method(name)
        differs = method is not None and {method.on, method.off} - {NO_SHUTDOWN} != {step.driver for _, step in steps}
        differs |= method is not None and (method.off != NO_SHUTDOWN) != slot.spec.has_shutdown
        for operation, step in steps:
            differs |= contradicts(step.driver, step.settings, flags.settings(name, step.driver, operation))
        if differs:
            raise UsageError(
                f"{name} already has other power settings, and init does not overwrite them. Edit the slot "
                f"{slot.name} in its YAML file and apply the file with kubectl."
            )
        for operation, step in steps:
            if secret_name := step.settings.get("secretName"):
                self._session.credentials.collect(secret_name, name, step.driver, operation, step.settings)
        return slot

    def _with_check(self, slot: Node) -> Node:
        """Return the slot with an activity check, if it should get one."""
        requested = self._options.activity_check
        if requested is False and slot.spec.activity_check:
            raise UsageError(f"--no-activity-check: {slot.name} has a check. Remove spec.activityCheck from its file.")
        if requested and not slot.spec.has_shutdown:
            raise UsageError(
                f"--activity-check: {slot.name} has no shutdown method, so it needs no check. Omit the flag."
            )
        if slot.spec.activity_check or requested is False or not slot.spec.has_shutdown:
            return slot
        define = partial(define_check, self._session, slot, requested=bool(requested))
        if (check := self._terminal.retry(define)) is None:
            return slot
        self._definitions.edit_slot(slot, ("spec", ACTIVITY_CHECK), check)
        slot = self._definitions.slot(slot.name)
        if slot.spec.activity_check is None:
            raise CommandError("the cluster does not support spec.activityCheck. Upgrade the operator and its CRDs.")
        return slot

    def _needs_ssh_setup(self, slot: Node) -> bool:
        """Return whether the slot uses SSH, and is new or has other power settings or another check."""
        current, check = self._definitions.applied.get(slot.name), slot.spec.activity_check
        uses_ssh = bool(check and check.ssh) or any(step.driver == "ssh" for _, step in driver_steps_of(slot))
        is_same = current is not None and (current.spec.power, current.spec.activity_check) == (slot.spec.power, check)
        return uses_ssh and not is_same

    def _is_moved(self, slot: Node) -> bool:
        return self._definitions.applied.get(slot.name, slot).group != slot.group

    def _is_only_moved(self, slot: Node) -> bool:
        return self._is_moved(slot) and not self._needs_ssh_setup(slot) and not self._session.credentials.new

    def _save_file(self, slots: Sequence[Node]) -> None:
        if saved := self._definitions.save({slot.group for slot in slots}):
            self._terminal.print("\n".join(["", *saved]))

    def _save_secrets(self) -> bool:
        """Create or print the new Secrets. Return whether all Secrets are in the cluster."""
        secrets = self._session.credentials.manifests()
        if secrets and self._options.print_secrets:
            typer.echo(as_yaml(secrets), nl=False)
            self._terminal.print(
                "Printed the new Secrets. Encrypt or apply them now, because init keeps no copy. They must be in the "
                "cluster before you run init again."
            )
            return False
        for body in secrets:
            self._installation.as_kubectl.create_json(Secret, body, self._installation.namespace)
            self._terminal.print(
                f"Created Secret {body['metadata']['name']} in namespace {self._installation.namespace}."
            )
        return True

    def _apply(self, slots: Sequence[Node], changes: Sequence[Change[Any]], again: str) -> bool:
        """Show what the file changes in the cluster, and apply it if the user agrees. Return whether to continue."""
        terminal = self._terminal
        unapplied = [slot for slot in slots if slot.name not in self._definitions.applied]
        self._describe(slots, changes)
        for change in changes:
            if tool := find_gitops_tool(change.current):
                terminal.print(f"{tool} manages {change.current.name}. Commit the change to Git to apply it.")
        # Flux would revert a change that is not in Git. Argo CD would not own a field that init has set.
        to_apply = [change for change in changes if not find_gitops_tool(change.current)]
        pools = {slot.group for slot in slots if slot in unapplied or not find_gitops_tool(slot)}
        new_pools = sorted(pools - self._installation.groups.keys())
        if others := sorted(self._definitions.unapplied_names() - {slot.name for slot in slots}):
            terminal.print(
                f"{self._path} also has {', '.join(others)}. init applies only the machines that you select."
            )
        if not (unapplied or to_apply or new_pools):
            return not changes  # There is nothing to test before the changes have come from Git.
        if unapplied:
            terminal.print("If init applies the file, each running machine stays on until its power test passes.")
        # A pool's settings also affect its other machines, and two files may use the same name for different pools.
        decision, default = self._options.apply, not any(isinstance(change.current, Group) for change in to_apply)
        if not (terminal.confirm(f"Apply {self._path} now?", default=default) if decision is None else decision):
            terminal.print(f"Not applied. Commit {self._path} to Git, or apply and test it with:\n  {again} --apply")
            if unapplied:
                terminal.print(
                    "Warning: Slots that you apply from Git or with kubectl do not wait for a power test. Their "
                    "machines can be powered off before you know that they wake. Test each one right after you apply "
                    "it:"
                )
            print_test_commands(self._session, unapplied)
            return False
        self._write_to_cluster(new_pools, to_apply, unapplied)
        return True

    def _write_to_cluster(
        self, new_pools: Sequence[str], changes: Sequence[Change[Any]], unapplied: Sequence[Node]
    ) -> None:
        terminal, installation, definitions = self._terminal, self._installation, self._definitions
        changed = [change.result for change in changes if isinstance(change.result, Node)]
        for pool in new_pools:
            create_from_file(installation, Group, definitions.file.bodies(Group)[pool])
        for change in changes:
            change.apply(installation)
        for slot in unapplied:
            create_from_file(installation, Node, definitions.file.bodies(Node)[slot.name])
        for slot in changed:
            terminal.print(
                f"Moved {slot.name} to pool {slot.group}." if self._is_moved(slot) else f"Updated {slot.name}."
            )
        self._wait_until_ready(unapplied)

    def _describe(self, slots: Sequence[Node], changes: Sequence[Change[Any]]) -> None:
        """Print what applying the file does."""
        installation, definitions, lines = self._installation, self._definitions, []
        groups = {name: group for name in sorted({slot.group for slot in slots}) if (group := definitions.group(name))}
        lines += [
            f"Warning: The cluster has the sample slot {slot.name}, so pods may wait for a machine that does not "
            f"exist. Delete it:\n  kubectl --namespace {slot.namespace} delete slot {slot.name}"
            for slot in definitions.applied_samples(groups)
        ]
        for change in changes:
            noun = "pool" if isinstance(change.current, Group) else "slot"
            lines += [f"Changes to the {noun} {change.current.name}:", *change.differences()]
        for slot in filter(self._is_moved, slots):
            old = installation.groups.get(previous := definitions.applied[slot.name].group)
            lines.append(
                f"{slot.name} moves from pool {previous} to {slot.group}, without a power cycle. Pods that select the "
                "old pool no longer wake it."
            )
            if old and (differences := [*describe_differences(old.spec.to_json(), groups[slot.group].spec.to_json())]):
                lines += ["The pools differ in:", *differences]
            if not (groups[slot.group].spec.wake_on_demand or installation.has_autoscaler):
                lines.append(
                    f"No pod wakes it in the new pool. To keep it on, run: {installation.command('on', slot.name)}"
                )
        for slot in slots:
            lines += describe_machine(installation, slot, groups[slot.group], self._selection.ips.get(slot.name, ""))
        joining = [s for s in slots if not s.spec.probe and (s.name not in definitions.applied or self._is_moved(s))]
        pools = [groups[name] for name in sorted({slot.group for slot in joining})]
        lines += [describe_power_off(group, has_cluster_autoscaler=installation.has_autoscaler) for group in pools]
        for line in (*lines, *(preview_pods(installation, pools, joining) if joining else ())):
            self._terminal.print(line)

    def _wait_until_ready(self, slots: Sequence[Node]) -> None:
        client, clock, namespace = self._installation.client, self._installation.clock, self._installation.namespace
        deadline = clock.monotonic() + self._installation.timeout
        for slot in slots:
            is_on = self._installation.needs_keeping_on(slot)
            while is_on and (current := client.get(Node, slot.name, namespace)).status.phase is not SlotPhase.READY:
                if clock.monotonic() >= deadline:
                    explain = self._installation.command("explain", slot.name)
                    raise CommandError(
                        unreconciled_slots_warning(client, [current], namespace)
                        or f"{slot.name} was applied, but is not ready. Run: {explain}"
                    )
                clock.sleep(POLL_INTERVAL)
            self._terminal.print(f"Added {slot.name} to pool {slot.group}.")
