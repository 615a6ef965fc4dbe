# The pods that common add-ons run with their default settings, and whether each keeps its machine on.
# `rendered` lists the GitHub repositories whose charts were rendered with Helm, and `read` those whose code was read.
# None of the add-ons was run. Volumes from ConfigMaps and Secrets are left out.
#
# keepsOn       false, or a part of the reason. One replica is on the machine, and three other nodes stay on.
# owner         the kind of the controller, after its API version if it is a custom resource
# hostPaths     PATH, or VOLUME=PATH
# emptyDirs     VOLUME=MOUNT_PATH or VOLUME:MEDIUM, and only VOLUME for a DaemonSet. The paths were not rendered.
# claim         whether the pod's PersistentVolume is `local` or on the `network`
# tolerations   KEY, or KEY:EFFECT. The key `any` matches every taint.
# antiAffinity  between the replicas, by host name. `spread` is a required topology spread of the same kind.
# nodeAffinity  only recorded, like `podAffinity`, because each is a preference or belongs to a DaemonSet
# pinned        the pod is created for one node
# budget        the PodDisruptionBudget of the replicas

Longhorn:
  rendered: [longhorn/longhorn v1.12.1]
  read: [longhorn/longhorn-manager v1.12.1]
  pods:
    longhorn-manager: {keepsOn: false, owner: DaemonSet, hostPaths: [/boot/, /dev/, /proc/, /etc/, /var/lib/longhorn/]}
    longhorn-driver-deployer: {keepsOn: false, owner: Deployment}
    longhorn-ui: {keepsOn: false, owner: Deployment, replicas: 2, emptyDirs: [nginx-cache=/var/cache/nginx/,
      nginx-config=/var/config/nginx/, var-run=/var/run/], antiAffinity: preferred}
    longhorn-post-upgrade: {keepsOn: running Job, owner: Job}
    longhorn-pre-upgrade: {keepsOn: hostPath, owner: Job, hostPaths: [/proc/]}
    longhorn-uninstall: {keepsOn: running Job, owner: Job}
    csi-attacher: {keepsOn: false, owner: Deployment, hostPaths: [/var/lib/kubelet/plugins/driver.longhorn.io],
      replicas: 3, antiAffinity: preferred, budget: {minAvailable: 1}}
    csi-provisioner: {keepsOn: false, owner: Deployment, hostPaths: [/var/lib/kubelet/plugins/driver.longhorn.io],
      replicas: 3, antiAffinity: preferred, budget: {minAvailable: 1}}
    csi-resizer: {keepsOn: false, owner: Deployment, hostPaths: [/var/lib/kubelet/plugins/driver.longhorn.io],
      replicas: 3, antiAffinity: preferred}
    csi-snapshotter: {keepsOn: false, owner: Deployment, hostPaths: [/var/lib/kubelet/plugins/driver.longhorn.io],
      replicas: 3, antiAffinity: preferred}
    longhorn-csi-plugin: {keepsOn: false, owner: DaemonSet, hostPaths: [/var/lib/kubelet/plugins/kubernetes.io/csi,
      /var/lib/kubelet/plugins_registry, /var/lib/kubelet/plugins/driver.longhorn.io, /var/lib/kubelet/pods, /dev,
      /proc, /sys, /lib/modules]}
    engine-image: {keepsOn: false, owner: DaemonSet, hostPaths: [/var/lib/longhorn/engine-binaries/IMAGE]}
    instance-manager: {keepsOn: false, owner: longhorn.io/v1beta2/InstanceManager, hostPaths: [/,
      /var/lib/longhorn/engine-binaries/, /var/lib/longhorn/metadata/, /var/lib/longhorn/unix-domain-socket/,
      /var/lib/longhorn/logs/], pinned: true, restartPolicy: Never, budget: {minAvailable: 1}}
    share-manager: {keepsOn: hostPath, owner: longhorn.io/v1beta2/ShareManager, hostPaths: [/dev, /sys, /proc,
      /lib/modules], restartPolicy: Never}
    backing-image-manager: {keepsOn: hostPath, owner: longhorn.io/v1beta2/BackingImageManager,
      hostPaths: [/var/lib/longhorn/], pinned: true, restartPolicy: Never}
    backing-image-data-source: {keepsOn: hostPath, owner: longhorn.io/v1beta2/BackingImageDataSource,
      hostPaths: [/var/lib/longhorn/, /dev, /proc], pinned: true, restartPolicy: Never}
    recurring-job: {keepsOn: hostPath, owner: Job, hostPaths: [/var/lib/longhorn/engine-binaries/]}

