"""The script that prepares a Linux machine for shutdown over SSH, the activity check and Wake-on-LAN.

This module writes the calls of the functions in setup-functions.sh. See docs/guides/appliances.md.
"""

import base64
import gzip
import re
import shlex
import textwrap
from importlib import resources
from typing import TYPE_CHECKING, Final

from homelab_api.driver_catalog import CHECK_USER
from homelab_autoscaler.install.activity_script import read_check_script
from homelab_autoscaler.power.ssh_commands import SystemctlCall

if TYPE_CHECKING:
    from collections.abc import Iterable

    from homelab_api.meta import JsonObject

SHUTDOWN_USER: Final = "autoscaler"
RECEIPT_REQUEST: Final = "restricted-key"
"""For this request, the check's key prints the shutdown's user, its key, the time of the setup and the time now."""
WAKE_ON_LAN_COMMANDS: Final = "# Enable Wake-on-LAN now and after every boot.\nenable_wake_on_lan\n"
AUTOSTART_COMMANDS: Final = "# Check that an appliance starts SSH and its shares at boot.\nrequire_autostart\n"
MEASURE_COMMANDS: Final = (
    "# Show the machine's load beside the limits above which it counts as in use.\nshow_counters\n"
)
RESTART_KUBELET_COMMANDS: Final = """\
# Restart the kubelet after every resume, so that the node registers again.
step='restart the kubelet after a resume'
for service in kubelet k3s-agent rke2-agent k0sworker snap.microk8s.daemon-kubelite ''; do
  [ -n "$service" ] || fail 'No kubelet service is running. Set spec.power.sleep to keepNode.'
  if systemctl --quiet is-active "$service.service"; then break; fi
done
targets='suspend.target hibernate.target hybrid-sleep.target suspend-then-hibernate.target'
cat >/etc/systemd/system/kubelet-after-sleep.service <<UNIT
[Unit]
After=$targets
[Service]
Type=oneshot
ExecStart=systemctl --no-block restart $service.service
[Install]
WantedBy=$targets
UNIT
systemctl --quiet enable kubelet-after-sleep.service
"""
_CHECK_ARGUMENTS: Final = tuple(
    f"{sleep} {mode}".strip()
    for sleep in ("", "--sleep")
    for mode in ("", "--ignore-logins", "--counters", "--no-counters", "--ignore-logins --no-counters")
)
_SYSTEMCTL: Final = re.compile(r"(?:sudo (?:-n )?)?(?:(?:/usr)?/bin/)?systemctl (?P<arguments>[a-z =-]+)")
_SLEEP_VERBS: Final = frozenset({"suspend", "hibernate", "hybrid-sleep", "suspend-then-hibernate", "sleep"})


def systemctl_arguments(settings: JsonObject) -> str:
    """Return the arguments if the SSH command is only a call of systemctl on the machine itself, or else ""."""
    match = _SYSTEMCTL.fullmatch(" ".join((settings.get("command") or "systemctl poweroff").split()))
    return match["arguments"] if match and not settings.get("otherHost") else ""


def suspends(settings: JsonObject) -> bool:
    """Return whether the SSH command suspends or hibernates the machine."""
    return not _SLEEP_VERBS.isdisjoint(systemctl_arguments(settings).split())


def root_fallback(settings: JsonObject) -> JsonObject:
    """Return the SSH driver's fields that change if the machine cannot have the default user, or {} if none may."""
    if settings.get("user") != SHUTDOWN_USER or not systemctl_arguments(settings):
        return {}
    command = re.sub(r"^\s*sudo\s+(-n\s+)?", "", settings.get("command", ""))
    return {"user": "root", "command": command} if command else {"user": "root"}


def ssh_commands(settings: JsonObject, public_key: str) -> str:
    """Return commands that create the user if necessary, and authorize the key for the slot's command only.

    Args:
        settings: The settings of the SSH driver. Only a call of systemctl gets a sudo rule.
        public_key: The key in the format of authorized_keys.
    """
    fallback, allow = root_fallback(settings), _allow_shutdown(settings)
    if "command" in fallback:
        allow = f'if [ "$user" = root ]; then\n{_allow_shutdown(settings | fallback)}else\n{allow}fi\n'
    purpose = "run the slot's command" if settings.get("command") else "power the machine off"
    select = _select_key(public_key, settings.get("user", "root"), or_root=bool(fallback))
    receipt = "" if settings.get("otherHost") else "write_receipt\n"
    return f"# Let the operator log in and only {purpose}.\n{select}{allow}{receipt}"


def _allow_shutdown(settings: JsonObject) -> str:
    command = settings.get("command", "")
    call = None if settings.get("otherHost") else SystemctlCall.parse(command, settings.get("user", "root"))
    overrides = [override.partition("systemctl ")[2] for override in (call.overrides if call else ())]
    if call and not command:
        return _call("allow_power_off", [call.guard, *overrides])
    arguments = systemctl_arguments(settings)
    sudo = _call("allow_sudo homelab-autoscaler systemctl", [arguments, *overrides]) if arguments else ""
    return sudo + _call("allow_commands", [command, call.guarded, *call.overrides] if call else [command])


def activity_check_commands(user: str, public_key: str) -> str:
    """Return commands that install the activity check, and authorize the key for it only.

    Args:
        user: The user of the check, which is created if necessary.
        public_key: The key in the format of authorized_keys.
    """
    script = read_check_script().encode()
    return f"""\
# Let the operator ask whether the machine is in use, with another key.
# The data is a compressed shell script. To read it, pass the data to: base64 -d | gzip -d
install_check <<'DATA'
{textwrap.fill(compress(script), 120)}
DATA
{_select_key(public_key, user, or_root=user == CHECK_USER)}allow_check {shlex.join(_CHECK_ARGUMENTS)}
"""


def compress(data: bytes) -> str:
    """Return text that `base64 -d | gzip -d` turns into the data. It is shorter, and reveals a damaged paste."""
    return base64.b64encode(gzip.compress(data, mtime=0)).decode()


def _select_key(public_key: str, user: str, *, or_root: bool) -> str:
    return f"select_key {_quote(public_key)} {_quote(user)}{' or-root' if or_root else ''}\n"


def _call(function: str, arguments: Iterable[str]) -> str:
    return " \\\n  ".join([function, *map(_quote, arguments)]) + "\n"


def _quote(text: str) -> str:
    """Return a shell word for `printf %b` in printable ASCII, so that no text can hide itself or end the script."""
    escapes = {byte: f"\\0{byte:03o}" for byte in (*range(32), *range(127, 256))} | {10: r"\n", 92: r"\\"}
    return shlex.quote(text.encode().decode("latin-1").translate(escapes))


def as_script(commands: str) -> str:
    """Return the input for `sh` that runs `commands`. Because of the braces, an incomplete copy runs nothing."""
    functions = resources.files(__package__).joinpath("setup-functions.sh").read_text().partition("\n")[2]
    return f"""{{\n{functions}\ninspect_machine\nrm -f "$RECEIPT"\n{commands}echo 'Setup complete.'\n}}\n"""


def as_root_block(commands: str) -> str:
    """Return text for a shell that runs `commands` as root and stops at the first error."""
    return f"""command -v sudo >/dev/null || sudo() {{ "$@"; }}\nsudo sh -e <<'EOF'\n{as_script(commands)}EOF"""
