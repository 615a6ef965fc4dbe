"""A simulated Cluster API: reduced CRDs, and controllers that behave like the real ones.

Add `ClusterApi` to `SimulatorOptions.companions` to enable it. The machines are simulated, but their nodes and pods are
ordinary API objects. Start reading at `machines.py`.
"""

from homelab_simulation.clusterapi.companion import ClusterApi

__all__ = ["ClusterApi"]
