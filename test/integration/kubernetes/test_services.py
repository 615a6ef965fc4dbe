"""Tests of cluster IP and node port allocation, which Helm waits for during an install."""

import ipaddress

import pytest

from kube_sandbox.apimachinery.status import ApiStatusError


@pytest.fixture
def services(namespace):
    return f"/api/v1/namespaces/{namespace}/services"


def service(name, **spec):
    return {"metadata": {"name": name}, "spec": {"ports": [{"port": 80}], **spec}}


def test_service_gets_unique_immutable_cluster_ip(api, services):
    first = api.create(services, service("first"))
    second = api.create(services, service("second"))
    address = first["spec"]["clusterIP"]
    assert ipaddress.ip_address(address).is_private
    assert first["spec"]["clusterIPs"] == [address] != second["spec"]["clusterIPs"]
    replaced = api.update(f"{services}/first", service("first", selector={"a": "b"}))
    assert (replaced["spec"]["clusterIP"], replaced["spec"]["selector"]) == (address, {"a": "b"})
    with pytest.raises(ApiStatusError, match="may not change once set"):
        api.patch(f"{services}/first", {"spec": {"clusterIP": "10.0.0.77", "clusterIPs": ["10.0.0.77"]}})


def test_node_ports_are_unique_and_stable(api, services):
    ports = [{"port": 80, "name": "a"}, {"port": 81, "name": "b"}]
    made = [api.create(services, service(f"s{number}", type="NodePort", ports=ports)) for number in range(3)]
    numbers = [port["nodePort"] for item in made for port in item["spec"]["ports"]]
    assert len(set(numbers)) == 6
    assert set(numbers) <= set(range(30000, 32768))
    kept = api.patch(f"{services}/s0", {"metadata": {"labels": {"a": "b"}}})
    assert [port["nodePort"] for port in kept["spec"]["ports"]] == numbers[:2]


def test_changing_service_type_clears_type_specific_fields(api, services):
    made = api.create(services, service("s", type="LoadBalancer"))
    assert made["spec"]["allocateLoadBalancerNodePorts"] is True
    assert made["spec"]["externalTrafficPolicy"] == "Cluster"
    cluster_ip_spec = api.patch(f"{services}/s", {"spec": {"type": "ClusterIP"}})["spec"]
    assert cluster_ip_spec["clusterIP"] == made["spec"]["clusterIP"]
    assert not {"allocateLoadBalancerNodePorts", "externalTrafficPolicy"} & cluster_ip_spec.keys()
    assert "nodePort" not in cluster_ip_spec["ports"][0]
    external_name_spec = api.patch(f"{services}/s", {"spec": {"type": "ExternalName", "externalName": "a.example"}})[
        "spec"
    ]
    assert not {"clusterIP", "clusterIPs", "ipFamilies"} & external_name_spec.keys()


def test_headless_and_external_name_services_get_no_ip(api, services):
    headless = api.create(services, service("headless", clusterIP="None", selector={"a": "b"}))
    assert headless["spec"]["clusterIPs"] == ["None"]
    external = api.create(
        services, {"metadata": {"name": "x"}, "spec": {"type": "ExternalName", "externalName": "a.b"}}
    )
    assert "clusterIP" not in external["spec"]
