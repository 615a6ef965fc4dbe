"""The base class of test devices, and the machine that a device controls."""


class RejectedCommandError(Exception):
    """The device rejects the command."""


class DeviceMachine:
    """A machine's real power state and the commands that it received.

    Attributes:
        on: Whether the machine is running.
        ignores_commands: Commands are accepted and recorded but have no effect.
        rejects_commands: The device rejects all commands.
    """

    def __init__(self, *, on=False):
        self.on = on
        self.ignores_commands = False
        self.rejects_commands = False
        self.ledger = []

    def command(self, *, on):
        if self.rejects_commands:
            raise RejectedCommandError
        self.ledger.append("on" if on else "off")
        if not self.ignores_commands:
            self.on = on

    @property
    def watts(self):
        return 60.0 if self.on else 0.0


class FileBackedMachine(DeviceMachine):
    """A machine whose state is kept in files, for a server that runs a shell script for each command."""

    def __init__(self, folder):
        self._folder = folder
        (folder / "on").write_text("0\n")

    def __setattr__(self, name, value):
        if name not in {"ignores_commands", "rejects_commands"}:
            super().__setattr__(name, value)
        elif value:
            (self._folder / name).touch()
        else:
            (self._folder / name).unlink(missing_ok=True)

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
    """

    driver = ""
    off_only = False
    runs_on_machine = False
    can_reject = True
    """Whether the device can reject a command."""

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
