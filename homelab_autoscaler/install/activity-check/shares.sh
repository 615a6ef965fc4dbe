# Use by the clients of file shares and block storage.

check_smb() {
  has_status=''
  for pid in $(grep_processes comm -l ^smbd | cut -d / -f 3); do
    if is_installed smbstatus && ! is_in_container "$pid"; then has_status=1; else report_files_of_smbd "$pid"; fi
  done
  [ -n "$has_status" ] || return 0
  list=$(smbstatus --locks --numeric)
  # An idle mount keeps directories open. The columns are PID, UID, four modes, share, name and time.
  printf '%s\n' "$list" | sed -En '/ (DENY_|0x)/ { s|^[^ ]+ +([^ ]+) [^/]*(.*)   .*|\1 \2|; s|   |/|; p; }' |
    while read -r uid path; do [ -d "$path" ] || printf '%s\n' "$uid has a file open over SMB"; done | name_users
  # Between two files of a copy, none is open. Whole mebibytes leave out the traffic of an idle mount.
  list=$(smbstatus --processes --numeric)
  printf '%s\n' "$list" | grep '^[0-9]' | while read -r pid uid _; do
    size=$(awk '/^[rw]char/ { sum += $2 } END { print int(sum / 1048576) }' "/proc/$pid/io") || continue
    if [ "$size" != 0 ] && has_changed "smb-$pid" "$size"; then echo "$uid read or wrote files over SMB"; fi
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
      ! grep -Eq '^status: (courtesy|expirable)' "$client/info"; then
      echo 'a file is open over NFS'
    fi
  done
  bytes=$(grep '^io ' /proc/net/rpc/nfsd)
  [ "$bytes" != 'io 0 0' ] || return 0
  if has_changed nfs "$bytes"; then echo 'files were read or written over NFS'; fi
}

check_iscsi() {
  targets=/sys/kernel/config/target/iscsi
  if is_running tgtd && is_installed tgtadm; then sessions=$(tgtadm --mode target --op show); fi
  if grep -q _LOGGED_IN "$targets"/*/tpgt_*/acls/*/info || grep -q '[a-z]' "$targets"/*/tpgt_*/dynamic_sessions ||
    ls -d /sys/kernel/scst_tgt/targets/iscsi/*/sessions/* >/dev/null ||
    printf '%s\n' "$sessions" | grep -q 'I_T nexus: '; then
    echo 'an iSCSI client is connected'
  fi
}

check_nvmeof() {
  [ -d /sys/kernel/config/nvmet ] || return 0
  if grep -q . /sys/kernel/debug/nvmet/*/ctrl*/hostnqn; then echo 'an NVMe-oF client is connected'; fi
  # Most kernels do not list sessions, so look for an established TCP connection to a target's port.
  grep -hxE '[0-9]+' /sys/kernel/config/nvmet/ports/*/addr_trsvcid | while read -r port; do
    if grep -Eq ": [^ ]+:$(printf %04X "$port") [^ ]+ 01 " /proc/net/tcp*; then
      echo 'an NVMe-oF client is connected'
    fi
  done
}
