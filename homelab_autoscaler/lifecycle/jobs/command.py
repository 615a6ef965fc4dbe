"""Translates a slot's power settings into what its Job runs: a user script or a built-in power driver.

A script is the slot's `startupPodSpec` or `shutdownPodSpec`. Probes, which only query a device, are built here too.

Wake-on-LAN needs special placement. Its broadcast packets leave neither the pod network nor the LAN, so the Job uses
the host network of a Node that the user has labelled as being on the machine's LAN. See docs/design/power-drivers.md.
"""

import hashlib
import json
from dataclasses import dataclass, replace
from itertools import count
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.driver_catalog import (
    CHECK_METHODS,
    PROBE_DRIVERS,
    SHUTDOWN_DRIVERS,
    STARTUP_DRIVERS,
    TWO_WAY_DRIVERS,
    is_relay,
    reports_state,
)
from homelab_api.v2alpha1 import MinimalPodSpec
from homelab_api.v2alpha1.power import Placement, PowerOn
from homelab_autoscaler import package_version
from homelab_autoscaler.power.request import (
    CHECK_CONTAINER,
    COMMAND,
    ENV_MESSAGE_PATH,
    ENV_REQUEST,
    ENV_SECRET_DIRS,
    ENV_UNSUSPEND_TOKEN,
    MESSAGE_PATH,
    PROBE_COMMAND,
    SECRETS_PATH,
    CheckRequest,
    DriverStep,
    PowerAction,
    PowerRequest,
)
from homelab_autoscaler.slot import annotation_values
from homelab_autoscaler.slot.boot import Boot
from homelab_autoscaler.slot.following_apps import FollowingApps
from homelab_autoscaler.slot.ssh_ports import probed_ssh_ports

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Sequence

    from homelab_api.core import CoreNode
    from homelab_api.meta import JsonObject, KubeModel
    from homelab_api.v2alpha1 import Node, SlotPower
    from homelab_api.v2alpha1.pod import ContainerSpec

PROBE_TIMEOUT_SECONDS: Final = 120
CHECK_CONTAINER_SECONDS: Final = 90
"""The time for a check before a user's container. It is added to the Job's timeout."""
_DRIVER_RESOURCES: Final = {"requests": {"cpu": "10m", "memory": "128Mi"}, "limits": {"memory": "128Mi"}}


@dataclass(frozen=True, slots=True)
class PowerCommand:
    """What a lifecycle Job runs.

    Attributes:
        pod: The container that sends the power command, and its scheduling settings.
        request: The instructions for the power drivers, or None for a script.
        before: A user container that must succeed before the power command.
        after: A user container that runs after the power command.
        lan: The LAN that the Job must reach through the host network, or "" to use the pod network.
        check: The activity check that must succeed before a script or `before` starts.
    """

    pod: MinimalPodSpec
    request: PowerRequest | None = None
    before: ContainerSpec | None = None
    after: ContainerSpec | None = None
    lan: str = ""
    check: PowerCommand | None = None

    def digest(self) -> str:
        """Return a hash of the command and the operator version, used to detect outdated Jobs."""
        containers = [spec.to_json() if spec else None for spec in (self.pod, self.before, self.after)]
        request = self.request.to_json() if self.request else ""
        text = json.dumps([package_version(), containers, request, self.check and self.check.digest()], sort_keys=True)
        return hashlib.sha256(text.encode()).hexdigest()[:16]


def build_power_command(slot: Node, action: PowerAction, image: str, *, keep_relay_on: bool = False) -> PowerCommand:
    """Return the command that powers the slot's machine on or off.

    Args:
        slot: The slot.
        action: On or off.
        image: The operator's image, which contains the power drivers.
        keep_relay_on: See `PowerRequest`.
    """
    spec = slot.spec
    script = spec.startup_pod_spec if action is PowerAction.ON else spec.shutdown_pod_spec
    if script is not None or spec.power is None:
        # The empty pod is a placeholder for an invalid slot that has neither a script nor a driver.
        return PowerCommand(script or MinimalPodSpec(image=""))
    # This is None if one driver directly under `spec.power` handles both directions.
    action_spec = spec.power.startup if action is PowerAction.ON else spec.power.shutdown
    timeout = spec.power.timeout_for(action_spec)
    pod = _driver_pod(image, COMMAND, timeout, action_spec)
    steps = [_with_last_address(step, slot) for step in driver_steps(spec.power, action)]
    last = Boot.read(slot).command
    if action is PowerAction.ON and uses_wake_on_lan(slot) and last.is_stopping and not last.last_heartbeat:
        # A probe can mistake a network outage for a boot. Only a resume needs one, because it keeps the boot ID.
        probing: JsonObject = {} if spec.power.sleep else {"lastAddress": ""}
        steps = [replace(step, settings={**step.settings, **probing, SHUTTING_DOWN: True}) for step in steps]
    request = _power_request(slot, action, steps, timeout)
    if action is PowerAction.ON:
        ports = tuple(port for step in driver_steps(spec.power, PowerAction.OFF) if (port := step.machine_port))
        request = replace(request, machine_ports=ports, keep_relay_on=keep_relay_on)
    else:
        request = replace(request, is_ssh_probed=bool(probed_ssh_ports(slot)))
    if isinstance(action_spec, PowerOn):
        return PowerCommand(pod, request, after=action_spec.after, lan=lan_of_steps(request.steps))
    return PowerCommand(pod, request, before=action_spec.before if action_spec else None)


