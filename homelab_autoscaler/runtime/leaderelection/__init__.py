"""Leader election with a Lease. Start with `LeaderElector`."""

from homelab_autoscaler.runtime.leaderelection.elector import LeaderElectionOptions, LeaderElector, new_identity
from homelab_autoscaler.runtime.leaderelection.leadership import Leadership, LeadershipLost, always_leading

__all__ = [
    "LeaderElectionOptions",
    "LeaderElector",
    "Leadership",
    "LeadershipLost",
    "always_leading",
    "new_identity",
]
