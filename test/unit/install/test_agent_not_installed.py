"""Without the agent's install the manager has no role in a namespace that is not there: it is refused, not told."""

import pytest

from homelab_api import names
from homelab_api.core import CoreNode
from homelab_autoscaler.reclaim.agent_config import AgentConfigWriter
from homelab_autoscaler.runtime import DeniedError, ForbiddenError


class Refusing:
    """A client whose every call about ConfigMaps is refused; nodes are labelled."""

    def __init__(self, error):
        self.error = error
        self.labelled = []

    def get(self, *_):
        raise self.error

    delete = get

    def patch(self, _kind, _name, _namespace, patch):
        self.labelled.append(patch)


def node(**labels):
    return CoreNode.from_json({"metadata": {"name": "desk", "uid": "u", "labels": labels}})


def test_a_refusal_means_that_no_agent_is_there_and_no_node_is_labelled():
    client = Refusing(ForbiddenError("no role", status=403))
    assert AgentConfigWriter(client, names.AGENT_NAMESPACE).sync(node(), ["game"]) is False
    assert client.labelled == []


def test_a_label_that_was_left_behind_goes_all_the_same():
    client = Refusing(ForbiddenError("no role", status=403))
    labelled = node(**{names.LABEL_RECLAIM_AGENT: names.RECLAIM_AGENT_ENABLED})
    assert AgentConfigWriter(client, names.AGENT_NAMESPACE).sync(labelled, []) is True
    assert len(client.labelled) == 1


def test_what_a_policy_denies_is_something_else():
    client = Refusing(DeniedError("a policy says no", status=403))
    with pytest.raises(DeniedError):
        AgentConfigWriter(client, names.AGENT_NAMESPACE).sync(node(), ["game"])