Rook with Ceph CSI:
  rendered: [rook/rook v1.20.6, ceph/ceph-csi-operator v1.0.4]
  read: [rook/rook v1.20.6, ceph/ceph-csi-operator v1.0.4]
  pods:
    ceph-csi-controller-manager: {keepsOn: false, owner: Deployment}
    rook-ceph-operator: {keepsOn: false, owner: Deployment,
      emptyDirs: [rook-config=/var/lib/rook, default-config-dir=/etc/ceph],
      tolerations: ["node.kubernetes.io/unreachable:NoExecute"]}
    rook-ceph-mon: {keepsOn: ceph-daemon-data, owner: Deployment,
      hostPaths: [ceph-daemons-sock-dir=/var/lib/rook/exporter, rook-ceph-log=/var/lib/rook/rook-ceph/log,
      rook-ceph-crash=/var/lib/rook/rook-ceph/crash, ceph-daemon-data=/var/lib/rook/mon-a/data], replicas: 3,
      pinned: true, budget: {maxUnavailable: 1}}
    rook-ceph-osd: {keepsOn: hostPath, owner: Deployment, hostPaths: [ceph-daemons-sock-dir=/var/lib/rook/exporter,
      rook-ceph-log=/var/lib/rook/rook-ceph/log, rook-ceph-crash=/var/lib/rook/rook-ceph/crash, /var/lib/rook,
      /var/lib/rook/rook-ceph/FSID_UUID, /dev, /run/udev], replicas: 3, pinned: true, budget: {maxUnavailable: 1}}
    rook-ceph-osd-prepare: {keepsOn: hostPath, owner: Job, hostPaths: [ceph-daemons-sock-dir=/var/lib/rook/exporter,
      rook-ceph-log=/var/lib/rook/rook-ceph/log, rook-ceph-crash=/var/lib/rook/rook-ceph/crash, /var/lib/rook, /dev,
      /run/udev, /], pinned: true}
    rook-ceph-mgr: {keepsOn: false, owner: Deployment, hostPaths: [ceph-daemons-sock-dir=/var/lib/rook/exporter,
      rook-ceph-log=/var/lib/rook/rook-ceph/log, rook-ceph-crash=/var/lib/rook/rook-ceph/crash],
      emptyDirs: [ceph-daemon-data=/var/lib/ceph/mgr/ceph-a, rook-config=/var/lib/rook, default-config-dir=/etc/ceph],
      replicas: 2,
      tolerations: ["node.kubernetes.io/unreachable:NoExecute"], antiAffinity: required, budget: {maxUnavailable: 1}}
    rook-ceph-mds: {keepsOn: false, owner: Deployment, hostPaths: [ceph-daemons-sock-dir=/var/lib/rook/exporter,
      rook-ceph-log=/var/lib/rook/rook-ceph/log, rook-ceph-crash=/var/lib/rook/rook-ceph/crash],
      emptyDirs: [ceph-daemon-data=/var/lib/ceph/mds/ceph-a],
      replicas: 2, tolerations: ["node.kubernetes.io/unreachable:NoExecute"],
      budget: {minAvailable: 1}}
    rook-ceph-rgw: {keepsOn: false, owner: Deployment, hostPaths: [ceph-daemons-sock-dir=/var/lib/rook/exporter,
      rook-ceph-log=/var/lib/rook/rook-ceph/log, rook-ceph-crash=/var/lib/rook/rook-ceph/crash],
      emptyDirs: [ceph-daemon-data=/var/lib/ceph/rgw/ceph-a],
      tolerations: ["node.kubernetes.io/unreachable:NoExecute"], antiAffinity: preferred}
    rook-ceph-crashcollector: {keepsOn: false, owner: Deployment,
      hostPaths: [ceph-daemons-sock-dir=/var/lib/rook/exporter, rook-ceph-log=/var/lib/rook/rook-ceph/log,
      rook-ceph-crash=/var/lib/rook/rook-ceph/crash], pinned: true}
    rook-ceph-exporter: {keepsOn: false, owner: Deployment, hostPaths: [ceph-daemons-sock-dir=/var/lib/rook/exporter,
      rook-ceph-log=/var/lib/rook/rook-ceph/log, rook-ceph-crash=/var/lib/rook/rook-ceph/crash], pinned: true}
    ceph-csi-ctrlplugin: {keepsOn: host-dev, owner: Deployment, hostPaths: [host-dev=/dev, /sys, /lib/modules,
      /var/lib/cephcsi/NAME], emptyDirs: ["socket-dir:Memory", "keys-tmp-dir:Memory"], antiAffinity: required}
    ceph-csi-nodeplugin: {keepsOn: false, owner: DaemonSet, hostPaths: [/dev, /sys, /run/mount, /lib/modules,
      /var/lib/kubelet/plugins/DRIVER, /var/lib/kubelet/plugins, /var/lib/kubelet/pods,
      /var/lib/kubelet/plugins_registry, /var/lib/cephcsi/NAME], emptyDirs: ["keys-tmp-dir:Memory"]}

