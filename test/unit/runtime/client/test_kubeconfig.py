"""Tests that kubeconfig files are loaded and merged as kubectl does."""

import base64
import os
import socket
from contextlib import closing

import pytest
import yaml

from homelab_autoscaler.runtime import ConfigError, load_config


def kubeconfig(folder, name, *, current="", clusters=(), users=(), contexts=()):
    folder.mkdir(parents=True, exist_ok=True)
    path = folder / name
    content = {
        "current-context": current,
        "clusters": [{"name": key, "cluster": value} for key, value in clusters],
        "users": [{"name": key, "user": value} for key, value in users],
        "contexts": [{"name": key, "context": value} for key, value in contexts],
    }
    path.write_text(yaml.safe_dump(content))
    return str(path)


def load_files(*paths, context=None):
    return load_config(None, context, {"KUBECONFIG": os.pathsep.join(paths)})


def test_context_cluster_and_user_can_come_from_different_files(tmp_path):
    first = kubeconfig(tmp_path, "a", current="lab")
    second = kubeconfig(tmp_path, "b", contexts=[("lab", {"cluster": "c", "user": "u", "namespace": "pools"})])
    third = kubeconfig(tmp_path, "c", clusters=[("c", {"server": "http://c:1"})], users=[("u", {"token": "t"})])
    config = load_files(first, str(tmp_path / "missing"), second, third)
    assert (config.host, config.namespace, config.authorization()) == ("http://c:1", "pools", "Bearer t")


def test_first_file_wins_for_duplicate_names_and_current_context(tmp_path):
    def file(name, current, port, token, namespace):
        return kubeconfig(
            tmp_path,
            name,
            current=current,
            clusters=[("c", {"server": f"http://{name}:{port}"})],
            users=[("u", {"token": token})],
            contexts=[
                ("x", {"cluster": "c", "user": "u", "namespace": namespace}),
                (name, {"cluster": "c", "user": "u"}),
            ],
        )

    one, two = file("one", "", 1, "t1", "n1"), file("two", "x", 2, "t2", "n2")
    config = load_files(one, two)
    assert (config.host, config.namespace, config.authorization()) == ("http://one:1", "n1", "Bearer t1")
    config = load_files(two, one)
    assert (config.host, config.namespace, config.authorization()) == ("http://two:2", "n2", "Bearer t2")
    assert load_files(one, two, context="two").namespace is None


def test_relative_token_file_is_resolved_against_its_own_kubeconfig(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    left, right = tmp_path / "left", tmp_path / "right"
    kubeconfig(left, "config", current="x", contexts=[("x", {"cluster": "c", "user": "u"})])
    kubeconfig(right, "config", clusters=[("c", {"server": "http://c:1"})], users=[("u", {"tokenFile": "token"})])
    (right / "token").write_text("beside")
    (left / "token").write_text("elsewhere")
    assert load_files("left/config", "right/config").authorization() == "Bearer beside"


def test_relative_ca_file_is_resolved_against_its_own_kubeconfig(tmp_path):
    ca = base64.b64encode(b"nothing").decode()
    first = kubeconfig(tmp_path / "left", "config", current="x", contexts=[("x", {"cluster": "c", "user": "u"})])
    second = kubeconfig(
        tmp_path / "right",
        "config",
        clusters=[("c", {"server": "https://c:1", "certificate-authority": "ca.crt"})],
        users=[("u", {"token": ca})],
    )
    with pytest.raises(ConfigError, match=r"ca\.crt"):
        load_files(first, second)
    (tmp_path / "right" / "ca.crt").write_text("nothing")
    assert load_files(first, second).host == "https://c:1"


def test_error_names_the_file_that_is_not_a_kubeconfig(tmp_path):
    broken = tmp_path / "broken"
    broken.write_text("- a list")
    with pytest.raises(ConfigError, match="broken"):
        load_files(str(broken))


def test_connections_use_tcp_keepalive_and_no_delay(script, tmp_path):
    clusters, contexts = [("c", {"server": script.url})], [("x", {"cluster": "c", "user": "u"})]
    path = kubeconfig(tmp_path, "a", current="x", clusters=clusters, users=[("u", {"token": "t"})], contexts=contexts)
    script.reply(200, {})
    with load_files(path).make_pool(1) as pool, closing(pool.urlopen("GET", "/", preload_content=False)) as response:
        sock = response.connection.sock
        assert sock.getsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE)
        assert sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE) <= 60
        # Headers and body are sent separately. Nagle's algorithm would delay each write by up to 40 ms.
        assert sock.getsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY)
