"""A machine that consists of Linux namespaces, with sshd and the activity check's script. It needs root."""

import contextlib
import shlex
import subprocess
import tempfile

from homelab_autoscaler.install.activity_script import read_check_script
from homelab_autoscaler.power.timetable import parse_timetable
from kube_sandbox.testing.sync import eventually

CHECK = "/usr/local/sbin/homelab-activity-check"
CONFIG = "/etc/homelab-autoscaler/activity.conf"
SAMPLES = "/run/homelab-activity-check"
ENVIRONMENT = {"PATH": "/usr/local/bin:/usr/sbin:/usr/bin", "TERM": "xterm", "HOME": "/root", "SHELL": "/bin/bash"}
BOOT = f"""
exec 3<"$1"
for folder in /run /tmp /root /sys /usr/local /proc/fs /var/lib /var/cache /var/log /var/spool; do
  mount -t tmpfs -o mode=755 none $folder
done
chmod 1777 /tmp
mkdir -p /run/upper /run/work /run/sshd /root/.ssh /usr/local/bin /usr/local/sbin
mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work none /etc
mount -t devpts -o newinstance,ptmxmode=666 none /dev/pts
rm -rf /etc/homelab-autoscaler /etc/corosync /etc/profile.d
cat <&3 >{CHECK}
chmod 755 {CHECK}
printf '%s:*:%s:0::/tmp:/bin/bash\\n' root 0 alice 1000 homelab-check 999 sshd 100 nobody 65534 >/etc/passwd
printf '%s\\n' 'Defaults use_pty' 'ALL ALL=(ALL) NOPASSWD: ALL' >/etc/sudoers
hostname localhost
ip link set lo up
ssh-keygen -q -t ed25519 -N '' -f /run/key
printf '%s\\n' 'HostName 127.0.0.1' 'IdentityFile /run/key' 'StrictHostKeyChecking no' 'LogLevel error' \\
  'KexAlgorithms curve25519-sha256' 'ConnectionAttempts 9' >/etc/ssh/ssh_config
/usr/sbin/sshd -f /dev/null -h /run/key -o AuthorizedKeysFile=/run/key.pub -o StrictModes=no \\
  -o 'Subsystem sftp internal-sftp'
mkfifo /run/keyboard
echo booted
cat
"""


class Machine:
    def __init__(self, pid):
        self._enter = ["nsenter", f"--target={pid}", "-m", "-n", "-u", "-C", f"--pid=/proc/{pid}/ns/pid_for_children"]

    def run(self, script, *, check=True):
        command = [*self._enter, "setsid", "sh", "-ec", f"cd /tmp\n{script}"]
        return subprocess.run(command, env=ENVIRONMENT, stdout=subprocess.PIPE, text=True, timeout=60, check=check)

    def start(self, command):
        """Start a service, which reads what `type` sends. Return its PID."""
        return int(self.run(f"{command} 0<>/run/keyboard >>/run/output 2>&1 & echo $!").stdout)

    def start_named(self, name):
        self.run(f"ln -s /bin/sleep /run/{name}")
        pid = self.start(f"/run/{name} 1d")
        self.until(f"grep -q {name[:15]} /proc/{pid}/comm")
        return pid

    def start_as(self, program, arguments=""):
        """Start a process that only waits, with this command line. Return its PID."""
        command = f"exec -a {shlex.quote(program)} sh -s -- {arguments}"
        pid = self.start(f"bash -c {shlex.quote(command)}")
        self.until(f"grep -qx sh /proc/{pid}/comm")
        return pid

    def type(self, line):
        self.run(f"printf '%s\\n' {shlex.quote(line)} >/run/keyboard")

    def write(self, path, text):
        self.run(f"printf '%s\\n' {shlex.quote(text)} | install -D /dev/stdin {shlex.quote(path)}")

    def replace_proc(self, pid, name, text):
        self.write(f"/run/{pid}.{name}", text)
        self.run(f"mount --bind /run/{pid}.{name} /proc/{pid}/{name}")

    def until(self, condition):
        eventually(lambda: not self.run(condition, check=False).returncode, condition, 20)

    def log_in(self, command=""):
        self.start(f"ssh -tt alice@host {shlex.quote(command)}")
        self.until("grep -q @localhost /run/output")

    def set_last_input(self, minutes_ago):
        self.run(f"touch -a -d '{minutes_ago} minutes ago' /dev/pts/[0-9]*")

    def let_pass(self, seconds):
        """Make the saved counters older, as if this time had passed without any load."""
        self.run(f"""
        for file in $(find {SAMPLES} -type f | sort -t / -k 5n); do
          awk '$1 == "time" {{ $2 -= {seconds} }} $1 == "awake" {{ $2 = sprintf("%.0f", $2 - {seconds}e9) }} 1' \\
            $file >/run/aged
          rm $file; mv /run/aged ${{file%/*}}/$((${{file##*/}} - {seconds}))
        done""")

    def answer(self, flags="", through=""):
        result = self.run(f"{through} {CHECK} {flags} 2>&1", check=False)
        line, *timetable = result.stdout.splitlines()
        assert not timetable or "counters" in flags
        assert result.returncode == line.startswith("unknown: ")
        return line

    def timetable(self):
        """Return the timetable as the driver reads it."""
        lines = self.run(f"{CHECK} --no-counters", check=False).stdout.splitlines()
        return parse_timetable(lines[1:], str)

    def expect(self, answer, flags=""):
        """Wait for an answer, and require it a second time."""
        with contextlib.suppress(AssertionError):
            eventually(lambda: self.answer(flags) == answer, answer, 20)
        assert self.answer(flags) == answer, self.run("ps axf; cat /run/output", check=False).stdout


@contextlib.contextmanager
def boot():
    """Yield a running `Machine`."""
    command = ["unshare", "--pid", "--kill-child", "--mount-proc", "--net", "--uts", "--cgroup", "setsid", "sh", "-ec"]
    with tempfile.NamedTemporaryFile("w") as script:
        script.write(read_check_script())
        script.flush()
        command += [BOOT, "sh", script.name]
        with subprocess.Popen(command, env=ENVIRONMENT, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as init:
            assert init.stdout.readline() == b"booted\n"
            yield Machine(init.pid)
