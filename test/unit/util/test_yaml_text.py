"""The YAML loader keeps text as typed, reads UTF-8 and UTF-16, and rejects input past its limits in one line."""

import pytest

from homelab_autoscaler.minimal_client import ServerConfigError, load_server_config
from homelab_autoscaler.runtime.client.config import ConfigError, load_config
from homelab_autoscaler.util import yaml_text
from homelab_autoscaler.util.yaml_text import Limits, YamlError

KUBECONFIG = """\
current-context: on
contexts: [{name: on, context: {cluster: 1e3, user: 2026-01-22, namespace: 010}}]
clusters: [{name: 1e3, cluster: {server: "https://127.0.0.1:1", insecure-skip-tls-verify: no}}]
users: [{name: 2026-01-22, user: {token: 0123}}]
"""


def aliases(levels, template):
    return "a0: &a0 {k: v}\n" + "".join(
        f"a{level}: &a{level} {template.replace('*', f'*a{level - 1}')}\n" for level in range(1, levels)
    )


REJECTED = {
    "aliases": (aliases(12, "[*, *, *, *, *, *, *, *, *]"), "limit of 250,000 values"),
    "merges": (aliases(30, "{<<: [*, *]}"), "limit of 250,000 values"),
    "long aliases": (f"a: &a {'x' * 100_000}\nb: [{'*a,' * 200}]", "limit of 16 MiB"),
    "deep aliases": (aliases(70, "[*]"), "line 64 is nested more than 64 levels"),
    "endless alias": ("&a [*a]", "more than 64 levels"),
    "brackets": ("[" * 3000 + "]" * 3000, "more than 64 levels"),
    "dashes": ("- " * 3000, "more than 64 levels"),
    "tab": ("a:\n\tb: c", "line 2, column 1: .* Indent with spaces"),
    "tag": ("a: !!python/name:os.getcwd", "line 1, column 4: .* quote a value"),
    "escape in a tag": ("a: !%C0%80 b", "not a valid tag"),
    "list as key": ("[a]: b", "line 1, column 1"),
    "control character": ("a: \x1b", "byte 4 is not text"),
    "two documents": ("a: b\n---\nc: d", "2 YAML documents"),
}


@pytest.mark.parametrize("text", ["on", "No", "0123", "1:30", "1e3", "1.10", "10:20:30:40:50:59", "2026-13-01", "="])
def test_unquoted_value_keeps_its_text(text):
    assert yaml_text.load(f"{text}: {text}".encode()) == {text: text}


@pytest.mark.parametrize(
    ("text", "value"),
    [("y", True), ("OFF", False), ("010", 8), ("09", 9), ("0x1f", 31), ("1_000", 1000), ("1e3", 1e3), ("1:30", "1:30")],
)
def test_only_an_unquoted_value_gets_the_type_that_kubectl_sends(text, value):
    plain, quoted = yaml_text.as_kubectl_reads(yaml_text.load(f"- {text}\n- '{text}'".encode()))
    assert (plain, type(plain), quoted) == (value, type(value), text)


def test_aliases_and_merge_keys_are_expanded():
    assert yaml_text.load(b"a: &a {b: c, d: }\ne: {<<: *a, b: f}")["e"] == {"b": "f", "d": None}


@pytest.mark.parametrize("limits", [Limits(size=10), Limits(depth=2), Limits(values=5)])
def test_input_at_a_limit_is_loaded_and_one_more_level_is_not(limits):
    assert yaml_text.load(b"[[a,b],cd]", limits) == [["a", "b"], "cd"]
    with pytest.raises(YamlError):
        yaml_text.load(b"[[[a,b]],cd]", limits)


@pytest.mark.parametrize("case", REJECTED)
def test_kubeconfig_past_a_limit_or_with_bad_syntax_is_rejected_in_one_line(tmp_path, case):
    text, message = REJECTED[case]
    (path := tmp_path / "config").write_text(text)
    for load, error in ((load_config, ConfigError), (load_server_config, ServerConfigError)):
        with pytest.raises(error, match=rf"\Akubeconfig {path} cannot be used: .*{message}.*\Z"):
            load(str(path), environ={})


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16-le", "utf-16-be"])
def test_kubeconfig_from_windows_keeps_names_and_token_as_typed(tmp_path, encoding):
    (path := tmp_path / "config").write_text(f"\ufeff{KUBECONFIG}", encoding=encoding, newline="\r\n")

    config, minimal = load_config(str(path), environ={}), load_server_config(str(path), environ={})

    assert (config.namespace, config.authorization()) == ("010", "Bearer 0123")
    assert (minimal.namespace, minimal.token()) == ("010", "0123")
    assert config.make_pool(1).cert_reqs.name == minimal.tls.verify_mode.name == "CERT_REQUIRED"


def test_empty_kubeconfig_is_rejected_for_its_missing_context(tmp_path):
    (path := tmp_path / "config").touch()
    with pytest.raises(ConfigError, match="it has no current-context"):
        load_config(str(path), environ={})
