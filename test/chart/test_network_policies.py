"""The rendered NetworkPolicies, evaluated with Cilium's documented matching rules. Cilium itself does not run.

An `ipBlock` matches only addresses outside the cluster, selectors match only pods, and a rule without peers matches
everything. See https://docs.cilium.io/en/stable/security/policy/layer3/.
"""

import subprocess
from ipaddress import ip_address, ip_network
from typing import NamedTuple

import pytest
import yaml
from doc_snippets import code_blocks
from installed.cluster import OPERATOR_NAMESPACE
from installed.helm import CHART

from homelab_autoscaler.install.roles import MANAGER, POOLS_NAMESPACE
from kube_sandbox.apimachinery.objects import selector_matches

pytestmark = pytest.mark.chart


class Peer(NamedTuple):
    """One end of a connection: a pod, or one of Cilium's entities."""

    entity: str = ""
    address: str = ""
    namespace: str = ""
    app: str = ""


OWN_NODE, WORKER = Peer("host", "192.0.2.1"), Peer("remote-node", "192.0.2.2")
API_SERVER, CILIUM_INGRESS = Peer("kube-apiserver", "198.51.100.10"), Peer("ingress")
DEVICE, IPV6_DEVICE = Peer("world", "192.0.2.100"), Peer("world", "2001:db8::1")
METADATA_SERVICE = Peer("world", "169.254.169.254")
JOB, BROKER, PROMETHEUS = Peer(namespace=POOLS_NAMESPACE), Peer(namespace="mqtt"), Peer(namespace="monitoring")
OPERATOR = Peer(namespace=OPERATOR_NAMESPACE, app=MANAGER)
BRIDGE = Peer(namespace=OPERATOR_NAMESPACE, app=f"{MANAGER}-home-assistant")
AUTOSCALER = Peer(namespace=OPERATOR_NAMESPACE, app="cluster-autoscaler")
EVERYONE = {
    *(OWN_NODE, WORKER, API_SERVER, CILIUM_INGRESS),
    *(DEVICE, IPV6_DEVICE, METADATA_SERVICE),
    *(BROKER, PROMETHEUS, AUTOSCALER),
}


def is_selected(peer, entry, namespace):
    """Return whether an entry of `to` or `from`, in a policy of `namespace`, matches the peer."""
    if block := entry.get("ipBlock"):
        networks = [block["cidr"], *block.get("except", [])]
        containing = [cidr for cidr in networks if peer.address and ip_address(peer.address) in ip_network(cidr)]
        return peer.entity == "world" and containing == [block["cidr"]]
    namespaces = entry.get("namespaceSelector", {"matchLabels": {"kubernetes.io/metadata.name": namespace}})
    return (
        not peer.entity
        and selector_matches(namespaces, {"kubernetes.io/metadata.name": peer.namespace})
        and selector_matches(entry.get("podSelector", {}), {"app.kubernetes.io/name": peer.app})
    )


def allowed_peers(policies, pod, direction, port):
    """Return the peers that the pod's policies allow on a TCP port, for `ingress` or `egress`."""
    side = "from" if direction == "ingress" else "to"
    specs = [
        spec
        for namespace, spec in policies
        if is_selected(pod, {"podSelector": spec.get("podSelector", spec.get("endpointSelector"))}, namespace)
        and (direction.title() in spec["policyTypes"] if "podSelector" in spec else direction in spec)
    ]
    allowed = {OWN_NODE} if direction == "ingress" else set()
    for rule in (rule for spec in specs for rule in spec.get(direction, [])):
        ports = [entry for part in rule.get("toPorts", [rule]) for entry in part.get("ports", [])]
        if ports and {"port": port, "protocol": "TCP"} not in ports:
            continue
        if entities := rule.get(f"{side}Entities"):
            allowed |= {peer for peer in EVERYONE if peer.entity in entities}
        elif entries := rule.get(side):
            allowed |= {peer for peer in EVERYONE for entry in entries if is_selected(peer, entry, pod.namespace)}
        else:
            return EVERYONE
    return allowed if specs else EVERYONE


def parse_policies(text):
    bodies = filter(None, yaml.load_all(text, yaml.CSafeLoader))
    return [(body["metadata"]["namespace"], body["spec"]) for body in bodies if body["kind"].endswith("NetworkPolicy")]


def render(values):
    options = ("webUI", "serviceMonitor", "allNamespaces")
    command = ["helm", "template", CHART, f"--namespace={OPERATOR_NAMESPACE}", "--values=-"]
    command += ["--set=crds.enabled=false,allNamespaces.namespaces={attic},homeAssistant.broker=mqtt://mqtt.lan"]
    command += [f"--set={option}.enabled=true" for option in options]
    return parse_policies(subprocess.check_output(command, input=values, text=True))


@pytest.fixture(scope="module")
def defaults():
    """The chart's default policies. Another test checks that Kustomize renders the same objects."""
    return render("")


@pytest.mark.parametrize("port", [22, 2222, 50000])
def test_default_policies_let_every_component_reach_nodes_pods_and_devices(defaults, port):
    for pod in (JOB, Peer(namespace="attic"), OPERATOR, BRIDGE, AUTOSCALER):
        assert allowed_peers(defaults, pod, "egress", port) == EVERYONE, pod


@pytest.mark.parametrize(
    ("pod", "port", "clients"),
    [
        (OPERATOR, "webhook", EVERYONE),
        (OPERATOR, "web-ui", EVERYONE),
        (OPERATOR, "grpc", {OWN_NODE, AUTOSCALER}),
        (OPERATOR, "metrics", {OWN_NODE, PROMETHEUS}),
        (OPERATOR, "health", {OWN_NODE}),
        (BRIDGE, "health", {OWN_NODE}),
        (JOB, 22, {OWN_NODE}),
        (Peer(namespace="attic"), 22, {OWN_NODE}),
    ],
)
def test_default_policies_admit_only_the_clients_of_each_port(defaults, pod, port, clients):
    assert allowed_peers(defaults, pod, "ingress", port) == clients


def test_hardened_values_match_nodes_only_with_the_documented_cilium_policies():
    hardened, for_cilium, *_ = code_blocks("security/hardening.md", "yaml")
    policies = render(hardened)
    assert allowed_peers(policies, JOB, "egress", 53) == EVERYONE
    assert allowed_peers(policies, JOB, "egress", 22) == {DEVICE}
    assert allowed_peers(policies, OPERATOR, "ingress", "webhook") == {OWN_NODE}

    policies = render(f"{hardened}\n{for_cilium}")
    assert allowed_peers(policies, JOB, "egress", 22) == {DEVICE, OWN_NODE, WORKER}
    assert allowed_peers(policies, OPERATOR, "ingress", "webhook") == {OWN_NODE, WORKER, API_SERVER}
    assert allowed_peers(policies, OPERATOR, "ingress", "grpc") == {OWN_NODE, AUTOSCALER}
