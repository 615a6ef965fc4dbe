#!/bin/sh
# Build a base image from Debian packages, for use without a registry. It has the layout of python:3.14-slim: pip and
# setuptools in /usr/local, no bytecode and no manuals. /usr is merged from the start, which avoids installing Perl.
# Forky is the first release of Debian with Python 3.14.
#
# Usage: debian_base.sh NAME [PLATFORM,...]    as root; leaves the image or manifest list NAME in Buildah's store
set -eu
native=$(dpkg --print-architecture)
foreign=
for platform in $(echo "${2:-}" | tr , ' '); do
  case $platform in
    "linux/$native") continue ;;
    linux/amd64) emulator=qemu-x86_64 ;;
    linux/arm64) emulator=qemu-aarch64 ;;
    *) echo "PLATFORM \"$2\" is not supported. Use linux/amd64, linux/arm64 or linux/amd64,linux/arm64." >&2 && exit 1 ;;
  esac
  foreign=${platform#linux/}
  arch-test "$foreign" >/dev/null || {
    echo "Cannot build PLATFORM $platform, because the emulator $emulator is not installed or not registered." \
      "Run \`sudo apt-get install qemu-user-static\`. See docs/guides/image.md." >&2
    exit 1
  }
done

build() (
  container=$(buildah from scratch)
  trap 'buildah rm "$container" >/dev/null' EXIT
  # shellcheck disable=SC2016 # $1 of a hook is the new root
  mmdebstrap --quiet --variant=apt --include=python3,python3-pip-whl,python3-setuptools-whl,ca-certificates,netbase,tzdata \
    --architectures="$2" --hook-dir=/usr/share/mmdebstrap/hooks/merged-usr \
    --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-include=/usr/share/doc/*/copyright' \
    --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/info/*' \
    --dpkgopt='path-exclude=/usr/share/locale/*' \
    --customize-hook='chroot "$1" find /usr/share/python-wheels -name "*.whl" \
      -exec python3 -m zipfile --extract {} /usr/local/lib/python3.14/dist-packages ";"' \
    --customize-hook='chroot "$1" dpkg --purge python3-pip-whl python3-setuptools-whl' \
    --customize-hook='find "$1/usr" -name __pycache__ -prune -exec rm -r {} +' \
    --customize-hook='rm "$1/etc/resolv.conf" "$1/etc/hostname" "$1/etc/apt/sources.list"' \
    forky "$(buildah mount "$container")"
  buildah config --arch="$2" "$container"
  buildah commit --quiet "$container" "$1"
)

if [ -z "$foreign" ]; then
  build "$1" "$native"
  exit
fi
# One stage of the Dockerfile runs on this computer's platform, so the list always includes it.
buildah manifest rm "$1" >/dev/null 2>&1 || buildah rmi "$1" >/dev/null 2>&1 || true
buildah manifest create "$1"
for architecture in "$native" "$foreign"; do
  build "$1-$architecture" "$architecture"
  buildah manifest add "$1" "containers-storage:$1-$architecture"
done
