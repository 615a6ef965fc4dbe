"""The validating webhooks for slots (Node) and pools (Group)."""

import re
from functools import partial
from typing import TYPE_CHECKING, Final

from homelab_api.addresses import invalid_addresses, url_fix
from homelab_api.driver_catalog import DRIVERS, is_relay
from homelab_api.http_requests import SECRET_PLACEHOLDER
from homelab_api.partial import UNKNOWN_NAME
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.lifecycle.jobs.command import check_request
from homelab_autoscaler.maintenance.plan import maintenance_notes, validate_maintenance
from homelab_autoscaler.provider.options import parse_threshold
from homelab_autoscaler.provider.template import missing_capacity_message
from homelab_autoscaler.runtime.webhook import AdmissionRequest, Decision, FieldCause, allow
from homelab_autoscaler.schedule.validation import Blocks, FieldError, pattern_warnings, validate_patterns
from homelab_autoscaler.slot.depends_on import describe_cycle
from homelab_autoscaler.slot.device_conflicts import devices_of_slot, find_device_conflicts, index_by_device
from homelab_autoscaler.slot.empty_keys import empty_key_notes
from homelab_autoscaler.slot.node_protection import NodeProtection
from homelab_autoscaler.slot.node_slots import node_slots
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_autoscaler.slot.taint_conflicts import HIDDEN_TAINTS_FIX, conflicting_taints, describe_hidden_taints
from homelab_autoscaler.webhook.rejection import reject
from homelab_autoscaler.webhook.scheduled_machines import new_causes, new_notes
from homelab_autoscaler.webhook.standalone import ignored_client_errors, standalone_warnings

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.slot.device_conflicts import DeviceConflict, SlotsByDevice
    from homelab_autoscaler.slot.pod_policy import PodPolicy

_NODE_NAME_PATH = "spec.kubernetesNodeName"
_RISKY_SETTINGS: Final = {
    "cutRunning": "removes power even if the machine is still running, which can lose data. If the device measures "
    "power, shut the machine down first and set idleBelowWatts instead",
    "hardAfterSeconds": "forces power off if the shutdown takes longer, which can lose data. Allow enough time",
    "hardIfNoSoft": "forces power off without a shutdown if the device offers none, which can lose data",
    "insecureSkipVerify": "accepts any certificate, so others on the network can read the credentials. Set "
    "certificateSha256 or caSecretName instead",
    "legacyTls": "allows outdated TLS versions and ciphers. Remove it after you update the device's firmware",
}


