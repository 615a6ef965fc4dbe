"""The steps of `init`: select nodes, define their slots, save them, prepare the machines, apply and test.

Nothing is saved until every machine is defined and valid. Existing settings, Secrets and file contents are kept, so the
command can be run again to add machines or their activity checks, to apply a file later or to repeat the test.
"""

from __future__ import annotations

import os
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING

import typer
from pydantic import ValidationError

from homelab_api.core import Secret
from homelab_api.v2alpha1 import Group, Node, SlotPhase
from homelab_api.v2alpha1.demand import WakeFor
from homelab_api.v2alpha1.power import ActivityCheck, Sleep
from homelab_autoscaler.actions.lookup import unreconciled_slots_warning
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.cli.init.activity_check import define_check, prepare_check
from homelab_autoscaler.cli.init.answers import contradicts
from homelab_autoscaler.cli.init.autoscaling import (
    Autoscaling,
    autoscaling_warnings,
    choose_autoscaling,
    describe_power_off,
    wake_for,
)
from homelab_autoscaler.cli.init.discovery import POLL_INTERVAL, lookup_slot
from homelab_autoscaler.cli.init.machine import Machine, index_slots, machine_name
from homelab_autoscaler.cli.init.ownership import add_to_slot, create_from_file, find_gitops_tool
from homelab_autoscaler.cli.init.preview import preview_pods
from homelab_autoscaler.cli.init.selection import Selection
from homelab_autoscaler.cli.init.settings import DeviceForm
from homelab_autoscaler.cli.init.standalone import describe_machine
from homelab_autoscaler.cli.init.verification import (
    check_access,
    offer_power_tests,
    print_remaining_tests,
    print_test_commands,
)
from homelab_autoscaler.cli.init.watts import ask_watts
from homelab_autoscaler.cli.yaml_files import add_to_spec, as_yaml, read_documents
from homelab_autoscaler.install import machine_setup
from homelab_autoscaler.install.pool import group_manifest, pool_warnings, slot_manifest, slot_name, slot_with_spec
from homelab_autoscaler.install.power_method import ACTIVITY_CHECK, NO_SHUTDOWN
from homelab_autoscaler.lifecycle.jobs.command import driver_steps
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.slot.device_conflicts import find_device_conflicts, index_by_device

if TYPE_CHECKING:
    from collections.abc import Iterator, Mapping, Sequence
    from pathlib import Path

    from homelab_api.meta import JsonObject, KubeObject
    from homelab_autoscaler.cli.init.settings import Session
    from homelab_autoscaler.install.power_method import Operation
    from homelab_autoscaler.power.request import DriverStep


@dataclass(frozen=True, slots=True)
class InitOptions:
    """The flags of `init` that apply to the whole run.

    Attributes:
        autoscaling: None if the user has not decided yet.
        apply: None if the user has not decided yet.
        activity_check: None if the user has not decided yet.
        watts: The idle watts by node name, where "" means all nodes.
        repeated_flags: The flags with which another run finds the same pool and file.
    """

    pool: str
    file: Path
    autoscaling: Autoscaling | None
    apply: bool | None
    activity_check: bool | None
    print_secrets: bool
    watts: Mapping[str, int]
    repeated_flags: Sequence[str]


