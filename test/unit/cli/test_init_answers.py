"""How `init` reads the values that a user types."""

from types import SimpleNamespace

from homelab_autoscaler.cli.init.answers import convert
from homelab_autoscaler.cli.init.settings import DeviceForm


def test_state_values_stay_text_without_quotes():
    status = convert("http", "status", "{path: /led, onValues: [ON, 1], offValues: [OFF, false]}")
    assert (status["onValues"], status["offValues"]) == (["ON", "1"], ["OFF", "false"])


def test_invalid_answer_repeats_only_its_question():
    answers, printed = iter(["pdu", "PoE", "poe", "2", "three", "3", ""]), []
    terminal = SimpleNamespace(is_interactive=True, print=printed.append, ask=lambda *_: next(answers))
    flags = SimpleNamespace(settings=lambda *_: {"cutRunning": True})
    session = SimpleNamespace(terminal=terminal, flags=flags, credentials=SimpleNamespace(collect=lambda *_: True))

    settings = DeviceForm(session, SimpleNamespace(name="pi"), None, "snmp", "startup").fill("pi", "pool")

    assert (settings["profile"], settings["group"], settings["outlet"]) == ("poe", 2, 3)
    assert any("must be one of apc" in line for line in printed)
