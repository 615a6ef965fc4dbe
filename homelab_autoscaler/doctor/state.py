"""Reads everything that the checks of the `doctor` command need from the cluster, once.

Optional data that the user has no permission to read is None, and the checks report that they were skipped.
"""

from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING, ClassVar, Final

from pydantic import Field

from homelab_api import names
from homelab_api.core import CoreNode, Lease, Pod
from homelab_api.core.admission import ValidatingWebhookConfiguration
from homelab_api.core.apps import Deployment
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.meta import JsonObject, KubeModel, KubeObject, ResourceInfo
from homelab_api.v2alpha1 import Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.apps.app import APP_KINDS
from homelab_autoscaler.apps.following import Following
from homelab_autoscaler.demand.cluster import ClusterView
from homelab_autoscaler.demand.pod_fit.pods import DaemonSetSummary, PodSummary
from homelab_autoscaler.demand.pod_fit.rooms import expected_room
from homelab_autoscaler.doctor.neighbours import Neighbours, read_neighbours
from homelab_autoscaler.doctor.volumes import resolve_servers
from homelab_autoscaler.install.lookup import find_operator_namespace, find_operator_nodes, operator_arguments
from homelab_autoscaler.install.permissions import ACTION_ACCOUNTS, LEADER_LEASE, WEBHOOK_CONFIGURATION
from homelab_autoscaler.install.roles import AUTOSCALER
from homelab_autoscaler.lifecycle.other_controllers import FIVE_SPOT, HOMECLUSTER, ControllerDetector
from homelab_autoscaler.reclaim.agent_health import list_agent_pods
from homelab_autoscaler.runtime import ApiError, ForbiddenError, KindNotServedError, NotFoundError
from homelab_autoscaler.runtime.client.reviews import ServiceAccount
from homelab_autoscaler.schedule.validation import K0SMOTRON
from homelab_autoscaler.settings import Settings
from homelab_autoscaler.slot.node_slots import node_slots
from homelab_autoscaler.slot.record import operator_only_annotations
from homelab_autoscaler.util.sorting import natural_key
from homelab_autoscaler.views.linked_snapshot import linked_snapshot
from homelab_autoscaler.views.machine import group_by_slot
from homelab_autoscaler.views.snapshot import PoolSnapshot, list_if_served

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from homelab_autoscaler.demand.pod_fit.fit import Room
    from homelab_autoscaler.lifecycle.observation.snapshot import SlotSnapshot
    from homelab_autoscaler.runtime import Client, Clock
    from homelab_autoscaler.slot.probe_record import ProbeResult

_ADMISSION_GROUP: Final = "admissionregistration.k8s.io"


class CrdVersion(KubeModel):
    """One version of a CRD, with its schema."""

    name: str
    schema_: JsonObject = Field(default_factory=dict, alias="schema")


class CrdSpec(KubeModel):
    """The spec of a CRD, reduced to its versions."""

    versions: list[CrdVersion] = Field(default_factory=list)


class CrdWithSchemas(KubeObject):
    """An apiextensions.k8s.io/v1 CustomResourceDefinition, including its schemas."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(
        "apiextensions.k8s.io", "v1", "CustomResourceDefinition", "customresourcedefinitions", namespaced=False
    )
    read_limit: ClassVar[int] = 4 * 1024 * 1024  # The schemas of a CRD are one list.

    spec: CrdSpec = Field(default_factory=CrdSpec)


class AdmissionPolicy(KubeObject):
    """A ValidatingAdmissionPolicy, reduced to its metadata."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(
        _ADMISSION_GROUP, "v1", "ValidatingAdmissionPolicy", "validatingadmissionpolicies", namespaced=False
    )


class AdmissionPolicyBinding(KubeObject):
    """A ValidatingAdmissionPolicyBinding."""

    resource: ClassVar[ResourceInfo] = ResourceInfo(
        _ADMISSION_GROUP,
        "v1",
        "ValidatingAdmissionPolicyBinding",
        "validatingadmissionpolicybindings",
        namespaced=False,
    )

    spec: JsonObject = Field(default_factory=dict)


INVALID_TEST_FIELD: Final = "spec.killIfCommands[0]"
"""The field of the test slot that the webhook must reject."""
PREVIOUS_WEBHOOK: Final = "homelab-autoscaler-validating-webhook-configuration"
"""The ValidatingWebhookConfiguration of homecluster-dev/homelab-autoscaler."""
FIVE_SPOT_PROVIDER: Final = "spot-schedule-time-based"
"""The Deployment of 5-Spot's controller for TimeBasedSpotSchedules. It has no leader Lease."""
_MIN_TIME: Final = datetime.min.replace(tzinfo=UTC)


