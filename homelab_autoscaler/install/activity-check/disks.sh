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
  # Unraid has its own driver.
  if grep -q '^mdResync=[1-9]' /proc/mdstat; then echo 'a parity check or rebuild is running'; fi
}

# A disk runs a self-test by itself, so no counter shows it.
check_smart() {
  is_installed smartctl || return 0
  for device in /sys/block/sd* /sys/block/sata* /sys/block/nvme*n[0-9]; do
    [ ! -d "$device" ] || grep -q suspended "$device/device/power/runtime_status" || report_self_test "${device##*/}" &
  done
  wait
}

# Usage: read_smart DISK. Prints nothing about a disk in standby.
read_smart() {
  # Detecting the type of a disk can spin it up.
  if grep -q '^ATA' "/sys/block/$1/device/vendor"; then set -- -d sat "/dev/$1"; else set -- "/dev/$1"; fi
  # Since version 7.3, smartctl can also skip a disk that does not report its power mode. Older ones exit with 1.
  smartctl -n standby,0,0 -c -l selftest "$@" || [ $? != 1 ] || smartctl -n standby -c -l selftest "$@" || true
}

# Usage: report_self_test DISK. Saves the progress in a file that is named after the uptime at which it was first seen.
report_self_test() {
  status=$(read_smart "$1") progress_folder=${sample_folder%-counters}-smart-$1
  progress=$(echo "$status" | grep -Eo '[0-9]+% (of test remaining|completed)' | head -n 1)
  file=$(grep -lxF "$progress" "$progress_folder"/*) || rm -rf "$progress_folder"
  [ -n "$progress" ] || return 0
  if [ -z "$file" ]; then
    file=$progress_folder/$now
    mkdir -p "$progress_folder" && echo "$progress" >"$file"
  fi
  # An ATA disk reports steps of 10%. Allow one hour, and a third of the minutes that it estimates for its longest test.
  minutes=$(echo "$status" | awk -F '[()]' '/polling time/ && $2 + 0 > most { most = $2 + 0 } END { print most + 0 }')
  [ $((now - ${file##*/})) -gt $((3600 + minutes * 20)) ] || echo "disk $1 is running a SMART self-test"
}
