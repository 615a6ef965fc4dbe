# Generated from config/ by hack/generate_chart.py. Do not edit.

image:
  # Image of the operator, its Jobs, the agent and the watcher, including the registry.
  repository: homelab-autoscaler
  # Image tag. Defaults to the chart's `appVersion`. Put a numeric tag in quotes.
  tag: ''
  # Image digest (`sha256:...`). If set, it takes precedence over the tag.
  digest: ''
  # Image pull policy. If empty, the Kubernetes default applies.
  pullPolicy: ''

# Secrets for a private registry. Create them in the namespaces of the operator, the pools, the agent and the watcher.
imagePullSecrets: []

nodes:
  # Shell patterns of the nodes that slots and schedules may use, for example `worker-*`. Empty allows all nodes.
  allowed: []
  # Let a slot with `allowControlPlane: true` manage a control plane node or the operator's own node.
  allowControlPlane: false

wakeOnDemand:
  # Namespaces whose pending pods may wake machines. Empty allows all namespaces.
  namespaces: []
  # Pending pods with a lower priority wake no machine.
  priorityCutoff: -10

wakeOnConnection:
  # Install the watcher, which lets a connection wake a standalone machine. It uses `hostNetwork`, `NET_RAW` and `NET_ADMIN`, and answers only for the IP addresses in `probes.allowed`.
  enabled: false
  # Additional command-line flags for the watcher pods.
  extraArgs: []
  # Annotations for the watcher pods.
  podAnnotations: {}
  # Additional labels for the watcher pods.
  podLabels: {}
  # Resource requests and limits for the watcher pods.
  resources:
    limits:
      memory: 96Mi
    requests:
      cpu: 10m
      memory: 96Mi
  # Node selector for the watcher pods.
  nodeSelector: {}
  # Tolerations for the watcher pods. Your list replaces the default list.
  tolerations:
  - key: node-role.kubernetes.io/control-plane
    operator: Exists
  - key: node-role.kubernetes.io/master
    operator: Exists
  - key: node-role.kubernetes.io/controlplane
    operator: Exists
  - key: node-role.kubernetes.io/controller
    operator: Exists
  - key: node-role.kubernetes.io/etcd
    operator: Exists
  - key: CriticalAddonsOnly
    operator: Exists
  # PriorityClass for the watcher pods.
  priorityClassName: ''

followingApps:
  # Scale Deployments and StatefulSets with the annotation `infra.homecluster.dev/follows-machine` to zero while that machine is off. The operator can then read all Deployments and StatefulSets.
  enabled: false

wakeOnLan:
  # Allow Wake-on-LAN for the machines in `pools.namespace`. The Jobs that send the packet use `hostNetwork`.
  enabled: false

pools:
  # Namespace for pools and power Jobs. Run nothing else in it.
  namespace: homelab-pools
  # Create the namespaces for pools. `helm uninstall` keeps them.
  createNamespace: true

allNamespaces:
  # Manage pools in all namespaces, not only in `pools.namespace`.
  enabled: false
  # Additional namespaces with pools. The operator can run power Jobs only in these and `pools.namespace`.
  namespaces: []

clusterAutoscaler:
  # Install Cluster Autoscaler. Pools that use only wake on demand do not need it.
  enabled: false
  # Kubernetes version that selects the image and RBAC rules of Cluster Autoscaler, for example 34 or "1.34". Defaults to the cluster's version. Set it if you use `helm template` without `--kube-version`.
  kubernetesMinor: ''
  # Taint keys that a node has while it starts. List every key from `spec.nodeReadinessTaints` of your pools.
  startupTaints:
  - node.cilium.io/agent-not-ready
  image:
    # Image of Cluster Autoscaler, including the registry.
    repository: registry.k8s.io/autoscaling/cluster-autoscaler
    # Image tag. Defaults to the chart's release for the Kubernetes version, or else its newest. Put a numeric tag in quotes.
    tag: ''
    # Image digest (`sha256:...`). If set, it takes precedence over the tag.
    digest: ''
    # Image pull policy. If empty, the Kubernetes default applies.
    pullPolicy: ''
  # Additional command-line flags for the Cluster Autoscaler pods.
  extraArgs: []
  # Annotations for the Cluster Autoscaler pods.
  podAnnotations: {}
  # Additional labels for the Cluster Autoscaler pods.
  podLabels: {}
  # Resource requests and limits for the Cluster Autoscaler pods.
  resources:
    limits:
      memory: 512Mi
    requests:
      cpu: 50m
      memory: 512Mi
  # Node selector for the Cluster Autoscaler pods.
  nodeSelector: {}
  # Tolerations for the Cluster Autoscaler pods. Your list replaces the default list.
  tolerations:
  - key: node-role.kubernetes.io/control-plane
    operator: Exists
  - key: node-role.kubernetes.io/master
    operator: Exists
  - key: node-role.kubernetes.io/controlplane
    operator: Exists
  - key: node-role.kubernetes.io/controller
    operator: Exists
  - key: node-role.kubernetes.io/etcd
    operator: Exists
  - key: CriticalAddonsOnly
    operator: Exists
  # Affinity for the Cluster Autoscaler pods. A list that you set replaces the default list, so copy the default terms into it.
  affinity:
    nodeAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
      - preference:
          matchExpressions:
          - key: node-role.kubernetes.io/control-plane
            operator: Exists
        weight: 100
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms:
        - matchExpressions:
          - key: infra.homecluster.dev/group
            operator: DoesNotExist
          - key: node-restriction.kubernetes.io/homelab-namespace
            operator: DoesNotExist
  # PriorityClass for the Cluster Autoscaler pods.
  priorityClassName: system-cluster-critical

