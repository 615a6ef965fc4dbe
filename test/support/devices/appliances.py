"""Stand-ins for appliances: Debian with real OpenSSH and sudo, and with each vendor's traits in a mount namespace.

The real systemctl is removed, so that no command can shut the computer down.
"""

from devices.openssh import FreshMachine

_BOOT = """
for name in etc usr usr/local root home boot; do
  case " $KEPT " in *" $name "*) disk=/srv/kept/$name ;; *) disk=$(mktemp -d -p /srv) ;; esac
  if [ ! -d $disk/files ]; then
    mkdir -p $disk/files $disk/upper $disk/work
    [ ! -d /srv/original/$name ] || [ $name = usr/local ] ||
      mount -t overlay -o lowerdir=/srv/original/$name,upperdir=$disk/upper,workdir=$disk/work none $disk/files
  fi
  mount --bind $disk/files /$name
done
mount -t tmpfs -o mode=755 none /run
mkdir -p /run/sshd /usr/local/bin /usr/local/sbin
ln -sf /mnt/sshd_config /etc/ssh/sshd_config
rm -f /usr/bin/systemctl /usr/bin/busctl /usr/sbin/poweroff /usr/sbin/halt /usr/sbin/shutdown /usr/sbin/ethtool
fake() { printf '#!/bin/sh\\nexec /mnt/off.sh %s "$@"\\n' "$2" | install -D /dev/stdin $1; }
add_systemd() {
  echo 'case $* in *enable*) ;; *) exec /mnt/off.sh "$@" ;; esac' | install /dev/stdin /usr/bin/systemctl
  echo 'for member; do :; done; cat /mnt/$member' | install /dev/stdin /usr/bin/busctl
  echo '[ $1 = -s ] || echo Wake-on: g' | install /dev/stdin /usr/sbin/ethtool
}
add_admin() {
  useradd --uid 2950 --create-home --shell /bin/sh admin 2>/dev/null
  echo admin:s3cret | chpasswd
  install -d -o admin /home/admin/.ssh
  install -o admin -m 600 /mnt/stranger.pub /home/admin/.ssh/authorized_keys
}
allow_root() { [ -e $1 ] || install -D -m 600 /mnt/stranger.pub $1; }
"""


class Appliance(FreshMachine):
    """A machine whose owner logs in with the key `stranger`.

    Attributes:
        kept: The folders that survive `reset`.
        traits: Shell code that runs after each reset.
        shutdown: What the fake shutdown command records.
        wake_on_lan: A part of the advice that `init` must give.
        has_admin: Whether the owner logs in as `admin` instead of root.
    """

    kept = "etc usr usr/local root home boot"
    traits = wake_on_lan = ""
    shutdown = "poweroff"
    script = "/usr/local/sbin/homelab-activity-check"
    settings_folder = "/etc/homelab-autoscaler"
    has_systemd, has_admin = True, False

    def __init__(self, folder):
        super().__init__(folder)
        self.inhibit()

    @property
    def _start(self):
        return f"""
        mount -t tmpfs -o mode=755 none /srv
        mount -t tmpfs -o mode=755 none /var/log
        for name in etc usr; do mkdir -p /srv/original/$name; mount --bind /$name /srv/original/$name; done
        sed -i '/^AuthorizedKeysFile/d; /^StrictModes/d' /mnt/sshd_config
        {self._boot}
        exec unshare --uts sh -c 'hostname pve1; exec /usr/sbin/sshd -D -e'
        """

    @property
    def _boot(self):
        return f"KEPT='{self.kept}'\n{_BOOT}{'add_systemd' if self.has_systemd else ''}\n{self.traits}"

    def _shell(self):
        return ["nsenter", "--uts", *super()._shell()[1:]]

    def reset(self):
        """Lose everything that the system loses at a boot or an update."""
        self.set_up(self._boot)