democratic-csi:
  rendered: [democratic-csi/charts 0.15.1 with the driver freenas-nfs]
  pods:
    democratic-csi-node: {keepsOn: false, owner: DaemonSet, hostPaths: [/var/lib/kubelet/plugins/org.democratic-csi.nfs,
      /var/lib/kubelet/plugins, /var/lib/kubelet/plugins_registry, /var/lib/kubelet, /dev, /lib/modules, /etc/localtime,
      /run/udev, /sys, /], nodeSelector: {kubernetes.io/os: linux}}
    democratic-csi-controller: {keepsOn: false, owner: Deployment, emptyDirs: [socket-dir=/csi],
      nodeSelector: {kubernetes.io/os: linux}}

NFS CSI driver:
  rendered: [kubernetes-csi/csi-driver-nfs v4.13.4]
  pods:
    csi-nfs-node: {keepsOn: false, owner: DaemonSet, hostPaths: [/var/lib/kubelet/plugins/csi-nfsplugin,
      /var/lib/kubelet/pods, /var/lib/kubelet/plugins_registry], tolerations: [any],
      nodeSelector: {kubernetes.io/os: linux}}
    csi-nfs-controller: {keepsOn: false, owner: Deployment, hostPaths: [/var/lib/kubelet/pods],
      emptyDirs: [socket-dir=/csi],
      tolerations: ["node-role.kubernetes.io/master:NoSchedule", "node-role.kubernetes.io/controlplane:NoSchedule",
      "node-role.kubernetes.io/control-plane:NoSchedule", "CriticalAddonsOnly:NoSchedule"],
      nodeSelector: {kubernetes.io/os: linux}}

