"""Valid objects of many kinds, and a Hypothesis strategy that corrupts them."""

from __future__ import annotations

import copy

from hypothesis import strategies as st

_NAMESPACE_PATH = "/namespaces/default"
_LABELS = {"a": "b"}
_CONTAINER = {
    "name": "c",
    "image": "i",
    "command": ["x"],
    "env": [{"name": "E", "value": "v"}],
    "resources": {"requests": {"cpu": "10m"}, "limits": {"memory": "16Mi"}},
    "volumeMounts": [{"name": "v", "mountPath": "/v"}],
    "ports": [{"containerPort": 80}],
}
_POD = {
    "restartPolicy": "Never",
    "serviceAccountName": "sa",
    "nodeSelector": _LABELS,
    "tolerations": [{"key": "a", "operator": "Equal", "value": "v", "effect": "NoExecute", "tolerationSeconds": 5}],
    "volumes": [{"name": "v", "secret": {"secretName": "s"}}, {"name": "w", "emptyDir": {}}],
    "containers": [_CONTAINER],
}
_INVOLVED_OBJECT = {"kind": "Pod", "name": "p", "namespace": "default"}
_RBAC = "rbac.authorization.k8s.io"
_WEBHOOK = {
    "name": "a.b.c",
    "clientConfig": {"url": "https://127.0.0.1:1/x"},
    "rules": [{"apiGroups": ["z.dev"], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["zs"]}],
    "sideEffects": "None",
    "admissionReviewVersions": ["v1"],
}


def _path_and_body(api_version, kind, plural, namespace_path=_NAMESPACE_PATH, **content):
    root = "/api" if "/" not in api_version else "/apis"
    body = {"apiVersion": api_version, "kind": kind, "metadata": {"name": "x", "labels": _LABELS}, **content}
    return f"{root}/{api_version}{namespace_path}/{plural}", body


VALID_OBJECTS = {
    body["kind"]: (path, body)
    for path, body in (
        _path_and_body("v1", "ConfigMap", "configmaps", data={"k": "v"}),
        _path_and_body("v1", "Secret", "secrets", data={"k": "dg=="}, type="Opaque"),
        _path_and_body(
            "v1",
            "Node",
            "nodes",
            "",
            spec={"taints": [{"key": "a", "effect": "NoSchedule"}], "providerID": "p"},
            status={"conditions": [{"type": "Ready", "status": "True"}], "capacity": {"cpu": "4"}},
        ),
        _path_and_body("v1", "Namespace", "namespaces", ""),
        _path_and_body("v1", "Pod", "pods", spec=_POD),
        _path_and_body("batch/v1", "Job", "jobs", spec={"template": {"metadata": {"labels": _LABELS}, "spec": _POD}}),
        _path_and_body(
            "coordination.k8s.io/v1",
            "Lease",
            "leases",
            spec={"holderIdentity": "a", "leaseDurationSeconds": 5, "renewTime": "2026-01-01T00:00:00.000000Z"},
        ),
        _path_and_body(
            "v1", "Event", "events", involvedObject=_INVOLVED_OBJECT, reason="R", message="m", type="Normal", count=1
        ),
        _path_and_body(
            "policy/v1",
            "PodDisruptionBudget",
            "poddisruptionbudgets",
            spec={"minAvailable": 1, "selector": {"matchLabels": _LABELS}},
        ),
        _path_and_body(
            f"{_RBAC}/v1",
            "ClusterRole",
            "clusterroles",
            "",
            rules=[{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}],
        ),
        _path_and_body(
            f"{_RBAC}/v1",
            "RoleBinding",
            "rolebindings",
            roleRef={"apiGroup": _RBAC, "kind": "Role", "name": "r"},
            subjects=[{"kind": "User", "apiGroup": _RBAC, "name": "u"}],
        ),
        _path_and_body(
            "admissionregistration.k8s.io/v1",
            "ValidatingWebhookConfiguration",
            "validatingwebhookconfigurations",
            "",
            webhooks=[_WEBHOOK],
        ),
        _path_and_body(
            "apps/v1",
            "Deployment",
            "deployments",
            spec={
                "selector": {"matchLabels": _LABELS},
                "template": {
                    "metadata": {"labels": _LABELS},
                    "spec": {"containers": [{"name": "c", "image": "i"}]},
                },
            },
        ),
        _path_and_body(
            "test.example.dev/v1",
            "Widget",
            "widgets",
            spec={
                "size": 3,
                "low": 1,
                "high": 2,
                "fixed": "f",
                "free": {"q": 1},
                "parts": [{"name": "a", "value": "b"}],
            },
        ),
    )
}
"""The collection path and a valid body for each kind."""

JUNK_VALUES = [
    *(None, True, False, 0, 1, -1, 2**31, 1.5, 2.0),
    *("", "x", "X_Y", "-a", "a" * 64, "a" * 254, "a/b", "a/b/c", "ä", "{}", "1", "1.5", "10Gi"),
    *("2026-01-01T00:00:00Z", "tomorrow", "%", "a.b.c", "http://x", "a=b", "Always", "None", "\x00", "a\nb"),
    *([], [1], ["a"], [None], [{}], {}, {"a": 1}, {"a": None}, {"a": "b"}, {"": ""}, {"a b": "c"}),
]


def _value_paths(value, path=()):
    if path:
        yield path
    if not isinstance(value, dict | list):
        return
    children = value.items() if isinstance(value, dict) else enumerate(value)
    for key, child in children:
        yield from _value_paths(child, (*path, key))


@st.composite
def corrupted(draw, body):
    """Draw a copy of the body with one value replaced by junk, removed, duplicated or extended."""
    result = copy.deepcopy(body)
    path = draw(st.sampled_from(list(_value_paths(result))))
    parent = result
    for key in path[:-1]:
        parent = parent[key]
    last, value = path[-1], parent[path[-1]]
    mutations = ["set", "set", "remove"]
    if isinstance(value, list):
        mutations.append("repeat")
    if isinstance(value, dict):
        mutations.append("add")
    mutation = draw(st.sampled_from(mutations))
    if mutation == "set":
        parent[last] = draw(st.sampled_from(JUNK_VALUES))
    elif mutation == "remove":
        del parent[last]
    elif mutation == "repeat":
        value.append(copy.deepcopy(value[0]))
    else:
        value[draw(st.sampled_from(["odd", "Name", ""]))] = draw(st.sampled_from(JUNK_VALUES))
    return result
