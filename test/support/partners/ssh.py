"""A machine with an SSH server that goes off when it is told to: after OpenSSH's behaviour, without any rights."""

import asyncio
import contextlib
import socket
import threading

import asyncssh

from kube_sandbox.ports import free_port
from partners.partner import Partner, RefusalError
from partners.silence import SilentPort


class SshMachine(Partner):
    """The machine itself: its port is silent once it is off."""

    driver = "ssh"
    off_only = True
    is_the_machine = True

    def __init__(self, folder):
        super().__init__(folder)
        self._host_key = asyncssh.generate_private_key("ssh-ed25519")
        user, stranger = (asyncssh.generate_private_key("ssh-ed25519") for _ in range(2))
        self._allowed = user.export_public_key().decode()
        self.secrets = {"ssh-privatekey": user.export_private_key().decode()}
        self.wrong = {"ssh-privatekey": stranger.export_private_key().decode()}
        self._loop = asyncio.new_event_loop()
        self._server = self._silence = None
        self.port = free_port()
        self.said = []
        self._connections = {}

    def settings(self):
        key = self._host_key.export_public_key().decode().strip()
        return {"host": "127.0.0.1", "port": self.port, "secretName": "device", "hostKey": key}

    def __enter__(self):
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()
        self._do(self._listen())
        return self

    def __exit__(self, *_):
        self.leave()
        self._silence.close()
        self._do(self._quiet())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()

    def leave(self):
        self._do(self._go())

    def settle(self):
        if not self.machine.on:
            self.leave()

    def _do(self, work):
        return asyncio.run_coroutine_threadsafe(work, self._loop).result(30)

    async def _quiet(self):
        """Connections that were cut are gone."""
        await asyncio.gather(*self._connections.values())
        others = asyncio.all_tasks() - {asyncio.current_task()}
        for task in others:
            task.cancel()
        await asyncio.gather(*others, return_exceptions=True)

    async def _listen(self):
        """Not by a server of asyncio: one that is closed leaves what it has just accepted to the collector."""
        options = asyncssh.SSHServerConnectionOptions(
            server_host_keys=[self._host_key, asyncssh.generate_private_key("ecdsa-sha2-nistp256")],
            authorized_client_keys=asyncssh.import_authorized_keys(self._allowed),
            process_factory=self._run,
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
        self.said.append(process.command)
        try:
            self.machine.command(on=False)
        except RefusalError:
            process.stderr.write("sudo: a password is required\n")
            process.exit(1)
            return
        process.exit(0)
        if not self.machine.on:
            self._going = asyncio.create_task(self._go())

    async def _go(self):
        """Off: the server ends, and nobody answers any more."""
        if self._silence is None:
            self._loop.remove_reader(self._server)
            self._server.close()
            self._silence = SilentPort(self.port)
            for accepted in self._connections:
                with contextlib.suppress(OSError):
                    accepted.shutdown(socket.SHUT_RDWR)
