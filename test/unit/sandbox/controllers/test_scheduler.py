import pytest

from kube_sandbox.scheduling.fit import select_node, unfit_reasons
from kube_sandbox.scheduling.nodes import footprint, node_state


def node(name="n1", labels=None, taints=(), *, unschedulable=False, **allocatable):
    resources = {"cpu": "4", "memory": "8Gi", "pods": "10", **allocatable}
    return {
        "metadata": {"name": name, "labels": labels or {}},
        "spec": {"taints": list(taints), "unschedulable": unschedulable},
        "status": {"allocatable": resources},
    }


def pod(cpu=None, memory=None, **spec):
    requests = {key: value for key, value in {"cpu": cpu, "memory": memory}.items() if value}
    containers = [{"name": "c", "resources": {"requests": requests}}]
    return {"metadata": {"name": "p", "namespace": "n"}, "spec": {"containers": containers, **spec}}


def pod_requests(body):
    return {name: amount / 1000 for name, amount in footprint(body).requests.items()}


def affinity(*terms):
    required = {"nodeSelectorTerms": list(terms)}
    return {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": required}}


def test_pod_request_is_maximum_of_container_sum_and_init_container():
    result = pod_requests(
        {
            "spec": {
                "containers": [
                    {"resources": {"requests": {"cpu": "500m"}}},
                    {"resources": {"limits": {"cpu": "1", "memory": "1Gi"}}},
                ],
                "initContainers": [{"resources": {"requests": {"cpu": "2"}}}],
            }
        }
    )
    assert result == {"cpu": 2, "memory": 1024**3, "pods": 1}


def test_each_insufficient_resource_is_reported():
    result = unfit_reasons(pod("8", "100Gi"), node_state(node(), []))
    assert result == ["Insufficient cpu", "Insufficient memory"]


def test_node_pod_limit_is_enforced():
    state = node_state(node(pods="1"), [pod()])
    assert unfit_reasons(pod(), state) == ["Too many pods"]


def test_finished_pods_use_no_resources():
    done = {**pod("4"), "status": {"phase": "Succeeded"}}
    assert unfit_reasons(pod("4"), node_state(node(), [done])) == []


def test_resource_absent_from_node_is_insufficient():
    pending = {"spec": {"containers": [{"resources": {"requests": {"nvidia.com/gpu": "1"}}}]}}
    assert unfit_reasons(pending, node_state(node(), [])) == ["Insufficient nvidia.com/gpu"]


def test_cordoned_node_accepts_only_tolerating_pods():
    cordoned = node_state(node(unschedulable=True), [])
    assert unfit_reasons(pod(), cordoned) == ["node(s) were unschedulable"]
    tolerant = pod(tolerations=[{"key": "node.kubernetes.io/unschedulable", "operator": "Exists"}])
    assert unfit_reasons(tolerant, cordoned) == []


@pytest.mark.parametrize("effect", ["NoSchedule", "NoExecute"])
def test_untolerated_taint_is_reported(effect):
    state = node_state(node(taints=[{"key": "k", "value": "v", "effect": effect}]), [])
    assert unfit_reasons(pod(), state) == ["node(s) had untolerated taint {k: v}"]


@pytest.mark.parametrize(
    "toleration",
    [
        {"operator": "Exists"},
        {"key": "k", "operator": "Exists"},
        {"key": "k", "value": "v"},
        {"key": "k", "operator": "Equal", "value": "v", "effect": "NoSchedule"},
    ],
)
def test_matching_toleration_allows_scheduling(toleration):
    state = node_state(node(taints=[{"key": "k", "value": "v", "effect": "NoSchedule"}]), [])
    assert unfit_reasons(pod(tolerations=[toleration]), state) == []


@pytest.mark.parametrize(
    "toleration",
    [
        {"key": "k", "value": "other"},
        {"key": "x", "operator": "Exists"},
        {"key": "k", "effect": "NoExecute", "operator": "Exists"},
    ],
)
def test_non_matching_toleration_blocks_scheduling(toleration):
    state = node_state(node(taints=[{"key": "k", "value": "v", "effect": "NoSchedule"}]), [])
    assert unfit_reasons(pod(tolerations=[toleration]), state)


def test_prefer_no_schedule_taint_does_not_block_scheduling():
    assert unfit_reasons(pod(), node_state(node(taints=[{"key": "k", "effect": "PreferNoSchedule"}]), [])) == []


def test_a_node_selector_must_match():
    pending = pod(nodeSelector={"disk": "ssd"})
    assert unfit_reasons(pending, node_state(node(), [])) == ["node(s) didn't match Pod's node affinity/selector"]
    assert unfit_reasons(pending, node_state(node(labels={"disk": "ssd"}), [])) == []


@pytest.mark.parametrize(
    ("term", "fits"),
    [
        ({"matchExpressions": [{"key": "a", "operator": "In", "values": ["1", "2"]}]}, True),
        ({"matchExpressions": [{"key": "a", "operator": "NotIn", "values": ["1"]}]}, False),
        ({"matchExpressions": [{"key": "b", "operator": "DoesNotExist"}]}, True),
        ({"matchExpressions": [{"key": "a", "operator": "Exists"}, {"key": "b", "operator": "Exists"}]}, False),
        ({"matchExpressions": [{"key": "a", "operator": "Gt", "values": ["0"]}]}, True),
        ({"matchExpressions": [{"key": "a", "operator": "Lt", "values": ["0"]}]}, False),
        ({"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["n1"]}]}, True),
        ({}, False),
    ],
)
def test_required_affinity_is_applied(term, fits):
    result = unfit_reasons(pod(affinity=affinity(term)), node_state(node(labels={"a": "1"}), []))
    assert (result == []) is fits


def test_least_allocated_node_is_chosen_and_name_breaks_ties():
    busy, idle = node_state(node("a"), [pod("3")]), node_state(node("b"), [])
    assert select_node(pod("1"), [busy, idle])[0] is idle
    assert (
        select_node(pod("1"), [node_state(node("y"), []), node_state(node("x"), [])])[0].node["metadata"]["name"] == "x"
    )


def test_prefer_no_schedule_taint_outweighs_free_resources():
    busy = node_state(node("a"), [pod("3")])
    tainted = node_state(node("b", taints=[{"key": "k", "effect": "PreferNoSchedule"}]), [])
    assert select_node(pod("1"), [busy, tainted])[0] is busy
    assert select_node(pod("2"), [busy, tainted])[0] is tainted
    assert select_node(pod("1", tolerations=[{"key": "k", "operator": "Exists"}]), [busy, tainted])[0] is tainted


def test_sidecar_adds_to_containers_and_to_later_init_containers():
    sidecar = {"restartPolicy": "Always", "resources": {"requests": {"cpu": "1", "memory": "1"}}}
    setup = {"resources": {"requests": {"cpu": "2"}}}
    assert pod_requests(pod("1", "1", initContainers=[sidecar, setup])) == {"cpu": 3, "memory": 2, "pods": 1}


def test_host_port_is_used_once_per_node():
    server = pod(containers=[{"ports": [{"hostPort": 80}]}])
    assert select_node(server, [node_state(node("a"), [server]), node_state(node("b"), [pod()])])[0].node == node("b")


def test_pod_goes_to_the_node_of_its_volume():
    term = {"matchExpressions": [{"key": "disk", "operator": "Exists"}]}
    volume = {"spec": {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}}
    states = [node_state(node("a"), []), node_state(node("b", {"disk": ""}), [])]
    assert select_node(pod(), states, [volume])[0] is states[1]


@pytest.mark.parametrize(("kind", "expected"), [("podAffinity", "b"), ("podAntiAffinity", "c")])
def test_required_pod_affinity_applies_to_the_whole_zone(kind, expected):
    database = {**pod("4"), "metadata": {"namespace": "n", "labels": {"app": "db"}}}
    term = {"topologyKey": "zone", "labelSelector": {"matchLabels": {"app": "db"}}}
    pending = pod("1", affinity={kind: {"requiredDuringSchedulingIgnoredDuringExecution": [term]}})
    states = [
        node_state(node(name, {"zone": zone}), pods)
        for name, zone, pods in (("a", "1", [database]), ("b", "1", []), ("c", "2", []))
    ]
    fitting = [state for state in states[1:] if select_node(pending, [states[0], state])[0]]
    assert [state.node["metadata"]["name"] for state in fitting] == [expected]
