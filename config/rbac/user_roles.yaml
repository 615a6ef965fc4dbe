# Roles for users. Only the viewer role is granted by default, through the built-in `view` role. Bind the others in the
# pools' namespace. A user who can write claims can power machines on and off. A user who can create or update slots can
# also run code in that namespace, and drain and power off any node.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: homelab-autoscaler-viewer
  labels:
    app.kubernetes.io/name: homelab-autoscaler
    rbac.authorization.k8s.io/aggregate-to-view: "true"
rules:
  - apiGroups: [infra.homecluster.dev]
    resources: [groups, nodes, nodeclaims, nodehistories, nodereclaims]
    verbs: [get, list, watch]
  - apiGroups: [5spot.finos.org]
    resources: [scheduledmachines]
    verbs: [get, list, watch]
  - apiGroups: [spotschedules.5spot.finos.org]
    resources: [prometheusspotschedules, timebasedspotschedules]
    verbs: [get, list, watch]
---
# Can power machines on and off manually.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: homelab-autoscaler-operator
  labels:
    app.kubernetes.io/name: homelab-autoscaler
rules:
  - apiGroups: [infra.homecluster.dev]
    resources: [groups, nodes, nodeclaims, nodehistories, nodereclaims]
    verbs: [get, list, watch]
  - apiGroups: [5spot.finos.org]
    resources: [scheduledmachines]
    verbs: [get, list, watch]
  - apiGroups: [spotschedules.5spot.finos.org]
    resources: [prometheusspotschedules, timebasedspotschedules]
    verbs: [get, list, watch]
  - apiGroups: [infra.homecluster.dev]
    resources: [nodeclaims]
    verbs: [create, delete, patch]
  # Without "create" or "update", an admission policy allows only the requests that `on` and `auto` write.
  - apiGroups: [infra.homecluster.dev]
    resources: [nodes]
    verbs: [patch]
---
# Can reclaim and return machines. An admission policy checks for the verb "reclaim".
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: homelab-autoscaler-owner
  labels:
    app.kubernetes.io/name: homelab-autoscaler
rules:
  - apiGroups: [infra.homecluster.dev]
    resources: [groups, nodes, nodeclaims, nodehistories]
    verbs: [get, list, watch]
  - apiGroups: [5spot.finos.org]
    resources: [scheduledmachines]
    verbs: [get, list, watch]
  - apiGroups: [spotschedules.5spot.finos.org]
    resources: [prometheusspotschedules, timebasedspotschedules]
    verbs: [get, list, watch]
  - apiGroups: [infra.homecluster.dev]
    resources: [nodereclaims]
    verbs: [get, list, watch, create, delete, reclaim]
---
# Can manage pools, machines and schedules.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: homelab-autoscaler-admin
  labels:
    app.kubernetes.io/name: homelab-autoscaler
rules:
  - apiGroups: [infra.homecluster.dev]
    resources: [groups, nodes, nodeclaims]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [5spot.finos.org]
    resources: [scheduledmachines]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [spotschedules.5spot.finos.org]
    resources: [prometheusspotschedules, timebasedspotschedules]
    verbs: [get, list, watch, create, update, patch, delete]
  - apiGroups: [infra.homecluster.dev]
    resources: [nodereclaims]
    verbs: [get, list, watch]
  - apiGroups: [infra.homecluster.dev]
    resources: [nodehistories]
    verbs: [get, list, watch, update, patch, delete]
  # Admission policies check for these verbs, for example before a drain is skipped.
  - apiGroups: [infra.homecluster.dev]
    resources: [nodes]
    verbs: [keep-off]
  - apiGroups: [infra.homecluster.dev]
    resources: [nodeclaims]
    verbs: [force]
  - apiGroups: [5spot.finos.org]
    resources: [scheduledmachines]
    verbs: [force]
  # Needed to resolve a failed shutdown manually.
  - apiGroups: [infra.homecluster.dev]
    resources: [nodes/status, nodeclaims/status]
    verbs: [patch]
