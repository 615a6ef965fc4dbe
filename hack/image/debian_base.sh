#!/bin/sh
# Build a base image for use without a registry. Like python:3.14-slim, it is Debian with Python and pip in /usr/local,
# and has no bytecode and no manuals. Python is from conda-forge, because Debian's is too old.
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
  python=$(mktemp -d)
  trap 'buildah rm "$container" >/dev/null; rm -rf "$python"' EXIT
  root=$(buildah mount "$container")
  # Merging /usr from the start avoids installing Perl.
  # shellcheck disable=SC2016 # $1 of a hook is the new root
  mmdebstrap --quiet --variant=apt --include=ca-certificates,netbase,tzdata \
    --architectures="$2" --hook-dir=/usr/share/mmdebstrap/hooks/merged-usr \
    --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-include=/usr/share/doc/*/copyright' \
    --dpkgopt='path-exclude=/usr/share/man/*' --dpkgopt='path-exclude=/usr/share/info/*' \
    --dpkgopt='path-exclude=/usr/share/locale/*' \
    --customize-hook='rm "$1/etc/resolv.conf" "$1/etc/hostname" "$1/etc/apt/sources.list"' \
    bookworm "$root"
  micromamba create -q -y -c conda-forge -p "$python/env" --relocate-prefix=/usr/local --always-copy --no-pyc \
    --platform="linux-$(echo "$2" | sed 's/amd64/64/; s/arm64/aarch64/')" "python=$(cat .python-version)" python-gil pip
  cp -a "$python/env/bin" "$python/env/lib" "$python/env/ssl" "$root/usr/local/"
  find "$root/usr/local" -name __pycache__ -prune -exec rm -r {} +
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