webUI:
  # Expose the web UI through a Service, with TLS, a sign-in page and actions. Without it, use `homelab-autoscaler dashboard`.
  enabled: false
  # Serve plain HTTP on port 80, for a reverse proxy that terminates TLS. Tokens then cross the pod network unencrypted.
  plaintext: false
  ingress:
    # Create an Ingress for the web UI.
    enabled: false
    # Host name of the web UI, for example `machines.example.com`.
    host: ''
    # IngressClass. Defaults to the cluster's default class.
    className: ''
    # Secret with the host's certificate. Defaults to the ingress controller's.
    tlsSecretName: ''
    # Annotations for the Ingress.
    annotations: {}
  httpRoute:
    # Create a Gateway API HTTPRoute for the web UI.
    enabled: false
    # Host name of the web UI, for example `machines.example.com`.
    host: ''
    # The Gateways, with an HTTPS listener.
    parentRefs: []
    # Filters for the route, for example for forward-auth.
    filters: []
    # ConfigMap with the web UI's `ca.crt`, for a BackendTLSPolicy. Required unless `webUI.plaintext` is set.
    caConfigMap: ''
  forwardAuth:
    # Let a proxy such as Authelia, Authentik or oauth2-proxy authenticate users, instead of the sign-in page.
    enabled: false
    # Secret whose key `secret` the proxy sends in the header `X-Homelab-Proxy-Secret`. Create it in the operator's namespace.
    secretName: homelab-autoscaler-proxy
    # Header with the username.
    userHeader: Remote-User
    # Header with the groups. The proxy must replace a client's header of this name. Empty ignores groups.
    groupsHeader: Remote-Groups

homeAssistant:
  # MQTT broker, such as `mqtt://mqtt.lan:1883`, or `mqtts://` for TLS. Setting it installs the Home Assistant bridge.
  broker: ''
  # Optional Secret with the broker's `username`, `password` and `ca.crt`. Create it in the operator's namespace.
  secretName: homelab-autoscaler-mqtt
  controls:
    # Offer the controls Wake, Wake for, and Mode with on and auto.
    mode: true
    # Let that control also set and replace the mode off.
    modeOff: false
    # Offer the switch that reclaims and returns a machine with an owner. A reclaim deletes pods immediately.
    reclaim: false
    # Offer the switch that freezes a pool.
    freeze: false
  # How long that switch freezes a pool. At most `7d`.
  freezeDuration: 4h
  # Name of the cluster in MQTT topics and entity IDs. The default changes if you rebuild the cluster.
  clusterName: ''
  # Discovery prefix of Home Assistant's MQTT integration.
  discoveryPrefix: homeassistant
  # Additional command-line flags for the Home Assistant bridge pods.
  extraArgs: []
  # Annotations for the Home Assistant bridge pods.
  podAnnotations: {}
  # Additional labels for the Home Assistant bridge pods.
  podLabels: {}
  # Resource requests and limits for the Home Assistant bridge pods.
  resources:
    limits:
      memory: 192Mi
    requests:
      cpu: 10m
      memory: 192Mi
  # Node selector for the Home Assistant bridge pods.
  nodeSelector: {}
  # Tolerations for the Home Assistant bridge pods. Your list replaces the default list.
  tolerations:
  - key: node-role.kubernetes.io/control-plane
    operator: Exists
  - key: node-role.kubernetes.io/master
    operator: Exists
  - key: node-role.kubernetes.io/controlplane
    operator: Exists
  - key: node-role.kubernetes.io/controller
    operator: Exists
  - key: node-role.kubernetes.io/etcd
    operator: Exists
  - key: CriticalAddonsOnly
    operator: Exists
  # Affinity for the Home Assistant bridge pods. A list that you set replaces the default list, so copy the default terms into it.
  affinity:
    nodeAffinity:
      preferredDuringSchedulingIgnoredDuringExecution:
      - preference:
          matchExpressions:
          - key: node-role.kubernetes.io/control-plane
            operator: Exists
        weight: 100
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms:
        - matchExpressions:
          - key: infra.homecluster.dev/group
            operator: DoesNotExist
          - key: node-restriction.kubernetes.io/homelab-namespace
            operator: DoesNotExist
  # PriorityClass for the Home Assistant bridge pods.
  priorityClassName: ''

