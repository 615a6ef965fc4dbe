"""Control planes and helpers for tests. Most tests get them through test/support/control_plane_fixtures.py.

* `ControlPlane` is the common interface of an embedded server and a real kube-apiserver.
* `running_api_server` runs only an API server, on a background thread.
* `hosted.HostedControlPlane` runs a whole cluster on a background thread.
* `world.World` runs a whole cluster on the test's event loop, with a manual clock.
"""

from kube_sandbox.testing.api_server import RunningApiServer, running_api_server
from kube_sandbox.testing.base import ControlPlane

__all__ = ["ControlPlane", "RunningApiServer", "running_api_server"]
