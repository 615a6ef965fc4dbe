"""The main loop of the simulated autoscaler, which makes the real autoscaler's calls in the same order.

Tests call `Autoscaler.loop_once`, and the CLI calls `Autoscaler.run`. See docs/design/provider.md.
"""

from typing import TYPE_CHECKING, Final

from homelab_autoscaler.runtime.errors import ApiError
from homelab_simulation.autoscaler.context import AutoscalerContext, ClusterSnapshot, IterationAbortedError
from homelab_simulation.autoscaler.observe import ObserveStep
from homelab_simulation.autoscaler.provider_client import CallError
from homelab_simulation.autoscaler.recovery import RecoveryStep
from homelab_simulation.autoscaler.scale_down import ScaleDownStep
from homelab_simulation.autoscaler.scale_up import ScaleUpStep

if TYPE_CHECKING:
    from homelab_autoscaler.runtime.clock import Clock
    from homelab_autoscaler.runtime.stop import StopSignal
    from homelab_simulation.autoscaler.cluster import Cluster
    from homelab_simulation.autoscaler.options import AutoscalerOptions
    from homelab_simulation.autoscaler.provider_client import ProviderClient
    from homelab_simulation.autoscaler.state import JournalEntry

_ADVANCES_PER_SCAN: Final = 10
"""The wait between two iterations is split into this many pauses. Node deletions in progress advance after each."""
_SCALING_REASONS: Final = frozenset({"ScaledUp", "ScaleDownStarted", "NodeDeleted"})


class Autoscaler:
    """A simulated Cluster Autoscaler. It holds all its state, so creating a new one simulates a restart.

    Args:
        cluster: Access to nodes and pods.
        provider: The client for the cloud provider.
        clock: The source of time.
        options: The autoscaler's flags.

    Attributes:
        state: The data that the autoscaler keeps between iterations, including the journal.
        snapshot: The cluster and the node groups as they were last observed.
    """

    def __init__(self, cluster: Cluster, provider: ProviderClient, clock: Clock, options: AutoscalerOptions) -> None:
        context = AutoscalerContext(cluster, provider, clock, options)
        self.state = context.state
        self.snapshot = ClusterSnapshot()
        self._context = context
        self._observer = ObserveStep(context)
        self._recovery = RecoveryStep(context)
        self._scale_up = ScaleUpStep(context)
        self._scale_down = ScaleDownStep(context, self._observer)

    def run(self, stop: StopSignal) -> None:
        """Run the loop until stopped, then call the provider's Cleanup.

        Raises:
            CrashError: A provider response would have crashed the real autoscaler.
        """
        clock, options = self._context.clock, self._context.options
        pause_length = options.times.scan_interval / _ADVANCES_PER_SCAN
        while not stop.is_set():
            scaled = self.loop_once()
            # Newer releases do not wait for the scan interval after scaling. They are the same releases that query the
            # provider before Refresh, so that property identifies them.
            pauses = 1 if scaled and options.generation.queries_before_refresh else _ADVANCES_PER_SCAN
            for _ in range(pauses):
                if clock.sleep(pause_length, stop):
                    break
                self.advance_deletions()
        try:
            self._context.provider.cleanup()
        except CallError as error:
            self._observer.add_journal_entry("CleanupFailed", text=str(error))

    def loop_once(self) -> bool:
        """Run one iteration and return whether it scaled anything.

        Raises:
            CrashError: A provider response would have crashed the real autoscaler.
        """
        before = len(self.state.journal)
        try:
            self._run_iteration()
        except IterationAbortedError as aborted:
            self._observer.add_journal_entry("LoopEnded", text=str(aborted))
        except ApiError as error:
            self._observer.add_journal_entry("LoopFailed", text=f"the API server: {error}")
        return any(entry.reason in _SCALING_REASONS for entry in self.state.journal[before:])

    def advance_deletions(self) -> None:
        """Advance the node deletions in progress. If the API server is unreachable, they are retried later."""
        try:
            self._scale_down.advance()
        except ApiError as error:
            self._observer.add_journal_entry("LoopFailed", text=f"the API server: {error}")

    def journal(self, reason: str) -> list[JournalEntry]:
        """Return the entries with this reason from the journal, the log of what the autoscaler did, oldest first."""
        return [entry for entry in self.state.journal if entry.reason == reason]

    def _run_iteration(self) -> None:
        options = self._context.options
        self.snapshot = snapshot = self._observer.observe()
        self._recovery.update_scale_up_requests(snapshot)
        self._recovery.handle_new_create_errors(snapshot)
        if self._recovery.remove_long_unregistered(snapshot):
            raise IterationAbortedError("unregistered instances were removed")
        if not self._observer.is_cluster_healthy(snapshot):
            raise IterationAbortedError("the cluster is not ready for autoscaling: too many nodes are unready")
        self._recovery.delete_failed_instances(snapshot)
        self._recovery.fix_target_sizes(snapshot)
        self._scale_down.advance()
        if not self._scale_up.scale_up(snapshot):
            self._scale_down.scale_down(snapshot)
        if options.enforce_min_size:
            self._scale_up.enforce_min_size(snapshot)
