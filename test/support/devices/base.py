"""The base class of test devices, and the machine that a device controls."""

from enum import StrEnum
from types import MappingProxyType


class Fault(StrEnum):
    """A class of fault that the contract tests inject into every device, unless it is in `Device.immune_to`."""

    TRANSITION = "reports powering_on and powering_off"
    WRONG_STATE = "reports an outdated state"
    UNKNOWN_STATE = "reports an unknown or garbled state"
    WRONG_METER = "has a meter that reads too low"
    REFUSAL_AFTER_COMMAND = "executes a command and refuses it"
    LOST_REPLY = "executes a command and the reply is lost"
    SLOW = "answers slowly"
    OUTAGE = "is unreachable for a moment"
    BUSY = "answers that it is busy"


NOT_A_RELAY = MappingProxyType({Fault.WRONG_METER: "no meter decides whether this driver removes power"})
ANSWERS_ONLY_WHILE_ON = MappingProxyType(
    {
        **NOT_A_RELAY,
        **dict.fromkeys(
            (Fault.TRANSITION, Fault.WRONG_STATE, Fault.UNKNOWN_STATE), "the machine either responds or does not"
        ),
        Fault.REFUSAL_AFTER_COMMAND: "silence after a refusal does not prove a shutdown, so it is never a success",
        Fault.BUSY: "the protocol has no temporary refusal of a command",
    }
)


class RejectedCommandError(Exception):
    """The device rejects the command."""


class BusyCommandError(RejectedCommandError):
    """The device rejects the command for now."""


class DeviceMachine:
    """A machine's real power state and the commands that it received.

    Attributes:
        on: Whether the machine is running.
        ignores_commands: Commands are accepted and recorded but have no effect.
        rejects_commands: The device rejects all commands.
        rejects_after_command: The device executes each command and then rejects it.
        busy_commands: The number of upcoming commands that the device is too busy for.
        reports: The next states that `report` returns instead of the real one. During a transition, commands are
            recorded but have no effect.
        reports_after_command: The same, but starting with the next command.
        load: For a relay, the machine that it supplies, if another device shuts that machine down.
    """

    def __init__(self, *, on=False):
        self.on = on
        self.ignores_commands = False
        self.rejects_commands = False
        self.rejects_after_command = False
        self.busy_commands = 0
        self.reports = []
        self.reports_after_command = []
        self.ledger = []
        self.load = self

    def command(self, *, on):
        if self.rejects_commands:
            raise RejectedCommandError
        if self.busy_commands:
            self.busy_commands -= 1
            raise BusyCommandError
        self.ledger.append("on" if on else "off")
        if not self.ignores_commands and not {"powering_on", "powering_off"} & set(self.reports):
            self.on = on
        self.reports, self.reports_after_command = self.reports + self.reports_after_command, []
        if self.rejects_after_command:
            raise RejectedCommandError

    def report(self, *, unknown="garbled", **values):
        """Return the device's value for the state that it reports next. Call this once for each state request.

        The keywords are `on`, `off`, `unknown`, and `powering_on` and `powering_off` if the device has such values.
        """
        state = self.reports.pop(0) if self.reports else "on" if self.on else "off"
        return {"unknown": unknown, **values}[state]

    @property
    def watts(self):
        return 60.0 if self.on and self.load.on else 0.0


class FileBackedMachine(DeviceMachine):
    """A machine whose state is kept in files, for a server that runs a shell script for each command."""

    def __init__(self, folder):
        self._folder = folder
        (folder / "on").write_text("0\n")

    def __setattr__(self, name, value):
        if name == "_folder":
            super().__setattr__(name, value)
        elif name == "on":
            (self._folder / name).write_text(f"{value:d}\n")
        elif value:  # A list has one item per line. For a flag, only the file's existence matters.
            (self._folder / name).write_text("".join(f"{item}\n" for item in value) if isinstance(value, list) else "")
        else:
            (self._folder / name).unlink(missing_ok=True)

    @property
    def on(self):
        return (self._folder / "on").read_text().strip() == "1"

    @property
    def reports(self):
        path = self._folder / "reports"
        return path.read_text().split() if path.exists() else []

    @property
    def ledger(self):
        path = self._folder / "ledger"
        return path.read_text().split() if path.exists() else []


class Device:
    """A test device. It serves requests while it is used as a context manager.

    Attributes:
        driver: The driver's field in the slot.
        secrets: The contents of the Secret `device`.
        wrong_secrets: Contents of that Secret which the device rejects.
        machine: The machine that the device controls.
        off_only: The device cannot power the machine on.
        runs_on_machine: The server runs on the machine itself and stops responding when the machine is off.
        has_button: The commands are toggles.
        transport: "tcp" or "udp". The contract tests put a proxy in front of `port`.
        immune_to: Each `Fault` that cannot occur on this device, with the reason.
    """

    driver = ""
    off_only = False
    runs_on_machine = False
    has_button = False
    transport = "tcp"
    immune_to = MappingProxyType({})

    def __init__(self, folder):
        self.folder = folder
        self.machine = DeviceMachine(on=self.off_only)
        self.secrets = {}
        self.wrong_secrets = {}

    def settings(self):
        """Return the driver settings for a slot that uses this device."""
        raise NotImplementedError

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()

    def stop(self):
        """Stop responding."""

    def settle(self):
        """Wait until the last command has taken effect, because a driver's waits take no real time in tests."""

    def commands(self):
        return self.machine.ledger
