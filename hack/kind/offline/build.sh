#!/bin/bash
# Build all images from packages. The node image and the operator's base image are reused if they exist.
#
# Usage: build.sh PYTHON NODE_IMAGE AUTOSCALER_IMAGE [ARGUMENTS OF hack/kind/run.py]    called by run.sh, which also sets BASE
set -euo pipefail

here=$(dirname "$(realpath "$0")")
python=$1 node_image=$2 autoscaler_image=$3
conda=$OFFLINE_CACHE/conda/bin
work=$(mktemp -d "$OFFLINE_CACHE/build.XXXXXX")
trap 'wait; buildah rm --all >/dev/null; rm -rf --one-file-system "$work"' EXIT
export BUILDAH_ISOLATION=chroot

debian() {
  mmdebstrap --quiet --dpkgopt='path-exclude=/usr/share/'{doc,man,locale}'/*' "$@"
}

# Usage: component NAME DIRECTORY FILE...
# Write an archive of the image that kubeadm expects for a component, with the files in its /usr/bin.
component() {
  local name=$1 directory=$2 container image
  shift 2
  image=$(kubeadm config images list --kubernetes-version="$version" | grep "/$name:")
  container=$(buildah from localhost/homelab-e2e-component)
  buildah copy --quiet "$container" "$@" /usr/bin/
  buildah config --env PATH=/usr/sbin:/usr/bin:/bin --entrypoint "[\"$name\"]" "$container"
  mkdir -p "$root/kind/images/$directory"
  buildah commit --quiet --rm "$container" "docker-archive:$root/kind/images/$directory/$name.tar:$image" >/dev/null
}

build_component_base() {
  local container base name
  container=$(buildah from scratch)
  base=$(buildah mount "$container")
  debian --variant=extract --include=busybox,conntrack,iptables bookworm "$base"
  ln -s busybox "$base/bin/sh"
  # The kube-proxy DaemonSet runs its program from /usr/local/bin.
  mkdir -p "$base/usr/local"
  ln -s ../bin "$base/usr/local/bin"
  for name in ip{,6}tables{,-save,-restore}; do
    ln -s xtables-nft-multi "$base/usr/sbin/$name"
  done
  buildah commit --quiet --rm "$container" localhost/homelab-e2e-component >/dev/null
}

build_node() {
  local container name
  version=$(kubeadm version --output=short)
  container=$(buildah from scratch)
  root=$(buildah mount "$container")
  debian --variant=essential --hook-dir=/usr/share/mmdebstrap/hooks/merged-usr \
    --include=systemd,systemd-sysv,dbus,mount,containerd,runc,containernetworking-plugins \
    --include=iptables,iproute2,conntrack,ethtool,kmod,procps,curl,openssh-server,sudo bookworm "$root"
  rm "$root"/etc/{machine-id,ssh/ssh_host_*}
  install "$conda"/{kubeadm,kubectl,kubelet} "$here"/node/{boot,import-images,pod-network} "$root/usr/bin/"
  install -D -m644 "$here/node/containerd.toml" "$root/etc/containerd/config.toml"
  install -D -m644 "$here/node/kubelet.service" "$root/etc/systemd/system/kubelet.service"
  # kind requires both manifests, but this image needs no pods for its network or storage.
  install -D -m644 "$here/node/autoscaler-rbac.yaml" "$root/kind/manifests/default-cni.yaml"
  ln -s default-cni.yaml "$root/kind/manifests/default-storage.yaml"
  echo "$version" >"$root/kind/version"
  chroot "$root" systemctl --quiet enable kubelet
  # A node is privileged, so most of these units would change the host.
  chroot "$root" systemctl --quiet mask systemd-{sysctl,binfmt,modules-load,pstore,random-seed}.service \
    proc-sys-fs-binfmt_misc.{automount,mount} getty.target {e2scrub_all,fstrim}.timer {e2scrub_reap,ssh}.service

  # The etcd of bookworm and of conda-forge is too old for kubeadm.
  debian --variant=extract --include=etcd-server trixie "$work/trixie"
  mv "$work/trixie/usr/bin/etcd" "$work/etcd-3.5"
  cp "$conda/coredns" "$work/coredns-1.8"
  build_component_base
  component pause all "$here/node/pause"
  component kube-proxy all "$conda/kube-proxy"
  component coredns control-plane "$here"/node/{coredns,Corefile} "$work/coredns-1.8"
  component etcd control-plane "$here/node/etcd" "$work/etcd-3.5"
  for name in kube-apiserver kube-controller-manager kube-scheduler; do
    component "$name" control-plane "$conda/$name"
  done
  sed -i "s|PAUSE_IMAGE|$(kubeadm config images list --kubernetes-version="$version" | grep /pause:)|" \
    "$root/etc/containerd/config.toml"

  buildah config --env container=docker --env PATH=/usr/sbin:/usr/bin --stop-signal SIGRTMIN+3 \
    --entrypoint '["/usr/bin/boot"]' "$container"
  buildah commit --quiet --rm "$container" "$node_image" >/dev/null
}

build_autoscaler() {
  local container
  container=$(buildah from localhost/homelab-autoscaler:e2e)
  buildah copy --quiet "$container" sandbox/kube_sandbox /simulation/kube_sandbox
  buildah copy --quiet "$container" simulation/homelab_simulation /simulation/homelab_simulation
  buildah copy --quiet "$container" "$here/cluster_autoscaler.py" /cluster-autoscaler
  buildah config --env PYTHONPATH=/simulation "$container"
  buildah commit --quiet --rm "$container" "$autoscaler_image" >/dev/null
}

build_operator() {
  if ! buildah inspect --type=image "$BASE" >/dev/null 2>&1; then
    hack/image/debian_base.sh "$BASE"
  fi
  "$python" hack/kind/run.py --engine=podman --build=only "$@"
}

buildah inspect --type=image "$node_image" >/dev/null 2>&1 || build_node &
build_operator "${@:4}"
build_autoscaler
wait $!
