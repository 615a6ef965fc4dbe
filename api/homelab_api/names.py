"""Labels, annotations, finalizers, taints and field managers: every mark that this product leaves or reads.

A mark of ours is recognisable by its prefix, so that only our own are ever removed (guarantee S7).
"""

from __future__ import annotations

from typing import Final

GROUP: Final = "infra.homecluster.dev"
"""API group of our kinds, and the prefix of our labels, finalizers, taints and most annotations."""
_OPERATION: Final = "homelab-autoscaler.dev"

# --- labels ---------------------------------------------------------------------------------------------------
LABEL_GROUP: Final = f"{GROUP}/group"
"""On a slot: the Group (pool) that it belongs to. Also stamped on claims, Jobs and the machine's node."""
LABEL_NODE: Final = f"{GROUP}/node"
"""On claims and Jobs: the slot's name (shortened if too long for a label). For people; never used to decide."""
LABEL_NAMESPACE: Final = f"{GROUP}/namespace"
"""On nodes: the namespace of the slot that had the node first. Slots of any other leave its machine alone."""
LABEL_NODECLAIM: Final = f"{GROUP}/nodeclaim"
"""On Jobs: the claim that asked for the operation. For people; never used to decide."""
LABEL_JOB_TYPE: Final = "type"
"""On Jobs: `startup`, `shutdown`, `reclaim` or `probe`."""
LABEL_LEADER: Final = f"{GROUP}/leader"
"""On the manager's pod that leads; the provider's Service selects it."""
LABEL_MANAGER: Final = f"{_OPERATION}/manager"
"""On the manager's pods where the chart gives them another `app.kubernetes.io/name`."""

LABEL_LAN: Final = f"{GROUP}/wake"
"""On nodes of no pool, by a person: the machines' network that their wake packets reach; `true` for the only one."""

LABEL_RECLAIM_AGENT: Final = "5spot.finos.org/reclaim-agent"
"""On nodes whose owner may take the machine back by starting a program: it brings the agent there."""
RECLAIM_AGENT_ENABLED: Final = "enabled"
"""The value of that label."""

JOB_TYPE_STARTUP: Final = "startup"
"""A Job that switches a machine on."""
JOB_TYPE_SHUTDOWN: Final = "shutdown"
"""A Job that switches a machine off."""
JOB_TYPE_PROBE: Final = "probe"
"""A Job that asks a power device whether its machine is on; no lifecycle Job."""
JOB_TYPE_RECLAIM: Final = "reclaim"
"""A Job that makes a machine leave the cluster and keep running."""

# --- finalizers -----------------------------------------------------------------------------------------------
FINALIZER_SLOT: Final = f"{GROUP}/slot"
"""On a slot while its machine may be on because of us: it is switched off with its own script before the slot goes."""
FINALIZER_GROUP: Final = f"{GROUP}/group"
"""On a Group while a machine of it may be on or is worked on: its rules for drains stay readable."""
FINALIZER_MACHINE: Final = f"{GROUP}/machine"
"""On a claim from the moment its boot is committed: the machine may be on, and the reversal must run."""
FINALIZER_RECLAIM: Final = f"{GROUP}/reclaim"
"""On a NodeReclaim: deleting it starts the return, and the return ends it."""

# --- annotations on groups ------------------------------------------------------------------------------------
ANNOTATION_SCHEMA: Final = f"{_OPERATION}/schema"
"""On our CustomResourceDefinitions: their number, which grows whenever their fields change."""
ANNOTATION_FREEZE: Final = f"{GROUP}/freeze"
"""By a person: until when nothing of the pool is switched, drained or cordoned. JSON of `until`, `since` and `reason`,
or an instant in RFC 3339. One that cannot be read freezes the pool until it is corrected or removed."""

