"""A machine with an in-process SSH server that imitates OpenSSH and needs no privileges."""

import asyncio
import contextlib
import socket
import threading

import asyncssh

from devices.base import ANSWERS_ONLY_WHILE_ON, Device, RejectedCommandError
from devices.unresponsive import UnresponsivePort
from kube_sandbox.net import free_port


class _HangingServer(asyncssh.SSHServer):
    """Accepts the login and never responds to a request for a session."""

    def session_requested(self):
        return asyncio.Event().wait()


class SshMachine(Device):
    """A machine that runs an SSH server and stops responding when it is off."""

    driver = "ssh"
    off_only = True
    runs_on_machine = True
    immune_to = ANSWERS_ONLY_WHILE_ON

    def __init__(self, folder, *, hangs_after_login=False):
        super().__init__(folder)
        self._handler = {"server_factory": _HangingServer} if hangs_after_login else {"process_factory": self._run}
        self._host_key = asyncssh.generate_private_key("ssh-ed25519")
        user, stranger = (asyncssh.generate_private_key("ssh-ed25519") for _ in range(2))
        self._allowed = user.export_public_key().decode()
        self.secrets = {"ssh-privatekey": user.export_private_key().decode()}
        self.wrong_secrets = {"ssh-privatekey": stranger.export_private_key().decode()}
        self._loop = asyncio.new_event_loop()
        self._server = self._dead_port = None
        self.port = free_port()
        self.received_commands = []
        self._connections = {}

    def settings(self):
        key = self._host_key.export_public_key().decode().strip()
        return {"host": "127.0.0.1", "port": self.port, "secretName": "device", "hostKey": key}

    def __enter__(self):
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()
        self._run_on_loop(self._listen())
        return self

    def __exit__(self, *_):
        self.stop()
        self._dead_port.close()
        self._run_on_loop(self._finish_tasks())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def stop(self):
        self._run_on_loop(self._power_off())

    def settle(self):
        if not self.machine.on:
            self.stop()

    def _run_on_loop(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result(30)

    async def _finish_tasks(self):
        """Wait for closed connections to finish, and cancel the remaining tasks."""
        await asyncio.gather(*self._connections.values())
        others = asyncio.all_tasks() - {asyncio.current_task()}
        for task in others:
            task.cancel()
        await asyncio.gather(*others, return_exceptions=True)

    async def _listen(self):
        """Accept connections directly. A closed asyncio server can leak a socket that it has just accepted."""
        options = asyncssh.SSHServerConnectionOptions(
            server_host_keys=[self._host_key, asyncssh.generate_private_key("ecdsa-sha2-nistp256")],
            authorized_client_keys=asyncssh.import_authorized_keys(self._allowed),
            compression_algs=["zlib@openssh.com", "none"],
            **self._handler,
        )
        self._server = socket.create_server(("127.0.0.1", self.port))
        self._loop.add_reader(self._server, self._accept, options)

    def _accept(self, options):
        accepted, _ = self._server.accept()
        self._connections[accepted] = asyncio.create_task(self._serve(accepted, options))

    async def _serve(self, accepted, options):
        with contextlib.suppress(OSError, asyncssh.Error):
            connection = await asyncssh.run_server(accepted, options=options)
            await connection.wait_closed()

    async def _run(self, process):
        self.received_commands.append(process.command)
        try:
            self.machine.command(on=False)
        except RejectedCommandError:
            process.stderr.write("sudo: a password is required\n")
            process.exit(1)
            return
        process.exit(0)
        if not self.machine.on:
            self._power_off_task = asyncio.create_task(self._power_off())

    async def _power_off(self):
        """Close the server and all connections, and drop further connection attempts."""
        if self._dead_port is None:
            self._loop.remove_reader(self._server)
            self._server.close()
            self._dead_port = UnresponsivePort(self.port)
            for accepted in self._connections:
                with contextlib.suppress(OSError):
                    accepted.shutdown(socket.SHUT_RDWR)