OpenEBS:
  rendered: [openebs/mayastor-extensions v2.7.1, openebs/lvm-localpv f3276f4, openebs/zfs-localpv d52f9a9,
    openebs/dynamic-localpv-provisioner 2f165df]
  read: [openebs/dynamic-localpv-provisioner 2f165df]
  pods:
    openebs-promtail: {keepsOn: false, owner: DaemonSet, hostPaths: [/run/promtail, /var/lib/docker/containers,
      /var/log/pods]}
    openebs-agent-ha-node: {keepsOn: false, owner: DaemonSet, hostPaths: [/dev, /sys, /run/udev,
      /var/lib/kubelet/plugins/io.openebs.mayastor/], nodeSelector: {kubernetes.io/arch: amd64}}
    openebs-csi-node: {keepsOn: false, owner: DaemonSet, hostPaths: [/dev, /sys, /run/udev,
      /var/lib/kubelet/plugins_registry/, /var/lib/kubelet/plugins/io.openebs.mayastor/, /var/lib/kubelet],
      nodeSelector: {kubernetes.io/arch: amd64}}
    openebs-io-engine: {keepsOn: false, owner: DaemonSet, hostPaths: [/dev, /run/udev, /var/local/openebs/io-engine/],
      emptyDirs: ["dshm:Memory", "hugepage:HugePages"], nodeSelector: {kubernetes.io/arch: amd64,
      openebs.io/engine: mayastor}}
    openebs-localpv-provisioner: {keepsOn: false, owner: Deployment}
    openebs-agent-core: {keepsOn: false, owner: Deployment, tolerations: ["node.kubernetes.io/unreachable:NoExecute",
      "node.kubernetes.io/not-ready:NoExecute"], nodeSelector: {kubernetes.io/arch: amd64}}
    openebs-api-rest: {keepsOn: false, owner: Deployment, tolerations: ["node.kubernetes.io/unreachable:NoExecute",
      "node.kubernetes.io/not-ready:NoExecute"], nodeSelector: {kubernetes.io/arch: amd64}}
    openebs-csi-controller: {keepsOn: false, owner: Deployment, emptyDirs: [socket-dir=/csi],
      nodeSelector: {kubernetes.io/arch: amd64}}
    openebs-obs-callhome: {keepsOn: false, owner: Deployment, nodeSelector: {kubernetes.io/arch: amd64}}
    openebs-operator-diskpool: {keepsOn: false, owner: Deployment, nodeSelector: {kubernetes.io/arch: amd64}}
    openebs-etcd: {keepsOn: fits on no other node, owner: StatefulSet, replicas: 3, claim: local,
      antiAffinity: required, budget: {minAvailable: 51%}}
    openebs-loki: {keepsOn: fits on no other node, owner: StatefulSet, emptyDirs: [tmp=/tmp], claim: local}
    openebs-nats: {keepsOn: false, owner: StatefulSet, replicas: 3, emptyDirs: [pid=/var/run/nats],
      budget: {maxUnavailable: 1}}
    openebs-lvm-localpv-node: {keepsOn: false, owner: DaemonSet, hostPaths: [/dev, /var/lib/kubelet/plugins_registry/,
      /var/lib/kubelet/plugins/lvm-localpv/, /var/lib/kubelet/]}
    openebs-lvm-localpv-controller: {keepsOn: false, owner: Deployment, emptyDirs: [socket-dir=/csi],
      antiAffinity: required}
    openebs-zfs-localpv-node: {keepsOn: false, owner: DaemonSet, hostPaths: [/dev, /home/keys, /,
      /var/lib/kubelet/plugins_registry/, /var/lib/kubelet/plugins/zfs-localpv/, /var/lib/kubelet/]}
    openebs-zfs-localpv-controller: {keepsOn: false, owner: Deployment, emptyDirs: [socket-dir=/csi]}
    init-pvc: {keepsOn: hostPath, owner: none, hostPaths: [/var/openebs/local, /dev/], pinned: true,
      restartPolicy: Never}

Cilium:
  rendered: [cilium/charts 1.20.0]
  pods:
    cilium: {keepsOn: false, owner: DaemonSet, hostPaths: [/var/run/cilium, /var/run/netns, /sys/fs/bpf, /proc,
      /run/cilium/cgroupv2, /opt/cni/bin, /etc/cni/net.d, /lib/modules, /run/xtables.lock,
      /var/run/cilium/envoy/sockets, /proc/sys/net, /proc/sys/kernel], emptyDirs: [tmp], tolerations: [any],
      nodeSelector: {kubernetes.io/os: linux}, antiAffinity: required}
    cilium-envoy: {keepsOn: false, owner: DaemonSet, hostPaths: [/var/run/cilium/envoy/sockets,
      /var/run/cilium/envoy/artifacts, /sys/fs/bpf], tolerations: [any], nodeSelector: {kubernetes.io/os: linux},
      nodeAffinity: required, podAffinity: required, antiAffinity: required}
    cilium-operator: {keepsOn: false, owner: Deployment, replicas: 2,
      tolerations: [node-role.kubernetes.io/control-plane, node-role.kubernetes.io/master, node.kubernetes.io/not-ready,
      node.cloudprovider.kubernetes.io/uninitialized, node.cilium.io/agent-not-ready],
      nodeSelector: {kubernetes.io/os: linux}, antiAffinity: required, hostPorts: [9234, 9963]}

