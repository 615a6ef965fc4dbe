#!/bin/sh
# Build a base image from Debian packages, for use without a registry. It has the layout of python:3.11-slim: pip and
# setuptools in /usr/local, no bytecode and no manuals. /usr is merged from the start, which avoids installing Perl.
#
# Usage: debian_base.sh NAME    as root; leaves the image NAME in Buildah's store
set -eu
container=$(buildah from scratch)
trap 'buildah rm "$container" >/dev/null' EXIT

# shellcheck disable=SC2016 # $1 of a hook is the new root
mmdebstrap --quiet --variant=apt --include=python3,python3-pip-whl,python3-setuptools-whl,ca-certificates,netbase,tzdata \
  --hook-dir=/usr/share/mmdebstrap/hooks/merged-usr \
  --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-include=/usr/share/doc/*/copyright' \
  --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/info/*' \
  --dpkgopt='path-exclude=/usr/share/locale/*' \
  --customize-hook='chroot "$1" find /usr/share/python-wheels -name "*.whl" \
    -exec python3 -m zipfile --extract {} /usr/local/lib/python3.11/dist-packages ";"' \
  --customize-hook='chroot "$1" dpkg --purge python3-pip-whl python3-setuptools-whl' \
  --customize-hook='find "$1/usr" -name __pycache__ -prune -exec rm -r {} +' \
  --customize-hook='rm "$1/etc/resolv.conf" "$1/etc/hostname" "$1/etc/apt/sources.list"' \
  bookworm "$(buildah mount "$container")"
buildah commit --quiet "$container" "$1"
