"""A machine with OpenSSH, which goes off with its server when it is told to."""

import subprocess
import threading

from kube_sandbox.ports import free_port
from partners.partner import FolderMachine, Partner
from partners.process import ServerProcess, answers
from partners.silence import SilentPort

_SCRIPT = """#!/bin/sh
# What the key may run, whatever is asked: as `command=` in authorized_keys.
cd "$(dirname "$0")" || exit 1
if [ -e refusing ]; then echo "sudo: a password is required" >&2; exit 1; fi
echo off >> ledger
echo "$SSH_ORIGINAL_COMMAND" >> asked
[ -e deaf ] || kill "$(cat pid)"
"""


class OpenSshMachine(Partner):
    """The machine itself."""

    driver = "ssh"
    off_only = True
    is_the_machine = True

    def __init__(self, folder):
        super().__init__(folder)
        self.machine = FolderMachine(folder)
        keys = {}
        for name in ("host", "other", "user", "stranger"):
            words = ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", name, "-f", folder / name]
            subprocess.run(words, check=True)
            keys[name] = (folder / name).read_text()
        self.secrets, self.wrong = {"ssh-privatekey": keys["user"]}, {"ssh-privatekey": keys["stranger"]}
        self.port = free_port()
        self._server = self._silence = None

    def settings(self, key="host"):
        public = (self.folder / f"{key}.pub").read_text().strip()
        return {"host": "127.0.0.1", "port": self.port, "secretName": "device", "hostKey": public}

    def __enter__(self):
        script, allowed, conf = (self.folder / name for name in ("off.sh", "allowed", "sshd_config"))
        script.write_text(_SCRIPT)
        script.chmod(0o755)
        allowed.write_text(f'restrict,command="{script}" {(self.folder / "user.pub").read_text()}')
        conf.write_text(
            f"Port {self.port}\nListenAddress 127.0.0.1\n"
            f"HostKey {self.folder / 'host'}\nPidFile {self.folder / 'pid'}\n"
            f"AuthorizedKeysFile {allowed}\nStrictModes no\nUsePAM no\nPasswordAuthentication no\n"
        )
        subprocess.run(["mkdir", "-p", "/run/sshd"], check=True)
        command = ["/usr/sbin/sshd", "-D", "-e", "-f", conf]
        self._server = ServerProcess(command, self.folder / "sshd.log", answers(self.port))
        self._watch = threading.Thread(target=self._silent_when_off, daemon=True)
        self._watch.start()
        return self

    def __exit__(self, *_):
        self.leave()
        self._silence.close()

    def leave(self):
        self._server.stop()
        self._watch.join()

    def settle(self):
        if self.commands() and not (self.folder / "deaf").exists():
            self._watch.join(30)

    def _silent_when_off(self):
        self._server.wait()
        self._silence = SilentPort(self.port)
