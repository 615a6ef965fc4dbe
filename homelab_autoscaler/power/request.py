"""What the operator passes to a power Job: the request, the command and the environment variables."""

import hashlib
import json
from dataclasses import dataclass
from enum import StrEnum
from functools import cache
from typing import TYPE_CHECKING, Final

from pydantic import TypeAdapter, ValidationError, with_config
from pydantic.alias_generators import to_camel

from homelab_api.driver_catalog import CHECK_USER
from homelab_api.meta import JsonObject

if TYPE_CHECKING:
    from collections.abc import Iterator

ENV_REQUEST: Final = "HOMELAB_POWER_REQUEST"
"""The request as JSON. It comes from a pod annotation, because the kubelet would expand `$(VAR)` in a literal."""
ENV_UNSUSPEND_TOKEN: Final = "HOMELAB_UNSUSPEND_TOKEN"  # noqa: S105 - the name of a variable
"""The token that the operator sets when it unsuspends the Job. Without it, the Job sends no command."""
ENV_SECRET_DIRS: Final = "HOMELAB_SECRET_DIRS"  # noqa: S105 - the name of a variable
"""A colon-separated list of directories, one per Secret and named after it."""
ENV_MESSAGE_PATH: Final = "HOMELAB_MESSAGE_PATH"
"""The path of the container's termination message file."""
CONTAINER: Final = "power"
"""The name of the container that runs the drivers."""
CHECK_CONTAINER: Final = "activity-check"
"""The name of the init container that runs the activity check before a user's container."""
COMMAND: Final = ("homelab-autoscaler", "power", "run")
"""The command of a Job that powers a machine on or off."""
PROBE_COMMAND: Final = ("homelab-autoscaler", "power", "probe")
"""The command of a Job that only queries the power state."""
POWER_CYCLE_PAUSE: Final = 10.0
"""Seconds without power in a power cycle, so that the power supply discharges and the machine notices the outage."""
SECRETS_PATH: Final = "/var/run/homelab/secrets"
MESSAGE_PATH: Final = "/dev/termination-log"
_ADDRESS_FIELDS: Final = ("address", "host", "node")
"""The driver settings that can hold the device's address."""
_SECRET_FIELD_SUFFIX: Final = "ecretName"  # noqa: S105 - not a credential
"""Only Secrets named in fields with this suffix are mounted. It matches both `secretName` and `caSecretName`."""
_FIELDS_UNRELATED_TO_METER: Final = (
    _SECRET_FIELD_SUFFIX,
    "certificateSha256",
    "insecureSkipVerify",
    "energyEntity",
    "cutRunning",
)
"""The endings of the settings that can change while the same meter measures the same machine."""
_SSH_PORT: Final = 22
_TALOS_PORT: Final = 50000


class PowerAction(StrEnum):
    """What a power Job does with the machine."""

    ON = "on"
    OFF = "off"
    QUERY = "query"
    """Only query the power state."""


@dataclass(frozen=True, slots=True)
class DriverStep:
    """One step of a request, in which one power driver acts on one device.

    Attributes:
        driver: The name of the slot's field that configures the driver, for example `redfish`.
        settings: The value of that field.
        then_wait_seconds: Seconds to wait before the next step.
    """

    driver: str
    settings: JsonObject
    then_wait_seconds: int = 0

    @property
    def address(self) -> str:
        """The device's address, or "" if the driver does not contact the device directly."""
        values = (self.settings.get(field) for field in _ADDRESS_FIELDS)
        return next((value for value in values if isinstance(value, str) and value), "")

    @property
    def meter_id(self) -> str:
        """A hash of the device, its meter and `idleBelowWatts`, or "" if the step has no such threshold."""
        if not self.settings.get("idleBelowWatts"):
            return ""
        fields = {key: value for key, value in self.settings.items() if not key.endswith(_FIELDS_UNRELATED_TO_METER)}
        return hashlib.sha256(json.dumps([self.driver, fields], sort_keys=True).encode()).hexdigest()[:12]

    @property
    def machine_port(self) -> tuple[str, int] | None:
        """The host and TCP port at which the step contacts the machine's operating system, or None."""
        if self.driver == "ssh" and not self.settings.get("otherHost"):
            return self.address, self.settings.get("port", _SSH_PORT)
        return (self.address, _TALOS_PORT) if self.driver == "talos" else None

    def secrets(self) -> Iterator[tuple[str, str]]:
        """Yield (field, Secret name) for each Secret that the driver reads."""
        for field, value in self.settings.items():
            if field.endswith(_SECRET_FIELD_SUFFIX) and isinstance(value, str) and value:
                yield field, value


