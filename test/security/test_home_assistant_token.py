"""The Home Assistant bridge with exactly its roles and its admission policy, and an attacker who has its token."""

import pytest
from home_assistant_bridge import ALL_CONTROLS, BridgeProcess, DocumentedBroker, Observer
from installed.cluster import OPERATOR_NAMESPACE, ROOT
from yaml import CSafeLoader, load_all

from homelab_api import names
from homelab_api.core import Job, Lease, Pod, Secret
from homelab_api.fivespot.v1beta1 import ANNOTATION_OVERRIDE, ScheduledMachine
from homelab_api.v2alpha1 import Call, Group, Node, NodeClaim, NodeReclaim
from homelab_autoscaler.install.permissions import HOME_ASSISTANT_ACCOUNT, LEADER_LEASE
from homelab_autoscaler.runtime import ForbiddenError, MergePatch
from homelab_autoscaler.slot.requests import StoredRequests

pytestmark = [pytest.mark.security, pytest.mark.timeout(600)]

USER = f"system:serviceaccount:{OPERATOR_NAMESPACE}:{HOME_ASSISTANT_ACCOUNT}"
POLICY_DENIAL = "ValidatingAdmissionPolicy"
ALWAYS = {"daysOfWeek": ["mon-sun"], "hoursOfDay": ["0-23"], "timezone": "UTC"}


@pytest.fixture(scope="module")
def token(cluster):
    """Install the components without the Deployment, and return a client with the bridge's token."""
    files = [ROOT / "config/components/home-assistant" / f"{name}.yaml" for name in ("role", "policy", "deployment")]
    files += ROOT.glob("config/components/home-assistant-*/role.yaml")
    objects = [body for path in files for body in load_all(path.read_text(), CSafeLoader)]
    cluster.apply_objects([body for body in objects if body["kind"] != "Deployment"])
    return cluster.client_for(USER)


def create_schedule(pool, slot):
    spec = {"slotRef": {"name": slot}, "schedule": ALWAYS, "killIfCommands": ["steam"]}
    pool.client.create_json(ScheduledMachine, {"metadata": {"name": slot}, "spec": spec}, pool.namespace)


@pytest.mark.usefixtures("token", "operator")
def test_every_control_works_with_the_roles_and_the_policy(cluster, pool, tmp_path):
    pool.client.create_json(Group, {"metadata": {"name": "bridged"}, "spec": {}}, pool.namespace)
    server, desk = (cluster.add_machine(pool, f"bridged-{name}") for name in ("server", "desk"))
    create_schedule(pool, desk)
    flags = (f"--namespace={pool.namespace}", *ALL_CONTROLS)

    def is_enabled():
        return pool.client.get(ScheduledMachine, desk, pool.namespace).spec.is_enabled

    with (
        DocumentedBroker(tmp_path) as broker,
        Observer(broker) as home,
        BridgeProcess(tmp_path, broker, cluster.kubeconfig_of(USER), *flags) as bridge,
    ):
        home.send(server, "wake-for", "30m", "is set to on")
        home.until_state(server, status="On", mode="on")
        home.send(server, "wake", "PRESS", "Done (Wake)")
        home.send(server, "mode", "off", "is set to off")
        home.until_state(server, status="Off", mode="off")
        home.send(server, "mode", "auto", "is set to auto")
        assert cluster.commands(server) == ["on", "off"]

        home.until_state(desk, status="On", mode="auto")
        home.send(desk, "reclaim", "ON", "reclaimed")
        pool.until("the schedule is disabled", lambda: not is_enabled())
        home.send(desk, "reclaim", "OFF", "returned")
        assert (is_enabled(), cluster.commands(desk)) == (True, ["on"])

        home.send("Pool bridged", "freeze", "ON", "frozen until")
        home.send("Pool bridged", "freeze", "OFF", "unfrozen")
        assert "list or watch failed" not in bridge.log()
    pool.client.delete(ScheduledMachine, desk, pool.namespace)


def test_token_reads_the_leader_lease_but_no_other(token):
    token.list(Lease, field_selector=f"metadata.name={LEADER_LEASE}")
    with pytest.raises(ForbiddenError):
        token.list(Lease)


@pytest.mark.usefixtures("webhook_down")
def test_token_can_do_only_what_the_controls_do(cluster, pool, token):
    namespace, slot = pool.namespace, "bridge-target"
    pool.create_slot(slot, slot)
    foreign = pool.create_claim(slot, Call.INCREASE_SIZE)
    create_schedule(pool, "bridge-schedule")

    def claim():
        spec = {"slotRef": {"name": "bridge-other"}, "request": {"call": "Manual", "group": "pool"}}
        token.create_json(NodeClaim, {"metadata": {"name": "bridge"}, "spec": spec}, namespace)

    def store(requests):
        patch(Node, slot, metadata={"annotations": {StoredRequests.annotation: requests}})

    def patch(kind, name, **body):
        token.patch(kind, name, namespace, MergePatch(body))

    denied_by_policy = [
        lambda: store('{"adopted":true}'),
        lambda: store('{"off":{"forcedAt":"2099-01-01T00:00:00Z"}}'),
        lambda: patch(Node, slot, spec={"nodeLabels": {"a": "b"}}),
        lambda: patch(Node, slot, metadata={"annotations": {names.ANNOTATION_ABANDON: "uid"}}),
        lambda: patch(Node, slot, metadata={"labels": {"a": "b"}}),
        lambda: patch(Group, "pool", spec={"maxSize": 1}),
        lambda: patch(Group, "pool", metadata={"labels": {"a": "b"}}),
        lambda: patch(ScheduledMachine, "bridge-schedule", spec={"schedule": {"enabled": False}}),
        lambda: patch(ScheduledMachine, "bridge-schedule", metadata={"annotations": {ANNOTATION_OVERRIDE: "{}"}}),
    ]
    for attack in denied_by_policy:
        with pytest.raises(ForbiddenError, match=POLICY_DENIAL):
            attack()
    denied_by_rbac = [
        claim,
        lambda: token.delete(NodeClaim, foreign.name, namespace),
        lambda: patch(NodeClaim, foreign.name, spec={"expiresAt": "2099-01-01T00:00:00Z"}),
        lambda: token.list(NodeReclaim, "default"),
        lambda: token.get(Secret, "bmc", namespace),
        lambda: token.list(Secret, OPERATOR_NAMESPACE),
        lambda: token.list(Pod),
        lambda: token.list(Job, namespace),
        lambda: token.delete(Group, "pool", namespace),
    ]
    for attack in denied_by_rbac:
        with pytest.raises(ForbiddenError, match=f'User "{USER}" cannot'):
            attack()
    pool.delete_claim(foreign)
    pool.delete_slot(slot)
    pool.client.delete(ScheduledMachine, "bridge-schedule", namespace)
