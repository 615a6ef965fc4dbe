"""A stored slot with a probe must be parsed even if a newer version wrote one of its values."""

import pytest

from homelab_api.v2alpha1 import Node

TARGET = {"host": "nas.lan", "port": 22}


@pytest.mark.parametrize(
    ("change", "field"),
    [
        ({"allowControlPlane": "later"}, "spec.allowControlPlane"),
        ({"probe": {"tcpSocket": TARGET | {"port": "ssh"}}}, "spec.probe"),
    ],
)
def test_slot_names_its_unreadable_field(change, field):
    spec = {"probe": {"tcpSocket": TARGET}, "startupPodSpec": {"image": "wake"}, **change}
    slot = Node.from_json({"metadata": {"name": "nas", "resourceVersion": "1"}, "spec": spec})
    assert field in slot.spec.unsupported_reason