notifications:
  # Send a notification when a machine needs your attention.
  enabled: false
  # Secret whose key `url` is the address to send notifications to. Create it in the operator's namespace.
  secretName: homelab-autoscaler-notify
  # Message format: `json`, `ntfy` or `slack`.
  format: json

prometheusSchedules:
  # Servers that PrometheusSpotSchedules may query, by name. Each has a `url`, and optionally the `secretName` of a Secret in the operator's namespace with `ca.crt`, and `token` or `username` and `password`.
  servers: {}

probes:
  # IP addresses, CIDRs and host names that slots may use in `spec.probe`, for example `192.168.1.0/24`. A name that is not listed must resolve to a listed address.
  allowed: []

ups:
  # NUT servers that pools may use in `spec.ups`. Each has an `address`, such as `ups.lan:3493`, and optionally the `secretName` of a Secret in the operator's namespace with `username` and `password`.
  servers: []

serviceMonitor:
  # Serve metrics, and create a ServiceMonitor. Requires the Prometheus Operator.
  enabled: false
  # Labels that your Prometheus uses to select ServiceMonitors.
  additionalLabels: {}
  # Scrape interval.
  interval: 30s

prometheusRule:
  # Create a PrometheusRule with alerts. Requires the Prometheus Operator.
  enabled: false
  # Labels that your Prometheus uses to select rules.
  additionalLabels: {}

dashboard:
  # Create a ConfigMap with the Grafana dashboard, for the Grafana sidecar.
  enabled: false
  # Namespace of the ConfigMap. Defaults to the release namespace.
  namespace: ''
  # Annotations for the ConfigMap, for example the Grafana folder.
  annotations: {}

agent:
  # Install the reclaim agent, which takes a workstation out of the cluster when a listed program starts on it.
  enabled: false
  # Run the agent as root with `NET_ADMIN`, which some kernels require for process events. Otherwise it polls.
  olderKernels: false
  # Additional command-line flags for the agent pods.
  extraArgs: []
  # Annotations for the agent pods.
  podAnnotations: {}
  # Additional labels for the agent pods.
  podLabels: {}
  # Resource requests and limits for the agent pods.
  resources:
    limits:
      memory: 64Mi
    requests:
      cpu: 10m
      memory: 64Mi
  # Node selector for the agent pods.
  nodeSelector:
    5spot.finos.org/reclaim-agent: enabled
  # Tolerations for the agent pods. Your list replaces the default list.
  tolerations:
  - operator: Exists
  # Affinity for the agent pods. A list that you set replaces the default list, so copy the default terms into it.
  affinity: {}
  # PriorityClass for the agent pods.
  priorityClassName: system-node-critical

clusterAPI:
  # Allow ScheduledMachines to create and delete Cluster API Machines.
  enabled: false
  # Namespaces in which the operator can write Cluster API objects. Empty allows all.
  namespaces: []
  workloadClusters:
    # Drain, taint and reclaim nodes in other clusters. Allows the operator to read their kubeconfig Secrets.
    enabled: false
    # Names of the kubeconfig Secrets that the operator can read, in any namespace. Empty allows none.
    secretNames: []

certManager:
  # Get the webhook certificate from cert-manager instead of the built-in CA.
  enabled: false

webhookClientAuth:
  # Make the webhook require the API server's client certificate. Prepare this as the hardening guide describes.
  enabled: false

highAvailability:
  # Run two replicas with a PodDisruptionBudget, and reject slots and claims while the webhook is unavailable.
  enabled: false

podDisruptionBudget:
  # Create a PodDisruptionBudget. Use it with two or more replicas.
  enabled: false

# Number of operator pods. Only the elected leader powers machines.
replicaCount: 1

# Additional command-line flags for the operator pods.
extraArgs: []

