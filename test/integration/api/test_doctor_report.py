"""`doctor --report` on a cluster that has credentials in every place where a user can put them."""

import json
import re

import pytest
from harness.cluster import CRDS

from homelab_api import names
from homelab_api.fivespot.v1beta1 import ScheduledMachine
from homelab_api.v2alpha1 import Node
from homelab_autoscaler.cli.__main__ import main
from homelab_autoscaler.doctor.redaction import ReportRedactor
from homelab_autoscaler.install.permissions import LEADER_LEASE
from homelab_autoscaler.power.request import COMMAND
from homelab_autoscaler.slot.remembered_node import RememberedNode
from kube_sandbox.net import free_port
from kube_sandbox.testing.backends import embedded_control_plane

SCRIPT = {
    "image": "example.com/tool:1",
    "command": ["snmpset", "-c", "planted"],
    "args": ["-P", "planted-argument"],
    "env": [{"name": "X", "value": "planted-env"}],
}
REQUEST = {"method": "POST", "path": "/hook/planted?k=planted", "headers": {"X-A": "planted"}, "body": "planted"}


def plant(api, namespace):
    def create(api_path, plural, name, metadata=None, **body):
        api.create(
            f"{api_path}/namespaces/{namespace}/{plural}", {"metadata": {"name": name, **(metadata or {})}, **body}
        )

    def create_custom(kind, name, spec, metadata=None):
        info = kind.resource
        create(
            f"/apis/{info.api_version}",
            info.plural,
            name,
            metadata,
            apiVersion=info.api_version,
            kind=info.kind,
            spec=spec,
        )

    annotations = {
        "kubectl.kubernetes.io/last-applied-configuration": json.dumps(SCRIPT),
        "example.com/login": "planted",
        names.ANNOTATION_POWER_REQUEST: json.dumps(REQUEST),
        names.ANNOTATION_POWER_TEST_PASSED: "planted",
        **RememberedNode(annotations={"example.com/key": "planted"}).to_annotation(),
    }
    metadata = {"annotations": annotations, "labels": {names.LABEL_NODE: "mini-1"}}
    scripts = {"startupPodSpec": SCRIPT, "shutdownPodSpec": SCRIPT, "nodeAnnotations": {"a": "planted"}}
    create_custom(Node, "mini-1", {"kubernetesNodeName": "mini-1", **scripts}, metadata)
    ssh = {"host": "pc.invalid", "hostKey": "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5", "secretName": "login", "user": "me"}
    power = {
        "startup": {"http": {"address": "http://plug.invalid", "powerOn": REQUEST}},
        "shutdown": {"ssh": ssh | {"command": "echo planted | sudo -S poweroff"}},
    }
    create_custom(Node, "mini-2", {"kubernetesNodeName": "mini-2", "power": power})
    slot_path = f"/apis/{Node.resource.api_version}/namespaces/{namespace}/nodes/mini-2"
    api.patch(f"{slot_path}/status", {"status": {"meters": {"verified": ["planted"]}}})
    templates = {
        f"{part}Spec": {"apiVersion": f"{part}.cluster.x-k8s.io/v1beta1", "kind": "A", "spec": {"files": ["planted"]}}
        for part in ("bootstrap", "infrastructure")
    }
    create_custom(ScheduledMachine, "capi", {"clusterName": "c", "schedule": {"daysOfWeek": ["mon"]}, **templates})
    create("/api/v1", "secrets", "login", stringData={"community": "planted", "secureOn": "planted"})
    create("/api/v1", "serviceaccounts", "pods")
    expired = {"holderIdentity": "operator", "leaseDurationSeconds": 15, "renewTime": "2020-01-01T00:00:00.000000Z"}
    create("/apis/coordination.k8s.io/v1", "leases", LEADER_LEASE, spec=expired)
    manager = {
        "name": "manager",
        "image": "example.com/operator:1",
        "args": [
            "manager",
            "--wake-on-lan",
            "--notify-url=https://planted.invalid",
            "--notify-url",
            "http://planted.invalid",
        ],
        "env": [{"name": "NOTIFY_URL", "value": "planted"}, {"name": "HOMELAB_AUTOSCALER_JOB_TIMEOUT", "value": "77m"}],
    }
    driver, script = {"name": "power", "image": "a", "command": list(COMMAND)}, {"name": "power", **SCRIPT}
    operator = {"labels": {"app.kubernetes.io/name": "renamed"}}
    for name, meta, container in (
        ("operator", operator, manager),
        ("driver", metadata, driver),
        ("script", metadata, script),
    ):
        create("/api/v1", "pods", name, meta, spec={"containers": [container], "serviceAccountName": "pods"})
        state = {"terminated": {"exitCode": 1, "message": "planted"}}
        status = {"name": container["name"], "restartCount": 1, "lastState": state}
        api.patch(f"/api/v1/namespaces/{namespace}/pods/{name}/status", {"status": {"containerStatuses": [status]}})
    for name, message in (("script", "the Job failed: Error (exit code 1): planted"), ("unrelated", "planted")):
        subject = {"kind": "Pod", "name": name, "namespace": namespace}
        create("/api/v1", "events", name, involvedObject=subject, message=message, reason="Failed", type="Warning")


