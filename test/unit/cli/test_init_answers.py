"""How `init` reads the values that a user types."""

import io
import random
import sys
from types import SimpleNamespace

import pytest
from terminal import run_in_terminal

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.init.answers import Flags, Terminal, contradicts, convert
from homelab_autoscaler.cli.init.machine import index_slots
from homelab_autoscaler.cli.init.settings import DeviceForm, Session
from homelab_autoscaler.cli.init.setup_script import run_over_ssh
from homelab_autoscaler.cli.init.standalone import parse_address
from homelab_autoscaler.cli.init.watts import parse_watts_flags
from homelab_autoscaler.cli.yaml_files import set_field


def test_state_values_stay_text_without_quotes():
    status = convert("http", "status", "{path: /led, onValues: [ON, 1], offValues: [OFF, false]}")
    assert (status["onValues"], status["offValues"]) == (["ON", "1"], ["OFF", "false"])


def test_flags_apply_to_a_node_in_any_case_and_convert_a_mac_address():
    flags = Flags(["NAS:wol+ssh"], ["Nas:wakeOnLan.mac=AABB.CCDD.EEFF"], [])
    settings = flags.settings("nas", "wakeOnLan")
    assert (flags.nodes, settings) == (["nas"], {"mac": "aa:bb:cc:dd:ee:ff"})
    assert not contradicts("wakeOnLan", {"mac": "AA-BB-CC-DD-EE-FF"}, settings)
    assert contradicts("wakeOnLan", {"mac": "AA-BB-CC-DD-EE-00"}, settings)


def test_two_values_for_the_same_machine_are_rejected():
    assert parse_watts_flags(["40", "NAS:9", "nas:9W"]) == {"": 40, "nas": 9}
    with pytest.raises(UsageError, match="--watts has two values for nas: 9 and 12"):
        parse_watts_flags(["NAS:9", "nas:12"])
    with pytest.raises(UsageError, match="--power has two values for all machines: ipmi and redfish"):
        Flags(["ipmi", "redfish"], [], [])
    with pytest.raises(UsageError, match=r"--set ssh\.user has two values"):
        Flags([], ["ssh.user=a", "ssh.user=b"], [])


def test_invalid_answer_repeats_only_its_question(monkeypatch, capsys):
    monkeypatch.setattr("sys.stdin", io.StringIO("pdu\nPoE\npoe\n2\nthree\n3\n\n"))
    installation = SimpleNamespace(validate_setting=lambda *_: None)
    flags = SimpleNamespace(settings=lambda *_: {"cutRunning": True})
    credentials = SimpleNamespace(collect=lambda *_: True)
    session = Session(installation, flags, Terminal(is_interactive=True), credentials, helm=None, ssh_limit=None)

    settings = DeviceForm(session, SimpleNamespace(name="pi"), None, "snmp", "startup").fill("pi", "pool")

    assert (settings["profile"], settings["group"], settings["outlet"]) == ("poe", 2, 3)
    assert "must be one of apc" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("spec: # x\n\n # y\n    a: 1\n", "spec: # x\n    b: 2\n\n # y\n    a: 1\n"),
        ("spec:\r\n  a: 1\r\nkind: A", "spec:\r\n  b: 2\r\n  a: 1\r\nkind: A"),
        ("---\nspec: {a: 1}  # x\n", '---\nspec: {"b": 2, a: 1}  # x\n'),
        ('{"spec": {}}', '{"spec": {"b": 2}}'),
        ("spec:\n  b: '1'  # x\n", "spec:\n  b: 2  # x\n"),
        ("other: &x {a: 1}\nspec: *x\n", None),
        ("kind: List\nitems:\n- spec: {a: 1}\n", None),
    ],
)
def test_field_is_set_in_a_file_only_if_nothing_else_changes(text, expected):
    assert set_field(text, ("spec", "b"), 2) == expected


@pytest.mark.parametrize(
    ("address", "probe"),
    [
        ("NAS.lan.", {"tcpSocket": {"host": "nas.lan", "port": 22}}),
        ("fd00::5", {"tcpSocket": {"host": "fd00::5", "port": 22}}),
        ("[fd00::5]:445", {"tcpSocket": {"host": "fd00::5", "port": 445}}),
        ("https://pve?a=1", {"httpGet": {"host": "pve", "port": 443, "path": "/?a=1", "scheme": "HTTPS"}}),
    ],
)
def test_address_becomes_a_probe(address, probe):
    assert parse_address(address) == probe


@pytest.mark.parametrize(
    "address", [":22", "nas:0", "nas:x", "smb://nas", "root@nas", "10.0.0.0/24", "10.0.0.256", "["]
)
def test_invalid_address_is_rejected(address):
    with pytest.raises(UsageError, match="is invalid: use"):
        parse_address(address)


def test_standalone_slots_hide_neither_each_other_nor_a_node():
    slots = [Node.from_json({"metadata": {"name": name}, "spec": {"probe": parse_address(name)}}) for name in "ab"]
    assert index_slots(slots, nodes=["b"]).keys() == {"a", "slot/b"}


@pytest.mark.slow
def test_prompts_leave_stdout_to_the_secrets(tmp_path):
    script = f"from {Terminal.__module__} import *; t = Terminal(True, True); t.ask('A'); t.confirm('B', default=True)"

    run_in_terminal(["sh", "-c", '"$0" -c "$1" >out', sys.executable, script], [("A", "x"), ("B", "y")], cwd=tmp_path)

    assert (tmp_path / "out").read_text() == ""


def test_script_that_is_too_long_for_a_command_line_can_be_pasted():
    assert "paste it" in run_over_ssh("nobody.invalid", random.Random(0).randbytes(150_000).hex())
