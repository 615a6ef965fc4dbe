"""Tests for the manager's behaviour when the reclaim agent is not installed.

The agent's namespace and the manager's Role in it are then missing, so requests return 403 instead of 404.
"""

import pytest

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_autoscaler.lifecycle.node.writer import NodeWriter
from homelab_autoscaler.reclaim.agent_config import AgentConfigWriter
from homelab_autoscaler.runtime import DeniedError, ForbiddenError
from homelab_autoscaler.slot.node_protection import NodeProtection


class DenyingClient:
    """A fake client that fails every ConfigMap request and records Node patches."""

    def __init__(self, error):
        self.error = error
        self.node_patches = []

    def get(self, *_):
        raise self.error

    delete = get

    def patch(self, _kind, _name, _namespace, patch):
        self.node_patches.append(patch)


def writer(client):
    return AgentConfigWriter(client, NodeWriter(client, NodeProtection().reason), names.AGENT_NAMESPACE)


def node(**labels):
    return CoreNode.from_json({"metadata": {"name": "desk", "uid": "u", "labels": labels}})


def test_forbidden_means_agent_is_missing_and_node_is_not_labelled():
    client = DenyingClient(ForbiddenError("no role", status=403))
    assert writer(client).sync(node(), ["game"]) is False
    assert client.node_patches == []


def test_leftover_agent_label_is_removed_when_agent_is_missing():
    client = DenyingClient(ForbiddenError("no role", status=403))
    labelled = node(**{names.LABEL_RECLAIM_AGENT: names.RECLAIM_AGENT_ENABLED})
    assert writer(client).sync(labelled, []) is True
    assert len(client.node_patches) == 1


def test_policy_denial_is_not_treated_as_missing_agent():
    client = DenyingClient(DeniedError("a policy says no", status=403))
    with pytest.raises(DeniedError):
        writer(client).sync(node(), ["game"])
