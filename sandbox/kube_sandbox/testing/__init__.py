"""Control planes and helpers for tests. Most tests get them through the fixtures in `kube_sandbox.pytest_plugin`.

* `ControlPlane` is the common interface of an embedded server, a real kube-apiserver and an existing cluster.
* `running_api_server` runs only an API server, on a background thread.
* `hosted.HostedControlPlane` runs a whole cluster on a background thread.
* `world.World` runs a whole cluster on the test's event loop, with a manual clock.
"""

from kube_sandbox.testing.api_server import RunningApiServer, local_api_server, running_api_server
from kube_sandbox.testing.base import ControlPlane, NotEmbeddedError
from kube_sandbox.testing.fixtures import ClusterClock, FaultInjection, InjectedFault, WriteLogView

__all__ = [
    "ClusterClock",
    "ControlPlane",
    "FaultInjection",
    "InjectedFault",
    "NotEmbeddedError",
    "RunningApiServer",
    "WriteLogView",
    "local_api_server",
    "running_api_server",
]
