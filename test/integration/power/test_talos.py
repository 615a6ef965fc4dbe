"""The talos driver and the examples on its page."""

import base64
import json
import shlex
from datetime import timedelta

import grpc
import pytest
import yaml
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric import ec, rsa
from cryptography.hazmat.primitives.serialization import load_pem_private_key
from devices.talos import TalosMachine, issue
from driver_pages import PageCommand, PageSlot, run_shell
from installed.cluster import kubectl

from homelab_autoscaler.power import switching
from homelab_autoscaler.power.drivers import talos
from homelab_autoscaler.power.request import PowerAction
from homelab_autoscaler.power.result import ExitCode

PROXIED = {"node": "10.0.0.37", "endpoints": ["127.0.0.1"]}
KEYS = {"ECDSA": lambda: ec.generate_private_key(ec.SECP256R1()), "RSA": lambda: rsa.generate_private_key(65537, 2048)}


@pytest.fixture
def machine(request, tmp_path, monkeypatch):
    with getattr(request, "param", TalosMachine)(tmp_path) as started:
        monkeypatch.setattr(talos, "_PORT", started.port)
        yield started


def encoded(secret):
    return {key: base64.b64encode(value.encode()).decode() for key, value in secret.items()}


def test_secret_may_be_a_talosconfig_with_several_contexts(runner, machine):
    config = json.loads(machine.talosconfig())
    config["contexts"]["another"] = {"endpoints": []}
    assert runner.switch(machine, PowerAction.OFF, {"talosconfig": yaml.safe_dump(config)}) is ExitCode.DONE, (
        runner.messages
    )


def test_secret_values_may_still_be_in_base64(runner, machine):
    assert runner.switch(machine, PowerAction.QUERY, encoded(machine.secrets)) is ExitCode.DONE, runner.messages


@pytest.mark.exhaustive
@pytest.mark.parametrize("algorithm", KEYS)
def test_older_key_types_work(runner, tmp_path, monkeypatch, algorithm):
    key = KEYS[algorithm]()
    with TalosMachine(tmp_path, issue("talos", key=key)) as machine:
        monkeypatch.setattr(talos, "_PORT", machine.port)
        secret = machine.login(issue("os:admin", machine.authority, key))
        assert runner.switch(machine, PowerAction.QUERY, secret) is ExitCode.DONE, runner.messages


def test_expired_client_certificate_is_named(runner, tmp_path):
    machine = TalosMachine(tmp_path)
    secret = machine.login(issue("os:operator", machine.authority, age=timedelta(days=2)))
    assert runner.switch(machine, PowerAction.OFF, secret) is ExitCode.CREDENTIALS
    assert 'the client certificate in Secret "device" expired on 2' in runner.messages[-1]


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("talosconfig", "context: omni\ncontexts: {omni: {auth: {siderov1: {identity: someone}}}}"),
        ("talosconfig", "- [unbalanced"),
        ("ca.crt", "????"),
        ("tls.crt", "Q1JU"),
        ("tls.key", "S0VZ"),
    ],
)
def test_malformed_secret_value_is_named(runner, tmp_path, key, value):
    machine = TalosMachine(tmp_path)
    assert runner.switch(machine, PowerAction.OFF, machine.secrets | {key: value}) is ExitCode.SETTING
    assert f'{key} of Secret "device" is not ' in runner.messages[-1]


@pytest.mark.slow
@pytest.mark.matrix
@pytest.mark.parametrize(
    ("error", "code"),
    [
        ("dial tcp 10.0.0.37:50000: i/o timeout", ExitCode.DONE),
        # The machine keeps running without its API, as in https://github.com/siderolabs/talos/issues/8954.
        ("dial tcp 10.0.0.37:50000: connect: connection refused", ExitCode.UNCONFIRMED),
        ("dial tcp: lookup rack-7 on 10.0.0.1:53: read udp 10.0.0.1:53: i/o timeout", ExitCode.UNCONFIRMED),
        # The same status as in https://github.com/siderolabs/terraform-provider-talos/issues/63.
        ("authentication handshake failed: x509: certificate signed by unknown authority", ExitCode.UNCONFIRMED),
    ],
    ids=["timeout", "refused", "lookup", "handshake"],
)
def test_only_a_machine_that_does_not_answer_the_endpoint_is_off(runner, machine, monkeypatch, error, code):
    monkeypatch.setattr(switching, "POLL_INTERVAL", 10)
    machine.errors_after_shutdown = [error]
    assert runner.switch(machine, PowerAction.OFF, **PROXIED) is code, runner.messages
    assert machine.commands() == ["off"]


