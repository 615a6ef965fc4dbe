"""What people type when `init` asks for the ports that wake a machine."""

import socket

import pytest

from homelab_autoscaler.cli.errors import UsageError
from homelab_autoscaler.cli.init.wake_ports import find_open_ports, parse_ports, parse_wake_ports_flag
from homelab_autoscaler.cli.yaml_files import set_field

ANSWERS = {
    (445, 8096): [
        *("445,8096", " 8096  445 ", "445, 8096,", "445 and 8096", "445;8096.", "445,445,8096", "[445, 8096]"),
        *("SMB & Jellyfin", "445 (SMB), 8096 (Jellyfin)", "445/tcp 08096"),
    ],
    (22, 445): ["y", "Yes"],
    (22, 445, 8096): ["yes, and 8096"],
    (8000, 8001, 8002): ["8000-8002", "8000 - 8002", "8000 to 8002", "8002\N{EN DASH}8000"],
    (1, 65535): ["1 65535"],
    (): ["n", "No", "none", "'none'"],
}


@pytest.mark.parametrize(("text", "ports"), [(text, ports) for ports, texts in ANSWERS.items() for text in texts])
def test_answer_gives_a_sorted_list(text, ports):
    assert parse_ports(text, offered=[445, 22]) == ports


@pytest.mark.parametrize("word", ["70000", "65536", "0", "-1", "445.8096", "nas:445", "none", "1-70000", "\u00b2"])
def test_entry_that_is_no_port_is_named_with_the_fix(word):
    with pytest.raises(UsageError, match=f'^"{word}" is not a port. Use numbers from 1 to 65535'):
        parse_ports(f"ssh {word}")


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("1-17", '"1-17" has 17 ports. List at most 16'),
        ("9/udp", '"9/udp" cannot wake a machine. List only TCP'),
        ("", '"" has no port. Use numbers'),
        ("yes", '"yes" is not a port. Use numbers'),
    ],
)
def test_invalid_flag_is_named_with_the_fix(text, message):
    with pytest.raises(UsageError, match=f"^--wake-ports: {message}"):
        parse_wake_ports_flag([text])


def test_repeated_flag_adds_ports():
    assert parse_wake_ports_flag(["445", "8096,22"]) == (22, 445, 8096)


def test_only_listening_ports_of_the_given_address_are_found():
    with (
        socket.create_server(("127.0.83.1", 0)) as server,
        socket.create_server(("127.0.83.2", 0)) as other_machine,
        socket.socket() as closed,
    ):
        closed.bind(("127.0.83.1", 0))
        ports = [entry.getsockname()[1] for entry in (server, other_machine, closed)]

        assert find_open_ports("127.0.83.1", ports) == {ports[0]}


@pytest.mark.parametrize("old", [" [22]", "\n  - 22\n  - 80", "\n    - 22"])
def test_list_is_replaced_in_any_style_and_comments_stay(old):
    text = "spec:\n  ports:{}\n  # the monitor\n  ignoreClients: [10.0.0.9]\n"

    assert set_field(text.format(old), ("spec", "ports"), [445]) == text.format(" [445]")