@dataclass(frozen=True, slots=True)
class CheckRequest:
    """An activity check, which asks the machine whether it is in use.

    Attributes:
        step: The method, `ssh` or `http`, and its settings from `spec.activityCheck`.
        sleeps: The shutdown only suspends the machine.
        ignores_logins: A user has confirmed a power test although users are logged in.
        uses_counters: Whether the machine's load counts as use. None, for a node, counts only file server traffic.
        shutdown: The shutdown's steps of the same method. The check must not use their key, user or request.
        script_secrets: The Secrets of a custom shutdown pod. The check must not use a key from them.
        is_host: Other machines depend on this one, so a check that cannot rule out guests stops every shutdown.
        is_forced: The shutdown ignores all use except guests.
        ignored_clients: IP addresses whose open files, storage sessions and light traffic do not count as use.
    """

    step: DriverStep
    sleeps: bool = False
    ignores_logins: bool = False
    uses_counters: bool | None = None
    shutdown: tuple[DriverStep, ...] = ()
    script_secrets: tuple[str, ...] = ()
    is_host: bool = False
    is_forced: bool = False
    ignored_clients: tuple[str, ...] = ()

    def shutdown_secrets(self) -> list[str]:
        """Return the Secrets that may contain an SSH key which powers the machine off."""
        of_drivers = (name for step in self.shutdown for _, name in step.secrets())
        return [*of_drivers, *self.script_secrets] if self.step.driver == "ssh" else []

    def conflicts(self) -> Iterator[tuple[str, str]]:
        """Yield (field path, problem and fix) for each setting with which the check could power the machine off."""
        own, found = self.step.settings, {}
        if own.get("secretName") in self.shutdown_secrets():
            found["secretName"] = own["secretName"], "Create a separate key and Secret for the check"
        for other in (step.settings for step in self.shutdown):
            if self.step.driver == "http":
                if _http_request(own, "request") == _http_request(other, "powerOff"):
                    found["request"] = own.get("request", {}).get("path"), "Use a request that changes nothing"
                continue
            user = own.get("user", CHECK_USER)
            if user == other.get("user", "root") and _may_be_same_host(own, other) and not own.get("allowSharedUser"):
                found["user"] = (
                    user,
                    "Use another user, or set allowSharedUser: true if sshd has no ForceCommand for it",
                )
            if own.get("command") and own["command"] == other.get("command"):
                found["command"] = own["command"], "Use a command that changes nothing"
        for field, (value, fix) in found.items():
            problem = f'the shutdown also uses "{value}", so the check could power the machine off'
            yield f"spec.activityCheck.{self.step.driver}.{field}", f"{problem}. {fix}"


def trust_setting(settings: JsonObject) -> str:
    """Return the value of a driver's `certificateSha256` or `caSecretName`, or "" if it has neither."""
    return str(settings.get("certificateSha256") or settings.get("caSecretName") or "")


def _http_request(settings: JsonObject, name: str) -> tuple[str, str, str]:
    request = settings.get(name, {})
    url = settings.get("address", "").rstrip("/") + request.get("path", "")
    return request.get("method", "GET"), url, request.get("body", "")


def _may_be_same_host(check: JsonObject, shutdown: JsonObject) -> bool:
    """A machine can have several names and host keys, so only `otherHost` shows that two hosts may differ."""
    has_same_key = check.get("hostKey", "").split()[:2] == shutdown.get("hostKey", "").split()[:2]
    return not shutdown.get("otherHost") or has_same_key or check.get("host") == shutdown.get("host")


@with_config(alias_generator=to_camel)  # This also applies to the steps.
@dataclass(frozen=True, slots=True)
class PowerRequest:
    """The work of one power Job.

    Attributes:
        action: Power on, power off or query.
        steps: The devices to use, in order. The last one confirms the result. Without any, only `check` runs.
        timeout_seconds: The time from the Job's start until it is terminated.
        debug: Whether a query writes a transcript to the pod's log.
        verified_meters: The `meter_id` of each meter that has measured the running machine in an earlier Job.
        machine_ports: For a startup, the `machine_port` of each shutdown step.
        keep_relay_on: For a startup, whether a relay that is already on must not be turned off and on again.
        check: For a shutdown, the check that must allow it first. A query with a check runs nothing else.
        overrides_use: For a shutdown, whether it ignores logins and inhibitors, as in a power cut.
        is_ssh_probed: For a shutdown, whether the operator's probe shares the limit of the machine's SSH port.
    """

    action: PowerAction
    steps: tuple[DriverStep, ...]
    timeout_seconds: int
    debug: bool = False
    verified_meters: tuple[str, ...] = ()
    machine_ports: tuple[tuple[str, int], ...] = ()
    keep_relay_on: bool = False
    check: CheckRequest | None = None
    overrides_use: bool = False
    is_ssh_probed: bool = False

    def to_json(self) -> str:
        """Serialize the request as one line of JSON. Equal requests produce equal text."""
        data = _codec().dump_python(self, mode="json", by_alias=True, exclude_defaults=True)
        return json.dumps(data, sort_keys=True)  # The Wake-on-LAN admission policy depends on the spaces.

    @classmethod
    def from_json(cls, text: str) -> PowerRequest:
        """Parse a request from JSON.

        Raises:
            ValueError: The text is not a valid request.
        """
        try:
            return _codec().validate_json(text)
        except ValidationError as error:
            raise ValueError(f"invalid power request: {error.errors()[0]['msg']} in {text[:200]!r}") from error


@cache
def _codec() -> TypeAdapter[PowerRequest]:
    return TypeAdapter(PowerRequest)