class SlotValidator:
    """Checks a slot's metadata, node name, devices, activity check, taints, pod specs and `spec.killIfCommands`.

    Args:
        get_group: Returns a Group by namespace and name, or None.
        slots_of_node: Returns the slots that refer to a Kubernetes node name.
        claims_of_slot: Returns the claims of a slot, given its namespace and name.
        policy: Restricts what a slot's Job pods may use, such as ServiceAccounts and Secrets.
        is_reclaimed: Returns whether a slot has a NodeReclaim, given its namespace and name.
        allowed_nodes: Shell patterns of the nodes that slots may name. Empty allows all.
        device_index: Returns a function that looks up slots by power device.
        get_slot: Returns a slot by namespace and name, or None.
        probe_errors: Returns the errors in the addresses of a slot's probe.
    """

    def __init__(
        self,
        get_group: Callable[[str, str], Group | None],
        slots_of_node: Callable[[str], Iterable[Node]],
        claims_of_slot: Callable[[str, str], Iterable[NodeClaim]],
        policy: PodPolicy,
        is_reclaimed: Callable[[str, str], bool],
        *,
        allowed_nodes: tuple[str, ...] = (),
        device_index: Callable[[], SlotsByDevice] = lambda: index_by_device(()),
        get_slot: Callable[[str, str], Node | None] = lambda _namespace, _name: None,
        probe_errors: Callable[[Node | None], Iterable[FieldError]] = lambda _: (),
    ) -> None:
        self._probe_errors = probe_errors
        self._device_index = device_index
        self._protection = NodeProtection(allowed_nodes=allowed_nodes)
        self._get_group, self._get_slot = get_group, get_slot
        self._slots_of_node = slots_of_node
        self._claims_of_slot = claims_of_slot
        self._policy = policy
        self._is_reclaimed = is_reclaimed

    def __call__(self, request: AdmissionRequest) -> Decision:
        """Validate an admission request."""
        if request.operation not in {"CREATE", "UPDATE"} or request.subresource:
            return allow()
        slot = request.decode(Node)
        if slot.deleting:
            return allow()
        old = request.decode_old(Node) if request.operation == "UPDATE" else None
        conflicts = find_device_conflicts(slot, self._device_index())
        causes = [
            *_validate_group_labels(slot, old),
            *self._validate_node_name(slot, old),
            *_validate_devices(conflicts, old),
            *new_causes(_address_errors(slot), _address_errors(old)),
            *new_causes(self._probe_errors(slot), self._probe_errors(old)),
            *new_causes(ignored_client_errors(slot), ignored_client_errors(old)),
            *new_causes(_requests_errors(slot), _requests_errors(old)),
            *_validate_activity_check(slot, old),
            *self._validate_hosts(slot, old),
            *self._validate_taints(slot, old),
            *self._validate_pod_specs(slot, old),
            *self._validate_process_patterns(slot, old),
        ]
        warnings = [*self._warnings(slot), *new_notes(empty_key_notes, slot, old)]
        if old is None or old.spec.power != slot.spec.power or old.spec.activity_check != slot.spec.activity_check:
            warnings += (*_power_warnings(slot), *_startup_warnings(slot))
        if conflicts and not causes:
            warnings.append(str(conflicts[0]))
        if causes:
            return reject(causes, warnings)
        return allow(*warnings)

    def _validate_node_name(self, slot: Node, old: Node | None) -> Iterable[FieldCause]:
        """Check a new or changed node name. No two slots may have the same one."""
        name = slot.spec.kubernetes_node_name
        if old is not None:
            if old.spec.kubernetes_node_name == name:
                return
            if old.spec.kubernetes_node_name != UNKNOWN_NAME:  # A name that cannot be parsed may be corrected.
                yield from self._validate_node_name_change(slot)
        if violation := self._protection.name_violation(name):
            yield FieldCause(_NODE_NAME_PATH, f"Forbidden: {violation}", "FieldValueForbidden")
        for other in self._slots_of_node(name) if name else ():
            if (other.namespace, other.name) != (slot.namespace, slot.name):
                text = (
                    f'Duplicate value: "{name}" is already used by another slot. A node can have only one slot. Run '
                    "`kubectl get nodes.infra.homecluster.dev -A` to find it"
                )
                yield FieldCause(_NODE_NAME_PATH, text, "FieldValueDuplicate")
                return

    def _validate_node_name_change(self, slot: Node) -> Iterable[FieldCause]:
        """Reject a new node name while the slot has an active claim or is reclaimed."""
        for claim in self._claims_of_slot(slot.namespace, slot.name):
            if claim.active:
                text = (
                    f"Forbidden: cannot be changed while the slot has an active NodeClaim. Run `homelab-autoscaler "
                    f"off {slot.name} --wait` first"
                )
                yield FieldCause(_NODE_NAME_PATH, text, "FieldValueForbidden")
                return
        # The reclaim would otherwise eject the pods from the new node.
        if self._is_reclaimed(slot.namespace, slot.name):
            text = (
                "Forbidden: cannot be changed while the machine is reclaimed. Run `homelab-autoscaler return "
                f"{slot.name}` first"
            )
            yield FieldCause(_NODE_NAME_PATH, text, "FieldValueForbidden")

    def _validate_hosts(self, slot: Node, old: Node | None) -> Iterable[FieldCause]:
        """Reject a cycle if the slot gets a new host. A missing host is allowed, because it may be applied later."""
        is_extended = set(slot.spec.depends_on) - set(old.spec.depends_on if old else ())
        if is_extended and (cycle := describe_cycle(slot, partial(self._get_slot, slot.namespace))):
            yield FieldCause("spec.dependsOn", f"Forbidden: {cycle}", "FieldValueForbidden")

    def _validate_taints(self, slot: Node, old: Node | None) -> Iterable[FieldCause]:
        """Reject taints in the slot's spec that conflict with its Group, unless they conflicted before the update."""
        group = self._get_group(slot.namespace, slot.group) if slot.group else None
        if group is None:
            return
        old_violations = set(conflicting_taints(old, group)) if old is not None and old.group == slot.group else set()
        for path, text in conflicting_taints(slot, group):
            is_slot_taint = path.startswith("spec.")  # The paths of the Group's own taints begin with "Group".
            if is_slot_taint and (path, text) not in old_violations:
                yield FieldCause(path, f"Invalid value: {text}", "FieldValueInvalid")

    def _validate_pod_specs(self, slot: Node, old: Node | None) -> Iterable[FieldCause]:
        """Reject only new policy violations, so that a slot that predates the policy can still be edited."""
        old_violations = set(self._policy.violations(old)) if old is not None else set()
        for path, text in self._policy.violations(slot):
            if (path, text) not in old_violations:
                yield FieldCause(path, f"Forbidden: {text}", "FieldValueForbidden")

    def _validate_process_patterns(self, slot: Node, old: Node | None) -> Iterable[FieldCause]:
        old_patterns = set(old.spec.kill_if_commands) if old is not None else set()
        for error in validate_patterns(slot.spec.kill_if_commands):
            if error.value not in old_patterns:
                yield FieldCause(error.field, f"Invalid value: {error.message}", "FieldValueInvalid")

    def _warnings(self, slot: Node) -> Iterable[str]:
        yield from standalone_warnings(slot)
        yield from pattern_warnings(slot.spec.kill_if_commands)
        group = self._get_group(slot.namespace, slot.group) if slot.group else None
        yield from _taint_warnings([slot], group)
        if not slot.group:
            yield 'the slot is not in a pool. Set its label "infra.homecluster.dev/group" to the name of a Group'
        elif group is None:
            yield (
                f'Group "{slot.group}" does not exist in namespace "{slot.namespace}". The machine is not managed '
                "until you create it"
            )
        if slot.spec.reclaim_pod_spec is not None:
            yield (
                "spec.reclaimPodSpec leaves the machine running outside the cluster. A power-on command alone does "
                "not bring it back, so make sure that the startup also rejoins a running machine"
            )
        for path, text in self._policy.tokens_not_mounted(slot):
            yield f"{path}: {text}"