# --- annotations on slots -------------------------------------------------------------------------------------
ANNOTATION_LOCK: Final = f"{_OPERATION}/operation-lock"
"""`scale-up` or `scale-down`: the operation that owns the slot."""
ANNOTATION_LOCK_OWNER: Final = f"{_OPERATION}/lock-owner"
"""`<identity>/<leaseTransitions>` of the manager process that took the lock."""
ANNOTATION_LOCK_TIMESTAMP: Final = f"{_OPERATION}/lock-timestamp"
"""When the lock was taken or renewed, RFC 3339."""
ANNOTATION_LOCK_TIMEOUT: Final = f"{_OPERATION}/lock-timeout"
"""Seconds that the lock holds from its timestamp."""
ANNOTATION_LOCK_LEASE: Final = f"{GROUP}/lock-lease"
"""`<uid>/<lock-owner>`: the Lease under which that owner led. Leaders of one Lease know who of them came first."""
ANNOTATION_LOCK_SEEN: Final = f"{GROUP}/lock-first-seen"
"""When a lock that does not say how long it holds was first seen, and a digest of it; RFC 3339 and eight hex digits."""
ANNOTATION_SHUTDOWN_SEQ: Final = f"{GROUP}/shutdown-seq"
"""Number of the slot's next shutdown Job name; grows with every shutdown that takes the lock."""
ANNOTATION_SHUTDOWN_LEDGER: Final = f"{GROUP}/shutdown-ledger"
"""JSON: releases of shutdown Jobs in the last hour, and the attempts of shutdowns without a claim (row 2)."""
ANNOTATION_POWER_DEBT: Final = f"{GROUP}/power-debt"
"""JSON: the claim for which the machine was committed last, and whether a shutdown has proven that it went off."""
ANNOTATION_RETURN_UNTIL: Final = f"{GROUP}/return-until"
"""Until when a machine that its owner gave back stays on though nobody claims it, RFC 3339."""
ANNOTATION_LAST_RECLAIM: Final = f"{GROUP}/last-reclaim"
"""The last reclaim request that was handled (node uid and requested-at), so that a repeat is recognised."""
ANNOTATION_CLOSED_NODE: Final = f"{GROUP}/closed-node"
"""On a NodeReclaim: the node that is closed for it, so that it is opened again though the slot is gone by then."""
ANNOTATION_LEAVE_TRIES: Final = f"{GROUP}/leave-tries"
"""On a NodeReclaim: how often `reclaimPodSpec` was tried, or `done`."""
ANNOTATION_MACHINE: Final = f"{GROUP}/machine-identity"
"""JSON: what the slot's machine said of itself when it last became ready, so that another one under its name shows."""
ANNOTATION_ADDRESS: Final = f"{GROUP}/last-address"
"""The address at which the slot's machine was last ready, where wake packets switch it on: they go to its network."""
ANNOTATION_PROBE: Final = f"{GROUP}/probe"
"""On a slot, by a person: a new value has its power device asked whether the machine is on."""
ANNOTATION_PROBED: Final = f"{GROUP}/probed"
"""JSON: the last such question, and the answer."""
ANNOTATION_ABANDON: Final = f"{GROUP}/abandon"
"""On a slot or claim, by a person: the uid of the claim or slot whose parked delete may end ("may still be on")."""

# --- annotations on claims ------------------------------------------------------------------------------------
ANNOTATION_END_REASON: Final = f"{GROUP}/end-reason"
"""Written by whoever deletes a claim; becomes the reason of `completed`. Absent: DeletedByHand."""
ANNOTATION_ACKNOWLEDGED: Final = f"{GROUP}/acknowledged"
"""The autoscaler has asked to delete this failed instance: it is not listed any more."""
ANNOTATION_REHEARSAL: Final = f"{GROUP}/rehearsal"
"""On a slot, JSON: until when its machine is on trial, how it was found, by whom. On a claim: it brings that back."""
ANNOTATION_STOOD_STILL: Final = f"{GROUP}/stood-still"
"""JSON: up to when the claim's time did not run, since nothing could be switched, and what was left of its boot's."""
ANNOTATION_REQUEST_ID: Final = f"{GROUP}/request-id"
"""Random, written by the creator: tells its own claim from another of the same name after a lost reply."""

# --- on lifecycle Jobs ----------------------------------------------------------------------------------------
ANNOTATION_POWER_ORDER: Final = f"{GROUP}/power-order"
"""On the pods of a Job that runs a power driver: what the driver is told."""
ANNOTATION_MADE_FROM: Final = f"{GROUP}/made-from"
"""On the pod template: a digest of what the slot said when the Job was made, and of the manager's version."""
ANNOTATION_RELEASED: Final = f"{GROUP}/released"
"""On the pod template, written by the release: `<lease uid>/<leaseTransitions>/<uid of claim or slot>`."""
ANNOTATION_RELEASED_AT: Final = f"{GROUP}/released-at"
"""On the pod template, written by the release: when it was, RFC 3339. A Job without a start counts from it."""