@dataclass(frozen=True, slots=True)
class DoctorTarget:
    """The installation to check.

    Attributes:
        namespaces: The pools' namespaces.
        operator_namespace: The operator's namespace, or None to find it.
        autoscaler: The `(namespace, name)` of Cluster Autoscaler's Deployment, or None to find the chart's.
    """

    namespaces: tuple[str, ...]
    operator_namespace: str | None = None
    autoscaler: tuple[str, str] | None = None


@dataclass(frozen=True, slots=True)
class DoctorState:
    """The state of the cluster at about one point in time.

    Attributes:
        at: The API server's time.
        local_clock_skew: Seconds by which this computer's clock is ahead of the API server's.
        crds: The CRDs by name, or None if they may not be read.
        webhook_errors: By namespace, the API server's error for a test slot that only the webhook rejects. None if
            the slot was accepted. It can also be an unrelated error, such as a missing permission.
        policy_errors: The same for a test slot that also has annotations that only the operator may write.
        enforced_policies: The admission policies that are bound with `Deny`, or None if they may not be read.
        action_accounts: The `ACTION_ACCOUNTS` that are known to exist.
        webhook: The webhook configuration, or None if it is missing or may not be read.
        leader_leases: The operator's leader election Leases, or None if they may not be read.
        operator_nodes: The nodes on which the operator runs. Empty if its pods may not be read.
        kubelet_leases: The kubelet Leases by node name, or None if they may not be read.
        autoscaler: Cluster Autoscaler's Deployment, or None if it is missing or may not be read.
        agent_pods: The pods of the reclaim agents, or None if they may not be read.
        schedules: The ScheduledMachines in the pools' namespaces and, if permitted, the Cluster API ones in all
            namespaces. None if they may not be read.
        previous_controller: A message if the controller of homecluster-dev/homelab-autoscaler is known to run.
        has_previous_webhook: Whether that project's webhook configuration is known to exist.
        five_spot_controller: A message if the controller of finos/5-spot is known to run.
        five_spot_providers: The Deployments named `FIVE_SPOT_PROVIDER`, or None if they may not be read.
        workloads: The DaemonSets, and the pods on kept Nodes. None if they may not be read.
        has_following_apps: Whether the operator has `--following-apps`, or None if its Deployment was not found.
        following: The annotated workloads of all namespaces, or None if they or the slots may not be read.
        probes: The result of each slot's probe. `read_doctor_state` runs no probes and leaves this empty.
        activity_probes: The same for the activity checks of running machines.
        mac_probes: The result of each MAC address lookup, or None if the user did not request them.
        neighbours: The objects of other software. Empty if there are no slots.
        addresses: The result of `resolve_servers`, from this computer's DNS.
    """

    target: DoctorTarget
    groups: tuple[Group, ...] = ()
    slots: tuple[Node, ...] = ()
    claims: tuple[NodeClaim, ...] = ()
    reclaims: tuple[NodeReclaim, ...] = ()
    nodes: tuple[CoreNode, ...] = ()
    at: datetime = _MIN_TIME
    local_clock_skew: float = 0.0
    crds: dict[str, CrdWithSchemas] | None = None
    webhook_errors: dict[str, ApiError | None] = field(default_factory=dict)
    policy_errors: dict[str, ApiError | None] = field(default_factory=dict)
    enforced_policies: frozenset[str] | None = None
    action_accounts: Sequence[str] = ()
    webhook: ValidatingWebhookConfiguration | None = None
    leader_leases: Sequence[Lease] | None = None
    operator_nodes: frozenset[str] = frozenset()
    kubelet_leases: dict[str, Lease] | None = None
    autoscaler: Deployment | None = None
    agent_pods: Sequence[Pod] | None = None
    schedules: Sequence[ScheduledMachine] | None = ()
    previous_controller: str | None = None
    has_previous_webhook: bool = False
    five_spot_controller: str | None = None
    five_spot_providers: Sequence[Deployment] | None = ()
    workloads: ClusterView | None = field(default_factory=lambda: ClusterView({}))
    has_following_apps: bool | None = None
    following: Following | None = field(default_factory=lambda: Following((), ()))
    probes: Sequence[tuple[Node, ProbeResult]] = ()
    activity_probes: Sequence[tuple[Node, ProbeResult]] = ()
    mac_probes: Sequence[tuple[Node, ProbeResult]] | None = None
    neighbours: Neighbours = field(default_factory=Neighbours)
    addresses: dict[str, set[str]] = field(default_factory=dict)

    def slots_in(self, namespace: str) -> dict[str, Node]:
        """Return the slots of a namespace by name."""
        return {slot.name: slot for slot in self.slots if slot.namespace == namespace}

    def expected_rooms(self) -> Iterator[tuple[Node, Group, Room]]:
        """Yield each slot that has a Group, with the labels and taints that its node has when it is ready."""
        view = ClusterView({Group: self.groups, CoreNode: self.nodes})
        for slot in node_slots(self.slots):
            if group := view.group_of(slot):
                yield slot, group, expected_room(slot, group, view.node_of(slot))

    def snapshots(self) -> list[SlotSnapshot]:
        """Return each slot with its related objects, as the operator's rules read them."""
        objects = PoolSnapshot(
            groups=self.groups,
            slots=self.slots,
            claims=self.claims,
            nodes=self.nodes,
            schedules=tuple(self.schedules or ()),
            at=self.at,
        )
        return [linked_snapshot(machine, Settings.model_construct()) for machine in group_by_slot(objects)]

    def name_of(self, obj: KubeObject) -> str:
        """Return the object's name, with its namespace unless that is the only one checked."""
        is_ambiguous = len(self.target.namespaces) > 1 or obj.namespace not in {"", *self.target.namespaces}
        return f"{obj.namespace}/{obj.name}" if is_ambiguous else obj.name


