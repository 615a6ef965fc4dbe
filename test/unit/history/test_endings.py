from homelab_api.v2alpha1.history import Ending
from homelab_autoscaler.slot.boot.record import ShutdownCause


def test_history_can_store_each_cause_of_a_shutdown():
    assert set(ShutdownCause) <= set(Ending)