MetalLB:
  rendered: [metallb/metallb v0.16.1]
  pods:
    metallb-frr-k8s: {keepsOn: false, owner: DaemonSet, emptyDirs: [frr-sockets, frr-conf, reloader, metrics,
      frr-status, frr-lib, frr-tmp], tolerations: ["node-role.kubernetes.io/master:NoSchedule",
      "node-role.kubernetes.io/control-plane:NoSchedule"], nodeSelector: {kubernetes.io/os: linux}}
    metallb-speaker: {keepsOn: false, owner: DaemonSet, tolerations: ["node-role.kubernetes.io/master:NoSchedule",
      "node-role.kubernetes.io/control-plane:NoSchedule"], nodeSelector: {kubernetes.io/os: linux}}
    metallb-frr-k8s-statuscleaner: {keepsOn: false, owner: Deployment,
      tolerations: ["node-role.kubernetes.io/master:NoSchedule", "node-role.kubernetes.io/control-plane:NoSchedule"],
      hostPorts: [19443]}
    metallb-controller: {keepsOn: false, owner: Deployment, nodeSelector: {kubernetes.io/os: linux}}

NVIDIA GPU operator:
  rendered: [NVIDIA/gpu-operator v26.7.0]
  read: [NVIDIA/gpu-operator v26.7.0]
  pods:
    node-feature-discovery-worker: {keepsOn: false, owner: DaemonSet, hostPaths: [/boot, /etc/os-release, /sys,
      /usr/lib, /lib, /proc/swaps, /etc/kubernetes/node-feature-discovery/features.d/],
      tolerations: ["node-role.kubernetes.io/control-plane:NoSchedule", "nvidia.com/gpu:NoSchedule"]}
    node-feature-discovery-master: {keepsOn: false, owner: Deployment,
      tolerations: ["node-role.kubernetes.io/control-plane:NoSchedule"], nodeAffinity: preferred}
    node-feature-discovery-gc: {keepsOn: false, owner: Deployment}
    gpu-operator: {keepsOn: false, owner: Deployment, tolerations: ["node-role.kubernetes.io/control-plane:NoSchedule"],
      nodeSelector: {kubernetes.io/os: linux}, nodeAffinity: preferred}
    node-feature-discovery-prune: {keepsOn: running Job, owner: Job,
      tolerations: ["node-role.kubernetes.io/control-plane:NoSchedule"], nodeAffinity: preferred}
    gpu-operator-cleanup-gpucluster: {keepsOn: running Job, owner: Job,
      tolerations: ["node-role.kubernetes.io/control-plane:NoSchedule"], nodeSelector: {kubernetes.io/os: linux}}
    gpu-operator-upgrade-crd: {keepsOn: running Job, owner: Job,
      tolerations: ["node-role.kubernetes.io/control-plane:NoSchedule"], nodeSelector: {kubernetes.io/os: linux}}
    gpu-feature-discovery: {keepsOn: false, owner: DaemonSet,
      hostPaths: [/etc/kubernetes/node-feature-discovery/features.d, /sys, /run/nvidia],
      tolerations: ["nvidia.com/gpu:NoSchedule"], nodeSelector: {nvidia.com/gpu.deploy.gpu-feature-discovery: "true"}}
    nvidia-container-toolkit-daemonset: {keepsOn: false, owner: DaemonSet, hostPaths: [/run/nvidia/toolkit,
      /run/nvidia/validations, /run/nvidia/driver, /, /usr/local/nvidia, /run/containers/oci/hooks.d, /dev/char,
      /var/run/cdi], tolerations: ["nvidia.com/gpu:NoSchedule"],
      nodeSelector: {nvidia.com/gpu.deploy.container-toolkit: "true"}}
    nvidia-dcgm-exporter: {keepsOn: false, owner: DaemonSet, hostPaths: [/var/lib/kubelet/pod-resources, /run/nvidia],
      tolerations: ["nvidia.com/gpu:NoSchedule"], nodeSelector: {nvidia.com/gpu.deploy.dcgm-exporter: "true"}}
    nvidia-device-plugin-daemonset: {keepsOn: false, owner: DaemonSet, hostPaths: [/var/lib/kubelet/device-plugins,
      /run/nvidia/validations, /run/nvidia/driver, /, /var/run/cdi, /run/nvidia/mps, /run/nvidia/mps/shm],
      tolerations: ["nvidia.com/gpu:NoSchedule"], nodeSelector: {nvidia.com/gpu.deploy.device-plugin: "true"}}
    nvidia-driver-daemonset: {keepsOn: false, owner: DaemonSet, hostPaths: [/run/nvidia, /var/log, /dev/log,
      /etc/os-release, /run/nvidia-fabricmanager, /run/nvidia-topologyd, /run/mellanox/drivers/usr/src,
      /run/mellanox/drivers, /run/nvidia/validations, /, /sys, /sys/module/firmware_class/parameters/path,
      /sys/devices/system, /run/nvidia/driver/lib/firmware], tolerations: ["nvidia.com/gpu:NoSchedule"],
      nodeSelector: {nvidia.com/gpu.deploy.driver: "true"}, antiAffinity: required}
    nvidia-mig-manager: {keepsOn: false, owner: DaemonSet, hostPaths: [/sys, /run/nvidia/validations,
      /run/nvidia/driver, /, /var/run/cdi], tolerations: ["nvidia.com/gpu:NoSchedule"],
      nodeSelector: {nvidia.com/gpu.deploy.mig-manager: "true"}}
    nvidia-device-plugin-mps-control-daemon: {keepsOn: false, owner: DaemonSet, hostPaths: [/run/nvidia,
      /run/nvidia/mps, /run/nvidia/mps/shm], tolerations: ["nvidia.com/gpu:NoSchedule"],
      nodeSelector: {nvidia.com/gpu.deploy.device-plugin: "true", nvidia.com/mps.capable: "true"}}
    nvidia-operator-validator: {keepsOn: false, owner: DaemonSet, hostPaths: [/run/nvidia/validations,
      /run/nvidia/driver, /, /dev/char], tolerations: ["nvidia.com/gpu:NoSchedule"],
      nodeSelector: {nvidia.com/gpu.deploy.operator-validator: "true"}}
    nvidia-cuda-validator: {keepsOn: runs to completion, owner: nvidia.com/v1/ClusterPolicy,
      tolerations: ["nvidia.com/gpu:NoSchedule"], pinned: true, restartPolicy: OnFailure}

