"""Driver that runs a command over SSH, either on the machine itself or on another host that controls it.

The host key must match the one in the slot. No SSH configuration, agent or key of the local user is used. See RFC 4253
section 8 (host key verification) and RFC 4254 section 6.10 (exit status).
"""

import asyncio
import os
import re
from contextlib import ExitStack, suppress
from functools import partial
from textwrap import shorten
from typing import TYPE_CHECKING, Any, ClassVar, Final, override

import asyncssh

from homelab_api.drivers import Ssh
from homelab_autoscaler.power.driver import (
    CommandFailedError,
    CommandRejectedError,
    ConnectError,
    CredentialsError,
    DeviceState,
    Driver,
    DriverContext,
    HostKeyError,
    InhibitedError,
    NoConnectionError,
    SettingError,
)
from homelab_autoscaler.power.replies import describe_error, is_no_response
from homelab_autoscaler.power.ssh_commands import CommandOutput, SystemctlCall
from homelab_autoscaler.util.port_checks import BlockedError, reply_of
from homelab_autoscaler.util.ssh_limits import WINDOW, Pace, Reply

if TYPE_CHECKING:
    import socket

    from homelab_autoscaler.power.transcript import Transcript

_CONNECT_TIMEOUT: Final = 5.0
_COMMAND_TIMEOUT: Final = 60.0
"""Seconds to wait for an exit status from the machine itself, which may power off without closing the connection."""
_RESERVE: Final = 25.0
"""Seconds that a wait for the port's limit leaves for the rest of the step."""
_HOST_KEY_TIMEOUT: Final = 15.0
_INTERRUPTED_CODES: Final = frozenset({None, 129, 137, 143, 255})
"""The ends of a command that its own shutdown can cause: no exit code, SIGHUP, SIGKILL, SIGTERM or a lost session."""
_INTERRUPTED_TEXT: Final = re.compile("D-Bus connection terminated|Failed to wait for response: Connection reset")
"""systemctl exits with code 1 if the shutdown stops D-Bus before the reply arrives."""
_KEPT_STDOUT_BYTES: Final = 64 * 1024
_KEPT_STDERR_BYTES: Final = 4096
_QUOTED_STDERR_LINES: Final = 4
_QUOTED_INHIBITORS, _INHIBITOR_LENGTH = 2, 100
_RUN_INIT: Final = "run `homelab-autoscaler init` and its script again"


