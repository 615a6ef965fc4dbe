"""Names of the labels, annotations, finalizers and taints that the operator writes or reads.

The operator's own keys have a recognizable prefix, so it can clean them up without touching other keys. The reference
pages publish the docstrings. The key of a JSON annotation is in its record class, in `homelab_autoscaler.slot`.
"""

from __future__ import annotations

from typing import Final

GROUP: Final = "infra.homecluster.dev"
"""The project's API group. Also the prefix of its labels, finalizers, taints and most annotations."""
OPERATOR_DOMAIN: Final = "homelab-autoscaler.dev"
RESTRICTED_DOMAIN: Final = "node-restriction.kubernetes.io"
"""The NodeRestriction admission plugin keeps kubelets from setting or removing labels in this domain."""
FORBIDDEN_PRIORITY_CLASS: Final = "system-node-critical"
"""Jobs may not use it, because their pods could preempt the operator and the cluster's DNS."""

# Labels
LABEL_GROUP: Final = f"{GROUP}/group"
"""On a slot: the Group (pool) that it belongs to. Copied to claims, Jobs and the machine's node."""
LABEL_SHORT_GROUP: Final = "group"
"""On a slot: an alternative to the label above. If both are set, they must be equal. Also set on claims."""
LABEL_NODE: Final = f"{GROUP}/node"
"""On claims and Jobs: the slot's name, shortened to fit a label."""
LABEL_NAMESPACE: Final = f"{RESTRICTED_DOMAIN}/homelab-namespace"
"""On nodes: the namespace of the first slot that used the node. Slots in other namespaces do not manage it."""
LABEL_WORKER: Final = f"{RESTRICTED_DOMAIN}/homelab-worker"
"""On a worker's node that registered with a control plane marker. Only a role label protects such a node."""
POOL_NODE_LABELS: Final = (LABEL_GROUP, LABEL_NAMESPACE)
"""Each keeps the operator and its Jobs off a node. A kubelet can register with the first, and not remove the second."""
LABEL_NODECLAIM: Final = f"{GROUP}/nodeclaim"
"""On Jobs: the name of the claim."""
LABEL_JOB_TYPE: Final = "type"
"""On Jobs: `startup`, `shutdown`, `reclaim`, `probe` or `activity`."""
LABEL_LEADER: Final = f"{GROUP}/leader"
"""On the leader's pod. The provider's Service selects this label."""
LABEL_WEB_LOGIN: Final = f"{GROUP}/web-login"
"""On the ServiceAccounts and RoleBindings that `web-login` creates: the name of the device."""
LABEL_MANAGER: Final = f"{OPERATOR_DOMAIN}/manager"
"""On the manager's pods if the Helm chart gives them a different `app.kubernetes.io/name`."""

LABEL_LAN: Final = f"{RESTRICTED_DOMAIN}/homelab-wake"
"""Set by users on nodes outside all pools: the LAN that their Wake-on-LAN packets reach. `true` if there is one LAN."""

LABEL_WAKE_ON_LAN: Final = f"{GROUP}/wake-on-lan"
"""On a namespace: the Wake-on-LAN admission policies apply, and the operator's Jobs may use `hostNetwork`."""

LABEL_RECLAIM_AGENT: Final = "5spot.finos.org/reclaim-agent"
"""On nodes that can be reclaimed by starting a process. The agent's DaemonSet selects this label."""
RECLAIM_AGENT_ENABLED: Final = "enabled"
"""Value of `LABEL_RECLAIM_AGENT`."""

JOB_TYPE_STARTUP: Final = "startup"
"""A Job that powers a machine on."""
JOB_TYPE_SHUTDOWN: Final = "shutdown"
"""A Job that powers a machine off."""
JOB_TYPE_PROBE: Final = "probe"
"""A Job that queries a power device for the machine's power state. It is not a lifecycle Job."""
JOB_TYPE_ACTIVITY: Final = "activity"
"""A Job that asks a machine whether it is in use. Unlike a probe, it may run alongside a power operation."""
JOB_TYPE_RECLAIM: Final = "reclaim"
"""A Job that makes a machine leave the cluster without powering it off."""

# Finalizers
FINALIZER_SLOT: Final = f"{GROUP}/slot"
"""On a slot while the operator may have left its machine on, so that it is powered off before the slot is deleted."""
FINALIZER_GROUP: Final = f"{GROUP}/group"
"""On a Group while one of its machines may be on or has an operation running, so its drain settings stay readable."""
FINALIZER_MACHINE: Final = f"{GROUP}/machine"
"""On a claim once its startup is committed. The machine may be on, so deleting the claim must power it off."""
FINALIZER_RECLAIM: Final = f"{GROUP}/reclaim"
"""On a NodeReclaim. Deleting the object starts the machine's return, and the finalizer is removed afterwards."""

