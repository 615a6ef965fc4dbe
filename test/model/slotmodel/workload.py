"""A user's pod on the machine.

It is stored under the kind "Workload" to keep it apart from the pods of Jobs. Only runs that start with a workload have
one, because it multiplies the number of states.
"""

from __future__ import annotations

from slotmodel.fake_api import NAMESPACE, NODE, WORKLOAD
from slotmodel.object_store import store
from slotmodel.objects import is_ready

HAS_WORKLOAD = "has a workload"
"""Entry in `State.created_names` for runs in which the scheduler may place the pod."""


def with_pod(state, *, has_budget=False):
    """Return the state with the pod running. `has_budget` means that a PodDisruptionBudget blocks its eviction."""
    metadata = {"name": "app", "namespace": NAMESPACE, "uid": "app", "resourceVersion": "1"}
    body = {"metadata": metadata, "spec": {"nodeName": NODE}, "status": {"phase": "Running"}, "has budget": has_budget}
    return state.put(store(WORKLOAD, body))._replace(created_names=state.created_names | {HAS_WORKLOAD})


def intents(state):
    """Yield the steps in which the pod is scheduled, or its PodDisruptionBudget allows the eviction."""
    pod, node = state.find(WORKLOAD, "app"), state.find("CoreNode", NODE)
    if pod is not None and pod.body["has budget"]:
        yield "the PodDisruptionBudget allows an eviction", with_pod(state)
    is_schedulable = node is not None and is_ready(node) and not any(node.body["spec"].values())
    if pod is None and HAS_WORKLOAD in state.created_names and state.power and is_schedulable:
        yield "a pod is scheduled on the node", with_pod(state)