def _validate_group_labels(slot: Node, old: Node | None) -> Iterable[FieldCause]:
    """Reject only a new conflict, so that the operator can still update a slot that was stored with one."""
    if slot.group_conflict and (old is None or old.group_conflict != slot.group_conflict):
        yield FieldCause("metadata.labels", f"Invalid value: {slot.group_conflict}", "FieldValueInvalid")


def _validate_devices(conflicts: Iterable[DeviceConflict], old: Node | None) -> Iterable[FieldCause]:
    """Reject only devices that are new to the slot, so that a slot with a conflict can still be edited."""
    old_devices = {device for _, device in devices_of_slot(old)} if old else set()
    first_by_path: dict[str, DeviceConflict] = {}
    for conflict in conflicts:
        if conflict.device not in old_devices:
            first_by_path.setdefault(conflict.path, conflict)
    for path, conflict in first_by_path.items():
        yield FieldCause(path, f"Duplicate value: {conflict.problem}. {conflict.fix}", "FieldValueDuplicate")


def _taint_warnings(slots: Iterable[Node], group: Group | None) -> list[str]:
    return [f"{text}. {HIDDEN_TAINTS_FIX}" for slot in slots if (text := describe_hidden_taints(slot, group))]


def _validate_activity_check(slot: Node, old: Node | None) -> Iterable[FieldCause]:
    """Reject only new errors, so that a slot that was stored with one can still be edited. Its Job reports them."""
    old_errors = set(_activity_check_errors(old)) if old else set()
    for path, text in _activity_check_errors(slot):
        if (path, text) not in old_errors:
            yield FieldCause(path, f"Invalid value: {text}", "FieldValueInvalid")