def read_doctor_state(client: Client, clock: Clock, target: DoctorTarget) -> DoctorState:
    """Read the state of the cluster.

    Raises:
        ApiError: The API server is unreachable, or denies listing pools, slots, claims or nodes.
    """
    nodes = tuple(client.list(CoreNode).items)
    now = clock.now()  # The clock follows the API server's time only after the first response.
    local_clock_skew = (datetime.now(UTC) - now).total_seconds()
    target = replace(target, operator_namespace=target.operator_namespace or find_operator_namespace(client))
    crds = _read_if_permitted(lambda: client.list(CrdWithSchemas).items)
    leases = _read_if_permitted(lambda: client.list(Lease, names.NODE_LEASE_NAMESPACE).items)
    groups, slots = list_in_pools(client, Group, target), list_in_pools(client, Node, target)
    schedules = _read_if_permitted(lambda: _list_schedules(client, target))
    # The webhook does not check slots in a namespace that has only Cluster API machines.
    capi_namespaces = {machine.namespace for machine in schedules or () if machine.spec.slot_ref is None}
    capi_namespaces -= {obj.namespace for obj in (*groups, *slots)}
    neighbours = read_neighbours(client) if slots else Neighbours()  # Can be slow, so it precedes the leader Lease.
    arguments = _read_if_permitted(lambda: list(operator_arguments(client, target.operator_namespace))) or ()
    following = _read_if_permitted(lambda: _read_following(client, arguments))
    return DoctorState(
        target=target,
        groups=groups,
        slots=slots,
        claims=list_in_pools(client, NodeClaim, target),
        reclaims=_read_if_permitted(lambda: list_in_pools(client, NodeReclaim, target)) or (),
        nodes=nodes,
        neighbours=neighbours,
        has_following_apps="--following-apps" in arguments if arguments else None,
        following=following,
        addresses=resolve_servers(neighbours.view, slots),
        local_clock_skew=local_clock_skew,
        crds=None if crds is None else {crd.name: crd for crd in crds},
        webhook_errors={
            namespace: _test_admission(client, ScheduledMachine if namespace in capi_namespaces else Node, namespace)
            for namespace in target.namespaces
        },
        policy_errors={
            namespace: _test_admission(client, Node, namespace, operator_only_annotations())
            for namespace in target.namespaces
        },
        enforced_policies=_read_if_permitted(lambda: _read_enforced_policies(client)),
        action_accounts=_read_if_permitted(lambda: _list_action_accounts(client, target)) or (),
        webhook=_read_if_available(lambda: client.get(ValidatingWebhookConfiguration, WEBHOOK_CONFIGURATION)),
        leader_leases=_read_if_permitted(
            lambda: client.list(Lease, target.operator_namespace, field_selector=f"metadata.name={LEADER_LEASE}").items
        ),
        operator_nodes=frozenset(_read_if_permitted(lambda: find_operator_nodes(client)) or ()),
        kubelet_leases=None if leases is None else {lease.name: lease for lease in leases},
        autoscaler=_read_autoscaler(client, target),
        agent_pods=_read_if_permitted(lambda: list_agent_pods(client, names.AGENT_NAMESPACE)),
        schedules=schedules,
        previous_controller=ControllerDetector(client, HOMECLUSTER).describe_active_controller(clock.now()),
        has_previous_webhook=bool(
            _read_if_available(lambda: client.get(ValidatingWebhookConfiguration, PREVIOUS_WEBHOOK))
        ),
        five_spot_controller=ControllerDetector(client, FIVE_SPOT).describe_active_controller(clock.now()),
        five_spot_providers=_read_if_permitted(
            lambda: client.list(Deployment, field_selector=f"metadata.name={FIVE_SPOT_PROVIDER}").items
        ),
        workloads=_read_if_permitted(lambda: read_kept_workloads(client, groups, slots)),
        at=clock.now(),
    )