class Init:
    """One run of `init`."""

    def __init__(self, session: Session, options: InitOptions) -> None:
        self._session = session
        self._installation = session.installation
        self._terminal = session.terminal
        self._options = options
        self._in_file = self._read_file()
        self._to_write: list[JsonObject] = []
        self._added_checks: dict[str, JsonObject] = {}
        """The `spec.activityCheck` that this run adds, by slot name."""
        in_cluster = [slot for slot in self._installation.slots if slot.namespace == self._installation.namespace]
        self._applied = {slot.name for slot in in_cluster}
        in_file = [Node.from_json(body) for body in self._in_file if body["kind"] == Node.resource.kind]
        self._slots = index_slots([*in_file, *in_cluster], self._installation.nodes)
        """The slots by machine name. The version in the cluster takes precedence."""
        self._selection = Selection(session, self._slots, options.pool, options.file)

    def run(self, machines: Sequence[str], address: str = "") -> None:
        """Set up the named machines, the standalone machine at `address`, or the machines that the user selects.

        Raises:
            CommandError: The input is incomplete or invalid, or a machine failed a test.
        """
        machines = self._selection.select(machines, address)
        if name := min(self._options.watts.keys() - {"", *machines}, default=None):
            raise UsageError(f'--watts: "{name}" is not a selected node. Use one of {", ".join(machines)}.')
        new, file = self._selection.new, self._options.file
        if new and not os.access(file if file.exists() else file.parent, os.W_OK):
            raise UsageError(f"cannot write {file}. Check its directory, or choose another path with --file.")
        self._define_group(list(new.values()))
        slots = [self._new_slot(new[name]) if name in new else self._existing_slot(name) for name in machines]
        slots = [self._with_check(slot) for slot in slots]
        setup = self._setup_blocks(slots)
        self._session.flags.check_all_used()
        unapplied = [slot for slot in slots if slot.name not in self._applied]
        self._check_adoption(unapplied)

        self._terminal.print()
        self._save_checks()
        self._write_file()
        secrets_exist = self._save_secrets()
        for block, hosts in setup.items():
            self._terminal.print(f"\nPaste this into a shell on {', '.join(hosts)}:\n\n{block}")
        if setup and self._terminal.is_interactive:
            self._terminal.ask("\nPress Enter when you have done that", "")
        self._terminal.print()
        for slot in slots:
            ip = self._selection.ips.get(slot.name, "")
            for line in describe_machine(self._installation, slot, self._find_group(slot.group), ip):
                self._terminal.print(line)

        again = self._installation.command("init", *machines, *self._options.repeated_flags)
        self._apply_checks([slot for slot in slots if slot.name in self._applied & self._added_checks.keys()], again)
        if unapplied and not self._apply(unapplied):
            self._terminal.print(f"Not applied. Commit {self._options.file} to Git, or apply and test it with:")
            self._terminal.print(f"  {again} --apply")
            self._terminal.print(
                "Warning: Slots that you apply from Git or with kubectl do not wait for a power test. Their machines "
                "can be powered off before you know that they wake. Test each one right after you apply it:"
            )
            print_test_commands(self._session, unapplied)
            return
        # Without a terminal, the user has had no chance to run the setup commands.
        changed = [slot for slot in slots if slot.name not in self._applied or slot.name in self._added_checks]
        may_be_unprepared = () if self._terminal.is_interactive else filter(_uses_ssh, changed)
        untested = [slot.name for slot in (may_be_unprepared if secrets_exist else slots)]
        prepared = [slot for slot in slots if slot.name not in untested]
        if untested:
            self._terminal.print("\nAfter the steps above, you can check access without powering anything off:")
            self._terminal.print(f"  {self._installation.command('power', 'status', *untested)}")
        try:
            check_access(self._session, prepared, self._options.file, again)
            offer_power_tests(self._session, prepared)
        finally:
            print_remaining_tests(self._session, slots)

    def _read_file(self) -> list[JsonObject]:
        """Return the Groups and slots that the output file already has for the pools' namespace."""
        file, namespace = self._options.file, self._installation.namespace
        bodies = []
        for location, body in read_documents([str(file)] if file.exists() else []):
            kind = {Group.resource.kind: Group, Node.resource.kind: Node}.get(body.get("kind", ""))
            if kind is None or body.get("apiVersion") != kind.resource.api_version:
                raise UsageError(f"{location} is not a Group or a slot. Choose another file with --file.")
            try:
                if kind.from_json(body).namespace in {"", namespace}:
                    bodies.append(body | {"metadata": body["metadata"] | {"namespace": namespace}})
            except (ValidationError, KeyError) as error:
                raise UsageError(f"{location} is invalid. Fix it, or choose another --file: {error}") from error
        return bodies

    def _find_group(self, name: str) -> Group | None:
        """Return the Group from the cluster, or else from the file."""
        bodies = (body for body in (*self._in_file, *self._to_write) if body["kind"] == Group.resource.kind)
        in_file = (Group.from_json(body) for body in bodies if body["metadata"]["name"] == name)
        return self._installation.groups.get(name) or next(in_file, None)

    def _define_group(self, new: Sequence[Machine]) -> None:
        installation, pool, choice = self._installation, self._options.pool, self._options.autoscaling
        nodes = [machine.node for machine in new if machine.node]
        group = self._find_group(pool)
        if group is None and new:
            choice = choice or (None if nodes else Autoscaling.WAKE_ON_DEMAND)
            choice = choice or choose_autoscaling(self._terminal, has_cluster_autoscaler=installation.has_autoscaler)
            body = group_manifest(pool, installation.namespace, nodes, choice.wake_for)
            installation.validate(Group, body)
            self._to_write.append(body)
            group = Group.from_json(body)
        if group is None:
            return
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
            group = self._find_group(pool)
            if group is None or not group.spec.adopt_running_machines:
                raise UsageError(
                    f'pool "{pool}" would power the new machines off, because it has no Group with '
                    "spec.adoptRunningMachines: true. Set that field, or choose another pool with --pool."
                )
            size = sum(slot.group == pool and not slot.spec.probe for slot in self._slots.values())
            if group.spec.max_size is not None and group.spec.max_size < size:
                self._terminal.print(f"Pool {pool} has {size} machines. Raise its spec.maxSize to use all of them.")

    def _new_slot(self, machine: Machine) -> Node:
        installation, pool, node = self._installation, self._options.pool, machine.node
        name = slot_name(machine.name, {slot.name for slot in self._slots.values()})
        secrets = self._session.credentials.new
        secrets_before = set(secrets)

        def define() -> JsonObject:
            for rejected in set(secrets) - secrets_before:  # From an earlier attempt.
                del secrets[rejected]
            method = self._selection.power_method(machine)
            if method.on == "wakeOnLan":
                installation.check_wake_on_lan_enabled(lookup_slot(machine, {}))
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
        watts = self._options.watts
        body["spec"]["watts"] = {"idle": watts.get(machine.name) or watts.get("") or ask_watts(self._terminal, node)}
        self._to_write.append(body)
        self._slots[machine.name] = Node.from_json(body)
        return self._slots[machine.name]

    def _check_devices(self, slot: Node) -> None:
        """Raise UsageError if another slot uses the same device. The webhook cannot see slots that are not applied."""
        for conflict in find_device_conflicts(slot, index_by_device(self._slots.values())):
            raise UsageError(
                f"{slot.name}: {conflict.path}: {conflict.problem}. Give each machine its own device, for example "
                f"with --set {machine_name(slot)}:DRIVER.FIELD=VALUE."
            )

    def _existing_slot(self, name: str) -> Node:
        """Return the machine's slot, and collect its missing Secrets. Raise UsageError if a flag contradicts it."""
        slot, flags = self._slots[name], self._session.flags
        self._terminal.print(f"Keeping the existing settings of {slot.name}")
        watts = self._options.watts.get(name) or self._options.watts.get("")
        if watts and (slot.spec.watts is None or slot.spec.watts.idle != watts):
            self._terminal.print(f"Warning: --watts applies only to new machines. Edit spec.watts.idle of {slot.name}.")
        steps = list(_steps(slot))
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

    def _is_slot(self, name: str, body: JsonObject) -> bool:
        metadata = body.get("metadata", {})
        is_in_namespace = metadata.get("namespace") in {None, "", self._installation.namespace}
        return body["kind"] == Node.resource.kind and metadata.get("name") == name and is_in_namespace

    def _find_spec(self, name: str, bodies: Sequence[JsonObject]) -> JsonObject:
        """Return the `spec` of the slot among `bodies`, or an empty one."""
        return next((body["spec"] for body in bodies if self._is_slot(name, body)), {})

    def _with_check(self, slot: Node) -> Node:
        """Return the slot with an activity check, if it should get one."""
        if slot.spec.activity_check or self._options.activity_check is False or not slot.spec.has_shutdown:
            return slot
        define = partial(define_check, self._session, slot, requested=bool(self._options.activity_check))
        check = self._find_spec(slot.name, self._in_file).get(ACTIVITY_CHECK) or self._terminal.retry(define)
        if check is None:
            return slot
        self._added_checks[slot.name] = check
        spec = slot.spec.model_copy(update={"activity_check": ActivityCheck.model_validate(check)})
        return slot.model_copy(update={"spec": spec})

    def _save_checks(self) -> None:
        """Add the checks to the slots' manifests. Print a check whose slot is defined elsewhere."""
        file = self._options.file
        for name, check in self._added_checks.items():
            spec, fields = self._find_spec(name, [*self._in_file, *self._to_write]), {ACTIVITY_CHECK: check}
            needs_edit = not spec.get(ACTIVITY_CHECK) and not self._find_spec(name, self._to_write)
            spec.update(fields)
            if not needs_edit:
                continue
            text = file.read_bytes().decode() if os.access(file, os.W_OK) else ""
            if changed := add_to_spec(text, partial(self._is_slot, name), fields):
                file.write_bytes(changed.encode())
                self._terminal.print(f"Added the activity check of {name} to {file}.")
            else:
                self._terminal.print(f"Add this to the manifest of the slot {name}:\n{as_yaml([{'spec': fields}])}")

    def _apply_checks(self, slots: Sequence[Node], again: str) -> None:
        """Add the checks to the slots that are in the cluster, if the user agrees."""
        # Flux would remove an uncommitted check. Argo CD would not apply a committed one, and so never remove it.
        for slot in slots:
            if tool := find_gitops_tool(slot):
                self._terminal.print(
                    f"{tool} manages {slot.name}. Its activity check is not active until you commit it to Git."
                )
        slots = [slot for slot in slots if not find_gitops_tool(slot)]
        if slots and not self._may_apply(f"the activity check of {', '.join(slot.name for slot in slots)}"):
            self._terminal.print("The activity check is not active yet. Commit it to Git, or apply it with:")
            self._terminal.print(f"  {again} --apply")
            return
        for slot in slots:
            fields = {ACTIVITY_CHECK: self._added_checks[slot.name]}
            is_in_file = bool(self._find_spec(slot.name, self._read_file()).get(ACTIVITY_CHECK))
            if add_to_slot(self._installation, slot, fields, is_in_file=is_in_file).spec.activity_check is None:
                raise CommandError(
                    "the cluster does not support spec.activityCheck. Upgrade the operator and its CRDs."
                )
            self._terminal.print(f"Applied the activity check of {slot.name}. The machine stays on if the check fails.")

    def _may_apply(self, what: str) -> bool:
        decision = self._options.apply
        return self._terminal.confirm(f"Apply {what} now?", default=True) if decision is None else decision

    def _setup_blocks(self, slots: Sequence[Node]) -> dict[str, list[str]]:
        """Return each block of setup commands with the hosts to run it on."""
        commands: dict[str, dict[str, None]] = {}  # The inner dict is an ordered set.
        for slot in slots:
            steps = {step.driver: step for _, step in _steps(slot)}
            for step in [step for _, step in _steps(slot) if step.driver == "ssh"]:
                settings = step.settings
                host = settings["host"] if settings.get("otherHost") else slot.name
                key = self._session.credentials.public_key(settings["secretName"])
                commands.setdefault(host, {})[machine_setup.ssh_commands(settings, key)] = None
                restarts_kubelet = slot.spec.power and slot.spec.power.sleep is Sleep.RESTART and not slot.spec.probe
                if restarts_kubelet and not settings.get("otherHost"):
                    commands[host][machine_setup.RESTART_KUBELET_COMMANDS] = None
            if check_commands := prepare_check(self._session, slot):
                commands.setdefault(slot.name, {})[check_commands] = None
            if "wakeOnLan" in steps and "talos" not in steps:  # Talos has no shell.
                commands.setdefault(slot.name, {})[machine_setup.WAKE_ON_LAN_COMMANDS] = None
        hosts_by_block: dict[str, list[str]] = {}
        for host, parts in commands.items():
            hosts_by_block.setdefault(machine_setup.as_root_block("".join(parts)), []).append(host)
        return hosts_by_block

    def _write_file(self) -> None:
        if not self._to_write:
            return
        file = self._options.file
        try:
            existing = file.read_text(encoding="utf-8") if file.exists() else ""
            with file.open("a", encoding="utf-8") as stream:
                stream.write(("\n" if existing and not existing.endswith("\n") else "") + as_yaml(self._to_write))
        except OSError as error:
            raise CommandError(f"cannot write {file}: {error.strerror}. Choose another path with --file.") from error
        self._terminal.print(
            f"{'Added to' if existing else 'Wrote'} {file}. It has no credentials, so you can keep it in Git."
        )

    def _save_secrets(self) -> bool:
        """Create or print the new Secrets. Return whether all Secrets are in the cluster."""
        secrets = self._session.credentials.manifests()
        if secrets and self._options.print_secrets:
            typer.echo(as_yaml(secrets), nl=False)
            self._terminal.print("Printed the new Secrets. Encrypt or apply them now, because init keeps no copy.")
            return False
        for body in secrets:
            self._installation.as_kubectl.create_json(Secret, body, self._installation.namespace)
            self._terminal.print(
                f"Created Secret {body['metadata']['name']} in namespace {self._installation.namespace}."
            )
        return True

    def _apply(self, slots: Sequence[Node]) -> bool:
        """Create the slots and their Groups if the user agrees, and wait until the machines are claimed."""
        nodes = [slot for slot in slots if not slot.spec.probe]
        groups = list(filter(None, map(self._find_group, sorted({slot.group for slot in nodes}))))
        for group in groups:
            self._terminal.print(describe_power_off(group, has_cluster_autoscaler=self._installation.has_autoscaler))
        for line in preview_pods(self._installation, groups, nodes) if nodes else ():
            self._terminal.print(line)
        self._terminal.print("If init applies the file, each running machine stays on until its power test passes.")
        if not self._may_apply(str(self._options.file)):
            return False
        missing_groups = {slot.group for slot in slots} - self._installation.groups.keys()
        needed: dict[type[KubeObject], set[str]] = {Group: missing_groups, Node: {slot.name for slot in slots}}
        for kind, names in needed.items():
            for body in (*self._in_file, *self._to_write):
                if body["kind"] == kind.resource.kind and body["metadata"]["name"] in names:
                    create_from_file(self._installation, kind, body)
        self._wait_until_ready(slots)
        return True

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


def _steps(slot: Node) -> Iterator[tuple[Operation, DriverStep]]:
    """Yield the slot's drivers with their operations. A slot that uses scripts has none."""
    if slot.spec.power is not None:
        yield from (("startup", step) for step in driver_steps(slot.spec.power, PowerAction.ON))
        yield from (("shutdown", step) for step in driver_steps(slot.spec.power, PowerAction.OFF))


def _uses_ssh(slot: Node) -> bool:
    check = slot.spec.activity_check
    return bool(check and check.ssh) or any(step.driver == "ssh" for _, step in _steps(slot))
