"""Works out a machine's `spec.activityCheck`. See docs/guides/activity-check.md."""

from functools import partial
from typing import TYPE_CHECKING

from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.init import discovery
from homelab_autoscaler.cli.init.answers import contradicts, convert
from homelab_autoscaler.cli.init.machine import machine_name, probe_host
from homelab_autoscaler.install.machine_setup import MEASURE_COMMANDS, activity_check_commands
from homelab_autoscaler.install.power_method import ACTIVITY_CHECK, field_schema

if TYPE_CHECKING:
    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.cli.init.settings import Session


def define_check(session: Session, slot: Node, *, requested: bool) -> JsonObject | None:
    """Return the check for a slot that has none, or None if it gets none.

    Args:
        session: The run of `init`.
        slot: A slot that logs in to its own machine always gets a check. For other slots, the user decides.
        requested: The user has already decided for a check.

    Raises:
        UsageError: A setting is missing or invalid.
    """
    node, terminal = machine_name(slot), session.terminal
    if _driver_settings(slot, "talos"):
        terminal.print(f"  {slot.name} gets no activity check, because Talos has no SSH server.")
        return None
    flags = session.flags.settings(node, ACTIVITY_CHECK)
    logins = [login for login in _driver_settings(slot, "ssh") if not login.get("otherHost")]
    question = f"  Keep {slot.name} on while a person or a program uses it? This needs SSH on the machine."
    outcome = "can be powered off while it is in use"
    if slot.spec.probe:
        question = f"  Power {slot.name} off when no person or program uses it? This needs SSH on the machine."
        outcome = "stays on when it is idle"
    if not (logins or requested or flags or terminal.confirm(question, default=bool(slot.spec.probe))):
        terminal.print(f"  {slot.name} {outcome}. To prevent that, add --activity-check.")
        return None
    settings: JsonObject = {
        name: login[name] for login in logins[:1] for name in ("host", "port", "hostKey") if name in login
    }
    settings |= {"user": _setting({}, "user"), "secretName": f"{slot.group}-activity-check"} | flags
    if host := probe_host(slot):
        settings.setdefault("host", host)
    _discover_server(session, node, settings)
    if not settings.get("allowSharedUser") and any(login.get("user", "root") == settings["user"] for login in logins):
        risk = (
            f"{settings['user']} also shuts {slot.name} down. With a ForceCommand in sshd, a check would do that too."
        )
        if not terminal.confirm(f"  {risk} Share the user?", default=False):
            raise UsageError(
                f"activityCheck.user: {risk} Choose another user, or add --set activityCheck.allowSharedUser=true."
            )
        settings["allowSharedUser"] = True
    session.installation.validate_activity_check({"ssh": settings})
    return {"ssh": settings}


def prepare_check(session: Session, slot: Node) -> str:
    """Collect the key of the slot's check, and return the setup commands, or "" if it does not use the script.

    Raises:
        UsageError: A flag contradicts the check, or its key can change the power state.
    """
    settings, credentials = slot.spec.activity_check.ssh if slot.spec.activity_check else None, session.credentials
    if not settings:
        return ""
    if contradicts(ACTIVITY_CHECK, settings, session.flags.settings(machine_name(slot), ACTIVITY_CHECK)):
        raise UsageError(
            f"{slot.name} already has another activity check, and init does not overwrite it. Edit spec.activityCheck "
            "in its YAML file and apply the file with kubectl."
        )
    if settings.get("command"):
        session.terminal.print(f"The activity check of {slot.name} has its own command, so init does not set it up.")
        return ""
    credentials.ensure_ssh_key(settings["secretName"])
    key = credentials.public_key(settings["secretName"])
    for login in _driver_settings(slot, "ssh"):
        if credentials.public_key(login["secretName"]) == key:
            raise UsageError(
                f"activityCheck.secretName: Secret {settings['secretName']} has the key that powers {slot.name} on or "
                "off, and the check needs its own. Name a Secret that does not exist, and init generates a key."
            )
    return activity_check_commands(_setting(settings, "user"), key) + (MEASURE_COMMANDS if slot.spec.probe else "")


def _driver_settings(slot: Node, driver: str) -> list[JsonObject]:
    return [settings for _, name, settings in slot.spec.power.drivers() if name == driver] if slot.spec.power else []


def _setting(settings: JsonObject, name: str) -> str:
    return str(settings.get(name, field_schema(ACTIVITY_CHECK, name)["default"]))


def _discover_server(session: Session, node: str, settings: JsonObject) -> None:
    """Add the host and its key to `settings` if they are missing."""

    def ask(name: str, problem: str) -> str:
        field = f"{ACTIVITY_CHECK}.{name}"
        if not session.terminal.is_interactive:
            raise UsageError(f"{node} needs {field}, because {problem}. Add --set {node}:{field}=VALUE.")
        session.terminal.print(f"  Could not discover {field}: {problem}.")
        return str(session.terminal.ask_until_valid(f"  {field}", partial(convert, ACTIVITY_CHECK, name)))

    if "host" not in settings:
        known = session.installation.nodes.get(node)
        settings["host"] = (known and known.internal_ip) or ask("host", "the node has no IP address")
    if "hostKey" not in settings:
        try:
            port = int(_setting(settings, "port"))
            settings["hostKey"] = discovery.host_key(session.ssh_limit, settings["host"], port, ACTIVITY_CHECK)
            session.terminal.print(f"  Found {ACTIVITY_CHECK}.hostKey: {settings['hostKey']}")
        except discovery.DiscoveryError as error:
            settings["hostKey"] = ask("hostKey", str(error))
