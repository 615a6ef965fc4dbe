"""Tries a machine's SSH keys from the user's computer, after the setup script. See docs/guides/appliances.md.

The script may have given the keys to root. Logging in shows that, whether `init` or the user has run the script.
"""

import asyncio
import math
import re
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from homelab_api.conditions import sanitize_message
from homelab_api.driver_catalog import CHECK_USER
from homelab_api.v2alpha1 import PowerState
from homelab_autoscaler.cli.errors import CommandError
from homelab_autoscaler.cli.init.discovery import import_asyncssh
from homelab_autoscaler.cli.init.ssh_limit import SSH_PORT
from homelab_autoscaler.install.machine_setup import RECEIPT_REQUEST, root_fallback
from homelab_autoscaler.power.activity import SCRIPT_PATH, TIMEOUT
from homelab_autoscaler.power.replies import describe_error
from homelab_autoscaler.power.ssh_commands import KEY_REFUSAL_CODE, SUDO

if TYPE_CHECKING:
    from asyncssh import SSHClientConnection

    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.cli.init.definitions import Definitions
    from homelab_autoscaler.cli.init.settings import Session

_CHECK: Final = "spec.activityCheck.ssh"
_CONNECT_SECONDS: Final = 10
_LOGIN_SECONDS: Final = 30


def try_keys(session: Session, definitions: Definitions, slot: Node, shown_at: float) -> bool:
    """Try the keys, print the results, and return whether the slot was edited to use root.

    A failed login only causes a warning, because the cluster may reach a machine that this computer cannot.
    `shown_at` is the monotonic time at which `init` printed the script.

    Raises:
        CommandError: The shutdown's key runs a command that it must refuse, or the file cannot be edited.
    """
    check = (slot.spec.activity_check.ssh if slot.spec.activity_check else None) or {}
    logins = {_CHECK: {"user": CHECK_USER} | check} if check and not check.get("command") else {}
    for path, driver, settings in slot.spec.power.drivers() if slot.spec.power else ():
        if driver == "ssh" and not settings.get("otherHost"):
            logins[path] = {"user": "root"} | settings
    if not logins or slot.status.power_state is PowerState.OFF:
        return False
    trial = _KeyTrial(session, slot, shown_at)
    asyncio.run(trial.run(logins))
    edits = trial.edits
    if edits and edits.get(_CHECK, check).get("user") == "root":
        edits.setdefault(_CHECK, {})["allowSharedUser"] = True  # The setup script stops at a ForceCommand.
    for path, fields in edits.items():
        for name, value in fields.items():
            definitions.edit_slot(slot, [*re.findall(r"\w+", path), name], value)
    return bool(edits)


class _KeyTrial:
    """The logins to one machine.

    Attributes:
        edits: The fields to change, by the path of their settings.
    """

    def __init__(self, session: Session, slot: Node, shown_at: float) -> None:
        self._session = session
        self._machine = slot.name
        self._check = f"{SCRIPT_PATH} --no-counters" if slot.spec.probe else SCRIPT_PATH  # There is no baseline yet.
        self._shown_at = shown_at
        self._restricted_key = ("", "")
        self.edits: dict[str, JsonObject] = {}

    async def run(self, logins: dict[str, JsonObject]) -> None:
        """Try each login, beginning with the check's. Stop at a failure, because sshd may block further attempts."""
        asyncssh = import_asyncssh()
        self._session.terminal.print(f"\nTrying the keys of {self._machine} from this computer.")
        for path, settings in logins.items():
            try:
                async with await self._log_in(path, settings) as connection, asyncio.timeout(TIMEOUT):
                    current = settings | self.edits.get(path, {})
                    result = await (self._try_check if path == _CHECK else self._try_shutdown)(connection, current)
            except (OSError, ValueError, asyncssh.Error) as error:
                is_denied = isinstance(error, asyncssh.PermissionDenied)
                self._session.terminal.print(
                    f"  Warning: Cannot use Secret {settings['secretName']} for {settings['host']} "
                    f"({'the key was rejected' if is_denied else describe_error(error)}). After the script has run, "
                    "run init again on a computer that can reach the machine."
                )
                return
            self._session.terminal.print(f"  {sanitize_message(result)}")

    async def _log_in(self, path: str, settings: JsonObject) -> SSHClientConnection:
        check_fallback = {"user": "root"} if settings["user"] == CHECK_USER else {}
        fallback = check_fallback if path == _CHECK else root_fallback(settings)
        edits = [{}, fallback] if fallback else [{}]
        # If the check's key belongs to root, this key probably does too. fail2ban counts each rejected login.
        *earlier, edit = reversed(edits) if _CHECK in self.edits else edits
        for attempt in earlier:
            with suppress(import_asyncssh().PermissionDenied):
                return await self._connect(path, settings, attempt)
        return await self._connect(path, settings, edit)

    async def _connect(self, path: str, settings: JsonObject, edit: JsonObject) -> SSHClientConnection:
        """Log in with the edited settings. If that works, keep the edit."""
        from homelab_autoscaler.power.drivers.ssh import connect  # noqa: PLC0415 - needs asyncssh

        key = self._session.credentials.private_key(settings["secretName"])
        host_key = import_asyncssh().import_public_key(settings["hostKey"])
        address, user = (settings["host"], settings.get("port", SSH_PORT)), (settings | edit)["user"]
        self._session.ssh_limit.reserve(*address)
        async with asyncio.timeout(_LOGIN_SECONDS):
            connection = await connect(address, user, key, host_key, connect_timeout=_CONNECT_SECONDS)
        if edit:
            self.edits[path] = edit
        return connection

    async def _try_check(self, connection: SSHClientConnection, settings: JsonObject) -> str:
        user = settings["user"]
        receipt = await connection.run(RECEIPT_REQUEST, errors="replace")
        if found := re.fullmatch(r"(?P<key>.*) (?P<written>\d{1,12})\n(?P<now>\d{1,12})\n", str(receipt.stdout)):
            elapsed = self._session.installation.clock.monotonic() - self._shown_at
            # Trust only the receipt of this run. A user may have edited the key since an earlier one.
            if 0 <= int(found["now"]) - int(found["written"]) <= math.ceil(elapsed):
                self._restricted_key = (settings["hostKey"], found["key"])
        done = await connection.run(f"{'' if user == 'root' else SUDO}{self._check}", errors="replace")
        answer = str(done.stdout or done.stderr).partition("\n")[0]
        if answer == "idle" or answer.startswith("in use:"):
            return f"The check's key logs in as {user}, and reports: {answer}"
        return f"Warning: The check's key logs in as {user}, but the check fails: {answer}"

    async def _try_shutdown(self, connection: SSHClientConnection, settings: JsonObject) -> str:
        user, secret = settings["user"], settings["secretName"]
        # A key that was restricted manually would power the machine off, whatever the command is.
        if self._restricted_key != (settings["hostKey"], f"{user} {self._session.credentials.public_key(secret)}"):
            return (
                f"The shutdown's key logs in as {user}. No command was tried, because that could power the machine off."
            )
        if (await connection.run("true", errors="replace")).exit_status != KEY_REFUSAL_CODE:
            raise CommandError(
                f"the key in Secret {secret} did not refuse the command `true` on {self._machine}, so it may open a "
                f"shell. Remove it from the keys of {user}, check the settings of sshd, and run init again."
            )
        return f"The shutdown's key logs in as {user}, and refuses other commands."