# Annotations on CRDs and Groups
ANNOTATION_SCHEMA: Final = f"{OPERATOR_DOMAIN}/schema"
"""On the project's CRDs: the schema revision, which increases whenever their fields change."""
ANNOTATION_UPS_RESUME: Final = f"{GROUP}/ups-resume"
"""On a Group, set to its `status.ups.unreachableSince`: end the power cut although the UPS cannot be read."""

# Annotations on slots
ANNOTATION_LOCK: Final = f"{OPERATOR_DOMAIN}/operation-lock"
"""`scale-up` or `scale-down`: the operation that holds the lock. To lock a slot yourself, set the next three too."""
ANNOTATION_LOCK_OWNER: Final = f"{OPERATOR_DOMAIN}/lock-owner"
"""Who holds the lock. The operator writes `<identity>/<leaseTransitions>`."""
ANNOTATION_LOCK_TIMESTAMP: Final = f"{OPERATOR_DOMAIN}/lock-timestamp"
"""When the lock was acquired or renewed, in RFC 3339 format."""
ANNOTATION_LOCK_TIMEOUT: Final = f"{OPERATOR_DOMAIN}/lock-timeout"
"""Seconds after its timestamp at which the lock expires, as a plain number such as `300`."""
ANNOTATION_LOCK_LEASE: Final = f"{GROUP}/lock-lease"
"""`<uid>/<lock-owner>`: the leader election Lease of the lock's owner. A later leader can take the lock at once."""
ANNOTATION_LOCK_FIRST_SEEN: Final = f"{GROUP}/lock-first-seen"
"""For a lock without a valid expiry: when it was first seen (RFC 3339) and its fingerprint (eight hex digits)."""
ANNOTATION_SHUTDOWN_SEQUENCE: Final = f"{GROUP}/shutdown-sequence"
"""The number in the name of the slot's latest shutdown Job, `<slot>-shutdown-<number>`. A number is never reused."""
ANNOTATION_RETURN_UNTIL: Final = f"{GROUP}/return-until"
"""Until when a machine returned after a reclaim stays on without a claim, in RFC 3339 format."""
ANNOTATION_LAST_ADDRESS: Final = f"{GROUP}/last-address"
"""For Wake-on-LAN slots: the machine's IP address when it was last ready. Packets are sent to that subnet."""
ANNOTATION_PROBE: Final = f"{GROUP}/probe"
"""Set by users on a slot. Each new value queries the power device. A value that starts with `debug-` also logs it."""
ANNOTATION_POWER_TEST_PASSED: Final = f"{GROUP}/power-test-passed"
"""A digest of the `spec.power` with which `power test` last passed. Only the CLI reads it."""
ANNOTATION_ABANDON: Final = f"{GROUP}/abandon"
"""On a slot or claim, set to its UID: stop waiting for the power-off. The machine may stay on."""
ANNOTATION_FORCE_DRAIN: Final = f"{GROUP}/force-drain"
"""Set by `unclaim --force`: ignore use and inhibitors, and delete the pods that cannot be evicted at once.

On a claim, the value is `true`. On a slot without a claim, it is the name of the current shutdown's Job, or the
`dueSince` of its `activity-record`.
"""

# Annotations on NodeReclaims
ANNOTATION_RECLAIMED_NODE_NAME: Final = f"{GROUP}/reclaimed-node-name"
"""The name of the slot's node, so that the node can be uncordoned even if the slot is deleted."""
ANNOTATION_ENDED_BY_OPERATOR: Final = f"{GROUP}/ended-by-operator"
"""The operator is deleting it, so the owner has not returned the machine."""
ANNOTATION_LEAVE_ATTEMPTS: Final = f"{GROUP}/leave-attempts"
"""The number of attempts to run `reclaimPodSpec`, or `done`."""
LEAVE_ATTEMPTS_DONE: Final = "done"
"""Value of `ANNOTATION_LEAVE_ATTEMPTS` once the Job has succeeded."""

