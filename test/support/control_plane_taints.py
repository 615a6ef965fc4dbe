"""The taints of control plane nodes, and a check that a pod runs on such nodes but on no machine of a pool."""

from homelab_api import names
from kube_sandbox.scheduling.fit import unfit_reasons
from kube_sandbox.scheduling.nodes import node_state

ROLE = "node-role.kubernetes.io"


def taint(key, effect, value=""):
    return {"key": key, "value": value, "effect": effect}


TAINTS_BY_DISTRIBUTION = {
    "k3s": [taint("CriticalAddonsOnly", "NoExecute", "true")],  # https://docs.k3s.io/datastore/ha
    "kubeadm": [taint(f"{ROLE}/control-plane", "NoSchedule")],
    "OpenShift": [taint(f"{ROLE}/master", "NoSchedule")],
    "Rancher": [taint(f"{ROLE}/control-plane", "NoSchedule"), taint(f"{ROLE}/etcd", "NoExecute")],
    "RKE1": [taint(f"{ROLE}/controlplane", "NoSchedule", "true"), taint(f"{ROLE}/etcd", "NoExecute", "true")],
    "Typhoon": [taint(f"{ROLE}/controller", "NoSchedule")],
}


def fits(pod_spec, taints, name="server", labels=()):
    node = {
        "metadata": {"name": name, "labels": dict(labels)},
        "spec": {"taints": taints},
        "status": {"allocatable": {"cpu": "4", "memory": "8Gi", "pods": "110"}},
    }
    return not unfit_reasons({"metadata": {}, "spec": pod_spec}, node_state(node, ()))


def assert_runs_only_on_servers_that_stay_on(pod_spec):
    leaving = (names.TAINT_DRAINING, names.TAINT_RECLAIMED, names.TAINT_TO_BE_DELETED, names.TAINT_UNSCHEDULABLE)
    for distribution, taints in TAINTS_BY_DISTRIBUTION.items():
        assert fits(pod_spec, taints), distribution
        for label in names.POOL_NODE_LABELS:
            assert not fits(pod_spec, taints, labels={label: "lab"}), label
        for key in (*leaving, names.TAINT_UNREACHABLE, "dedicated"):
            for effect in ("NoSchedule", "NoExecute"):
                assert not fits(pod_spec, [*taints, taint(key, effect)]), key
