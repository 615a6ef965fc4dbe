"""The end-to-end scenario for the Home Assistant bridge. An MQTT client takes the place of Home Assistant."""

from urllib.parse import urlsplit

import pytest
from home_assistant_bridge import PASSWORDS, DocumentedBroker, Observer
from installed.cluster import OPERATOR_NAMESPACE

from homelab_autoscaler.install.permissions import HOME_ASSISTANT_ACCOUNT

# Each wait has its own timeout and error message, so the pytest timeout is disabled.
pytestmark = [pytest.mark.cluster, pytest.mark.exhaustive, pytest.mark.timeout(0)]


@pytest.fixture
def broker(e2e_environment, tmp_path):
    """A broker on this computer, at the address at which the cluster reaches the power endpoint."""
    host = urlsplit(e2e_environment.power_url_in_cluster or e2e_environment.power_url).hostname
    with DocumentedBroker(tmp_path, host) as running:
        yield running


def test_installed_bridge_powers_a_machine_on_and_off(broker, pool, installation, cluster, machines):
    machine, _ = machines
    secrets = f"/api/v1/namespaces/{OPERATOR_NAMESPACE}/secrets"
    login = {"username": "homelab-autoscaler", "password": PASSWORDS["homelab-autoscaler"]}
    cluster.create(secrets, {"metadata": {"name": "homelab-autoscaler-mqtt"}, "stringData": login})
    installation.install(mqtt_broker=f"mqtt://{broker.host}:{broker.port}")
    pool.define(machine)
    deployment = f"/apis/apps/v1/namespaces/{OPERATOR_NAMESPACE}/deployments/{HOME_ASSISTANT_ACCOUNT}"
    cluster.until("the bridge is ready", lambda: cluster.get(deployment).get("status", {}).get("readyReplicas"))
    with Observer(broker) as home:
        home.send(machine.name, "mode", "on", "is set to on")
        assert pool.until_ready(machine)["spec"]["requestedBy"] == "Home Assistant"
        home.until_state(machine.name, status="On", mode="on", operator=True)
        installation.doctor()
        home.send(machine.name, "mode", "auto", "is set to auto")
        pool.until_off(machine)
        assert pool.commands(machine) == ["on", "off"]
        installation.scale(HOME_ASSISTANT_ACCOUNT, 0)
        home.until(lambda: not home.state(machine.name))