class SshDriver(Driver):
    """Runs power commands on one SSH host."""

    model = Ssh
    no_response_means_off: ClassVar[bool] = True

    def __init__(self, settings: Ssh, context: DriverContext) -> None:
        super().__init__(settings, context)
        self._settings = settings
        self._address = f"{settings.host}:{settings.port}"
        self._key = self._private_key(settings.secret_name)
        try:
            self._host_key = asyncssh.import_public_key(settings.host_key)
        except asyncssh.KeyImportError as error:
            raise SettingError("hostKey is not a public key. Get it with `homelab-autoscaler power hostkey`") from error
        # asyncssh looks up the user's name and home directory, and the container's user has neither.
        os.environ.setdefault("LOGNAME", "homelab-autoscaler")
        os.environ.setdefault("HOME", "/nonexistent")
        self._loop = asyncio.Runner()
        self._connection: asyncssh.SSHClientConnection | None = None
        self._command_sent = False
        self._pace = Pace()

    @override
    def read(self) -> DeviceState:
        """Return ON if the machine's SSH server answers, or NO_RESPONSE if the machine does not respond at all.

        Until the command is sent, this also tests the login. Afterwards it checks only the port, because a system that
        is shutting down rejects logins. With `otherHost`, the server is not the machine, so it is NOT_REPORTED.
        """
        if self._settings.other_host:
            if not self._command_sent:
                self._log_in()
            return DeviceState.NOT_REPORTED
        try:
            if self._command_sent:
                return self._read_port()
            self._log_in()
        except _NoResponseError:
            return DeviceState.NO_RESPONSE
        return DeviceState.ON

    def _read_port(self) -> DeviceState:
        """Check the port as soon as its limit allows that. The server does not see the connection."""
        context = self.context
        if (pause := min(self._pace.due_at, context.deadline - _RESERVE) - context.clock.monotonic()) > 0:
            context.clock.wait(pause)
        try:
            self._open_socket(half_open=True).close()
        except ConnectError as error:
            if not isinstance(error.__cause__, ConnectionRefusedError):
                raise
            if not isinstance(error.__cause__, BlockedError):
                return DeviceState.POWERING_OFF  # The SSH server has stopped, but the kernel still runs.
        return DeviceState.ON

    @override
    def check(self, state: DeviceState) -> str:
        """Report the login, without opening a session.

        A server with a forced command runs it for every session, whatever the client requests, and that command may
        power off. A client cannot detect `ForceCommand` in sshd_config, so no command is safe to run.
        """
        del state
        settings = self._settings
        logged_in = f"logged in to {settings.host} as {settings.user}"
        if not settings.command and settings.user == "root":
            return logged_in
        self.context.probe_incomplete = True
        return f"{logged_in}, but did not run the command"

    @override
    def power_on(self) -> None:
        """Run the command on the other host that controls the machine."""
        if not self._settings.other_host:
            raise SettingError("SSH can power on a machine only through another host. Set host and otherHost: true")
        self._raise_if_failed(self._run(self._settings.command))

    @override
    def power_off(self) -> None:
        """Run the configured command, or `poweroff` by default."""
        settings = self._settings
        call = SystemctlCall.parse(settings.command, settings.user)
        if call is None or settings.other_host:
            self._raise_if_failed(self._run(settings.command))
            return
        if self.context.overrides_use:
            output = self._run_past_inhibitors(call)
        else:
            output = self._run(call.guarded)
            if output.is_refused_by_key:  # A key from an older `init` allows only the slot's exact command.
                output = self._run(call.plain)
        self._raise_if_failed(output, call.inhibitor_type)

    @override
    def explain_unknown_state(self) -> str:
        """Explain that the command's exit status is the only evidence."""
        return f"the command on {self._settings.host} succeeded"

    @override
    def close(self) -> None:
        """Close the connection."""
        if self._connection is not None:
            self._connection.abort()
        self._loop.close()

    def shares_key_with(self, secret_name: str, *, is_of_script: bool) -> bool:
        """Return whether a Secret has the key of this login. A script's Secret may have it under any name."""
        if not is_of_script:
            return self._private_key(secret_name).public_data == self._key.public_data
        for name in self.context.secret_keys(secret_name):
            with suppress(SettingError):  # This import also reads the public part of a private key.
                key = self.context.parse_secret(secret_name, name, asyncssh.import_public_key, "a key")
                if key.public_data == self._key.public_data:
                    return True
        return False

    def query(self, command: str, stdin: str = "") -> CommandOutput:
        """Run a command that changes nothing. Raise a `PowerError` if it does not end or prints too much."""
        return self._loop.run(self._query(self._log_in(), command, stdin))

    async def _query(self, connection: asyncssh.SSHClientConnection, command: str, stdin: str) -> CommandOutput:
        timeout, fix = self.context.request_timeout(), "Run it on that host to see why"
        try:
            async with asyncio.timeout(timeout):
                channel, session = await connection.create_session(
                    partial(_LimitedSession, connection), command, encoding=None
                )
                with suppress(BrokenPipeError):  # The command has already ended.
                    channel.write(stdin.encode())
                    channel.write_eof()
                await channel.wait_closed()
        except TimeoutError:
            raise CommandFailedError(f"the command on {self._address} did not end in {timeout:.0f}s. {fix}") from None
        except asyncssh.Error, OSError:
            raise ConnectError(f"{self._address} did not start the command. Check its sshd log") from None
        assert isinstance(session, _LimitedSession)
        if session.bytes_left < 0:
            raise CommandFailedError(f"the command on {self._address} printed too much. {fix}")
        status = None if channel.get_exit_signal() else channel.get_exit_status()
        return CommandOutput(status, session.stdout, session.stderr.decode("utf-8", "replace"))

    def _private_key(self, secret_name: str) -> asyncssh.SSHKey:
        return self.context.parse_secret(
            secret_name,
            "ssh-privatekey",
            partial(asyncssh.import_private_key, passphrase=self.context.optional_secret(secret_name, "passphrase")),
            "a private key, or its passphrase is wrong",
        )

    def _log_in(self) -> asyncssh.SSHClientConnection:
        if self._connection is None or self._connection.is_closed():
            with ExitStack() as on_failure:
                connection = self._open_login_socket()
                on_failure.callback(connection.close)
                self._connection = self._loop.run(self._connect(connection))
                on_failure.pop_all()
        return self._connection

    def _open_login_socket(self) -> socket.socket:
        """Connect to the server. If other clients at our address have used up its limit, wait until that has ended."""
        try:
            return self._open_socket(half_open=False)
        except ConnectError as error:
            time_left = self.context.deadline - self.context.clock.monotonic()
            if not isinstance(error.__cause__, BlockedError) or time_left < WINDOW + _RESERVE:
                raise
        self.context.clock.wait(WINDOW)
        return self._open_socket(half_open=False)

    async def _connect(self, connection: socket.socket) -> asyncssh.SSHClientConnection:
        self.context.transcript.sent("SSH login with a key of the type", self._key.get_algorithm())
        try:
            return await connect(
                (self._settings.host, self._settings.port),
                self._settings.user,
                self._key,
                self._host_key,
                sock=connection,
                client_factory=partial(_LoginRecorder, self.context.transcript),
                connect_timeout=self.context.request_timeout(),
            )
        except asyncssh.KeyExchangeFailed as error:
            error_class = HostKeyError if "host key" in error.reason else CredentialsError
            raise error_class(
                f"{self._address} offers only outdated algorithms, or no host key of the type in hostKey. Update its "
                f"SSH server, or compare hostKey with `homelab-autoscaler power hostkey {self._settings.host}`"
            ) from error
        except asyncssh.HostKeyNotVerifiable as error:
            raise HostKeyError(
                f"the host key of {self._address} does not match hostKey. Check that no other device has this address. "
                "If the machine was reinstalled, get the new key with `homelab-autoscaler power hostkey "
                f"{self._settings.host}`"
            ) from error
        except asyncssh.PermissionDenied as error:
            raise CredentialsError(
                f'{self._address} rejected the key in Secret "{self._settings.secret_name}". Add the public key to '
                f"~/.ssh/authorized_keys of the user {self._settings.user}"
            ) from error
        except (OSError, asyncssh.Error) as error:
            detail = describe_error(error)
            raise ConnectError(f"the SSH login to {self._address} failed ({detail}). Check its sshd log") from None

    def _open_socket(self, *, half_open: bool) -> socket.socket:
        """Connect to the port, or raise `ConnectError`. Unless a login follows, delay the switcher's next read."""
        settings = self._settings
        try:
            connection = self.context.connect(settings.host, settings.port, _CONNECT_TIMEOUT, half_open=half_open)
        except OSError as error:
            self.context.transcript.note("no TCP connection:", describe_error(error))
            self._delay_next_read(reply_of(error))
            if isinstance(error, BlockedError):
                raise ConnectError(
                    f"the firewall of {self._address} rejects the connection. Allow the addresses of the cluster's "
                    "nodes, and check the limits of ufw and fail2ban"
                ) from error
            error_class = _NoResponseError if is_no_response(error) else NoConnectionError
            raise error_class(
                f"cannot connect to {self._address} ({describe_error(error)}). Check host, port and the Helm value "
                "networkPolicy.jobEgress"
            ) from error
        if half_open:
            self._delay_next_read(Reply.ANSWERED)
        return connection

    def _delay_next_read(self, reply: Reply) -> None:
        self._pace.record(reply, self.context.clock.monotonic())
        self.context.quiet_until = self._pace.due_at

    def _run(self, command: str) -> CommandOutput:
        connection = self._log_in()
        self.context.before_send()
        self._command_sent = True
        # Two probes and the logins of two checks and of this Job use up the limit.
        is_used_up = self.context.is_ssh_probed
        self._pace.record(Reply.BLOCKED if is_used_up else Reply.ANSWERED, self.context.clock.monotonic())
        return self._loop.run(self._execute(connection, command))

    def _run_past_inhibitors(self, call: SystemctlCall) -> CommandOutput:
        """Run the plain command, and then the overrides for as long as the action is provably denied."""
        output = self._run(call.plain)
        for command in call.overrides:
            if not output.is_denied:
                break
            retry = self._run(command)
            if not (retry.is_refused or retry.is_refused_by_key):
                return retry
            if not retry.is_denied:
                break  # The key or the sudo rule has no overrides. The first output has the reason.
        return output

    def _raise_if_failed(self, output: CommandOutput, blocked_by: str | None = None) -> None:
        """Return if the command succeeded, or if its own shutdown may have ended it.

        Args:
            output: The result of the command.
            blocked_by: The command's `inhibitor_type`. Without one, it may have done anything before it failed.

        Raises:
            CommandRejectedError: The command provably had no effect.
            CommandFailedError: The command may have had an effect.
        """
        is_refused = output.is_refused_by_key or (blocked_by is not None and output.is_refused)
        is_interrupted = output.status in _INTERRUPTED_CODES or _INTERRUPTED_TEXT.search(output.stderr)
        if output.status == 0 or (is_interrupted and not is_refused and not self._settings.other_host):
            return
        ending = "returned no exit code" if output.status is None else f"exited with code {output.status}"
        quoted = self.context.quote(*output.stderr.splitlines()[-_QUOTED_STDERR_LINES:])
        detail = f"the command on {self._address} {ending}{quoted}"
        sudo_fix = output.is_refused_by_sudo and f"Give {self._settings.user} a sudo rule with NOPASSWD for the command"
        if not is_refused:
            raise CommandFailedError(f"{detail}. {sudo_fix or 'Run it on that host to see its output'}")
        self._command_sent = False
        if blocked_by and (inhibitors := output.blocking_inhibitors(blocked_by)):
            texts = (
                shorten(text, _INHIBITOR_LENGTH, placeholder="", break_on_hyphens=False, break_long_words=False)
                for text in inhibitors[:_QUOTED_INHIBITORS]
            )
            fix = f". To override it, {_RUN_INIT}" if self.context.overrides_use else ""
            raise InhibitedError(f"a systemd inhibitor blocks {blocked_by}{self.context.quote(*texts)}{fix}")
        if output.is_denied:
            raise CommandRejectedError(
                f"{detail}. Check `systemd-inhibit --list` on that host, and that the command runs as root. To let "
                f"this key handle inhibitors, {_RUN_INIT}"
            )
        raise CommandRejectedError(f"{detail}. {sudo_fix or 'Check the command'}, or {_RUN_INIT}")

    async def _execute(self, connection: asyncssh.SSHClientConnection, command: str) -> CommandOutput:
        try:
            async with asyncio.timeout(self.context.request_timeout()):
                channel, session = await connection.create_session(_Session, command, encoding=None)
        except TimeoutError as error:
            raise CommandFailedError(
                "the login succeeded, but the host did not acknowledge the command. Check the machine"
            ) from error
        except asyncssh.ChannelOpenError as error:
            if error.code == asyncssh.OPEN_REQUEST_SESSION_FAILED:
                if connection.is_closed():
                    return CommandOutput(None)  # The shutdown may have closed it before the command was acknowledged.
                raise CommandFailedError(
                    f"{self._address} did not acknowledge the command. Check its sshd log"
                ) from None
            self._command_sent = False
            if connection.is_closed():
                raise ConnectError(f"{self._address} closed the connection. Check its sshd log") from None
            raise CommandRejectedError(
                f"{self._address} denied a session for {self._settings.user}. Check its sshd log"
            ) from None
        except asyncssh.Error, OSError:
            return CommandOutput(None)
        # A command on another host may wait for the machine, and nothing has to be read after it.
        time_left = self.context.deadline - self.context.clock.monotonic()
        timeout = time_left if self._settings.other_host else min(_COMMAND_TIMEOUT, self.context.request_timeout())
        with suppress(BrokenPipeError):  # The command has already ended.
            channel.write_eof()
        with suppress(asyncssh.Error, OSError):  # This includes the timeout.
            await asyncio.wait_for(channel.wait_closed(), timeout)
        assert isinstance(session, _Session)
        status = channel.get_exit_status()
        # asyncssh reports -1 if a signal killed the command.
        return CommandOutput(
            None if status == -1 else status, session.stdout, session.stderr.decode("utf-8", "replace")
        )