# Annotations on claims
ANNOTATION_END_REASON: Final = f"{GROUP}/end-reason"
"""Set before deleting a claim. It becomes the reason of the `completed` phase. Defaults to DeletedByHand."""
ANNOTATION_FAILURE_ACKNOWLEDGED_AT: Final = f"{GROUP}/failure-acknowledged-at"
"""When Cluster Autoscaler deleted the instance of this failed claim. The provider no longer reports it."""
ANNOTATION_RESTORED_AFTER_TEST: Final = f"{GROUP}/restored-after-test"
"""`true` if the operator created the claim because of the slot's `power-test` annotation."""
ANNOTATION_HANDOVER_FROM: Final = f"{GROUP}/handover-from"
"""On a claim from a handover or a renewal: the UID of the active claim that it replaces, or empty if none."""
ANNOTATION_POOL_CLAIM: Final = f"{GROUP}/pool-claim"
"""Set by `claim --pool`: when the claim would end otherwise. `unclaim --pool` makes that time its expiry."""
ANNOTATION_WAKE_TEMPLATES: Final = f"{GROUP}/wake-templates"
"""The pod templates for which the machine was woken, as `<namespace>/<digest>` separated by commas."""
ANNOTATION_REQUEST_ID: Final = f"{GROUP}/request-id"
"""Random ID set by the creator, to recognize its own claim among claims of the same name after a lost response."""

# Annotations on pods
ANNOTATION_WAKE_SLOT: Final = f"{GROUP}/wake-slot"
"""Set by users on a pod: the only slot that wake on demand may power on for it."""
ANNOTATION_WAKE_POOL: Final = f"{GROUP}/wake-pool"
"""Set by users on a pod: the only pool in which wake on demand may power on a machine for it."""

# Annotations on lifecycle Jobs
ANNOTATION_POWER_REQUEST: Final = f"{GROUP}/power-request"
"""On the pods of a Job that runs a power driver: the request for the driver."""
ANNOTATION_COMMAND_DIGEST: Final = f"{GROUP}/command-digest"
"""On the pod template: a digest of the slot's settings and the manager's version when the Job was created."""
ANNOTATION_UNSUSPEND_TOKEN: Final = f"{GROUP}/unsuspend-token"
"""On the pod template, set when the Job is unsuspended: `<lease uid>/<leaseTransitions>/<uid of claim or slot>`."""
ANNOTATION_UNSUSPENDED_AT: Final = f"{GROUP}/unsuspended-at"
"""On the pod template: when the Job was unsuspended (RFC 3339). Used for timeouts if the Job has no start time."""

# Annotations on nodes
ANNOTATION_AGENT_ENABLED_BY: Final = f"{GROUP}/agent-enabled-by"
"""On a node with the agent's label: the namespace of the operator that set it. Other installations keep the label."""
ANNOTATION_CORDONED_BY: Final = f"{GROUP}/cordoned-by"
"""`drain`, `reclaim` or `schedule`: the operator cordoned the node. Only set if the node was schedulable before."""
ANNOTATION_SCALE_DOWN_DISABLED_BY_OPERATOR: Final = f"{GROUP}/scale-down-disabled-by-operator"
"""`true`: the operator added Cluster Autoscaler's `scale-down-disabled` annotation and removes both together."""
ANNOTATION_METADATA_RESTORED: Final = f"{GROUP}/metadata-restored"
"""The node's own UID, once the operator has restored its remembered labels, taints and annotations."""
ANNOTATION_APPLIED_NODE_LABELS: Final = f"{GROUP}/applied-node-labels"
"""The keys from `nodeLabels` that the operator has applied, sorted and separated by commas."""
ANNOTATION_APPLIED_NODE_ANNOTATIONS: Final = f"{GROUP}/applied-node-annotations"
"""The same for `nodeAnnotations`."""

# Taints and provider ID on nodes
TAINT_DRAINING: Final = f"{GROUP}/draining"
"""NoSchedule, while a node is drained before shutdown. Its `timeAdded` is the start of the drain."""
TAINT_RECLAIMED: Final = f"{GROUP}/reclaimed"
"""NoExecute, while the machine is reclaimed."""
TAINT_RETURNING: Final = f"{GROUP}/returning"
"""NoSchedule, from the return of a reclaimed machine until it next passes the readiness gate."""
TAINT_ON_DEMAND: Final = f"{GROUP}/on-demand"
"""PreferNoSchedule, on the nodes of a pool with `wakeOnDemand`, unless its `preferNoSchedule` is false."""
PROVIDER_ID_SCHEME: Final = "homelab://"
"""Prefix of the providerID that the operator sets: `homelab://<namespace>/<slot>/<claim uid>`."""

