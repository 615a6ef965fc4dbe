"""Tests for how the agent and the watcher find their API server and credentials."""

import json

import pytest

from homelab_autoscaler.minimal_client import ServerConfigError, load_server_config


@pytest.fixture
def kubeconfig(tmp_path):
    def write(user=None, **cluster):
        content = {
            "current-context": "here",
            "contexts": [{"name": "here", "context": {"cluster": "c", "user": "u", "namespace": "pool"}}],
            "clusters": [{"name": "c", "cluster": {"server": "http://[::1]:8080/k8s/", **cluster}}],
            "users": [{"name": "u", "user": user or {}}],
        }
        path = tmp_path / "config"
        path.write_text(json.dumps(content))
        return str(path)

    return write


def test_kubeconfig_provides_host_path_prefix_namespace_and_token(kubeconfig):
    server = load_server_config(kubeconfig({"token": "t"}), environ={"KUBERNETES_SERVICE_HOST": "10.0.0.1"})
    assert (server.host, server.port, server.prefix, server.namespace) == ("::1", 8080, "/k8s", "pool")
    assert server.token() == "t"


def test_token_file_is_reread_on_every_use(kubeconfig, tmp_path):
    server = load_server_config(None, environ={"KUBECONFIG": kubeconfig({"tokenFile": "token"})})
    for token in ("first", "renewed"):
        (tmp_path / "token").write_text(f"{token}\n")
        assert server.token() == token


@pytest.mark.parametrize(
    ("user", "cluster", "message"),
    [
        ({"exec": {"command": "aws"}}, {}, "uses exec"),
        ({}, {"proxy-url": "http://p"}, "uses proxy-url"),
        ({}, {"server": "rack-1"}, "has no valid server URL"),
    ],
)
def test_unsupported_kubeconfig_setting_is_named_in_error(kubeconfig, user, cluster, message):
    with pytest.raises(ServerConfigError, match=message):
        load_server_config(kubeconfig(user, **cluster))


def test_missing_context_is_named_in_error(kubeconfig):
    with pytest.raises(ServerConfigError, match='has no context named "there"'):
        load_server_config(kubeconfig(), "there")


def test_kubeconfig_is_required_outside_a_pod():
    with pytest.raises(ServerConfigError, match="--kubeconfig"):
        load_server_config(environ={})


def test_missing_service_account_files_are_reported(tmp_path):
    with pytest.raises(ServerConfigError, match="No such file"):
        load_server_config(environ={"KUBERNETES_SERVICE_HOST": "10.0.0.1"}, service_account_dir=tmp_path)