class _LoginRecorder(asyncssh.SSHClient):
    """Records the server's version and algorithms, whether or not the login succeeds."""

    def __init__(self, transcript: Transcript) -> None:
        self._transcript = transcript

    @override
    def connection_made(self, conn: asyncssh.SSHClientConnection) -> None:
        self._connection = conn

    @override
    def auth_completed(self) -> None:
        self._record("logged in")

    @override
    def connection_lost(self, exc: Exception | None) -> None:
        if isinstance(exc, asyncssh.Error):
            # If no algorithm matches, the reason lists ours first, and then those of the server.
            self._record(re.sub(r", sent .* and received", ", the server has", exc.reason).replace(",", ", "))
        elif exc is not None:
            self._record(describe_error(exc))

    def _record(self, result: str) -> None:
        connection = self._connection
        key = connection.get_server_host_key()
        algorithms = (key.get_algorithm() if key else "", *map(connection.get_extra_info, ("send_cipher", "send_mac")))
        self._transcript.received(connection.get_extra_info("server_version", ""), *filter(None, algorithms))
        self._transcript.received(result)


class _Session(asyncssh.SSHClientSession[bytes]):
    """Keeps the end of a command's output."""

    stdout = stderr = b""

    @override
    def data_received(self, data: bytes, datatype: asyncssh.DataType) -> None:
        if datatype == asyncssh.EXTENDED_DATA_STDERR:
            self.stderr = (self.stderr + data)[-_KEPT_STDERR_BYTES:]
        else:
            self.stdout = (self.stdout + data)[-_KEPT_STDOUT_BYTES:]