class Resolving(TalosMachine):
    """As an endpoint, it cannot resolve the machine's name after the shutdown command."""

    def _version(self, request, context):
        if self.commands() and ("node", "desk.lan") in context.invocation_metadata():
            context.abort(grpc.StatusCode.UNAVAILABLE, "dial tcp: lookup desk.lan: no such host")
        return super()._version(request, context)


@pytest.mark.matrix
@pytest.mark.parametrize("machine", [Resolving], indirect=True)
@pytest.mark.parametrize("endpoints", [[], ["127.0.0.1"]], ids=["direct", "proxied"])
@pytest.mark.parametrize("code", [ExitCode.DONE, ExitCode.UNCONFIRMED])
def test_shutdown_is_followed_after_the_name_stops_resolving(runner, machine, dhcp_name, endpoints, code):
    machine.machine.ignores_commands = code is ExitCode.UNCONFIRMED
    assert runner.switch(machine, PowerAction.OFF, node=dhcp_name(machine), endpoints=endpoints) is code, (
        runner.messages
    )


@pytest.mark.slow
def test_machine_may_be_one_of_its_own_endpoints(runner, machine):
    assert runner.switch(machine, PowerAction.OFF, endpoints=["127.0.0.1"]) is ExitCode.DONE, runner.messages
    assert set(machine.requested_nodes) == {None}


class WorkerFirst(TalosMachine):
    """The first request reaches a worker, which does not forward requests."""

    def _version(self, request, context):
        if not self.requested_nodes:
            self.requested_nodes.append("worker")
            context.abort(grpc.StatusCode.PERMISSION_DENIED, "no request forwarding")
        return super()._version(request, context)


@pytest.mark.parametrize("machine", [WorkerFirst], indirect=True)
def test_worker_among_the_endpoints_is_skipped(runner, machine):
    """See https://github.com/siderolabs/talos/issues/9485."""
    assert runner.switch(machine, PowerAction.OFF, node="10.0.0.37", endpoints=["127.0.0.1"] * 2) is ExitCode.DONE


@pytest.fixture
def real_pki_machine(tmp_path, monkeypatch):
    """A machine with the CA from `talosctl gen config`, whose talosconfig is the default one."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TALOSCONFIG", "talosconfig")
    run_shell("talosctl gen config lab https://127.0.0.1:6443 --with-docs=false --with-examples=false")
    ca = next(yaml.safe_load_all((tmp_path / "controlplane.yaml").read_text()))["machine"]["ca"]
    certificate = x509.load_pem_x509_certificate(base64.b64decode(ca["crt"]))
    key = load_pem_private_key(base64.b64decode(ca["key"]).replace(b"ED25519 PRIVATE", b"PRIVATE"), None)
    with TalosMachine(tmp_path, (certificate, key)) as machine:
        run_shell(f"talosctl config endpoint 127.0.0.1:{machine.port}")
        monkeypatch.setattr(talos, "_PORT", machine.port)
        yield machine


@pytest.mark.partners
def test_documented_commands_and_slot_shut_the_machine_down(runner, real_pki_machine, tmp_path):
    machine, slot, addresses = real_pki_machine, PageSlot("talos.md", "rack-7"), {"10.0.0.10": "127.0.0.1"}
    PageCommand("talos.md", "talosctl -n").run()
    version = PageCommand("talos.md", "talosctl --talosconfig").run({"10.0.0.10": f"127.0.0.1:{machine.port}"})
    assert "v1.12.6" in version.partition("Server:")[2]
    create = shlex.split(PageCommand("talos.md", "kubectl").text)[1:]
    secret = json.loads(kubectl(*create, "--dry-run=client", "-o=json").stdout)
    values = {key: base64.b64decode(value).decode() for key, value in secret["data"].items()}
    admin = yaml.safe_load((tmp_path / "talosconfig").read_text())["contexts"]["lab"]
    separate_keys = {"ca.crt": admin["ca"], "tls.crt": admin["crt"], "tls.key": admin["key"]}
    for login in (
        {key: base64.b64decode(value).decode() for key, value in separate_keys.items()},
        {"talosconfig": (tmp_path / "talosconfig").read_text()},
    ):
        assert runner.switch(machine, PowerAction.QUERY, login) is ExitCode.DONE, runner.messages
    code = slot.run(runner, PowerAction.OFF, machine, replace=addresses, secrets={secret["metadata"]["name"]: values})
    assert (code, machine.commands()) == (ExitCode.DONE, ["off"]), runner.messages


@pytest.mark.partners
def test_talosctl_can_shut_down_the_stand_in_and_sees_it_unreachable(real_pki_machine):
    run_shell("talosctl -n 10.0.0.37 version && talosctl -n 10.0.0.37 shutdown --force --wait=false")
    assert real_pki_machine.commands() == ["off"]
    assert "no route to host" in run_shell("! talosctl -n 10.0.0.37 version 2>&1")
