"""What is different for a script that ran under v1alpha1: read off its words, so that only what concerns it is said."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

    from homelab_api.meta import JsonObject

_LIMIT: Final = 300
_CLIENTS: Final = re.compile(r"\b(kubectl|helm|flux|argocd)\b|kubernetes\.default|serviceaccount/token")
_ROOT: Final = re.compile(
    r"\b(apt-get|apt|apk|dnf|yum|sudo|chown|mount|modprobe|ether-wake|etherwake|tcpdump|nsenter|chroot)\b|/dev/|/var/lib/"
)
_HOME: Final = re.compile(r"~/|\$\{?HOME\b|/root\b|\b(ssh|scp|sftp|ssh-keyscan|pip|npm|git|ansible(-playbook)?)\b")
_PING: Final = re.compile(r"\bping\b")
_DRIVERS: Final = {
    "redfish": re.compile(r"redfish", re.IGNORECASE),
    "ipmi": re.compile(r"\bipmi(tool|power)?\b"),
    "wakeOnLan": re.compile(r"\b(wakeonlan|ether-?wake|wol)\b"),
    "proxmox": re.compile(r"\bqm +(start|shutdown|stop)\b|api2/json"),
    "mqtt": re.compile(r"\bmosquitto_pub\b"),
    "snmp": re.compile(r"\bsnmpset\b"),
    "talos": re.compile(r"\btalosctl\b"),
    "plug": re.compile(r"/rpc/Switch\.Set|/relay/\d|/cm\?cmnd=|api/services/switch"),
    "ssh": re.compile(r"\bssh\b"),
}
"""What a script uses to the driver that does the same; the plainest first."""
_SLEEP: Final = re.compile(r"\bsleep +(\d{1,9})(m?)\b")


def script_notes(pod: JsonObject) -> Iterator[str]:
    """A sentence for each difference that matters to the script which a pod runs.

    It looks for words and understands no script: what an image hides is not found.

    Args:
        pod: a MinimalPodSpec as YAML has it.
    """
    words = " ".join(str(word) for field in ("command", "args") for word in _list(pod.get(field)))
    words += " " + str(pod.get("image", ""))
    driver = next((name for name, uses in _DRIVERS.items() if uses.search(words)), None)
    if driver is not None:
        yield f"`power.{driver}` of the slot may do what this script does: see docs/power"
    yield "it runs as user 65532 and never as root, without capabilities, whatever the image says"
    found = _ROOT.search(words)
    if found:
        yield f'"{found.group().strip()}" needs root or a right that the pod does not have: prepare the image instead'
    found = _PING.search(words)
    if found:
        yield '"ping" needs a raw socket in many images, and there is none: ask a port or the machine\'s BMC instead'
    found = _HOME.search(words)
    if found:
        yield (
            f'"{found.group().strip()}" looks for a home directory, and user 65532 has none that it can write: set the '
            "variable HOME to /tmp, and give ssh its files by options (-o UserKnownHostsFile=/tmp/known_hosts, -i PATH)"
        )
    if pod.get("timeoutSeconds") is None:
        waits = sum(int(number) * (60 if minutes else 1) for number, minutes in _SLEEP.findall(words))
        longer = f", and it sleeps for {waits} s at least" if waits >= _LIMIT else ""
        yield f"it is ended after {_LIMIT} s{longer}: set timeoutSeconds if it may take longer"
    found = _CLIENTS.search(words)
    if found and not pod.get("serviceAccount"):
        yield (
            f'"{found.group().strip()}" has to log in to the API server, and the pod gets no token: set '
            "serviceAccount, and start the manager with --allowed-service-account for that account"
        )
    elif found:
        yield (
            f'"{found.group().strip()}" logs in as "{pod["serviceAccount"]}", whose token ends with the time that the '
            "script has"
        )


def _list(value: object) -> list[object]:
    return value if isinstance(value, list) else []
