"""The table of fuzz targets. To fuzz another parser, add a row to `TARGETS`. See docs/contributing/testing.md."""

import json
import ssl

import fuzz_devices as devices
import fuzz_operator as operator
from fuzz_operator import make
from fuzz_target import Target
from google.protobuf import json_format
from google.protobuf.message import DecodeError
from pydantic import ValidationError

from homelab_api.externalgrpc import externalgrpc_pb2 as pb
from homelab_autoscaler.notifications.receiver import DeliveryError
from homelab_autoscaler.power.driver import PowerError
from homelab_autoscaler.power.drivers.amt import AmtDriver
from homelab_autoscaler.power.drivers.home_assistant import HomeAssistantDriver
from homelab_autoscaler.power.drivers.http import HttpDriver
from homelab_autoscaler.power.drivers.plug import PlugDriver
from homelab_autoscaler.power.drivers.proxmox import ProxmoxDriver
from homelab_autoscaler.power.drivers.redfish import RedfishDriver
from homelab_autoscaler.reclaim.agent.config import AgentConfigError
from homelab_autoscaler.runtime.certs import CertificateError
from homelab_autoscaler.runtime.errors import TransportError
from homelab_autoscaler.runtime.webhook.admission import MalformedReviewError
from homelab_autoscaler.schedule.backend.capi.workload.kubeconfig import KubeconfigError, parse_kubeconfig
from homelab_autoscaler.ups.nut import NutError

COMMON_WORDS = (
    *("«1»", "«0»", "«a»", "« »", "«[»", "«1,»", '«{"a":»', "«a.»", "«a-»", "«a»~", "«1»~", "«", "»", "»~"),
    *("NaN", "inf", "-1", "1e999999999", "9223372036854775808", "²", "\\ud800", "\0", "null", "[]", "{}"),
    *("9999-12-31T23:59:59-23:59", "0001-01-01T00:00:00+23:59", "0000-01-01T00:00:00Z", "9999999h"),
)
"""The dictionary that all targets share. `fuzz_target.expand` explains the quotation marks."""