def _power_request(slot: Node, action: PowerAction, steps: Sequence[DriverStep], timeout: int) -> PowerRequest:
    verified = set(slot.status.meters.verified if slot.status.meters else ()) & {step.meter_id for step in steps}
    return PowerRequest(action, tuple(steps), timeout, verified_meters=tuple(sorted(verified)))


def meter_ids(slot: Node) -> set[str]:
    """Return the IDs of the meters that the slot's spec uses to tell whether the machine is running."""
    return {step.meter_id for step in _probe_steps(slot) if step.meter_id}


def _with_last_address(step: DriverStep, slot: Node) -> DriverStep:
    """Add the machine's last known address to a Wake-on-LAN step, so that the packet goes to that network."""
    probed = slot.status.probe.address if slot.status.probe else ""
    address = annotation_values.read_address(probed or slot.metadata.annotations.get(names.ANNOTATION_LAST_ADDRESS))
    if step.driver != WAKE_ON_LAN or not address:
        return step
    return replace(step, settings={**step.settings, "lastAddress": address})


def build_power_probe_command(slot: Node, image: str) -> PowerCommand | None:
    """Return a command that queries the machine's power state, or None if no driver of the slot can."""
    step = state_reporting_step(slot)
    if slot.spec.power is None or step is None:
        return None
    return _probe_command(slot, [step], slot.spec.power.shutdown or slot.spec.power.startup, image)


def state_reporting_step(slot: Node) -> DriverStep | None:
    """Return the step that reports the machine's power state best, or None if no driver of the slot can."""
    steps = _probe_steps(slot)
    return steps[-1] if steps and reports_state(steps[-1].driver, steps[-1].settings) else None


def build_access_check_command(slot: Node, image: str) -> PowerCommand | None:
    """Return a command that checks every driver of the slot and queries the power state. None if it has no driver."""
    power = slot.spec.power
    return None if power is None else _probe_command(slot, _probe_steps(slot), power.shutdown or power.startup, image)


def has_counters(slot: Node) -> bool:
    """Return whether the slot's check measures the machine's load. A node's does not, because pods always run."""
    check = slot.spec.activity_check
    return bool(slot.spec.probe and check and check.ssh and not check.ssh.get("command"))


def check_request(slot: Node) -> CheckRequest | None:
    """Return the slot's activity check, or None if it has none."""
    check, power = slot.spec.activity_check, slot.spec.power
    steps = _configured_steps(check, CHECK_METHODS) if check else ()
    if not steps:
        return None
    shutdown = driver_steps(power, PowerAction.OFF) if power else ()
    volumes = slot.spec.shutdown_pod_spec.volumes if slot.spec.shutdown_pod_spec else ()
    return CheckRequest(
        steps[0],
        sleeps=bool(power and power.sleep),
        uses_counters=has_counters(slot) or None,
        shutdown=tuple(step for step in shutdown if step.driver == steps[0].driver),
        script_secrets=tuple(volume.secret_name for volume in volumes if volume.secret_name),
        ignored_clients=FollowingApps.read(slot).node_addresses,
    )


def build_activity_check_command(slot: Node, check: CheckRequest, image: str) -> PowerCommand:
    """Return a probe that runs only the activity check, on the nodes that may run the shutdown."""
    shutdown = slot.spec.shutdown_pod_spec or (slot.spec.power.shutdown if slot.spec.power else None)
    probe = _probe_command(slot, (), shutdown, image)
    assert probe.request is not None
    return replace(probe, request=replace(probe.request, check=check))


def with_activity_check(command: PowerCommand, check: CheckRequest, image: str) -> PowerCommand:
    """Return a shutdown in which the check precedes each driver command and the user's container."""
    if command.request is None or command.before is not None:
        pod = MinimalPodSpec(image=image, command=list(COMMAND), resources=_DRIVER_RESOURCES)
        request = PowerRequest(PowerAction.OFF, (), CHECK_CONTAINER_SECONDS, check=check)
        command = replace(command, check=PowerCommand(pod, request))
    return replace(command, request=replace(command.request, check=check)) if command.request else command