def list_in_pools[K: KubeObject](client: Client, kind: type[K], target: DoctorTarget) -> tuple[K, ...]:
    """List the objects of a kind in the pools' namespaces."""
    try:
        found = (obj for namespace in target.namespaces for obj in client.list(kind, namespace).items)
        return tuple(sorted(found, key=lambda obj: natural_key(obj.namespace, obj.name)))
    except KindNotServedError:
        return ()  # The check of the CRDs reports this.


def read_kept_workloads(client: Client, groups: Sequence[Group], slots: Sequence[Node]) -> ClusterView:
    """Return `DoctorState.workloads`. This makes no request unless a Node is kept."""
    pools = ClusterView({Group: groups})
    kept = [slot.spec.kubernetes_node_name for slot in slots if slot.keeps_node(pools.group_of(slot))]
    pods = [
        pod
        for name in filter(None, kept)
        for pod in client.list(PodSummary, field_selector=f"spec.nodeName={name}").items
    ]
    return ClusterView({PodSummary: pods, DaemonSetSummary: client.list(DaemonSetSummary).items if kept else ()})


def _read_following(client: Client, arguments: Sequence[str]) -> Following:
    """Use the slots that the operator manages, which can be more than the user wants to check."""
    flags = dict(argument.partition("=")[::2] for argument in arguments)
    apps = [app for kind in APP_KINDS for app in list_if_served(client, kind, None) if app.is_annotated]
    return Following(apps, list_if_served(client, Node, flags.get("--namespace") or None) if apps else ())


def _list_schedules(client: Client, target: DoctorTarget) -> Sequence[ScheduledMachine]:
    """Also list the Cluster API machines of other namespaces, which usually have no pool."""
    try:
        schedules = client.list(ScheduledMachine).items
    except ForbiddenError, KindNotServedError:
        return list_in_pools(client, ScheduledMachine, target)
    return [obj for obj in schedules if obj.namespace in target.namespaces or obj.spec.slot_ref is None]


def _list_action_accounts(client: Client, target: DoctorTarget) -> list[str]:
    accounts = client.list(ServiceAccount, target.operator_namespace).items
    return [account.name for account in accounts if account.name in ACTION_ACCOUNTS]


def _read_enforced_policies(client: Client) -> frozenset[str]:
    bindings = [binding.spec for binding in client.list(AdmissionPolicyBinding).items]
    bound = {spec.get("policyName") for spec in bindings if "Deny" in spec.get("validationActions", ())}
    return frozenset(policy.name for policy in client.list(AdmissionPolicy).items if policy.name in bound)


def find_chart_autoscaler(client: Client, operator_namespace: str | None) -> Deployment | None:
    """Return the Deployment of the Cluster Autoscaler that the chart installs, or None if it cannot be read."""
    selector = f"metadata.name={AUTOSCALER}"
    found = _read_if_permitted(lambda: client.list(Deployment, operator_namespace, field_selector=selector).items)
    return found[0] if found else None


def _read_autoscaler(client: Client, target: DoctorTarget) -> Deployment | None:
    if target.autoscaler is None:
        return find_chart_autoscaler(client, target.operator_namespace)
    namespace, name = target.autoscaler
    return _read_if_available(lambda: client.get(Deployment, name, namespace))


def _read_if_permitted[R](read: Callable[[], R]) -> R | None:
    try:
        return read()
    except ForbiddenError:
        return None


def _read_if_available[R](read: Callable[[], R]) -> R | None:
    try:
        return read()
    except ForbiddenError, NotFoundError:
        return None


def _test_admission(
    client: Client, kind: type[Node | ScheduledMachine], namespace: str, annotations: Sequence[str] = ()
) -> ApiError | None:
    """Send an object that only the webhook rejects as a dry run. Return the error, or None if it is accepted.

    The object has a blank process pattern, which is invalid however the operator is named and configured. With
    `annotations`, the admission policy rejects a slot before it reaches the webhook.
    """
    pod = {"image": "none"}
    slot_spec = {"kubernetesNodeName": "doctor.invalid", "startupPodSpec": pod, "shutdownPodSpec": pod}
    part = {"apiVersion": f"{K0SMOTRON}/v1beta1", "kind": "Doctor", "spec": {}}
    schedule_spec = {
        "clusterName": "doctor",
        "bootstrapSpec": part,
        "infrastructureSpec": part,
        "schedule": {"enabled": False},
    }
    body = {
        "apiVersion": kind.resource.api_version,
        "kind": kind.resource.kind,
        "metadata": {"generateName": "doctor-", "namespace": namespace, "annotations": dict.fromkeys(annotations, "")},
        "spec": {**(slot_spec if kind is Node else schedule_spec), "killIfCommands": [" "]},
    }
    try:
        client.create_json(kind, body, namespace, dry_run=True)
    except ApiError as error:
        return error
    return None