# Annotations for the operator pods.
podAnnotations:
  cluster-autoscaler.kubernetes.io/safe-to-evict: 'false'
  kubectl.kubernetes.io/default-container: manager

# Additional labels for the operator pods.
podLabels: {}

# Resource requests and limits for the operator pods.
resources:
  limits:
    memory: 256Mi
  requests:
    cpu: 50m
    memory: 256Mi

# Node selector for the operator pods.
nodeSelector: {}

# Tolerations for the operator pods. Your list replaces the default list.
tolerations:
- key: node-role.kubernetes.io/control-plane
  operator: Exists
- key: node-role.kubernetes.io/master
  operator: Exists
- key: node-role.kubernetes.io/controlplane
  operator: Exists
- key: node-role.kubernetes.io/controller
  operator: Exists
- key: node-role.kubernetes.io/etcd
  operator: Exists
- key: CriticalAddonsOnly
  operator: Exists

# Affinity for the operator pods. A list that you set replaces the default list, so copy the default terms into it.
affinity:
  nodeAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
    - preference:
        matchExpressions:
        - key: node-role.kubernetes.io/control-plane
          operator: Exists
      weight: 100
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
      - matchExpressions:
        - key: infra.homecluster.dev/group
          operator: DoesNotExist
        - key: node-restriction.kubernetes.io/homelab-namespace
          operator: DoesNotExist
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
    - podAffinityTerm:
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: homelab-autoscaler
        matchLabelKeys:
        - pod-template-hash
        topologyKey: kubernetes.io/hostname
      weight: 100

# PriorityClass for the operator pods.
priorityClassName: system-cluster-critical

# Topology spread constraints for the operator pods.
topologySpreadConstraints: []

# Security context for the operator pods.
podSecurityContext:
  fsGroup: 65532
  runAsGroup: 65532
  runAsNonRoot: true
  runAsUser: 65532
  seccompProfile:
    type: RuntimeDefault

# Security context for the operator container.
securityContext:
  allowPrivilegeEscalation: false
  capabilities:
    drop:
    - ALL
  readOnlyRootFilesystem: true

# Additional environment variables for the operator and the uninstall check.
extraEnv: []

# Additional volumes for the operator pods.
extraVolumes: []

# Additional volume mounts for the operator container.
extraVolumeMounts: []

serviceAccount:
  # Create the operator's ServiceAccount.
  create: true
  # Name of the ServiceAccount. Defaults to the Deployment's name.
  name: ''
  # Annotations for the ServiceAccount.
  annotations: {}

rbac:
  # Create all roles and role bindings, including those of the uninstall check.
  create: true

networkPolicy:
  # Create NetworkPolicies for traffic to the operator and from power Jobs.
  enabled: true
  # Destinations that power Jobs can connect to, in addition to DNS. Defaults to all. With Cilium, an `ipBlock` matches no nodes or pods: see the hardening guide.
  jobEgress: []
  # Sources that can scrape metrics if `serviceMonitor.enabled` is set. Defaults to the namespace `monitoring`.
  metricsIngress:
  - namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: monitoring
  # Sources that can connect to the webhook. Defaults to all. See the hardening guide before you restrict it.
  webhookIngress: []
  # Sources that can connect to the gRPC provider. Defaults to pods with the labels of Cluster Autoscaler.
  grpcIngress:
  - namespaceSelector: {}
    podSelector:
      matchLabels:
        app: cluster-autoscaler
  - namespaceSelector: {}
    podSelector:
      matchLabels:
        k8s-app: cluster-autoscaler
  - namespaceSelector: {}
    podSelector:
      matchExpressions:
      - key: app.kubernetes.io/name
        operator: In
        values:
        - cluster-autoscaler
        - clusterapi-cluster-autoscaler
        - externalgrpc-cluster-autoscaler
  # Sources that can connect to the web UI. Set this to your reverse proxy's pods. Defaults to all.
  webUIIngress: []

crds:
  # Install and upgrade the CRDs. Set this to false when you downgrade.
  enabled: true
  # Keep the CRDs on uninstall. Deleting a CRD deletes all of its objects.
  keep: true

uninstall:
  # Skip the check that blocks `helm uninstall` while machines are managed.
  force: false

# Value of the label `app.kubernetes.io/name`. You cannot change it after the installation.
nameOverride: ''

# Name of the operator's Deployment, ServiceAccount and main roles. Services and Secrets keep their names.
fullnameOverride: ''

# Additional labels for all objects.
commonLabels: {}

# Additional objects, each rendered as a template. For pools and machines, use the `homelab-pools` chart.
extraObjects: []