def _activity_check_errors(slot: Node) -> Iterable[tuple[str, str]]:
    if (check := check_request(slot)) is None:
        return
    yield from check.conflicts()
    path, request = "spec.activityCheck.http", check.step.settings.get("request", {})
    if (placeholder := SECRET_PLACEHOLDER.search(str(request))) and "secretName" not in check.step.settings:
        yield f"{path}.secretName", f'"{placeholder[0]}" in the request needs a Secret. Set secretName'
    try:
        re.compile(request.get("pattern", ""))
    except (re.error, OverflowError) as error:
        yield f"{path}.request.pattern", f'"{request["pattern"]}" is not a regular expression ({error}). Correct it'


def _connections(slot: Node) -> Iterable[tuple[str, str, JsonObject]]:
    """Yield the field path, name and settings of each power driver and of the activity check."""
    yield from slot.spec.power.drivers() if slot.spec.power else ()
    yield from slot.spec.activity_check.methods() if slot.spec.activity_check else ()


def _address_errors(slot: Node | None) -> list[FieldError]:
    return [
        FieldError(f"{path}.{field}", value, fix, Blocks.NOTHING)
        for path, driver, settings in (_connections(slot) if slot else ())
        for field, value, fix in invalid_addresses(driver, settings)
    ]


def _requests_errors(slot: Node | None) -> list[FieldError]:
    """Reject an invalid value, and each unknown key. A misspelled `until` would mean that the mode has no end."""
    if slot is None:
        return []
    key = StoredRequests.annotation
    fix = """use the commands `on` and `off`, or a value such as {"off":{"until":"2030-01-31T18:00:00Z"}}"""
    if StoredRequests.is_damaged(slot):
        return [FieldError(f"metadata.annotations[{key}]", slot.metadata.annotations[key], fix, Blocks.NOTHING)]
    return [
        FieldError(f"metadata.annotations[{key}]", ".".join(path), fix, Blocks.NOTHING, "is an unknown key")
        for path in StoredRequests.unknown_keys(slot)
    ]


def _power_warnings(slot: Node) -> Iterable[str]:
    """Warn about driver settings that can lose data or expose credentials."""
    for path, driver, settings in _connections(slot):
        yield from (f"{path}.{field} {risk}" for field, risk in _RISKY_SETTINGS.items() if settings.get(field))
        # Most smart plugs have no HTTPS, so their owners could not act on this warning.
        if DRIVERS[driver].two_way and str(settings.get("address")).startswith("http:"):
            yield f"{path}.address is not encrypted, so others on the network can control the device. Use https://"


def _startup_warnings(slot: Node) -> Iterable[str]:
    """Warn about a startup that cannot boot the machine from the state in which the shutdown leaves it."""
    power = slot.spec.power
    if (
        power is None
        or power.startup is None
        or slot.spec.shutdown_pod_spec
        or not power.has_known_driver(power.startup)
    ):
        return
    (path, driver, settings), *shutdown = power.drivers()
    removes_power = any(is_relay(name, step) for _, name, step in shutdown)
    if driver == "wakeOnLan" and removes_power:
        yield f"{path} cannot boot a machine whose power the shutdown removes. Use the same relay for the startup"
    elif is_relay(driver, settings) and not shutdown:
        yield f"{path} cannot boot the machine while the relay is on. Add a shutdown, or use Wake-on-LAN"
    elif is_relay(driver, settings) and not removes_power and not settings.get("idleBelowWatts"):
        yield f"{path} cannot boot the machine while the relay is on. Set idleBelowWatts, or add it to the shutdown"


