"""Partner: a device with one machine behind it."""


class RefusalError(Exception):
    """The device says no."""


class Machine:
    """True power, and every command that arrived.

    Attributes:
        on: whether it runs.
        deaf: it takes commands and does nothing.
        refusing: its device says no.
    """

    def __init__(self, *, on=False):
        self.on = on
        self.deaf = False
        self.refusing = False
        self.ledger = []

    def command(self, *, on):
        if self.refusing:
            raise RefusalError
        self.ledger.append("on" if on else "off")
        if not self.deaf:
            self.on = on

    @property
    def watts(self):
        return 60.0 if self.on else 0.0


class FolderMachine(Machine):
    """A machine as files, for a device that runs a script of ours."""

    def __init__(self, folder):
        self._folder = folder
        (folder / "on").write_text("0\n")

    def __setattr__(self, name, value):
        if name in {"deaf", "refusing"}:
            (self._folder / name).touch() if value else (self._folder / name).unlink(missing_ok=True)
        else:
            super().__setattr__(name, value)

    @property
    def ledger(self):
        path = self._folder / "ledger"
        return path.read_text().split() if path.exists() else []


class Partner:
    """One device. Used as a context: inside it answers.

    Attributes:
        driver: the slot's field.
        secrets: what the Secret `device` holds.
        wrong: what it holds with credentials that are refused.
        machine: behind it.
        off_only: it switches nothing on.
        is_the_machine: the machine itself answers, and is silent when it is off.
    """

    driver = ""
    off_only = False
    is_the_machine = False
    says_no = True
    """Whether it can refuse a command."""

    def __init__(self, folder):
        self.folder = folder
        self.machine = Machine(on=self.off_only)
        self.secrets = {}
        self.wrong = {}

    def settings(self):
        """What the slot says."""
        raise NotImplementedError

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.leave()

    def leave(self):
        """Answer no more."""

    def settle(self):
        """Return when what a command began is over: a driver's waits take no true time in tests."""

    def commands(self):
        return self.machine.ledger
