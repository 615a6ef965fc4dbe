"""Tests for the agent's configuration, which the manager writes to a ConfigMap."""

import pytest

from homelab_autoscaler.reclaim.agent.config import AgentConfigError, ConfigStore, parse_config
from homelab_autoscaler.reclaim.agent.procfs import Process
from homelab_autoscaler.reclaim.config_map import CONFIG_KEY, render_config


def config_map(text):
    return {"data": {CONFIG_KEY: text}}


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
def test_patterns_rendered_by_manager_match_expected_processes(patterns, comm, line, found):
    assert parse_config(render_config(patterns)).match(Process(7, comm, line)) == found


@pytest.mark.parametrize(
    ("text", "message"),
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
def test_malformed_config_error_names_the_problem(text, message):
    with pytest.raises(AgentConfigError, match=message):
        parse_config(text)


def test_poll_interval_defaults_to_250_ms():
    assert parse_config("").poll_interval == 0.25


def test_poll_interval_is_at_least_20_ms():
    assert parse_config("poll_interval_ms = 1").poll_interval == 0.02


def test_malformed_config_is_ignored_and_missing_config_disables_matching():
    updates = []
    wanted = ConfigStore("agents", "rack-1", updates.append)
    config = wanted.update(config_map("match_commands = ['java']"))
    assert config.commands == (b"java",)
    assert wanted.update(config_map("match_commands = [")) == config
    assert updates == [config, config]
    assert wanted.update({"data": {}}).is_empty
    wanted.update(config_map("match_commands = ['java']"))
    assert wanted.update(None).is_empty


@pytest.mark.parametrize(
    "text",
    [
        pytest.param(f"match_commands = {'[' * 5000}{']' * 5000}", id="nested arrays"),
        pytest.param(f"a = {'{a = ' * 5000}1{'}' * 5000}", id="nested tables"),
        pytest.param(f"poll_interval_ms{'.a' * 200_000} = 1", id="nested keys"),
        pytest.param(f"poll_interval_ms = {'9' * 5000}", id="too many digits"),
        pytest.param(f"poll_interval_ms = {'9' * 400}", id="too large for a float"),
        pytest.param(f"poll_interval_ms = 0x{'f' * 5000}", id="too large to print"),
        pytest.param(f"poll_interval_ms = {2**40}", id="too large for poll"),
    ],
)
def test_hostile_config_keeps_the_last_valid_one(text):
    store = ConfigStore("agents", "rack-1", lambda _: None)
    valid = store.update(config_map(render_config(["java", "a." * 120])))
    assert valid.commands == (b"java",)
    assert store.update(config_map(text)) == valid
