"""An agent that cannot know which machine it runs on does not start."""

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


@pytest.mark.requirement("FIELD-180")
@pytest.mark.parametrize("text", ["", "\n"])
def test_a_machine_that_does_not_say_which_it_is_has_no_agent(tmp_path, kubeconfig, capsys, text):
    (tmp_path / "machine-id").write_text(text)
    arguments = ["--node-name=desk", f"--kubeconfig={kubeconfig}", f"--machine-id-path={tmp_path / 'machine-id'}"]
    assert main(arguments) == 2
    assert "cannot be told from others" in capsys.readouterr().err


def test_without_a_node_of_its_own_it_asks_for_none(monkeypatch, capsys):
    monkeypatch.delenv("NODE_NAME", raising=False)
    assert main([]) == 2
    assert "which node is this?" in capsys.readouterr().err
