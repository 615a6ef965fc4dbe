"""Real servers, and the commands of their clients. Each client prints `GREETING`."""

from typing import NamedTuple

GREETING = "hello from the machine"


class Service(NamedTuple):
    port: int
    server: str
    client: str

    def start(self, machine):
        machine.run(f"mkdir -p /run/share; echo {GREETING} >/run/share/index.html\n{self.server}")
        machine.until_listening(self.port)

    def call(self, client, machine):
        """Return the client's process."""
        if (key := machine.path("/run/key")).exists():
            client.write("/run/key", key.read_text())
            client.path("/run/key").chmod(0o600)
        return client.start(self.client.format(address=machine.address))


_PRIVATE_STATE = "for folder in /var/lib /var/cache /var/log; do mount -t tmpfs -o mode=755 none $folder; done"
SAMBA = Service(
    445,
    f"""{_PRIVATE_STATE}
    mkdir -p /var/lib/samba/private /var/log/samba /run/samba
    printf '%s\\n' [global] 'map to guest = bad user' [share] 'path = /run/share' 'guest ok = yes' >/run/smb.conf
    smbd --configfile=/run/smb.conf --port=445 >/dev/null 2>&1""",
    "smbclient --configfile=/dev/null -N -p 445 //{address}/share -c 'get index.html -'",
)
NGINX = Service(
    80,
    f"""{_PRIVATE_STATE}
    mkdir /var/lib/nginx /var/log/nginx
    echo 'events {{}} http {{ server {{ listen 80; root /run/share; }} }}' >/run/nginx.conf
    nginx -c /run/nginx.conf >/dev/null 2>&1""",
    "curl -q -sS http://{address}/",
)
OPENSSH = Service(
    22,
    """mkdir /run/sshd
    printf '%s:*:%s:0::/run:/bin/sh\\n' root 0 sshd 100 >/etc/passwd
    ssh-keygen -q -t ed25519 -N '' -f /run/key
    /usr/sbin/sshd -f /dev/null -h /run/key -o AuthorizedKeysFile=/run/key.pub -o StrictModes=no""",
    "ssh -F /dev/null -i /run/key -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null root@{address} "
    "cat /run/share/index.html",
)
