#!/bin/sh
# Run a command that can execute programs of other CPU architectures, without registering an emulator on the host.
# Since Linux 6.7, a user namespace can have its own binfmt_misc.
#
# Usage: emulate.sh COMMAND...    as root, with qemu-user-static installed
set -eu
if [ "$(id -u)" != 0 ] || ! ls /usr/lib/binfmt.d/qemu-*.conf >/dev/null 2>&1; then
  echo "$0 needs root and the Debian package qemu-user-static. Install the package and run it with sudo." >&2
  exit 1
fi

# Image layers have files of several users, and only a process outside the namespace can map them all.
(
  while [ "$(readlink /proc/$$/ns/user)" = "$(readlink /proc/self/ns/user)" ]; do sleep 0.1; done
  for map in gid_map uid_map; do echo "0 0 65536" >/proc/$$/$map || kill $$; done
) &

# shellcheck disable=SC2016 # the inner shell expands the variables
exec unshare --user --mount --keep-caps sh -euc '
  until [ "$(id -u)" = 0 ]; do sleep 0.1; done
  mount -t binfmt_misc binfmt_misc /proc/sys/fs/binfmt_misc ||
    { echo "Private emulation needs Linux 6.7 or later, but this is $(uname -r)." >&2; exit 1; }
  for format in /usr/lib/binfmt.d/qemu-*.conf; do cat "$format" >/proc/sys/fs/binfmt_misc/register; done
  exec "$@"' sh "$@"