def _probe_steps(slot: Node) -> list[DriverStep]:
    """Return the slot's distinct steps. The one that reports the power state best is last, so its answer counts."""
    power = slot.spec.power
    steps: list[DriverStep] = []
    for step in (*driver_steps(power, PowerAction.ON), *driver_steps(power, PowerAction.OFF)) if power else ():
        if (without_wait := replace(step, then_wait_seconds=0)) not in steps:
            steps.append(without_wait)
    return sorted(steps, key=_probe_preference)


def _probe_preference(step: DriverStep) -> tuple[int, ...]:
    """Return a sort key that is highest for the step that reports the power state best."""
    if not reports_state(step.driver, step.settings):
        return ()
    return not is_relay(step.driver, step.settings), -PROBE_DRIVERS.index(step.driver)


def build_mac_lookup_command(slot: Node, image: str) -> PowerCommand | None:
    """Return a command that looks for the machine's MAC address on its LAN, or None without Wake-on-LAN."""
    power = slot.spec.power
    if power is None or not uses_wake_on_lan(slot):
        return None
    steps = [_with_last_address(driver_steps(power, PowerAction.ON)[0], slot)]
    return replace(_probe_command(slot, steps, power.startup, image), lan=lan_of_steps(steps))


def with_transcript(probe: PowerCommand) -> PowerCommand:
    """Return the probe with a transcript in its pod's log."""
    assert probe.request is not None
    steps = probe.request.steps
    if probe.lan:
        steps = tuple(replace(step, settings={**step.settings, "listInterfaces": True}) for step in steps)
    return replace(probe, request=replace(probe.request, steps=steps, debug=True))


def _probe_command(
    slot: Node, steps: Sequence[DriverStep], action_spec: Placement | MinimalPodSpec | None, image: str
) -> PowerCommand:
    pod = _driver_pod(image, PROBE_COMMAND, PROBE_TIMEOUT_SECONDS, action_spec)
    return PowerCommand(pod, _power_request(slot, PowerAction.QUERY, steps, PROBE_TIMEOUT_SECONDS))


def _driver_pod(
    image: str, command: Sequence[str], timeout: int, placement: Placement | MinimalPodSpec | None
) -> MinimalPodSpec:
    return MinimalPodSpec(
        image=image,
        command=list(command),
        timeout_seconds=timeout,
        node_selector=placement.node_selector if placement else {},
        tolerations=placement.tolerations if placement else [],
        resources=_DRIVER_RESOURCES,
    )


def driver_steps(power: SlotPower, action: PowerAction) -> tuple[DriverStep, ...]:
    """Return the driver steps for this action, in execution order."""
    action_spec: Placement | None = power.startup if action is PowerAction.ON else power.shutdown
    if action_spec is None:  # One driver directly under `spec.power` handles both directions.
        return _configured_steps(power, TWO_WAY_DRIVERS)
    sequence = getattr(action_spec, "sequence", None)  # Only a shutdown can be a sequence.
    if sequence:
        return tuple(
            step for entry in sequence for step in _configured_steps(entry, SHUTDOWN_DRIVERS, entry.then_wait_seconds)
        )
    return _configured_steps(action_spec, STARTUP_DRIVERS if action is PowerAction.ON else SHUTDOWN_DRIVERS)


def confirms_power_off(slot: Node) -> bool:
    """Return whether the slot's shutdown ends with a device that reports the power state. SSH and Talos do not."""
    power = None if slot.spec.shutdown_pod_spec else slot.spec.power
    steps = driver_steps(power, PowerAction.OFF) if power else ()
    return bool(steps) and reports_state(steps[-1].driver, steps[-1].settings)


def _configured_steps(spec: KubeModel, drivers: tuple[str, ...], then_wait_seconds: int = 0) -> tuple[DriverStep, ...]:
    """Return a step for each of `drivers` whose field is set in `spec`."""
    configured: JsonObject = spec.to_json()
    return tuple(
        DriverStep(driver, configured[driver], then_wait_seconds) for driver in drivers if driver in configured
    )


_SECRET_VOLUME_PREFIX: Final = "power-secrets"  # noqa: S105 - a name, not a credential
_SECRET_FILE_MODE: Final = 0o444


