"""Gets the transcripts for `power status --debug`.

A probe Job writes its transcript only to its pod's log. The command reads that log with the user's own credentials, so
the operator needs no access to logs.
"""

from typing import TYPE_CHECKING, Final, NamedTuple

from homelab_api import names
from homelab_api.conditions import sanitize_message
from homelab_api.core import Pod
from homelab_api.plain_text import printable
from homelab_autoscaler.cli.power_probe import probe_in_all_namespaces
from homelab_autoscaler.lifecycle.jobs.command import uses_wake_on_lan
from homelab_autoscaler.lifecycle.probes import DEBUG_PROBE_PREFIX, MAC_PROBE_PREFIX
from homelab_autoscaler.power.request import CONTAINER
from homelab_autoscaler.runtime import ApiError, ForbiddenError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.runtime import Client, Clock
    from homelab_autoscaler.slot.probe_record import ProbeResult

_MAX_LOG_BYTES: Final = 128 * 1024


class ProbeTranscript(NamedTuple):
    """The transcript of one machine.

    Attributes:
        text: Complete lines, or "" if no probe ran.
        problem: Why the log of a probe could not be read, or "".
    """

    text: str = ""
    problem: str = ""


def probe_with_transcripts(
    client: Client, clock: Clock, slots: Sequence[Node], timeout: float
) -> tuple[list[tuple[Node, ProbeResult]], list[ProbeTranscript]]:
    """Like `probe_in_all_namespaces`, and also return a transcript for each result."""
    results = probe_in_all_namespaces(client, clock, slots, timeout, DEBUG_PROBE_PREFIX)
    transcripts = {slot.uid: _read_transcript(client, slot, result) for slot, result in results}
    # Only a second probe, which runs in the network of a node, sees the interfaces that Wake-on-LAN would use.
    woken = [slot for slot, _ in results if uses_wake_on_lan(slot) and transcripts[slot.uid].text]
    for slot, result in probe_in_all_namespaces(client, clock, woken, timeout, MAC_PROBE_PREFIX + DEBUG_PROBE_PREFIX):
        text = _read_transcript(client, slot, result).text or f"The Wake-on-LAN probe did not run: {result.message}\n"
        transcripts[slot.uid] = ProbeTranscript(f"{transcripts[slot.uid].text}\n{text}")
    return results, [transcripts[slot.uid] for slot, _ in results]


def _read_transcript(client: Client, slot: Node, result: ProbeResult) -> ProbeTranscript:
    if not result.job_name:
        return ProbeTranscript()  # The result explains why no probe ran.
    selector = f"{names.LABEL_JOB_TYPE}={names.JOB_TYPE_PROBE},job-name={result.job_name}"
    try:
        pods = client.list(Pod, slot.namespace, label_selector=selector).items
        if not pods:
            return ProbeTranscript(problem=f"no transcript for {slot.name}: its probe Job has no pod. Try again.")
        log = client.read_log(pods[0], CONTAINER, _MAX_LOG_BYTES)
    except ForbiddenError:
        return ProbeTranscript(
            problem=f"--debug requires permission to list pods and get pods/log in the namespace {slot.namespace}. "
            "Ask an administrator for the built-in role `view` there."
        )
    except ApiError as error:
        return ProbeTranscript(problem=f"no transcript for {slot.name}: {sanitize_message(str(error))}")
    # The log comes from a kubelet, so it may contain escape sequences for the user's terminal.
    lines = [f"Transcript of {slot.name}", *map(printable, log.splitlines())]
    return ProbeTranscript("".join(f"{line}\n" for line in lines))