TIME = "2026-03-04T12:00:00Z"
TAINT = {"key": "example.com/gpu", "value": "a", "effect": "NoSchedule"}
SLOT_SCHEDULE = {
    "slotRef": {"name": "worker-01"},
    "nodeDrainTimeout": "90s",
    "killIfCommands": ["comm:steam"],
    "schedule": {
        "daysOfWeek": ["mon-fri,sun"],
        "hoursOfDay": ["22-6"],
        "timezone": "Europe/Berlin",
        "windows": [{"days": ["sat"], "from": "09:30", "to": "24:00"}],
        "exceptions": [{"from": "2026-03-04", "to": "9999-12-31"}, {"from": "12-24", "to": "02-29"}],
    },
}
CLUSTER_API_SCHEDULE = {
    "schedule": {"windows": [{"from": "02:30", "to": "02:00"}]},
    "clusterName": "lab",
    "bootstrapSpec": {"apiVersion": "k0smotron.io/v1", "kind": "A", "spec": {"a": [1]}},
    "infrastructureSpec": {"apiVersion": "k0smotron.io/v1", "kind": "B", "spec": {}},
    "machineTemplate": {"labels": {"a": "b"}, "annotations": {"a": "b"}},
    "nodeTaints": [TAINT],
}
RECORDS = [
    {"recentShutdownTimes": [TIME], "jobName": "m-shutdown-1", "lastError": "e", "attempts": 1, "drainTimeout": "5m"},
    {
        "state": "Stopping",
        "id": "b",
        "since": TIME,
        "origin": "Outside",
        "restarts": 1,
        "command": {"outcome": "Unknown", "at": TIME, "error": "e", "failedJobs": 1},
        "startup": {"at": TIME, "until": TIME, "claimUid": "u"},
    },
    {"claimUid": "u", "pendingSince": TIME, "completedAt": TIME, "call": "Manual", "expiresAt": TIME},
    {"until": TIME, "remainingStartupTime": "5m", "nodeWait": {"since": TIME}, "reason": "PinnedVolume", "detail": "d"},
    {"until": TIME, "previousClaimSource": "Manual", "startedAt": TIME, "request": "1", "mismatches": 1},
    {"nodeUid": "u", "requestedAt": TIME, "systemUuid": "12345678-1234-1234-1234-123456789abc", "machineId": "ab"},
    {"recordedAt": TIME, "ownerUids": ["u"], "digests": ["d"], "devices": [{"digest": "d", "otherSlotUid": "u"}]},
    {"outcomes": {"a/1": "Ran"}, "backoffs": {"a/*": {"failures": 1, "until": TIME}}},
    {"name": "n", "uid": "u", "labels": {"a": "b"}, "taints": [TAINT], "allocatable": {"cpu": "4"}},
    [TAINT],
]
METADATA = {"name": "m", "namespace": "lab", "resourceVersion": "1", "creationTimestamp": TIME}
POWER = {"redfish": {"address": "https://bmc", "secretName": "bmc-1"}}
OWN_OBJECTS = [
    make.slot(spec={"nodeTaints": [TAINT], "killIfCommands": ["steam"]}).to_json(),
    {"kind": "Node", "metadata": METADATA, "spec": {"kubernetesNodeName": "n", "power": POWER}},
    {"kind": "Group", "metadata": METADATA, "spec": {"maxSize": 2, "drain": {"timeout": "5m"}}},
    make.claim(phase="ready", call="Manual", spec={"drainTimeout": "5m", "expiresAt": TIME}).to_json(),
    make.reclaim().to_json(),
    {"kind": "ScheduledMachine", "metadata": METADATA, "spec": SLOT_SCHEDULE},
]
BUILT_IN_OBJECTS = [
    make.node(taints=[TAINT]).to_json() | {"kind": "CoreNode"},
    make.job(end="Complete").to_json(),
    {"kind": "Lease", "metadata": METADATA, "spec": {"renewTime": TIME, "leaseDurationSeconds": 40}},
    {"kind": "Pod", "metadata": METADATA | {"managedFields": [{"fieldsV1": {}}]}, "spec": {"volumes": [{"name": "v"}]}},
    {"kind": "Secret", "metadata": METADATA, "data": {"tls.crt": "YQ=="}},
]
STATUS = {"kind": "Status", "reason": "Invalid", "message": "m", "details": {"retryAfterSeconds": 1, "causes": [{}]}}
GRPC_NODE = {"name": "node-worker-01", "providerID": "homelab://lab/worker-01/u", "labels": {"a": "b"}}
GRPC_FIELDS = {"delta": 1, "node": GRPC_NODE, "nodes": [GRPC_NODE], "startTimestamp": TIME, "endTimestamp": TIME}
GRPC_FIELDS |= {"id": "lab/pool", "defaults": {"scaleDownUnreadyDuration": "60s", "scaleDownUtilizationThreshold": 1}}
DIGEST = 'HTTP/1.1 401 No\r\nWWW-Authenticate: Digest realm="r", nonce="n", qop="auth", algorithm=SHA-256\r\n\r\n'
REDIRECT = "HTTP/1.1 307 Moved\r\nLocation: /a\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n"
HTTP_WORDS = ("|", DIGEST, REDIRECT, "HTTP/1.1 500 E\r\n\r\n", "Content-Encoding: gzip\r\n", "Content-Length: 9\r\n")
SHELLY = {"gen": 2, "output": True, "apower": 1.5, "aenergy": {"total": 2}}
SHELLY_GEN1 = {"relays": [{"ison": True}], "meters": [{"power": 1, "total": 2}]}
TASMOTA = {"Status": {"Power": "01", "PowerLock": 0}, "PulseTime1": {"Set": 0}}
TASMOTA |= {"StatusSTS": {"POWER": "ON"}, "StatusSNS": {"ENERGY": {"Power": [1], "Total": 2}}, "Command": "a"}
HTTP_REPLY = {"ports": [{"state": "on", "power": "1.5 W"}], "ok": True}
HTTP_SETTINGS = {
    "auth": "digest",
    "powerOn": {"path": "/on", "expect": '"ok": true'},
    "status": {"path": "/", "field": "ports.0.state", "onValues": ["on"], "offValues": ["off"]},
    "meter": {"path": "/", "field": "ports.0.power", "pattern": "^(.*) W$", "unit": "kW"},
}
HOME_ASSISTANT = {"state": "1.5", "attributes": {"unit_of_measurement": "kWh"}}
SENSORS = {"entity": "switch.a", "powerEntity": "sensor.a", "energyEntity": "sensor.b"}
RESET = {"target": "/reset", "ResetType@Redfish.AllowableValues": ["On"], "@Redfish.ActionInfo": "/info"}
REDFISH = {"Members": [{"@odata.id": "/1"}], "PowerState": "Off", "Actions": {"#ComputerSystem.Reset": RESET}}
AMT = (
    '<Envelope xmlns="a"><Body><CIM_AssociatedPowerManagementService><PowerState>8</PowerState>'
    "</CIM_AssociatedPowerManagementService><RequestPowerStateChange_OUTPUT><ReturnValue>0</ReturnValue>"
    "</RequestPowerStateChange_OUTPUT></Body></Envelope>"
)
AMT_LOGIN = 'HTTP/1.0 401 No\r\nWWW-Authenticate: Digest realm="a" nonce="b",stale="false",qop="auth-int, auth"\r\n\r\n'
PROXMOX = (
    '{"data":[{"vmid":100,"node":"pve","type":"lxc"}]}|{"data":{"status":"stopped","lock":"suspended"}}|'
    '{"data":"UPID:a"}|{"data":{"status":"stopped","exitstatus":"OK"}}|'
    '{"data":{"status":"running","qmpstatus":"paused","ha":{"managed":1,"state":"started"}}}'
)