class _LimitedSession(_Session):
    """Closes the connection as soon as the start of the output could be lost."""

    def __init__(self, connection: asyncssh.SSHClientConnection) -> None:
        self._connection = connection
        self.bytes_left = _KEPT_STDOUT_BYTES

    @override
    def data_received(self, data: bytes, datatype: asyncssh.DataType) -> None:
        super().data_received(data, datatype)
        self.bytes_left -= len(data)
        if self.bytes_left < 0:
            self._connection.abort()


class _NoResponseError(NoConnectionError):
    """The host sent no response at all, not even a TCP reset."""


async def connect(
    address: tuple[str, int], user: str, key: asyncssh.SSHKey, host_key: asyncssh.SSHKey, **options: Any
) -> asyncssh.SSHClientConnection:
    """Log in with only this key, if the server has `host_key`. `options` and errors are those of `asyncssh.connect`."""
    return await asyncssh.connect(
        *address,
        username=user,
        client_keys=[key],
        known_hosts=([host_key], [], []),  # Trusted keys, trusted CAs and revoked keys.
        config=None,
        agent_path=None,
        compression_algs=None,  # asyncssh would decompress a packet without a size limit.
        preferred_auth="publickey",
        login_timeout=0,
        **options,
    )


def fetch_host_key(host: str, port: int) -> str:
    """Return the server's key type and public key on one line, for the slot's `hostKey` field.

    Raises:
        OSError: The server did not respond.
        asyncssh.Error: The key exchange failed.
    """
    return asyncio.run(_fetch_key(host, port)).export_public_key().decode().strip()


async def _fetch_key(host: str, port: int) -> asyncssh.SSHKey:
    async with asyncio.timeout(_HOST_KEY_TIMEOUT):
        key = await asyncssh.get_server_host_key(host, port, config=None, server_host_key_algs="^ssh-ed25519")
    if key is None:
        raise ConnectionError("the server sent no host key")
    return key
