"""A plug behind mosquitto: what the broker adds to it."""

import gc

import pytest
from partners.mqtt import MqttPlug

from homelab_autoscaler.power.driver import Exit
from homelab_autoscaler.power.order import Way

pytestmark = pytest.mark.partners


@pytest.fixture
def plug(tmp_path):
    with MqttPlug(tmp_path) as plug:
        yield plug


# The library leaves the socket of a handshake that failed to the collector.
@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
def test_a_broker_behind_tls_is_judged_by_its_authority(desk, plug):
    secure = {"broker": f"mqtts://127.0.0.1:{plug.secure_port}", "caSecretName": "device"}
    assert desk.switch(plug, Way.ON, {**plug.secrets, "ca.crt": plug.stranger}, **secure) is Exit.CREDENTIALS
    gc.collect()  # Here, and not in a later test.
    assert desk.switch(plug, Way.ON, {**plug.secrets, "ca.crt": plug.authority}, **secure) is Exit.DONE, desk.said


def test_what_the_broker_remembers_of_a_plug_that_is_gone_is_no_proof(desk, plug):
    assert desk.switch(plug, Way.ON) is Exit.DONE, desk.said
    plug.unplug()
    assert desk.switch(plug, Way.ON) is Exit.CONNECTION, desk.said
    assert "the plug says nothing on" in desk.said[-1]


def test_a_plug_that_nobody_can_ask_is_heard_when_it_is_switched(desk, plug):
    assert desk.switch(plug, Way.ON, queryTopic=None) is Exit.DONE, desk.said
    assert "went on, as its device says" in desk.said[-1]
