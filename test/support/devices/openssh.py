"""A machine with a real OpenSSH server, which exits when the machine is shut down."""

import json
import subprocess
import threading

from devices.base import ANSWERS_ONLY_WHILE_ON, Device, FileBackedMachine
from devices.process import ServerProcess, tcp_ready
from devices.unresponsive import UnresponsivePort
from kube_sandbox.net import free_port

_SCRIPT = """#!/bin/sh
# Stands in for systemctl. As a forced command, it runs instead of the requested command.
cd /mnt || exit 1
if [ -e rejects_commands ]; then echo "sudo: a password is required" >&2; exit 1; fi
if echo "$*" | grep -qsxEf denied 2>/dev/null; then
  case $* in *-inhibitors) cause="Interactive authentication required." ;; *) cause="Access denied" ;; esac
  echo "Call to PowerOff failed: $cause" >&2; exit 1
fi
echo "$*" >> arguments
echo off >> ledger
echo "$SSH_ORIGINAL_COMMAND" >> asked
[ -e ignores_commands ] || kill "$(cat pid)"
"""
_ISOLATE = """
mount --bind "$1" /mnt
mount -t tmpfs -o mode=755 none /usr/local/bin
cp /mnt/off.sh /usr/local/bin/systemctl
echo 'for member; do :; done; cat /mnt/$member' | install /dev/stdin /usr/local/bin/busctl
mount -t tmpfs -o mode=755 none /etc/sudoers.d
install -m 440 /mnt/sudoers /etc/sudoers.d/test
sed '/^nobody:/s|[^:]*$|/bin/sh|' /etc/passwd > /mnt/passwd
mount --bind /mnt/passwd /etc/passwd
"""
"""Prepares a mount namespace, where the unprivileged user can log in and systemctl is harmless."""