def as_json(*values):
    return [json.dumps(value, ensure_ascii=False) for value in values]


def review(obj, operation):
    request = {"uid": "1", "operation": operation, "namespace": "lab", "name": "m", "kind": {"kind": obj["kind"]}}
    request |= {"userInfo": {"username": "u"}, "object": obj, "oldObject": obj if operation == "UPDATE" else None}
    return {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request}


def grpc_requests():
    for number, method in enumerate(operator.RPCS):
        request = json_format.ParseDict(GRPC_FIELDS, getattr(pb, method.input_type.name)(), ignore_unknown_fields=True)
        yield bytes([number]) + request.SerializeToString()


def http_target(name, driver, seeds, **settings):
    return Target(name, devices.http_device(driver, **settings), (PowerError,), seeds, HTTP_WORDS)


# Columns: name, function, allowed exceptions, seeds, dictionary.
TARGETS = (
    Target("duration", operator.duration, (ValueError,), ["12m10s", "1.5h"], ["ns", "µs", "«1s»"]),
    Target("quantity", operator.quantity, (ValueError,), ["3900m", "1.5Gi", "1e3"], ["Ei", "e99"]),
    Target("timestamp", operator.timestamp, (ValidationError,), [TIME, "2026-03-04T12:00:00.5+01:00"]),
    Target(
        "schedule",
        operator.schedule,
        (operator.WrongTypeError,),
        as_json(SLOT_SCHEDULE, CLUSTER_API_SCHEDULE),
        ["Australia/Lord_Howe", "Pacific/Apia", "berlin", "0001-01-01", "9999-12-31", "00:00", "«mon,»"],
    ),
    Target(
        "kubeconfig",
        parse_kubeconfig,
        (KubeconfigError,),
        [
            (
                "contexts: [{name: a, context: {cluster: a, user: a}}]\nusers: [{name: a, user: {token: t}}]\n"
                "clusters: [{name: a, cluster: {server: 'https://a:1', certificate-authority-data: YQ==}}]"
            )
        ],
        ["exec", "&a ", "*a", "<<: ", "!!binary ", "2026-13-01"],
    ),
    Target("annotations", operator.annotations, (), [*as_json(*RECORDS), TIME, f"{TIME}/on", "300", "192.0.2.1"]),
    Target(
        "api_response",
        operator.api_response,
        (TransportError,),
        as_json(*OWN_OBJECTS, *BUILT_IN_OBJECTS),
    ),
    Target(
        "api_error",
        operator.api_error,
        (),
        [f"{header}\n{json.dumps(STATUS)}" for header in ("Wed, 04 Mar 2026 12:00:00 GMT", "5", "")],
        ["31 Dec 9999 23:59:59", "-0000", '«admission webhook "»', "«ValidatingAdmissionPolicy '»"],
    ),
    Target(
        "admission_review",
        operator.admission_review,
        (MalformedReviewError,),
        as_json(*(review(obj, operation) for obj in OWN_OBJECTS for operation in ("CREATE", "UPDATE"))),
        ["DELETE", "status"],
    ),
    Target("grpc_request", operator.grpc_request, (DecodeError, operator.CallRejectedError), list(grpc_requests())),
    Target(
        "termination_message",
        operator.termination_message,
        (),
        ['{"message":"ready in 3m5s","powerState":"on","watts":12.3}', 'exec: "tool -P secret": not found'],
        ['«exec: "»', "«\\»", "executable file `"],
    ),
    Target(
        "identifier",
        operator.identifier,
        (DeliveryError,),
        ["https://u:p@[::1]:80/a", "homelab://lab/m/u"],
        ["«abc1»"],
    ),
    Target(
        "regular_expressions", operator.regular_expressions, (), ["Bearer a", "gzip;q=0.5", "localhost:80", "a.b/c"]
    ),
    Target(
        "certificate",
        operator.certificate,
        (CertificateError,),
        [ssl.PEM_cert_to_DER_cert(operator.CERTIFICATE.certificate.decode()), operator.CA.certificate, operator.CA.key],
    ),
    Target(
        "agent_config",
        operator.agent_config,
        (AgentConfigError,),
        [
            'match_commands = ["steam"]\nmatch_argv_substrings = ["a b"]\npoll_interval_ms = 250\n',
            'a."b".c = {d.e = 1}',
        ],
        ["[a]", "[[a]]", "{a=", '"""', '«"a".»', '«"=".»', "«[[a]]\n»", "=1\n"],
    ),
    Target(
        "process", operator.process, (), ["steam\0-a\0", "containerd-shim\0k8s.io", "a) Z (b"], ["kubepods", "«/pod»"]
    ),
    Target(
        "power_request",
        devices.power_request,
        (ValueError,),
        as_json({"action": "on", "timeoutSeconds": 60, "steps": [{"driver": "redfish", "settings": {}}]}),
    ),
    http_target("shelly", PlugDriver, [*as_json(SHELLY), f"{DIGEST}|{json.dumps(SHELLY)}"], kind="shelly"),
    http_target("shelly_gen1", PlugDriver, as_json(SHELLY_GEN1), kind="shelly-gen1"),
    http_target("tasmota", PlugDriver, as_json(TASMOTA), kind="tasmota"),
    http_target("home_assistant", HomeAssistantDriver, as_json(HOME_ASSISTANT), kind="homeassistant", **SENSORS),
    http_target("http", HttpDriver, [*as_json(HTTP_REPLY), f"{DIGEST}|{json.dumps(HTTP_REPLY)}"], **HTTP_SETTINGS),
    http_target("redfish", RedfishDriver, [*as_json(REDFISH), f"{REDIRECT}|{json.dumps(REDFISH)}"]),
    http_target("amt", AmtDriver, [f"{AMT_LOGIN}|{AMT}", f'<?xml version="1.0" encoding="utf-8"?>{AMT}']),
    http_target("proxmox", ProxmoxDriver, [PROXMOX], vmid=100),
    Target(
        "nut",
        devices.nut_replies,
        (NutError,),
        ['OK\nVAR rack ups.status "OB LB"\nVAR rack battery.charge "39.5"', "OK\nERR DATA-STALE"],
        ["OL", "FSD", "CAL", "ERR VAR-NOT-SUPPORTED", '«"»'],
    ),
    Target("frame", devices.frame, (), list(devices.valid_frames())),
    Target(
        "mqtt",
        devices.mqtt_message,
        (),
        as_json({"state": "ON", "ENERGY": {"Power": [1.5]}, "last_seen": "2026-01-01T10:00:00Z"}),
    ),
)
