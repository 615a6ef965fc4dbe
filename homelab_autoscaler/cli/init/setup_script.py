"""Shows the script that prepares each machine, and offers to run it with the user's own `ssh` and sudo."""

import shutil
import subprocess
import sys
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from homelab_api.v2alpha1 import PowerState
from homelab_api.v2alpha1.power import Sleep
from homelab_autoscaler.cli.init.activity_check import prepare_check
from homelab_autoscaler.cli.init.machine import driver_steps_of, probe_host
from homelab_autoscaler.cli.init.ssh_limit import SSH_PORT
from homelab_autoscaler.install import machine_setup

if TYPE_CHECKING:
    from collections.abc import Sequence

    from homelab_api.meta import JsonObject
    from homelab_api.v2alpha1 import Node
    from homelab_autoscaler.cli.init.settings import Session

_CONNECT_SECONDS: Final = 20
_SCRIPT_FAILED: Final = 3
_PROBLEMS: Final = {
    1: "sudo refused to run the script. Log in as root, or as a user who may run any command with sudo",
    _SCRIPT_FAILED: "the script failed. Fix the problem that it reports above",
    127: "sudo is not installed. Log in as root",
    255: "ssh could not log in. Enter your usual USER@HOST, or a name from your SSH configuration",
}
"""The cause and the fix for each exit code of ssh."""


@dataclass(slots=True)
class Host:
    """A computer that needs a script.

    Attributes:
        address: The host and port of its SSH server. The host is "" if it is unknown.
        parts: The parts of its script, as an ordered set.
    """

    name: str
    address: tuple[str, int]
    is_off: bool = False
    parts: dict[str, None] = field(default_factory=dict)

    @property
    def commands(self) -> str:
        """The shell commands to run as root."""
        return "".join(self.parts)


def find_hosts(session: Session, slots: Sequence[Node]) -> list[Host]:
    """Return the computers to prepare for these slots, and collect the keys of their checks. Raises UsageError."""
    hosts: dict[str, Host] = {}
    for slot in slots:
        steps = [step for _, step in driver_steps_of(slot)]
        logins, drivers = [step.settings for step in steps if step.driver == "ssh"], {step.driver for step in steps}
        node, check = session.installation.nodes.get(slot.spec.kubernetes_node_name), slot.spec.activity_check
        own_logins = [
            login for login in (*logins, check.ssh if check else None) if login and not login.get("otherHost")
        ]
        address = _address(own_logins[0] if own_logins else {"host": node.internal_ip if node else probe_host(slot)})
        own = hosts[slot.name] = Host(slot.name, address, is_off=slot.status.power_state is PowerState.OFF)
        for login in logins:
            is_own = not login.get("otherHost")
            host = own if is_own else hosts.setdefault(_login(*_address(login)), Host(login["host"], _address(login)))
            host.parts[machine_setup.ssh_commands(login, session.credentials.public_key(login["secretName"]))] = None
            if is_own and slot.spec.power and slot.spec.power.sleep is Sleep.RESTART and not slot.spec.probe:
                own.parts[machine_setup.RESTART_KUBELET_COMMANDS] = None
        own.parts[prepare_check(session, slot)] = None
        if "wakeOnLan" in drivers and "talos" not in drivers:  # Talos has no shell.
            own.parts[machine_setup.WAKE_ON_LAN_COMMANDS] = None
        if slot.spec.probe and own_logins and slot.spec.has_shutdown and not any(map(machine_setup.suspends, logins)):
            own.parts[machine_setup.AUTOSTART_COMMANDS] = None
    return [host for host in hosts.values() if host.commands]


def set_up_hosts(session: Session, hosts: Sequence[Host]) -> None:
    """Print each script. With a terminal, run it or wait until the user has pasted it."""
    terminal = session.terminal
    for commands in dict.fromkeys(host.commands for host in hosts):
        alike = [host for host in hosts if host.commands == commands]
        block = machine_setup.as_root_block(commands)
        terminal.print(f"\nThis script prepares {', '.join(host.name for host in alike)}:\n\n{block}\n")
        if remaining := ", ".join(host.name for host in alike if not _offer_to_run(session, host)):
            terminal.print(f"Paste all of the script into a shell on {remaining}. Then log out.")
            if terminal.is_interactive:
                terminal.ask("Press Enter when you have done that", "")


def run_over_ssh(login: str, commands: str) -> str:
    """Run the commands as root. ssh and sudo ask for their own passwords. Return the problem and its fix, or ""."""
    # Every login shell, including fish and csh, passes this text on unchanged. The script contains no secret.
    # It is not an argument of sudo, because sudo with `log_subcmds`, as on TrueNAS, rejects long arguments.
    encoded = machine_setup.compress(machine_setup.as_script(commands).encode())
    script = f"{{ echo {encoded} | base64 -d | gzip -d || echo false; }}"
    remote = (
        f"""sh -c 'sudo=sudo; [ "$(id -u)" = 0 ] && sudo=; {script} | $sudo sh -c "sh -e || exit {_SCRIPT_FAILED}"'"""
    )
    command = ["ssh", "-t", f"-oConnectTimeout={_CONNECT_SECONDS}", "--", login, remote]
    try:
        code = subprocess.call(command, stdout=sys.stderr)  # noqa: S603 - no shell. Stdout may be reserved for Secrets
    except OSError as error:  # Windows limits a command line to 32,767 characters.
        return f"this computer cannot pass the script to ssh ({error.strerror}). Answer n, and paste it"
    return _PROBLEMS.get(code, f"the script was interrupted with exit code {code}") if code else ""


def _offer_to_run(session: Session, host: Host) -> bool:
    """Return whether the script has run on the host."""
    terminal = session.terminal
    if not terminal.is_interactive:
        return False
    if host.is_off or not shutil.which("ssh"):
        cause = f"{host.name} is off" if host.is_off else "this computer has no ssh command"
        terminal.print(f"init cannot run the script for you, because {cause}.")
        return False
    login, question = _login(*host.address), f"Run it on {host.name} now, with your own ssh and sudo?"
    while terminal.confirm(question, default=True):
        login = terminal.ask("  Your SSH login, such as USER@HOST", login or None)
        session.ssh_limit.reserve(*host.address)
        if not (problem := run_over_ssh(login, host.commands)):
            return True
        terminal.print(f"Error: Cannot prepare {host.name} as {login}: {problem}.")
        question = "Try again? Otherwise, you can paste the script."
    return False


def _address(settings: JsonObject) -> tuple[str, int]:
    return settings["host"], settings.get("port", SSH_PORT)


def _login(host: str, port: int) -> str:
    """Return the destination for `ssh`."""
    return host if port == SSH_PORT else f"ssh://{f'[{host}]' if ':' in host else host}:{port}"
