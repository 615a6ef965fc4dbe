"""A command over SSH: on the machine itself, which then falls silent, or on a host that switches it.

Nothing is said to a host whose key is not the one in the slot, and nothing of the user's own files is read.
Source: RFC 4253 section 8, RFC 4254 section 6.10.
"""

from __future__ import annotations

import asyncio
import errno
import os
import socket
from typing import ClassVar, Final

import asyncssh

from homelab_api.drivers import Ssh
from homelab_autoscaler.power.driver import (
    ConnectError,
    CredentialsError,
    Driver,
    FailedError,
    RefusedError,
    Says,
    SettingError,
    Tools,
)

_POWER_OFF: Final = (
    "sh -c 'if command -v systemctl >/dev/null; then set -- systemctl poweroff; else set -- poweroff; fi; "
    '[ "$(id -u)" = 0 ] || set -- sudo -n "$@"; exec "$@"\''
)
_CONNECT: Final = 5.0
_LOGIN: Final = 15.0
_COMMAND: Final = 60.0
_NOT_RUN: Final = frozenset({126, 127})
"""Exit codes of a shell that could not run the command."""
_SILENT: Final = frozenset({errno.EHOSTUNREACH, errno.ETIMEDOUT, errno.EHOSTDOWN})
_LONGEST: Final = 120


class SshDriver(Driver):
    """One host."""

    model = Ssh
    silence_proves: ClassVar[bool] = True

    def __init__(self, settings: Ssh, tools: Tools) -> None:
        super().__init__(settings, tools)
        self._settings = settings
        self._where = f"{settings.host}:{settings.port}"
        name = settings.secret_name
        try:
            self._key = asyncssh.import_private_key(
                tools.secret(name, "ssh-privatekey"), tools.optional_secret(name, "passphrase")
            )
        except (asyncssh.KeyImportError, asyncssh.KeyEncryptionError):
            raise SettingError(
                f'ssh-privatekey of Secret "{name}" is no private key, or its passphrase is wrong'
            ) from None
        try:
            self._host_key = asyncssh.import_public_key(settings.host_key)
        except asyncssh.KeyImportError as error:
            raise SettingError("hostKey is no public key: `homelab-autoscaler power hostkey HOST` prints it") from error
        # The library asks who runs it and where their home is; a container's user has neither name nor home.
        os.environ.setdefault("LOGNAME", "homelab-autoscaler")
        os.environ.setdefault("HOME", "/nonexistent")
        self._loop = asyncio.Runner()
        self._connection: asyncssh.SSHClientConnection | None = None
        self._told = False

    def read(self) -> Says:
        """Before the command whether we may log in, afterwards whether anybody is there."""
        if self._settings.other_host:
            if not self._told:
                self._log_in()
            return Says.UNKNOWN
        try:
            if self._told:
                return self._knock()
            self._log_in()
        except _SilentError:
            return Says.SILENT
        return Says.ON

    def switch_on(self) -> None:
        """Run the command on the host that switches the machine."""
        if not self._settings.other_host:
            raise SettingError("a machine that is off runs no command: name the host that switches it, and otherHost")
        self._run(self._settings.command)

    def switch_off(self) -> None:
        """Run the command."""
        self._run(self._settings.command or _POWER_OFF)

    def unseen(self) -> str:
        """The other host's word counts."""
        return f"the command on {self._settings.host} ended well"

    def close(self) -> None:
        """Log out."""
        if self._connection is not None:
            self._connection.abort()
        self._loop.close()

    def _log_in(self) -> asyncssh.SSHClientConnection:
        if self._connection is None or self._connection.is_closed():
            self._knock()
            self._connection = self._loop.run(self._connected())
        return self._connection

    async def _connected(self) -> asyncssh.SSHClientConnection:
        try:
            return await asyncssh.connect(
                self._settings.host,
                self._settings.port,
                username=self._settings.user,
                client_keys=[self._key],
                known_hosts=([self._host_key], [], []),
                config=None,
                agent_path=None,
                preferred_auth="publickey",
                connect_timeout=_LOGIN,
            )
        except (asyncssh.HostKeyNotVerifiable, asyncssh.KeyExchangeFailed) as error:
            raise CredentialsError(
                f"{self._where} does not have the key in hostKey: if it was installed anew, take its new one from "
                "`homelab-autoscaler power hostkey`"
            ) from error
        except asyncssh.PermissionDenied as error:
            raise CredentialsError(
                f"{self._where} does not let {self._settings.user} in with this key: add its public half to "
                "authorized_keys"
            ) from error
        except (OSError, asyncssh.Error) as error:
            said = self._excerpt(f"{type(error).__name__}: {error}")
            raise ConnectError(f"{self._where} answers, and lets nobody log in ({said})") from error

    def _nobody(self, error: Exception) -> ConnectError:
        """Nobody there at all, which a machine that is off looks like, or somebody who does not want us."""
        said = self._excerpt(f"{type(error).__name__}: {error}")
        silent = isinstance(error, TimeoutError) or (isinstance(error, OSError) and error.errno in _SILENT)
        kind = _SilentError if silent and not self._settings.other_host else ConnectError
        return kind(f"no SSH server answers at {self._where} ({said}): check host, port and network")

    def _excerpt(self, text: str) -> str:
        return self.tools.redactor.excerpt(text, _LONGEST)

    def _knock(self) -> Says:
        """Whether the port still answers; logging in would be refused while a system goes."""
        try:
            socket.create_connection((self._settings.host, self._settings.port), _CONNECT).close()
        except OSError as error:
            raise self._nobody(error) from error
        return Says.ON

    def _run(self, command: str) -> None:
        connection = self._log_in()
        self._told = True
        try:
            # Another host's command waits for the machine; the Job's own end is its limit.
            patience = None if self._settings.other_host else _COMMAND
            done = self._loop.run(_carried_out(connection, command, patience))
        except asyncssh.ChannelOpenError as error:
            self._told = False
            raise RefusedError(f"{self._where} runs no commands for {self._settings.user} ({error.reason})") from error
        except (asyncssh.Error, OSError) as error:
            if self._settings.other_host:
                raise FailedError(f"{self._where} did not say how the command ended") from error
            return  # a system that goes closes the connection before it answers
        status = done.exit_status
        if status == 0 or (status is None and not self._settings.other_host):
            return
        lines = str(done.stderr or "").strip().splitlines()
        said = f"the command on {self._where} ended with {status}" + (f": {self._excerpt(lines[-1])}" if lines else "")
        if status in _NOT_RUN or not self._settings.command:
            self._told = False
            raise RefusedError(f"{said}: check the rights of {self._settings.user}")
        raise FailedError(said)


class _SilentError(ConnectError):
    """Not even a refusal came back."""


async def _carried_out(
    connection: asyncssh.SSHClientConnection, command: str, patience: float | None
) -> asyncssh.SSHCompletedProcess:
    try:
        async with asyncio.timeout(_COMMAND):  # the library's own limit begins only when the command runs
            process: asyncssh.SSHClientProcess[str] = await connection.create_process(command, stdin=asyncssh.DEVNULL)
    except TimeoutError as error:
        raise FailedError("the host let us log in, and did not say whether it took the command: look at it") from error
    return await process.wait(check=False, timeout=patience)