def _maintenance_errors(group: Group | None) -> list[FieldError]:
    return validate_maintenance(group.spec.maintenance) if group and group.spec.maintenance else []


def _ups_errors(group: Group | None) -> list[FieldError]:
    address = group.spec.ups.nut.address if group and group.spec.ups else ""
    fix = address and url_fix(address)
    return [FieldError("spec.ups.nut.address", address, fix, Blocks.NOTHING)] if fix else []


def _tariff_errors(group: Group | None) -> list[FieldError]:
    tariff = group.spec.energy if group else None
    if tariff is None or bool(tariff.price_per_kwh) == bool(tariff.currency):
        return []
    field, other = ("currency", "pricePerKWh") if tariff.currency else ("pricePerKWh", "currency")
    value, fix = tariff.currency or tariff.price_per_kwh or "", "set both, such as 0.32 and EUR, or neither"
    return [FieldError(f"spec.energy.{field}", value, fix, Blocks.NOTHING, f"needs {other}")]


class GroupValidator:
    """Rejects a Group with invalid taints, maintenance windows, UPS address or price, and warns about other fields.

    Args:
        slots_of_group: Returns the slots of a Group, given its namespace and name.
    """

    def __init__(self, slots_of_group: Callable[[str, str], Iterable[Node]]) -> None:
        self._slots_of_group = slots_of_group

    def __call__(self, request: AdmissionRequest) -> Decision:
        """Validate an admission request."""
        if request.operation not in {"CREATE", "UPDATE"} or request.subresource:
            return allow()
        group = request.decode(Group)
        old = request.decode_old(Group) if request.operation == "UPDATE" else None
        slots = list(self._slots_of_group(group.namespace, group.name))
        warnings = [*self._warnings(group, slots), *new_notes(empty_key_notes, group, old)]
        warnings += new_notes(maintenance_notes, group, old)
        causes = [] if group.deleting else list(self._validate_taints(group, old, slots))
        causes += new_causes(_maintenance_errors(group), _maintenance_errors(old))
        causes += new_causes(_ups_errors(group), _ups_errors(old))
        causes += new_causes(_tariff_errors(group), _tariff_errors(old))
        return reject(causes, warnings) if causes else allow(*warnings)

    def _validate_taints(self, group: Group, old: Group | None, slots: Iterable[Node]) -> Iterable[FieldCause]:
        slot_taints = {(taint.key, taint.effect) for slot in slots for taint in slot.spec.node_taints}
        old_taints = {(taint.key, taint.effect) for taint in old.spec.node_readiness_taints} if old else set()
        for taint in group.spec.node_readiness_taints:
            if (taint.key, taint.effect) in slot_taints - old_taints:
                yield FieldCause(
                    "spec.nodeReadinessTaints",
                    f'Invalid value: "{taint.key}:{taint.effect}" is also in spec.nodeTaints of a slot in this pool, '
                    "so its node would never become ready. Remove it from one of the two lists",
                    "FieldValueInvalid",
                )

    def _warnings(self, group: Group, slots: Sequence[Node]) -> Iterable[str]:
        yield from _taint_warnings(slots, group)
        if slots and group.spec.min_size > (size := len(node_slots(slots))):
            kind = "slots" if size == len(slots) else "slots for nodes"
            yield (
                f"spec.minSize is {group.spec.min_size}, but the pool has only {size} {kind}. Add slots, or lower "
                "spec.minSize"
            )
        thresholds = {
            "scaleDownUtilizationThreshold": group.spec.scale_down_utilization_threshold,
            "scaleDownGpuUtilizationThreshold": group.spec.scale_down_gpu_utilization_threshold,
        }
        for field, text in thresholds.items():
            if parse_threshold(text, default=0) > 1:
                yield (
                    f'spec.{field} is "{text}", so even a fully used machine counts as underused. Use a fraction, '
                    'such as "0.5" for 50%'
                )
        capacity_warning = missing_capacity_message(group, slots)
        if capacity_warning:
            yield capacity_warning