@pytest.fixture
def write_report(tmp_path):
    def write(kubeconfig, namespace, code):
        file = tmp_path / "report.txt"
        flags = [f"--kubeconfig={kubeconfig}", f"--namespace={namespace}", f"--operator-namespace={namespace}"]
        assert main(["doctor", f"--report={file}", *flags]) == code
        report = file.read_text()
        assert re.findall(".*(?:planted|cGxhbnRlZ|\x1b).*", report) == []
        assert "(Python 3." in report
        return report

    return write


@pytest.mark.slow
def test_report_has_results_objects_and_events_while_the_operator_is_down(api, control_plane, namespace, write_report):
    plant(api, namespace)
    report = write_report(control_plane.kubeconfig, namespace, code=1)
    for expected in (
        "Kubernetes v1.",
        "FAIL  Operator",
        "http://plug.invalid",
        "--wake-on-lan",
        "77m",
        "the Job failed",
    ):
        assert expected in report


@pytest.mark.exhaustive
def test_report_has_the_logs_of_the_operator_and_drivers_but_not_of_scripts(write_report):
    async def read_log(pod, _container, query):
        async def lines():
            name = pod["metadata"]["name"]
            yield b"planted\n" if name == "script" else f"{name} previous={query.get('previous')}\n".encode()
            yield b'POST /hook/planted failed\n{"event": "Error (exit code 2): planted", "slot": "mini-1"}\n'

        return lines()

    with embedded_control_plane() as plane:
        plane.install_crds(CRDS)
        plane.server.server.set_log_provider(read_log)
        plant(plane.client, "default")
        report = write_report(plane.kubeconfig, "default", code=1)
    for expected in ("operator previous=None", "operator previous=true", "driver previous=None", '"slot": "mini-1"'):
        assert expected in report


@pytest.mark.exhaustive
def test_report_has_what_a_restricted_user_may_read(api, control_plane, namespace, collection_path, write_report):
    plant(api, namespace)
    path, metadata = f"/apis/rbac.authorization.k8s.io/v1/namespaces/{namespace}", {"metadata": {"name": "viewer"}}
    api.create(
        f"{path}/roles", metadata | {"rules": [{"apiGroups": [names.GROUP], "resources": ["*"], "verbs": ["list"]}]}
    )
    binding = {"roleRef": {"kind": "Role", "name": "viewer"}, "subjects": [{"kind": "User", "name": "viewer"}]}
    api.create(f"{path}/rolebindings", metadata | binding)
    viewer = control_plane.api("viewer")
    control_plane.eventually(
        lambda: viewer.request("GET", collection_path(Node)).status == 200, "the role is in effect"
    )

    report = write_report(control_plane.kubeconfig_of("viewer"), namespace, code=2)

    assert "http://plug.invalid" in report
    assert re.search(r"(?m)^pods: .*forbidden", report)


@pytest.mark.exhaustive
def test_report_is_written_without_an_api_server(tmp_path, write_report):
    (tmp_path / "config").write_text(
        f"clusters: [{{name: a, cluster: {{server: 'http://127.0.0.1:{free_port()}'}}}}]\n"
        "contexts: [{name: a, context: {cluster: a}}]\ncurrent-context: a"
    )
    assert "cannot reach" in write_report(tmp_path / "config", "default", code=2)


def test_report_does_not_quote_an_invalid_kubeconfig(tmp_path, write_report):
    (tmp_path / "config").write_text("client-key-data: planted: [")
    assert "the kubeconfig cannot be used" in write_report(tmp_path / "config", "default", code=2)


@pytest.mark.parametrize(
    "text",
    [
        "mqtt://me:a/planted@planted@broker:1883",
        "me:planted@bmc.lan",
        "https://ntfy.invalid/planted",
        "GET /cm?user=me&p=planted",
        "{'Authorization': 'Token planted'}",
        "Bearer planted123",
        "community=planted",
        "the command on pc exited with code 1 (sh: planted: not found)",
        'exec: "tool -P planted": not found',
        "Error (exit code 1) in container before: first line\nplanted",
    ],
)
def test_credential_in_a_message_is_masked(text):
    cleaned = ReportRedactor().clean(f"it failed: {text}")
    assert cleaned.startswith("it failed: ")
    assert "planted" not in cleaned
