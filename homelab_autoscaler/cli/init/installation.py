"""What `init` reads from the cluster, and the checks that the operator is installed and accepts a slot."""

import re
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from homelab_api import names
from homelab_api.core import CoreNode, Lease
from homelab_api.v2alpha1 import Group, Node
from homelab_autoscaler.addresses import docs_link
from homelab_autoscaler.cli.errors import CommandError, UsageError
from homelab_autoscaler.doctor.state import find_chart_autoscaler
from homelab_autoscaler.install.lookup import find_operator_namespace, find_operator_nodes
from homelab_autoscaler.install.permissions import LEADER_LEASE
from homelab_autoscaler.install.pool import exclusion_reason
from homelab_autoscaler.install.power_method import PLACEHOLDER, Operation, driver_schema
from homelab_autoscaler.runtime import (
    ApiError,
    Client,
    ForbiddenError,
    InvalidError,
    KindNotServedError,
    NotFoundError,
    get_or_none,
)
from homelab_autoscaler.util.sorting import natural_key
from homelab_autoscaler.util.typed_text import did_you_mean
from homelab_autoscaler.views.operator import is_lease_held

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from homelab_api.meta import JsonObject, KubeObject
    from homelab_autoscaler.cli.cluster import Cluster

_LEADER_TIMEOUT: Final = 10
"""Seconds to wait for a new pod of the operator to acquire the Lease, as after a Helm upgrade."""


def why_not_addable(node: CoreNode, operator_nodes: Collection[str]) -> str:
    """Return why `init` cannot add a node that has no slot, such as "is not Ready", or "" if it can."""
    return exclusion_reason(node, operator_nodes) or ("" if node.is_ready else "is not Ready")


