"""The MQTT driver against a real mosquitto broker."""

import gc

import pytest
from devices.mqtt import MqttPlug

from homelab_autoscaler.power.driver import ExitCode
from homelab_autoscaler.power.request import Action

pytestmark = pytest.mark.partners


@pytest.fixture
def plug(tmp_path):
    with MqttPlug(tmp_path) as plug:
        yield plug


# paho does not close the socket of a failed TLS handshake.
@pytest.mark.filterwarnings("ignore::pytest.PytestUnraisableExceptionWarning")
@pytest.mark.requirement("SEC-707")
def test_broker_certificate_is_verified_against_the_ca(runner, plug):
    secure = {"broker": f"mqtts://127.0.0.1:{plug.secure_port}", "caSecretName": "device"}
    assert runner.switch(plug, Action.ON, {**plug.secrets, "ca.crt": plug.stranger}, **secure) is ExitCode.CREDENTIALS
    gc.collect()  # Collect the leaked socket now, so that its warning does not fail a later test.
    assert runner.switch(plug, Action.ON, {**plug.secrets, "ca.crt": plug.authority}, **secure) is ExitCode.DONE, (
        runner.messages
    )


def test_retained_state_of_a_disconnected_plug_is_ignored(runner, plug):
    assert runner.switch(plug, Action.ON) is ExitCode.DONE, runner.messages
    plug.unplug()
    assert runner.switch(plug, Action.ON) is ExitCode.CONNECTION, runner.messages
    assert "the plug published nothing on" in runner.messages[-1]


def test_plug_without_a_query_topic_is_confirmed_by_its_state_message(runner, plug):
    assert runner.switch(plug, Action.ON, queryTopic=None) is ExitCode.DONE, runner.messages
    assert "powered on" in runner.messages[-1]