class OpenSshMachine(Device):
    """A machine that runs sshd and stops responding when it is off.

    Args:
        folder: For temporary files.
        forced_by: The file that forces the power-off command: "authorized_keys", "sshd_config" or None.
        sudo_rule: What sudo permits the unprivileged user, with `{bin}` for the directory of systemctl.
    """

    driver = "ssh"
    off_only = True
    runs_on_machine = True
    immune_to = ANSWERS_ONLY_WHILE_ON
    _start = "exec /usr/sbin/sshd -D -e -f /mnt/sshd_config"

    def __init__(self, folder, forced_by="authorized_keys", sudo_rule=""):
        super().__init__(folder)
        self._forced_by = forced_by
        rule = f"nobody ALL=(root) {sudo_rule.format(bin='/usr/local/bin')}\n" if sudo_rule else ""
        (folder / "sudoers").write_text(rule)
        self.machine = FileBackedMachine(folder)
        keys = {}
        for name in ("host", "other", "user", "stranger"):
            command = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", name, "-f", folder / name]
            subprocess.run(command, check=True)
            keys[name] = (folder / name).read_text()
        self.secrets, self.wrong_secrets = {"ssh-privatekey": keys["user"]}, {"ssh-privatekey": keys["stranger"]}
        self.port = free_port()
        self._server = self._dead_port = None
        self._host_keys = ["host"]

    def add_host_key(self, key_type):
        """Before the server starts, give it another host key, and return the public key."""
        subprocess.run(["ssh-keygen", "-q", "-t", key_type, "-N", "", "-f", self.folder / key_type], check=True)
        self._host_keys.append(key_type)
        return self.settings(key_type)["hostKey"]

    def settings(self, key="host"):
        public = (self.folder / f"{key}.pub").read_text().strip()
        return {"host": "127.0.0.1", "port": self.port, "secretName": "device", "hostKey": public}

    def __enter__(self):
        script, allowed, conf = (self.folder / name for name in ("off.sh", "allowed", "sshd_config"))
        script.write_text(_SCRIPT)
        script.chmod(0o755)
        self.folder.chmod(0o777)
        options = 'restrict,command="/mnt/off.sh"' if self._forced_by == "authorized_keys" else "restrict"
        allowed.write_text(f"{options} {(self.folder / 'user.pub').read_text()}")
        host_keys = "".join(f"HostKey {self.folder / name}\n" for name in self._host_keys)
        conf.write_text(
            f"Port {self.port}\nListenAddress 127.0.0.1\n"
            f"{host_keys}PidFile {self.folder / 'pid'}\n"
            "AuthorizedKeysFile /mnt/allowed\nStrictModes no\nUsePAM no\nPasswordAuthentication no\n"
            + ("ForceCommand /mnt/off.sh\n" if self._forced_by == "sshd_config" else "")
        )
        subprocess.run(["mkdir", "-p", "/run/sshd"], check=True)
        command = ["unshare", "--mount", "sh", "-ec", _ISOLATE + self._start, "sh", self.folder, str(self.port)]
        self._server = ServerProcess(command, self.folder / "sshd.log", tcp_ready(self.port))
        self._watch = threading.Thread(target=self._drop_connections_after_exit, daemon=True)
        self._watch.start()
        return self

    def __exit__(self, *_):
        self.stop()
        self._dead_port.close()

    def stop(self):
        self._server.stop()
        self._watch.join()

    def run_instead(self, script):
        """Replace the shell script that runs for each command. It starts in the test's folder."""
        (self.folder / "off.sh").write_text(f"#!/bin/sh\ncd /mnt\n{script}\n")

    def inhibit(self, *inhibitors, systemd="252"):
        """Let busctl list the inhibitors, each as (what, who, why, mode), and deny what that systemd would deny."""
        denied = {"252": "", "257 with a polkit rule": "poweroff|suspend", "257": "(poweroff|suspend).*"}
        (self.folder / "denied").write_text(denied[systemd])
        reply = {"type": "a(ssssuu)", "data": [[[*inhibitor, 0, 7] for inhibitor in inhibitors]]}
        (self.folder / "ListInhibitors").write_text(json.dumps(reply, separators=(",", ":")) + "\n")
        blocked = ":".join(what for what, _, _, mode in inhibitors if mode == "block")
        (self.folder / "BlockInhibited").write_text(f's "{blocked}"\n')

    def _shell(self):
        """Return the command for a shell in the server's mount namespace. sshd listens before it writes a PID file."""
        return ["nsenter", "--mount", f"--target={self._server.pid}", "sh", "-e"]

    def settle(self):
        if self.commands() and not (self.folder / "ignores_commands").exists():
            self._watch.join(30)

    def _drop_connections_after_exit(self):
        self._server.wait()
        self._dead_port = UnresponsivePort(self.port)


class FreshMachine(OpenSshMachine):
    """A machine with its own accounts and sudo rules, on which the whole block from `init` can run."""

    _start = """
    for folder in /home /root /run /usr/local/sbin /var/log; do mount -t tmpfs -o mode=755 none $folder; done
    mkdir /run/sshd
    cp -a /etc /home/.etc
    mount --bind /home/.etc /etc
    ln -sf /mnt/sshd_config /etc/ssh/sshd_config
    sed -i '/^AuthorizedKeysFile/d; /^StrictModes/d' /mnt/sshd_config
    exec /usr/sbin/sshd -D -e
    """

    def __init__(self, folder):
        super().__init__(folder, forced_by=None)

    def set_up(self, script, code=0):
        """Run a script as root, and return its output and errors."""
        output = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        done = subprocess.run(self._shell(), input=script, text=True, check=False, **output)
        assert done.returncode == code, done.stdout
        return done.stdout

    def paste(self, block, code=0):
        """Run a block from `init` without its step for Wake-on-LAN, which would change the real network cards."""
        return self.set_up(block.replace("\nenable_wake_on_lan\n", "\n"), code)

    def public_key(self, name="user"):
        return (self.folder / f"{name}.pub").read_text().strip()


class DropbearMachine(OpenSshMachine):
    """The same machine with Dropbear, the SSH server of OpenWrt."""

    _start = """
    mount -t tmpfs -o mode=700 none /root
    install -D -m 600 /mnt/allowed /root/.ssh/authorized_keys
    dropbearconvert openssh dropbear /mnt/host /root/host
    exec /usr/sbin/dropbear -F -E -s -r /root/host -P /mnt/pid -p "127.0.0.1:$2"
    """
