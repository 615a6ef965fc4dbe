"""Inventory of the calls that the manager makes to the API server, and where it makes them.

A right is listed with the call that needs it. A test runs a whole manager under roles that hold these rights alone
and fails for a call that is refused as well as for a right that nothing used; so a change of the code that needs more
or less is found there. Source: reliability notes, section 10 and row 89.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import Final

from homelab_api import names
from homelab_api.fivespot import v1alpha1 as machines
from homelab_autoscaler.schedule.original import LEASE as ORIGINAL_LEASE

_OURS: Final = names.GROUP
_SCHEDULES: Final = machines.GROUP
_COORDINATION: Final = "coordination.k8s.io"

LEASE: Final = "homelab-autoscaler"
"""The election's Lease."""
SECRETS: Final = (
    "homelab-autoscaler-grpc-ca",
    "homelab-autoscaler-grpc-client",
    "homelab-autoscaler-grpc-server",
    "homelab-autoscaler-webhook",
)
"""Secrets that the manager makes and reads: certificates of the provider and of admission."""
RENEWED_SECRETS: Final = tuple(name for name in SECRETS if not name.endswith("-ca"))
"""The provider's authority is made once; a person deletes it to get a new one."""
WEBHOOK_CONFIGURATION: Final = "homelab-autoscaler"
"""The configuration whose caBundle the manager keeps."""


class Scope(StrEnum):
    """Where a right holds."""

    CLUSTER = "cluster"
    POOLS = "pools"
    OWN = "own"
    NODE_LEASES = "node-leases"
    AGENTS = "agents"
    NODE_EVENTS = "node-events"


@dataclass(frozen=True, slots=True)
class Right:
    """Verbs on one resource.

    Attributes:
        scope: where.
        group: API group; "" for core.
        resource: plural, with `/<subresource>` if it is about one.
        verbs: as RBAC names them.
        names: the only objects; empty for all. Never with `create`, which has no name; with `list` it allows those
            lists that ask for one object by its name.
        why: the calls that need it.
    """

    scope: Scope
    group: str
    resource: str
    verbs: tuple[str, ...]
    why: str
    names: tuple[str, ...] = ()


RIGHTS: Final = (
    # --- the pools' namespace -----------------------------------------------------------------------------------
    Right(Scope.POOLS, _OURS, "groups", ("get", "list", "patch", "watch"), "caches; second read; finalizer"),
    Right(Scope.POOLS, _OURS, "groups/status", ("patch",), "the group's report"),
    Right(Scope.POOLS, _OURS, "nodes", ("get", "list", "patch", "watch"), "caches; second read; lock, finalizer"),
    Right(Scope.POOLS, _OURS, "nodes/status", ("patch",), "the slot's report"),
    Right(
        Scope.POOLS,
        _OURS,
        "nodeclaims",
        ("create", "delete", "get", "list", "patch", "watch"),
        "caches; second read; requests of the autoscaler and adoption; finalizer, end reason; collection",
    ),
    Right(Scope.POOLS, _OURS, "nodeclaims/status", ("patch",), "moves of claims"),
    Right(
        Scope.POOLS,
        _OURS,
        "nodereclaims",
        ("create", "delete", "get", "list", "patch", "watch"),
        "caches; second read; an owner's request and its finalizer; the end of a reclaim whose slot is deleted",
    ),
    Right(Scope.POOLS, _OURS, "nodereclaims/status", ("patch",), "the reclaim's report"),
    Right(
        Scope.POOLS,
        "batch",
        "jobs",
        ("create", "delete", "get", "list", "patch", "watch"),
        "lifecycle Jobs: create suspended, find the first try, second read, release, end",
    ),
    Right(
        Scope.POOLS,
        "",
        "events",
        ("create", "list", "patch"),
        "the timeline of claims, slots and groups; why a lifecycle Job has no pod",
    ),
    Right(
        Scope.POOLS,
        _SCHEDULES,
        "scheduledmachines",
        ("list", "patch", "watch"),
        "caches; admission; finalizer",
    ),
    Right(Scope.POOLS, _SCHEDULES, "scheduledmachines/status", ("patch",), "the schedule's report"),
    # --- the manager's own namespace ----------------------------------------------------------------------------
    Right(Scope.OWN, _COORDINATION, "leases", ("create",), "election"),
    Right(Scope.OWN, _COORDINATION, "leases", ("get", "patch"), "election", (LEASE,)),
    Right(Scope.OWN, "", "secrets", ("create",), "own certificates"),
    Right(Scope.OWN, "", "secrets", ("get",), "own certificates", SECRETS),
    Right(Scope.OWN, "", "secrets", ("patch",), "their renewal", RENEWED_SECRETS),
    Right(Scope.OWN, "", "pods", ("patch",), "the label by which the Service finds the leader"),
    # --- kubelets' leases ---------------------------------------------------------------------------------------
    Right(Scope.NODE_LEASES, _COORDINATION, "leases", ("get",), "whether the kubelet of a machine is silent"),
    # --- events about nodes -------------------------------------------------------------------------------------
    Right(Scope.NODE_EVENTS, "", "events", ("create", "patch"), "that an owner's request is refused, or not followed"),
    # --- the agents' namespace ----------------------------------------------------------------------------------
    Right(
        Scope.AGENTS,
        "",
        "configmaps",
        ("create", "delete", "get", "patch"),
        "what the agent on a machine looks for",
    ),
    # --- the cluster --------------------------------------------------------------------------------------------
    Right(
        Scope.CLUSTER,
        "",
        "nodes",
        ("delete", "get", "list", "patch", "watch"),
        "observation; cordon, taints, labels, providerID; the node object of a machine that is off",
    ),
    Right(Scope.CLUSTER, "", "nodes/status", ("patch",), "that a machine sleeps, on a node that stays meanwhile"),
    Right(
        Scope.CLUSTER,
        _COORDINATION,
        "leases",
        ("list",),
        "whether the controller that ScheduledMachines come from leads somewhere",
        (ORIGINAL_LEASE,),
    ),
    Right(Scope.CLUSTER, "", "pods", ("delete", "list"), "drain past its limit; left-over pods of ended Jobs"),
    Right(
        Scope.CLUSTER,
        "apiextensions.k8s.io",
        "customresourcedefinitions",
        ("get",),
        "the schema number of our kinds",
        (
            *(f"{kind}.{_OURS}" for kind in ("groups", "nodeclaims", "nodereclaims", "nodes")),
            f"scheduledmachines.{_SCHEDULES}",
        ),
    ),
    Right(Scope.CLUSTER, "", "pods/eviction", ("create",), "drain"),
    Right(Scope.CLUSTER, "storage.k8s.io", "volumeattachments", ("list",), "volumes of a machine that is to go off"),
    Right(Scope.CLUSTER, "", "persistentvolumeclaims", ("get",), "which of these volumes stay with their pods"),
    Right(
        Scope.CLUSTER,
        "authorization.k8s.io",
        "subjectaccessreviews",
        ("create",),
        "admission: may this user take machines back?",
    ),
    Right(
        Scope.CLUSTER,
        "admissionregistration.k8s.io",
        "validatingwebhookconfigurations",
        ("get", "patch"),
        "the authority of the admission certificate",
        (WEBHOOK_CONFIGURATION,),
    ),
)