class Installation:
    """A cluster with a running operator.

    Attributes:
        as_kubectl: The client for objects that may later be in Git. See `ownership.py`.
        cluster_flags: The flags that select the cluster.
        command: Returns a command line to suggest to the user.
        namespace: The pools' namespace.
        timeout: Seconds to wait for each result from the operator.
        nodes: The Kubernetes nodes by name.
        slots: The slots of all namespaces.
        has_autoscaler: Whether the chart's Cluster Autoscaler is running, or another one is connected.

    Raises:
        CommandError: The operator is not installed or not running.
    """

    def __init__(self, cluster: Cluster, timeout: float) -> None:
        client, clock = cluster.client, cluster.clock
        self.client = client
        self.as_kubectl = Client(
            client.config, clock, transport=client.transport, field_manager="kubectl-client-side-apply"
        )
        self.clock = clock
        self.command = cluster.command
        self.cluster_flags = cluster.flags
        self.namespace = cluster.single_namespace()
        self.timeout = timeout
        try:
            self.slots = client.list(Node).items
        except KindNotServedError:
            raise CommandError(
                "the operator is not installed in this cluster. Check `kubectl config current-context`. To install it, "
                f"see {docs_link('getting-started/install.md')}. To see first what it could save, add --dry-run."
            ) from None
        self.operator_namespace = self.wait_for_leader().namespace
        self.operator_nodes = find_operator_nodes(client)
        self.nodes = {
            node.name: node for node in sorted(client.list(CoreNode).items, key=lambda node: natural_key(node.name))
        }
        self.groups = {group.name: group for group in client.list(Group, self.namespace).items}
        autoscaler = find_chart_autoscaler(client, self.operator_namespace)
        self.has_autoscaler = (autoscaler is not None and autoscaler.spec.replicas != 0) or any(
            group.reports_connected_autoscaler for group in self.groups.values()
        )

    def wait_for_leader(self) -> Lease:
        """Return the operator's Lease once it has a holder. Raise CommandError if the operator is not running."""
        namespace, deadline = find_operator_namespace(self.client), self.clock.monotonic() + _LEADER_TIMEOUT
        while True:
            leases = self.client.list(Lease, namespace, field_selector=f"metadata.name={LEADER_LEASE}").items
            if held := [lease for lease in leases if is_lease_held(lease, self.clock.now())]:
                return held[0]
            if not leases or self.clock.monotonic() >= deadline:
                raise CommandError(
                    "the operator is not running. If you have just installed it, wait until its pod is ready:\n"
                    f"  kubectl --namespace {namespace or names.DEFAULT_NAMESPACE} get pods"
                )
            self.clock.sleep(1)

    def unavailable_reason(self, node: CoreNode) -> str:
        """Return why a node without a slot in the pools' namespace cannot be added, as a phrase after "it", or ""."""
        for slot in self.slots:
            if slot.spec.kubernetes_node_name == node.name:
                return f"already has a slot in namespace {slot.namespace}"
        return why_not_addable(node, self.operator_nodes)

    def is_ready(self, node_name: str) -> bool:
        """Return whether the node was Ready when it was read."""
        return node_name in self.nodes and self.nodes[node_name].is_ready

    def needs_keeping_on(self, slot: Node) -> bool:
        """Return whether a new slot's machine is running and could be powered off."""
        if slot.spec.probe:
            return slot.spec.has_shutdown  # `init` adds a standalone machine only after it has responded.
        name = slot.spec.kubernetes_node_name
        if not self.is_ready(name) and (node := get_or_none(self.client, CoreNode, name)):
            self.nodes[name] = node  # The user may have powered the machine on since the start.
        return self.is_ready(name)

    def check_available(self, name: str, pool: str) -> None:
        """Raise UsageError unless the node can be added to a pool."""
        node = self.nodes.get(name)
        if node is None:
            hint = did_you_mean(name, list(self.nodes)) or (
                "`kubectl get nodes` lists the nodes. For a machine that is not a node, add --address HOST."
            )
            raise UsageError(f'node "{name}" not found. {hint}')
        if not (reason := self.unavailable_reason(node)):
            return
        fix = "Choose a running worker node that has no slot."
        if name in self.operator_nodes and not exclusion_reason(node, operator_nodes=()):
            fix = (
                "Move the operator to another node, then run init again:\n"
                f"  kubectl label node {name} {names.LABEL_GROUP}={pool}\n"
                f"  kubectl --namespace {self.operator_namespace} delete pod --selector {names.LABEL_LEADER}=true"
            )
        raise UsageError(f"cannot manage {name}, because it {reason}. {fix}")

    def validate(self, kind: type[KubeObject], body: JsonObject) -> None:
        """Raise CommandError if the API server would reject the object."""
        with self.reporting_invalid(body["metadata"]["name"]):
            self.client.create_json(kind, body, self.namespace, dry_run=True)

    def check_field_names(self, kind: type[KubeObject], body: JsonObject) -> None:
        """Raise UsageError if the manifest has a field that the API server would drop."""
        try:
            self.client.create_json(kind, body, self.namespace, dry_run=True, strict=True)
        except ApiError as error:  # For example, the object exists. The API server checks the field names first.
            if unknown := re.findall(r'unknown field "([^"]+)"', error.message):
                raise UsageError(
                    f"{body['metadata']['name']} has no field {', '.join(unknown)}. Correct the name in the file."
                ) from error

    @contextmanager
    def reporting_invalid(self, name: str) -> Iterator[None]:
        """Raise UsageError if the API server rejects a write of the object with this name."""
        try:
            yield
        except (InvalidError, ForbiddenError) as error:
            if isinstance(error, ForbiddenError) and not error.causes():
                raise  # A missing permission. The webhook's rejections have causes.
            problems = "; ".join(f"{cause.field}: {cause.message}" for cause in error.causes() if "." in cause.field)
            raise UsageError(f"{name} is invalid: {problems or error.message}") from error
        except NotFoundError as error:
            raise UsageError(
                f'namespace "{self.namespace}" not found. Set --namespace to the Helm value pools.namespace.'
            ) from error

    def validate_setting(self, driver: str, operation: Operation, name: str, value: object) -> None:
        """Raise UsageError if the API server would reject one field of a driver, whatever the other fields are."""
        schema, settings = driver_schema(driver), {name: value}
        for required in schema["required"]:  # The API server skips its CEL rules if a required field is missing.
            field = schema["properties"][required]
            settings.setdefault(required, 1 if field["type"] == "integer" else field.get("enum", [PLACEHOLDER])[0])
        spec = {"kubernetesNodeName": "check.invalid", "power": {operation: {driver: settings}}}
        try:
            self.client.create_json(Node, {"metadata": {"name": "check"}, "spec": spec}, self.namespace, dry_run=True)
        except ApiError as error:  # `validate` reports all other errors later.
            for cause in reversed(error.causes()):  # CEL rules come last, and their messages include the fix.
                path = cause.field.removeprefix(f"spec.power.{operation}.")
                if f"{path}.".startswith((f"{driver}.{name}.", f"{driver}.{name}[")):
                    problem = cause.message.removeprefix('Invalid value: "string": ')
                    raise UsageError(f"{path}: {problem}") from error

    def validate_activity_check(self, check: JsonObject) -> None:
        """Raise UsageError if the API server would reject this `spec.activityCheck`."""
        spec = {"kubernetesNodeName": "check.invalid", "activityCheck": check}
        try:
            self.client.create_json(Node, {"metadata": {"name": "check"}, "spec": spec}, self.namespace, dry_run=True)
        except ApiError as error:
            for cause in reversed(error.causes()):
                if cause.field.startswith("spec.activityCheck"):
                    raise UsageError(f"{cause.field}: {cause.message}") from error

    def rejects_wake_on_lan(self, slot: JsonObject) -> bool:
        """Return whether the operator's webhook rejects this slot because it uses Wake-on-LAN."""
        try:
            self.client.create_json(Node, slot, self.namespace, dry_run=True)
        except ApiError as error:
            return any(cause.field == "spec.power.startup.wakeOnLan" for cause in error.causes())
        return False
