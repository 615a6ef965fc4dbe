#!/bin/bash
# Build the images of the guest's clients from Debian packages, unless they exist. Called by ../offline/run.sh.
set -euo pipefail

# Usage: build NAME PACKAGES
build() {
  local image=localhost/homelab-e2e-$1:e2e container root
  ! buildah inspect --type=image "$image" >/dev/null 2>&1 || return 0
  container=$(buildah from scratch)
  root=$(buildah mount "$container")
  mmdebstrap --quiet --variant=extract --include="$2" bookworm "$root"
  echo root:x:0:0::/root:/bin/sh >"$root/etc/passwd"
  buildah config --env PATH=/usr/bin:/bin "$container"
  buildah commit --quiet --rm "$container" "$image" >/dev/null
}

build restic dash,openssh-client,restic
build libnfs libnfs13,python3
