"""The network and its hosts."""

import itertools
import os
import select
import shlex
import signal
import socket
import subprocess
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from homelab_autoscaler.connections.watcher import frames
from kube_sandbox.testing.sync import eventually

PREFIX = "192.168.77."
NETWORK, ROUTER = f"{PREFIX}0/24", f"{PREFIX}1"
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/run"}
_SO_RCVBUFFORCE = 33
# A host has its own /etc and /run, so a name lookup can reach only the router. Without IPv6, an idle host is silent.
_BOOT = f"""
mount -t tmpfs -o mode=755 none /run
mkdir /run/upper /run/work
mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work none /etc
rm -f /etc/resolv.conf
echo nameserver {ROUTER} >/etc/resolv.conf
printf '%s\\n' 'passwd: files' 'group: files' 'hosts: files dns' >/etc/nsswitch.conf
[ ! -d /proc/sys/net/ipv6 ] || echo 1 >/proc/sys/net/ipv6/conf/default/disable_ipv6
echo booted
exec cat
"""


class Host:
    """Network, mount and PID namespaces. All their processes end with the stack, or with this process."""

    def __init__(self, stack, address="", mac=""):
        self.address, self.mac, self._stack = address, mac, stack
        command = ["unshare", "--pid", "--kill-child", "--mount-proc", "--net", "sh", "-ec", _BOOT]
        self._init = stack.enter_context(
            subprocess.Popen(command, env=ENVIRONMENT, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        )
        assert self._init.stdout.readline() == b"booted\n"
        self.pid = self._init.pid

    def command(self, script):
        """Return the command line that runs a shell script on this host."""
        namespaces = [f"--target={self.pid}", "--mount", "--net", f"--pid=/proc/{self.pid}/ns/pid_for_children"]
        return ["nsenter", *namespaces, "sh", "-ec", script]

    def run(self, script):
        done = subprocess.run(
            self.command(script), env=ENVIRONMENT, capture_output=True, text=True, timeout=60, check=False
        )
        assert done.returncode == 0, f"{script}: {done.stdout}{done.stderr}"
        return done.stdout

    def start(self, script, output=subprocess.PIPE):
        """Start a script. It ends with the host at the latest."""
        process = subprocess.Popen(
            self.command(script), env=ENVIRONMENT, stdin=subprocess.DEVNULL, stdout=output, stderr=subprocess.STDOUT
        )
        self._stack.enter_context(process)
        self._stack.callback(self._init.stdin.close)
        self._stack.callback(process.send_signal, signal.SIGCONT)  # nsenter stops when its child is paused.
        return process

    def path(self, name):
        """Return the path at which this process finds one of the host's files."""
        return Path(f"/proc/{self.pid}/root{name}")

    @contextmanager
    def entered(self):
        """Move this thread, and the threads and processes that it starts, into the host's network."""
        with Path("/proc/thread-self/ns/net").open("rb") as own, Path(f"/proc/{self.pid}/ns/net").open("rb") as other:
            os.setns(other)
            try:
                yield
            finally:
                os.setns(own)

    def socket(self, *arguments):
        with self.entered():
            return self._stack.enter_context(socket.socket(*arguments))

    def listen(self, port, address=""):
        server = self.socket()
        server.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        server.bind((address, port))
        server.listen()
        return server

    def connect(self, address, port):
        """Begin to connect, and return the socket."""
        client = self.socket()
        client.setblocking(False)
        client.connect_ex((address, port))
        return client

    def tap(self):
        return Tap(self.socket(socket.AF_PACKET, socket.SOCK_RAW, 0))

    @property
    def address_script(self):
        return f"ip address add {self.address}/24 dev lan; ip route add default via {ROUTER}"

    def power_on(self):
        """Begin to use the address. Like a machine that resumes, the host sends nothing by itself."""
        self.run(self.address_script)

    def power_off(self):
        """The link stays up, as for Wake-on-LAN."""
        self.run("ip address flush dev lan")

    def cached_mac(self, address):
        """Return the MAC address in the ARP cache, or None."""
        rows = (line.split() for line in Path(f"/proc/{self.pid}/net/arp").read_text().splitlines()[1:])
        return next((row[3] for row in rows if row[0] == address and int(row[2], 16)), None)

    def until_cached(self, address, mac):
        eventually(lambda: self.cached_mac(address) == mac, f"{self.address} has {mac} for {address}", 30)

    def until_listening(self, port):
        table = Path(f"/proc/{self.pid}/net/tcp")
        eventually(lambda: f":{port:04X} 00000000:0000 0A" in table.read_text(), f"port {port} is open")

    def write(self, name, text):
        self.path(name).write_text(text)

    def drop(self, rule):
        """Drop the incoming IP packets that match an nftables rule."""
        chain = f"table ip test {{ chain input {{ type filter hook input priority 0; {rule} drop; }}; }}"
        self.run(f"nft {shlex.quote(chain)}")


def assert_connects(client, timeout=60):
    """Wait for the result of `Host.connect`."""
    assert select.select([], [client], [], timeout)[1], "the client is still waiting"
    assert client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == 0


class Tap:
    """Sends frames from a host, and records the frames that its interface receives or that others send through it."""

    def __init__(self, packet_socket):
        self._socket, self._frames = packet_socket, []
        packet_socket.setsockopt(socket.SOL_SOCKET, _SO_RCVBUFFORCE, 1 << 25)
        packet_socket.bind(("lan", socket.ETH_P_ALL))

    def send(self, *raw_frames):
        for frame in raw_frames:
            self._socket.send(frame)

    def find(self, kind=frames.Frame, **fields):
        """Return the frames so far whose fields have these values. Give addresses as strings."""
        with suppress(BlockingIOError):
            while True:
                self._frames.append(frames.parse(self._socket.recv(2048, socket.MSG_DONTWAIT)))
        return [
            frame
            for frame in self._frames
            if isinstance(frame, kind) and all(str(getattr(frame, key)) == str(value) for key, value in fields.items())
        ]

    def until(self, kind=frames.Frame, count=1, timeout=60, **fields):
        eventually(lambda: len(self.find(kind, **fields)) >= count, f"{count} of {kind.__name__} {fields}", timeout)
        return self.find(kind, **fields)


class Lan(ExitStack):
    """A switch, and a router with a DNS and DHCP server. Leaving the context removes all hosts."""

    def __enter__(self):
        self._numbers = itertools.count(1)
        with ExitStack() as on_failure:
            on_failure.push(self)
            self.switch = Host(self)
            self.switch.run("ip link add switch up type bridge mcast_snooping 0")
            self.router = self.add_host(is_on=False)
            self.router.run(f"""
            ip address add {ROUTER}/24 dev lan
            echo 1 >/proc/sys/net/ipv4/ip_forward
            mkdir /run/names /run/reservations
            dnsmasq --conf-file=/dev/null --no-resolv --no-hosts --local=/#/ --user=root --pid-file \\
              --log-facility=/run/dnsmasq.log --hostsdir=/run/names --dhcp-hostsdir=/run/reservations \\
              --dhcp-range={PREFIX}0,static --dhcp-leasefile=/run/leases --dhcp-authoritative
            """)
            on_failure.pop_all()
        return self

    def add_host(self, *, is_on=True):
        number = next(self._numbers)
        host = Host(self, f"{PREFIX}{number}", f"52:54:00:00:77:{number:02x}")
        peer = f"lan address {host.mac} netns /proc/self/fd/0"
        with Path(f"/proc/{host.pid}/ns/net").open("rb") as namespace, self.switch.entered():
            command = f"ip link add port{number} up master switch type veth peer {peer}".split()
            subprocess.run(command, env=ENVIRONMENT, stdin=namespace, check=True)
        host.run(f"ip link set lo up; ip link set lan up; {host.address_script if is_on else ''}")
        return host

    def add_node(self):
        """Add a host that forwards IP packets, as each Kubernetes node does."""
        node = self.add_host()
        node.run("echo 1 >/proc/sys/net/ipv4/ip_forward")
        return node

    def add_behind(self, gateway, prefix):
        """Add the host `prefix`.2, which reaches the network only through the host `gateway`."""
        host, link = Host(self, f"{prefix}.2"), f"to{next(self._numbers)}"
        with Path(f"/proc/{host.pid}/ns/net").open("rb") as namespace, gateway.entered():
            command = f"ip link add {link} up type veth peer lan netns /proc/self/fd/0".split()
            subprocess.run(command, env=ENVIRONMENT, stdin=namespace, check=True)
        gateway.run(f"ip address add {prefix}.1/24 dev {link}")
        host.run(f"ip link set lan up; ip address add {host.address}/24 dev lan; ip route add default via {prefix}.1")
        return host
