"""Tests that the agent exits if it cannot identify its machine or node."""

import json

import pytest

from homelab_autoscaler.cli.commands.agent import main


@pytest.fixture
def kubeconfig(tmp_path):
    content = {
        "current-context": "here",
        "contexts": [{"name": "here", "context": {"cluster": "c", "user": "u"}}],
        "clusters": [{"name": "c", "cluster": {"server": "http://127.0.0.1:1"}}],
        "users": [{"name": "u", "user": {"token": "t"}}],
    }
    path = tmp_path / "config"
    path.write_text(json.dumps(content))
    return path


@pytest.mark.parametrize("text", ["", "\n"])
def test_agent_exits_when_machine_id_is_empty(tmp_path, kubeconfig, capsys, text):
    (tmp_path / "machine-id").write_text(text)
    arguments = ["--node-name=desk", f"--kubeconfig={kubeconfig}", f"--machine-id-path={tmp_path / 'machine-id'}"]
    assert main(arguments) == 2
    assert "is empty. Run systemd-machine-id-setup" in capsys.readouterr().err


def test_agent_exits_without_node_name(monkeypatch, capsys):
    monkeypatch.delenv("NODE_NAME", raising=False)
    assert main([]) == 2
    assert "Set --node-name or NODE_NAME" in capsys.readouterr().err