def configure_driver_container(
    container: JsonObject, request: PowerRequest, used_names: Collection[str] = ()
) -> list[JsonObject]:
    """Add the environment variables and Secret mounts that the power drivers need to the container.

    The request is passed as a pod annotation through the downward API. In a plain variable, Kubernetes would expand
    dollar signs and so alter commands. The check container's request has them escaped. Secrets are mounted as files.

    Args:
        container: The driver's container, modified in place. It has no volume mounts yet.
        request: The instructions for the driver.
        used_names: Volume names that other containers of the pod already use.

    Returns:
        The volumes to add to the pod.
    """
    of_steps, check = {name for step in request.steps for _, name in step.secrets()}, request.check
    of_check = {*dict(check.step.secrets()).values(), *check.shutdown_secrets()} if check else set()
    secret_names = sorted(of_steps | of_check)
    secret_paths = {name: f"{SECRETS_PATH}/{name}" for name in secret_names}
    numbered_names = (f"{_SECRET_VOLUME_PREFIX}-{number}" for number in count())
    free_names = (name for name in numbered_names if name not in used_names)
    volume_by_secret = {name: next(free_names) for name in secret_names}
    request_variable = _env_from_annotation(ENV_REQUEST, names.ANNOTATION_POWER_REQUEST)
    if container["name"] == CHECK_CONTAINER:  # The annotation belongs to the container with the power command.
        request_variable = {"name": ENV_REQUEST, "value": request.to_json().replace("$", r"\u0024")}
    container["env"] += [
        request_variable,
        _env_from_annotation(ENV_UNSUSPEND_TOKEN, names.ANNOTATION_UNSUSPEND_TOKEN),
        {"name": ENV_SECRET_DIRS, "value": ":".join(secret_paths.values())},
        {"name": ENV_MESSAGE_PATH, "value": MESSAGE_PATH},
    ]
    # Avoid a pull, because the image registry may run on the machine that is still off.
    container["imagePullPolicy"] = "IfNotPresent"
    container["volumeMounts"] = [
        {"name": volume, "mountPath": secret_paths[name], "readOnly": True} for name, volume in volume_by_secret.items()
    ]
    # A probe or an activity check starts without its Secret, so that it can report the missing Secret at once.
    required = () if request.action is PowerAction.QUERY else of_steps
    optional = {name: {} if name in required else {"optional": True} for name in secret_names}
    return [
        {"name": volume, "secret": {"secretName": name, "defaultMode": _SECRET_FILE_MODE, **optional[name]}}
        for name, volume in volume_by_secret.items()
    ]


def _env_from_annotation(variable: str, annotation: str) -> JsonObject:
    return {
        "name": variable,
        "valueFrom": {"fieldRef": {"apiVersion": "v1", "fieldPath": f"metadata.annotations['{annotation}']"}},
    }


WAKE_ON_LAN: Final = "wakeOnLan"
"""The name of the Wake-on-LAN driver's field in the slot spec."""
SHUTTING_DOWN: Final = "shuttingDown"
"""The setting that makes that driver send packets until the machine has gone and returned."""
INDEX_LAN: Final = "lan"
"""Index of Kubernetes Nodes by the LAN that their Wake-on-LAN packets reach."""
_DEFAULT_LAN: Final = "true"
"""The value of the Node's LAN label that a slot uses if it names no LAN."""


def uses_wake_on_lan(slot: Node) -> bool:
    """Return whether the slot's machine is powered on with Wake-on-LAN."""
    return wake_on_lan_mac(slot) is not None


def wake_on_lan_mac(slot: Node) -> str | None:
    """Return the slot's Wake-on-LAN MAC address in lower case with colons, or None."""
    startup = slot.spec.power.startup if slot.spec.power else None
    wake = startup.wake_on_lan if startup else None
    return None if wake is None else str(wake.get("mac")).lower().replace("-", ":")


def lan_of_node(node: CoreNode) -> Iterable[str]:
    """Return a Node's `INDEX_LAN` key, if any. Nodes of a pool are not indexed: lifecycle Jobs never run on them."""
    labels = node.metadata.labels
    is_in_pool = any(key in labels for key in names.POOL_NODE_LABELS)
    return (labels[names.LABEL_LAN],) if names.LABEL_LAN in labels and not is_in_pool else ()


def lan_of_steps(steps: Iterable[DriverStep]) -> str:
    """Return the LAN of the first Wake-on-LAN step, or "" if there is no such step."""
    return next((step.settings.get("lan") or _DEFAULT_LAN for step in steps if step.driver == WAKE_ON_LAN), "")


def lan_affinity(lan: str, labelled_lans: Iterable[str]) -> list[JsonObject]:
    """Return the node affinity expressions that place a Wake-on-LAN Job on the machine's LAN.

    Args:
        lan: The machine's LAN.
        labelled_lans: The LANs that Nodes are labelled with. If `lan` is not among them, any Node is allowed.
    """
    return [{"key": names.LABEL_LAN, "operator": "In", "values": [lan]}] if lan in labelled_lans else []
