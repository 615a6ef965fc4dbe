"""What the manager writes, a person may misspell, and the agent reads."""

import pytest

from homelab_autoscaler.reclaim.agent.config import AgentConfigError, ConfigStore, parse_config
from homelab_autoscaler.reclaim.agent.procfs import Process
from homelab_autoscaler.reclaim.config_map import CONFIG_KEY, render_config


def config_map(text):
    return {"data": {CONFIG_KEY: text}}


@pytest.mark.requirement("RECLAIM-2")
@pytest.mark.parametrize(
    ("patterns", "comm", "line", "found"),
    [
        (["java"], b"java", b"java -jar x", "java"),
        (["java"], b"Java", b"Java", None),
        (["idea"], b"sh", b"/opt/idea/bin/idea.sh -Xmx2g", "idea"),
        (["comm:idea"], b"sh", b"/opt/idea/bin/idea.sh", None),
        (["argv:java"], b"java", b"", None),
        (["gnome-text-editor"], b"gnome-text-edit", b"/usr/bin/gnome-text-editor", "gnome-text-editor"),
        (['a"b\\c'], b'a"b\\c', b"", 'a"b\\c'),
        (["über"], "über".encode(), b"", "über"),
        ([], b"java", b"java", None),
    ],
)
def test_it_finds_what_the_manager_was_told(patterns, comm, line, found):
    assert parse_config(render_config(patterns)).match(Process(7, comm, line)) == found


@pytest.mark.parametrize(
    ("text", "named"),
    [
        ("match_commands = [", "Invalid|Unclosed"),
        ("match_command = ['java']", "unknown key match_command"),
        ("match_commands = 'java'", "match_commands"),
        ("match_commands = ['java', 3]", "match_commands"),
        ("match_argv_substrings = ['']", "match_argv_substrings"),
        ("poll_interval_ms = 0", "poll_interval_ms"),
        ("poll_interval_ms = true", "poll_interval_ms"),
    ],
)
def test_a_malformed_text_says_where_it_is(text, named):
    with pytest.raises(AgentConfigError, match=named):
        parse_config(text)


@pytest.mark.requirement("RECLAIM-4")
def test_it_looks_four_times_a_second_unless_it_is_told_otherwise():
    assert parse_config("").poll_interval == 0.25


def test_no_interval_makes_it_look_without_end():
    assert parse_config("poll_interval_ms = 1").poll_interval == 0.02


def test_a_malformed_config_changes_nothing_and_an_absent_one_disarms():
    heard = []
    wanted = ConfigStore("agents", "rack-1", heard.append)
    armed = wanted.update(config_map("match_commands = ['java']"))
    assert armed.commands == (b"java",)
    assert wanted.update(config_map("match_commands = [")) == armed
    assert heard == [armed, armed]
    assert wanted.update({"data": {}}).is_empty
    wanted.update(config_map("match_commands = ['java']"))
    assert wanted.update(None).is_empty