# --- on corev1 nodes ------------------------------------------------------------------------------------------
ANNOTATION_CORDONED_BY: Final = f"{GROUP}/cordoned-by"
"""`drain` or `reclaim`: the cordon is ours. Set with the cordon, and only if the node was schedulable."""
ANNOTATION_SCALE_DOWN_OURS: Final = f"{GROUP}/scale-down-disabled"
"""`true`: the autoscaler's annotation `scale-down-disabled` beside it is ours, and goes with it."""
TAINT_DRAINING: Final = f"{GROUP}/draining"
"""NoSchedule, while pods leave a machine that is going off; its time is the start of the drain."""
TAINT_RECLAIMED: Final = f"{GROUP}/reclaimed"
"""NoExecute, while the machine is in its owner's hands."""
TAINT_RETURNING: Final = f"{GROUP}/returning"
"""NoSchedule, between the return by the owner and the next readiness gate."""
PROVIDER_ID_SCHEME: Final = "homelab://"
"""Begin of the providerID that we stamp: `homelab://<namespace>/<slot>/<claim uid>`."""

# --- of others, which we read ---------------------------------------------------------------------------------
TAINT_TO_BE_DELETED: Final = "ToBeDeletedByClusterAutoscaler"
"""The autoscaler drains this node; read, and removed when the machine is ready again."""
TAINT_DELETION_CANDIDATE: Final = "DeletionCandidateOfClusterAutoscaler"
"""The autoscaler finds this node unneeded; removed when the machine is ready again."""
TAINT_NOT_READY: Final = "node.kubernetes.io/not-ready"
"""Kubernetes' own, while a kubelet says that its node is not ready; it lingers a moment after Ready."""
TAINT_UNREACHABLE: Final = "node.kubernetes.io/unreachable"
"""Kubernetes' own, while nothing is heard of a kubelet."""
TAINT_NETWORK_UNAVAILABLE: Final = "node.kubernetes.io/network-unavailable"
"""Kubernetes' own, until somebody has set up the node's routes."""
TAINT_UNINITIALIZED: Final = "node.cloudprovider.kubernetes.io/uninitialized"
"""Kubernetes' own, until a cloud controller has recognised the node and written its providerID."""
ANNOTATION_SCALE_DOWN_DISABLED: Final = "cluster-autoscaler.kubernetes.io/scale-down-disabled"
"""The autoscaler leaves the node alone; put on machines of Manual and Schedule claims, and of open schedules."""
ANNOTATION_SAFE_TO_EVICT: Final = "cluster-autoscaler.kubernetes.io/safe-to-evict"
"""`false` on pods of lifecycle Jobs: the autoscaler does not move them."""
ANNOTATION_FAKE_NODE_REASON: Final = "k8s.io/cluster-autoscaler/fake-node-reason"
"""On nodes that the autoscaler makes up to ask about instances without a node."""
ANNOTATION_RECLAIM_REQUESTED: Final = "5spot.finos.org/reclaim-requested"
"""`true` on a node: its owner wants the machine back at once."""
ANNOTATION_RECLAIM_REASON: Final = "5spot.finos.org/reclaim-reason"
"""Why, as the agent says."""
ANNOTATION_RECLAIM_BY_HAND: Final = "5spot.finos.org/reclaim-by-hand"
"""`true` beside a request for a machine of Cluster API: a person asks, and enabling the schedule does not undo that."""
ANNOTATION_RECLAIM_REQUESTED_AT: Final = "5spot.finos.org/reclaim-requested-at"
"""When, by the machine's own clock; compared for equality only."""
ANNOTATION_MIRROR_POD: Final = "kubernetes.io/config.mirror"
"""On the shadow of a static pod; such pods cannot be evicted."""
CONTROL_PLANE_LABELS: Final = (
    "node-role.kubernetes.io/control-plane",  # kubeadm, k3s, RKE2, k0s, Talos, OpenShift, Canonical Kubernetes
    "node-role.kubernetes.io/master",  # OpenShift, and older releases of the others
    "node-role.kubernetes.io/controlplane",  # RKE1
    "node-role.kubernetes.io/etcd",  # k3s, RKE1, RKE2
    "node-role.kubernetes.io/arbiter",  # OpenShift: an etcd member without an API server
)
"""Role labels of control plane nodes and datastore members. A node with one of these is protected."""
NODE_LEASE_NAMESPACE: Final = "kube-node-lease"
"""Where kubelets renew their Leases."""

FIELD_MANAGER: Final = "homelab-autoscaler"
"""Our name in managedFields."""
DEFAULT_NAMESPACE: Final = "homelab-autoscaler-system"
"""Where the manager runs unless it is told otherwise."""
AGENT_NAMESPACE: Final = "homelab-autoscaler-agent"
"""Where the agents on machines with an owner run, and what tells them what to look for lies."""