class TrueNas(Appliance):
    """TrueNAS 25.10. /root is noexec too, which is stricter than the original.

    Sources: truenas_install/fhs.py in https://github.com/truenas/scale-build for the datasets. In
    https://github.com/truenas/middleware, etc_files/local/sudoers.mako, plugins/system/lifecycle.py and
    api/v25_10_0/service.py. The file /root/services has each service's name, `enable` and `state`.
    """

    kept, has_admin = "root home", True
    traits = """
    add_admin
    [ -e /root/services ] || printf '%s\\n' 'ssh true RUNNING' 'cifs true RUNNING' \\
      'nfs false STOPPED' 'iscsitarget false STOPPED' >/root/services
    install /dev/stdin /usr/bin/midclt <<'END'
#!/bin/sh
case $2 in
  system.shutdown) exec /mnt/off.sh midclt "$@" ;;
  service.query) grep "^$(echo "$3" | cut -d '"' -f 6) " /root/services |
    xargs -r printf '[{"id": 1, "service": "%s", "enable": %s, "state": "%s", "pids": []}]\\n' ;;
  *) echo '[]' ;;
esac
END
    printf '%s\\n' 'root ALL=(ALL:ALL) ALL' 'admin ALL=(ALL) ALL' 'Defaults log_subcmds' >/etc/sudoers
    for folder in /usr /usr/local; do mount -o remount,bind,ro $folder; done
    for folder in /home /root; do mount -o remount,bind,noexec $folder; done
    """
    shutdown, wake_on_lan = "midclt call system.shutdown homelab-autoscaler", "Init/Shutdown Scripts"
    settings_folder = "/root/homelab-autoscaler"
    script = f"{settings_folder}/homelab-activity-check"


class Unraid(Appliance):
    """Unraid 7. The flash drive is noexec here instead of FAT without execute permissions.

    Sources: etc/rc.d/rc.S, emhttp/plugins/dynamix/UserEdit.page and emhttp/plugins/dynamix/include/Boot.php in
    https://github.com/unraid/webgui. The link /root/.ssh is known only from users' reports. DiskSettings.page and
    Unraid's manual describe `startArray`.
    """

    kept, has_systemd = "boot", False
    traits = """
    touch /etc/unraid-version
    rm -r /etc/systemd
    fake /usr/sbin/poweroff poweroff
    allow_root /boot/config/ssh/root/authorized_keys
    ln -s /boot/config/ssh/root /root/.ssh
    [ -e /boot/config/disk.cfg ] || printf 'startArray="yes"\\r\\n' >/boot/config/disk.cfg
    chmod 700 /boot
    mount -o remount,bind,noexec /boot
    """
    wake_on_lan = "/boot/config/go"
    settings_folder = "/boot/config/homelab-autoscaler"
    script = f"{settings_folder}/homelab-activity-check"


class Synology(Appliance):
    """Synology DSM 7. That it lacks useradd, and that an update keeps /root, are assumptions.

    Sources: https://help.synology.com/developer-guide/integrate_dsm/manage_storage.html for /usr/local, and "How do I
    sign in to DSM with RSA key pairs via SSH?" in Synology's knowledge base. synoshutdown is from users' scripts.
    """

    kept, has_admin = "usr/local root home", True
    traits = """
    add_admin
    echo 'admin ALL=(ALL) ALL' >/etc/sudoers.d/admin
    rm /usr/sbin/useradd /usr/bin/getent
    fake /usr/syno/sbin/synoshutdown synoshutdown
    """
    shutdown, wake_on_lan = "synoshutdown -s", "Hardware & Power"
    settings_folder = "/usr/local/etc/homelab-autoscaler"
    script = f"{settings_folder}/homelab-activity-check"


class OpenMediaVault(Appliance):
    """OpenMediaVault, which writes sshd_config again whenever its settings change.

    Source: srv/salt/omv/deploy/ssh/files/sshd_config.j2 in https://github.com/openmediavault/openmediavault.
    """

    traits = """
    install /dev/null /usr/sbin/omv-salt
    allow_root /root/.ssh/authorized_keys
    sed -i '/^AllowGroups/d; /^AuthorizedKeysFile/d' /mnt/sshd_config
    echo 'AllowGroups root _ssh
    AuthorizedKeysFile .ssh/authorized_keys .ssh/authorized_keys2 /var/lib/openmediavault/ssh/authorized_keys/%u
    ' >>/mnt/sshd_config
    """
    wake_on_lan = "Network > Interfaces"


class Proxmox(Appliance):
    """Proxmox VE. /etc/pve is an ordinary folder here.

    Source: src/PVE/Cluster/Setup.pm in https://github.com/proxmox/pve-cluster.
    """

    traits = """
    rm -f /usr/bin/sudo
    allow_root /etc/pve/priv/authorized_keys
    mkdir -p /root/.ssh
    ln -sf /etc/pve/priv/authorized_keys /root/.ssh
    """


APPLIANCES = (TrueNas, Unraid, Synology, OpenMediaVault, Proxmox)
