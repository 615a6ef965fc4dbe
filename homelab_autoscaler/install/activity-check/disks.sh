# Scrubs, rebuilds and self-tests.

check_zfs() {
  [ -d /sys/module/zfs ] && is_installed zpool || return 0
  status=$(zpool status)
  printf '%s\n' "$status" | sed -En 's/^ *(scan|scrub): .*(scrub|resilver) .*in progress.*/a ZFS \2 is running/p'
}

check_btrfs() {
  # A scrub lasts as long as its btrfs process, also in the background.
  if is_running btrfs || grep -Eq '^(balance$|device|resize)' /sys/fs/btrfs/*/exclusive_operation; then
    echo 'a Btrfs operation is running'
  fi
}

check_mdraid() {
  if grep -q / /sys/block/md*/md/sync_completed; then echo 'an mdraid check or rebuild is running'; fi
}
