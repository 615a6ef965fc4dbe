"""A real sshd behind the real `ufw limit`, whose log fail2ban's real filter reads.

Installing the two packages would start their services, so `make test-connections` only unpacks them. They change
nothing outside the host's namespaces.
"""

import os
import re
from pathlib import Path

_SET_UP = """
mount -t overlay -o lowerdir={packages}/usr:/usr none /usr
cp -r {packages}/etc/ufw {packages}/etc/default {packages}/etc/fail2ban /etc
cp /usr/share/ufw/iptables/*.rules /usr/share/ufw/ufw.conf /etc/ufw
sed -i 's/^IPV6=.*/IPV6=no/; s/^IPT_SYSCTL=.*/IPT_SYSCTL=/' /etc/default/ufw
sed -i 's/^LOGLEVEL=.*/LOGLEVEL=off/' /etc/ufw/ufw.conf
ufw limit {port}/tcp
ufw allow 80/tcp
ufw --force enable

mount -t tmpfs -o mode=755 none /dev
mknod -m 666 /dev/null c 1 3
mknod -m 666 /dev/urandom c 1 9
busybox syslogd -S -O /run/auth.log
mkdir /run/sshd
printf '%s:*:%s:0::/run:/bin/sh\\n' root 0 sshd 100 >/etc/passwd
for key in host check shutdown; do ssh-keygen -q -t ed25519 -N '' -f /run/$key; done
cat /run/check.pub /run/shutdown.pub >/run/allowed
"""


class GuardedSsh:
    """The SSH server of one host. It does not run until `start`. The keys `check` and `shutdown` may log in as root."""

    def __init__(self, machine, port=22):
        self.machine, self.port = machine, port
        machine.run(_SET_UP.format(packages=Path(os.environ["FIREWALL_PACKAGES"]), port=port))

    @property
    def start_script(self):
        options = "-o AuthorizedKeysFile=/run/allowed -o StrictModes=no -o PidFile=/run/sshd.pid"
        return f"/usr/sbin/sshd -f /dev/null -h /run/host -p {self.port} {options}"

    def start(self):
        self.machine.run(self.start_script)
        self.machine.until_listening(self.port)

    def key(self, name):
        return self.machine.path(f"/run/{name}").read_text()

    def settings(self, secret_name, command):
        """Return the settings of an SSH step or check."""
        host_key = " ".join(self.key("host.pub").split()[:2])
        login = {"user": "root", "secretName": secret_name, "hostKey": host_key, "command": command}
        return {"host": self.machine.address, "port": self.port, **login}

    def rejections(self):
        """Return how many connections the limit has rejected."""
        rules = self.machine.run("iptables --list ufw-user-limit --verbose --exact --numeric")
        return int(re.search(r"(?m)^ *(\d+) +\d+ REJECT", rules)[1])

    def logins(self, client):
        return len(re.findall(f"Accepted publickey for root from {client.address} ", self.key("auth.log")))

    def failures(self, client):
        """Return how many failures fail2ban counts for the client in its strictest mode. Five cause a ban."""
        command = "fail2ban-regex --out=ip /run/auth.log 'sshd[mode=aggressive]'"
        return self.machine.run(command).split().count(client.address)
