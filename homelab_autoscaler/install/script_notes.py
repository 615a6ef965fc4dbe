"""Finds the parts of a power script from homecluster-dev/homelab-autoscaler that work differently in our Jobs."""

import re
from typing import TYPE_CHECKING, Final

from homelab_autoscaler.addresses import docs_link

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import JsonObject

_DEFAULT_TIMEOUT_SECONDS: Final = 300
"""How long a power script may run if its pod spec sets no `timeoutSeconds`."""
_USES_API_SERVER: Final = re.compile(r"\b(kubectl|helm|flux|argocd)\b|kubernetes\.default|serviceaccount/token")
_NEEDS_ROOT: Final = re.compile(
    r"\b(apt-get|apt|apk|dnf|yum|sudo|chown|mount|modprobe|ether-wake|etherwake|tcpdump|nsenter|chroot)\b|/dev/|/var/lib/"
)
_NEEDS_HOME: Final = re.compile(
    r"~/|\$\{?HOME\b|/root\b|\b(ssh|scp|sftp|ssh-keyscan|pip|npm|git|ansible(-playbook)?)\b"
)
_USES_PING: Final = re.compile(r"\bping\b")
_DRIVER_PATTERNS: Final = {
    "redfish": re.compile(r"redfish", re.IGNORECASE),
    "ipmi": re.compile(r"\bipmi(tool|power)?\b"),
    "amt": re.compile(r"\b(amttool|amtctrl)\b|:1699[23]\b"),
    "wakeOnLan": re.compile(r"\b(wakeonlan|ether-?wake|wol)\b"),
    "proxmox": re.compile(r"\bqm +(start|shutdown|stop)\b|api2/json"),
    "mqtt": re.compile(r"\bmosquitto_pub\b"),
    "snmp": re.compile(r"\bsnmpset\b"),
    "talos": re.compile(r"\btalosctl\b"),
    "plug": re.compile(r"/rpc/Switch\.Set|/relay/\d|/cm\?cmnd=|api/services/switch"),
    "ssh": re.compile(r"\bssh\b"),
}
"""For each built-in driver, a pattern for scripts that it could replace. The first match is suggested."""
_SLEEP_COMMAND: Final = re.compile(r"\bsleep +(\d{1,9})(m?)\b")
"""Matches `sleep 30` and `sleep 5m`. The groups are the number and the optional unit."""


def script_notes(pod: JsonObject) -> Iterator[str]:
    """Yield a note for each way in which the pod's script runs differently under this operator.

    This is a keyword search in the command, the arguments and the image name. Scripts inside the image are not
    inspected.

    Args:
        pod: A MinimalPodSpec, as parsed from YAML.
    """
    script = " ".join(str(word) for field in ("command", "args") for word in _as_list(pod.get(field)))
    script += " " + str(pod.get("image", ""))
    driver = next((name for name, pattern in _DRIVER_PATTERNS.items() if pattern.search(script)), None)
    if driver is not None:
        yield f"`power.{driver}` can probably replace this script. See {docs_link('guides/power/index.md')}"
    yield "the script runs as user 65532 without capabilities, even if the image sets another user"
    match = _NEEDS_ROOT.search(script)
    if match:
        yield f'"{match.group().strip()}" needs root, but the pod is not root. Do this in the image build instead'
    if _USES_PING.search(script):
        yield '"ping" often needs a raw socket, which the pod cannot open. Check a TCP port instead'
    match = _NEEDS_HOME.search(script)
    if match:
        yield (
            f'"{match.group().strip()}" needs a home directory, but user 65532 has no writable one. Set the '
            "variable HOME to /tmp, and give ssh its files as options (-o UserKnownHostsFile=/tmp/known_hosts, -i PATH)"
        )
    if pod.get("timeoutSeconds") is None:
        sleep_seconds = _total_sleep_seconds(script)
        sleep_note = f", but sleeps for at least {sleep_seconds}s" if sleep_seconds >= _DEFAULT_TIMEOUT_SECONDS else ""
        yield (f"the script times out after {_DEFAULT_TIMEOUT_SECONDS}s{sleep_note}. Set timeoutSeconds to allow more")
    match = _USES_API_SERVER.search(script)
    if match and not pod.get("serviceAccount"):
        yield (
            f'"{match.group().strip()}" needs the API server, but the pod gets no token. Set serviceAccount, '
            "and add --allowed-service-account=NAME to the Helm value extraArgs"
        )
    elif match:
        yield (
            f'"{match.group().strip()}" authenticates as "{pod["serviceAccount"]}". The token is valid for the '
            "script's timeout"
        )


def _total_sleep_seconds(script: str) -> int:
    seconds_per_unit = {"": 1, "m": 60}
    return sum(int(number) * seconds_per_unit[unit] for number, unit in _SLEEP_COMMAND.findall(script))


def _as_list(value: object) -> list[object]:
    return value if isinstance(value, list) else []