kube-prometheus-stack:
  rendered: [prometheus-community/helm-charts 88.5.3, grafana-community/helm-charts grafana 12.11.1]
  read: [prometheus-operator/prometheus-operator v0.93.0]
  pods:
    prometheus-node-exporter: {keepsOn: false, owner: DaemonSet, hostPaths: [/proc, /sys, /],
      tolerations: ["any:NoSchedule"], nodeSelector: {kubernetes.io/os: linux}, nodeAffinity: required}
    grafana: {keepsOn: storage, owner: Deployment, emptyDirs: [storage=/var/lib/grafana, search=/var/lib/grafana-search,
      sc-dashboard-volume=/tmp/dashboards, sc-datasources-volume=/etc/grafana/provisioning/datasources]}
    kube-state-metrics: {keepsOn: false, owner: Deployment}
    kube-prometheus-stack-operator: {keepsOn: false, owner: Deployment}
    kube-prometheus-stack-admission-create: {keepsOn: running Job, owner: Job}
    kube-prometheus-stack-admission-patch: {keepsOn: running Job, owner: Job}
    prometheus: {keepsOn: prometheus-db, owner: StatefulSet, emptyDirs: ["config-out:Memory",
      prometheus-db=/prometheus],
      antiAffinity: preferred}
    alertmanager: {keepsOn: alertmanager-db, owner: StatefulSet, emptyDirs: ["config-out:Memory",
      alertmanager-db=/alertmanager],
      antiAffinity: preferred}

