"""Runs the `watcher` command on a host, and reads and writes the ConfigMaps that it shares with the operator."""

import os
import selectors
import signal
import socket
import sys
import threading
from contextlib import suppress
from pathlib import Path
from urllib.parse import urlsplit

import psutil

from homelab_api.names import WATCHER_NAMESPACE
from homelab_autoscaler.connections.messages import REPORTS, TARGETS, Target, WatcherReport
from kube_sandbox.testing.sync import eventually

CONFIG_MAPS = f"/api/v1/namespaces/{WATCHER_NAMESPACE}/configmaps"
_CAPABILITIES = "-all,+net_raw,+net_admin"
# Without other capabilities, root cannot read an environment in another user's home directory.
_RESTRICTED = (
    f"setpriv --no-new-privs --reuid={Path(sys.prefix).stat().st_uid} --bounding-set={_CAPABILITIES} "
    f"--inh-caps={_CAPABILITIES} --ambient-caps={_CAPABILITIES}"
)


class Watcher:
    """The watcher of one node. The API server must be reachable at the node's own loopback address."""

    def __init__(self, node, kubeconfig, allowed):
        self.node, self.name, self._allowed = node, f"node-{node.address}", allowed
        node.write("/run/kubeconfig", kubeconfig.read_text())
        node.path("/run/kubeconfig").chmod(0o644)
        self.start()

    def start(self):
        flags = f"--node-name={self.name} --kubeconfig=/run/kubeconfig"
        flags += "".join(f" --allowed={entry}" for entry in self._allowed)
        with self.node.path("/run/watcher.log").open("ab") as log:
            command = f"exec {_RESTRICTED} {sys.executable} -m homelab_autoscaler.cli watcher {flags}"
            self._nsenter = self.node.start(command, log)

    @property
    def process(self):
        return eventually(psutil.Process(self._nsenter.pid).children, "the watcher runs", 10)[0]

    def log(self):
        return self.node.path("/run/watcher.log").read_text()

    def stop(self, number=signal.SIGTERM):
        """Return the exit code."""
        os.kill(self.process.pid, number)
        return self._nsenter.wait(60)

    def status(self, key):
        lines = Path(f"/proc/{self.process.pid}/status").read_text().splitlines()
        return next(line.split()[1] for line in lines if line.startswith(f"{key}:"))


class Messages:
    """The two ConfigMaps. Without an operator, a test calls `create` and `set_target`."""

    def __init__(self, api):
        self._api, self._targets = api, {}

    def create(self):
        self._api.create("/api/v1/namespaces", {"metadata": {"name": WATCHER_NAMESPACE}})
        for name in (TARGETS, REPORTS):
            self._api.create(CONFIG_MAPS, {"metadata": {"name": name}})

    def set_target(self, address, **changes):
        """The target's key is its address."""
        fields = self._targets[address] = self._targets.get(address, {"address": address}) | changes
        self._api.patch(f"{CONFIG_MAPS}/{TARGETS}", {"data": {address: Target(**fields).serialize()}})

    def report(self, watcher, key):
        text = self._api.get(f"{CONFIG_MAPS}/{REPORTS}").get("data", {}).get(watcher.name, "{}")
        return WatcherReport.parse(text).machines.get(key)

    def until(self, watcher, key, is_reached, timeout=60):
        """Wait for a report about the target, and return it."""

        def check():
            report = self.report(watcher, key)
            return report if report and is_reached(report) else None

        try:
            return eventually(check, f"the expected report about {key}", timeout, poll_interval=0.1)
        except AssertionError as error:
            error.add_note(f"{self.report(watcher, key)!r}\n{watcher.log()}")
            raise


class ApiRelay:
    """Makes an API server on this computer's loopback interface available on that of a host, until `close`."""

    def __init__(self, host, url):
        self._address = ("127.0.0.1", urlsplit(url).port)
        self._server = host.listen(self._address[1], self._address[0])
        self._thread = threading.Thread(target=self._run, name="relay", daemon=True)
        self._thread.start()

    def close(self):
        with suppress(OSError):
            self._server.shutdown(socket.SHUT_RDWR)
        self._thread.join()

    def _run(self):
        with selectors.DefaultSelector() as selector, suppress(OSError):
            selector.register(self._server, selectors.EVENT_READ)
            try:
                while True:
                    key, _ = selector.select()[0]
                    if key.data is None:
                        client, upstream = self._server.accept()[0], socket.create_connection(self._address)
                        selector.register(client, selectors.EVENT_READ, upstream)
                        selector.register(upstream, selectors.EVENT_READ, client)
                    elif not _copy(key.fileobj, key.data):
                        for end in (key.fileobj, key.data):
                            selector.unregister(end).fileobj.close()
            finally:
                for key in selector.get_map().values():
                    key.fileobj.close()


def _copy(source, destination):
    """Return whether the connection is still open."""
    with suppress(OSError):
        if data := source.recv(1 << 16):
            destination.sendall(data)
            return True
    return False
