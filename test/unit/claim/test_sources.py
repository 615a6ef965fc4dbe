from homelab_api.v2alpha1 import Call
from homelab_autoscaler.claim.sources import SOURCES


def test_every_call_has_a_source():
    assert set(SOURCES) == set(Call)