# Keys defined by Kubernetes, Cluster Autoscaler and 5-spot
LABEL_ARCH: Final = "kubernetes.io/arch"
"""Set by the kubelet: the CPU architecture, such as `arm64`."""
LABEL_HOSTNAME: Final = "kubernetes.io/hostname"
"""Set by the kubelet: the host name, which is usually the name of the node."""
LABEL_OS: Final = "kubernetes.io/os"
"""Set by the kubelet: the operating system, such as `linux`."""
LABEL_EXCLUDE_FROM_BALANCERS: Final = "node.kubernetes.io/exclude-from-external-load-balancers"
"""Load balancers avoid the node. The operator sets it from a drain or reclaim until the node is in service again."""
OWN_EXCLUSION_VALUE: Final = "homelab-autoscaler"
"""The value of `LABEL_EXCLUDE_FROM_BALANCERS` if the operator set it. The operator changes no other value."""
ANNOTATION_TALOS_CORDONED: Final = "talos.dev/cordoned"
"""Talos cordoned the node for a shutdown or an upgrade, and uncordons it at the next boot."""
TAINT_TO_BE_DELETED: Final = "ToBeDeletedByClusterAutoscaler"
"""Cluster Autoscaler is draining the node. The operator removes the taint when the machine is ready again."""
POWERED_OFF_TAINT_VALUE: Final = "0"
"""The value of `TAINT_TO_BE_DELETED` if the operator set it on a kept node. Cluster Autoscaler writes a Unix time."""
TAINT_ROLE: Final = "node.kubernetes.io/role"
"""Users set this taint, although Kubernetes manages the other taints in its domain."""
TAINT_UNSCHEDULABLE: Final = "node.kubernetes.io/unschedulable"
"""Set by Kubernetes while the node is cordoned."""
TAINT_DELETION_CANDIDATE: Final = "DeletionCandidateOfClusterAutoscaler"
"""Cluster Autoscaler considers the node unneeded. The operator removes the taint when the machine is ready again."""
TAINT_NOT_READY: Final = "node.kubernetes.io/not-ready"
"""Set by Kubernetes while the kubelet reports that the node is not ready. It remains briefly after Ready."""
TAINT_UNREACHABLE: Final = "node.kubernetes.io/unreachable"
"""Set by Kubernetes while the kubelet's heartbeat is missing."""
TAINT_NETWORK_UNAVAILABLE: Final = "node.kubernetes.io/network-unavailable"
"""Set by Kubernetes until the node's network routes are configured."""
TAINT_UNINITIALIZED: Final = "node.cloudprovider.kubernetes.io/uninitialized"
"""Set by Kubernetes until a cloud controller has initialized the node and set its providerID."""
ANNOTATION_SCALE_DOWN_DISABLED: Final = "cluster-autoscaler.kubernetes.io/scale-down-disabled"
"""Stops Cluster Autoscaler from removing the node. Set for Manual and Schedule claims and for open schedules."""
ANNOTATION_SAFE_TO_EVICT: Final = "cluster-autoscaler.kubernetes.io/safe-to-evict"
"""`false` on the pods of lifecycle Jobs, so that Cluster Autoscaler does not evict them."""
ANNOTATION_FAKE_NODE_REASON: Final = "k8s.io/cluster-autoscaler/fake-node-reason"
"""On the placeholder nodes that Cluster Autoscaler uses to refer to instances without a node."""
ANNOTATION_RECLAIM_REQUESTED: Final = "5spot.finos.org/reclaim-requested"
"""`true` on a node: its owner requests an immediate reclaim."""
ANNOTATION_RECLAIM_REASON: Final = "5spot.finos.org/reclaim-reason"
"""Reason for the reclaim request."""
ANNOTATION_RECLAIM_BY_HAND: Final = "5spot.finos.org/reclaim-by-hand"
"""`true` if a user manually requested the reclaim of a Cluster API machine. Enabling the schedule does not undo it."""
ANNOTATION_RECLAIM_REQUESTED_AT: Final = "5spot.finos.org/reclaim-requested-at"
"""Time of the reclaim request by the machine's clock. It is only compared for equality."""
ANNOTATION_MIRROR_POD: Final = "kubernetes.io/config.mirror"
"""On the mirror pod of a static pod. Such pods cannot be evicted."""
CONTROL_PLANE_LABELS: Final = (
    "node-role.kubernetes.io/control-plane",  # kubeadm, k3s, RKE2, k0s, Talos, OpenShift, Canonical Kubernetes
    "node-role.kubernetes.io/master",  # OpenShift, and older releases of the others
    "node-role.kubernetes.io/controlplane",  # RKE1
    "node-role.kubernetes.io/etcd",  # k3s, RKE1, RKE2
    "node-role.kubernetes.io/arbiter",  # OpenShift: an etcd member without an API server
)
"""Role labels of control plane nodes and datastore members. A node with one of these is protected."""
NODE_LEASE_NAMESPACE: Final = "kube-node-lease"
"""Namespace of the kubelets' heartbeat Leases."""

FIELD_MANAGER: Final = "homelab-autoscaler"
"""The operator's name in `managedFields`."""
DEFAULT_NAMESPACE: Final = "homelab-autoscaler-system"
"""Default namespace of the manager."""
AGENT_NAMESPACE: Final = "homelab-autoscaler-agent"
"""Namespace of the reclaim agents and their ConfigMaps."""
