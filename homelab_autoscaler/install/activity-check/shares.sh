# Use by the clients of file shares and block storage.

check_smb() {
  has_status=''
  for pid in $(grep_processes comm -l ^smbd | cut -d / -f 3); do
    if is_installed smbstatus && ! is_in_container "$pid"; then
      has_status=1
    elif ! serves_ignored_client "$pid"; then
      report_files_of_smbd "$pid"
    fi
  done
  [ -n "$has_status" ] || return 0
  list=$(smbstatus --locks --numeric)
  # An idle mount keeps directories open. The columns are PID, UID, four modes, share, name and time.
  printf '%s\n' "$list" | sed -En '/ (DENY_|0x)/ { s|^([^ ]+) +([^ ]+) [^/]*(.*)   .*|\1 \2 \3|; s|   |/|; p; }' |
    while read -r pid uid path; do
      [ -d "$path" ] || serves_ignored_client "$pid" || printf '%s\n' "$uid has a file open over SMB"
    done | name_users
  # Between two files of a copy, none is open. Whole mebibytes leave out the traffic of an idle mount.
  list=$(smbstatus --processes --numeric)
  printf '%s\n' "$list" | grep '^[0-9]' | while read -r pid uid _; do
    bytes=$(awk '/^[rw]char/ { sum += $2 } END { printf "%.0f", sum }' "/proc/$pid/io") || continue
    rate=$(rate_of "smb-$pid" "$bytes") size=$((bytes / 1048576))
    if [ "$size" = 0 ] || ! has_changed "smb-$pid" "$size"; then continue; fi
    if [ "$rate" -gt $MAX_TRICKLE ] || ! serves_ignored_client "$pid"; then
      echo "$uid read or wrote files over SMB"
    fi
  done | name_users
}

# smbstatus cannot see a container, and root must not run the container's copy. So look at the open files of process $1.
report_files_of_smbd() {
  stat -c %N "/proc/$1/fd/"* | tr -d "'" | while read -r link _ target; do
    case $link:$target in
      */fd/[012]:* | *' (deleted)' | *:/dev/*) ;;
      *.[tl]db | *.pid | */msg.lock/* | *:/var/log/* | */log.* | *.log) ;; # Samba's own files.
      *) if [ -f "$link" ]; then echo 'a file is open over SMB'; fi ;;
    esac
  done
}

check_nfs() {
  grep -q '^[1-9]' /proc/fs/nfsd/threads || return 0
  for client in /proc/fs/nfsd/clients/*; do
    if grep -Eq '[{] type: open, access: (r|-w)' "$client/states" &&
      ! grep -Eq '^status: (courtesy|expirable)' "$client/info" &&
      ! sed -n 's/^address: "\(.*\)"$/\1/p' "$client/info" | classify_clients | grep -q ignored; then
      echo 'a file is open over NFS'
    fi
  done
  bytes=$(grep '^io ' /proc/net/rpc/nfsd)
  [ "$bytes" != 'io 0 0' ] || return 0
  rate=$(rate_of nfs "$(echo "$bytes" | awk '{ printf "%.0f", $2 + $3 }')")
  busy_clients=$(list_busy_nfs_clients)
  has_changed nfs "$bytes" || return 0
  if [ "$rate" -le $MAX_TRICKLE ] && list_clients 2049 | grep -q ignored; then
    echo "$busy_clients" | grep -q other || return 0
  fi
  echo 'files were read or written over NFS'
}

# The kernel counts the reads and writes of all clients together, so this looks at the traffic of each connection.
list_busy_nfs_clients() {
  [ -n "$use_counters" ] || return 0
  ss -tin state established '( sport = :2049 )' | awk '
    /^[0-9]/ { peer = $4 }
    { for (i = 1; i <= NF; i++) if (sub(/^bytes_(acked|received):/, "", $i)) bytes[peer] += $i }
    END { for (peer in bytes) printf "%s %.0f\n", peer, bytes[peer] }' | while read -r peer bytes; do
    [ "$(rate_of "nfs-$peer" "$bytes")" -le $MAX_CHATTER ] || echo "$peer"
  done | classify_clients
}

check_iscsi() {
  targets=/sys/kernel/config/target/iscsi
  if is_running tgtd && is_installed tgtadm; then sessions=$(tgtadm --mode target --op show); fi
  if grep -q _LOGGED_IN "$targets"/*/tpgt_*/acls/*/info || grep -q '[a-z]' "$targets"/*/tpgt_*/dynamic_sessions ||
    ls -d /sys/kernel/scst_tgt/targets/iscsi/*/sessions/* >/dev/null ||
    printf '%s\n' "$sessions" | grep -q 'I_T nexus: '; then
    ports=$(printf '%s\n' "$targets"/*/tpgt_*/np/* | sed -En 's/.*:([0-9]+)$/\1/p')
    # shellcheck disable=SC2086 # These are separate words.
    has_only_ignored_clients 3260 $ports || echo 'an iSCSI client is connected'
  fi
}

check_nvmeof() {
  [ -d /sys/kernel/config/nvmet ] || return 0
  ports=$(grep -hxE '[0-9]+' /sys/kernel/config/nvmet/ports/*/addr_trsvcid || true)
  # shellcheck disable=SC2086 # These are separate words.
  set -- $ports
  # Most kernels do not list sessions, so also look for an established TCP connection to a target's port.
  if grep -q . /sys/kernel/debug/nvmet/*/ctrl*/hostnqn || list_clients "$@" | grep -q .; then
    has_only_ignored_clients "$@" || echo 'an NVMe-oF client is connected'
  fi
}
