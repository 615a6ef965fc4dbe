"""The permissions that a forward-auth user needs for a change of a slot's stored requests."""

from types import SimpleNamespace

import pytest
from harness.builders import Builders

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.slot.requests import StoredRequests
from homelab_autoscaler.web.auth.delegation import _needed_access

ON, OFF = '{"on":{}}', '{"off":{}}'


@pytest.mark.parametrize(
    ("old", "new", "needs_keep_off"),
    [
        (None, ON, False),
        (ON, None, False),
        ('{"adopted":true,"off":{}}', OFF, False),
        (None, OFF, True),
        (OFF, None, True),
        (OFF, ON, True),
        (OFF, '{"off":{"until":"2026-03-04T10:00:00Z"}}', True),
        ("unreadable", ON, True),
        (None, "unreadable", True),
    ],
)
def test_change_of_off_needs_the_verb_keep_off_or_update(old, new, needs_keep_off):
    slot = Builders.slot(metadata={"annotations": {StoredRequests.annotation: old} if old else {}})
    request = SimpleNamespace(kind=Node, verb="patch", subresource="", namespace="lab", name=slot.name, is_read=False)
    patch = {"metadata": {"resourceVersion": "1", "annotations": {StoredRequests.annotation: new}}}
    needed = _needed_access(SimpleNamespace(get=lambda *_: slot), request, patch)
    verbs = [[access.verb for access in alternatives] for alternatives in needed]
    assert verbs == ([["patch"], ["keep-off", "update"]] if needs_keep_off else [["patch"]])
