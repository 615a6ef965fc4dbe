"""The activity check reads its settings as people type and save them, or names the line that it does not understand."""

import re

import pytest
from namespace_machine import CHECK, CONFIG

pytestmark = pytest.mark.partners

DROP_IN = "/etc/homelab-autoscaler/activity.d/film"


def save(machine, text, encoding="utf-8", path=CONFIG):
    escaped = "".join(f"\\{byte:03o}" for byte in text.encode(encoding))
    machine.run(f"printf '{escaped}' | install -D /dev/stdin {path}")


def test_user_and_program_are_ignored_in_each_spelling(machine):
    machine.run("tmux new -d sleep 1d")
    machine.set_last_input(61)
    machine.expect("in use: root is running sleep")
    for text in (
        "\ufeffignore-user root\r\n",
        "# A comment\rignore-user root",
        "ignore-user=root",
        "  ignore_users :\tkodi, root, # Both",
        "IGNORE-USER ROOT",
        'ignore-user "kodi,root"',
        "ignore-user 'kodi', \u201croot\u201d",
        "ignore-user\u00a00",
        '; A comment\nignore-program "Plex Media Server", /bin/Sleep',
        "Ignore-Check = ZFS,Commands",
    ):
        save(machine, text)
        assert machine.answer() == "idle", text
    save(machine, "ignore-user root\r\n", "utf-16")
    assert machine.answer() == "idle"
    for text in ("", "ignore-user kodi # root", "ignore-user roo,oot", 'ignore-program "not sleep"'):
        save(machine, text)
        assert machine.answer() == "in use: root is running sleep", text


def test_limits_are_converted_from_their_units(machine):
    machine.run(f"sed -i 's/^  sleep 5$/  sleep 0.1/' {CHECK}")
    for sent, received, cpu, expected in (
        ("=30", ": 1.5 MB/s", " 80%", ["30", "1500", "80"]),
        (' "30kB"', " 8 Mbit/s", " = 0.5", ["30", "1000", "0.5"]),
        (" 030 KB/S # Music", " 1000KiB/s", " 150 %", ["30", "1024", "150"]),
    ):
        save(machine, f"max-sent{sent}\nMAX_RECEIVED{received}\nmax-cpu{cpu}")
        assert re.findall(r"max-(?:sent|received|cpu) (.+)\)", machine.run(f"{CHECK} --measure").stdout) == expected


def test_line_that_is_not_understood_is_named_with_a_fix(machine):
    limits = ("", "0", "-1", "1,5", "1.000", "30 kb/s", "30%", "30 40", "1e3", "30 ; music")
    names = ("a;b", '"a', "[a,b]", "a*", "a,,b", '""', "==a", "a|b")
    for line, fix in {
        "ignore alice": "ignore-user, ",
        "[settings]": "ignore-user, ",
        "ignore-user": "a name",
        "ignore-user the TV": "commas between names",
        "ignore-task a/b": "names from the timetable",
        "ignore-check zfs,samba": "a drop-in's name or one of: guests",
        "max-cpu 2 cores": "one number above 0, such as 50",
        **{f"max-sent {limit}".strip(): "one number above 0, such as 30" for limit in limits},
        **{f"ignore-user {name}": "exact names" for name in names},
    }.items():
        save(machine, f"# Settings\r\n\r\n{line}\r\nmax-cpu 60\r\n")
        assert machine.answer().startswith(f"unknown: {CONFIG}: cannot understand '{line}' in line 3. Use {fix}")
    save(machine, "\x1b[2J")
    assert "'?[2J' in line 1" in machine.answer()
    machine.run(f"rm {CONFIG}; mkdir {CONFIG}")
    assert machine.answer().startswith(f"unknown: cannot read {CONFIG}")


def test_drop_in_from_a_windows_editor_runs_or_is_named(machine):
    save(machine, "\ufeff#!/bin/bash\necho in use: ${BASH_VERSION:+a film}\n", path=DROP_IN)
    assert machine.answer() == "in use: a film"
    save(machine, "#!/bin/sh\r\necho idle\r\n", path=DROP_IN)
    assert machine.answer().startswith(f"unknown: {DROP_IN} has Windows line endings")
