# The processes of this machine, and the machines that they run.

# virsh would start libvirtd, and qm is slow. Guests also keep running when their daemon is stopped.
check_guests() {
  programs='qemu|qemu-system-.*|qemu-kvm|kvm|libvirt_lxc|VBoxHeadless|VBoxSDL|VirtualBoxVM'
  grep_processes cmdline -lE "$programs" | while read -r file; do
    tr '\0' '\n' <"$file" | awk -v programs="$programs" '
      NR == 1 { sub(/.*\//, ""); if ($0 !~ "^(" programs ")$") exit; program = $0 }
      !name && option ~ /^--?(id|name|comment)$/ { sub(/^guest=/, ""); sub(/,.*/, ""); name = $0 }
      { option = $0 }
      END { if (program) print "guest", (name ? name : program), "is running" }'
  done
  grep_processes cgroup /lxc | sed -En 's,.*(:/lxc/|/lxc\.payload[./])([^/]+).*,guest \2 is running,p'
}

# Proxmox names a worker "task UPID:NODE:PID:START:TIME:TYPE:...". Consoles are ignored, because users forget them.
check_tasks() {
  grep_processes cmdline '^task UPID:' | cut -s -d : -f 7 |
    sed -En '/^(vnc|term|spice)/!s/.+/the Proxmox task & is running/p'
}

check_packages() {
  if is_running pacman dnf dnf5 zypper; then echo 'a package manager is running'; fi
  stat -L -c '%d %i' /var/lib/dpkg/lock* /var/lib/apt/lists/lock /var/cache/apt/archives/lock \
    /var/lib/rpm/.rpm.lock /usr/lib/sysimage/rpm/.rpm.lock /lib/apk/db/lock | while read -r device inode; do
    file=$(printf '%02x:%02x:%s' $((device >> 8 & 4095)) $((device & 255 | device >> 20 << 8)) "$inode")
    grep ":$inode " /proc/locks | while read -r _ _ _ _ pid locked _; do
      # On Btrfs, /proc/locks and stat report different devices.
      if [ "$locked" = "$file" ] || stat -L -c '%d %i' "/proc/$pid/fd/"* | grep -qx "$device $inode"; then
        echo 'a package manager is running'
      fi
    done
  done
}

# Searches the file /proc/PID/$1 of each process outside pods. Processes can end meanwhile.
grep_processes() {
  echo "$processes" | sed "s/cgroup/$1/" | { shift && xargs grep -aH "$@"; } || true
}

is_running() {
  for program; do
    case $process_names in *"/comm:$program;"*) return 0 ;; esac
  done
  return 1
}

is_in_container() { grep -Eq '^NSpid:[^0-9]+[0-9]+[^0-9]' "/proc/$1/status"; }

is_installed() { command -v "$1" >/dev/null; }
