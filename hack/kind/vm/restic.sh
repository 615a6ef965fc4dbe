#!/bin/bash
# Build an image with restic and an SSH client from Debian packages, unless it exists. Called by ../offline/run.sh.
set -euo pipefail

image=localhost/homelab-e2e-restic:e2e
! buildah inspect --type=image $image >/dev/null 2>&1 || exit 0
container=$(buildah from scratch)
root=$(buildah mount "$container")
mmdebstrap --quiet --variant=extract --include=dash,openssh-client,restic bookworm "$root"
echo root:x:0:0::/root:/bin/sh >"$root/etc/passwd"
buildah config --env PATH=/usr/bin:/bin "$container"
buildah commit --quiet --rm "$container" $image >/dev/null
