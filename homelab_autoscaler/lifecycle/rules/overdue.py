"""Postpones the timeouts of a startup whose Node already has pods.

The scheduler does not wait for the readiness gate. During an operator outage, or while a write keeps failing, pods
therefore start on a machine whose claim is still `booting`. Failing that claim would evict them.

| The Node | The timeouts are postponed |
|---|---|
| Is usable | while it has pods |
| Became unusable after a pod was scheduled | for one boot window |
| Became unusable after a task, such as a Job's pod, was scheduled | while that task runs, for up to a day |

The wait for a task also ends when the kubelet has been down for one boot window.

See docs/design/decisions.md.
"""

from typing import TYPE_CHECKING

from homelab_api.v2alpha1 import ClaimPhase
from homelab_autoscaler.claim.deadlines import MAX_RECOVERY_WAIT, boot_window
from homelab_autoscaler.lifecycle.drain.eviction import has_pod_or_unknown, is_node_empty, needs_eviction

if TYPE_CHECKING:
    from datetime import datetime

    from homelab_api.core import Pod
    from homelab_api.v2alpha1 import NodeClaim
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Client
    from homelab_autoscaler.settings import Settings


class OverdueStartups:
    """Tracks when the Node of each booting claim became unusable.

    A NoSchedule taint has no timestamp, so the times are kept in memory. After a restart they count from the first
    observation, which only delays a timeout.
    """

    def __init__(self, client: Client, settings: Settings) -> None:
        self._client, self._settings = client, settings
        self._unusable_since: dict[tuple[str, str], tuple[str, datetime]] = {}  # Slot key -> (claim UID, time)

    def observe(self, snapshot: SlotSnapshot) -> datetime | None:
        """Record and return when the Node became unusable. None if the Node is usable or no claim is booting."""
        claim = _booting_claim(snapshot)
        if claim is None or snapshot.is_usable:
            self._unusable_since.pop(snapshot.key, None)
            return None
        uid, since = self._unusable_since.get(snapshot.key, ("", snapshot.now))
        if uid != claim.uid:
            since = snapshot.now
            self._unusable_since[snapshot.key] = (claim.uid, since)
        return since

    def is_postponed(self, snapshot: SlotSnapshot) -> bool:
        """Return whether the claim's deadline and the timeout for a stuck startup are postponed."""
        return self.has_pods_to_protect(snapshot) or can_pass_gate(snapshot)

    def has_pods_to_protect(self, snapshot: SlotSnapshot) -> bool:
        """Return whether a timeout is postponed for the Node's pods. This lists them on the API server."""
        claim, unusable_since = _booting_claim(snapshot), self.observe(snapshot)
        if claim is None or snapshot.node is None:
            return False
        if unusable_since is None:
            return not is_node_empty(self._client, snapshot.node_name)
        elapsed, window = snapshot.now - unusable_since, boot_window(claim, snapshot.slot, self._settings)
        if elapsed >= MAX_RECOVERY_WAIT or (elapsed >= window and not snapshot.was_running_within(window)):
            return False

        def is_protected(pod: Pod) -> bool:
            if not needs_eviction(pod) or pod.was_scheduled_after(unusable_since):
                return False
            return elapsed < window or (pod.ever_ran and pod.spec.restart_policy != "Always")

        return has_pod_or_unknown(self._client, snapshot.node_name, is_protected)


def can_pass_gate(snapshot: SlotSnapshot) -> bool:
    """Return whether the claim's machine has booted and can accept pods, so that only the gate's writes remain."""
    is_at_gate = _booting_claim(snapshot) is not None and snapshot.group is not None and not snapshot.unfinished_jobs()
    return is_at_gate and snapshot.is_usable


def _booting_claim(snapshot: SlotSnapshot) -> NodeClaim | None:
    """Return the owning claim if it is booting or at the readiness gate, unless the Node is not this slot's machine."""
    claim = snapshot.owning_claim
    if claim is None or snapshot.is_foreign_node:
        return None
    # A claim that has waited for an earlier claim's boot is still pending at the gate.
    is_at_gate = claim.phase is ClaimPhase.PENDING and claim.status.started_at is not None
    return claim if is_at_gate or claim.phase is ClaimPhase.BOOTING else None
