"""Measures each path of the validating webhook, in the operator's process."""

import ssl
from functools import partial
from typing import TYPE_CHECKING
from unittest.mock import MagicMock

import urllib3
from observed.cluster import POOL_NAMESPACE

from homelab_api.core import CoreNode, Secret
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.install.permissions import WEBHOOK_SERVICE
from homelab_autoscaler.webhook import handlers
from interfaces.home import OFF, POOL, RUNNING, SCHEDULED
from interfaces.manager import pid_of
from interfaces.measure import check_coverage, request_cost

if TYPE_CHECKING:
    from collections.abc import Iterator

    from observed.cluster import ObservedCluster

    from homelab_api.meta import JsonObject
    from homelab_autoscaler.runtime import Client
    from interfaces.measure import Results


def _create(name: str, spec: JsonObject, **metadata: object) -> JsonObject:
    body = {"metadata": {"name": name, "namespace": POOL_NAMESPACE, **metadata}, "spec": spec}
    return {"operation": "CREATE", "name": name, "namespace": POOL_NAMESPACE, "object": body}


def _update(stored: JsonObject, **spec: object) -> JsonObject:
    identity = {key: stored["metadata"].get(key, "") for key in ("name", "namespace")}
    return {"operation": "UPDATE", **identity, "oldObject": stored, "object": stored | {"spec": stored["spec"] | spec}}


def _requests(client: Client) -> Iterator[tuple[str, bool, JsonObject]]:
    """Yield each path, whether the request is valid, and the request. A rejection is confirmed with uncached reads."""
    slot, nas = (client.get_json(Node, name, POOL_NAMESPACE) for name in (RUNNING, "storage-0-0"))
    group = client.get_json(Group, POOL, POOL_NAMESPACE)
    schedule = client.get_json(ScheduledMachine, SCHEDULED, POOL_NAMESPACE)
    for is_valid, name in ((True, OFF), (False, RUNNING)):
        spec = {"slotRef": {"name": name}, "request": {"call": "IncreaseSize", "group": POOL}}
        yield handlers.PATH_CLAIMS, is_valid, _create("new", spec)
    for is_valid, name in ((True, RUNNING), (False, "missing")):
        yield handlers.PATH_RECLAIMS, is_valid, _create(name, {"slotRef": {"name": name}})
    yield handlers.PATH_SLOTS, True, _update(nas, watts={"idle": 10})
    yield handlers.PATH_SLOTS, False, _create("new", slot["spec"], labels=slot["metadata"]["labels"])
    yield handlers.PATH_GROUPS, True, _update(group, nodeTaints=[{"key": "example.com/new", "effect": "NoSchedule"}])
    yield handlers.PATH_SCHEDULED_MACHINES, True, _create("new", schedule["spec"] | {"slotRef": {"name": OFF}})
    yield (
        handlers.PATH_SCHEDULED_MACHINES,
        False,
        _create("new", schedule["spec"] | {"schedule": {"hoursOfDay": ["25"]}}),
    )
    yield handlers.PATH_TIME_BASED_SCHEDULES, True, _create("new", schedule["spec"]["schedule"])
    yield handlers.PATH_NODE_TAINTS, True, _update(client.get_json(CoreNode, RUNNING))


def measure(cluster: ObservedCluster, port: int, results: Results) -> None:
    requests = list(_requests(cluster.client))
    check_coverage("webhook paths", handlers.build_handlers(MagicMock(), MagicMock()), [path for path, *_ in requests])
    authority = cluster.client.get(Secret, WEBHOOK_SERVICE, POOL_NAMESPACE).decode_entry("ca.crt").decode()
    with urllib3.HTTPSConnectionPool(
        "127.0.0.1", port, ssl_context=ssl.create_default_context(cadata=authority)
    ) as http:

        def review(path: str, request: JsonObject, *, is_valid: bool) -> None:
            body = {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": {"uid": "1", **request}}
            response = http.request("POST", path, json=body).json()["response"]
            assert response["allowed"] is is_valid, (path, response)

        for path, is_valid, request in requests:
            send = partial(review, path, request, is_valid=is_valid)
            name = f"webhook: {path}{'' if is_valid else ', rejected'}"
            results.measure(name, partial(request_cost, pid_of(cluster), send), is_busy=True)
