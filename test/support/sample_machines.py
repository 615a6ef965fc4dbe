"""Adds objects to a machine of the sample homelab. Their names contain the machine's, so that tests can remove them."""

import contextlib
from datetime import UTC, datetime

from sample_homelab import SCHEDULE_VERSION

from homelab_api import names


def add_claim(homelab, machine):
    """Create the claim that the operator would create."""
    spec = {"slotRef": {"name": machine}, "request": {"call": "Manual", "group": machine}}
    homelab.put("NodeClaim", machine, {"phase": "ready"}, labels={names.LABEL_NODE: machine}, spec=spec)


def add_schedule(homelab, name, *, is_open, status=None, **spec):
    """Create a schedule whose daily window of three hours is open now, or opens in about five hours."""
    start = datetime.now(UTC).hour + (-1 if is_open else 5)
    hours = [str((start + offset) % 24) for offset in range(3)]
    schedule = {"daysOfWeek": ["mon-sun"], "hoursOfDay": hours, "timezone": "UTC"}
    spec = spec or {"slotRef": {"name": name}}
    homelab.put("ScheduledMachine", name, status, version=SCHEDULE_VERSION, spec={"schedule": schedule, **spec})


def add_pod(homelab, machine, prefix="on"):
    spec = {"containers": [{"name": "app", "image": "app"}], "nodeName": machine}
    homelab.put("Pod", f"{prefix}-{machine}", version="v1", spec=spec)


def add_cluster_api_machine(homelab, machine):
    """Create a node, and the open schedule of its Cluster API machine."""
    node = homelab.put("Node", machine, version="v1")
    reference = {"apiVersion": "v1", "kind": "Node", "name": machine, "uid": node["metadata"]["uid"]}
    templates = {
        "bootstrapSpec": {"apiVersion": "bootstrap.cluster.x-k8s.io/v1beta1", "kind": "K0sWorkerConfig", "spec": {}},
        "infrastructureSpec": {
            "apiVersion": "infrastructure.cluster.x-k8s.io/v1beta1",
            "kind": "RemoteMachine",
            "spec": {},
        },
    }
    add_schedule(homelab, machine, is_open=True, status={"nodeRef": reference}, clusterName="lab", **templates)


def start(homelab, machine):
    """Report the machine as on, with a node that is ready, a claim and a pod."""
    homelab.put("Node", machine, {"conditions": [{"type": "Ready", "status": "True"}]}, version="v1")
    homelab.plane.client.patch(f"/api/v1/nodes/{machine}", {"spec": {"taints": None}})
    add_claim(homelab, machine)
    add_pod(homelab, machine)
    homelab.report("Node", machine, {"phase": "ready", "displayStatus": "On"})


@contextlib.contextmanager
def noticed_stop(homelab, client, **options):
    """Stop the operator, and wait until the client's web UI has noticed the stop and, afterwards, the restart."""

    def is_running():
        return client.get("/api/v1/machines/homelab/rack-4").json["operatorRunning"]

    with homelab.stopped_operator(**options):
        homelab.plane.eventually(lambda: not is_running(), "the stop is noticed")
        yield
    homelab.plane.eventually(is_running, "the restart is noticed")
