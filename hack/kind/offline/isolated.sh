#!/bin/bash
# Prepare the new namespaces for Podman and run a command. This is PID 1: when it exits, every container is killed.
set -euo pipefail

ip link set lo up
mount -t tmpfs tmpfs /run
if [ ! -e /sys/fs/cgroup/cgroup.controllers ]; then
  # The inherited mounts show the host's cgroups. The kubelet also needs the cgroup2 hierarchy of a hybrid host.
  umount --recursive /sys/fs/cgroup
  mount -t tmpfs tmpfs /sys/fs/cgroup
  while IFS=: read -r _ controllers _; do
    if [ -n "$controllers" ]; then
      mount --mkdir -t cgroup -o "$controllers" cgroup "/sys/fs/cgroup/${controllers#name=}"
    else
      mount --mkdir -t cgroup2 cgroup2 /sys/fs/cgroup/unified
    fi
  done </proc/self/cgroup
fi

# Remove the nodes of a run that was killed. The storage contains no other containers.
podman rm --all --force --volumes >/dev/null
podman volume prune --force >/dev/null
"$@"
exit # Prevents bash from replacing itself with the command: PID 1 has to reap orphaned processes.
