"""The clients that the activity check ignores, with real Samba and real TCP connections."""

import pytest
from namespace_machine import CHECK, CONFIG

pytestmark = [pytest.mark.partners, pytest.mark.exhaustive]

APP, LAPTOP, APP_IPV6 = "10.0.0.2", "10.0.0.20", "fd00::1:2"
NGINX = """user root; pid /run/nginx.pid; events {}
http { server { listen 2049; listen 3260; listen [::]:4420 ipv6only=off; root /tmp; } }"""


def answer(machine, *ignored):
    lines = "".join(f"ignore-client {address}\\n" for address in ignored)
    return machine.answer("--counters", through=f"printf '{lines}' |")


@pytest.fixture
def nas(machine):
    """A machine on which only the shares count. nginx stands in for the kernel's servers."""
    machine.write(CONFIG, "max-cpu 9999\nmax-sent 99999\nmax-received 99999")
    machine.write("/run/nginx.conf", NGINX)
    machine.run(f"for address in {APP} {LAPTOP} {APP_IPV6}; do ip address add $address dev lo; done")
    machine.run("mkdir /var/lib/nginx /var/log/nginx; nginx -c /run/nginx.conf; truncate -s 100k photo")
    return machine


def start_measuring(nas):
    answer(nas)
    nas.let_pass(120)


def connect(nas, client, port, request=""):
    """The client connects to its own address, which belongs to the machine."""
    source = f"[{client}]" if ":" in client else client
    nas.start(f"bash -c 'exec 3<>/dev/tcp/{client}/{port}; printf \"{request}\" >&3; sleep 1d'")
    nas.until(f"ss -tnH 'dport = :{port}' | grep -F '{source}:'")


@pytest.mark.parametrize(
    "server",
    ["smbd", "unshare --pid --fork smbd -F --no-process-group </dev/null >/run/smbd.txt 2>&1 &"],
    ids=["host", "container"],
)
def test_file_that_an_ignored_client_holds_open_over_smb_is_no_use(nas, server):
    nas.write("/etc/samba/smb.conf", "[global]\nmap to guest = bad user\n[share]\npath = /tmp\nguest ok = yes")
    nas.run(f"mkdir -p /var/lib/samba/private /var/log/samba /run/samba; {server}")
    nas.until("ss -ltn | grep :445")
    nas.start("smbclient -N //127.0.0.1/share")
    nas.type("open photo")
    nas.until("ls -l /proc/*/fd 2>&1 | grep photo")
    start_measuring(nas)
    assert answer(nas, APP, "127.0.0.1") == "idle"
    assert answer(nas, "127.0.0.10").endswith(" open over SMB")
    assert answer(nas).endswith(" open over SMB")


def test_import_by_an_ignored_client_over_smb_is_use_but_a_trickle_is_not(nas):
    nas.write("/etc/samba/smb.conf", "[global]\nmap to guest = bad user\n[share]\npath = /tmp\nguest ok = yes")
    nas.run("echo 'read only = no' >>/etc/samba/smb.conf; truncate -s 20M film; truncate -s 1M log")
    nas.run("mkdir -p /var/lib/samba/private /var/log/samba /run/samba; smbd")
    nas.until("ss -ltn | grep :445")
    nas.start("smbclient -N //127.0.0.1/share")
    for name, expected in (("log", "idle"), ("film", "in use: nobody read or wrote files over SMB")):
        start_measuring(nas)
        nas.let_pass(380)
        nas.type(f"put /tmp/{name} {name}.copy")
        nas.until(f"cmp {name} {name}.copy")
        assert answer(nas, "127.0.0.1") == expected
        assert answer(nas) == "in use: nobody read or wrote files over SMB"


@pytest.fixture
def nfs(nas):
    nas.run(f"sed -i s,/proc/net/rpc/nfsd,/run/nfsd, {CHECK}")
    nas.write("/proc/fs/nfsd/threads", "8")
    nas.write("/run/nfsd", "io 1 1")
    return nas


def test_file_that_is_open_over_nfs_counts_only_for_other_clients(nfs):
    for number, address in enumerate((f"{APP}:800", f"[{APP_IPV6}]:800", f"[::ffff:{LAPTOP}]:800")):
        nfs.write(f"/proc/fs/nfsd/clients/{number}/states", "- 0x01: { type: open, access: rw, deny: -- }")
        nfs.write(f"/proc/fs/nfsd/clients/{number}/info", f'address: "{address}"\nstatus: confirmed')
    start_measuring(nfs)
    assert answer(nfs, APP, APP_IPV6, LAPTOP) == "idle"
    assert answer(nfs, APP, APP_IPV6) == answer(nfs, APP, "fd00::2", LAPTOP) == "in use: a file is open over NFS"


def test_trickle_over_nfs_is_no_use_unlike_an_import_or_another_client(nfs):
    in_use = "in use: files were read or written over NFS"
    connect(nfs, APP, 2049)
    start_measuring(nfs)
    nfs.write("/run/nfsd", "io 1 100000")
    assert answer(nfs, APP) == "idle"
    assert answer(nfs) == answer(nfs, "192.0.2.1") == in_use
    nfs.write("/run/nfsd", "io 1 5000000")
    assert answer(nfs, APP) == in_use
    nfs.write("/run/nfsd", "io 100000 1")
    connect(nfs, LAPTOP, 2049, "GET /photo HTTP/1.1\r\nHost: nas\r\n\r\n")
    assert answer(nfs, APP) == in_use


@pytest.mark.parametrize(
    ("path", "text", "app", "port", "reason"),
    [
        ("/sys/kernel/config/target/iscsi/iqn.nas/tpgt_1/dynamic_sessions", "iqn.node", APP, 3260, "iSCSI"),
        ("/sys/kernel/config/nvmet/ports/1/addr_trsvcid", "4420", APP_IPV6, 4420, "NVMe-oF"),
    ],
    ids=["iSCSI", "NVMe-oF"],
)
def test_session_counts_only_for_other_clients(nas, path, text, app, port, reason):
    nas.write(path, text)
    connect(nas, app, port)
    start_measuring(nas)
    assert answer(nas, app) == "idle"
    connect(nas, LAPTOP, port)
    assert answer(nas, app) == f"in use: an {reason} client is connected"
    assert answer(nas, app, LAPTOP) == "idle"
