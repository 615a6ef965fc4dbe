"""Which reports of a slot are held back, since the server would refuse them."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from homelab_api.v2alpha1 import Node
from homelab_autoscaler.lifecycle.slot_writes import SlotWrites
from homelab_autoscaler.runtime import ConflictError
from homelab_autoscaler.runtime.client.hooks import RequestInfo, Write
from homelab_autoscaler.runtime.testing import FakeClock


def sent(writes, slot):
    try:
        with writes.replacing(slot):
            return True
    except ConflictError:
        return False


@pytest.mark.requirement("FIELD-10")
def test_one_writer_at_a_time_replaces_a_version_and_one_that_fails_holds_nobody_up(make):
    writes, slot = SlotWrites(FakeClock()), make.slot(metadata={"resourceVersion": "7"})
    with writes.replacing(slot):
        assert not sent(writes, slot)
        assert sent(writes, make.slot(metadata={"resourceVersion": "8"}))
    with pytest.raises(TimeoutError), writes.replacing(slot):
        raise TimeoutError
    assert sent(writes, slot)


def test_a_server_whose_versions_went_back_is_soon_written_to_again(make):
    clock = FakeClock()
    writes, slot = SlotWrites(clock), make.slot(metadata={"resourceVersion": "7"})
    writes.heard(Write(Node, slot.namespace, slot.name, slot.uid, "900"))
    assert not sent(writes, slot)
    clock.step(5)
    assert sent(writes, slot)


def test_no_report_is_sent_while_another_thread_patches_the_slot(make):
    writes, slot = SlotWrites(FakeClock()), make.slot()
    asked = RequestInfo("patch", Node, slot.namespace, slot.name)
    with ThreadPoolExecutor(1) as other:
        other.submit(writes.asks, asked).result()
        assert not sent(writes, slot)
        other.submit(writes.answered, asked, None).result()
    assert sent(writes, slot)
