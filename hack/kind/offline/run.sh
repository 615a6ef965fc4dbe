#!/bin/bash
# `make e2e OFFLINE=1`: run the end-to-end tests on kind without a container registry. See docs/contributing/e2e.md.
#
# Usage: run.sh PYTHON [--vm] [ARGUMENTS OF hack/kind/run.py]    as root, in the root of the repository
# With --vm, which `make e2e-vm` passes, a virtual machine replaces the workers.
set -euo pipefail

here=$(dirname "$(realpath "$0")")
export OFFLINE_CACHE=${OFFLINE_CACHE:-/var/cache/homelab-autoscaler-e2e}
export PATH=$OFFLINE_CACHE/conda/bin:$PATH:/usr/sbin:/sbin
export CONTAINERS_CONF=$here/containers.conf CONTAINERS_STORAGE_CONF=$OFFLINE_CACHE/storage.conf

fail() {
  echo "e2e: FAILED: $1" >&2
  exit 1
}

install_tools() {
  local packages=(aardvark-dns buildah iproute2 iptables mmdebstrap netavark podman procps runc)
  [ -z "$vm" ] || packages+=(curl e2fsprogs libnfs-utils openipmi openssh-client qemu-system-x86 qemu-utils smbclient socat)
  if ! dpkg --status "${packages[@]}" >/dev/null 2>&1; then
    apt-get update -qq
    # SYSTEMD_OFFLINE keeps the packages from starting their services.
    SYSTEMD_OFFLINE=1 DEBIAN_FRONTEND=noninteractive \
      apt-get install -qq -y --no-install-recommends -o DPkg::Lock::Timeout=300 "${packages[@]}" >/dev/null
  fi
  mkdir -p /lib/modules # kind mounts it into every node.

  local pins="kubernetes-kind=0.31.0 kubernetes-helm=4.2.0 coredns=1.8.4"
  pins+=" kubernetes-server=1.34.3 kubernetes-node=1.34.3 kubernetes-client=1.34.3"
  if ! grep -qsxF "$pins" "$OFFLINE_CACHE/conda/pins"; then
    rm -rf "$OFFLINE_CACHE/conda"
    # shellcheck disable=SC2086 # one argument per package
    micromamba create -q -y -c conda-forge -p "$OFFLINE_CACHE/conda" --no-deps $pins
    echo "$pins" >"$OFFLINE_CACHE/conda/pins"
  fi
}

# Print the directory of this process's cgroup in each hierarchy of a cgroup v1 host.
cgroup_directories() {
  local controllers path
  [ ! -e /sys/fs/cgroup/cgroup.controllers ] || return 0
  while IFS=: read -r _ controllers path; do
    controllers=${controllers#name=}
    echo "/sys/fs/cgroup/${controllers:-unified}${path%/}"
  done </proc/self/cgroup
}

clean_up() {
  local directory unshare
  # After SIGTERM, the cluster is still running. Killing PID 1 of its namespace kills all of its processes.
  for unshare in $(pgrep --exact --parent $$ unshare); do
    pkill -KILL --parent "$unshare" || true
    tail --pid="$unshare" --follow /dev/null
  done
  for directory in $(cgroup_directories); do
    find "$directory/$cgroup" -depth -type d -delete
  done
}

# Move this process into a new child cgroup, which becomes the root of the cgroup namespace.
enter_cgroups() {
  local directory file
  for directory in $(cgroup_directories); do
    mkdir "$directory/$cgroup"
    for file in cpuset.cpus cpuset.mems; do
      [ ! -e "$directory/$file" ] || cat "$directory/$file" >"$directory/$cgroup/$file"
    done
    # By default, the whole cluster would get the CPU share of a single process.
    [ ! -e "$directory/cpu.shares" ] || echo 8192 >"$directory/$cgroup/cpu.shares"
    echo $BASHPID >"$directory/$cgroup/cgroup.procs"
  done
}

[ "$(id -u)" = 0 ] || fail "this command creates namespaces and needs root: install sudo, or run it as root"
command -v micromamba >/dev/null || fail "this command installs Kubernetes with micromamba: put micromamba on the PATH"
python=$1 vm=
shift
if [ "${1:-}" = --vm ]; then
  vm=yes
  shift
  [ "$(uname -m)" = x86_64 ] || fail "the guest needs an x86-64 computer, but this one is $(uname -m): use \`make e2e\`"
fi
mkdir -p "$OFFLINE_CACHE"
exec 9>"$OFFLINE_CACHE/lock"
flock --nonblock 9 || fail "another run is using $OFFLINE_CACHE: wait for it, or set OFFLINE_CACHE to another directory"
cat >"$CONTAINERS_STORAGE_CONF" <<END
[storage]
driver = "overlay"
graphroot = "$OFFLINE_CACHE/storage"
runroot = "/run/homelab-autoscaler-e2e"
END

install_tools
# The builds need the host's network to download packages. The cluster does not.
node_image=localhost/homelab-e2e-node:$(cat "$OFFLINE_CACHE/conda/pins" "$here"/{build.sh,node/*} | sha256sum | cut -c-12)
autoscaler_image=localhost/simulated-autoscaler:e2e
BASE=localhost/homelab-e2e-base:$(cat hack/image/debian_base.sh .python-version | sha256sum | cut -c-12)
export BASE
guest=$OFFLINE_CACHE/guest-$(cat - "$here/../vm/build.sh" <<<"$node_image" | sha256sum | cut -c-12)
[ -z "$vm" ] || set -- --guest="$guest" "$@"
unshare --mount "$here/build.sh" "$python" "$node_image" "$autoscaler_image" "$@"
[ -z "$vm" ] || [ -d "$guest" ] || unshare --mount "$here/../vm/build.sh" "$node_image" "$guest"
[ -z "$vm" ] || unshare --mount "$here/../vm/images.sh"
if [[ " $* " == *" --publish "* ]]; then
  # `make install` runs pipx, which cannot reach a package index from the cluster's network.
  wheels=$OFFLINE_CACHE/wheels
  "$python" -m pip download --quiet --dest="$wheels" --requirement=requirements/runtime.lock
  "$python" -m pip download --quiet --dest="$wheels" hatchling pip setuptools wheel
  export PIP_NO_INDEX=1 PIP_FIND_LINKS=$wheels
fi

cgroup=homelab-e2e-$$
namespaces=(--net --mount --pid --mount-proc --fork --kill-child)
[ -z "$(cgroup_directories)" ] || namespaces+=(--cgroup)
trap clean_up EXIT
(
  enter_cgroups
  exec unshare "${namespaces[@]}" "$here/isolated.sh" "$python" hack/kind/run.py --engine=podman --build=skip \
    --node-image="$node_image" --autoscaler-image="$autoscaler_image" --setup-seconds=$SECONDS "$@"
)