CloudNativePG:
  rendered: [cloudnative-pg/charts 0.29.0]
  read: [cloudnative-pg/cloudnative-pg v1.30.0]
  pods:
    cloudnative-pg: {keepsOn: false, owner: Deployment, emptyDirs: [scratch-data=/controller]}
    postgres-primary: {keepsOn: PodDisruptionBudget, owner: postgresql.cnpg.io/v1/Cluster,
      emptyDirs: [scratch-data=/controller, "shm:Memory"], claim: network, antiAffinity: preferred,
      budget: {minAvailable: 1}}
    postgres-replica: {keepsOn: false, owner: postgresql.cnpg.io/v1/Cluster,
      emptyDirs: [scratch-data=/controller, "shm:Memory"],
      replicas: 2, claim: network, antiAffinity: preferred, budget: {minAvailable: 1}}
    postgres-replica-on-local-volume: {keepsOn: fits on no other node, owner: postgresql.cnpg.io/v1/Cluster,
      emptyDirs: [scratch-data=/controller, "shm:Memory"], replicas: 2, claim: local, antiAffinity: preferred,
      budget: {minAvailable: 1}}
    postgres-initdb: {keepsOn: running Job, owner: Job, emptyDirs: [scratch-data=/controller, "shm:Memory"],
      claim: network, antiAffinity: preferred}
    pgbouncer: {keepsOn: false, owner: Deployment, emptyDirs: [scratch-data=/controller]}

KEDA:
  rendered: [kedacore/charts 2.20.2 and HTTP add-on 0.15.0]
  pods:
    keda-operator: {keepsOn: false, owner: Deployment, nodeSelector: {kubernetes.io/os: linux}}
    keda-operator-metrics-apiserver: {keepsOn: false, owner: Deployment, nodeSelector: {kubernetes.io/os: linux}}
    keda-admission-webhooks: {keepsOn: false, owner: Deployment, nodeSelector: {kubernetes.io/os: linux}}
    keda-add-ons-http-interceptor: {keepsOn: false, owner: Deployment, nodeSelector: {kubernetes.io/os: linux},
      replicas: 3, budget: {maxUnavailable: 1}}
    keda-add-ons-http-controller-manager: {keepsOn: false, owner: Deployment, nodeSelector: {kubernetes.io/os: linux}}
    keda-add-ons-http-external-scaler: {keepsOn: false, owner: Deployment, replicas: 3,
      nodeSelector: {kubernetes.io/os: linux}}

k3s:
  rendered: [k3s-io/k3s-charts traefik 39.0.701]
  read: [k3s-io/helm-controller v0.17.7, rancher/local-path-provisioner 9fa2a62e, k3s-io/k3s 66c487b (CoreDNS),
    k3s-io/k3s 0362e38 (local-path), k3s-io/k3s 02a5bee (metrics-server), k3s-io/k3s 02a8f93 (Traefik),
    k3s-io/k3s 0821db5 (ServiceLB)]
  pods:
    traefik: {keepsOn: data, owner: Deployment, emptyDirs: [data=/data, tmp=/tmp], tolerations: [CriticalAddonsOnly,
      "node-role.kubernetes.io/control-plane:NoSchedule", "node-role.kubernetes.io/master:NoSchedule"]}
    coredns: {keepsOn: false, owner: Deployment, tolerations: [CriticalAddonsOnly,
      "node-role.kubernetes.io/control-plane:NoSchedule", "node-role.kubernetes.io/master:NoSchedule"],
      nodeSelector: {kubernetes.io/os: linux}, spread: true}
    local-path-provisioner: {keepsOn: false, owner: Deployment, tolerations: [CriticalAddonsOnly,
      "node-role.kubernetes.io/control-plane:NoSchedule", "node-role.kubernetes.io/master:NoSchedule"]}
    local-path-helper: {keepsOn: hostPath, owner: none, hostPaths: [/var/lib/rancher/k3s/storage],
      tolerations: ["node.kubernetes.io/disk-pressure:NoSchedule"], pinned: true, restartPolicy: Never}
    metrics-server: {keepsOn: false, owner: Deployment, emptyDirs: [tmp-dir=/tmp], tolerations: [CriticalAddonsOnly,
      "node-role.kubernetes.io/control-plane:NoSchedule", "node-role.kubernetes.io/master:NoSchedule"]}
    svclb: {keepsOn: false, owner: DaemonSet, tolerations: [CriticalAddonsOnly,
      "node-role.kubernetes.io/control-plane:NoSchedule", "node-role.kubernetes.io/master:NoSchedule"]}
    helm-install: {keepsOn: running Job, owner: Job, emptyDirs: ["klipper-helm:Memory", "klipper-cache:Memory",
      "klipper-config:Memory", "tmp:Memory"], nodeSelector: {kubernetes.io/os: linux}}