AGENT_RIGHTS: Final = (
    Right(Scope.CLUSTER, "", "nodes", ("get", "patch"), "the request of a machine's owner, on the machine's own node"),
    Right(Scope.AGENTS, "", "configmaps", ("get", "list", "watch"), "what it looks for"),
    Right(Scope.NODE_EVENTS, "", "events", ("create",), "what its node's owner has to know"),
)
"""The calls of the agent. Roles cannot say "its own node" and "three annotations": `agent_policy` does."""

PAGE_SERVICE: Final = "homelab-autoscaler-page"
"""The page's Service, and the Secret with its certificate."""
PAGE_RIGHTS: Final = (
    Right(Scope.CLUSTER, "authentication.k8s.io", "tokenreviews", ("create",), "who asks for the page"),
    Right(Scope.OWN, "", "secrets", ("get", "patch"), "the page's certificate, and its renewal", (PAGE_SERVICE,)),
)
"""What the page takes when it listens beyond loopback: granted by the component `page`."""

_MADE: Final = ("create", "delete", "get", "patch")
_PARTS: Final = "what prepares and reaches a machine: made for its window, marked if finos/5-spot made it, removed"
CLUSTER_API_RIGHTS: Final = (
    Right(Scope.CLUSTER, _SCHEDULES, "scheduledmachines", ("list", "patch", "watch"), "caches; finalizer"),
    Right(Scope.CLUSTER, _SCHEDULES, "scheduledmachines/status", ("patch",), "the report"),
    Right(Scope.CLUSTER, "", "events", ("create", "patch"), "the timeline of ScheduledMachines"),
    Right(Scope.CLUSTER, "cluster.x-k8s.io", "clusters", ("get",), "no machine is made in a Cluster that goes"),
    Right(Scope.CLUSTER, "cluster.x-k8s.io", "machines", _MADE, "the Machine of a ScheduledMachine"),
    Right(Scope.CLUSTER, "bootstrap.cluster.x-k8s.io", "*", _MADE, _PARTS),
    Right(Scope.CLUSTER, "infrastructure.cluster.x-k8s.io", "*", _MADE, _PARTS),
    Right(Scope.CLUSTER, "k0smotron.io", "k0sworkerconfigs", _MADE, _PARTS),
    Right(Scope.CLUSTER, "k0smotron.io", "remotemachines", _MADE, _PARTS),
)
"""What machines of Cluster API take beside all others: granted by the component `cluster-api`, in every namespace.

Nobody knows the kinds of the providers that will be installed, so the two groups that are theirs alone are granted
whole.
"""
